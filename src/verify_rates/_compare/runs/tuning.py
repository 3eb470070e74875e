"""The constant step size at which runs reach an accuracy soonest.

``searched`` moves through the step sizes ``gamma * 2**place`` while the runs improve, at one length of the runs (the
*horizon*).  Of two runs that fail, the better one has the lower *level*, its last error as a share of the first.  If
the best one fails too, the horizon grows fourfold, until the runs arrive or an ``Ending`` says why they do not.

The search has few seeds, and favours lucky runs.  So ``confirmed`` measures its result with *fresh* seeds, and tries
shorter step sizes if these need clearly more steps.  No theorem is read, so a wrong one cannot mislead the search.
"""

from __future__ import annotations

import math
from enum import StrEnum
from typing import NamedTuple

from verify_rates._compare.question.settings import Settings
from verify_rates._compare.question.task import Task
from verify_rates._compare.runs.runner import LONG_RUN, MOST_STEPS, Arrival, Runner
from verify_rates._support.climb import climbed

FIRST_LAGS = 100  # the first length of the runs if nothing is known, in the steps that a gradient is under way
LONGEST_FIRST = 3200  # of that length, in steps, unless a gradient is under way for longer
LONGER = 4  # factor between two lengths
GAIN = 0.97  # another step size is better if it has less than this share of the steps, or of the error
MOST_HALVINGS = 24  # of the step size, in either direction
LEAPS = (2, 4, 6, 8)  # halvings of the step size, which are tried before runs are given up
PLATEAU = 1.5  # a shorter step with this many times the error is too short, so no shorter one is tried
STALLED = 0.8  # longer runs have not helped if they keep this share of the error
SETTLED = 10  # times the steps of exact gradient descent; after them, slowness no longer explains an error
LEAST_PATIENCE = {True: 80_000, False: 20_000}  # steps before stalled runs are given up, with and without convexity
UNMOVED = 0.5  # share of the first error; a run above it says nothing about the best step size
SHORT_RUN = 500  # steps; a longer run is too noisy and too costly for the fine strides
FINE_STRIDES = (1 / 4, 1 / 8)  # of the binary logarithm of the step size
RETREATS = (0, 1 / 8, 1 / 4, 1 / 2, 1, 2, 4)  # halvings of a step size that diverges late; each is twice the last
LUCKY = 1.25  # if fresh seeds need this many times the steps of the search, shorter step sizes are measured too
GENTLER = (2, 4, 8, 16)  # if none of these arrives, the step size shrinks and the run grows by these factors
PATIENCE = 3  # times the expected steps that fresh seeds get


class Ending(StrEnum):
    """How a search has ended.  Only divergence and a floor mean that the accuracy is never reached."""

    REACHED = "reached"
    CUT = "cut"
    STALLS = "stalls"  # longer runs have not helped, but the error may still fall much later
    FLOOR = "floor"
    DIVERGES = "diverges"


class Start(NamedTuple):
    """Where a search begins.  ``is_close``: the step size is probably within a factor of 2 of the best."""

    gamma: float
    steps: float
    is_close: bool


class Tuned(NamedTuple):
    """The best step size and its run, which was given ``horizon`` steps."""

    gamma: float
    arrival: Arrival
    horizon: float
    ending: Ending


def blind_start(runner: Runner, task: Task, settings: Settings) -> Start:
    """For a search without a prediction.  Long steps fail quickly, so it comes from above."""
    lag = runner.lag(settings)
    gamma = runner.unit_step(task, settings) * runner.period(settings) / lag
    return Start(gamma, min(FIRST_LAGS * lag, max(LONGEST_FIRST, 2 * lag)), is_close=False)


def searched(runner: Runner, task: Task, settings: Settings, eps: float, start: Start, most: float) -> Tuned:
    """The best step size to a factor of sqrt(2), among runs of at most ``most`` steps."""
    most = min(most, MOST_STEPS)
    gamma = start.gamma
    horizon = min(most, 2 * start.steps)
    levels: list[float] = []
    while True:
        climb = _Climb(runner, task, settings, eps, gamma, horizon)
        best, run = climb.best(is_close=start.is_close and not levels)
        if math.isinf(run.steps) and _has_stalled([*levels, run.level]):
            best, run = climb.below_a_plateau(best)
        levels.append(run.level)
        if run.steps < math.inf or run.diverged:
            return Tuned(best, run, horizon, Ending.DIVERGES if run.diverged else Ending.REACHED)
        has_stalled = _has_stalled(levels)
        if has_stalled and task.convex and _has_settled(runner, task, settings, eps, best, horizon):
            return Tuned(best, run, horizon, Ending.FLOOR)
        is_hopeless = _gains_nothing(levels) if task.convex else has_stalled
        if is_hopeless and horizon >= LEAST_PATIENCE[task.convex]:
            return Tuned(best, run, horizon, Ending.STALLS)
        if horizon >= most:
            return Tuned(best, run, horizon, Ending.CUT)
        gamma = best if run.level < UNMOVED else start.gamma
        horizon = min(most, LONGER * horizon)


def confirmed(runner: Runner, task: Task, settings: Settings, eps: float, found: Tuned) -> Tuned:
    """What fresh seeds measure at the step size that a search has found, or just below it."""
    has_arrived = found.ending is Ending.REACHED
    if has_arrived and (found.arrival.steps <= SHORT_RUN or not runner.is_random(task, settings)):
        found = _refined(runner, task, settings, eps, found)
    shortened = 1.0 if found.arrival.diverged else 2 ** _halvings_to_stable(runner, task, settings, eps, found)
    if not has_arrived:
        return found._replace(gamma=found.gamma / shortened)
    return at_or_below(runner, task, settings, eps, found.gamma / shortened, shortened * found.arrival.steps)


