"""A switch of a method takes only the values that it knows."""

import inspect
import re

import pytest

import verify_rates as vr
from verify_rates.errors import UsageError
from verify_rates.solvers.method import get_method, methods

CATALOGUE = {name: one for name, one in methods().items() if one.hyper.__module__.startswith("verify_rates.solvers")}
SWITCHES = [(name, switch) for name, one in CATALOGUE.items() for switch in one._switches]


def test_eight_is_no_number_of_bits_for_diloco():
    network = {"compute": "1s", "latency": "1ms", "bandwidth": "1Gbit/s", "size": "1GB"}
    with pytest.raises(UsageError, match="compressed of diloco is a switch that takes 0 to 3, not 8"):
        vr.timeline("diloco", {"H": 2, "compressed": 8}, **network)


@pytest.mark.parametrize(("name", "switch"), SWITCHES)
def test_a_switch_takes_its_values_and_no_other(name, switch):
    method = get_method(name)
    needed = dict.fromkeys(method.hyper._fields, 1) | method.hyper._field_defaults
    allowed = method._switches[switch]
    assert [getattr(method.hypers(**needed | {switch: value}), switch) for value in allowed] == list(allowed)
    for other in (len(allowed), [0, 8]):
        with pytest.raises(UsageError, match=f"{switch} of {name} is a switch"):
            method.hypers(**needed | {switch: other})


def test_no_plain_whole_number_of_the_catalogue_is_explained_as_a_switch():
    """The comment of a switch begins with one of its values."""
    for method in CATALOGUE.values():
        assert not re.findall(r"\w+: int = \d+  # \d[: ].*", inspect.getsource(method.hyper))
