"""The public interface as plain data.

Run with a released version, this file records it: python public_interface.py tests/data/released/RELEASE
"""

import ast
import gzip
import importlib
import inspect
import json
import pkgutil
import sys
from pathlib import Path

import click

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.solvers.method import methods
from verify_rates.theory.claims import claims


def arguments(value):
    """Names of the arguments: those that may be given by place, those by name, and those without a default."""
    try:
        given = inspect.signature(value).parameters.values()
    except (TypeError, ValueError):
        return {"by place": [], "by name": [], "needed": []}
    return {
        "by place": [p.name for p in given if p.kind is p.POSITIONAL_OR_KEYWORD],
        "by name": [p.name for p in given if p.kind in (p.POSITIONAL_OR_KEYWORD, p.KEYWORD_ONLY)],
        "needed": [p.name for p in given if p.default is p.empty and p.kind not in (p.VAR_KEYWORD, p.VAR_POSITIONAL)],
    }


def public_members(cls):
    """The public fields, properties and methods of a class and of our own bases of it.  A method has its arguments."""
    ours = [base for base in cls.__mro__ if base.__module__.startswith("verify_rates")]
    values = {name: getattr(cls, name, None) for base in ours for name in own_members(base)}
    return {name: arguments(value) if callable(value) else None for name, value in sorted(values.items())}


def interface():
    context = click.Context(main)
    commands = {name: main.get_command(context, name).params for name in main.list_commands(context)}
    return {
        "names": {name: arguments(getattr(vr, name)) for name in vr.__all__},
        "classes": {name: public_members(cls) for name in vr.__all__ if inspect.isclass(cls := getattr(vr, name))},
        "methods": {name: arguments(method.hyper) for name, method in methods().items()},
        "commands": {
            name: [o for p in given for o in (*p.opts, *p.secondary_opts) if o.startswith("-")]
            for name, given in commands.items()
        },
        "claims": list(claims()),
    }


def paths():
    """The public functions and classes of each module, with their arguments and a class's own public members."""
    for module in pkgutil.walk_packages(vr.__path__, "verify_rates."):
        short = module.name.removeprefix("verify_rates.")
        if any(part.startswith("_") for part in short.split(".")):
            continue
        loaded = importlib.import_module(module.name)
        for node in ast.parse(Path(loaded.__file__).read_text()).body:
            if not isinstance(node, ast.FunctionDef | ast.ClassDef) or node.name.startswith("_"):
                continue
            value = getattr(loaded, node.name)
            function = getattr(value, "py_func", value)
            takes = arguments(function) if inspect.isfunction(function) or inspect.isclass(value) else {}
            yield f"{short}.{node.name}", takes | {"members": own_members(value)}


def own_members(value):
    own = [*vars(value), *vars(value).get("__annotations__", ())] if inspect.isclass(value) else []
    return sorted({key for key in own if not key.startswith("_")})


def located(path):
    """The object under an import path; None if it is gone."""
    module, _, name = path.rpartition(".")
    try:
        return getattr(importlib.import_module(f"verify_rates.{module}"), name, None)
    except ModuleNotFoundError:
        return None


def moved_classes(releases):
    """The members of the earlier releases' classes.  Users hold their objects, even if their module is now private."""
    for file in sorted(releases.glob("*/paths.json.gz")):
        for path in json.loads(gzip.decompress(file.read_bytes())):
            if inspect.isclass(value := located(path)):
                yield path, {"members": own_members(value)}


def record(folder):
    folder.mkdir(exist_ok=True)
    by_path = dict(moved_classes(folder.parent)) | dict(paths())
    for name, data in {"interface": interface(), "paths": by_path}.items():
        (folder / f"{name}.json.gz").write_bytes(gzip.compress(json.dumps(data).encode(), mtime=0))


if __name__ == "__main__":
    record(Path(sys.argv[1]))
