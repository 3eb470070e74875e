"""Whether test rows repeat the training rows, so that a held-out measure is none."""

import math
from collections.abc import Sequence

import numpy as np

from verify_rates._support.lazy_imports import later

with later():
    from verify_rates.problems._data.features import Rows

LEAST_SHARE = 0.05  # of the test rows, beyond those that repeat by chance
DEVIATIONS = 3  # that are allowed for that chance
FIRST_COLUMNS = 32  # rows that differ in so many columns, spread evenly, need no further look
_ENTRIES_AT_ONCE = 2**18


def of_repeated_rows(training: Sequence[Sequence[Rows]], test: Sequence[Rows]) -> list[str]:
    """Return a warning, or none.  Each client and the test set are some matrices side by side, such as (A, y)."""
    for most_columns in (FIRST_COLUMNS, None):
        known = np.concatenate([_hash_rows(matrices, most_columns) for matrices in training])
        keys = _hash_rows(test, most_columns)
        if np.isin(keys, known).mean() <= LEAST_SHARE:
            return []
    return of_repeated_keys(known, keys)


def of_repeated_keys(known: np.ndarray, keys: np.ndarray) -> list[str]:
    """The same for rows that have these keys.

    With few distinct values, fresh rows repeat too, about as often as the training rows repeat each other.

    >>> of_repeated_keys(np.arange(9), np.arange(7, 11))
    ['2 of the 4 held-out samples are also training samples, which flatters the held-out measures']
    >>> of_repeated_keys(np.arange(9) % 2, np.arange(4) % 2)
    []
    """
    _, counts = np.unique(known, return_counts=True)
    chance, repeated = counts[counts > 1].sum() / len(known), np.count_nonzero(np.isin(keys, known))
    allowed = chance + LEAST_SHARE + DEVIATIONS * math.sqrt(chance * (1 - chance) / len(keys))
    if repeated <= allowed * len(keys) and not np.array_equal(np.sort(known), np.sort(keys)):
        return []
    which = "all" if repeated == len(keys) else f"{repeated} of the"
    return [f"{which} {len(keys)} held-out samples are also training samples, which flatters the held-out measures"]


def _hash_rows(matrices: Sequence[Rows], most_columns: int | None) -> np.ndarray:
    """A random sum of the bits of each row, modulo 2^64.  Zeros add nothing, so sparse and dense rows agree."""
    rng = np.random.default_rng(0)
    keys = np.zeros(matrices[0].shape[0], np.uint64)
    for A in matrices:
        rows, width = A.shape
        stride = math.ceil(width / most_columns) if most_columns else 1
        factors = np.asarray(rng.integers(2**64, size=width, dtype=np.uint64))
        if isinstance(A, np.ndarray):
            height = max(1, _ENTRIES_AT_ONCE * stride // width)
            for first in range(0, rows, height):
                keys[first : first + height] += _bits(A[first : first + height, ::stride]) @ factors[::stride]
        else:
            terms = _bits(A.data) * factors[A.indices] * (A.indices % stride == 0)
            keys += np.diff(np.concatenate([np.zeros(1, np.uint64), np.cumsum(terms)])[A.indptr])
    return keys


def _bits(values: np.ndarray) -> np.ndarray:
    """The low bits of a round number are all 0, and would waste those of its factor."""
    bits = (values.astype(np.float64) + 0.0).view(np.uint64)  # the sum turns -0 into 0
    return bits ^ (bits >> np.uint64(32))
