"""Tune for the least loss after a budget of steps.

A sweep reports that loss, and a comparison takes it as the target of its race.
Nobody knows the least loss of a model, so the target cannot be a fraction of the first error.  With a budget of 256,
for example, all methods are timed to the loss that the first one has after 256 steps.
"""

from __future__ import annotations

import math
from dataclasses import replace
from functools import partial

from verify_rates._pricing.settings import Choice, without_batches
from verify_rates._tuning.question.plan import LINEAR
from verify_rates._tuning.question.task import TargetRun
from verify_rates._tuning.runs.entrant import Entrant
from verify_rates._tuning.runs.joint_search import JointSearch
from verify_rates._tuning.runs.schedule_tuner import Schedules
from verify_rates._tuning.runs.seed_counts import DEAR_SECONDS
from verify_rates._tuning.runs.step_size_search import BETTER, STALLED, guess_start, survey_step_sizes
from verify_rates.errors import UsageError

RACE = 1 / 8, 1 / 3  # the shares of the budget that dear runs get before the whole
SURVIVORS = 4, 2, 1  # the step sizes that remain after each of these lengths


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
    task, choice = entrant.task, entrant.mildest | entrant.first_values_at(entrant.mildest)
    runner = entrant.runner.fit_to_cost(task, settings := entrant.complete(choice), steps)
    seeds = max(runner.training_seeds, min(runner.affordable_seeds(task, settings, steps, DEAR_SECONDS), runner.seeds))
    runs = Schedules(replace(runner, training_seeds=seeds), task, settings)
    shares = RACE if runner.is_dear else (1, 1)
    short, middle = (min(steps, runs.round_up(share * steps)) for share in shares)

    # Short runs are noisy, and favour other step sizes than long ones.  So they only drop the worse half.
    gammas = _survey(runs, short)
    for length, count in zip((short, middle, steps), SURVIVORS, strict=True):
        gammas = sorted(gammas, key=partial(runs.mean_final_error, steps=length))[:count]
    gamma = runs.tune_gamma(gammas[0], steps) if runner.is_dear else _climb(runs, gammas[0], steps)
    if math.isinf(error := runs.mean_final_error(gamma, steps)):
        raise UsageError(f"the runs diverge at every learning rate down to {gamma:.1g}.")
    if not entrant.entry.open_values:
        return choice, gamma
    other, its_gamma = JointSearch(entrant, choice, steps, max_work=math.inf).lower_last_error(runner, gamma, middle)
    if runner.is_dear and other != choice:  # the whole budget has the last word
        is_better = replace(runs, settings=entrant.complete(other)).mean_final_error(its_gamma, steps) < error
        return (other, its_gamma) if is_better else (choice, gamma)
    return other, its_gamma


def _survey(runs: Schedules, steps: int) -> list[float]:
    """Return widely spaced step sizes around the best one, in the order of their trials."""
    guess = 2.0 ** round(math.log2(guess_start(runs.runner, runs.task, runs.settings).gamma))
    enough = (BETTER if runs.runner.is_dear else STALLED) * runs.runner.first_error(runs.task)
    errors: dict[float, float] = {}

    def error_at(log_factor: float) -> float:
        return errors.setdefault(guess * 2**log_factor, runs.mean_final_error(guess * 2**log_factor, steps))

    survey_step_sizes(lambda one, other: error_at(other) > error_at(one), lambda one: error_at(one) < enough)
    return list(errors)


def _climb(runs: Schedules, gamma: float, steps: int) -> float:
    """Tune the step size by factors of 2, and then of sqrt(2)."""
    return runs.tune_gamma(runs.tune_gamma(gamma, steps), steps, stride=0.5)
