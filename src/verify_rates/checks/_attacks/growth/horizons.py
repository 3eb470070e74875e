"""Look for a wrong rate in N: follow the hardest problem of a family through the horizons N = 1, 10, 100, ...

The problems are two-dimensional, such as Huber's function or a rotation, and the runs are simulated step by step.  The
ratio of a run is measured/bound or, if the bound has unknown constants, the least constant that covers the run.  For
example, if a claim says O(1/N^2) for gradient descent, the ratio grows tenfold from each horizon to the next.  On
Huber's function it does so only if the quadratic part shrinks like 1/N.  So each horizon is searched anew.

A bound with known constants is refuted by one run above it.  An order, such as O(1/N), is refuted only if the constant
still grows and exceeds ``TOO_LARGE`` (10,000), or ``SUSPECT`` (100) after steady growth up to a very long run.

``find_refutations`` shares the work among the families, and ``HorizonSweep.extend_to`` adds horizons to one of them.
The ratios are only estimates, so ``_confirm`` repeats a run with the full check, which also tests the assumptions.
"""

import itertools
import math
from collections.abc import Iterator
from typing import NamedTuple

from verify_rates.checks._attacks.faces.climb import CLEAR
from verify_rates.checks._attacks.faces.terms import VIOLATED
from verify_rates.checks._attacks.growth.climb import Effort, find_peaks, maximise
from verify_rates.checks._attacks.growth.evaluator import Ratios
from verify_rates.checks._attacks.growth.needed_constant import LONG_RUN, SUSPECT, TOO_LARGE
from verify_rates.checks._attacks.growth.paths import Path, follow_path, judge_far_out, shrink
from verify_rates.checks._attacks.growth.plane import STEEPNESS, STEPS_A_UNIT, PlaneEvaluator
from verify_rates.checks._attacks.growth.space import LogPoint
from verify_rates.checks._attacks.growth.transients import is_transient
from verify_rates.checks._attacks.growth.unbounded_growth import HIGHEST_POWER, STEADY_FRACTION, UNCOVERED
from verify_rates.checks._base.declaration_checks import Broken
from verify_rates.checks._base.records import NotApplicable
from verify_rates.checks._base.verdicts import Check, Verdict, outcome
from verify_rates.checks._by_runs.plane.check import check_plane
from verify_rates.errors import Unsupported, UsageError

# A run costs N steps, so longer ones get less search.  Each number is the last log10 N with:
LAST_SEARCHED = 3  # a whole search
LAST_SCANNED = 4  # a scan of the steepness, the number that selects a problem of the family
LAST_TUNED = 5  # a local search
LAST_LOG_N = 7  # any run; its parameters are extrapolated from the shorter ones
EXTRA_DECADES = (0.3, 0.6, 0.7, 0.8, 0.9, 1.0)  # decades beyond the highest horizon; the least that may decide is tried
OVERSHOOT = 1.02  # that last run aims so much above the constant that refutes
FINE_DENOMINATOR = 600  # a measured power of N is rounded to a multiple of 1/FINE_DENOMINATOR, which keeps a slow drift
GROWTH = 1.1  # of the ratio from horizon to horizon; with less it has levelled off
STEADY_HORIZONS = 4  # the last ones, from which growth is judged
STEADY_GROWTH = 1.5  # for each decade, like N**0.18; a factor log(N) gains less from N = 1000 on
SEARCH = Effort(scattered=20, climb=35, starts=1, strides=(2, 1, 0.3), is_thorough=True)
TUNING = Effort(scattered=0, climb=60, starts=1, strides=(0.5, 0.2, 0.05), is_thorough=True)
MOST_WORK = 6000  # of all sweeps of a claim, after which no further one goes beyond the tuned horizons


class Peak(NamedTuple):
    """The hardest problem of one horizon.  Its log point has log10(value/simplest value) for each parameter."""

    log_point: LogPoint
    result: Ratios


