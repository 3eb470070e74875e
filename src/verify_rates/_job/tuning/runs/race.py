"""Race the learning rates of expensive runs to an accuracy, with runs that resume.

A plain search repeats its runs at every horizon, and takes each to its end.  Here a learning rate has one run, which
goes on only while it can still reach the target within the horizon, and only while no other can reach it sooner.  The
length is not known beforehand, so the records lie ever further apart.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import cast

import numpy as np

from verify_rates._job.pricing.settings import Settings
from verify_rates._job.tuning.runs.curves import Curve
from verify_rates._job.tuning.runs.runner import DECIMALS, MAX_STEPS, Convergence, Record, Run, Runner
from verify_rates.solvers._engine.arrival import STAYS
from verify_rates.solvers._engine.batch.batches import batch_of
from verify_rates.solvers._engine.batch.layout import Layout
from verify_rates.solvers._engine.batch.records import Batch
from verify_rates.solvers._engine.batched_measures import linear_model, rough_errors
from verify_rates.solvers._engine.costs import saved_by_compiling, seconds_of
from verify_rates.solvers._engine.engine_choice import LEAST_SAVED, with_precision, with_products
from verify_rates.solvers._engine.plan import Plan
from verify_rates.solvers._engine.preparation import make_plan
from verify_rates.solvers._losses import as_error
from verify_rates.solvers._tracing.horizon import within_its_steps
from verify_rates.solvers._user_errors import blamed

SPACING = 0.03  # of the records, as a share of the steps so far; sparser ones favour the noisy curves of long steps
RECORDS_AT_ONCE = 3  # one pass over the test samples measures them together
MOST_ENTRIES = 2**22  # of a state; a race holds about a dozen


def _plan_of(runner: Runner, run: Run) -> Plan:
    hyper, options = runner._arguments_of(run)
    engine, dtype = options.pop("engine", "numba"), options.pop("dtype", None)
    problem = runner.problem_at(run.settings)
    plan = within_its_steps(make_plan)(runner.method, problem, hyper, steps=run.steps, every=run.every, **options)
    with rough_errors():
        return with_products(plan, engine, dtype)


def _can_pause(plan: Plan) -> bool:
    """Whether the job loses little on arrays, and nothing in it is drawn for a fixed number of steps."""
    is_open_ended = len(plan.table) == 1 and not (plan.topology or plan.ages) and plan.delays is None
    if not (plan.products and linear_model(plan) and is_open_ended and not plan.method.shapes):
        return False
    return plan.size <= MOST_ENTRIES and saved_by_compiling(plan, 1, Layout()) <= LEAST_SAVED * seconds_of(plan, 1)


def _growing_records(every: int, period: int) -> np.ndarray:
    steps = [0]
    while steps[-1] < STAYS * STAYS * MAX_STEPS:
        steps.append(steps[-1] + max(every, period * round(SPACING * steps[-1] / period)))
    return np.array(steps)


def _earliest_arrival(curve: Curve) -> float:
    """Return the steps before which the run cannot have reached the target for good."""
    if curve.crossing() < math.inf or curve.diverged:
        return curve.crossing()
    is_open = (curve.errors[0] <= curve.eps) & (STAYS * curve.steps > curve.steps[-1])
    return float(curve.steps[np.argmax(is_open) - 1] if is_open.any() else curve.steps[-1])


@dataclass
class Race:
    """The search's runs of one choice of settings.  ``like`` is a run of the first horizon."""

    runner: Runner
    eps: float
    like: Run
    records: np.ndarray
    _runs: dict[float, Batch] = field(default_factory=dict)  # by log2(gamma)

    @classmethod
    def of(cls, runner: Runner, settings: Settings, eps: float, horizon: float) -> Race | None:
        """Return None unless the runs are expensive, are timed by their last accuracy, and can pause."""
        if not (runner.is_dear and runner.question.goal.is_accuracy):
            return None
        like = runner._plan_run(settings, 1.0, eps, math.ceil(horizon), fresh=False)
        if not (hasattr(runner.question.problem, "_with_tiles") and _can_pause(_plan_of(runner, like))):
            return None
        return cls(runner, eps, like, _growing_records(like.every, runner.steps_per_round(settings)))

    def winner(self, gammas: Sequence[float], horizon: float) -> tuple[int, Curve] | None:
        """Return the place and the curve of the learning rate that first reaches the target, within the horizon."""
        curves = [self._curve(gamma, RECORDS_AT_ONCE) for gamma in gammas]
        while True:
            earliest, place = min((_earliest_arrival(curve), place) for place, curve in enumerate(curves))
            if earliest == curves[place].crossing() <= horizon:
                return place, curves[place]
            if earliest >= horizon:
                return None
            curves[place] = self._curve(gammas[place], len(curves[place].steps) + RECORDS_AT_ONCE)

    def run(self, gamma: float, horizon: float) -> Convergence:
        """Return how this learning rate does within the horizon.  The errors of all that miss it end equally late."""
        found = self.winner([gamma], horizon)
        curve = found[1] if found else self._curve(gamma, 1 + int(np.searchsorted(self.records, horizon)))
        run = self.runner._plan_run(self.like.settings, gamma, self.eps, math.ceil(horizon), fresh=False)
        steps, crossing = curve.steps_to_accuracy(), curve.crossing()
        return Convergence(steps, curve.relative_error, curve.diverged, [], run, crossing, curve.period)

    def _begin(self, gamma: float) -> Batch:
        """Return a run with the race's records, which reach far beyond any horizon."""
        plan, _ = with_precision(_plan_of(self.runner, self.like._replace(gamma=gamma)), "numpy", None)
        plan = replace(plan, steps=int(self.records[-1]), records=self.records)
        return batch_of([plan], [(self.like.seed, 0)], Layout(batches_measures=True), np)

    def _curve(self, gamma: float, count: int) -> Curve:
        """Return the first records of its run, from the cache if possible."""
        runner, place = self.runner, round(math.log2(gamma), DECIMALS)  # two horizons may round one rate differently
        key = ["race", runner._key_of_run(self.like), place]
        values = cast(list[float], runner.cache.find(key) or [])
        if len(values) < count:
            if place not in self._runs:
                self._runs[place] = self._begin(gamma)
            with blamed():
                self._runs[place].advance([0], count)
            values = self._runs[place].trials(0, count)[0].values[:, 0].tolist()
            runner.cache.keep(key, values)
        seconds = runner.price(self.like.settings).of(int(self.records[count - 1]))
        runner.allowance.pay((self.like, place), seconds)
        record = Record(self.records[:count], as_error(runner.measure, np.array([values[:count]])), drifts=False)
        return runner.error_curve(self.like, self.eps, record)
