"""Tell whether the error of one long run grows, or only scatters.  Medians keep an outlier from deciding.

A step size that is slightly too long may reach the accuracy first and diverge later.  The tuning uses these tests to
reject it.  ``errors`` are those of one seed, recorded at equal distances.
"""

from __future__ import annotations

import numpy as np

FAR_ABOVE = 10  # times a reference error; noise does not keep an error so far above its mean
VISIBLE_FACTOR = 2  # the least factor that counts as a rise or a fall
LAST_RECORDS = 3  # they stand for the end of a run, whose error may oscillate


def ends_far_above(errors: np.ndarray, reference: float) -> bool:
    """Return whether the last third lies far above the reference error, and is not falling again after an outlier.

    >>> ends_far_above(1.1 ** np.arange(60), reference=1)
    True
    >>> ends_far_above(np.append(np.ones(40), 3000 * 0.7 ** np.arange(20)), reference=1)
    False
    """
    *_, late = _medians_of_thirds(errors)
    is_falling_again = VISIBLE_FACTOR * errors[-LAST_RECORDS:].max() < late
    return bool(late > FAR_ABOVE * reference and not is_falling_again)


def is_rising(errors: np.ndarray) -> bool:
    """Return whether the last third lies visibly above an earlier one.

    >>> is_rising(1.05 ** np.arange(60)), is_rising(np.ones(60))
    (True, False)
    """
    *earlier, late = _medians_of_thirds(errors)
    return late > VISIBLE_FACTOR * min(earlier)


def _medians_of_thirds(errors: np.ndarray) -> list[float]:
    return [float(np.median(third)) for third in np.array_split(errors, 3)]
