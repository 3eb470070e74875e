"""The sentences under the table of a report: whom a refutation concerns, and how far a passing verdict reaches."""

import math
import re
from collections.abc import Iterator, Sequence

from verify_rates._support.lists import counted
from verify_rates._support.significant_digits import told_apart
from verify_rates.checks._base.ambiguous_symbols import without_start
from verify_rates.checks._base.verdicts import DIVERGENCE, MOSTLY_UNTESTED, PART, PASSES, State, Verdict
from verify_rates.checks.reports._attribution import Standing, amounts_to, is_ours, standing
from verify_rates.checks.reports._coverage import essentials, is_mostly_untested, what_was_tried
from verify_rates.checks.reports._paper_letters import in_paper_letters, own_letters
from verify_rates.checks.reports.result import Result
from verify_rates.solvers.measures import _ERROR_NAMES
from verify_rates.solvers.method import methods
from verify_rates.theory._symbolic.assumptions.sentences import listed
from verify_rates.theory._symbolic.vectors.hints import Hint
from verify_rates.theory.claims import Claim

MOST_EXPLAINED = 5  # a longer list of claims is left to the JSON report
VISIBLY_ABOVE = 1.01  # a run above this multiple of its bound gets a sentence, even if rounding may explain it
LOGS = f"{Hint.ALL_CLAIMS} the log of each search."
TAKEN = {
    "last": "the {} after the last step",
    "best": "the least {}",
    "mean": "the mean over the steps of the {}",
    "mean_of_rounds": "the mean over the rounds of the {}",
    "average_iterate": "the {} at the average iterate",
}


def _ids(results: Sequence[Result]) -> str:
    return ", ".join(result.claim.id for result in results)


def on_refutations(results: Sequence[Result]) -> Iterator[str]:
    for result in results:
        if standing(result) and not is_ours(result) and (meaning := amounts_to(result)):
            yield f"{result.claim.id} ({result.claim.source}): {meaning}"
    if recalled := [result for result in results if standing(result) is Standing.RECALLED]:
        yield f"Our recollection fails for {_ids(recalled)}. This says nothing against the paper."


def on_answers(results: Sequence[Result]) -> Iterator[str]:
    """Proofs for all parameters, least constants, and chosen points."""
    yield from on_open_step_sizes(results)
    if proved := [result for result in results if result.proof]:
        yield f"Also {proved[0].proof}: {_ids(proved)}."
    for scope in dict.fromkeys(result.scope for result in results if result.scope):
        yield f"Certified {scope}: {_ids([result for result in results if result.scope == scope])}."
    searched = list(filter(is_searched, results))
    if len(results) > MOST_EXPLAINED:  # a shorter report opens with these
        yield from (f"{result.claim.id}: {headline(result)}." for result in searched if not needs_remark(result))
    if searched:
        yield LOGS


def is_searched(result: Result) -> bool:
    """Whether the check has looked for its own points, so that its message is the log of a search."""
    return bool(result.claim.unknown_constants or result.claim.chooses_points)


def log_of(result: Result) -> str:
    return f"The search of {result.claim.id}: {in_paper_letters(result.claim, result.message)}."


def headline(result: Result) -> str:
    """What decides a verdict, in one clause with its number."""
    return in_paper_letters(result.claim, _headline(result))


def _headline(result: Result) -> str:
    first = _first_clause(decisive(result))
    if result.tested and result.verdict is Verdict.INCONCLUSIVE:  # the closest run follows
        return first.partition(", as at ")[0]
    if result.verdict not in PASSES or not is_searched(result):
        return first
    if result.scope:
        return f"proved {result.scope}"
    if result.claim.unknown_constants:
        constant = first.partition(", as at ")[0]
        return f"{MOSTLY_UNTESTED}, and {constant}" if is_mostly_untested(result) else constant
    ratio, where = closest(result)
    return f"no counterexample was found, and the left side reached {ratio:.3g} times the bound{where}"


