"""The largest step size that a theorem allows, the largest at which the method provably contracts, and the best one."""

import math
from collections.abc import Callable
from dataclasses import replace
from functools import cache

from scipy.optimize import minimize_scalar

from verify_rates.checks._base.letters import define, hyper_of
from verify_rates.checks._base.records import Json
from verify_rates.checks._by_worst_case.question import rate_question
from verify_rates.errors import Unsupported
from verify_rates.solvers.method import get_method
from verify_rates.theory._lyapunov.contraction import contraction, quick_rate
from verify_rates.theory.claims import Claim

MU = 0.1  # with L = 1
ACCURACY = 0.002  # of a step size, relative
MARGIN = 1e-6  # an unverified factor counts as below 1 beyond the solver's error
LONGEST = 8.0  # no step size above this is tried
SHOWN = ("H", "alpha", "beta", "p", "tau", "delta", "rho")


def step_sizes(claim: Claim, common_minimiser: bool) -> Json:
    """The three step sizes on strongly convex functions, at the first point of the claim's grid.

    In the claim, c = 1 must give the largest step that it allows. The contractions at the two other steps are verified.
    """
    point = claim.grid[0]
    values = define(replace(claim, when=()), {**point, "L": 1, "mu": MU, "c": 1})
    method = get_method(claim.method)
    hyper = hyper_of(claim, values)
    problem = rate_question(claim, values)
    problem |= {"functions": "smooth_strongly_convex", "zeta2_star": 0 if common_minimiser else None}

    @cache
    def factor(gamma: float) -> float:
        return quick_rate(method, hyper | {"gamma": gamma}, **problem)

    allowed = values["gamma"]
    largest = _largest_contracting(factor, allowed / 2)
    best = float(
        minimize_scalar(factor, bounds=(0, largest), method="bounded", options={"xatol": ACCURACY * largest}).x
    )
    at_largest, at_best = (contraction(method, hyper | {"gamma": gamma}, **problem) for gamma in (largest, best))
    if not (at_largest.contracts and at_best.contracts):
        raise Unsupported(
            f"the step sizes of {claim.id}: "
            f"the contraction at gamma = {largest:.4g} or {best:.4g} could not be verified"
        )
    letters = {"mu": MU} | {name: point[name] for name in SHOWN if name in point}
    return {"allowed": allowed, "largest": largest, "best": best, "factor": at_best.upper, "at": letters}


def _largest_contracting(factor: Callable[[float], float], low: float) -> float:
    high = LONGEST
    while high > low * (1 + ACCURACY):
        middle = math.sqrt(low * high)
        if factor(middle) < 1 - MARGIN:
            low = middle
        else:
            high = middle
    return low
