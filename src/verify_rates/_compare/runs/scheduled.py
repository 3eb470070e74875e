"""The shortest schedule that ends at the accuracy, and its best step size.

A *schedule* raises the step size to gamma and then lowers it to 0.  Such a run is accurate only at its end, so it is
never cut short.  The whole schedule is stretched until a shorter and a longer one lie on both sides of the accuracy.
The steps are interpolated between these two, in the logarithm of the length.

``searched`` doubles or halves the length, and tunes gamma at each with few seeds.  ``confirmed`` refines gamma, and
measures the steps with *fresh* seeds, which had no part in the search.  The *level* is an error as a share of the
first.
"""

from __future__ import annotations

import math
from dataclasses import dataclass

import numpy as np

from verify_rates._compare.question.settings import Choice, Settings
from verify_rates._compare.question.task import Task
from verify_rates._compare.runs.curves import drawn_seeds, in_whole_rounds
from verify_rates._compare.runs.runner import DECIMALS, FRESH, MOST_STEPS, Arrival, Run, Runner
from verify_rates._compare.runs.tuning import LUCKY, MOST_HALVINGS, PATIENCE, STALLED, Ending, Start, Tuned
from verify_rates._support.climb import climbed
from verify_rates.theory._quadratic.prediction.curve import DIVERGED

RECORDS = 16  # of a run that measures
CLOSE = 1.5  # ratio of the two lengths that fresh seeds measure
HOPELESS = 20_000  # steps after which an error that has stopped falling is given up
BEYOND = 1  # an estimate may lie outside the two lengths by this multiple of their logarithmic distance
TINY = 1e-300


@dataclass(frozen=True)
class Schedules:
    """The runs of one choice, for all lengths and step sizes."""

    runner: Runner
    task: Task
    settings: Settings

    def whole(self, steps: float) -> int:
        return int(in_whole_rounds(steps, self.runner.period(self.settings)))

    def shorter(self, steps: int, factor: float) -> int:
        """In whole rounds; 0 below one round."""
        period = self.runner.period(self.settings)
        return int(steps / factor) // period * period

    def run(self, gamma: float, steps: int, fresh: bool) -> Run:
        runner = self.runner
        every = self.whole(steps / RECORDS) if fresh or "topology" in runner.options else steps
        seeds = runner.seeds_for(self.task, self.settings, 1, fresh)
        return Run(
            Choice(self.settings), gamma, steps, every, seeds, runner.seed + FRESH * fresh, None, runner.schedule
        )

    def errors(self, gamma: float, steps: int, fresh: bool) -> np.ndarray:
        """The last one of each seed; inf where it diverges."""
        record = self.runner.record(self.task, self.run(gamma, max(steps, 1), fresh))
        last = record.values[:, -1 if steps else 0]
        is_sound = np.abs(last) < DIVERGED * max(abs(record.values[0, 0]), self.task.is_training)
        return np.where(is_sound & (not record.drifts), last, np.inf)

    def error(self, gamma: float, steps: int, fresh: bool = False) -> float:
        return float(self.errors(gamma, steps, fresh).mean())

    def best_step(self, gamma: float, steps: int, stride: float = 1) -> float:
        """The step size with the least final error, near a guess.  A negative stride tries shorter ones first."""
        first = self.runner.first_error(self.task)

        def error(place: float) -> float:
            return self.error(2**place, steps)

        place = round(math.log2(gamma) / stride) * stride
        ends = place - MOST_HALVINGS, place + MOST_HALVINGS
        while error(place) > first and place > ends[0]:
            place -= 1
        return 2 ** climbed(lambda one, other: error(one) < error(other), place, [stride], ends)

    def crossing(self, lengths: tuple[int, int], errors: tuple[float, float], eps: float) -> float:
        """The length at which the error is eps, if it falls evenly with the logarithm of the length."""
        short, long = lengths
        heights = np.array([*errors, eps])
        before, after, wanted = heights if self.task.is_training else np.log(np.maximum(heights, TINY))
        if not (short and math.inf > before > after):
            return long if errors[1] <= eps else self.whole(CLOSE * long)
        place = np.clip((before - wanted) / (before - after), -BEYOND, 1 + BEYOND)
        return self.whole(round(short * (long / short) ** place, DECIMALS))

    def missed(self, gamma: float, steps: int, ending: Ending, fresh: bool = False) -> Tuned:
        level = self.level(self.error(gamma, steps, fresh))
        arrival = Arrival(math.inf, level, ending is Ending.DIVERGES, [], self.run(gamma, steps, fresh))
        return Tuned(gamma, arrival, steps, ending)

    def level(self, error: float) -> float:
        zero = self.runner.zero(self.task)
        return (error - zero) / (self.runner.first_error(self.task) - zero)


