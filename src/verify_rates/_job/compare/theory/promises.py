"""What a bound promises at one step size, and runs that are held against it.

A ``Promise`` says that the expected error is at most eps after so many steps.  ``run_at_promised_step`` counts the
steps that a few seeds need at that step size.  These may be late by chance, so ``measure_excess`` decides with 32 new
seeds.  It caps each error at 10 eps, and asks a one-sided t-test at the level 1e-6 whether the mean lies above eps.
Without randomness, one run decides.

The verdict on a bound rests on this test where no search for counterexamples applies.  ``runner`` simulates the method,
``task`` is the problem, and ``settings`` are the values beside the step size, such as H and delta.
"""

import math
from collections.abc import Mapping
from typing import NamedTuple

import numpy as np
from scipy import special

from verify_rates._job.pricing.settings import Choice, Settings
from verify_rates._job.tuning.question.task import Task
from verify_rates._job.tuning.runs.runner import FRESH_SEED_OFFSET, MAX_STEPS, Run, Runner

SIGNIFICANCE = 1e-6  # of the test whether runs lie above a bound
TEST_SEEDS = 32  # of that test
CAP = 10  # multiple of the bound at which a run is cut for that test; this can only lower the mean
ROUNDING = 1e-6  # of a run without randomness


class Promise(NamedTuple):
    """A bound says that this step size reaches the accuracy within so many steps."""

    gamma: float
    steps: float
    is_unchecked: bool = False  # it is a rate that no certificate can state
    floor: float = math.nan  # the error at which a rate levels off, if that lies above the accuracy
    knows_sparsifier: bool = False  # it assumes rand-k or top-k, and not only their delta
    form: tuple[str, str] | None = None  # the measure and the take that it bounds, unless they are the runner's
    values: Mapping[str, float] | None = None  # other hyper-parameters that its search has chosen


def run_at_promised_step(runner: Runner, task: Task, settings: Settings, eps: float, promise: Promise) -> float:
    """Return the steps that a few seeds need at the promised step size.

    They are inf if the promised steps do not suffice, and NaN if the run would be too long.
    """
    # Runs mostly need far fewer steps than promised.  So begin with those of gradient descent, and triple them.
    steps_of_gd = task.gradient_descent_steps(promise.gamma, eps)
    steps_in_transit = runner.lag(settings)  # until a gradient has reached every worker
    horizon = min(steps_of_gd + steps_in_transit, promise.steps)
    if horizon > MAX_STEPS:
        return math.nan
    while True:
        run = runner.run_to_accuracy(task, settings, promise.gamma, eps, horizon, fresh=False)
        if run.steps < math.inf or run.diverged or horizon >= promise.steps:
            return run.steps
        if horizon >= MAX_STEPS:
            return math.nan
        horizon = min(3 * horizon, promise.steps)


def measure_excess(runner: Runner, task: Task, settings: Settings, eps: float, promise: Promise) -> float:
    """Return the error after the promised steps over eps, if fresh seeds show that this is above 1; else 0."""

    def run_test() -> list[float]:
        steps = int(min(promise.steps, MAX_STEPS))
        seeds = TEST_SEEDS if runner.is_random(task, settings) else 1
        # `take` says which iterates the bound is about.  A mean or a minimum needs the errors along the run.
        every = steps if runner.take in ("last", "average_iterate") else runner.error_spacing(settings)
        run = Run(Choice(settings), promise.gamma, steps, every, seeds, runner.seed + FRESH_SEED_OFFSET)
        curve = runner.error_curve(task, run, eps, runner.new_record(task, run))
        if steps < promise.steps and not curve.diverged:  # a run that was cut short contradicts nothing
            return [0.0]
        index = curve.errors.mean(axis=0).argmin() if runner.take == "best" else -1
        multiples = curve.errors[:, index] / eps
        return [multiples.mean() if _is_above_one(multiples) else 0.0]

    return runner.cache.get(runner.cache_key("excess", task, settings, eps, promise), run_test)[0]


def _is_above_one(samples: np.ndarray) -> bool:
    """Return whether a one-sided t-test shows that the mean of the capped samples is above 1."""
    capped = np.minimum(samples, CAP)
    count = len(capped)
    margin = -special.stdtrit(count - 1, SIGNIFICANCE) * capped.std(ddof=1) / math.sqrt(count) if count > 1 else 0.0
    return bool(capped.mean() - margin > 1 + ROUNDING)
