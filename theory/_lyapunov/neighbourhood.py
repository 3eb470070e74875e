"""The linear rate to a neighbourhood of x*, for workers whose minimisers differ: :func:`neighbourhood`."""

import math
import time
from dataclasses import replace
from typing import Any

from verify_rates._support.threads import one_thread
from verify_rates.errors import UsageError, real
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.noiseless.neighbourhood import Neighbourhood, in_fractions, neighbourhood_of
from verify_rates.theory._lyapunov.numerical.programs import question_without_noise


@one_thread()
def neighbourhood(method: str | Method, hyper: dict[str, Any], *, zeta2_star: Any, **problem: Any) -> Neighbourhood:
    """How near to x* a method comes, and how fast, if ``mean_i ||grad f_i(x*)||^2 <= zeta2_star``.

    Gradients have no noise.

    Guarantee
    ---------
    The bound is verified, but the method may come nearer, or faster.  x is the mean model.  ``distance`` is 0 for a
    method that converges to x* itself.

    Parameters
    ----------
    method, hyper, problem : as for :func:`contraction`.
    zeta2_star : a positive number.  ``distance`` is proportional to it.

    Returns
    -------
    A ``Neighbourhood``.  After k rounds, ``||x - x*||^2 <= factor^k V_0 + distance``, where V is its ``lyapunov``.

    Raises
    ------
    As for :func:`contraction`.  Unsupported also for a class that is defined by its minimiser,
    and for a sum unless its fixed point is x*.

    Examples
    --------
    >>> import verify_rates as vr
    >>> found = vr.neighbourhood("local_sgd", {"gamma": 0.2, "H": 2}, mu=0.1, zeta2_star=1)
    >>> found.factor < 1, 0 < found.distance < 1
    (True, True)
    """
    began = time.perf_counter()
    try:
        size = real(zeta2_star)
    except TypeError, ValueError:
        size = math.nan
    if not 0 < size < math.inf:
        raise UsageError(
            f"a neighbourhood needs a positive number for zeta2_star, not {zeta2_star!r}; "
            "a contraction takes 0 or 'any'."
        )
    ahead = problem.pop("ahead", None)
    question = question_without_noise(method, hyper, problem | {"zeta2_star": size})
    answer = in_fractions(question, ahead) or neighbourhood_of(question, ahead)
    return replace(answer, seconds=time.perf_counter() - began)
