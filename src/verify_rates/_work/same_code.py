"""Whether another process has the caller's code.

A class or a function of an imported file travels by its name, and a compressor or a claim may be only a word in the
work.  A worker finds its own under that name: an older or a newer version, or one without the caller's settings.
So the caller lists every such place that the work reaches, with a digest of what it holds there.  The worker looks at
the same places, and computes only if it finds the same.
"""

import dataclasses
import hashlib
import importlib
import inspect
import os
import re
import sys
import types
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import starmap, zip_longest
from pathlib import Path
from typing import NamedTuple

from verify_rates._arguments import userfile
from verify_rates.solvers._caching.code_digests import package_digest, versions
from verify_rates.solvers._tracing.side_effects import PACKAGE, Contents, Slot, module_of, of_library
from verify_rates.solvers.method import _taken_names
from verify_rates.theory.claims import Claim, collect

REGISTRIES = {  # a module that has not been imported holds nothing of the user's
    "method": ("solvers.method", "REGISTRY"),
    "compressor": ("solvers.compressors.base", "REGISTRY"),
    "problem": ("problems.base", "FAMILIES"),
    "term": ("problems._sums.terms", "TERMS"),
    "graph": ("solvers.topologies.fixed_graphs", "OWN_GRAPHS"),
}
MISSING = "missing"
Code = types.FunctionType | type
Stamp = tuple[int, int]  # of a file: the time of its last change, and its size

_first_seen: dict[str, Stamp] = {}  # the files of a worker's modules


class Place(NamedTuple):
    """A global of a module, or an entry of one of the :func:`_registries`."""

    holder: str
    name: str
    is_global: bool = True

    def __str__(self) -> str:
        if not self.is_global:
            return f"the {self.holder} {self.name}"
        return f"{Path(getattr(sys.modules.get(self.holder), '__file__', None) or self.holder).stem}.{self.name}"


class Identity(NamedTuple):
    """The code that a piece of work reaches by name."""

    package: str
    files: tuple[str, ...]  # that a worker loads
    modules: tuple[str, ...]  # that it imports
    places: tuple[Place, ...]
    summaries: list[tuple[str, str]]
    sources: str  # changes with the files of all these
    taken: frozenset[str]  # the names of built-in methods that stand for the caller's own


class _AtPlaces(Contents):
    """What two processes compare.  It leaves out what depends on the work that either has done so far."""

    def inside(self, name: str, value: object, names: set[str]) -> Iterator[Slot]:
        if dataclasses.is_dataclass(value) and not isinstance(value, type) and module_of(value).startswith(PACKAGE):
            given = [field.name for field in dataclasses.fields(value) if field.name != "origin"]
            yield from (Slot(f"{name}.{key}", vars(value).get(key)) for key in given)
        else:
            yield from super().inside(name, value, names)

    def users_code(self) -> list[Code]:
        """The classes and functions of the user among all that was reached."""
        values = (slot.value for slot in self.slots)
        return [
            value for value in values if issubclass(type(value), (types.FunctionType, type)) and self.is_users(value)
        ]


class _Compared(_AtPlaces):
    def imported_by(self, function: types.FunctionType) -> Iterator[Slot]:
        """What the caller has loaded of them has places of its own."""
        return iter(())


def identity_of(code: Iterable[Code | types.ModuleType], files: Sequence[str], names: Iterable[str]) -> Identity:
    """``code`` are the classes, functions and modules in the work.  ``names`` may stand for more of the user's."""
    files = tuple(map(os.path.abspath, files))
    named = _named(set(names), files)
    code = list(code)
    contents = _AtPlaces(list(_values(named, files).values()))
    homes = set(map(module_of, contents.users_code()))  # importing them fills the registries
    contents.add(Slot("", code))
    defined = (one for one in code if not inspect.ismodule(one))
    pickled = [_place_of(one) for one in defined if contents.is_users(_without_cache(one))]
    read = {*named, *filter(None, pickled), *starmap(Place, contents.of_modules)}
    places = tuple(sorted(place for place in read if not place.is_global or _is_importable(place.holder)))
    modules = sorted(filter(_is_importable, homes | {place.holder for place in places if place.is_global}))
    sources = {*files, *(str(sys.modules[module].__file__) for module in modules)}
    return Identity(
        package=_package(),
        files=files,
        modules=tuple(modules),
        places=places,
        summaries=_summaries(places, files),
        sources=repr([(file, _stamp(file)) for file in sorted(sources)]),
        taken=_taken_names(),
    )


