"""Find the minimiser of a smooth strongly convex function, and allow for its error.

No search is trusted.  The gradient g at its result x proves ``||x - x*|| <= ||g||/mu``, and every constant that depends
on x* is widened by this radius.
"""

import math
from collections.abc import Callable

import numpy as np

from verify_rates.solvers.oracle import Oracle

STALLED = 3  # iterations that neither lower the value nor halve the gradient, after which rounding errors rule
VALUE_RTOL = 1e-14  # the rounding error of a value
ROUGH_RTOL, ROUGH_ATOL = 1e-3, 1e-9  # a larger radius shows in the three printed digits of D


def minimiser_error(problem: Oracle) -> float:
    """Return a bound on the distance from ``constants.x_star`` to a true minimiser.

    It is 0 for a closed form or a declared point, and before the constants have been computed.
    """
    return getattr(problem, "_minimiser_error", 0.0)


def widen_distance(problem: Oracle, squared_distance: float) -> float:
    """Turn a squared distance to ``constants.x_star`` into a bound on that to the true minimiser."""
    radius = minimiser_error(problem)
    return squared_distance + radius * (2 * math.sqrt(squared_distance) + radius)


def distance_bound(problem: Oracle, x: np.ndarray) -> float | None:
    """Return a bound on ``||x - x*||^2``; None if no minimiser is known."""
    x_star = problem.constants.x_star
    return None if x_star is None else widen_distance(problem, float(np.sum((x - x_star) ** 2)))


def describe_rough_minimiser(problem: Oracle) -> str:
    """Return a clause if the search has not established the minimiser, and else nothing."""
    radius = minimiser_error(problem)
    if radius <= ROUGH_ATOL or (x_star := problem.constants.x_star) is None:
        return ""
    if radius <= ROUGH_RTOL * (length := float(np.linalg.norm(x_star))):
        return ""
    return f"the minimiser was not found: it may be {radius:.2g} away from the best point, whose norm is {length:.3g}"


def newton(
    value: Callable[[np.ndarray], float],
    gradient: Callable[[np.ndarray], np.ndarray],
    solve: Callable[[np.ndarray, np.ndarray], np.ndarray],
    x: np.ndarray,
    most: int = 200,
    enough: float = 0.0,
) -> np.ndarray:
    """Return the point with the shortest gradient that damped Newton steps meet.

    ``solve(x, g)`` is the inverse Hessian at x times g.  Far from the minimiser the gradient may grow for many steps,
    so the search goes on for as long as the value falls, or until the gradient is short ``enough``.
    """
    best, shortest, lowest, stalled = x, math.inf, math.inf, 0
    now = value(x)
    for _ in range(most):
        g = gradient(x)
        size = float(np.linalg.norm(g))
        has_progressed = size < shortest / 2 or now + VALUE_RTOL * abs(now) < lowest
        stalled, lowest = 0 if has_progressed else stalled + 1, min(lowest, now)
        if size < shortest:
            best, shortest = x, size
        if stalled == STALLED or size <= enough:
            break
        step = solve(x, g)
        length, now = backtrack(lambda length: value(x - length * step), now, float(g @ step))  # noqa: B023  used at once
        x = x - length * step
    return best


def backtrack(value_at: Callable[[float], float], now: float, slope: float) -> tuple[float, float]:
    """Return the first of the lengths 1, 1/2, 1/4, ... that lowers the value up to rounding, and that value."""
    slack, length = VALUE_RTOL * (1 + abs(now)), 1.0
    while (value := value_at(length)) > now - 1e-4 * length * slope + slack and length > 1e-12:
        length /= 2
    return length, value
