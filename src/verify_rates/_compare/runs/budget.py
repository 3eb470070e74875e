"""The loss that a training task asks for."""

from __future__ import annotations

from dataclasses import replace

from verify_rates._compare.question.plan import LINEAR
from verify_rates._compare.question.settings import without_batches
from verify_rates._compare.runs.scheduled import Schedules
from verify_rates._compare.runs.subject import Subject
from verify_rates._compare.runs.tuning import blind_start
from verify_rates.errors import UsageError


def loss_within_budget(subject: Subject) -> float:
    """What the method reaches at the given batch, with a tuned step size, a warm-up and a decay."""
    assert subject.plan.budget is not None
    runner = replace(subject.runner, schedule=LINEAR)
    settings = without_batches(subject.complete(subject.mildest))
    runs = Schedules(runner, subject.task, settings)
    steps = runs.whole(subject.plan.budget)
    coarse = runs.best_step(blind_start(runner, subject.task, settings).gamma, steps)
    gamma = runs.best_step(coarse, steps, stride=0.5)
    loss = min(runs.error(one, steps, fresh=True) for one in (gamma, gamma / 2**0.5))  # the search may have had luck
    if not loss < runner.first_error(subject.task):
        raise UsageError(
            f"{subject.entry.label} does not lower the loss in {steps} steps; "
            "put another method first, raise the budget, or name the loss."
        )
    return loss
