"""Test the variance of the gradients at each point of the survey.

A few draws only raise a suspicion.  A fault needs a betting test on fresh ones, whose level holds for all tails.
"""

from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.problems._assumed.record import Assumed, describe_fault
from verify_rates.problems._assumed.survey import MINIMISER, SLACK, Survey
from verify_rates.solvers._worker_weights import weighted_mean

with later():
    from verify_rates.solvers.compressors.check import _mean_above_one

LEVEL = 1e-9  # of one test.  A bound has at most twelve, and the settings of a sweep share their draws
PILOT, PILOT_ON_LARGE_DATA = 24, 6
FIRST_FRESH, MOST_FRESH = 16, 2048
SUSPECT = 1.15  # times the limit; a smaller excess would take too many draws


class Limit(NamedTuple):
    """A bound on the mean of what ``select`` takes from rows of squared noises: each worker's, and their mean's."""

    name: str
    assumed: float
    variance: float
    select: Callable[[np.ndarray], np.ndarray]


def find_faults(survey: Survey, assumed: Assumed) -> Iterator[str]:
    if not getattr(survey.problem, "stochastic", True) or (assumed.sigma2 is None and assumed.sigma2_star is None):
        return
    for number, (place, x) in enumerate(survey.points.items()):
        if survey.is_large and assumed.expected_smoothness is not None and place != MINIMISER:
            continue  # elsewhere that limit is loose, and costs a pass over the data
        pilot = survey.once(("pilot", place), partial(_Draws, survey, x, (number, 0)))
        fresh = survey.once(("fresh", place), partial(_Draws, survey, x, (number, 1)))
        squares = pilot.first(PILOT_ON_LARGE_DATA if survey.is_large else PILOT)
        rounding = survey.rounding(x, survey.gradients(x)) ** 2
        for limit in _limits(survey, assumed, place, squares):
            allowed = (1 + SLACK) * limit.variance + rounding + np.finfo(float).tiny
            if measured := _confirm_excess(limit.select, allowed, squares, fresh):
                fact = f"the noise {place} has a variance of about {measured:.3g}"
                grown = f", where it allows {limit.variance:.3g}" if limit.variance != limit.assumed else ""
                yield describe_fault(limit.name, limit.assumed, fact + grown)


class _Draws:
    """The squared noises at one point, (draws, n + 1).  The last column is that of the workers' mean."""

    def __init__(self, survey: Survey, x: np.ndarray, seed: tuple[int, int]) -> None:
        self._survey, self._x = survey, x
        self._generators = [np.random.default_rng(seed)] * survey.problem.n  # the workers draw from it in turn
        self._rows: list[np.ndarray] = []

    def first(self, count: int) -> np.ndarray:
        problem, exact = self._survey.problem, self._survey.gradients(self._x)
        while len(self._rows) < count:
            noises = self._survey.compute_gradients(self._x, self._generators) - exact
            of_mean = weighted_mean(problem, noises)
            self._rows.append(np.append(np.einsum("ij,ij->i", noises, noises), of_mean @ of_mean))
        return np.array(self._rows[:count])


def _limits(survey: Survey, assumed: Assumed, place: str, pilot: np.ndarray) -> Iterator[Limit]:
    problem, x = survey.problem, survey.points[place]

    def on_average(squares: np.ndarray) -> np.ndarray:
        return weighted_mean(problem, squares[:, :-1].T)

    def column(k: int) -> Callable[[np.ndarray], np.ndarray]:
        return lambda squares: squares[:, k]

    if place == MINIMISER and assumed.sigma2_star is not None:
        yield Limit("sigma2_star", assumed.sigma2_star, assumed.sigma2_star, on_average)
    if (sigma2 := assumed.sigma2) is None:
        return
    if assumed.expected_smoothness is not None:
        if place == MINIMISER or not survey.is_sum:  # the mean height of the f_i above their tangents at x* is the gap
            gap = 0.0 if place == MINIMISER else max(0.0, survey.value(x) - survey.constants.f_star[0])
            name = f"expected smoothness {assumed.expected_smoothness:.6g} and sigma2"
            variance = sigma2 + 2 * assumed.expected_smoothness * gap
            yield Limit(name, sigma2, variance, column(-1) if assumed.is_pooled else on_average)
        return

    growth = assumed.noise_growth or 0.0
    name = f"noise_growth = {growth:.6g} and sigma2" if growth else "sigma2"
    if assumed.is_pooled:
        yield Limit(name, sigma2, sigma2 + growth * float(np.sum(survey.mean_gradient(x) ** 2)), column(-1))
        return
    variances = sigma2 + growth * np.sum(survey.gradients(x) ** 2, axis=1)
    yield Limit(name, sigma2, float(weighted_mean(problem, variances)) if growth else sigma2, on_average)
    worst = int(np.argmax(pilot[:, :-1].mean(axis=0) - variances))
    yield Limit(name, sigma2, float(variances[worst]), column(worst))


def _confirm_excess(
    select: Callable[[np.ndarray], np.ndarray], allowed: float, pilot: np.ndarray, fresh: _Draws
) -> float:
    """Return the mean of fresh draws if they prove that it exceeds what is allowed, and else 0."""
    values, count = select(pilot), FIRST_FRESH
    while count <= MOST_FRESH and SUSPECT * allowed < values.mean() < np.inf:
        values = select(fresh.first(count))
        if np.isfinite(values).all() and _mean_above_one(values / allowed, LEVEL):
            return float(values.mean())
        count *= 2
    return 0.0