def searched(runner: Runner, task: Task, settings: Settings, eps: float, start: Start, most: float) -> Tuned:
    """Double or halve the length, with the step size tuned at each, up to ``most`` steps."""
    runs = Schedules(runner, task, settings)
    longest = runs.whole(min(most, MOST_STEPS))
    short, long = 0, min(longest, runs.whole(start.steps))
    gammas = {0: start.gamma, long: runs.best_step(start.gamma, long)}
    while (error := runs.error(gammas[long], long)) > eps:
        if math.isinf(error):
            return runs.missed(gammas[long], long, Ending.DIVERGES)
        if long >= longest:
            return runs.missed(gammas[long], long, Ending.CUT)
        if long >= HOPELESS and runs.level(error) > STALLED * runs.level(runs.error(gammas[short], short)):
            return runs.missed(gammas[long], long, Ending.STALLS)
        short, long = long, min(2 * long, longest)
        gammas[long] = runs.best_step(gammas[short], long, stride=-1)
    while not short and (half := runs.shorter(long, 2)):
        gammas[half] = runs.best_step(gammas[long], half)
        if runs.error(gammas[half], half) > eps:
            short = half
        else:
            long = half
    errors = runs.error(gammas[short], short), runs.error(gammas[long], long)
    steps = runs.crossing((short, long), errors, eps)
    arrival = Arrival(steps, runs.level(errors[1]), False, [], runs.run(gammas[long], long, fresh=False))
    return Tuned(gammas[long], arrival, long, Ending.REACHED)


def confirmed(runner: Runner, task: Task, settings: Settings, eps: float, found: Tuned) -> Tuned:
    """What fresh seeds measure at the best step size, or just below it."""
    if found.ending is not Ending.REACHED:
        return found
    runs = Schedules(runner, task, settings)
    gamma = runs.best_step(found.gamma, int(found.horizon), stride=0.5)
    return at_or_below(runner, task, settings, eps, gamma, found.arrival.steps)


def at_or_below(runner: Runner, task: Task, settings: Settings, eps: float, gamma: float, expected: float) -> Tuned:
    """What fresh seeds measure at this step size.  If the expected steps were due to luck, they try a shorter one."""
    first = measured(runner, task, settings, eps, gamma, expected)
    if first.arrival.steps <= LUCKY * expected:
        return first
    careful = measured(runner, task, settings, eps, gamma / math.sqrt(2), expected)
    return min(first, careful, key=lambda one: one.arrival.steps)


def expected_in(length: float) -> float:
    """The expected steps for which :func:`measured` begins with a schedule of this length."""
    return (length - 1 / 2) / math.sqrt(CLOSE)


def measured(runner: Runner, task: Task, settings: Settings, eps: float, gamma: float, expected: float) -> Tuned:
    """What fresh seeds measure at this step size.  They are given up long after the ``expected`` steps."""
    runs = Schedules(runner, task, settings)
    long = runs.whole(expected * math.sqrt(CLOSE))
    short = runs.shorter(long, CLOSE)
    while runs.error(gamma, long, fresh=True) > eps:
        if long > PATIENCE * expected or math.isinf(runs.error(gamma, long, fresh=True)):
            return runs.missed(gamma, long, Ending.CUT, fresh=True)
        short, long = long, runs.whole(CLOSE * long)
    while short and runs.error(gamma, short, fresh=True) <= eps:
        short, long = runs.shorter(short, CLOSE), short
    before, after = (runs.errors(gamma, length, fresh=True) for length in (short, long))

    def needed(seeds: np.ndarray | slice) -> float:
        return runs.crossing((short, long), (before[seeds].mean(), after[seeds].mean()), eps)

    draws = [needed(seeds) for seeds in drawn_seeds(len(after))]
    arrival = Arrival(needed(slice(None)), runs.level(after.mean()), False, draws, runs.run(gamma, long, fresh=True))
    return Tuned(gamma, arrival, long, Ending.REACHED)
