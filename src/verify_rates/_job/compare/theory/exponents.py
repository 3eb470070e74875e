"""How the steps of tuned runs grow with one quantity, such as H or the noise, beside the steps that a bound promises.

A ``Probe`` names the quantity and two values a < b of it.  Its exponent is ``log(steps(b)/steps(a))/log(b/a)``.  For
example, steps that are proportional to the delay have the exponent 1 in tau.

The runs use our own hard function, which is the same for all data and has one difficulty at a time.  They are tuned: at
the bound's own short step every run needs about 1/gamma steps, so it would copy the exponents of any bound.  The bound
is evaluated twice: near, at these two values, and far out, where its order shows.

An exponent from two values contradicts no bound.  It describes the gap to the runs, and has no part in the verdict.
"""

import math
from collections.abc import Iterator, Mapping
from typing import NamedTuple

import numpy as np

from verify_rates._job.compare.answer.result import Exponent, Growth
from verify_rates._job.compare.theory.bound_tester import BoundTester
from verify_rates._job.compare.theory.hard_tasks import make_hard_task
from verify_rates._job.pricing.settings import Settings
from verify_rates._job.tuning.question.error_measures import MEASURES
from verify_rates._job.tuning.question.task import Task
from verify_rates._job.tuning.runs.curves import round_up_to_rounds
from verify_rates._job.tuning.runs.runner import MAX_STEPS, Convergence, Runner
from verify_rates._job.tuning.runs.step_size_search import StepSizeSearch, guess_start
from verify_rates._support.progress import doing

SLACK = 0.25  # by which two exponents may differ; in theorems they differ by 1/2 or more
FAR_FACTOR = 64  # on a parameter, to take the bound far out
FAR_NOISE_FACTOR = 1e4  # the same for noise and heterogeneity
TARGETS = {True: 1e-3, False: 0.1}  # with and without strong convexity
# The values that a probe leaves alone: no noise, equal workers and no compression.
EASY_CASE = {"n": 4, "d": 30, "mu": 1 / 8, "noise": 0.0, "heterogeneity": 0.0, "delta": 1.0, "H": 1, "tau": 1}


class Probe(NamedTuple):
    """Two hard problems that differ in one value.

    Attributes
    ----------
    symbol : the quantity as the answer names it, such as "1/delta".
    varies, ends : the name of the value, and its two sizes.  The quantity grows from the first to the second.
    base : further values that differ from ``EASY_CASE``.
    far : factors that take both problems far out, where the bound's leading term shows.  H = 8 and 128, for example,
        become 512 and 8192.  Only the formula is evaluated there.
    obstacle : what else makes the function hard, if two probes vary the same quantity; "zeta2" is the heterogeneity.
    """

    symbol: str
    varies: str
    ends: tuple[float, float]
    base: Mapping[str, float]
    far: Mapping[str, float]
    obstacle: str = ""

    def values_at_ends(self, convex: bool) -> list[dict[str, float]]:
        return [{**EASY_CASE, "target": TARGETS[convex], **self.base, self.varies: end} for end in self.ends]

    def exponent(self, first: float | np.ndarray, second: float | np.ndarray) -> np.ndarray:
        """Return the exponent, from the steps at the two ends."""
        return np.log(np.divide(second, first)) / abs(math.log(self.ends[1] / self.ends[0]))


_FAR_ZETA2 = {"heterogeneity": FAR_NOISE_FACTOR}
PROBES = (
    Probe("tau", "tau", (4, 64), {}, {"tau": FAR_FACTOR}),
    Probe("H", "H", (8, 128), {"heterogeneity": 300}, {"H": FAR_FACTOR, **_FAR_ZETA2}),
    Probe("1/delta", "delta", (12 / 60, 1 / 60), {"d": 60}, {"delta": 1 / FAR_FACTOR}),
    Probe(
        "1/delta", "delta", (8 / 30, 1 / 30), {"heterogeneity": 1000}, {"delta": 1 / FAR_FACTOR, **_FAR_ZETA2}, "zeta2"
    ),
    Probe("zeta2", "heterogeneity", (500, 16_000), {"H": 4, "delta": 0.5}, _FAR_ZETA2),
    Probe("sigma2", "noise", (20, 240), {"n": 2}, {"noise": FAR_NOISE_FACTOR}),
    Probe("n", "n", (2, 20), {"noise": 240}, {"noise": FAR_NOISE_FACTOR}),  # more workers help only against noise
    Probe("L/mu", "mu", (1 / 8, 1 / 128), {}, {"mu": 1 / FAR_FACTOR}),
    Probe("1/eps", "target", (0.03, 0.003), {}, {"target": 1 / FAR_FACTOR}),
)
WITH_EQUAL_WORKERS = {"H": Probe("H", "H", (8, 128), {}, {"H": FAR_FACTOR})}  # for a bound that allows no others


