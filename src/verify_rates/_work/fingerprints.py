"""The hash of all code and data on which a piece of work depends."""

import inspect
import json
import os
import re
from collections.abc import Iterable
from pathlib import Path
from types import FunctionType

from verify_rates._arguments import userfile
from verify_rates._support.lazy_imports import later
from verify_rates.solvers._caching.code_digests import package_digest, versions
from verify_rates.solvers._kernels import cache_keys
from verify_rates.solvers._sums import names_in_problem
from verify_rates.solvers.method import Method

with later():
    from verify_rates.problems._sums import terms
    from verify_rates.problems.base import FAMILIES
    from verify_rates.solvers.compressors import base
    from verify_rates.solvers.topologies.fixed_graphs import OWN_GRAPHS


def names_in(*values: object) -> frozenset[str]:
    """All parts of the texts that may name a file or a user's function."""
    texts = [v for v in values if isinstance(v, str)]
    return frozenset(part for v in texts for part in [*names_in_problem({"name": v}), *re.findall(r"\w+", v)])


def own_functions(method: Method, names: frozenset[str]) -> list[FunctionType]:
    """The user's functions in the method, and in all that has one of these names."""
    named = {name.casefold() for name in names}
    functions: list[object] = [
        method.step,
        *(userfile.measure(name, userfile.loaded_modules()) for name in sorted(names)),
    ]
    for name, thing in (*FAMILIES.items(), *base.REGISTRY.items(), *OWN_GRAPHS.items(), *terms.TERMS.items()):
        if name.casefold() in named:
            functions += [
                thing,
                *(getattr(thing, part, None) for part in ("one", "__call__", "value_function", "gradient_function")),
            ]
            functions += getattr(thing, "own", ())
    functions = [getattr(f, "py_func", f) for f in functions]
    return [f for f in functions if inspect.isfunction(f) and not str(f.__module__).startswith("verify_rates.")]


def loaded_files() -> tuple[str, ...]:
    """The user's files of Python."""
    return tuple(filter(os.path.isfile, (str(module.__file__) for module in userfile.loaded_modules())))


def _stamp_of_files(files: Iterable[str], data: Iterable[str] = ()) -> str:
    """Of this package, its libraries, these files of Python with their neighbours, and these files of data."""
    read = {source for file in files for source in userfile.local_sources(file)} | set(map(Path, data))
    return json.dumps([package_digest(), versions(), userfile.digest(sorted(read))])


def stamp_of(method: Method, names: frozenset[str], files: Iterable[str] = ()) -> str:
    """The same, with the user's functions and the values that they read."""
    functions = [cache_keys.values_key(function) for function in own_functions(method, names)]
    return json.dumps([_stamp_of_files(files, filter(os.path.isfile, names)), functions])
