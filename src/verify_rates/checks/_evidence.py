"""One claim is checked in all the ways that apply to it, and a sentence says what decided its verdict.

``evidence`` picks the checks by the kind of claim: its own check function, a search over values that are said to exist,
a search for an unknown constant, or worst cases and runs at listed or chosen points.  ``examined`` judges them, and
tries to extend a pass to a proof for all parameters.  It also applies a control: evidence is blind if it would not
refute even a grossly damaged bound, and then "consistent" becomes "inconclusive".
"""

import math
import time
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from verify_rates._support.lazy_imports import later
from verify_rates.checks._base.ambiguous_symbols import shared, unused, without_start
from verify_rates.checks._base.records import Json
from verify_rates.checks._base.verdicts import PASSES, Check, State, Verdict, judge, kinds_in_words, outcome, undecided
from verify_rates.checks._base.work_budget import ADVICE, CUT_SHORT, SECONDS, Allowance, OutOfWork, allowed
from verify_rates.checks._by_runs.formula import check_formula
from verify_rates.checks._by_runs.small import check as small
from verify_rates.checks._by_theorem.budget import seconds_for
from verify_rates.checks.reports._first_verdict import announce
from verify_rates.checks.reports.result import Result
from verify_rates.errors import UsageError
from verify_rates.solvers._user_errors import blamed
from verify_rates.theory.claims import COVERS, Claim, claims

with later():  # a stored result needs none of these
    from verify_rates.checks._attacks.default_points import (
        at_chosen_points,
        chosen_points,
        on_faces,
        with_chosen_letters,
    )
    from verify_rates.checks._attacks.orders import check_order
    from verify_rates.checks._attacks.quantifiers.check import answer_of, check_quantified, is_quantified
    from verify_rates.checks._attacks.tested_symbols import why_no_pass
    from verify_rates.checks._base import control
    from verify_rates.checks._base.ignored_symbols import letters_in_texts
    from verify_rates.checks._base.points import check_names, check_points
    from verify_rates.checks._base.ties import require_ties
    from verify_rates.checks._by_runs.moments import check_moments
    from verify_rates.checks._by_runs.runs import check_run, may_be_negative, with_data
    from verify_rates.checks._by_runs.search import check_family
    from verify_rates.checks._by_theorem.scope import Source, kept_of, scope_of
    from verify_rates.checks._by_theorem.step_size_existence import scope_when_tuned
    from verify_rates.checks._by_worst_case import exact_evidence
    from verify_rates.checks._by_worst_case.every_n import for_every_n
    from verify_rates.checks._by_worst_case.guard import beside_runs
    from verify_rates.checks._missing_assumption import missing_assumption
    from verify_rates.checks._search_limits import why_undecided


@dataclass(frozen=True)
class Suite:
    """The number of seeds in a run, and the number of instances in a search."""

    trials: int
    searches: int


SUITES = {"quick": Suite(trials=40, searches=24), "full": Suite(trials=400, searches=400)}


def examined(claim: Claim, settings: Json) -> Result:
    """The verdict on a claim, with its evidence."""
    began = time.perf_counter()
    is_built_in = claims().get(claim.id) == claim
    with allowed(math.inf if is_built_in else SECONDS[settings["suite"]]) as allowance:
        result = _judged(claim, settings, allowance)
        result = _controlled(_for_all_parameters(result, settings["suite"], allowance))
        return replace(result, question=_question(result, settings), seconds=time.perf_counter() - began)


def _judged(claim: Claim, settings: Json, allowance: Allowance) -> Result:
    """A search that was cut short can refute a claim, but not pass it."""
    checks = []
    if not claim.not_checkable:
        with blamed(), suppress(OutOfWork):
            checks = evidence(claim, SUITES[settings["suite"]], settings["seed"], settings["data"])
            checks += _beside_blind_runs(claim, checks, settings["seed"])
    verdict = judge(claim, checks)
    if allowance.is_cut and verdict is not Verdict.REFUTED:
        return _cut_short(Result(claim, verdict, checks, ""))
    if claim.chooses_points and verdict in PASSES:  # the claim is about all parameters, and not about the chosen ones
        verdict = Verdict.CONSISTENT
    return _told(Result(claim, verdict, checks, ""))


