"""Keep the user's data out of the files that are made to be shown.  They name data by their size and checksum.

A problem's options hold given arrays, so that it can be made again.  These options travel in the settings of every run
and in the points of a claim, and so every writer of such records calls ``for_others``.
docs/reference/compatibility.md lists the files that must keep the data.
"""

import dataclasses
import hashlib
import os
import re
from collections.abc import Iterator, Mapping
from numbers import Real
from typing import cast

from verify_rates._support.folders import without_folders
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import plain

with later():
    import numpy as np

SAMPLE_OPTIONS = ("data", "held_out")  # of a problem
CHECKSUM_DIGITS = 12
_NAME_OF_SAMPLES = re.compile(rf"[\d,]+ rows with the checksum [0-9a-f]{{{CHECKSUM_DIGITS}}}")


def for_others[Record](record: Record) -> Record:
    """Return it as JSON data, with neither samples nor the folders of this machine."""
    return cast(Record, without_folders(plain(without_samples(record))))


def without_samples[Record](record: Record) -> Record:
    """Return a copy in which every problem names its samples.  A problem is a dict with a ``name``, at any depth.

    >>> without_samples([{"name": "ridge", "data": ([[1, 2], [3, 4]], [0, 1]), "held_out": 0.2}])
    [{'name': 'ridge', 'data': '2 rows with the checksum fb898605820c', 'held_out': 0.2}]
    """
    if isinstance(record, list) or type(record) is tuple:
        items = [without_samples(item) for item in cast(list[object], record)]
        return cast(Record, items if isinstance(record, list) else tuple(items))
    if not isinstance(record, dict):
        return record
    private = [option for option in SAMPLE_OPTIONS if "name" in record and are_samples(record.get(option))]
    copy = {key: name_samples(value) if key in private else without_samples(value) for key, value in record.items()}
    return cast(Record, copy)


def are_samples(option: object) -> bool:
    """Whether this value of ``data`` or ``held_out`` is the data themselves, and no name, path or share."""
    if isinstance(option, list | tuple):
        return not all(isinstance(part, str | os.PathLike) for part in option)
    return not isinstance(option, str | os.PathLike | Real | None)


def name_samples(samples: object) -> str:
    """Return their size and checksum.  Arrays and lists of the same numbers get the same text."""
    checksum, rows = hashlib.sha256(), 0
    for array in _arrays_in(samples):
        checksum.update(array.tobytes())
        rows += len(array) if array.ndim > 1 else 0
    return f"{rows:,} rows with the checksum {checksum.hexdigest()[:CHECKSUM_DIGITS]}"


def is_name_of_samples(option: object) -> bool:
    return isinstance(option, str) and bool(_NAME_OF_SAMPLES.fullmatch(option))


def _arrays_in(samples: object) -> Iterator[np.ndarray]:
    """Yield the features and the labels, in any of the forms that a problem takes."""
    if hasattr(samples, "tocoo"):  # a sparse matrix may be too large to be made dense
        entries = samples.tocoo()
        yield from (np.empty((entries.shape[0], 0)), entries.row, entries.col, entries.data)
        return
    if isinstance(samples, Mapping):
        samples = list(samples.values())
    elif dataclasses.is_dataclass(samples):  # a data set that we have read
        samples = [vars(samples).get("A"), vars(samples).get("y")]

    has_parts = isinstance(samples, list | tuple) and any(map(_is_table, samples))
    if has_parts:
        for part in cast(list[object], samples):
            yield from _arrays_in(part)
        return
    try:
        yield np.asarray(samples, dtype=float)
    except TypeError, ValueError:  # the labels or some columns are words
        yield np.asarray(samples, dtype=object).astype(str)


def _is_table(part: object) -> bool:
    """Whether it is more than one number, word or row."""
    if isinstance(part, list | tuple):
        return bool(part) and not np.isscalar(part[0])
    return not np.isscalar(part) and getattr(part, "ndim", 2) > 1
