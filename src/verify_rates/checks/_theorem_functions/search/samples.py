"""Refute a statement from samples, where chance has too many outcomes for a sum.

Samples cannot bound a mean from above, since a rare outcome may be huge.  They do bound the mean of X >= 0 from below:
if E X <= m, then prod_k (1 + s (X_k/m - 1)) has a mean of at most 1 for every stake s in [0, 1], so it exceeds 1/LEVEL
with a probability of at most LEVEL.  The theorem is run once more, with each E replaced by "at least m".
"""

import math
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import cast

import numpy as np

from verify_rates.checks._theorem_functions.execution.digits import replacing
from verify_rates.checks._theorem_functions.execution.evaluation import Evaluation
from verify_rates.checks._theorem_functions.execution.functions import Skip
from verify_rates.checks._theorem_functions.execution.let import Let, Terms
from verify_rates.checks._theorem_functions.execution.suprema import Symbol
from verify_rates.checks._theorem_functions.execution.trial import ATOL, MeanKey, Path, Statement, Trial, Value
from verify_rates.checks._theorem_functions.search.runner import MOST_WORK, Runner
from verify_rates.checks._theorem_functions.search.signs import is_never_negative
from verify_rates.checks._theorem_functions.source import assumes_in_a_branch, read_listings

LEVEL = 1e-9  # a search makes fewer than 1000 tests of a statement, so its level is 1e-6
MOST_HALVINGS = 60  # one huge sample of a diverging run lifts the mean far above any bound
STAKES = np.array([0.03, 0.1, 0.3, 0.6, 0.95])


def is_refuted_by(samples: Evaluation, runner: Runner, name: str) -> bool:
    """Whether the statement fails on the first sample's path, for all means that the samples allow."""
    if samples.trial.assumes_of_chance or assumes_in_a_branch(read_listings(runner.theorem)):
        return False
    first = samples.paths[0]
    proved = {site for site, code in samples.trial.codes.items() if is_never_negative(code, site[1])}
    keys = [key for key, value in first.averaged.items() if key[0] in proved and np.ndim(value) == 0]
    means: dict[MeanKey, Value] = {
        key: bound_mean(np.array([path.averaged[key] for path in samples.paths]), LEVEL / len(keys)) for key in keys
    }
    path = Path(seed=first.seed, means=means)
    extremes = {"min": partial(_take_extreme, min), "max": partial(_take_extreme, max)}
    # The run ends where the code branches on a mean.  What it has stated until then stands.
    with suppress(Exception, Skip), replacing(runner.namespaces, lambda space: extremes | space):
        runner.theorem(_LetWithBounds(Trial(samples.trial.case, MOST_WORK, runner.theorem.fixed), path))
    return any(sides.is_broken for sides in path.sides.get(name, ()))


def bound_mean(values: np.ndarray, level: float) -> float:
    """Return a lower confidence bound for the mean of a nonnegative variable, by bisection."""
    low, high = 0.0, float(values.mean())
    for halvings in range(MOST_HALVINGS if high > ATOL else 0):
        if halvings >= 12 and low > 0:
            break
        middle = (low + high) / 2
        log_wealth = np.log1p(np.outer(STAKES, np.maximum(values, 0) / middle - 1)).sum(axis=1).max()
        if log_wealth > math.log(len(STAKES) / level):
            low = middle
        else:
            high = middle
    return low


class _AtLeast(Symbol):
    """A number of which only a lower bound is known."""

    def __init__(self, low: float = -math.inf) -> None:
        self.low = low

    def __add__(self, other: _AtLeast | float) -> _AtLeast:
        return _AtLeast(self.low + _lower_bound(other))

    def __sub__(self, other: float) -> _AtLeast:
        return self + -other

    def __mul__(self, other: _AtLeast | float) -> _AtLeast:
        return _AtLeast() if isinstance(other, _AtLeast) or other <= 0 else _AtLeast(self.low * other)

    def __truediv__(self, other: float) -> _AtLeast:
        return self * (1 / other)

    def __pow__(self, exponent: float) -> _AtLeast:
        return _AtLeast(self.low**exponent) if self.low >= 0 and exponent > 0 else _AtLeast()

    def sqrt(self) -> _AtLeast:
        return self**0.5

    def _forget(self, *others: float) -> _AtLeast:
        return _AtLeast()

    __radd__ = __add__
    __rmul__ = __mul__
    __neg__ = __abs__ = __rsub__ = __rtruediv__ = _forget


def _lower_bound(value: _AtLeast | float) -> float:
    return value.low if isinstance(value, _AtLeast) else value


def _take_extreme(extreme: Callable[..., float], *arguments: list[float], **options: object) -> _AtLeast | float:
    values = cast(list[float], list(arguments[0] if len(arguments) == 1 else arguments))
    if not options and any(isinstance(value, _AtLeast) for value in values):
        return _AtLeast(extreme(map(_lower_bound, values)))
    return extreme(values, **options)


class _LetWithBounds(Let):
    def _mean(self, key: MeanKey | None, value: Value) -> Value:
        if np.ndim(value):
            return np.full(np.shape(value), _AtLeast())
        bounds = self._path.means or {}
        if key is None or key not in bounds or isinstance(value, _AtLeast):  # samples of a nested E are not independent
            return cast(float, _AtLeast())
        return cast(float, _AtLeast(float(bounds[key])))

    def _record(self, statement: Statement, left: float, right: Terms, scale: float = 0) -> None:
        with suppress(TypeError):  # the right side has a mean
            super()._record(statement, _lower_bound(left), right, scale)