def _cut_short(result: Result) -> Result:
    """What the search has seen so far comes first if it speaks against the claim."""
    clauses = _told(result).message.split("; ") if result.checks else []
    clauses = [clause for clause in clauses if CUT_SHORT not in clause]
    has_doubt = any(CUT_SHORT not in check.status for check in undecided(result.checks) if check.state is State.FAILED)
    message = [*clauses[:1], f"but {CUT_SHORT}", ADVICE, *clauses[1:]] if has_doubt else [CUT_SHORT, ADVICE, *clauses]
    cut = Check("search", {}, None, math.nan, math.nan, status=State.CUT_SHORT, message=CUT_SHORT)
    return replace(result, verdict=Verdict.INCONCLUSIVE, checks=[*result.checks, cut], message="; ".join(message))


def _beside_blind_runs(claim: Claim, checks: list[Check], seed: int) -> list[Check]:
    """Runs often end far below a bound.  If it is a bound for every start, the search then tests it in their place."""
    has_runs_alone = claim.runs and not (claim.grid or claim.unknown_constants)
    if not (has_runs_alone and judge(claim, checks) is Verdict.CONSISTENT and control.is_blind(claim, checks)):
        return []
    if letters_in_texts(claim).isdisjoint(("V0", "R2", "F0", "G0")):
        return []
    try:
        require_ties(claim)
    except UsageError:
        return []
    return on_faces(claim, seed)


def _controlled(result: Result) -> Result:
    """A user's bound is consistent only if its evidence could have refuted it."""
    claim = result.claim
    if result.verdict is not Verdict.CONSISTENT or result.scope:
        return result
    reason = ""
    if control.is_blind(claim, result.checks):
        reason = control.BLIND
    elif result.tested and claim.chooses_points and claims().get(claim.id) != claim:
        reason = why_no_pass(claim, result.tested) or why_undecided(claim, result.tested, result.checks)
    return replace(result, verdict=Verdict.INCONCLUSIVE, message=f"{reason}; {result.message}") if reason else result


def _question(result: Result, settings: Json) -> str:
    """Only a claim without listed points gets one.  Its check can follow an added assumption."""
    claim, witness = result.claim, result.witness
    if not witness or claim.check or claim.grid or claim.runs or claim.families or claim.expect == "fails":
        return ""
    if is_quantified(claim):  # each further check would take as long as the first
        return ""
    with blamed(), suppress(OutOfWork):
        return missing_assumption(claim, witness, lambda other: evidence(other, SUITES["quick"], settings["seed"]))
    return ""


def _told(result: Result) -> Result:
    claim, checks = result.claim, result.checks
    if is_quantified(claim) or claim.steps:
        return replace(result, message=answer_of(claim, checks, lambda own: _in_words(replace(result, checks=own))))
    return replace(result, message=_in_words(result))


def _in_words(result: Result) -> str:
    claim, checks = result.claim, result.checks
    if claim.unknown_constants:
        return checks[-1].message
    sentences = [_message(result), result._proviso, shared(claim, checks), without_start(claim), unused(claim, checks)]
    if claim.chooses_points and result.verdict is not Verdict.REFUTED:
        sentences.append(chosen_points(checks))
    return "; ".join(filter(None, sentences))


def _for_all_parameters(result: Result, suite: str, allowance: Allowance) -> Result:
    """The result with the scope of a proof, if there is one.  The quick suite only checks those of the catalogue."""
    claim = result.claim
    if result.verdict not in PASSES or claim.check or claim._beyond_proofs:
        return result
    is_searched = suite != "quick" or claims().get(claim.id) != claim
    seconds = seconds_for(suite, allowance.budget.left) * is_searched
    if seconds:
        announce(_controlled(result))
    source = Source(kept_of(claim), seconds)
    scope = (scope_when_tuned if claim.exists else scope_of)(claim, source)
    if scope is None and source.faults:  # the evidence stands, since a proof could only have added to it
        return replace(result, message=f"{result.message}; but the search for a proof broke: {source.faults[0]}")
    if scope is None:
        return result
    proved = f"proved in fractions {scope.text}"
    is_raised = scope.is_whole and result.verdict is not Verdict.CERTIFIED
    return replace(
        result,
        verdict=Verdict.CERTIFIED if is_raised else result.verdict,
        message=f"{proved}; besides, {result.message}" if is_raised else f"{result.message}; {proved}",
        scope=scope.text,
        certificates=scope.certificates,
    )


