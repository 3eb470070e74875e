"""Whether test data have the scale of the training data.  Pixels may have been divided by 255 in only one of them."""

import math
from collections.abc import Sequence

import numpy as np

from verify_rates._support.lazy_imports import later

with later():
    from verify_rates.problems._data.features import Rows

SUSPECT_RATIO = 20
FEWEST_ENTRIES = 30  # fewer can differ so much by chance
MOST_ROWS = 256  # of each set, spread evenly


def measure_size(parts: Sequence[Rows]) -> float:
    """Return the geometric mean of the entries' sizes, which outliers hardly move, or NaN for too few.

    Zeros do not count.

    >>> round(measure_size([np.tile([0, -1, 100], (20, 1))]))
    10
    """
    stride = math.ceil(sum(A.shape[0] for A in parts) / MOST_ROWS)
    rows = (A[::stride] for A in parts)
    entries = np.concatenate([A.ravel() if isinstance(A, np.ndarray) else A.data for A in rows], dtype=float)
    entries = entries[(entries != 0) & np.isfinite(entries)]
    return math.exp(np.log(np.abs(entries)).mean()) if len(entries) >= FEWEST_ENTRIES else math.nan


def of_other_scale(training_size: float, test_size: float) -> list[str]:
    """Return a warning, or none."""
    ratio = max(test_size / training_size, training_size / test_size)
    if math.isnan(ratio) or ratio < SUSPECT_RATIO:
        return []
    how = "larger" if test_size > training_size else "smaller"
    return [f"the held-out inputs are about {ratio:.0f} times {how} than the training inputs; scale both alike"]
