"""Decide which measured times are the fastest.

Two times tie if they are within the factor 1.1.  At a larger distance the shorter one wins, unless their 95 % intervals
overlap; then the first place is undecided.  That is a cautious test, since a search often misses the best values by
about 10 %, which no interval shows.
"""

import math
import statistics
from collections.abc import Sequence
from typing import Protocol

from verify_rates._support.lazy_imports import later

with later():
    from scipy import special

TIE = 1.1  # times within this factor tie, since all parameters are tuned on grids


class Time(Protocol):
    """A measured time with its 95 % interval.  On a bandwidth trace, it is the mean over several starts."""

    @property
    def tuned(self) -> float: ...
    @property
    def tuned_low(self) -> float: ...
    @property
    def tuned_high(self) -> float: ...
    @property
    def tuned_by_start(self) -> Sequence[float]: ...


def fastest(points: Sequence[Time]) -> tuple[int, ...]:
    """Return the indices of the fastest method, and of those that the runs do not show to be slower."""
    converged = [point for point in points if math.isfinite(point.tuned)]
    if not converged:
        return ()
    best = min(converged, key=lambda point: point.tuned)

    def may_be_as_fast(point: Time) -> bool:
        is_close = point.tuned <= TIE * best.tuned
        intervals_overlap = point.tuned_low <= best.tuned_high
        return is_close or intervals_overlap or _start_decides(best, point)

    return tuple(index for index, point in enumerate(points) if may_be_as_fast(point))


def _start_decides(best: Time, other: Time) -> bool:
    """Return whether the other method wins from some start in a trace, and a paired t-test leaves the lead open.

    On a recorded bandwidth trace, all methods are timed from the same several points in time.
    """
    leads = [theirs - own for own, theirs in zip(best.tuned_by_start, other.tuned_by_start, strict=False)]
    if all(lead > 0 for lead in leads):  # without a trace there are none
        return False
    standard_error = statistics.stdev(leads) / math.sqrt(len(leads))
    return statistics.fmean(leads) <= special.stdtrit(len(leads) - 1, 0.975) * standard_error


def tied(points: Sequence[Time]) -> tuple[int, ...]:
    """Return the indices of the fastest method and of those that tie with it.  A wide interval makes no tie."""
    indices = fastest(points)
    least = min((points[index].tuned for index in indices), default=math.inf)
    return tuple(index for index in indices if points[index].tuned <= TIE * least)


def is_undecided(points: Sequence[Time]) -> bool:
    """Return whether a method is too far behind the fastest for a tie, but their intervals overlap."""
    return tied(points) != fastest(points)