def closest(result: Result) -> tuple[float, str]:
    """The largest ratio of a search's left sides to their bounds, and its place in brackets if it is a single point."""
    evidence = [check for check in result.checks if check.state is State.OK and math.isfinite(check.lower)]
    reached = [(check.lower, "") for check in evidence if check.bound is None]
    reached += [(check.lower / check.bound, f" ({check.kind} at {check.where})") for check in evidence if check.bound]
    return max(reached, key=lambda one: round(one[0], 3), default=(0.0, ""))


def _first_clause(text: str) -> str:
    """Up to the first semicolon outside of brackets.

    >>> _first_clause("a run (one; two); more")
    'a run (one; two)'
    """
    ends = (found.start() for found in re.finditer("; ", text))
    return next((text[:end] for end in ends if text.count("(", 0, end) <= text.count(")", 0, end)), text)


def answer(result: Result) -> str:
    """A paragraph for a review, in the paper's letters.

    It has the reason of the verdict, the counterexample, what was and was not tried, and a question on the assumptions.
    """
    reason = [f"{_headline(result).rstrip('.')}.", *essentials(result)]
    limits = [*what_was_tried(result, is_searched(result)), result.question]
    first, last = (in_paper_letters(result.claim, " ".join(sentences).strip()) for sentences in (reason, limits))
    return " ".join(filter(None, (first, result.counterexample, last)))


def for_a_review(result: Result) -> str:
    """A refutation of someone's theorem, in a paragraph that needs neither the claim's id nor the line before it.

    It is empty for any other result.
    """
    claim = result.claim
    if standing(result) in (None, Standing.RECALLED) or not is_searched(result) or claim.source.startswith("derived"):
        return ""
    sentences = [f"We checked this statement ({claim.source}): {claim.statement.rstrip('.')}.", *_as_read(claim)]
    return " ".join([*sentences, f"As we read it, it is false: {answer(result)}"])


def _as_read(claim: Claim) -> Iterator[str]:
    """The inequality as it was typed, if it has a usual form."""
    measure = _ERROR_NAMES.get(claim.measure) if isinstance(claim.measure, str) else None
    if not measure or claim.take not in TAKEN or claim.relation != "<=" or claim.steps or claim.exists:
        return
    own = own_letters(claim)
    bound, lets, when = (claim.bound, claim.lets, claim.when) if own is None else own.typed
    may_be_random = claim.setting.noise or claim.setting.compressor
    left = TAKEN[claim.take].format(f"expected {measure}" if may_be_random else measure)
    conditions = f", if {listed(list(when))}" if when else ""
    definitions = [f"{name} = {text}" for name, text in lets.items() if name != text]
    where = f", where {listed(definitions)}" if definitions else ""
    yield f"For the method, which we call {claim.method}, it bounds {left} by {bound}{where}{conditions}."


def decisive(result: Result) -> str:
    """What decides a verdict, with the number first."""
    check = result.refutation
    if result.claim.unknown_constants or check is None or check.bound is None:
        return result.message or result.verdict.sentence
    for remark in check.message.split("; "):
        if remark.startswith(DIVERGENCE):  # its ratio only tells how long we let it run
            return f"{remark}; {result.message}"
    ratio = check.lower / check.bound if check.bound > 0 and check.relation == "<=" else math.nan
    if not 1 < ratio < math.inf:
        side = check.upper if check.upper < check.bound else check.lower
        left, bound = told_apart(side, check.bound + 0.0)  # -0.0 would print its sign
        sides = f"the left side is {left} where the bound is {bound}; " * (is_searched(result) or check.bound < 0)
        return sides + (result.message or result.verdict.sentence)
    digits = max(3, 2 - math.floor(math.log10(ratio - 1)))
    return f"the left side is {ratio:.{digits}g} times the bound; {result.message}"


def finding(result: Result) -> str:
    """What decides a verdict, and then the counterexample."""
    return ". ".join(filter(None, (in_paper_letters(result.claim, decisive(result)), result.counterexample)))


def needs_remark(result: Result) -> bool:
    return not result.as_expected or result.verdict is Verdict.INCONCLUSIVE


