"""Other hyper-parameters with which a method agrees with the code, after a comparison has found a difference.

The ``Bench`` holds the code and the method, and each comparison is a run of both on the same gradients.
``_candidates`` first tries other values of each whole number.  It then fits the real numbers by least squares, one at a
time and then all together, and rounds them to few digits first.  ``repair`` returns the first candidate with which all
runs agree.  For code that steps by 0.2 and a method with gamma = 0.1, that is ``{"gamma": 0.2}``.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._conformance.comparison.bench import Bench
from verify_rates.solvers._conformance.comparison.comparison import Comparison, reals
from verify_rates.solvers._conformance.comparison.coverage import ILLEGAL

with later():
    from scipy.optimize import OptimizeResult, least_squares

_SHORTEST = (2, 4, 6, 9, 12, 15)  # digits of a number that are tried in turn
_STALLED = 1e-2  # a fit ends when a step gains less than this share
_CLOSE, _ROOM = 1e-6, 10  # a fit of the first steps must come so close, or within so many tolerances
_NOTHING = 1e-13  # a fitted number below this is 0
_MORE_STEPS = 12  # that a fit reads, beyond twice those before the first difference
_MOST_FITTED = 3  # comparisons that a fit of all numbers reads
Repair = dict[str, float]


@np.errstate(all="ignore")
def repair(bench: Bench, comparisons: Sequence[Comparison]) -> Repair:
    """Legal values with which all comparisons agree; empty if the search finds none."""
    comparisons = sorted(comparisons, key=lambda comparison: not comparison.wrong)
    steps = len(comparisons[0].trial.script.gradients)
    for change in _candidates(bench, comparisons):
        with suppress(*ILLEGAL):
            changed = bench.method.hypers(**bench.h._asdict() | change)
            bench.words(changed, steps)
            fits = change and all(comparison.fits(changed) for comparison in comparisons)
            if fits and not any(_is_any_other_value(comparisons[0], changed, name) for name in change):
                return change
    return {}


def _is_any_other_value(comparison: Comparison, h: NamedTuple, name: str) -> bool:
    """A switch takes all values that it does not know in one way.  So does a count that is longer than the run."""
    value = getattr(h, name)
    if not isinstance(value, int) or value <= 1:
        return False
    with suppress(*ILLEGAL):
        return all(comparison.fits(h._replace(**{name: other})) for other in (value + 1, 2 * value + 1))
    return False


def _candidates(bench: Bench, comparisons: Sequence[Comparison]) -> Iterator[Repair]:
    """One whole number, one real number, or all real numbers."""
    h, step = bench.h, comparisons[0].wrong[0].step
    for name, value in h._asdict().items():
        if isinstance(value, int):
            others: dict[float, None] = dict.fromkeys((value - 1, value + 1, 0, 1, 2 * value, step))
            yield from ({name: other} for other in others if other != value)
    names = reals(bench.method, h)
    sharp = sorted(comparisons, key=lambda own: (not own.wrong, own.tolerance))
    for some in [[name] for name in names] + [names] * (len(names) > 1):
        first = _fit(comparisons[:1], some, step + 1)  # most fits fail here already, and quickly
        if first is not None and np.abs(first.fun).max() <= max(_CLOSE, _ROOM * comparisons[0].tolerance):
            fit = _fit(sharp[: 1 if len(some) == 1 else _MOST_FITTED], some, 2 * step + _MORE_STEPS)
            yield from _shortest(h, some, fit.x) if fit is not None else ()


def _fit(comparisons: Sequence[Comparison], names: Sequence[str], steps: int) -> OptimizeResult | None:
    h = comparisons[0].h

    def residual(numbers: np.ndarray) -> np.ndarray:
        changed = h._replace(**dict(zip(names, map(float, numbers), strict=True)))
        errors = (own.trial.shortened(steps).errors(own.seen, changed) for own in comparisons)
        weights = (comparisons[0].tolerance / own.tolerance for own in comparisons)
        return np.concatenate([c * v for c, points in zip(weights, errors, strict=True) for v in points.values()])

    given = [getattr(h, name) for name in names]
    if given == [1]:  # a step may treat it as a case of its own, as for the share of all workers
        given = [1 - _CLOSE]
    try:
        return least_squares(residual, given, x_scale="jac", ftol=_STALLED, xtol=1e-14, gtol=None, max_nfev=25)
    except (*ILLEGAL, TypeError):  # the search left the values that the step takes
        return None


def _shortest(h: NamedTuple, names: Sequence[str], numbers: np.ndarray) -> Iterator[Repair]:
    """The numbers that have moved, with ever more digits."""
    for digits in _SHORTEST:
        values = [float(f"{value:.{digits}g}") if abs(value) > _NOTHING else 0.0 for value in numbers]
        moved = ~np.isclose([getattr(h, name) for name in names], values, rtol=10.0**-digits, atol=0)
        yield {name: value for name, value, differs in zip(names, values, moved, strict=True) if differs}
