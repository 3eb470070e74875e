"""Other hyper-parameters with which a method agrees with the code."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

import numpy as np

from verify_rates.solvers.readers._compared.bench import Bench
from verify_rates.solvers.readers._compared.comparison import Comparison, reals
from verify_rates.solvers.readers._compared.coverage import ILLEGAL
from verify_rates.support.later import later

with later():
    from scipy.optimize import least_squares

_SHORTEST = (2, 4, 6, 17)  # digits of a number that are tried in turn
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
            others = dict.fromkeys((value - 1, value + 1, 0, 1, 2 * value, step))
            yield from ({name: other} for other in others if other != value)
    names = reals(bench.method, h)
    for name in names:
        yield from _fitted(comparisons[:1], [name], 2 * step + _MORE_STEPS)
    if len(names) > 1:
        yield from _fitted(comparisons[:_MOST_FITTED], names, 2 * step + _MORE_STEPS)


def _fitted(comparisons: Sequence[Comparison], names: Sequence[str], steps: int) -> Iterator[Repair]:
    """The numbers that fit best, with ever more digits."""
    h = comparisons[0].h

    def residual(numbers: np.ndarray) -> np.ndarray:
        changed = h._replace(**dict(zip(names, map(float, numbers), strict=True)))
        errors = (own.trial.shortened(steps).errors(own.seen, changed) for own in comparisons)
        return np.concatenate([v for points in errors for v in points.values()])

    given = [getattr(h, name) for name in names]
    try:
        fit = least_squares(residual, given, x_scale="jac", xtol=1e-14, gtol=None, max_nfev=25)
    except (*ILLEGAL, TypeError):  # the search left the values that the step takes
        return
    for digits in _SHORTEST:
        values = [float(f"{value:.{digits}g}") if abs(value) > _NOTHING else 0.0 for value in fit.x]
        moved = ~np.isclose(given, values, rtol=10.0**-digits, atol=0)
        yield {name: value for name, value, differs in zip(names, values, moved, strict=True) if differs}