def measured(runner: Runner, task: Task, settings: Settings, eps: float, gamma: float, expected: float) -> Tuned:
    """What fresh seeds measure at this step size.  They are given up long after the ``expected`` steps."""
    horizon = min(PATIENCE * expected, MOST_STEPS)
    arrival = runner.arrival(task, settings, gamma, eps, horizon, fresh=True)
    return Tuned(gamma, arrival, horizon, Ending.REACHED if arrival.steps < math.inf else Ending.CUT)


def at_or_below(runner: Runner, task: Task, settings: Settings, eps: float, gamma: float, expected: float) -> Tuned:
    """The same, but shorter step sizes are measured too if the expected steps were due to luck."""
    runs = []
    for half in range(4):
        runs.append(measured(runner, task, settings, eps, gamma * 2 ** (-half / 2), expected))
        fewest = min(run.arrival.steps for run in runs)
        if fewest <= LUCKY * expected or fewest < runs[-1].arrival.steps:
            break
    best = min(runs, key=lambda run: (run.arrival.steps, run.arrival.level))
    for factor in GENTLER:
        if best.ending is Ending.REACHED or best.horizon >= MOST_STEPS:
            return best
        best = measured(runner, task, settings, eps, gamma / factor, factor * expected)
    return best._replace(ending=Ending.DIVERGES) if best.arrival.diverged else best


def _refined(runner: Runner, task: Task, settings: Settings, eps: float, found: Tuned) -> Tuned:
    """With little noise, the best step size lies just below those that diverge.  A coarse grid would miss it."""
    climb = _Climb(runner, task, settings, eps, found.gamma, found.horizon)
    climb.runs[0] = found.arrival
    place = climbed(climb.is_better, 0, FINE_STRIDES, (-1, 1))
    return found._replace(gamma=found.gamma * 2**place, arrival=climb.runs[place])


def _halvings_to_stable(runner: Runner, task: Task, settings: Settings, eps: float, found: Tuned) -> float:
    """How far the longest stable step size lies below the one found; 0 if none is near.

    A search has short runs, and these may reach the accuracy before they diverge.
    """

    def is_stable(halvings: float) -> bool:
        factor = 2**halvings
        return not runner.diverges_later(task, settings, found.gamma / factor, eps, factor * found.arrival.steps)

    stable = next(filter(is_stable, RETREATS), 0.0)
    unstable = stable / 2
    while stable - unstable > min(FINE_STRIDES):
        middle = (stable + unstable) / 2
        stable, unstable = (middle, unstable) if is_stable(middle) else (stable, middle)
    return stable


def _has_stalled(levels: list[float]) -> bool:
    return _gains_nothing(levels) or (len(levels) > 2 and levels[-1] > STALLED * levels[-3])


def _gains_nothing(levels: list[float]) -> bool:
    """Of the errors of ever longer runs: they have fallen, but the last length has not lowered them."""
    return len(levels) > 1 and GAIN * levels[-2] < levels[-1] < UNMOVED


def _has_settled(runner: Runner, task: Task, settings: Settings, eps: float, gamma: float, horizon: float) -> bool:
    as_gradient_step = gamma / runner.unit_step(task, settings) / task.values.get("L", 1.0)
    return horizon >= SETTLED * task.settling_steps(as_gradient_step, eps)


class _Climb:
    """A local search over the step sizes ``gamma * 2**place``, with runs of one length."""

    def __init__(
        self, runner: Runner, task: Task, settings: Settings, eps: float, gamma: float, horizon: float
    ) -> None:
        self.runner = runner
        self.task = task
        self.settings = settings
        self.eps = eps
        self.gamma = gamma
        self.horizon = horizon
        self.runs: dict[float, Arrival] = {}

    def below_a_plateau(self, gamma: float) -> tuple[float, Arrival]:
        """A clipped step does not diverge if it is far too long.  Its error is then alike over many step sizes."""
        start = round(2 * math.log2(gamma / self.gamma)) / 2
        known = self._run(start)
        for place in (start - leap for leap in LEAPS):
            run = self._run(place)
            if run.steps < math.inf or run.level < STALLED * known.level:
                return self.best(is_close=False, place=place)
            has_risen = run.level > 1  # so this step is unstable, although a longer one is not
            if run.level > PLATEAU * known.level and not has_risen:
                break
        return gamma, known

    def best(self, is_close: bool, place: float = 0.0) -> tuple[float, Arrival]:
        """The step size and its run.  Long runs that fail are not worth the finer stride."""
        while self._run(place).diverged and place > -MOST_HALVINGS:
            place -= 1
        for stride in (0.5,) if is_close else (1, 0.5):
            if stride < 1 and not is_close and self.horizon > LONG_RUN and math.isinf(self._run(place).steps):
                break
            place = climbed(self.is_better, place, [stride], (-MOST_HALVINGS, MOST_HALVINGS))
        return self.gamma * 2**place, self._run(place)

    def is_better(self, place: float, other: float) -> bool:
        known = self._run(other)
        if known.steps <= self.runner.period(self.settings):  # no run is shorter
            return False
        run = self._run(place)
        if min(run.steps, known.steps) < math.inf:
            return run.crossing < GAIN * known.crossing
        return run.level < GAIN * known.level

    def _run(self, place: float) -> Arrival:
        """A run that is slower than the best one so far is given up."""
        if place not in self.runs:
            horizon = min([self.horizon, *(run.steps for run in self.runs.values())])
            gamma = self.gamma * 2**place
            self.runs[place] = self.runner.arrival(self.task, self.settings, gamma, self.eps, horizon, fresh=False)
        return self.runs[place]
