"""Tell whether the error of one long run grows, leaves its target, or only scatters.

A step size that is slightly too long may reach the accuracy first and diverge later.  The tuning uses these tests to
reject it.  ``errors`` are those of one seed, recorded at equal distances.
"""

from __future__ import annotations

import numpy as np

from verify_rates.theory._quadratic.prediction.curve import STAYS, arrival

FAR_ABOVE = 10  # times a reference error; noise does not keep an error so far above its mean
VISIBLE_FACTOR = 2  # the least factor that counts as a rise or a fall
LAST_PART = 20  # the last twentieth stands for the end of a run, whose error may oscillate
LONG_ENOUGH = 4  # times the steps to the target; in a shorter run, the noise of one seed does not average out


def ends_far_above(errors: np.ndarray, reference: float) -> bool:
    """Return whether the last third lies far above the reference error, and is not falling again after an outlier.

    >>> ends_far_above(1.1 ** np.arange(60), reference=1)
    True
    >>> ends_far_above(np.append(np.ones(40), 3000 * 0.7 ** np.arange(20)), reference=1)
    False
    """
    *_, late = _medians_of_thirds(errors)
    is_falling_again = VISIBLE_FACTOR * errors[-max(1, len(errors) // LAST_PART) :].max() < late
    return bool(late > FAR_ABOVE * reference and not is_falling_again)


def leaves_target(steps: np.ndarray, errors: np.ndarray, eps: float, needed: float, *, may_scatter: bool) -> bool:
    """Return whether a run that reaches eps in about the ``needed`` steps later lies visibly above it.

    Beyond the stable step sizes, a logistic loss does not blow up: its error cycles, or returns in short bursts, which
    a median misses.  So a single error decides.  If errors ``may_scatter``, as with noise, the means over both halves
    of the later steps must lie above.

    >>> steps, once, often = np.arange(60), np.r_[9, np.zeros(40), 99, np.zeros(18)], np.tile([99] + 14 * [0], 4)
    >>> [leaves_target(steps, errors, 1, 1, may_scatter=True) for errors in (once, often)]
    [False, True]
    >>> leaves_target(steps, once, 1, 1, may_scatter=False)
    True
    """
    if (own_steps := arrival(steps, errors, eps)) < np.inf:  # `needed` may be an estimate
        needed = max(needed, own_steps)
    later = errors[steps > STAYS * needed]
    if not may_scatter:
        return bool(later.max(initial=0) > VISIBLE_FACTOR * eps)
    is_long = steps[-1] >= LONG_ENOUGH * needed
    return bool(is_long and all(half.mean() > VISIBLE_FACTOR * eps for half in np.array_split(later, 2)))


def is_rising(errors: np.ndarray) -> bool:
    """Return whether the last third lies visibly above an earlier one.

    >>> is_rising(1.05 ** np.arange(60)), is_rising(np.ones(60))
    (True, False)
    """
    *earlier, late = _medians_of_thirds(errors)
    return late > VISIBLE_FACTOR * min(earlier)


def _medians_of_thirds(errors: np.ndarray) -> list[float]:
    return [float(np.median(third)) for third in np.array_split(errors, 3)]
