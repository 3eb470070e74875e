"""Set the target of a race to a loss: the loss that the first method reaches within a budget of steps.

Nobody knows the least loss of a model, so the target cannot be a fraction of the first error.  With a budget of 256,
for example, all methods are timed to the loss that the first one has after 256 steps.
"""

from __future__ import annotations

from dataclasses import replace

from verify_rates._pricing.settings import without_batches
from verify_rates._tuning.question.plan import LINEAR
from verify_rates._tuning.question.task import TargetRun
from verify_rates._tuning.runs.entrant import Entrant
from verify_rates._tuning.runs.schedule_tuner import Schedules
from verify_rates._tuning.runs.step_size_search import guess_start
from verify_rates.errors import UsageError


def loss_within_budget(entrant: Entrant) -> tuple[float, TargetRun]:
    """Return the loss after the budget's steps, and its run: at the given batch, with a tuned peak step size."""
    assert entrant.plan.budget is not None
    runner = replace(entrant.runner, schedule=LINEAR)
    nearest_to_sgd = entrant.complete(entrant.mildest)  # such as H = 1 without compression
    settings = without_batches(nearest_to_sgd)
    runs = Schedules(runner, entrant.task, settings)
    steps = runs.round_up(entrant.plan.budget)
    coarse_gamma = runs.tune_gamma(guess_start(runner, entrant.task, settings).gamma, steps)
    gamma = runs.tune_gamma(coarse_gamma, steps, stride=0.5)  # by factors of sqrt(2), after those of 2
    # The search may have had luck, so fresh seeds also try a shorter step size.
    loss, gamma = min((runs.mean_final_error(peak, steps, fresh=True), peak) for peak in (gamma, gamma / 2**0.5))
    if not loss < runner.first_error(entrant.task):
        raise UsageError(
            f"{entrant.entry.label} does not lower the loss in {steps} steps; "
            "put another method first, raise the budget, or name the loss."
        )
    return loss, TargetRun(gamma, steps)
