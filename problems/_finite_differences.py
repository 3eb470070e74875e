"""The slope of a loss along a line, from its values alone.  It shares no blind spot with any code for gradients."""

from collections.abc import Callable
from typing import NamedTuple

import numpy as np

SHARES = np.array([1, 0.37, 0.11])  # of the longest step; with whole ratios, rounded losses could agree by chance
SAFETY = 4  # times each estimated error


class Slope(NamedTuple):
    value: float
    error: float

    def contradicts(self, claimed: float, tolerance: float) -> bool:
        """False if the loss was not finite."""
        return abs(claimed - self.value) > tolerance + self.error


@np.errstate(all="ignore")
def measure_slope(loss: Callable[[np.ndarray], float], x: np.ndarray, direction: np.ndarray, eps: float) -> Slope:
    """Return the slope at x along a unit vector, for a loss that is computed with the relative precision eps.

    Nothing is assumed of the loss.  Kinks, and parts with a lower precision, show as a larger error.

    >>> measure_slope(np.linalg.norm, np.ones(1), np.ones(1), 1e-16).contradicts(1.001, tolerance=0)
    True
    >>> measure_slope(np.linalg.norm, np.zeros(1), np.ones(1), 1e-16).contradicts(1, tolerance=0)
    False
    """
    steps = SHARES * eps ** (1 / 3) * (1 + float(np.linalg.norm(x)))  # it balances rounding and truncation
    here = loss(x)
    ahead, behind = (np.array([loss(x + sign * step * direction) for step in steps]) for sign in (1, -1))
    quotients = (ahead - behind) / (2 * steps)
    rounding = eps * abs(here) / steps[-1]
    kink = abs(ahead[-1] - 2 * here + behind[-1]) / steps[-1]  # the slope to the right less that to the left
    return Slope(float(quotients[-1]), float(SAFETY * (np.ptp(quotients) + rounding) + kink))
