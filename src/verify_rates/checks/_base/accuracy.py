"""How accurately a run measures a value, and what rounding does to a bound."""

import contextlib
import itertools
import math

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.problems._minimisers import minimiser_error
from verify_rates.solvers._inputs.problem_kinds import has_terms
from verify_rates.solvers._operators.measures import size_of
from verify_rates.solvers.oracle import Oracle
from verify_rates.theory.claims import Point

with later():
    import sympy as sp

    from verify_rates.checks._base import ignored_symbols
    from verify_rates.theory._notation.numbers import number

OF_A_VALUE, OF_A_POINT = 1e-14, 1e-13  # relative rounding
OF_A_STEP = 2e-16  # the share of a point that each step may lose
OF_A_SUM = 1e-9  # relative error of the solution of a sum: its last move, 1e-13, at the slowest rate that gets there
LENGTHS = ("distance", "consensus_error", "pair_distance")  # built-in measures that contain no gradient
GAPS = ("function_gap", "average_gap")


def accuracy_on(
    problem: Oracle, measure: str, value: float, unit: float = 1.0, *, start: float = 0.0, steps: int = 0
) -> float:
    """The absolute accuracy of an observed value, given the uncertainty of x* and f* and the rounding of gradients.

    A run of so many steps adds its own rounding, which grows with the norm of its start.  A user's measure may be a
    gap, a squared gradient or a squared distance, in a unit of its own, or a plain norm.  It is granted the largest of
    their accuracies.
    """
    value = value / unit
    size = _size_of_minimiser(problem)
    drift = OF_A_VALUE * start + OF_A_STEP * steps * max(size, start)
    if has_terms(problem):
        return unit * _accuracy_on_sum(problem, value, measure, drift)
    constants = problem.constants
    least_value, most_value = constants.f_star
    rounding = drift + (OF_A_VALUE if constants.x_star is None else OF_A_POINT * size)
    cancelled = (OF_A_VALUE + OF_A_STEP * steps) * math.sqrt(constants.zeta2_star or 0.0)  # at x*; its rounding stays
    curvature = constants.L_max if math.isfinite(constants.L_max) else _secant(problem, size)
    pull = constants.mu if constants.mu > 0 else curvature or 1.0  # a gradient over it is a distance
    error_of_minimiser = rounding + cancelled / pull
    if constants.mu > 0:
        error_of_minimiser += math.sqrt(2 * max(0.0, most_value - least_value) / constants.mu)
    of_gap = most_value - least_value + OF_A_VALUE * max(curvature * size**2, abs(most_value))
    if drift and math.isfinite(constants.L_max):
        of_gap += _of_square(value, math.sqrt(curvature) * drift + cancelled / math.sqrt(pull))
    elif drift:  # the minimiser may be a corner
        of_gap += curvature * (size + drift) * drift
    error_of_gradient = rounding * constants.L_max + cancelled
    of_gradient, of_distance = _of_square(value, error_of_gradient), _of_square(value, error_of_minimiser)
    if size_of_gradient := size_of(measure):
        return unit * (of_gradient + size_of_gradient.largest(error_of_gradient, problem.d))
    if _is_of_a_user(measure):
        return max(unit * max(of_gap, of_gradient, of_distance), error_of_gradient, rounding)
    if ":" in measure and not measure.startswith("verify_rates.solvers."):  # a paper's
        return unit * max(of_gap, of_gradient, of_distance)
    known = {"grad_norm": of_gradient} | dict.fromkeys(GAPS, of_gap) | dict.fromkeys(LENGTHS, of_distance)
    return unit * known.get(measure.rpartition(":")[2], max(of_gradient, of_distance))


def rounding_of_gap(problem: Oracle) -> float:
    """What rounding may change in f(x) - f*, however small that is."""
    constants = problem.constants
    sizes = (constants.L_max * _size_of_minimiser(problem) ** 2, *map(abs, constants.f_star))
    return OF_A_VALUE * max(filter(math.isfinite, sizes), default=0.0)


def _is_of_a_user(measure: str) -> bool:
    return ":" in measure and not measure.startswith("verify_rates.")


def _secant(problem: Oracle, size: float) -> float:
    """What stands for L in the rounding of values: the steepest slope at this distance from x*, over the distance.

    Without a minimiser it is taken around 0.  It is infinite where the functions have no slope.
    """
    x_star = problem.constants.x_star
    centre = np.zeros(problem.d) if x_star is None else x_star
    try:
        with np.errstate(all="ignore"):
            slopes = [problem.grads(centre + side * size / math.sqrt(problem.d)) for side in (-1, 1)]
    except ArithmeticError, ValueError, UsageError:
        return math.inf
    steepest = float(np.linalg.norm(slopes, axis=-1).max())
    return max(steepest, 1.0) / size if math.isfinite(steepest) else math.inf


def _of_square(square: float, error: float) -> float:
    """The error of a squared norm, from that of its vector."""
    return error * (2 * math.sqrt(max(square, 0.0)) + error)


def _size_of_minimiser(problem: Oracle) -> float:
    x_star = problem.constants.x_star
    return 1.0 if x_star is None else 1 + float(np.linalg.norm(x_star))


def _accuracy_on_sum(problem: Oracle, value: float, measure: str, drift: float) -> float:
    """The solution of a sum comes from an iteration, so it gets more room than rounding needs."""
    slope = 1.0 if measure == "distance" else max(1.0, slope_of(problem))
    error = slope * (max(OF_A_SUM * _size_of_minimiser(problem), minimiser_error(problem)) + drift)
    least_value, most_value = problem.constants.f_star
    if measure == "distance" or not math.isfinite(least_value):
        return _of_square(value, error)
    return _of_square(value, error) + (most_value - least_value + error)


def slope_of(problem: Oracle) -> float:
    """The unit of gradients."""
    if not has_terms(problem):
        return problem.constants.L_max
    terms = [term for term in itertools.chain(*problem.terms.values()) if not term.within("indicator")]
    constants = [constant for term in terms for constant in (term.L, term.mu) if math.isfinite(constant)]
    return max(constants, default=0.0) or 1.0


def unit_of(measure: str, size: float, values: Point) -> float:
    """The unit of a user's measure, at least 1: its size over the smallest of F0, R2 and G0."""
    starts = [values[letter] for letter in ("F0", "R2", "G0") if values.get(letter)]
    return max(1.0, size / min(starts)) if _is_of_a_user(measure) and starts and math.isfinite(size) else 1.0


def negative_by_rounding(bound: str | sp.Expr, values: Point) -> bool:
    """Whether a negative bound changes its sign within the rounding of one letter.

    >>> [negative_by_rounding("(1 - gamma*mu)**3", {"gamma": gamma, "mu": 0.1}) for gamma in (10.0, 10.000001)]
    [True, False]
    """
    fractions = [name for name, value in values.items() if value % 1]
    for name, factor in itertools.product(fractions, (1 - ignored_symbols.ROUNDED, 1 + ignored_symbols.ROUNDED)):
        with contextlib.suppress(UsageError):  # the bound may have no value there
            if number(bound, {**values, name: values[name] * factor}) >= 0:
                return True
    return False
