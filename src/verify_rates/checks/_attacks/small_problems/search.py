"""The whole search on small problems, from short runs to long ones.

A small problem has a few unequal workers with piecewise quadratic functions, and any step function can run on it.  For
each length in ``WORK``, a local search maximises the ratio measured/bound or, if the bound has unknown constants, the
least constant that covers the run.

With known constants, a run above the bound is simplified and given to the full check.  With unknown ones, the constant
must also grow without end.  ``search_small_problems`` does all of this, and ``find_worst_run`` does one search at fixed
parameters.

The full check tests the claim's assumptions on a run, allows for rounding, and puts a random run to a statistical test.
An order is a bound with unknown constants, such as O(1/N).  It is refuted by a run that needs a constant above
``TOO_LARGE``, where that constant keeps growing.  If nothing is refuted, the ``Coverage`` tells the reader which terms
and ranges the runs have tested.
"""

import itertools
import math
from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from verify_rates.checks._attacks.faces.climb import CLEAR
from verify_rates.checks._attacks.faces.face import has_equal_workers
from verify_rates.checks._attacks.faces.terms import VIOLATED
from verify_rates.checks._attacks.growth.coverage import CLOSE, Coverage, Ranges, Term, describe_unused_constant
from verify_rates.checks._attacks.growth.formulas import symbols_used_by
from verify_rates.checks._attacks.growth.needed_constant import TOO_LARGE
from verify_rates.checks._attacks.points.summands import least_constant
from verify_rates.checks._attacks.small_problems.evaluator import Estimate, Evaluator
from verify_rates.checks._attacks.small_problems.local_search import LONGER, LocalSearch
from verify_rates.checks._attacks.small_problems.problems import SHAPES, shapes_of
from verify_rates.checks._attacks.small_problems.rays import find_growth
from verify_rates.checks._base.control import damage
from verify_rates.checks._base.records import Numbers, Values
from verify_rates.checks._base.verdicts import Check, State, Verdict, outcome
from verify_rates.checks._by_runs.parabolas import LOOKS
from verify_rates.checks._by_runs.small.check import MOST_STEPS
from verify_rates.errors import Unsupported
from verify_rates.theory.claims import Claim

WORK = {8: 1.3, 64: 2.2, 512: 4.0, 4096: 3.5}  # for the runs of up to so many steps, in about seconds
MOST_WORK, SIMPLER_WORK = 22.0, 2.0
MOST_FAILURES = 6  # of full checks, after which estimates above the bound only raise a doubt
RAY_STEPS = 512  # longer runs are too slow for a search towards a ray
GROWING = 1.8  # the factor by which the ratio grows from one length to the next, like N**0.28
NOTICEABLE = 5.0  # a smaller constant that grows may still be on its way to its final value
SUSPECT_EVIDENCE = 100.0  # an e-value of one sample against the bound; its inverse is a p-value
NOTHING_MET = "no small problem met the claim's assumptions and conditions"
NOTHING_MEASURED = "no run on a small problem had a finite error that counts against the bound, beyond rounding"


@dataclass(frozen=True)
class SearchResult:
    """What the search has found.  Every run in it has passed the full check.

    Attributes
    ----------
    reason : why the refutation shows that no constant works, or where it was found; without runs, why there are none.
    closest : the run with the largest ``coverage.largest``, which is measured/bound or the constant that it needs.
    doubt : why the runs do not vouch for the bound, although none refutes it.
    """

    coverage: Coverage = field(default_factory=Coverage)
    refutation: Check | None = None
    reason: str = ""
    closest: Check | None = None
    doubt: str = ""

    @property
    def where(self) -> Values:
        """The values and the problem of the closest run."""
        assert self.closest is not None
        return {
            name: value
            for name, value in self.closest.parameters.items()
            if name not in ("method", "hyper", "steps", "letters", "C")
        }


def search_small_problems(claim: Claim, seed: int = 0, fraction: float = 1.0) -> SearchResult:
    """Search a claim whose conditions have no unknown constants, with this fraction of the usual work."""
    try:
        return _Search(Evaluator(claim, {}, seed), fraction).run()
    except Unsupported as reason:
        return SearchResult(reason=str(reason).rstrip("."))


def find_worst_run(claim: Claim, fixed: Numbers, seed: int = 0, seconds: float = 0.5) -> Check | None:
    """Search at fixed values of some symbols, and return the full check of the closest run; None without one.

    A constant of the problem is an upper limit.  ``seconds`` is counted work.  Raises Unsupported.
    """
    evaluator = Evaluator(claim, fixed, seed)
    search = LocalSearch(evaluator, int(min(fixed.get("N", MOST_STEPS), MOST_STEPS)))
    constant = max(fixed.get(name, 1) for name in ("C", *claim.unknown_constants))
    for _ in search.iterate(seconds):
        if search.best_runs and search.ranked[0].ratio > CLEAR * constant:
            break
    if not search.best_runs and evaluator.refusals:
        raise Unsupported(evaluator.refusals[0])
    checks = []
    for best in search.ranked[:2]:
        if check := evaluator.verify(best, {}):
            checks.append(check)
            if outcome(check) is Verdict.REFUTED or best.ratio <= 1:
                break
    return max(
        checks, key=lambda check: (outcome(check) is Verdict.REFUTED, check.lower - (check.bound or 0)), default=None
    )


