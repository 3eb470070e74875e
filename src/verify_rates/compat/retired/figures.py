"""Parts of the tuner that `figures` had before it shared that of `compare`."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import NamedTuple

LAST_SHARE = 0.25
FURTHER = 20  # doublings or halvings of the step size beyond the grid, at most
MAX_CHOICES = 16


class Search(NamedTuple):
    """The search for one method's step size, in units of 1/L."""

    best: float
    low: float
    high: float
    at_edge: bool
    peak: float  # the largest median gap at the best step size, divided by the starting gap
    runs: int


def best_of(grid: Sequence[float], merit: Callable[[float], tuple[float, int]]) -> tuple[float, bool]:
    """The value with the least merit, and whether it still lies at an end.

    The grid grows by factors of 2 while it does.

    >>> best_of([1.0, 2.0], lambda c: (abs(c - 16), 0))
    (16.0, False)
    """
    tried = {c: merit(c) for c in sorted(grid)}
    for _ in range(FURTHER):
        best = min(tried, key=tried.__getitem__)
        if math.isinf(tried[best][0]) or best == min(tried):
            further = min(tried) / 2
        elif best == max(tried):
            further = best * 2
        else:
            return best, False
        tried[further] = merit(further)
    return min(tried, key=tried.__getitem__), True