def measure_exponents(tester: BoundTester, convex: bool, drifts: bool) -> Iterator[Exponent]:
    """Yield the exponent in each quantity that bears on the method.  ``drifts`` adds the heterogeneity.

    ``tester`` has the bound's formula and makes the runs.  The exponents form a table in the details of a comparison.
    """
    assert tester.formula is not None
    applies = {name: name in tester.formula.settings for name in ("tau", "H", "delta")}
    applies["delta"] &= bool(tester.runner.messages and tester.runner.messages.is_tuned)
    applies |= {"heterogeneity": drifts, "mu": convex, "target": not convex}
    for probe in PROBES:
        if applies.get(probe.varies, True):
            doing(f"{tester.runner.method.name}: tuned runs on the hard function, against {probe.symbol}")
            found = _ProbeMeasurement(tester, probe, convex).exponent()
            bound_says_nothing = found.growth is Growth.SILENT
            if bound_says_nothing and probe.symbol in WITH_EQUAL_WORKERS:
                found = _ProbeMeasurement(tester, WITH_EQUAL_WORKERS[probe.symbol], convex).exponent()
            yield found


def run_at_best_step_size(runner: Runner, task: Task, settings: Settings, eps: float) -> Convergence:
    """Tune the step size without a prediction, and return what fresh seeds measure at it."""
    runs = StepSizeSearch(runner, task, settings, eps)
    return runs.confirm(runs.search(guess_start(runner, task, settings), MAX_STEPS)).convergence


class _HardCase(NamedTuple):
    task: Task
    settings: Settings
    eps: float


class _ProbeMeasurement:
    """Measures the exponent of one probe, in the bound and in tuned runs."""

    def __init__(self, tester: BoundTester, probe: Probe, convex: bool) -> None:
        assert tester.formula is not None
        self.tester = tester
        self.formula = tester.formula
        self.probe = probe
        self.convex = convex
        self.ends = probe.values_at_ends(convex)
        self.cases = [self._make_case(values) for values in self.ends]

    def exponent(self) -> Exponent:
        """Return the bound's two exponents beside that of the runs.  Where the bound says nothing, no run is made."""
        probe = self.probe
        near = self._exponent_of_bound(self.ends)
        far = self._exponent_of_bound([_scale(values, probe.far) for values in self.ends])
        if math.isnan(near) or math.isnan(far):
            return Exponent(probe.symbol, probe.obstacle, far, near, math.nan, math.nan, math.nan, Growth.SILENT)
        return self._judge_growth(near, far, *self._exponent_of_runs())

    def _exponent_of_runs(self) -> tuple[float, float, float]:
        """Return the exponent of tuned runs, with its 95 % interval; NaN if they do not reach the accuracy."""
        first, second = (run_at_best_step_size(self.tester.runner, *case) for case in self.cases)
        if math.isinf(first.steps) or math.isinf(second.steps):
            return math.nan, math.nan, math.nan
        draws = (np.array([round_up_to_rounds(one, run.period) for one in run.draws]) for run in (first, second))
        low, high = np.percentile(self.probe.exponent(*draws), [2.5, 97.5])
        return float(self.probe.exponent(first.steps, second.steps)), float(low), float(high)

    def _make_case(self, values: Mapping[str, float]) -> _HardCase:
        """Build the hard problem with these values, and choose its settings and its accuracy."""
        sizes = {name: values[name] for name in ("mu", "noise", "heterogeneity")}
        task = make_hard_task(self.convex, values["target"], n=int(values["n"]), d=int(values["d"]), **sizes)
        chosen = {name: self.tester.constants.get(name, values[name]) for name in self.formula.settings}
        settings = self.tester.complete(task.values, chosen)
        # With convexity, the accuracy is a fraction of the flat coordinates' error, so that it keeps pace with mu.
        # They have the curvature mu.  D is their squared distance, F0 their gap and G0 their squared gradient.
        errors_of_flat_part = {"D": 1.0, "F0": values["mu"] / 2, "G0": values["mu"] ** 2}
        first = MEASURES[self.tester.runner.measure_name].first_symbol
        return _HardCase(task, settings, task.target * (errors_of_flat_part if self.convex else task.values)[first])

    def _steps_of_bound(self, values: Mapping[str, float]) -> float:
        # A problem with very many workers is large, so only the formula gets the real n.
        task, settings, eps = self._make_case({**values, "n": EASY_CASE["n"]})
        return self.tester.promise(task.values | {"n": values["n"]}, settings, eps).steps

    def _exponent_of_bound(self, ends: list[dict[str, float]]) -> float:
        steps = [self._steps_of_bound(values) for values in ends]
        return float(self.probe.exponent(*steps)) if max(steps) < math.inf else math.nan

    def _judge_growth(self, near: float, far: float, measured: float, low: float, high: float) -> Exponent:
        """Compare the measured exponent with the bound's two."""
        # A bound that is flat at first and steep further out is not wrong, so all between its exponents agrees.
        lowest, highest = min(near, far) - SLACK, max(near, far) + SLACK
        if math.isnan(measured):
            growth = Growth.UNREACHED
        elif lowest <= measured <= highest:
            growth = Growth.AGREES
        elif low > highest:
            growth = Growth.STEEPER
        else:
            growth = Growth.FLATTER if high < lowest else Growth.UNCLEAR
        return Exponent(self.probe.symbol, self.probe.obstacle, far, near, measured, low, high, growth)


def _scale(values: Mapping[str, float], factors: Mapping[str, float]) -> dict[str, float]:
    return {name: value * factors.get(name, 1) for name, value in values.items()}
