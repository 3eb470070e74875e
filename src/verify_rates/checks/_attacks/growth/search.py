"""The search for a run above a claim's bound, on parabolas and on problems in the plane.

Each family of problems has one shape of function and chosen sources of error, such as noise alone.  On each, the search
maximises the ratio measured/bound or, with unknown constants, the least constant that covers the run.

``search_claim`` goes through these stages, and stops at the first refutation that the full check confirms:

    1. divergence at long delays;
    2. where expectations are exact: local maxima (peaks), and paths from them to more extreme parameters;
    3. random local searches, also on families that must be run step by step;
    4. ladders of such runs: each source of error at ever longer delays, and noise at a kink far in every letter;
    5. in a wide search, runs in the plane at ever larger N.

An order, such as O(1/N), is refuted only if its constant is large and keeps growing.  Growth that no run confirms is a
doubt, and makes the finding inconclusive.

The ratios are estimates, and the full check repeats a run with verified arithmetic or a statistical test.  A family is
a ``Face``, and its ``Evaluator`` computes and keeps its runs.  Three ratios steer the search: ``VIOLATED`` is just
above 1, ``CLEAR`` is 2, and ``NO_BOUND`` is huge.  An order is usually refuted with the constant ``TOO_LARGE``.
"""

import math
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

from verify_rates._support.lists import join_with_and
from verify_rates.checks._attacks.faces.climb import CLEAR, Climb
from verify_rates.checks._attacks.faces.face import FAULTS, NO_BOUND, SOURCES, Face, Shape, describe_fault, faces_of
from verify_rates.checks._attacks.faces.terms import VIOLATED, searched, take_turn
from verify_rates.checks._attacks.growth.bowls import BowlKind
from verify_rates.checks._attacks.growth.climb import FINE, QUICK, THOROUGH, USUAL, Effort, find_peaks, maximise
from verify_rates.checks._attacks.growth.coverage import Coverage, Ranges, coverage_of
from verify_rates.checks._attacks.growth.delays import Delays, try_long_delays
from verify_rates.checks._attacks.growth.evaluator import Evaluator, Ratios, verify_run, witness_point
from verify_rates.checks._attacks.growth.finding import Finding, Outcome, untested
from verify_rates.checks._attacks.growth.horizons import HorizonSweep, find_refutations
from verify_rates.checks._attacks.growth.ladders import Ladder, Rung, has_queue, ladders_of
from verify_rates.checks._attacks.growth.limits import judge_step_limits
from verify_rates.checks._attacks.growth.needed_constant import TOO_LARGE, Need, describe_needs, suspect_constant
from verify_rates.checks._attacks.growth.paths import Path, follow_path, judge_far_out, shrink
from verify_rates.checks._attacks.growth.plane import PlaneEvaluator, plane_evaluators
from verify_rates.checks._attacks.growth.short_runs import ShortRuns
from verify_rates.checks._attacks.growth.space import LogPoint
from verify_rates.checks._attacks.growth.stepwise_growth import (
    UNCONFIRMED,
    constant_needed_at,
    find_growth_on_ray,
    find_growth_with_h,
)
from verify_rates.checks._attacks.growth.trends import describe_growth, describe_violation, direction_of, exponents_of
from verify_rates.checks._attacks.growth.unbounded_growth import UNCOVERED
from verify_rates.checks._attacks.points.summands import least_constant
from verify_rates.checks._base.records import Values
from verify_rates.checks._base.stated_ranges import excludes
from verify_rates.checks._base.verdicts import Check, Verdict, outcome
from verify_rates.checks._base.work_budget import CUT_SHORT, OutOfWork
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory.claims import Claim

MOST_FAILURES = 4  # of full checks on one family, after which no more of its estimates are checked
NOTICEABLE = 5.0  # a smaller constant that grows may still be on its way to its final value
NOTICEABLE_AT_RANGE_END = 0.5  # the same where it grows like a power of a parameter up to the end of its range


def search_claim(
    claim: Claim, seed: int = 0, *, is_quick: bool = False, furthest: bool = False, is_wide: bool = False
) -> Finding:
    """Search for a run above the bound of a claim whose conditions have no unknown constants.

    A quick search has fewer runs, all with exact expectations.  ``furthest`` tries still longer delays.
    A wide one adds one steep worker among many, and long runs in the plane.
    """
    if is_quick:
        effort = QUICK
    else:
        effort = THOROUGH if claim.unknown_constants else USUAL
    search = _Search(claim, effort, seed, furthest, is_wide)
    try:
        families = faces_of(claim)
    except Unsupported as reason:
        families = []
        search.refusals.append(str(reason).rstrip("."))
    return search.run(families)