def evidence(claim: Claim, suite: Suite, seed: int = 0, data: str | Path | None = None) -> list[Check]:
    """All checks of a claim: worst cases on its grid, runs, searches, or its own check."""
    check_names(claim)
    if claim.check:
        return [check_formula(claim, point) for point in claim.grid]
    check_points(claim)
    if claim.chooses_points or claim.unknown_constants:
        require_ties(claim)
    if is_quantified(claim):
        return check_quantified(claim, seed, lambda chosen: evidence(chosen, suite, seed, data))
    if claim.unknown_constants:
        return check_order(claim, seed, lambda with_constants: evidence(with_constants, suite, seed, data))
    if claim.chooses_points and claim.runs:
        return evidence(with_chosen_letters(claim), suite, seed, data)
    if claim.chooses_points:
        return at_chosen_points(claim, seed)
    of_a_user = claims().get(claim.id) != claim
    checks = [
        for_every_n(claim, point, exact_evidence.check_worst_case(claim, point, guard=of_a_user))
        for point in claim.grid
    ]
    checks += [check_run(claim, with_data(run, data), seed=seed, trials=suite.trials) for run in claim.runs]
    checks += filter(None, (check_moments(claim, run, seed=seed) for run in claim.runs))
    for family in claim.families:
        checks.append(check_family(claim, family, seed=seed, trials=suite.trials, budget=suite.searches))
    return beside_runs(claim, checks)


def _message(result: Result) -> str:
    """Say in one sentence what decided the verdict."""
    verdict = result.verdict
    if verdict is Verdict.NOT_CHECKABLE:
        return result.claim.not_checkable
    counted = [check for check in result.checks if check.state is not State.NOT_APPLICABLE]
    if not counted:
        reasons = sorted({check.message for check in result.checks})
        return "no check applies: " + "; ".join(reasons[:3])
    if verdict is Verdict.INCONCLUSIVE:
        return _why_undecided(*undecided(counted))
    kinds = kinds_in_words(counted)
    if refutation := result.refutation:
        return f"{verdict.sentence} at {refutation.where} ({kinds}; {refutation.message or refutation.kind})"
    closest = max(counted, key=_closeness)
    sentence = verdict.sentence + result.horizon + result.condition
    if result.claim.chooses_points:  # the notes on its points follow
        closest = replace(closest, message=closest.message.partition("; ")[0])
    passed = f"{sentence} ({kinds}; closest: {closest.message or closest.kind})"
    return "; ".join(filter(None, (passed, result.loose, COVERS.get(result.claim.covers))))


def _why_undecided(first: Check, *others: Check) -> str:
    reason = f"{Verdict.INCONCLUSIVE.sentence} ({first.message})" if first.state is State.OK else first.status
    elsewhere = f" and at {len(others)} more of its points" if others else ""
    return f"{first.kind}: {reason}; undecided at {first.where}{elsewhere}"


def _closeness(check: Check) -> float:
    return abs(check.lower / check.bound) if check.bound and math.isfinite(check.lower) else -1.0


def mutated(result: Result, factor: float) -> Result:
    """The same evidence judged with the bound multiplied by ``factor``; nothing is computed again."""
    checks = [_unless_signed(check, factor) for check in result.checks]
    verdict = judge(result.claim, checks, factor)
    scaled = [_scaled(check, factor) for check in checks]
    message = f"bound times {factor:g}: {verdict.sentence}"
    return replace(result, verdict=verdict, checks=scaled, message=message, scope="", certificates={})


def _unless_signed(check: Check, factor: float) -> Check:
    """The check, or no evidence if its sample would refute a bound on a measure that may be negative."""
    refutes = check.samples and outcome(replace(check, evidence_against=None), factor) is Verdict.REFUTED
    if refutes and check.kind == small.CHECK:
        return replace(check, status=State.FAILED.because("its sample cannot refute")) if check.cannot_refute else check
    if refutes and "letters" in check.parameters and may_be_negative(check.parameters, check.parameters["letters"]):
        return replace(check, status=State.FAILED.because("the measure may be negative, so a sample cannot refute"))
    return check


def _scaled(check: Check, factor: float) -> Check:
    if check.bound is None:
        return check
    bound = check.bound * factor
    witness = check.witness and check.witness | {"bound": bound, "factor": factor}
    return replace(check, bound=bound, evidence_against=None, witness=witness)
