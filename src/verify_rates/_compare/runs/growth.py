"""Whether the error of one long run grows, or only scatters."""

from __future__ import annotations

import numpy as np

GROWN = 10  # times a level; noise does not keep an error so far above its mean
VISIBLY = 2  # the least factor that counts as a rise or a fall
LAST = 3  # records that stand for the end of a run, whose error may oscillate


def has_left(errors: np.ndarray, level: float) -> bool:
    """Whether the last third lies far above this level.  An error that falls again after an outlier does not count.

    >>> has_left(1.1 ** np.arange(60), level=1)
    True
    >>> has_left(np.append(np.ones(40), 3000 * 0.7 ** np.arange(20)), level=1)
    False
    """
    *_, late = _by_thirds(errors)
    return bool(late > GROWN * level and VISIBLY * errors[-LAST:].max() >= late)


def is_rising(errors: np.ndarray) -> bool:
    """Whether the last third lies visibly above an earlier one.

    >>> is_rising(1.05 ** np.arange(60)), is_rising(np.ones(60))
    (True, False)
    """
    *earlier, late = _by_thirds(errors)
    return late > VISIBLY * min(earlier)


def _by_thirds(errors: np.ndarray) -> list[float]:
    return [float(np.median(third)) for third in np.array_split(errors, 3)]
