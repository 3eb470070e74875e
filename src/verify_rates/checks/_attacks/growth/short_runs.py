"""What stays open if the coefficients of a step depend on t, so that only short runs have exact expectations.

Runs in the plane are long, but they have equal workers and exact messages, and need a step that takes an array of
times.  ``ShortRuns`` collects the problem families that those do not continue.  It names what was left out, and says
whether the constant that runs need, their ratio, still grows with N at the longest run.

For example, with the step sizes 1/sqrt(t) and compression, a wrong power of N may show only after more steps than can
be computed.  The report then says that such runs were not tried, or calls the bound inconclusive.  Each evaluator holds
the runs on one family of test problems.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

from verify_rates._support.lists import join_with_and
from verify_rates.checks._attacks.faces.face import Shape
from verify_rates.checks._attacks.growth.climb import USUAL, maximise
from verify_rates.checks._attacks.growth.coverage import Ranges
from verify_rates.checks._attacks.growth.evaluator import Evaluator
from verify_rates.checks._attacks.growth.paths import POWER_AT_RANGE_END
from verify_rates.checks._attacks.growth.plane import PlaneEvaluator

BEYOND = "exact expectations beyond"
SHORTER = 3.0  # a run is compared with the hardest one that is so many times as short


class Doubt(NamedTuple):
    ratio: float
    reason: str
    direction: Ranges


def _longest_run(evaluator: Evaluator) -> int:
    return max((result.steps[-1] for result in evaluator.results.values() if result.ratio), default=0)


class ShortRuns:
    """The gap between the short exact runs and the long ones in the plane.

    Attributes
    ----------
    steps : the length of the longest exact run.
    long : the evaluators in the plane that went further.
    left_out : for each evaluator with short runs only, what the long runs lack of it.
    """

    def __init__(self, evaluators: Sequence[Evaluator]) -> None:
        short = [evaluator for evaluator in evaluators if evaluator.lacks_long_runs and _longest_run(evaluator)]
        self.steps = max(map(_longest_run, short), default=0)
        self.long = [
            evaluator
            for evaluator in evaluators
            if isinstance(evaluator, PlaneEvaluator) and _longest_run(evaluator) > self.steps
        ]
        self.left_out = {evaluator: gaps for evaluator in short if (gaps := self._gaps(evaluator)) or not self.long}

    def _gaps(self, evaluator: Evaluator) -> list[str]:
        """Return what this family has and the long runs lack."""
        is_left_out = {
            "noise": "sigma2" in evaluator.sources and not any("sigma2" in one.sources for one in self.long),
            "unequal workers": "zeta2_star" in evaluator.sources or evaluator.family.shape is not Shape.COMMON,
            "compression": bool(evaluator.claim.setting.compressor),
        }
        return [name for name in is_left_out if is_left_out[name]]

    @property
    def not_tried(self) -> list[str]:
        if not self.left_out:
            return []
        names = dict.fromkeys(name for gaps in self.left_out.values() for name in gaps)
        return [f"{BEYOND} {self.steps:,} steps" + (f" with {join_with_and(names)}" if self.long else "")]

    def doubt(self, least: float) -> Doubt | None:
        """Return a doubt if the largest constant is at least ``least``, and grows like a power of N to the end."""
        runs = [
            (evaluator, result) for evaluator in self.left_out for result in evaluator.results.values() if result.ratio
        ]
        if not runs:
            return None
        evaluator, last = max(runs, key=lambda run: run[1].ratio)
        space, steps = evaluator.space, last.steps[-1]
        is_among_longest = SHORTER * steps >= self.steps
        if last.ratio < least or not is_among_longest or "N" not in space.names or "N" in evaluator.claim.domain:
            return None

        # The hardest problem changes with N, so the shorter run gets a search of its own, at a fixed N.
        peak = space.log_point_of(last.point)
        space.idle.add("N")
        start = space.moved(peak, {"N": peak["N"] - math.log10(SHORTER)}, in_box=False)
        first = evaluator.evaluate(maximise(evaluator, start, lambda result: result.ratio, USUAL, math.inf))
        if not last.ratio > SHORTER**POWER_AT_RANGE_END * first.ratio > 0:
            return None
        sizes = f"from {first.ratio:.3g} to {last.ratio:.3g} as N goes from {first.steps[-1]} to {steps}"
        reason = f"the constant that runs need grows {sizes}; but the search has reached its limit for N"
        return Doubt(last.ratio, reason, {"N": (first.steps[-1], steps)})