def on_coverage(results: Sequence[Result], attacked: bool, is_brief: bool = False) -> Iterator[str]:
    """What the passing verdicts do not cover.  A brief text leaves that to a search's own blind spots."""
    passed = [result for result in results if result.verdict in PASSES]
    if small_starts := [result for result in passed if without_start(result.claim)]:
        yield f"{_ids(small_starts)}: the bound does not name the initial error V0, so it covers only V0 <= 1."
    for proviso in dict.fromkeys(filter(None, (result._proviso for result in passed))):
        yield f"{_ids([result for result in passed if result._proviso == proviso])}: {proviso}."
    for result in passed:
        if (ratio := _before_allowance(result)) > VISIBLY_ABOVE:
            yield (
                f"{result.claim.id}: a run reached {ratio:.3g} times the bound, but rounding may explain that. "
                "Its measured/bound is what is left after the allowance for rounding."
            )
    consistent = [
        result for result in passed if result.verdict is Verdict.CONSISTENT and not (is_brief and result.tested)
    ]
    parts = {result.claim.id: check.message for result in consistent for check in result.checks if check.kind == PART}
    if len(parts) <= MOST_EXPLAINED:
        yield from (f"{claim_id} is covered in part: {reason}." for claim_id, reason in parts.items())
    else:
        yield f"{len(parts)} claims are covered only in part; check one alone to see why."
    if fixed := sum(bool(result.claim.covers) for result in passed):
        verb = "has" if fixed == 1 else "have"
        yield f"{counted(fixed, 'claim')} {verb} no free argument, so an attack has nothing to vary."
    if listed_only := sum(map(_at_listed_points_only, passed)):
        advice = "" if attacked else f" An attack searches the {Hint.ATTACK}."
        yield f"{counted(listed_only, 'claim')} passed at the listed points only.{advice}"


def _before_allowance(result: Result) -> float:
    """The largest measured/bound of the runs without noise.  A run that has fallen to mere rounding does not count."""
    ratios = [0.0]
    for check in result.checks:
        is_plain_run = check.witness and check.witness.get("kind") == "run" and not check.samples
        if check.witness and is_plain_run and check.relation == "<=" and check.bound and check.lower > 0:
            ratios.append(check.witness["value"] / check.bound)
    return max(ratios)


def _at_listed_points_only(result: Result) -> bool:
    is_attacked = result.attack and result.attack.points
    return not (result.proof or result.scope or result.claim.covers or is_attacked or is_searched(result))


def on_open_step_sizes(results: Sequence[Result]) -> Iterator[str]:
    """A theorem that names no step size mostly means that there is one, and a claim means all of them."""
    for claim in (result.claim for result in results if result.claim.chooses_points):
        texts = " ".join((*claim.when, *claim.lets, *claim.domain, *claim.exists))
        method = methods().get(claim.method)
        if method and "gamma" in method.hyper._fields and not re.search(r"\bgamma\b", texts):
            yield (
                f"No condition of {claim.id} limits {in_paper_letters(claim, 'gamma')}, "
                "so it is a claim about every step size. If the theorem says that there is one, give it, "
                + in_paper_letters(claim, "as in lets={'gamma': 'Min(1/L, 1/sqrt(N))'}.")
            )


def on_attacks(results: Sequence[Result], most: int) -> Iterator[str]:
    """All refutations, then the claims whose bounds are most nearly reached."""
    attacks = {result.claim.id: result.attack for result in results if result.attack is not None}
    ranked = sorted(attacks, key=lambda claim_id: (not attacks[claim_id].beaten, -attacks[claim_id].ratio))
    most = max(most, sum(bool(attack.beaten) for attack in attacks.values()))
    claims = {result.claim.id: result.claim for result in results}
    for claim_id in ranked[:most]:
        yield f"{claim_id}: {in_paper_letters(claims[claim_id], attacks[claim_id].sentence)}"
    if len(ranked) > most:
        yield f"{len(ranked) - most} more claims were attacked; {Hint.ALL_CLAIMS} all."