class Refutation(NamedTuple):
    check: Check
    path: Path


class HorizonSweep:
    """The search of one family of problems at N = 1, 10, 100, ...

    Attributes
    ----------
    horizons : the best run for each N so far.
    log_n : log10 of the last N that was searched.
    refuting_ratio : 1, or the value that an unknown constant gets in a refutation.
    """

    def __init__(self, evaluator: PlaneEvaluator, seed: str) -> None:
        self.evaluator, self.seed = evaluator, seed
        self.is_order = bool(evaluator.claim.unknown_constants)
        self.refuting_ratio = TOO_LARGE if self.is_order else 1.0
        self.horizons: list[Peak] = []
        self.transient: list[Peak] = []  # earlier horizons, whose large constant has fallen again
        self.log_n = -1

    @property
    def path(self) -> Path:
        """The last horizons as a sequence of runs.  Its ``ratio`` is that of the longest run."""
        log_points, results = zip(*self.horizons[-STEADY_HORIZONS:], strict=True)
        return Path(list(log_points), list(results), grows=self.grows, limit="N")

    @property
    def _gains(self) -> list[float]:
        """The factors by which the ratio grew from each of the last horizons to the next."""
        return [b.result.ratio / a.result.ratio for a, b in itertools.pairwise(self.horizons[-STEADY_HORIZONS:])]

    @property
    def grows(self) -> bool:
        return len(self.horizons) > 1 and self._gains[-1] >= GROWTH

    @property
    def keeps_growing(self) -> bool:
        """Whether the ratio grew on all the last horizons, up to runs that are too long to be searched."""
        return (
            len(self.horizons) >= STEADY_HORIZONS
            and min(self._gains) >= GROWTH
            and self.horizons[-1].log_point["N"] > LAST_TUNED
        )

    @property
    def _explodes(self) -> bool:
        """Whether the ratio grows faster than any likely power of N, or no constant covers the run."""
        return self._gains[-1] > 10**HIGHEST_POWER or self.path.ratio >= UNCOVERED

    @property
    def _may_level_off(self) -> bool:
        """Whether the growth with N has slowed down, or the method has only begun to converge."""
        *earlier, last = self._gains
        if self._explodes:
            # An error may rise by many powers of ten and still fall later, so runs beyond this one decide.
            return not judge_far_out(self.evaluator, self.path).grows
        if self.transient and not earlier:  # one gain after a transient shows no trend
            return True
        # Steady growth keeps the fraction STEADY_FRACTION of its exponent.
        has_slowed = last < min(earlier, default=last) ** STEADY_FRACTION
        return has_slowed or is_transient(self.evaluator, self.horizons[-1].log_point)

    @property
    def _is_worth_extending(self) -> bool:
        if not self.evaluator.sets_rounds:  # the claim decides N, so there is one horizon
            return self.log_n < 0
        if self.log_n < LAST_SEARCHED:
            return True
        if len(self.horizons) < 2:  # a condition may ask for a large N
            return self.log_n < LAST_TUNED and bool(self.evaluator.space.lower_limits_on_n or self.transient)
        # VIOLATED is just above 1.  At its last pace, would the next horizon beat the bound?
        may_cross = not self.is_order and self.horizons[-1].result.ratio * self._gains[-1] > VIOLATED
        # A lucky run on the horizon before may hide the growth, so two decades are judged together.
        has_grown = math.prod(self._gains[-2:]) >= STEADY_GROWTH
        is_open = self.grows or ((may_cross or has_grown) and self.log_n < LAST_TUNED)
        # The sweep also ends if the last horizon gave no run.
        return is_open and self.horizons[-1].log_point["N"] == self.log_n

    def extend_to(self, last_log_n: int) -> Refutation | None:
        """Add horizons up to N = 10**last_log_n, while they promise something.  Return the first refutation."""
        while self.log_n < last_log_n and self._is_worth_extending:
            self.log_n += 1
            if self._add_horizon(self.log_n) and (refutation := self._refute_at_last_horizon()):
                return refutation
        return self._refute_by_steady_growth() if self.is_order and last_log_n == LAST_LOG_N else None

    def _add_horizon(self, decades: float) -> bool:
        """Record the hardest problem for 10**decades rounds.  Return whether there was a run."""
        peak = self._find_hardest_problem(decades)
        if peak is None:
            return False
        # A huge constant that falls again came from the first steps, so growth is measured from here on.
        if self.is_order and self.horizons and self.path.ratio > max(TOO_LARGE, STEADY_GROWTH * self._ratio_at(peak)):
            self.transient += self.horizons
            self.horizons = []
        self.horizons.append(Peak(peak, self.evaluator.evaluate(peak)))
        return True

    def _ratio_at(self, log_point: LogPoint) -> float:
        return self.evaluator.evaluate(log_point).ratio

    def _find_hardest_problem(self, decades: float) -> LogPoint | None:
        """Maximise the ratio after 10**decades rounds.  The longer the runs, the fewer stages are affordable."""
        evaluator = self.evaluator
        evaluator.set_rounds(decades)
        # CLEAR is the factor 2 of a clear violation.  A search may stop well above it.
        enough = 5 * CLEAR * self.refuting_ratio
        log_points = list(self._extrapolate(decades))
        if decades <= LAST_SEARCHED or not log_points:
            log_points += find_peaks(evaluator, SEARCH, f"{self.seed} {decades}", enough)
        if decades <= LAST_SCANNED:
            # The hardest steepness falls with N.  Scan it down to about 1/N^2, in half decades.
            flatter = ({STEEPNESS: -halves / 2} for halves in range(round(4 * decades) + 2))
            log_points += [evaluator.space.moved(evaluator.space.origin, move, in_box=False) for move in flatter]
        if not log_points:
            return None

        best = max(log_points, key=self._ratio_at)
        if decades <= LAST_TUNED:
            effort = TUNING._replace(climb=TUNING.climb * (1 + 10**decades / STEPS_A_UNIT / 2))  # long runs count more
            best = maximise(evaluator, best, lambda result: result.ratio, effort, enough, in_box=False)
        return best if self._ratio_at(best) else None

    def _extrapolate(self, decades: float) -> Iterator[LogPoint]:
        """Yield guesses for the hardest problem at a larger N, from those of the last horizons.

        A parameter that has followed N**a goes on like that, with a rounded power.  The last guess changes only N.
        """
        if not self.horizons:
            return
        space, last = self.evaluator.space, self.horizons[-1].log_point
        for before, _ in reversed(self.horizons[-3:-1]):
            powers = {name: (last[name] - before[name]) / (last["N"] - before["N"]) for name in space.names}
            for parts in _roundings_of_powers(decades):
                moves = {name: round(parts * power) / parts * (decades - last["N"]) for name, power in powers.items()}
                yield space.moved(last, {name: last[name] + move for name, move in moves.items()}, in_box=False)
                if decades > LAST_TUNED + 1:  # such a run is affordable only once
                    return
        yield space.moved(last, {"N": decades}, in_box=False)

    def _refute_at_last_horizon(self) -> Refutation | None:
        """Refute the claim by the longest run.  An unknown constant must also grow, with N or with other parameters."""
        log_point, result = self.horizons[-1]
        path = self.path
        if self.is_order and self.log_n <= LAST_SEARCHED and result.ratio > math.sqrt(SUSPECT):
            # Short runs are cheap, so the growth with other parameters is tried too.
            path = follow_path(self.evaluator, log_point, 5 * CLEAR * self.refuting_ratio, SEARCH)
        if path.ratio <= VIOLATED * self.refuting_ratio or (self.is_order and not path.grows):
            return None
        if self.is_order and self.log_n > LAST_SEARCHED and self._may_level_off:
            return None
        if refutation := self._confirm(path, self.refuting_ratio):
            return refutation

        # The full check has confirmed nothing, so these estimates must not count.
        self.evaluator.forget_above(VIOLATED * self.refuting_ratio)
        self.horizons = [peak for peak in self.horizons if peak.result.ratio <= VIOLATED * self.refuting_ratio]
        return None

    def _refute_by_steady_growth(self) -> Refutation | None:
        """Refute an order whose constant has grown steadily, and exceeds ``SUSPECT`` in a very long run.

        Step by step, a constant that grows like a root of N cannot reach ``TOO_LARGE``.
        """
        if not self.keeps_growing:
            return None
        gains = self._gains
        # How much longer must a run be for the constant to pass SUSPECT at this pace?
        decades = next((one for one in EXTRA_DECADES if self.path.ratio * gains[-1] ** one > OVERSHOOT * SUSPECT), None)
        if min(gains) < STEADY_GROWTH or decades is None or self._may_level_off:
            return None
        if self.path.ratio <= VIOLATED * SUSPECT and not self._keeps_its_pace(decades):
            return None
        result = self.horizons[-1].result
        is_enough = result.ratio > VIOLATED * SUSPECT and result.single_run().point["N"] >= LONG_RUN
        return self._confirm(self.path, SUSPECT) if is_enough else None

    def _keeps_its_pace(self, decades: float) -> bool:
        """Add a last horizon, so many decades higher.  Return whether the constant has grown as predicted."""
        least = self.path.ratio * self._gains[-1] ** (STEADY_FRACTION * decades)
        return self._add_horizon(self.horizons[-1].log_point["N"] + decades) and self.path.ratio >= least

    def _confirm(self, path: Path, constant: float) -> Refutation | None:
        """Give the run at the end of the path to the full check, and before it a simpler one if runs are short."""
        evaluator = self.evaluator
        # A simpler witness may give up a fifth of the excess, or all of it beyond a clear violation.
        least = constant * min(CLEAR, 1 + 0.8 * (path.ratio / constant - 1))
        single_runs = [path.results[-1].single_run(least if constant == self.refuting_ratio else math.inf)]
        if self.log_n <= LAST_SEARCHED:
            single_runs.insert(0, evaluator.evaluate(shrink(evaluator, path.log_points[-1], least)).single_run(least))
        constants = dict.fromkeys(evaluator.claim.unknown_constants, constant)
        for single_run in single_runs:
            try:
                check = check_plane(evaluator.claim, constants | evaluator.family.where(single_run.point))
            except NotApplicable, Broken, Unsupported, UsageError:
                continue
            if outcome(check) is Verdict.REFUTED:
                return Refutation(check, path)
        return None


def _roundings_of_powers(decades: float) -> tuple[int, ...]:
    """Return the denominators to which measured powers of N are rounded.  Rates mostly have halves and thirds.

    Where runs are too long for a local search, a fine one lets a slow drift such as 1/log(N) go on too.
    """
    if decades <= LAST_TUNED:
        return (6, 2)
    return (6, 2, FINE_DENOMINATOR) if decades <= LAST_TUNED + 1 else (FINE_DENOMINATOR,)


def find_refutations(sweeps: list[HorizonSweep]) -> Iterator[tuple[HorizonSweep, Refutation]]:
    """Extend all sweeps, and yield their refutations.

    Short runs of all families come first.  The longest ones go to the families with the highest ratios.
    """
    for last_log_n in (2, LAST_TUNED, LAST_LOG_N):
        for sweep in sorted(sweeps, key=lambda one: -one.path.ratio if one.horizons else 0):
            is_spent = sum(one.evaluator.work for one in sweeps if one.log_n > LAST_TUNED) > MOST_WORK
            if not is_spent and (refutation := sweep.extend_to(last_log_n)):
                yield sweep, refutation