def difference_from(identity: Identity) -> str:
    """Load the user's code, and say in what it differs from the caller's; empty if in nothing."""
    if _package() != identity.package:
        return "verify-rates or one of its libraries has changed since this process started"
    userfile.load_all(identity.files)
    for module in identity.modules:
        importlib.import_module(module)
    for ours, theirs in zip_longest(_summaries(identity.places, identity.files), identity.summaries):
        if ours != theirs:
            return f"{(theirs or ours)[0]} is not what its file makes of it"
    if others := _taken_names() - identity.taken:
        return f"earlier work has given the name {min(others)} to another method than the built-in one"
    return ""


def stale_file() -> str:
    """A file that has changed since this worker imported it.  The caller may never have imported that one."""
    for module in list(sys.modules.values()):
        file = vars(module).get("__file__") if type(module) is types.ModuleType else None
        is_users = isinstance(file, str) and not module.__name__.startswith(PACKAGE) and not of_library(file)
        if is_users and _first_seen.setdefault(str(file), stamp := _stamp(str(file))) != stamp:
            return str(file)
    return ""


def _package() -> str:
    return repr([package_digest(), versions()])


def _stamp(file: str) -> Stamp:
    try:
        status = os.stat(file)
    except OSError:
        return 0, 0
    return status.st_mtime_ns, status.st_size


def _is_importable(module: str) -> bool:
    """The code of a notebook or a script travels whole."""
    return module != "__main__" and getattr(sys.modules.get(module), "__file__", None) is not None


def _without_cache(code: Code) -> object:
    return code if isinstance(code, (types.FunctionType, type)) else inspect.unwrap(code)


def _place_of(code: Code) -> Place | None:
    """The global under which pickle finds a class or a function.  Without one it travels whole, with what it reads."""
    found: object = sys.modules.get(code.__module__)
    for name in (path := code.__qualname__.split(".")):
        found = getattr(found, name, None)
    return Place(code.__module__, path[0]) if found is code else None


def _registries(files: Sequence[str]) -> dict[str, Mapping[str, object]]:
    """All that can be asked for by a word."""
    claims = {claim.id: claim for module in _modules(files) for claim in collect(module)}
    ours = {kind: getattr(sys.modules.get(PACKAGE + module), name, {}) for kind, (module, name) in REGISTRIES.items()}
    return {"claim": claims} | ours


def _modules(files: Sequence[str]) -> list[types.ModuleType]:
    return [module for file in files if (module := sys.modules.get(userfile.module_name(file)))]


def _named(names: set[str], files: Sequence[str]) -> list[Place]:
    """The user's things that have one of these names, or that such a claim names."""
    if not names:
        return []
    registries = _registries(files)
    for claim in (registries["claim"].get(name) for name in sorted(names)):
        names |= _words_of(claim) if isinstance(claim, Claim) else set()
    folded = {name.casefold() for name in names}
    entries = [
        Place(kind, name, is_global=False)
        for kind, registry in registries.items()
        for name, thing in registry.items()
        if name.casefold() in folded and (kind == "claim" or _AtPlaces([thing]).users_code())
    ]
    functions = [
        Place(module.__name__, name)
        for module in _modules(files)
        for name in sorted(names)
        if inspect.isfunction(inspect.unwrap(vars(module).get(name, len)))
    ]
    return [*entries, *functions]


def _words_of(claim: Claim) -> set[str]:
    runs = [value for point in (*claim.runs, *claim.grid) for value in point.values() if isinstance(value, (str, dict))]
    return set(re.findall(r"\w+", f"{claim.method} {claim.check} {runs}"))


def _values(places: Iterable[Place], files: Sequence[str]) -> dict[Place, object]:
    places = list(places)
    registries = {} if all(place.is_global for place in places) else _registries(files)
    holders = (vars(sys.modules[place.holder]) if place.is_global else registries[place.holder] for place in places)
    return {place: holder.get(place.name, MISSING) for place, holder in zip(places, holders, strict=True)}


def _summaries(places: Sequence[Place], files: Sequence[str]) -> list[tuple[str, str]]:
    contents = _Compared(None)
    for place, value in _values(places, files).items():
        contents.add(Slot(str(place), value))
    return [(name, hashlib.sha256(text.encode()).hexdigest()[:16]) for name, text in contents.summaries()]
