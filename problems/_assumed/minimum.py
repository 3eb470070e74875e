"""Test the constants that depend on x* and f*, without trusting the point that the problem gives for x*.

With strong convexity, the gradient g at any point y places x* within the radius ``r = ||g||/mu`` of y.  So

    sqrt(D) >= ||x_0 - y|| - r,        f(y) - ||g||^2/(2 mu) <= f* <= f(y),

and each worker's gradient at x* is within L r of that at y.  With convexity alone, x* lies in the half-space
``<g, y - x*> >= 0``.  If the radius leaves D in doubt, L-BFGS looks for a better y.
"""

import math
from collections.abc import Iterator
from functools import partial

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.problems._assumed.record import Assumed, describe_fault
from verify_rates.problems._assumed.survey import MINIMISER, SLACK, Survey
from verify_rates.solvers._worker_weights import weighted_mean

with later():
    from scipy.optimize import minimize

DECLARED_RTOL = 1e-6  # of a minimiser that a user's solver has found; it matters only for a start next to it
SEARCHES = 25  # the search for a better point may take the work of so many searches for a direction


def find_faults(survey: Survey, assumed: Assumed) -> Iterator[str]:
    if survey.is_sum:  # its x* is no zero of these gradients
        return
    if assumed.F0 is not None:
        yield from _of_first_gap(survey, assumed.F0)
    if MINIMISER not in survey.points or not survey.constants.convex:
        return
    y = survey.points[MINIMISER]
    yield from _faults_seen_from(survey, assumed, y)
    if assumed.D is not None and _leaves_doubt(survey, assumed.D, y):
        yield from _faults_seen_from(survey, assumed, survey.once("better point", partial(_descend, survey, y)))


def _of_first_gap(survey: Survey, F0: float) -> Iterator[str]:
    x0, gradient = survey.x0, survey.mean_gradient(survey.x0)
    lower = survey.points.get(MINIMISER, x0 - gradient / (survey.slope or math.inf))
    fall = survey.value(x0) - min(survey.value(lower), survey.constants.f_star[1])
    if fall - _rounding_of_value(survey, x0) - _rounding_of_value(survey, lower) > (1 + SLACK) * F0:
        yield describe_fault("F0", F0, f"f falls by {fall:.4g} from the start")


def _rounding_of_value(survey: Survey, x: np.ndarray) -> float:
    return survey.rtol * (abs(survey.value(x)) + survey.slope * (float(x @ x) + survey.step**2))


def _gradient_norm(survey: Survey, y: np.ndarray) -> float:
    """Return an upper bound on the norm of the gradient of f."""
    return float(np.linalg.norm(survey.mean_gradient(y))) + survey.rounding(y, survey.gradients(y))


def _radius(survey: Survey, y: np.ndarray) -> float:
    mu = max(survey.constants.mu, survey.constants.mu_min)
    return _gradient_norm(survey, y) / mu if mu > 0 else math.inf


def _is_stationary(survey: Survey, y: np.ndarray) -> bool:
    return _gradient_norm(survey, y) <= 2 * survey.rounding(y, survey.gradients(y))


def _leaves_doubt(survey: Survey, D: float, y: np.ndarray) -> bool:
    furthest = float(np.linalg.norm(survey.x0 - y)) + _radius(survey, y)
    return survey.slope > 0 and not _is_stationary(survey, y) and furthest**2 > (1 + SLACK) * D


def _least_distance(survey: Survey, y: np.ndarray) -> float:
    way, error = survey.x0 - y, survey.rounding(y, survey.gradients(y))
    length, gradient = float(np.linalg.norm(way)), survey.mean_gradient(y)
    to_half_space = (float(gradient @ way) - error * length) / (_gradient_norm(survey, y) or math.inf)
    return max(0.0, max(length - _radius(survey, y), to_half_space) - DECLARED_RTOL * float(np.linalg.norm(y)))


def _faults_seen_from(survey: Survey, assumed: Assumed, y: np.ndarray) -> Iterator[str]:
    gradients, radius = survey.gradients(y), _radius(survey, y)
    if assumed.D is not None:
        if (least := _least_distance(survey, y) ** 2) > (1 + SLACK) * assumed.D:
            yield describe_fault("D", assumed.D, f"the squared distance from the start to x* is at least {least:.4g}")
        yield from _of_least_value(survey, y)
    if assumed.zeta2_star is not None and survey.slope:
        drift = 0.0 if math.isinf(radius) and _is_stationary(survey, y) else survey.slope * radius
        least = max(0.0, math.sqrt(spread_of(survey, y)) - drift - survey.rounding(y, gradients)) ** 2
        if least > (1 + SLACK) * assumed.zeta2_star:
            fact = f"the workers' gradients at x* have a mean square of at least {least:.4g}"
            yield describe_fault("zeta2_star", assumed.zeta2_star, fact)


def _of_least_value(survey: Survey, y: np.ndarray) -> Iterator[str]:
    """The runs' gaps and the target count from f*."""
    (low, high), value = survey.constants.f_star, survey.value(y)
    allowed = SLACK * abs(survey.value(survey.x0) - value) + _rounding_of_value(survey, y)
    if value + allowed < low:
        yield describe_fault("f*", low, f"f takes the value {value:.6g}")
    if (least := value - _gradient_norm(survey, y) * _radius(survey, y) / 2) - allowed > high:
        yield describe_fault("f*", high, f"f is nowhere below {least:.6g}")


def spread_of(survey: Survey, x: np.ndarray) -> float:
    """Return ``mean_i ||grad f_i(x) - grad f(x)||^2``."""
    deviations = survey.gradients(x) - survey.mean_gradient(x)
    return float(weighted_mean(survey.problem, np.sum(deviations**2, axis=1)))


def _descend(survey: Survey, y: np.ndarray) -> np.ndarray:
    def gradient(x: np.ndarray) -> np.ndarray:
        return weighted_mean(survey.problem, survey.compute_gradients(x))

    options = {"maxfun": SEARCHES * survey.passes, "ftol": 0, "gtol": 0}
    return minimize(survey.compute_value, y, jac=gradient, method="L-BFGS-B", options=options).x
