"""The names, arguments, commands and import paths of the releases since d4890b8 keep working."""

import enum
import gzip
import inspect
import json
from fractions import Fraction
from pathlib import Path

import pytest
from click.testing import CliRunner
from public_interface import arguments, interface, located

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.solvers.method import get_method
from verify_rates.support.plain import Plain
from verify_rates.theory.claims import claims

RELEASES = [
    "d4890b8",
    "99c607a",
    "5d3a062",
    "a3d6f22",
    "1.0.0",
    "1.1.0",
    "1.2.0",
    "1.3.0",
    "1.4.0",
    "1.5.0",
    "1.6.0",
    "1.7.0",
    "1.8.0",
    "1.9.0",
    "1.10.0",
    "1.11.0",
]
pytestmark = pytest.mark.parametrize("release", RELEASES)

FOLDER = Path(__file__).parents[1] / "data" / "released"
# Users hold objects of these classes, and of every subclass of Plain.
HELD = {
    "Check",
    "Claim",
    "History",
    "Instance",
    "Method",
    "Replay",
    "Report",
    "Result",
    "Setting",
    "Theorem",
    "Verdict",
}


def stored(release, name):
    return json.loads(gzip.decompress((FOLDER / release / f"{name}.json.gz").read_bytes()))


def takes_old_calls(value, before):
    """Whether every call that the release took still binds."""
    if isinstance(value, type) and issubclass(value, (enum.Enum, Fraction)):  # Python 3.12 changed their signatures
        return True
    now = arguments(value)
    try:
        inspect.signature(value).bind_partial(**dict.fromkeys(before["by name"]))
    except TypeError:
        return False
    except ValueError:  # an exception has no signature
        return not before["by name"]
    same_places = now["by place"][: len(before["by place"])] == before["by place"]
    return same_places and set(now["needed"]) <= set(before["needed"])


def members(cls):
    return {name for base in cls.__mro__ for name in (*vars(base), *vars(base).get("__annotations__", ()))}


def test_public_names_take_their_old_arguments(release):
    old = stored(release, "interface")["names"]
    assert old.keys() - set(vr.__all__) == set()
    assert [name for name in old if old[name]["by name"] and not takes_old_calls(getattr(vr, name), old[name])] == []


def test_public_classes_keep_their_members_and_the_arguments_of_their_methods(release):
    """The import paths miss a class whose module is private, such as `Guarantees`."""
    old = stored(release, "interface").get("classes", {})
    assert "Guarantees" in old or RELEASES.index(release) < RELEASES.index("1.9.0")
    for name, before in old.items():
        cls = getattr(vr, name)
        assert before.keys() - members(cls) == set(), name
        assert [key for key, takes in before.items() if takes and not takes_old_calls(getattr(cls, key), takes)] == []


def test_methods_keep_their_hyper_parameters(release):
    for name, before in stored(release, "interface")["methods"].items():
        assert takes_old_calls(get_method(name).hyper, before), name


@pytest.mark.slow
def test_commands_keep_their_flags(release):
    today = interface()["commands"]
    for name, flags in stored(release, "interface")["commands"].items():
        assert CliRunner().invoke(main, [name, "--help"]).exit_code == 0, name
        for flag in set(flags) - set(today.get(name, ())):  # the help may hide an old spelling
            assert CliRunner().invoke(main, [name, flag, "2", "--help"]).exit_code == 0, (name, flag)


def test_claims_keep_their_ids(release):
    assert set(stored(release, "interface")["claims"]) - claims().keys() == set()


@pytest.mark.slow
def test_functions_and_classes_keep_their_import_paths(release):
    assert [path for path in stored(release, "paths") if located(path) is None] == []


@pytest.mark.slow
def test_functions_and_classes_take_their_old_arguments(release):
    old = {path: before for path, before in stored(release, "paths").items() if before.get("by name")}
    today = {path: getattr(value, "py_func", value) for path in old if (value := located(path))}
    assert [path for path, value in today.items() if not takes_old_calls(value, old[path])] == []


@pytest.mark.slow
def test_results_keep_their_fields_and_methods(release):
    old = stored(release, "paths")
    classes = {path: cls for path in old if inspect.isclass(cls := located(path))}
    held = {path: cls for path, cls in classes.items() if cls.__name__ in HELD or issubclass(cls, Plain)}
    assert len(held) > len(HELD)
    assert [f"{path}.{name}" for path, cls in held.items() for name in set(old[path]["members"]) - members(cls)] == []