def constant_of(claim: Claim, refutation: Check) -> float:
    """Return the unknown constant with which a run beats the bound."""
    return float(refutation.parameters[claim.unknown_constants[0]])


def _is_minor(sources: tuple[str, ...], shape: Shape) -> bool:
    """Whether other families show nearly all that this one does."""
    return len(sources) > 1 or (sources, shape) == (("sigma2",), Shape.HALVES)


def _has_runs(evaluator: Evaluator) -> bool:
    return any(result.ratio for result in evaluator.results.values())


class _Search:
    """The stages of one search.  Each returns a refutation or None, and records what it has seen.

    Attributes
    ----------
    constant : the ratio that refutes.
    evaluators : one for each family, with all its runs.
    closest : the largest ratios, each with its point.
    needs : the unknown constants that those runs need.
    doubts : what speaks against the bound without refuting it: its ratio, its reason, and the parameters that moved.
    tested_powers : each term with a letter whose power in it a ladder has tested.
    """

    def __init__(self, claim: Claim, effort: Effort, seed: int, furthest: bool, is_wide: bool) -> None:
        self.is_wide = is_wide
        self.refusals: list[str] = []
        self.claim, self.effort, self.seed, self.furthest = claim, effort, seed, furthest
        self.is_order = bool(claim.unknown_constants)
        self.constant = TOO_LARGE if self.is_order else 1.0
        self.delays = Delays()
        self.evaluators: list[Evaluator] = []
        self.peaks: list[tuple[Evaluator, LogPoint]] = []
        self.closest: list[tuple[float, Values]] = []
        self.needs: list[Need] = []
        self.doubts: list[tuple[float, str, Ranges]] = []
        self.tested_powers: set[tuple[str, str]] = set()
        self.failures = 0

    def run(self, families: list[Face]) -> Finding:
        try:
            return next(filter(None, self._stages(families)), None) or self._summarise()
        except UsageError:
            raise
        except OutOfWork:
            return self._cut_short()
        except FAULTS as fault:
            return Finding("inconclusive", describe_fault(fault), describe_fault(fault), claim=self.claim)

    def _stages(self, families: list[Face]) -> Iterator[Finding | None]:
        if families and not families[0].stepwise:
            yield self._try_long_delays(families[0])
        for number, evaluator in enumerate(self._exact_evaluators(families)):
            self.evaluators.append(evaluator)
            self.failures = 0
            is_minor = _is_minor(evaluator.sources, evaluator.family.shape)
            effort = USUAL if self.effort is THOROUGH and is_minor else self.effort
            for peak in self._find_peaks(evaluator, effort, f"{self.seed} {number}"):
                yield None if (evaluator, peak) in self.peaks else self._follow_peak(evaluator, peak)
        if self.peaks:
            yield self._refine_highest_peak()
        for number, family in enumerate(families if self.effort.is_thorough else ()):
            if not self.is_order:  # a random climb also ends runs inside a round, and tunes every digit
                yield self._search_at_random(family, number)
            elif family.stepwise:
                yield self._search_order_at_random(family, number)
        for family in families:
            if not _is_minor(family.sources, family.shape):
                yield self._climb_ladders(family)
        if self.is_wide:
            yield self._search_plane()
            if self.is_order and (doubt := ShortRuns(self.evaluators).doubt(NOTICEABLE)):
                self.doubts.append(doubt)

    # --- exact expectations ---

    def _try_long_delays(self, family: Face) -> Finding | None:
        self.delays = try_long_delays(family, self.seed, self.constant, self.furthest)
        if self.delays.refutation:
            return self._contradicted(self.delays.refutation, self.delays.sentence)
        if self.delays.where and self.is_order:
            self.doubts.append((math.inf, f"{self.delays.sentence}, but no such run was shown to beat the bound", {}))
        return None

    def _exact_evaluators(self, families: list[Face]) -> Iterator[Evaluator]:
        """Yield an evaluator for each family whose runs have exact expectations."""
        exact = [family for family in families if not family.stepwise]
        for family in exact:
            evaluator = Evaluator(family)
            if _is_minor(family.sources, family.shape) and not self.effort.is_thorough:
                continue
            # Under G2 the function is quadratic only in a box, which a noisy run must be sure not to leave.
            if self.is_order and "G2" in family.used and family.sources == ("sigma2",):
                yield Evaluator(family, has_safe_box=True)
            yield evaluator
        if self.is_wide and self.claim.setting.n == "any":
            for family in exact:
                if (family.sources, family.shape) == (("zeta2_star",), Shape.HALVES):
                    yield Evaluator(Face(self.claim, family.sources, Shape.ONE_STEEP))

    def _find_peaks(self, evaluator: Evaluator, effort: Effort, seed: str) -> Iterator[LogPoint]:
        """Yield local maxima.  A huge constant ends the search for them, since it usually leads to a refutation.

        If the caller asks for more, it has not, and the search begins again without that limit.
        """
        for peak in find_peaks(evaluator, effort, seed, NO_BOUND if self.is_order else CLEAR):
            yield peak
            if self.is_order and evaluator.evaluate(peak).ratio >= NO_BOUND:
                yield from find_peaks(evaluator, effort, seed, UNCOVERED)
                return

    def _follow_peak(self, evaluator: Evaluator, peak: LogPoint) -> Finding | None:
        """Make a local maximum more extreme, and return the refutation to which it leads, if there is one."""
        self.peaks.append((evaluator, peak))
        result = evaluator.evaluate(peak)
        path = Path([peak], [result], grows=False)
        if self.is_order or result.ratio < CLEAR:
            further = follow_path(evaluator, peak, 5 * CLEAR * self.constant, self.effort)
            path = further if self.is_order or further.ratio > result.ratio else path
        if self.is_order and self.effort.is_thorough and not path.grows and evaluator.is_cut_short(result):
            evaluator, path = self._try_longer_runs(evaluator, peak, path)

        # A large constant alone refutes no order.
        is_above = path.ratio > VIOLATED * self.constant and (path.grows or not self.is_order)
        trouble: str | None = "the search has reached its limit" + (f" for {path.limit}" if path.limit else "")
        if is_above and self.failures < MOST_FAILURES:
            check, trouble = self._verify_path(evaluator, path)
            if check and self.is_order:
                check = replace(check, witness=(check.witness or {}) | {"family": exponents_of(evaluator, path)})
                return self._contradicted(check, describe_growth(evaluator, path), direction_of(evaluator, path))
            if check:
                return self._contradicted(check, describe_violation(evaluator, path))
            self.failures += 1
            if trouble is None:  # the estimate was wrong
                evaluator.forget_above(VIOLATED * self.constant)
                return None

        if self.is_order and path.grows and path.ratio >= (NOTICEABLE_AT_RANGE_END if path.limit else NOTICEABLE):
            doubt = f"{describe_growth(evaluator, path)}; but {trouble}"
            self.doubts.append((path.ratio, doubt, direction_of(evaluator, path)))
        elif is_above:  # the full check has the last word, and a random climb looks for runs that a sample confirms
            evaluator.forget_above(VIOLATED)
        elif path.ratio > result.ratio:
            self.peaks.append((evaluator, path.log_points[-1]))
        return None

    def _try_longer_runs(self, evaluator: Evaluator, peak: LogPoint, path: Path) -> tuple[Evaluator, Path]:
        """Try far longer runs at the peak.  Return them if the constant keeps growing, and else the given path."""
        longer = evaluator.with_long_runs()
        far = Path([peak], [longer.evaluate(peak)], grows=False)
        far = judge_far_out(longer, far) if far.ratio > TOO_LARGE else far
        return (longer, far) if far.grows else (evaluator, path)

    def _verify_path(self, evaluator: Evaluator, path: Path) -> tuple[Check | None, str | None]:
        """Give a simpler run, and then the path's last one, to the full check.  Return the refutation, or why none.

        The reason is None if the full check keeps the bound, so that the estimate was wrong.
        """
        # A simpler witness may give up a fifth of the excess, or all of it beyond a clear violation.
        least = self.constant * min(CLEAR, 1 + 0.8 * (path.ratio / self.constant - 1))
        end = path.log_points[-1]
        small = end if evaluator.is_long else shrink(evaluator, end, least)
        for log_point in [small] if small == end else [small, end]:
            single_run = evaluator.evaluate_precisely(log_point, like=log_point).single_run(least)
            check, trouble = verify_run(evaluator.family, single_run, self.seed, self.constant)
            if check and outcome(check) is Verdict.REFUTED:
                return check, ""
        if check and check.bound is not None and check.upper <= check.bound:
            return None, None
        return None, f"no run was confirmed ({trouble})" if trouble else "verified arithmetic leaves it open"

    def _refine_highest_peak(self) -> Finding | None:
        """Tune the best log point, and note how close it comes."""
        evaluator, peak = max(self.peaks, key=lambda one: one[0].evaluate_precisely(one[1], like=one[1]).ratio)
        is_in_doubles = evaluator.evaluate_precisely(peak, like=peak) is evaluator.evaluate(peak)
        if self.effort.is_thorough and is_in_doubles and evaluator.space.is_in_box(peak):
            peak = maximise(evaluator, peak, lambda result: result.ratio, FINE, math.inf)
            if not self.is_order and (found := self._follow_peak(evaluator, peak)):
                return found
        self._record_closest(evaluator, evaluator.evaluate_precisely(peak, like=peak))
        return None

    def _record_closest(self, evaluator: Evaluator, result: Ratios) -> None:
        """Record the closest run.  For an order, the full check replaces its estimate where that is exact."""
        if not result.ratio:
            return
        single_run = result.single_run()
        point = witness_point(evaluator.family, single_run)
        self.closest.append((result.ratio, point))
        if not self.is_order:
            return
        self.needs.append(Need(result.ratio, point, exact=False))
        family = evaluator.family
        case = family.case(single_run.point, single_run.problem.box)
        is_exact = case and (evaluator.has_safe_box or single_run.problem.linear or not family.is_random(case))
        check = verify_run(family, single_run, self.seed)[0] if is_exact else None
        if case and check and not check.samples and check.lower > 0:
            constant = least_constant(self.claim)(check.lower, case.values | {"V0": result.V0})
            self.needs[-1] = Need(constant, point, exact=True)
            self.closest[-1] = (constant, point)

    # --- random climbs ---

    def _add_to_coverage(self, family: Face) -> None:
        """Let the runs of a random search count among those that have tested the bound."""
        evaluator = Evaluator(family)
        if evaluator.family is family:  # otherwise it has added a start, and its points are others
            evaluator.adopt_estimates()
            self.evaluators.append(evaluator)

    def _search_at_random(self, family: Face, number: int) -> Finding | None:
        """Search one family at random for a run above a bound with known constants."""
        # A turn is one random search, with its best point and, if that beats the bound, the full check.
        turn = take_turn(family, self.seed, number, [])
        if turn.refutation:
            return self._contradicted(turn.refutation, turn.hint)
        self._add_to_coverage(family)
        if turn.doubt:
            doubt = f"an estimate beats the bound, but the full check does not ({turn.doubt})"
            self.doubts.append((turn.ratio, doubt, {}))
        if turn.ratio:
            self.closest.append((turn.ratio, family.where(turn.point)))
        elif self.evaluators and self.evaluators[-1].family is family:
            self.evaluators[-1].forget_above(VIOLATED)
        return None

    def _search_order_at_random(self, family: Face, number: int) -> Finding | None:
        """Search one family of stepwise runs at random for a growing constant.

        From x* the best step is the first.  The mean stands in for it, and can raise a doubt but not refute.
        """
        uses_mean = self.claim.take == "best" and "R2" not in family.sources
        if uses_mean:
            family = Face(replace(self.claim, take="mean"), family.sources, family.shape)
        climb = Climb(family, f"{self.seed} {number}")
        turn = searched(climb, [], NO_BOUND)
        if not turn.ratio:
            return None
        if not uses_mean:
            self.needs.append(constant_needed_at(family, turn.point, self.seed))
            self.closest.append((turn.ratio, family.where(turn.point)))
        growth = find_growth_on_ray(climb, turn.point, self.seed, self.furthest)
        growth = growth or find_growth_with_h(family)
        if growth and growth.check and not uses_mean:
            return self._contradicted(growth.check, growth.reason)
        if not uses_mean:
            self._add_to_coverage(family)
        if growth:
            of_the_mean = ", for the mean over the steps" if uses_mean else ""
            self.doubts.append((turn.ratio, f"{growth.reason}{of_the_mean}; {UNCONFIRMED}", growth.direction))
        return None

    # --- far in each letter, step by step ---

    def _climb_ladders(self, family: Face) -> Finding | None:
        ladders = list(ladders_of(family))
        tops = []
        for ladder in ladders:
            tops.append(ladder.climb())
            if found := self._judge_ladder(ladder, tops[-1]):
                return found
        # A few runs must not pass for a search of this source of error, or small problems would leave it out.
        is_searched = any(_has_runs(one) and one.sources == family.sources for one in self.evaluators)
        top = max(tops, key=lambda rung: rung.ratio, default=None)
        if top and top.ratio and is_searched:
            self._add_to_coverage(ladders[0].family)
            if not self.is_order:
                self.closest.append((top.ratio, ladders[0].family.where(top.point)))
                self.tested_powers |= {(ladder.tested_term(), ladder.letter) for ladder in ladders}
        return None

    def _judge_ladder(self, ladder: Ladder, top: Rung) -> Finding | None:
        """Return the refutation, or note a doubt.  These runs are too short to refute an order."""
        family, letter = ladder.family, ladder.letter
        if top.ratio > VIOLATED and not self.is_order:
            check, trouble = family.confirm(ladder.with_few_workers(top), self.seed)
            if check and outcome(check) is Verdict.REFUTED:
                return self._contradicted(check, f"found on {family.description}")
            seen = f"runs with {letter} = {top.point[letter]:g} seem to reach {top.ratio:.3g} times the bound"
            why = check.message if check else trouble
            self.doubts.append((top.ratio, f"{seen}, but none was confirmed ({why})", {}))
        elif (ends := ladder.unsettled()) and (top.ratio >= NOTICEABLE_AT_RANGE_END or not self.is_order):
            first, last = (rung.point[letter] for rung in ends)
            gain = f"the left side gains {ends[1].ratio / ends[0].ratio:.2g} times on the bound"
            growth = f"with {SOURCES[family.sources[0]]} alone, {gain} from {letter} = {first:g} to {last:g}"
            doubt = f"{growth}; but the search has reached its limit for {letter}"
            self.doubts.append((top.ratio, doubt, {letter: (first, last)}))
        return None

    # --- long runs of equal workers ---

    def _search_plane(self) -> Finding | None:
        """Follow each kind of problem in the plane to ever larger N.  Parabolas join unless exact runs were long."""
        has_long_runs = bool(self.peaks) and not any(evaluator.lacks_long_runs for evaluator in self.evaluators)
        try:
            evaluators = plane_evaluators(self.claim, with_parabolas=not has_long_runs)
        except Unsupported as reason:
            self.refusals.append(str(reason).rstrip("."))
            return None
        self.evaluators += evaluators
        sweeps = [HorizonSweep(evaluator, str(self.seed)) for evaluator in evaluators]
        for sweep, (check, path) in find_refutations(sweeps):
            if not self.is_order:
                return self._contradicted(check, f"found on {sweep.evaluator.description}")
            growth = describe_growth(sweep.evaluator, path)
            return self._contradicted(check, growth, direction_of(sweep.evaluator, path))
        for sweep in sweeps:
            if sweep.horizons:
                self._record_sweep(sweep)
        return None

    def _record_sweep(self, sweep: HorizonSweep) -> None:
        """Keep the closest run of a sweep that refutes nothing, and a doubt if its ratio has not levelled off."""
        evaluator, path = sweep.evaluator, sweep.path
        self.peaks += [(evaluator, peak.log_point) for peak in sweep.horizons[:3]]
        result = max((peak.result for peak in (*sweep.transient, *sweep.horizons)), key=lambda one: one.ratio)
        parameters = evaluator.family.where(result.single_run().point)
        if all(result.ratio > VIOLATED * ratio for ratio, _ in self.closest):
            self.closest.append((result.ratio, parameters))
            if self.is_order:
                self.needs.append(Need(result.ratio, parameters, exact=True))
        if sweep.keeps_growing:
            growth = f"on {evaluator.family.kind}, the left side gains on the bound as N grows"
            doubt = describe_growth(evaluator, path) if self.is_order else growth
            self.doubts.append(
                (path.ratio, f"{doubt}; but the search has reached its limit for N", direction_of(evaluator, path))
            )

    # --- the finding ---

    def _coverage(self) -> Coverage:
        """Return what the runs have tested, with a list of what was not tried."""
        coverage = coverage_of(self.evaluators, self.tested_powers)
        not_tried = self._problems_not_tried()
        if "tau" in coverage.ranges:
            shortest, longest = coverage.ranges["tau"]
            coverage.ranges["tau"] = (shortest, max(longest, self.delays.stable))
            not_tried += self._delays_not_tried()
        return replace(coverage, not_tried=[*not_tried, *ShortRuns(self.evaluators).not_tried])

    def _delays_not_tried(self) -> Iterator[str]:
        """Yield the longest delay that each source of error has met, unless the claim allows no longer one."""
        delays: dict[str, list[float]] = defaultdict(list)
        for evaluator in self.evaluators:
            runs = [result for result in evaluator.results.values() if result.ratio and "tau" in result.point]
            if runs and has_queue(evaluator.family) and len(evaluator.sources) == 1:
                delays[SOURCES[evaluator.sources[0]]] += [result.point["tau"] for result in runs]
        for longest in sorted({max(tried) for tried in delays.values()}):
            if not excludes(self.claim, "tau", longest + 1):
                sources = [source for source, tried in delays.items() if max(tried) == longest]
                yield f"delays above {longest:g} for the error from {join_with_and(sources)}"

    def _problems_not_tried(self) -> list[str]:
        setting = self.claim.setting
        with_runs = list(filter(_has_runs, self.evaluators))
        kinds = {evaluator.family.kind for evaluator in with_runs if isinstance(evaluator, PlaneEvaluator)}

        functions = "functions other than quadratics"
        if any(evaluator.family.shape is Shape.KINK and evaluator.results for evaluator in self.evaluators):
            functions += " and ones with a kink"
        if kinds - {BowlKind.PARABOLA}:
            functions += " with noise or unequal workers"

        not_tried = [functions]
        if BowlKind.PLATEAU in kinds:
            not_tried.append("negative curvature with noise or unequal workers")
        elif not get_class(setting.terms[0].kind).convex:
            not_tried.append("negative curvature")
        if len(setting.terms) > 1:
            not_tried.append("sums whose terms have different minimisers")
        if setting.noise and not any("sigma2" in evaluator.sources for evaluator in with_runs):
            not_tried.append("noise")
        if kinds and all(isinstance(evaluator, PlaneEvaluator) for evaluator in with_runs):
            if setting.n != 1:
                not_tried.append("unequal workers")
            if setting.compressor:
                not_tried.append("compression")
        return not_tried

    def _contradicted(self, check: Check, reason: str, direction: Ranges | None = None) -> Finding:
        with_constant = f" with C = {constant_of(self.claim, check):g}" if self.is_order else ""
        run = f"at {check.where}, the left side is {check.lower:.4g}, and the bound{with_constant} is {check.bound:.4g}"
        sentence = f"no C works: {reason}; {run}" if self.is_order else f"a run lies above the bound: {run}; {reason}"
        coverage = replace(self._coverage(), direction=direction or {})
        return Finding("contradicted", sentence, reason, coverage, self.claim, check)

    def _cut_short(self) -> Finding:
        """Sum up a search that has run out of work.  It never passes, and gives its largest doubt if it has one."""
        _, doubt, _ = max(self.doubts, key=lambda one: one[0], default=(0.0, "", {}))
        reason = f"no C seems to work: {doubt}" if doubt and self.is_order else doubt or CUT_SHORT
        return Finding("inconclusive", reason, reason, self._coverage(), self.claim)

    def _summarise(self) -> Finding:
        """Sum up a search that has refuted nothing."""
        if not (self.closest or self.doubts):
            reasons = self.refusals + [reason for evaluator in self.evaluators for reason in evaluator.refusals]
            if not (self.evaluators or self.effort.is_thorough):
                reasons.append("its runs have no exact expectation")
            return untested(reasons[0] if reasons else "no parameter values were found that meet its conditions")

        largest, closest = max(self.closest, key=lambda one: one[0], default=(0.0, {}))
        coverage = replace(
            self._coverage(), largest=largest, limits=judge_step_limits(self.evaluators, self.peaks, largest)
        )
        tested = coverage.in_words("constant" if self.is_order else "measured/bound")
        if self.doubts:
            _, doubt, direction = max(self.doubts, key=lambda one: one[0])
            reason = f"no C seems to work: {doubt}" if self.is_order else doubt
            coverage = replace(coverage, direction=direction)
            return Finding("inconclusive", f"{reason}; {tested}", reason, coverage, self.claim, closest=closest)

        reason = f"none of {coverage.runs} runs beat the bound; the largest measured/bound is {largest:.3g}"
        if self.is_order:
            reason = describe_needs(self.claim, self.needs)
        is_too_large = self.is_order and largest >= suspect_constant(self.claim)
        result: Outcome = "inconclusive" if is_too_large else "consistent"
        sentence = f"{reason}; {tested}"
        return Finding(result, sentence, reason, coverage, self.claim, closest=closest, needs=tuple(self.needs))