class _Search:
    """The local searches for one claim, from short runs to long ones.  ``fraction`` scales their work."""

    def __init__(self, evaluator: Evaluator, fraction: float) -> None:
        self.evaluator, self.claim, self.fraction = evaluator, evaluator.claim, fraction
        self.is_order = bool(self.claim.unknown_constants)
        self.searches: list[LocalSearch] = []  # those that have runs
        self.failures = 0
        self.doubt, self.direction = "", Ranges()

    def run(self) -> SearchResult:
        return next(filter(None, self._stages()), None) or self._summarise()

    def _stages(self) -> Iterator[SearchResult | None]:
        """Search ever longer runs.  Lengths that the claim excludes leave their work to the next."""
        planned = 0.0
        for steps, work in WORK.items():
            planned += self.fraction * work
            yield from self._search_length(steps, max(planned - self.evaluator.work, self.fraction * work / 2))
        # The longest runs are dear.  They pay only if nothing else was allowed, or if the ratio is about to pass 1.
        if not self.searches or (self._grows and self.searches[-1].ranked[0].ratio * LONGER > 1 and not self.is_order):
            yield from self._search_length(MOST_STEPS, max(planned - self.evaluator.work, 1.0))

    def _search_length(self, steps: int, work: float) -> Iterator[SearchResult | None]:
        """Search the runs of up to so many steps, and yield what the full check confirms."""
        if self.evaluator.work > MOST_WORK:
            return
        search = LocalSearch(self.evaluator, steps, self.searches[-1] if self.searches else None)
        # A clear violation (CLEAR, twice the bound) is checked at once, and a slight one (VIOLATED) after the search.
        for _ in search.iterate(work):
            if not self.is_order:
                yield from self._confirm_violations(search, CLEAR)
        if not self.is_order:
            yield from self._confirm_violations(search, VIOLATED)
        elif search.best_runs and self.evaluator.work < MOST_WORK:
            yield self._confirm_growth(search, search.ranked[0], with_rays=steps <= RAY_STEPS or not self.searches)
        if search.best_runs:
            self.searches.append(search)

    # --- refutations ---

    def _confirm_violations(self, search: LocalSearch, least: float) -> Iterator[SearchResult]:
        """Simplify the runs whose estimates beat the bound, and yield those that the full check confirms.

        A run without chance is quicker to check.  A random one near the bound waits for longer runs.
        """
        for best in sorted(search.ranked, key=lambda best: best.is_random):
            is_spent = self.failures >= MOST_FAILURES or self.evaluator.work > MOST_WORK
            if best.ratio < (CLEAR if best.is_random else least) or is_spent:
                continue
            simple = search.shrink(best, min(best.ratio, CLEAR * (2 if best.is_random else 1)), SIMPLER_WORK)
            for candidate in [simple] if simple is best else [simple, best]:
                check = self.evaluator.verify(candidate, {})
                if check and outcome(check) is Verdict.REFUTED:
                    yield SearchResult(self._coverage(), check, f"found on {_describe_shape(candidate)}")
                if check and _is_suspect(check):
                    self._note_doubt(check)
            self.failures += 1
            search.forget(best)

    def _note_doubt(self, check: Check) -> None:
        why = check.message.partition("; ")[2] or "its sample is too small to be sure"
        why = why if check.state is State.OK else check.status
        self.doubt = f"a run lies above the bound, but {why}; it is at {check.where}"

    def _confirm_growth(self, search: LocalSearch, best: Estimate, with_rays: bool) -> SearchResult | None:
        """Refute an order if its constant grows without end from this run on.  Unconfirmed growth leaves a doubt."""
        growth = find_growth(search, best, with_rays)
        if growth is None:
            return None
        check = self.evaluator.verify(growth.far, dict.fromkeys(self.claim.unknown_constants, TOO_LARGE))
        if check and outcome(check) is Verdict.REFUTED:
            reason = f"{growth.reason}; this was found on {_describe_shape(growth.far)}"
            return SearchResult(replace(self._coverage(), direction=growth.direction), check, reason)
        if check and _is_suspect(check):
            self.doubt, self.direction = f"{growth.reason}; but no such run is sure to beat the bound", growth.direction
        return None

    # --- what speaks for the bound ---

    @property
    def _grows(self) -> bool:
        """Whether the largest ratio has grown with the last two lengths of run."""
        best_runs = [search.ranked[0] for search in self.searches[-3:]]
        steps = itertools.pairwise(best_runs)
        return len(best_runs) == 3 and all(b.ratio > GROWING * a.ratio and b.steps > 2 * a.steps for a, b in steps)

    def _summarise(self) -> SearchResult:
        """Verify the closest runs, and say what they have tested."""
        best_runs = sorted((best for search in self.searches for best in search.ranked), key=lambda best: -best.ratio)
        checks = self._verify_closest(best_runs)
        if not checks:
            nothing = NOTHING_MET if self.evaluator.batching is None else NOTHING_MEASURED
            return SearchResult(reason=next(iter(self.evaluator.refusals), nothing), doubt=self.doubt)
        # A pass counts only if the runs would refute a grossly wrong bound: this one divided by damage(N) = 10*N^3.  A
        # longer run may do so where the closest one does not.
        if not any(map(self._notices_damage, checks)):
            checks += self._verify_closest(sorted(best_runs, key=lambda best: -best.ratio * damage(float(best.steps))))
        largest, closest = max(checks, key=lambda one: one[0])
        if outcome(closest) is Verdict.REFUTED and not self.is_order:
            return SearchResult(self._coverage(), closest, "found on a small problem")
        if _is_suspect(closest) and not self.is_order:
            self._note_doubt(closest)
        if self.is_order and self._grows and self.searches[-1].ranked[0].ratio >= NOTICEABLE and not self.doubt:
            first, last = self.searches[-3].ranked[0], self.searches[-1].ranked[0]
            sizes = f"from {first.ratio:.3g} to {last.ratio:.3g} as N goes from {first.steps} to {last.steps}"
            self.doubt = f"the constant that runs need grows {sizes}; but the search has reached its limit for N"
            self.direction = {"N": (first.steps, last.steps)}
        coverage = replace(self._coverage(largest), direction=self.direction)
        coverage = replace(coverage, notices_damage=any(map(self._notices_damage, checks)))
        return SearchResult(coverage, closest=closest, doubt=self.doubt)

    def _verify_closest(self, best_runs: list[Estimate]) -> list[tuple[float, Check]]:
        """Verify runs in turn, until no estimate promises much more.  Return each with its verified ratio."""
        checks: list[tuple[float, Check]] = []
        for best in best_runs[:MOST_FAILURES]:
            if checks and (best.ratio < CLEAR * max(ratio for ratio, _ in checks) or self.evaluator.work > MOST_WORK):
                break
            check = self.evaluator.verify(best, dict.fromkeys(self.claim.unknown_constants, TOO_LARGE))
            if check is None or check.bound is None or not check.lower > 0:
                continue
            if self.is_order:
                ratio = least_constant(self.claim)(check.lower, best.symbol_values)
            else:
                ratio = check.lower / check.bound if check.bound > 0 else math.inf
            checks.append((ratio, check))
        return checks

    def _notices_damage(self, checked: tuple[float, Check]) -> bool:
        """Return whether a run passes the control: it would refute the bound divided by 10*N^3."""
        ratio, check = checked
        return bool(ratio * damage(float(check.parameters["steps"])) > self.evaluator.level)

    def _judge_term(self, text: str, closest: float) -> Term:
        """Say how far a term of the bound was tested.

        Short runs of a few workers can show that a term is needed, but not that it has the right powers of counts.
        With known constants, only n stays too small for that.
        """
        is_tested = closest >= CLOSE
        counts = {"N", *self.evaluator.space.whole} if self.is_order else {"n"}
        fixed = {*self.claim.lets, *self.claim.domain} - {"N"}
        if self.claim.setting.n != "any":
            fixed.add("n")
        counts -= fixed
        named = sorted(counts & symbols_used_by(self.claim, [text])) if is_tested else []
        return Term(text, closest, is_tested, {}, dict.fromkeys(named, ()))

    def _coverage(self, largest: float = math.inf) -> Coverage:
        """Return what the runs have tested.  No estimate counts for more than the verified ratio ``largest``."""
        seen, setting, premises = self.evaluator.seen, self.claim.setting, self.evaluator.space.premises
        closest = [min(ratio, largest) for ratio in seen.closest]
        left_out = {
            "noise": setting.noise and "noise" not in seen.sources,
            "unequal workers": not has_equal_workers(self.claim) and "unequal workers" not in seen.sources,
            "unequal weights": setting.weights and "weights" not in seen.sources,
            "graphs other than the complete one": premises.mixes and not premises.has_graphs,
            "graphs that change": premises.has_graphs and not setting.one_matrix,
            "ages that follow the noise": "stale" in premises.words,
            **{describe_unused_constant(name): True for name in sorted(seen.idle)},
            "functions that couple their coordinates": True,
        }
        return Coverage(
            largest=largest if math.isfinite(largest) else max(closest, default=0.0),
            terms=[self._judge_term(text, one) for text, one in zip(self.evaluator.terms, closest, strict=True)],
            ranges=dict(seen.ranges),
            instances=[shape for shape in SHAPES if shape in seen.shapes],
            not_tried=[what for what, is_left_out in left_out.items() if is_left_out],
            runs=seen.runs,
        )


def _is_suspect(check: Check) -> bool:
    """Whether a run that refutes nothing still speaks against the bound."""
    return outcome(check) is Verdict.INCONCLUSIVE or (check.evidence_against or 0.0) * LOOKS >= SUSPECT_EVIDENCE


def _describe_shape(estimate: Estimate) -> str:
    return SHAPES[int(shapes_of(estimate.parameters))]
