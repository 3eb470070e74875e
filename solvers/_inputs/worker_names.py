"""A worker has one name.  Inputs that name the workers are put into one order, and all later code only counts them.

Numbers are names only beside other numbers, and the numbers 0 to n - 1 may always stand for the places in that order.
"""

import abc
import hashlib
import re
import unicodedata
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from numbers import Integral, Real
from typing import Self, cast

from verify_rates._support.lists import counted
from verify_rates._support.private_data import CHECKSUM_DIGITS
from verify_rates.errors import UsageError

Names = tuple[str, ...]
_LINKS = "the table of links"


class ByName(list[object]):
    """A value for each worker, or a row of values for each, that remembers whose they are."""

    names: Names

    @classmethod
    def of(cls, names: Iterable[object], values: Iterable[object]) -> Self:
        made = cls(values)
        made.names = tuple(map(str, names))
        return made

    def in_order(self, order: Sequence[int]) -> Self:
        values = (self[k] for k in order)
        return self.of(_taken(self.names, order), (_taken(v, order) if isinstance(v, list) else v for v in values))


class NamedInput(abc.ABC):
    """A recording or a graph.  It prints as its file, or else as a checksum, since clients' names are data."""

    def __init__(self, names: Iterable[str], file: str) -> None:
        self.names, self.file = tuple(names), file

    @abc.abstractmethod
    def in_order(self, order: Sequence[int]) -> Self:
        """Return the input whose worker i is the present worker ``order[i]``."""

    @abc.abstractmethod
    def _content(self) -> bytes:
        """Return all but the names."""

    @cached_property
    def _checksum(self) -> str:
        return hashlib.sha256(self._content()).hexdigest()[:CHECKSUM_DIGITS]

    def __eq__(self, other: object) -> bool:
        return isinstance(other, NamedInput) and (self.names, self._checksum) == (other.names, other._checksum)

    def __hash__(self) -> int:
        return hash(self._checksum)

    def __str__(self) -> str:
        return self.file or f"<{counted(len(self.names), 'client')} with the checksum {self._checksum}>"

    def __repr__(self) -> str:
        return repr(self.file) if self.file else str(self)


def _taken[Given](values: Sequence[Given], order: Sequence[int]) -> list[Given]:
    return [values[k] for k in order]


def read_by_name[Given](given: Given) -> Given | ByName:
    """Read a dict or a Series with a number or a text for each worker.  Anything else stays."""
    index = getattr(given, "index", None) if getattr(given, "ndim", 0) == 1 else None
    has_labels = index is not None and not _only_numbers_rows(index)
    if not (has_labels or isinstance(given, Mapping)):
        return given
    pairs = [(str(name), value) for name, value in cast(Mapping[object, object], given).items()]
    if not (pairs and all(isinstance(value, Real | str) for _, value in pairs)):
        return given
    if _are_numbers([name for name, _ in pairs]):
        pairs.sort(key=lambda pair: int(name_key(pair[0])))
    return ByName.of(*zip(*pairs, strict=True))


def _only_numbers_rows(index: Iterable[object]) -> bool:
    """pandas numbers rows from 0, and these numbers repeat once several Series are joined."""
    labels = list(index)
    if getattr(index, "name", None) is not None or not all(isinstance(k, Integral) for k in labels):
        return False
    return len(set(labels)) < len(labels) or labels == list(range(len(labels)))


def name_key(name: str) -> str:
    """Return what the spellings of one name share.

    >>> name_key("St_Ann ") == name_key("st ann"), name_key("007"), name_key("7.0")
    (True, '7', '7')
    """
    key = re.sub(r"(?<!\d)[\s_-]|[\s_-](?!\d)", "", unicodedata.normalize("NFKC", name).casefold().rstrip("."))
    return re.sub(r"^0*([0-9]+?)([.,]0*)?$", r"\1", key)


def in_one_order(of_data: Names, inputs: Mapping[str, object]) -> dict[str, object]:
    """Return the inputs with the workers in the order of the data, or else in that of the first input that names them.

    >>> in_one_order(("oslo", "bern"), {"compute": read_by_name({"Bern": 1, "Oslo": 2}), "size": 8})
    {'compute': [2, 1], 'size': 8}
    """
    named = {option: given for option, given in inputs.items() if isinstance(given, ByName | NamedInput)}
    first = {_are_numbers(of_data): ("the data", of_data)} if named and not _only_count(of_data) else {}
    ordered = dict(inputs)
    for option, given in named.items():
        source = _LINKS if option in ("latency", "bandwidth") else getattr(given, "file", "") or option
        kind = _are_numbers(given.names)
        if kind in first:
            order = _find_order(*first[kind], source, given.names)
            ordered[option] = given if order == sorted(order) else given.in_order(order)
        elif not _only_count(given.names):
            first[kind] = source, given.names
    return ordered


def _are_numbers(names: Sequence[str]) -> bool:
    return all(len(name) < 20 and (name.isdecimal() or name_key(name).isdecimal()) for name in names)


def _only_count(names: Names) -> bool:
    return all(name == str(k) for k, name in enumerate(names))


def _find_order(first: str, workers: Names, source: str, names: Names) -> list[int]:
    """Return the place of each worker among the names."""
    for spelt in (str, name_key):
        places, wanted = {spelt(name): k for k, name in enumerate(names)}, list(map(spelt, workers))
        if places.keys() == set(wanted) and len(places) == len(names) == len(workers):
            return [places[name] for name in wanted]
    if _only_count(names):
        return list(range(len(names)))
    advice = "give both the same names, or number the workers from 0"
    if _LINKS in (first, source):
        advice = "give both the same names, or choose a place for each worker, as in WORKER=PLACE"
    for (one, own), (other, known) in [((source, names), (first, workers)), ((first, workers), (source, names))]:
        if unknown := _missing(own, known):
            example = (_missing(known, own) or known)[0]
            finding = f"the worker {unknown[0]!r:.40} of {one} is none of those of {other}, such as {example!r:.40}"
            raise UsageError(f"{finding}; {advice}.")
    raise UsageError(f"{first} or {source} has two workers whose names are spelt alike; {advice}.")


def _missing(names: Names, among: Names) -> list[str]:
    keys = set(map(name_key, among))
    return [name for name in names if name_key(name) not in keys]
