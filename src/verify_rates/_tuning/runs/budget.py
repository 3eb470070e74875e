"""Tune for the least loss after a budget of steps.

A sweep reports that loss, and a comparison takes it as the target of its race.
Nobody knows the least loss of a model, so the target cannot be a fraction of the first error.  With a budget of 256,
for example, all methods are timed to the loss that the first one has after 256 steps.
"""

from __future__ import annotations

import math
from dataclasses import replace

from verify_rates._pricing.settings import Choice, without_batches
from verify_rates._tuning.question.plan import LINEAR
from verify_rates._tuning.question.task import TargetRun
from verify_rates._tuning.runs.entrant import Entrant
from verify_rates._tuning.runs.joint_search import JointSearch
from verify_rates._tuning.runs.schedule_tuner import Schedules
from verify_rates._tuning.runs.step_size_search import STALLED, guess_start, survey_step_sizes
from verify_rates.errors import UsageError

TRIAL_SECONDS = 0.2  # within this estimate, a trial of a step size gets more than the fewest seeds


def loss_within_budget(entrant: Entrant) -> tuple[float, TargetRun]:
    """Return the loss after the budget's steps, and its run: at the given batch, with a tuned peak step size."""
    assert entrant.plan.budget is not None
    runner = replace(entrant.runner, schedule=LINEAR)
    nearest_to_sgd = entrant.complete(entrant.mildest)  # such as H = 1 without compression
    settings = without_batches(nearest_to_sgd)
    runs = Schedules(runner, entrant.task, settings)
    steps = runs.round_up(entrant.plan.budget)
    gamma = _climb(runs, guess_start(runner, entrant.task, settings).gamma, steps)
    # The search may have had luck, so fresh seeds also try a shorter step size.
    loss, gamma = min((runs.mean_final_error(peak, steps, fresh=True), peak) for peak in (gamma, gamma / 2**0.5))
    if not loss < runner.first_error(entrant.task):
        raise UsageError(
            f"{entrant.entry.label} does not lower the loss in {steps} steps; "
            "put another method first, raise the budget, or name the loss."
        )
    return loss, TargetRun(gamma, steps)


def tune_within_budget(entrant: Entrant, steps: int) -> tuple[Choice, float]:
    """Return the open values and the constant step size with the least loss after exactly so many steps."""
    choice = entrant.mildest | entrant.first_values_at(entrant.mildest)
    affordable = entrant.runner.affordable_seeds(entrant.task, entrant.complete(choice), steps, TRIAL_SECONDS)
    seeds = max(entrant.runner.training_seeds, min(affordable, entrant.runner.seeds))
    runs = Schedules(replace(entrant.runner, training_seeds=seeds), entrant.task, entrant.complete(choice))
    guess = 2.0 ** round(math.log2(guess_start(entrant.runner, entrant.task, runs.settings).gamma))

    def error_at(log_factor: float) -> float:
        return runs.mean_final_error(guess * 2**log_factor, steps)

    log_factor = survey_step_sizes(
        is_better=lambda candidate, other: error_at(candidate) < error_at(other),
        has_learnt=lambda candidate: error_at(candidate) < STALLED * entrant.runner.first_error(entrant.task),
    )
    gamma = _climb(runs, guess * 2**log_factor, steps)
    if math.isinf(runs.mean_final_error(gamma, steps)):
        raise UsageError(f"the runs diverge at every learning rate down to {gamma:.1g}.")
    if not entrant.entry.open_values:
        return choice, gamma
    return JointSearch(entrant, choice, steps, max_work=math.inf).lower_last_error(gamma, steps)


def _climb(runs: Schedules, gamma: float, steps: int) -> float:
    """Tune the step size by factors of 2, and then of sqrt(2)."""
    return runs.tune_gamma(runs.tune_gamma(gamma, steps), steps, stride=0.5)
