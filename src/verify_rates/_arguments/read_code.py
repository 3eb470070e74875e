"""Questions about a class of functions, for a method that was read from code with a weight decay or a warm-up."""

import math
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported
from verify_rates.solvers.method import get_method

with later():
    from verify_rates.theory._lyapunov.answers import Status
    from verify_rates.theory._symbolic.vectors.algebra import exact, typed

_OF_A_FACTOR = ("contraction", "certify_contraction")
_USUAL = "smooth_strongly_convex"
_REGULARISED = {_USUAL: _USUAL, "smooth_convex": _USUAL, "smooth": "smooth"}  # a class, and that with the decay


def asked(function: Callable[..., Any], given: dict[str, Any]) -> Any:
    """The answer of the function.  L and mu are given for f, and the answer is about the regularised function."""
    origin = get_method(given["method"]).origin if "method" in given else None
    if origin is None:
        return function(**given)
    if origin.regularised:
        given = given | {"method": origin.regularised} | _with_decay(given, origin.decay)
    if origin.late and function.__name__ in _OF_A_FACTOR:
        return function(**given | {"method": origin.late})
    if origin.late and function.__name__ == "rate":
        with suppress(Unsupported):  # a few first steps can be a part of the proof
            if (whole := function(**given)).ok:
                return whole
        return _factor_alone(function(**given | {"method": origin.late}))
    return function(**given)


def _with_decay(given: dict[str, Any], decay: Any) -> dict[str, Any]:
    """Other classes keep their constants, which then are those of the regularised function."""
    functions = given.get("functions", _USUAL)
    if not isinstance(functions, str) or functions not in _REGULARISED or given.get("groups"):
        return {}
    L, mu = exact(typed(given.get("L", 1))), exact(typed(given.get("mu", 0)))
    if L <= 0 or not 0 <= mu <= L:  # the function says what is wrong
        return {}
    convex = {} if functions == "smooth" else {"mu": mu + decay}
    return {"functions": _REGULARISED[functions], "L": L + decay, **convex}


def _factor_alone(rate: Any) -> Any:
    """The constant of a bound would count from step 0, where the code takes other steps."""
    if not rate.ok:
        return rate
    later_steps = f"its later steps have the factor {rate.factor:.6g}, but " if rate.factor < 1 else ""
    why = f"{later_steps}the code's first steps differ, so no bound holds from step 0; contraction gives a factor."
    unbounded = {"constant": math.inf, "floor": math.inf, "floor_parts": {}, "proof": None}
    return replace(rate, status=Status.NO_BOUND, why=why, **unbounded)
