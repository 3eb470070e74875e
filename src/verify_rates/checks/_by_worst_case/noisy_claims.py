"""Claims with gradient noise: their worst case in expectation, and the limits that its random instance keeps."""

import contextlib
import math
from dataclasses import replace

from verify_rates.checks._base.ignored_symbols import ignored
from verify_rates.checks._base.letters import bound_at, hyper_of
from verify_rates.checks._base.records import Arguments
from verify_rates.checks._base.verdicts import RTOL_RUN, RTOL_SDP
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory._worst_case import solve
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory._worst_case.result import WorstCase
from verify_rates.theory.claims import Claim, Point


def with_noise(claim: Claim, values: Point, problem: Arguments) -> Arguments:
    """The arguments of the worst case, with the claim's noise at this point."""
    class_of_each = claim.setting.per_worker or get_class(claim.setting.terms[0][1]).averages
    noisy = class_of_each and claim.setting.noise and values.get("sigma2")
    return problem | {"sigma2": values["sigma2"]} if noisy else problem


def noise_is_covered(claim: Claim, values: Point, problem: Point) -> bool:
    """Whether the worst case has the point's noise.  A point without noise counts only beside one that has some."""
    return "sigma2" in problem or (values.get("sigma2") == 0 and any(point.get("sigma2") for point in claim.grid))


def noisy_worst_case(claim: Claim, values: Point, problem: Arguments) -> tuple[Arguments, WorstCase | None]:
    """The arguments of the worst case with noise, and its answer.

    Exact gradients stand in if it has no answer, or if only they refute.
    """
    noisy = with_noise(claim, values, problem)
    if noisy == problem or claim.relation != "<=":
        return problem, None
    hyper = hyper_of(claim, values)
    limit = bound_at(claim, values) * (1 + RTOL_SDP)

    def refutes(worst: WorstCase) -> bool:
        return worst.instance is not None and worst.lower > limit and not unmet(claim, values, noisy, worst.instance)

    with contextlib.suppress(UsageError, Unsupported):
        worst = solve.worst_case(claim.method, hyper, **noisy)
        if worst.upper <= limit or refutes(worst):
            return noisy, worst
        exact_G2 = noisy.get("G2", 0) - noisy["sigma2"]  # with it the noisy gradients keep to G2, too
        if exact_G2 > 0:
            narrower = solve.worst_case(claim.method, hyper, **noisy | {"G2": exact_G2})
            if refutes(narrower):
                return noisy, replace(worst, lower=narrower.lower, instance=narrower.instance)
        noiseless = solve.worst_case(claim.method, hyper, **problem)
        return (problem, noiseless) if noiseless.lower > limit or not worst.ok else (noisy, worst)
    return problem, None


def unmet(claim: Claim, values: Point, problem: Point, instance: Instance | None) -> list[str]:
    """The letters of the claim whose limits the instance may violate."""
    met = set()
    if instance is not None and instance.outcomes:
        stated = instance.statement
        if stated.get("zeta2_sup") == 0:  # one function for all workers
            met.add("zeta2_sup")
        if _limit(stated, "G2") <= values.get("G2", 0) - stated.get("sigma2", 0):
            met.add("G2")
    return [letter for letter in ignored(claim, values, problem["n"]) if letter not in met]


def as_recorded(claim: Claim, values: Point, problem: Arguments, instance: Instance) -> Arguments:
    """The claim's problem as a random instance states it: with noise, and maybe with a smaller class."""
    stated = instance.statement
    if stated.get("sigma2"):
        problem = with_noise(claim, values, problem)
    if not instance.outcomes:
        return problem
    smaller = {name: stated[name] for name in ("zeta2_sup", "G2") if 0 <= _limit(stated, name) < problem.get(name, 0)}
    match problem.get("mixing"), stated.get("mixing"):
        case float(radius), list(spectrum) if max(map(abs, spectrum)) <= radius * (1 + RTOL_RUN):
            smaller["mixing"] = tuple(spectrum)
    return problem | smaller


def _limit(stated: Point, name: str) -> float:
    return math.inf if stated.get(name) is None else stated[name]
