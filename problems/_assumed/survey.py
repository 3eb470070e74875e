"""The points at which a problem is tested, and all that has been measured there.

No measurement depends on the number under test.  So one survey serves all bounds and all settings of a call.
"""

import math
from collections.abc import Callable, Hashable
from contextlib import suppress
from functools import cached_property
from typing import cast

import numpy as np

from verify_rates._support.calls import until_next_call
from verify_rates._support.lazy_imports import later
from verify_rates._support.safe_rounding import size_of_terms
from verify_rates.errors import Unsupported, UsageError
from verify_rates.problems.base import Family
from verify_rates.solvers._inputs.problem_kinds import first_problem, has_terms
from verify_rates.solvers._user_errors import called, is_own
from verify_rates.solvers._worker_weights import weighted_mean
from verify_rates.solvers.compressors._precision import BFLOAT16
from verify_rates.solvers.oracle import Oracle

with later():
    from verify_rates.problems.checks import _rtol_of

SLACK = 1e-3  # relative, beside rounding; a smaller excess is no fault
BUILT_IN_RTOL = 1e-11  # of a gradient, relative to the terms from which it is computed
WORK = 2e7  # entries of data that one search for a direction may read
FEWEST_PASSES, MOST_PASSES = 3, 40
SCORES_AT_ONCE = 4  # of a sample; so many take about as long as reading it
VECTOR_PASSES = 20  # over the workers' vectors, in one step of such a search
FAR = 1e3  # times the distance at which the regulariser's gradient equals that at the start

START, MINIMISER, FAR_SIDE = "at the start", "at x*", "far from the start"


def survey_of(problem: Oracle, x0: np.ndarray) -> Survey:
    return _survey_of(problem, np.asarray(x0, float).tobytes())


@until_next_call
def _survey_of(problem: Oracle, x0: bytes) -> Survey:
    return Survey(problem, np.frombuffer(x0).copy())


def _longest(rows: np.ndarray) -> float:
    return math.sqrt(np.einsum("...j,...j->...", rows, rows).max())


class Survey:
    """Of a sum, it sees the gradients of the first term."""

    def __init__(self, problem: Oracle, x0: np.ndarray) -> None:
        self.problem, self.x0, self.constants = problem, x0, problem.constants
        self.first = first_problem(problem)
        self.is_sum = has_terms(problem)
        self.is_built_in = isinstance(self.first, Family) and not is_own(self.first)
        self._measured: dict[Hashable, object] = {}

    def once[Value](self, key: Hashable, measure: Callable[[], Value]) -> Value:
        if key not in self._measured:
            self._measured[key] = measure()
        return cast(Value, self._measured[key])

    def _call[Value](self, function: Callable[..., Value], *arguments: object) -> Value:
        """Whatever a user's function raises becomes a UsageError."""
        return function(*arguments) if self.is_built_in else called(self.problem.name, function, *arguments)

    def compute_gradients(self, x: np.ndarray, generators: list[np.random.Generator] | None = None) -> np.ndarray:
        """Return the gradients, (n, d), at a shared point or at each worker's own.  With generators they are noisy."""
        arguments = [x.copy()] if generators is None else [x.copy(), generators]
        return np.array(self._call(self.problem.grads, *arguments), float)

    def compute_value(self, x: np.ndarray) -> float:
        return float(self._call(self.problem.value, x.copy()))

    def gradients(self, x: np.ndarray) -> np.ndarray:
        """Return the exact gradients, (n, d), at a shared point.  They are remembered."""
        return self.once(("gradients", x.tobytes()), lambda: self.compute_gradients(x))

    def mean_gradient(self, x: np.ndarray) -> np.ndarray:
        return weighted_mean(self.problem, self.gradients(x))

    def value(self, x: np.ndarray) -> float:
        return self.once(("value", x.tobytes()), lambda: self.compute_value(x))

    @cached_property
    def rtol(self) -> float:
        with suppress(Unsupported, UsageError):
            return BUILT_IN_RTOL if self.is_built_in else self._call(_rtol_of, self.problem)
        return BFLOAT16.rtol  # the format is unknown, so allow for the coarsest

    @cached_property
    def slope(self) -> float:
        """The problem's own L_max, as the unit of rounding errors and of lengths; 0 if it has none."""
        return self.constants.L_max if math.isfinite(self.constants.L_max) else 0.0

    def rounding(self, x: np.ndarray, gradients: np.ndarray) -> float:
        """Bound the error of any of these gradients.  That of their point stays where they vanish."""
        return self.rtol * (_longest(gradients) + self._first_gradient + self._first_terms + self.slope * _longest(x))

    @cached_property
    def _first_gradient(self) -> float:
        return _longest(self.gradients(self.x0))

    @cached_property
    def _first_terms(self) -> float:
        with suppress(Unsupported, UsageError):  # an operator has no value
            return size_of_terms(self.slope, self.value(self.x0))
        return 0.0

    @cached_property
    def passes(self) -> int:
        """The exact gradients that one search may take."""
        n, d = self.problem.n, self.problem.d
        samples = getattr(self.first, "A", None) if self.is_built_in else None
        entries = n * d * d if samples is None else samples.size * max(1, d / samples.shape[1] / SCORES_AT_ONCE)
        return int(np.clip(WORK / (entries + VECTOR_PASSES * n * d), FEWEST_PASSES, MOST_PASSES))

    @property
    def is_large(self) -> bool:
        return self.passes == FEWEST_PASSES

    @property
    def is_convex_linear_model(self) -> bool:
        return self.is_built_in and hasattr(self.first, "loss") and self.constants.convex

    @cached_property
    def step(self) -> float:
        """The length of a gradient step from the start, unless that gradient is mere rounding."""
        has_gradient = self._first_gradient > self.rtol * self._first_terms
        return self._first_gradient / self.slope if has_gradient and self.slope else 1.0

    @cached_property
    def points(self) -> dict[str, np.ndarray]:
        """The start, x*, and a point far on the other side of the start.  A user's code may overflow there.

        At that point a classifier gets nearly all samples wrong.  So its noise and its heterogeneity are near their
        suprema, and only the regulariser's curvature is left.
        """
        x_star = self.constants.x_star
        points = {START: self.x0} | ({} if x_star is None else {MINIMISER: np.array(x_star, float)})
        away = self.mean_gradient(self.x0) if x_star is None else self.x0 - x_star
        if self.is_built_in and away.any():
            reach = self.step * (self.slope / self.constants.mu if self.constants.mu > 0 and self.slope else FAR)
            points[FAR_SIDE] = self.x0 + FAR * reach * away / np.linalg.norm(away)
        return points
