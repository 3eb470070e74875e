"""Evidence from exact expectations on quadratics with noise."""

import math
import time
from dataclasses import replace

import numpy as np

from verify_rates.checks._base.declaration_checks import Broken
from verify_rates.checks._base.letters import bound_of_run, standard_letters
from verify_rates.checks._base.mean_of_rounds import MEAN_OF_ROUNDS, stride_of
from verify_rates.checks._base.records import NotApplicable
from verify_rates.checks._base.verdicts import Check
from verify_rates.checks._by_runs.runs import (
    HUGE,
    first_point,
    measure_from,
    problem_of,
    ratio_text,
    recipe,
    slack_of,
    stays_below,
    topology_of,
)
from verify_rates.errors import Unsupported
from verify_rates.problems.families.quadratic import Quadratic
from verify_rates.theory._quadratic.transfer import quadratic
from verify_rates.theory.claims import Claim, Point

KIND = "moments"


def check_moments(claim: Claim, point: Point, *, seed: int) -> Check | None:
    """The exact expectation at a point of ``runs``, if the method is linear on a quadratic with noise; else None.

    Nothing is sampled: the step function is a linear recursion, and this follows its second moments.
    """
    is_taken = claim.take in ("last", "mean", MEAN_OF_ROUNDS)
    if point["problem"].get("name") != "quadratic" or point.get("compressor") or not is_taken:
        return None
    began = time.perf_counter()
    try:
        plan, values = recipe(claim, point, seed, 1)
        if not plan["stochastic"] or "sampled" in plan:
            return None
        stride = stride_of(claim.take, plan["method"], plan["hyper"])
        along, V0 = _expected(plan)
        bound = bound_of_run(claim, values, V0)
    except NotApplicable, Unsupported, Broken:
        return None
    value = float(along[-1] if claim.take == "last" else along[:-1:stride].mean())
    diverges = (along[np.isfinite(along)] > HUGE).any()
    if not (math.isfinite(value) or diverges):  # another field has overflowed
        return None
    message = f"exact expectation/bound = {ratio_text(value, bound)}"
    if 0 < value - bound <= slack_of(plan, values, value, abs(along[0])):  # they differ by rounding only
        value = bound
    witness = {"kind": KIND, "point": dict(point), "value": value, "bound": bound, "relation": claim.relation}
    parameters = plan | {"letters": standard_letters(values)}
    check = Check(KIND, parameters, bound, value, value, claim.relation, message=message, witness=witness)
    return None if stays_below(check) else replace(check, seconds=time.perf_counter() - began)


def _expected(plan: Point) -> tuple[np.ndarray, float]:
    """The expected measure at every step, and V0."""
    problem = problem_of(plan["problem"])
    assert isinstance(problem, Quadratic)
    topology = topology_of(plan, problem)
    recursion = quadratic(plan["method"], plan["hyper"], gossip=topology)
    spectrum, x0, x_star, offsets = problem.modes(first_point(plan, problem))

    def along(path: str, steps: int) -> np.ndarray:
        measure = measure_from(path)
        moments = recursion.moments(
            steps,
            spectrum,
            x0,
            measures=[measure],
            x_star=x_star,
            sigma2=problem.sigma2,
            n=problem.n,
            offsets=offsets,
            W=None if topology is None else topology.W,
        )
        return moments.values[measure.__name__]

    return along(plan["measure"], plan["steps"]), float(along(plan["initial"] or plan["measure"], 0)[0])
