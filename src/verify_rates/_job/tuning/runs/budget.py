"""Tune for the least loss after a budget of steps.

A sweep reports that loss, and a comparison takes it as the target of its race.
Nobody knows the least loss of a model, so the target cannot be a fraction of the first error.  With a budget of 256,
for example, all methods are timed to the loss that the first one has after 256 steps.
"""

import math
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from verify_rates._job.pricing.settings import Choice, without_batches
from verify_rates._job.tuning.question.open_question import TargetLoss
from verify_rates._job.tuning.question.scope import LINEAR
from verify_rates._job.tuning.runs.allowance import Allowance
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.joint_search import JointSearch
from verify_rates._job.tuning.runs.schedule_tuner import Schedules
from verify_rates._job.tuning.runs.seed_counts import DEAR_SECONDS, MEASURING_SECONDS, factor_on_seeds
from verify_rates._job.tuning.runs.step_size_search import BETTER, STALLED, guess_start
from verify_rates.errors import UsageError
from verify_rates.solvers._engine.arrival import STAYS

RACE = 1 / 8, 1 / 3  # the shares of the budget that expensive runs get before the whole
SURVIVORS = 4, 2, 1  # the step sizes that remain after each of these lengths


class BestValues(NamedTuple):
    """``has_learnt``: their runs end clearly below the first error."""

    choice: Choice
    gamma: float
    has_learnt: bool


def loss_within_budget(entrant: Entrant) -> TargetLoss:
    """Return the loss after the budget's steps, and its run: at the given batch, with a tuned peak step size."""
    assert entrant.scope.budget is not None
    runner = replace(entrant.runner, schedule=LINEAR)
    nearest_to_sgd = entrant.complete(entrant.mildest)  # such as H = 1 without compression
    settings = without_batches(nearest_to_sgd)
    runs = Schedules(runner, settings)
    steps = runs.round_up(entrant.scope.budget)
    gamma = _climb(runs, guess_start(runner, settings).gamma, steps)
    # The search may have had luck, so fresh seeds also try a shorter step size.
    loss, gamma = min((runs.mean_final_error(peak, steps, fresh=True), peak) for peak in (gamma, gamma / 2**0.5))
    # Times are reported with many seeds.  On a flat loss, these may need many budgets for what a lucky few reach.
    affordable = runner.affordable_seeds(settings, STAYS * steps, MEASURING_SECONDS)
    factor = factor_on_seeds(math.inf, runner.seeds, most=min(affordable, entrant.most_seeds) / runner.seeds)
    many = replace(runs, runner=replace(runner, seeds=factor * runner.seeds))
    if loss < (usual := many.mean_final_error(gamma, steps, fresh=True)) < runner.first_error():
        loss = usual
    if not loss < runner.first_error():
        raise UsageError(
            f"{entrant.label} does not lower the loss in {steps} steps; "
            "put another method first, raise the budget, or name the loss."
        )
    return TargetLoss(loss, gamma=gamma, steps=steps)


def tune_within_budget(entrant: Entrant, steps: int) -> BestValues:
    """Return the open values and the constant step size with the least loss after exactly so many steps."""
    choice = entrant.mildest | entrant.first_values_at(entrant.mildest)
    runner = replace(entrant.runner, allowance=Allowance())  # the user has chosen the steps, and the trials are few
    runner = runner.fit_to_cost(settings := entrant.complete(choice), steps)
    seeds = max(runner.training_seeds, min(runner.affordable_seeds(settings, steps, DEAR_SECONDS), runner.seeds))
    runs = Schedules(replace(runner, training_seeds=seeds), settings)
    guess = guess_start(runs.runner, settings).gamma
    short, middle = (min(steps, runs.round_up(share * steps)) for share in RACE)
    if not (runner.is_dear and (winner := _race(runs, guess, (short, middle, steps)))):
        winner, middle = runs.survey(guess, steps, enough=STALLED)[0], steps
    gamma = runs.tune_gamma(winner, steps) if runner.is_dear else _climb(runs, winner, steps)
    if math.isinf(error := runs.mean_final_error(gamma, steps)):
        raise UsageError(f"the runs diverge at every learning rate down to {gamma:.1g}.")
    if entrant.open_values:
        search = JointSearch(entrant, choice, steps)
        other, its_gamma = search.lower_last_error(runner, gamma, middle)
        its_runs = replace(runs, settings=entrant.complete(other))
        if its_runs.mean_final_error(its_gamma, steps) < error:  # the whole budget has the last word
            choice, gamma, runs = other, its_gamma, its_runs
    return BestValues(choice, gamma, runs.has_learnt(gamma, steps))


def _race(runs: Schedules, guess: float, lengths: tuple[int, int, int]) -> float | None:
    """Return the step size that wins in ever longer runs; None if the short ones cannot tell.

    On a plateau, the shortest steps have the lowest loss, so a race would drop just those that leave it later.  That
    is to be feared if no short run has learnt anything, or if the whole budget adds nothing to it.
    """
    short, _, steps = lengths
    gammas = runs.survey(guess, short, enough=BETTER)
    if not runs.has_learnt(gammas[0], short):
        return None
    early_share = runs.share_of_start(gammas[0], short)
    # Short runs are noisy, and favour other step sizes than long ones.  So they only drop the worse half.
    for length, count in zip(lengths, SURVIVORS, strict=True):
        gammas = sorted(gammas, key=partial(runs.mean_final_error, steps=length))[:count]
    return gammas[0] if runs.share_of_start(gammas[0], steps) < BETTER * early_share else None


def _climb(runs: Schedules, gamma: float, steps: int) -> float:
    """Tune the step size by factors of 2, and then of sqrt(2)."""
    return runs.tune_gamma(runs.tune_past_plateau(gamma, steps), steps, stride=0.5)
