"""The bound of a claim at the constants of a run."""

from __future__ import annotations

import math
from collections.abc import Iterable

import numpy as np

from verify_rates.checks.base.letters import NotApplicable, bound_of_run, define
from verify_rates.checks.by_runs.membership import other_constant, other_letter
from verify_rates.checks.by_runs.runs import constants_of
from verify_rates.errors import Unsupported, UsageError
from verify_rates.guaranteed.assumptions import Unmet
from verify_rates.runs import repeated
from verify_rates.solvers.compressors._two_way import ONLY_ONE, TwoWay
from verify_rates.solvers.engine.history import Setup
from verify_rates.theory.claims import Claim

MEASURES = ("distance", "function_gap", "grad_norm")  # that a rate bounds
SAME_RTOL = 1e-9  # of a hyper-parameter that both the claim and the run give


def require_comparable(claim: Claim, setup: Setup) -> None:
    """UsageError unless the claim is an upper bound on something that a picture of this method's run can show."""
    if claim.method != setup.method.name:
        raise UsageError(f"the claim {claim.id} is not about {setup.method.name}; choose a claim of that method.")
    if claim.check or claim.not_checkable or not claim.bound or claim.relation == ">=":
        raise UsageError(f"the claim {claim.id} gives no upper bound on a run; choose one that does.")
    if claim.unknown_constants:
        raise UsageError(f"the bound of {claim.id} has the unknown constant {claim.unknown_constants[0]}; give it.")
    if claim.measure not in MEASURES or claim.take not in ("last", "mean") or claim.initial == "gap_to_last":
        raise UsageError(
            f"the claim {claim.id} cannot be drawn; it must bound the last or the mean {' or '.join(MEASURES)}."
        )


def claimed_bounds(claim: Claim, setup: Setup, steps: Iterable[int]) -> np.ndarray:
    """The bound after each number of steps, and NaN where the claim says nothing.  Unmet if it never applies."""
    try:
        if isinstance(setup.compressor, TwoWay):
            raise UsageError(ONLY_ONE)
        letters = constants_of(claim, setup.problem, setup.compressor, setup.topology) | _letters_of_start(setup)
    except (NotApplicable, Unsupported, UsageError) as why:
        raise Unmet(str(why).rstrip(".")) from None
    first_step = repeated(setup, steps=1, measure=claim.initial, every=1, seeds=[0])
    (initial_values,) = first_step.values.values()
    V0 = float(initial_values[0, 0])
    bounds = []
    reason = "the run has no whole round"
    for N in steps:
        try:
            bounds.append(_bound(claim, setup, letters, V0, int(N)) if N else math.nan)
        except (NotApplicable, UsageError) as why:
            reason = str(why).rstrip(".")
            bounds.append(math.nan)
    if np.isnan(bounds).all():
        raise Unmet(reason)
    return np.array(bounds)


def _letters_of_start(setup: Setup) -> dict[str, float | None]:
    problem = setup.problem
    x_star = problem.constants.x_star
    return {
        "F0": problem.value(setup.x0) - problem.constants.f_star[0],
        "R2": None if x_star is None else float(np.sum((setup.x0 - x_star) ** 2)),
        "G0": float(np.sum(problem.grads(setup.x0).mean(axis=0) ** 2)),
    }


def _bound(claim: Claim, setup: Setup, letters: dict[str, float | None], V0: float, N: int) -> float:
    values = define(claim, {**letters, **setup.hyper, "N": N, "V0": V0})
    for name, of_run in setup.hyper.items():
        if isinstance(values[name], list) or not np.allclose(values[name], of_run, rtol=SAME_RTOL, atol=0):
            raise NotApplicable(f"the claim sets {name} = {claim.lets.get(name)}, and the run has another value")
    if why := other_constant(claim.setting, setup.problem, values) or other_letter(claim, {}, letters, values):
        raise NotApplicable(why)
    return bound_of_run(claim, values, V0)
