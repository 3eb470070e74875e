"""Set the bound of a claim beside runs, and judge them."""

from __future__ import annotations

from dataclasses import replace

import numpy as np

from verify_rates._experiment.runs import setup_of
from verify_rates._guarantees.assumptions import Unmet
from verify_rates._guarantees.bounded_errors import (
    errors_of,
    from_first_round,
    skips_start,
    stride_of_mean,
)
from verify_rates._guarantees.claim_bounds import claimed_bounds, name_bound
from verify_rates._guarantees.result import Guarantee
from verify_rates._guarantees.verdict import BoundOnRuns, Finding, Verdict, decisive
from verify_rates._support.lazy_imports import later
from verify_rates.checks._base.mean_of_rounds import stride_of
from verify_rates.theory.claims import Claim

with later():
    from verify_rates.checks._attacks.quantifiers.check import is_quantified


def with_claim(answer: Guarantee, claim: Claim) -> Guarantee:
    """Add the claim's bound.  Our own bound can then fail the runs, but only the claim's can pass them."""
    setup, own = setup_of(answer.history), answer._finding
    failures = [own] if own.verdict is Verdict.CONTRADICTED else []
    try:
        if answer.rate is None and claim.take == "last":
            history, steps, runs = errors_of(answer.history, str(claim.measure))
            errors_of_runs: dict = {
                "history": history,
                "steps": steps,
                "runs": runs,
                "bound": np.full(len(steps), np.inf),
            }
            answer = replace(answer, measure=str(claim.measure), **errors_of_runs)
        elif answer.rate is None:
            return replace(answer, notes=(*answer.notes, f"so the claim {claim.id} is not tested"))
        elif skips_start(answer.rate) or stride_of_mean(answer.rate) != stride_of(
            claim.take, setup.method, setup.hyper
        ):
            raise Unmet("it averages other steps than the rate of these runs")
        _, tested, errors = from_first_round(answer.history, answer.measure, answer.rate)
        steps = np.union1d(tested, answer.steps)
        bounds = claimed_bounds(claim, setup, steps)
    except Unmet as why:
        note = f"claim {claim.id} does not apply: {why}"
        finding = decisive([Finding(Verdict.INCONCLUSIVE, f"The {note}."), *failures])
        return replace(answer, notes=(*answer.notes, f"the {note}"), _finding=finding)

    name, caveats = claim.id + (" (known to be false)" if claim.expect == "fails" else ""), []
    if claim.take == "best":
        caveats.append(
            f"{claim.id} bounds the least expectation over the steps so far, so a later step may lie above it"
        )
    if claim.unknown_constants:
        name += f" (with {' = '.join(claim.unknown_constants)} = 1)"
        caveats.append(f"the constants of {claim.id} are unknown, so only the shape of its curve counts")
    if is_quantified(claim) or claim.only_searched:
        caveats.append(f"one run cannot show that the premises of {claim.id} hold; `check` tests such claims")
    if any(setup.options.get(option) is not None for option in ("sampled", "delays")):
        caveats.append(f"{claim.id} may not cover sampled workers or varying delays")
    if caveats:
        finding = Finding(Verdict.INCONCLUSIVE, f"The claim is drawn, but not tested: {caveats[0]}.")
    else:
        texts, bound = (name_bound(claim), "that claim"), bounds[np.isin(steps, tested)]
        finding = BoundOnRuns(answer.history, answer.measure, answer.rate, tested, bound, *texts).judge(errors)
    answer = replace(answer, claim=name, claimed=bounds[np.isin(steps, answer.steps)])
    answer = replace(answer, _tested_claim=None if caveats else claim)
    return replace(answer, notes=(*answer.notes, *caveats), _finding=decisive([finding, *failures]))
