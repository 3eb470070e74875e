"""When the search on small problems follows the others, and the finding of both.

``search_all_problems`` first searches parabolas and problems in the plane.  Small problems have a few unequal workers,
and run the step function itself.  They follow if the first searches refuted nothing and left something out: noise,
unequal workers, compression, negative curvature, or an operation of the step that parabolas do not test.

Each search returns a ``Finding``: contradicted, consistent, inconclusive or untested.  Its ``Coverage`` says which
terms of the bound and which ranges the runs have tested, and what was not tried.  An order is a bound with unknown
constants, such as O(1/N), and its ``needs`` are the constants that runs require.
"""

from collections.abc import Iterator
from dataclasses import replace

from verify_rates.checks._attacks.faces.face import FAULTS, describe_fault
from verify_rates.checks._attacks.growth.coverage import Coverage, Term, describe_unused_constant
from verify_rates.checks._attacks.growth.finding import Finding, untested
from verify_rates.checks._attacks.growth.needed_constant import Need, describe_needs, suspect_constant
from verify_rates.checks._attacks.growth.search import search_claim
from verify_rates.checks._attacks.growth.short_runs import BEYOND
from verify_rates.checks._attacks.points.arenas import has_heavy_tails
from verify_rates.checks._attacks.small_problems.search import SearchResult, search_small_problems
from verify_rates.checks._attacks.small_problems.space import factors_of_assumptions
from verify_rates.checks._base.arithmetic import names_in
from verify_rates.checks._base.loops import MOST_TURNS, loop_counts
from verify_rates.checks._base.stated_ranges import excludes
from verify_rates.checks._base.work_budget import CUT_SHORT, OutOfWork
from verify_rates.errors import UsageError
from verify_rates.solvers._start_and_rounds import possible_words
from verify_rates.solvers._tracing.declarations import WORDS
from verify_rates.solvers.method import get_method
from verify_rates.solvers.words import Kind
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory.claims import Claim, claims

# The operations of a step that the search on parabolas tests.
ON_PARABOLAS = {"grad", "full_grad", "grad_pair", "prox", "mean", "spread", "gossip", "push", "compress", "delay"}
ON_PARABOLAS |= {"chance", "each", "sample", "gathered", "seldom"}
GAPS = {"noise", "unequal workers", "compression"}  # that the other searches may leave
NONCONVEX_FRACTION = 0.6  # the fraction of the usual work, if only negative curvature is left to try


def search_all_problems(claim: Claim, seed: int, furthest: bool = False) -> Finding:
    """Search parabolas and the plane, and then small problems where those have left something out."""
    finding = with_small_problems(claim, search_claim(claim, seed, furthest=furthest, is_wide=True), seed)
    not_tried = [*finding.coverage.not_tried, *_untried_loop_counts(claim, finding.coverage)]
    return replace(finding, coverage=replace(finding.coverage, not_tried=not_tried))


def _untried_loop_counts(claim: Claim, coverage: Coverage) -> Iterator[str]:
    """Yield a clause for each loop inside the step that the claim lets be longer than any run had it."""
    for name in loop_counts(get_method(claim.method)) if coverage.runs else ():
        longest = max(coverage.ranges.get(name) or [MOST_TURNS])
        symbols = names_in(claim.lets.get(name, name))
        if symbols and "t" not in symbols and not excludes(claim, name, longest + 1):
            yield f"{name} above {longest:g}"


def with_small_problems(claim: Claim, earlier: Finding, seed: int, share: float = 1.0) -> Finding:
    """Add small problems where the earlier search has left something out, with this share of their work."""
    fraction = share * _fraction_of_work(claim, earlier)
    if not fraction:
        return earlier
    try:
        found = search_small_problems(claim, seed, fraction)
    except UsageError:
        raise
    except OutOfWork:
        has_doubt = earlier.outcome == "inconclusive"
        return earlier if has_doubt else Finding("inconclusive", CUT_SHORT, CUT_SHORT, earlier.coverage, claim)
    # A bug in the search must not count as a pass.
    except FAULTS as fault:
        return Finding("inconclusive", describe_fault(fault), describe_fault(fault), claim=claim)
    if found.refutation:
        return _contradicted(claim, found)
    # No small problem could be run, so the earlier finding stands, with what only they would have tested.
    if found.closest is None and earlier.outcome != "untested":
        not_tried = list(earlier.coverage.not_tried)
        if claim.setting.weights:
            not_tried.append("unequal weights")
        not_tried += map(describe_unused_constant, sorted(factors_of_assumptions(claim)))
        return replace(earlier, coverage=replace(earlier.coverage, not_tried=not_tried))
    if found.closest is None:
        return Finding("inconclusive", found.doubt, found.doubt, claim=claim) if found.doubt else untested(found.reason)
    return _merge_findings(claim, earlier, found)


