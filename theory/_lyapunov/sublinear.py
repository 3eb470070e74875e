"""A rate of order 1/N from one Lyapunov function, for every N: :func:`sublinear`."""

import time
from dataclasses import replace
from typing import Any

from verify_rates._support.threads import one_thread
from verify_rates.errors import nearest
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.noiseless.sublinear import SUMMED, Sublinear, sublinear_of
from verify_rates.theory._lyapunov.numerical.programs import round_of


@one_thread()
def sublinear(
    method: str | Method, hyper: dict[str, Any], *, measure: str = "function_gap", ahead: int = 1, **problem: Any
) -> Sublinear:
    """A rate of order 1/N for the mean of a measure over N rounds, and so for its best value.

    It needs no strong convexity.

    Guarantee
    ---------
    The sum over any N rounds from the start is at most ``upper * growth^N * D``, and ``growth`` is at most 1 + 1e-6.  D
    is ``||x_0 - x*||^2``.  If the fixed point lies beside x*, as in many splitting methods,
    D is the squared distance of the first state to it.

    Parameters
    ----------
    method, hyper, ahead, problem : as for :func:`contraction`.
    measure : "function_gap", "grad_norm" or "distance" after each round;
        or "residual", the squared move of the state in each round.

    Returns
    -------
    A ``Sublinear``.  ``upper`` is the constant of the bound, or infinite if none was proved, and ``lyapunov`` is the
    function that proves it.

    Raises
    ------
    UsageError and Unsupported as for :func:`contraction`.

    Examples
    --------
    >>> import verify_rates as vr
    >>> functions = {"f": "smooth_strongly_convex", "h": "convex"}
    >>> found = vr.sublinear("proximal_gradient", {"gamma": 1}, functions=functions, n=1)
    >>> round(found.upper, 4)
    0.5
    """
    began = time.perf_counter()
    if measure not in SUMMED:
        raise nearest(str(measure), SUMMED, "measure of a sublinear rate")
    answer = sublinear_of(round_of(method, hyper, ahead, **problem), measure)
    return replace(answer, seconds=time.perf_counter() - began)
