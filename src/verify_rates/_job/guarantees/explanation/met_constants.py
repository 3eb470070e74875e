"""The constants that one run meets on its way to the target.

The variances and the compressor's loss are those of ``estimates.py``.  The curvatures are not the largest ones, but
those in the directions that matter.  With the change dx of the models in one step, and that of their gradients dg,

    L, along the steps   ||dg||^2 / <dg, dx>,  and without convexity ||dg|| / ||dx||,
    mu, towards x*       2 (f - f*) / ||x - x*||^2,  and without convexity ||grad f||^2 / (2 (f - least f of the run)).

Ratios are geometric means over the run, and variances are plain means.
"""

import math
from collections.abc import Iterable
from typing import NamedTuple

import numpy as np

from verify_rates._job.guarantees.measured.estimates import RepeatedRun, variances
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.solvers.oracle import Oracle

STOPS = 16
DIGITS = 3  # more would only slow the prover's fractions down
FAR_FROM_LEAST = 10  # times the least gap; nearer to the run's least value, that stands badly for the minimum


class MetConstants(NamedTuple):
    """A constant is NaN if the run does not show it.  ``error`` is the one at its end."""

    delta: float
    sigma2: float
    zeta2: float
    L: float
    mu: float
    travelled: float
    error: float
    zeta2_star: float


@np.errstate(all="ignore")
def measure_constants(run: RepeatedRun, measure: str, *, is_convex: bool, is_pooled: bool) -> MetConstants:
    """Make the run.  If the class ``is_pooled``, its constants are those of the mean gradient."""
    problem, first = run.problem, run.models.mean(axis=0, dtype=float)
    kept, spreads, curvatures, errors = [], [], [], [_errors_at(problem, first)]
    for step, following in run.stretches(STOPS):
        before = np.array(run.models, float)
        spreads.append(variances(problem, before.mean(axis=0)))
        run.advance(step + 1)
        curvatures.append(_curvature_between(problem, before, run.models, is_convex=is_convex, is_pooled=is_pooled))
        run.advance(following)
        kept.append(1 - run.lost)
        errors.append(_errors_at(problem, run.models.mean(axis=0, dtype=float)))

    distances, gaps, grad_norms = np.array([list(one.values()) for one in errors]).T
    heights = gaps - gaps.min()
    is_far = heights > FAR_FROM_LEAST * np.sort(heights)[1]
    mu = _geometric_mean(2 * gaps / distances if is_convex else (grad_norms / (2 * heights))[is_far])
    sigma2, zeta2 = np.mean(spreads, axis=0) / (problem.n if is_pooled else 1, 1)
    travelled = np.sum((run.models.mean(axis=0) - first) ** 2)
    error = errors[-1].get(measure, math.nan)
    x_star = problem.constants.x_star
    zeta2_star = math.nan if x_star is None else np.sum(problem.grads(x_star) ** 2) / problem.n
    constants = _geometric_mean(kept), sigma2, zeta2, _geometric_mean(curvatures), mu, travelled, error, zeta2_star
    return MetConstants(*(round_to_digits(value, DIGITS) for value in constants))


def _errors_at(problem: Oracle, x: np.ndarray) -> dict[str, float]:
    x_star, gradient = problem.constants.x_star, problem.grads(x).mean(axis=0)
    distance = math.nan if x_star is None else np.sum((x - x_star) ** 2)
    gap = problem.value(x) - problem.constants.f_star[0]
    return {"distance": distance, "function_gap": gap, "grad_norm": np.sum(gradient**2)}


def _curvature_between(problem: Oracle, x: np.ndarray, y: np.ndarray, *, is_convex: bool, is_pooled: bool) -> float:
    """Return NaN if the models have not moved, as in the first steps of a delayed method."""
    x, y = (np.asarray(models[0] if len(models) == 1 else models, float) for models in (x, y))
    dg = problem.grads(y) - problem.grads(x)
    dg = dg.mean(axis=0) if is_pooled else dg
    dx = np.broadcast_to(y - x, dg.shape)
    return float(np.sum(dg**2) / np.sum(dg * dx) if is_convex else np.sqrt(np.sum(dg**2) / np.sum(dx**2)))


def _geometric_mean(ratios: Iterable[float]) -> float:
    logarithms = [math.log(ratio) for ratio in ratios if 0 < ratio < math.inf]
    return math.exp(np.mean(logarithms)) if logarithms else math.nan