def _fraction_of_work(claim: Claim, earlier: Finding) -> float:
    """Return the fraction of the usual work that small problems get; 0 if they would add nothing.

    A built-in claim lists its own problems.  If a claim lists heavy tails, its symbols describe that noise.
    """
    if earlier.outcome == "contradicted" or claims().get(claim.id) == claim or has_heavy_tails(claim):
        return 0.0
    if earlier.outcome == "untested":
        return 1.0
    method, setting = get_method(claim.method), claim.setting
    has_other_operations = not ON_PARABOLAS.issuperset(possible_words(method).intersection(WORDS))
    is_alone = setting.n == 1 and not setting.noise
    # ``notices_damage`` says that the runs were sharp enough to refute the bound divided by 10*N^3.
    has_gaps = not earlier.coverage.notices_damage or not GAPS.isdisjoint(earlier.coverage.not_tried)
    # A claim is ``only_searched`` if no exact worst case applies to it.
    if claim.only_searched or has_gaps or (has_other_operations and not is_alone):
        return 1.0
    has_local_models = method.kinds.get("x") is Kind.PER_WORKER and setting.n != 1
    return NONCONVEX_FRACTION if has_local_models and not get_class(setting.terms[0].kind).convex else 0.0


def _contradicted(claim: Claim, found: SearchResult) -> Finding:
    check = found.refutation
    assert check is not None
    run = f"at {check.where}, the left side is {check.lower:.4g}, and the bound is {check.bound:.4g}"
    is_order = bool(claim.unknown_constants)
    sentence = (
        f"no C works: {found.reason}; {run}" if is_order else f"a run lies above the bound: {run}; {found.reason}"
    )
    return Finding("contradicted", sentence, found.reason, found.coverage, claim, check)


def _merge_findings(claim: Claim, earlier: Finding, found: SearchResult) -> Finding:
    """Merge the results of both searches, of which neither has a refutation."""
    is_order = bool(claim.unknown_constants)
    coverage = _merge_coverage(earlier.coverage, found.coverage)
    closest = found.where if found.coverage.largest > earlier.coverage.largest else earlier.closest
    tested = coverage.in_words("constant" if is_order else "measured/bound")
    doubt = f"no C seems to work: {found.doubt}" if found.doubt and is_order else found.doubt
    if earlier.outcome == "inconclusive" and not earlier.needs:
        doubt = earlier.reason
    if doubt:
        return Finding("inconclusive", f"{doubt}; {tested}", doubt, coverage, claim, closest=closest)
    if not is_order:
        reason = f"none of {coverage.runs} runs beat the bound; the largest measured/bound is {coverage.largest:.3g}"
        return Finding("consistent", f"{reason}; {tested}", reason, coverage, claim, None, closest)
    assert found.closest is not None
    needs = (*earlier.needs, Need(found.coverage.largest, found.where, exact=not found.closest.samples))
    reason = describe_needs(claim, needs)
    finding = Finding("consistent", f"{reason}; {tested}", reason, coverage, claim, None, closest, needs)
    return replace(finding, outcome="inconclusive") if coverage.largest >= suspect_constant(claim) else finding


def _merge_coverage(earlier: Coverage, small: Coverage) -> Coverage:
    """Merge two records.  A gap of the earlier searches is closed once the small problems have tried it."""
    if not earlier.runs:
        return small
    ends = {
        name: (*earlier.ranges.get(name, ()), *small.ranges.get(name, ())) for name in earlier.ranges | small.ranges
    }
    if "N" not in earlier.ranges:  # one exact run serves every N
        ends.pop("N", None)
    too_long = [text for text in earlier.not_tried if "delays" in text or text.startswith(BEYOND)]
    left_out = [text for text in small.not_tried if text not in GAPS or text in earlier.not_tried]
    return replace(
        earlier,
        largest=max(earlier.largest, small.largest),
        terms=[Term.merged(*pair) for pair in zip(earlier.terms, small.terms, strict=True)],
        ranges={name: (min(pair), max(pair)) if pair else () for name, pair in ends.items()},
        instances=[*earlier.instances, *small.instances],
        not_tried=[*left_out, *too_long],
        direction=earlier.direction or small.direction,
        runs=earlier.runs + small.runs,
        notices_damage=earlier.notices_damage or small.notices_damage,
    )
