"""Features that are seldom meant as they stand: ids, and columns in units of their own.  And what mends the latter."""

import re
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.problems._data.usage_report import listed

with later():
    from scipy import sparse

type Rows = np.ndarray | sparse.csr_array

FEWEST_ROWS = 20  # whose values can tell what a column is
LARGER = 10  # a raw column's largest entry is so many times that of the smaller columns
OFF_CENTRE = 3  # or its mean is so many standard deviations from 0
COUNTING = 0.9  # share of the rows in which a counter has risen by 1
MOST_CENTRED = 2**24  # entries of sparse rows that may be filled in
_ID = re.compile(r"(?i:(^|[\W_])(u?u?ids?|idx|index|key|no\.?|nr))$|[a-z](Id|ID)$|^Unnamed: \d+$")
_ENTRIES_AT_ONCE = 2**16


class _Columns(NamedTuple):
    """One number for each column."""

    mean: np.ndarray
    deviation: np.ndarray  # 0 for a constant column
    size: np.ndarray  # the largest absolute value


def _columns(A: Rows) -> _Columns:
    if isinstance(A, np.ndarray):
        low, high, mean = A.min(axis=0), A.max(axis=0), A.mean(axis=0)
        blocks = np.array_split(A, min(len(A), 1 + A.size // _ENTRIES_AT_ONCE))  # A.std would copy all the data
        deviation = np.sqrt(sum(np.square(block - mean).sum(axis=0) for block in blocks) / len(A))
    else:
        low, high = (extreme(axis=0).toarray().ravel() for extreme in (A.min, A.max))
        rows, d = A.shape
        mean = np.bincount(A.indices, A.data, d) / rows
        zeros = rows - np.bincount(A.indices, minlength=d)
        deviation = np.sqrt((np.bincount(A.indices, (A.data - mean[A.indices]) ** 2, d) + zeros * mean**2) / rows)
    return _Columns(mean, np.where(low < high, deviation, 0.0), np.maximum(-low, high))


def looks_like_an_id(name: str, values: np.ndarray) -> bool:
    """Whether a column of whole numbers has the name of an id, or numbers the rows in any order.

    >>> looks_like_an_id("subject_id", np.array([7.0, 7.0])), looks_like_an_id("uv_index", np.array([0.5, 2.0]))
    (True, False)
    """
    if values[0] % 1 or np.any(values % 1):
        return False
    if _ID.search(name):
        return True
    if len(values) < FEWEST_ROWS:
        return False
    return bool(np.mean(np.diff(values) == 1) >= COUNTING or np.mean(np.diff(np.sort(values)) == 1) >= COUNTING)


def of_raw_columns(A: Rows, names: Sequence[str]) -> str:
    """The start of a warning if some columns are much larger than others, or far from 0; else empty."""
    if A.shape[0] < FEWEST_ROWS:
        return ""
    if not isinstance(A, np.ndarray) and np.abs(A.data).max(initial=0.0) <= LARGER:  # indicators, shares or counts
        return ""
    mean, deviation, size = _columns(A)
    varies = deviation > 0
    if not varies.any():
        return ""
    is_large = size > LARGER * np.quantile(size[varies], 0.25, method="lower")
    is_off_centre = (np.abs(mean) > OFF_CENTRE * deviation) & (size > 1)
    raw = np.flatnonzero(varies & (is_large | is_off_centre))
    if not len(raw):
        return ""
    largest = raw[np.argmax(size[raw])]
    name = repr(names[largest][:30]) if names else f"feature {largest + 1}"
    named = listed([f"{name} (up to {size[largest]:.3g})", *[f"{len(raw) - 1} more"] * (len(raw) > 1)])
    return f"{named} {'is' if len(raw) == 1 else 'are'} not standardised"


def standardised(A: Rows, training: Rows) -> tuple[Rows, str]:
    """Return the columns after the change that gives those of ``training`` the mean 0 and the variance 1.

    A constant one stays.  The text says what was done.
    """
    mean, deviation, _ = _columns(training)
    shift, scale = np.where(deviation > 0, mean, 0.0), np.where(deviation > 0, deviation, 1.0)
    if isinstance(training, np.ndarray) or training.shape[0] * training.shape[1] <= MOST_CENTRED:
        return ((A if isinstance(A, np.ndarray) else A.toarray()) - shift) / scale, "standardised"
    A = sparse.csr_array(A)
    scaled = sparse.csr_array((A.data / scale[A.indices], A.indices, A.indptr), shape=A.shape)
    return scaled, "scaled to the variance 1 but not centred"


def with_ones(A: Rows) -> Rows:
    """With a last column for the intercept."""
    ones = np.ones((A.shape[0], 1))
    return np.hstack([A, ones]) if isinstance(A, np.ndarray) else sparse.hstack([A, sparse.csr_array(ones)], "csr")
