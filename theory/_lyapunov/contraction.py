"""The linear rate of a method, with the Lyapunov function that proves it: :func:`contraction`."""

import math
import time
from collections.abc import Sequence
from typing import Any

from verify_rates._support.threads import one_thread
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.noiseless.contraction import Contraction, best_contraction
from verify_rates.theory._lyapunov.numerical.descent import best_candidate
from verify_rates.theory._lyapunov.numerical.lower_bounds import on_quadratics
from verify_rates.theory._lyapunov.numerical.programs import pose, question_without_noise, round_of


@one_thread()
def contraction(
    method: str | Method,
    hyper: dict[str, Any],
    *,
    functions: str | dict[str, Any] = "smooth_strongly_convex",
    L: Any = 1.0,
    mu: Any = 0.0,
    n: int | str = "any",
    compressor: Any = None,
    d: int | None = None,
    mixing: Any = None,
    zeta2_star: Any = 0.0,
    groups: Any = None,
    objective: Sequence[str] | None = None,
    ahead: int | None = None,
    solver: str = "CLARABEL",
) -> Contraction:
    """The fastest contraction that a quadratic-plus-function-value Lyapunov function proves, per communication round.

    Guarantee
    ---------
    ``upper`` bounds the worst case of one round for ``V = found.lyapunov``.  If there is a ``found.rate``, that was
    checked in fractions, and else numerically.  You can repeat it with
    ``worst_case(..., start="reachable", initial=V, measure=V)``.  It covers every run after
    ``statement["reached after rounds"]`` rounds.
    V bounds the squared gradients at the iterates, less those at x*, with the margin ``statement["control"]``.  In a
    sum it bounds the squared distances to x* of the points that a step asks.
    ``lower`` holds for every such V over the same features.
    Above 20 steps a round, a chain of small inequalities proves ``upper`` to about 1e-4, where it applies.  V then
    bounds the squared distance of x, and ``lower`` comes from quadratics alone.

    Parameters
    ----------
    method, hyper, functions, objective, L, mu, n, compressor, d, mixing, solver : as for :func:`worst_case`;
        hyper-parameters are constant.
    ahead : V may also use the gradients and values that so many next steps ask for,
        up to the first compression or coin.
        The default is 1 for a sum and 0 for one function; the limit is 4.  More steps can prove a better rate.
    zeta2_star : 0 (the workers share a minimiser) or None (arbitrary minimisers).
    groups : kinds of workers with their own L, mu and delta, as for :func:`worst_case`;
        V then weighs every kind by itself.

    Returns
    -------
    A ``Contraction``.  The best factor per round lies between ``lower`` and ``upper``, ``lyapunov`` is the function V,
    and ``contracts`` says whether the factor is below 1.

    Raises
    ------
    UsageError on bad input; Unsupported where an operation has no quadratic description, for classes without a
    minimiser and for compressors with an absolute error, under which nothing contracts.

    Examples
    --------
    >>> import verify_rates as vr
    >>> found = vr.contraction("gd", {"gamma": 1.0}, L=1.0, mu=0.1, n=1)
    >>> abs(found.upper - 0.81) < 1e-6, found.rigorous
    (True, True)
    """
    began = time.perf_counter()
    problem = {
        "functions": functions,
        "L": L,
        "mu": mu,
        "n": n,
        "compressor": compressor,
        "d": d,
        "mixing": mixing,
        "zeta2_star": zeta2_star,
        "groups": groups,
        "objective": objective,
        "solver": solver,
    }
    question = question_without_noise(method, hyper, problem)
    return best_contraction(question, ahead, n, began)


def quick_rate(method: str | Method, hyper: dict[str, Any], **problem: Any) -> float:
    """The factor of :func:`contraction` without verification, for searches; inf if none was found.

    >>> abs(quick_rate("gd", {"gamma": 1.0}, mu=0.1) - 0.81) < 1e-6
    True
    """
    one_round = round_of(method, hyper, **problem)
    candidate = best_candidate(pose(one_round)) if one_round.reached.rests else None
    if candidate is None:
        return math.inf
    return max(candidate.rate, on_quadratics(one_round))  # the solver can report a factor that a quadratic refutes
