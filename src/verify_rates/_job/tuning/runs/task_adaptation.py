"""Adapt the task to methods for which the usual one makes no sense.  A few short steps tell them from the others.

The usual task is to reach the minimiser of the mean of the workers' functions, from the problem's own start.  The short
steps use the networks of the scope, so a mistake in these shows here too, before any long run.
"""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from verify_rates._job.experiment.record import choose
from verify_rates._job.tuning.question.error_measures import gradient_spread
from verify_rates._job.tuning.question.open_question import DELAY, OpenQuestion
from verify_rates._job.tuning.question.scope import Scope
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.runner import PROBE_STEP, ROUNDING

STEPS = 8
NUDGE = 1e-9  # the size of an entry of a start next to the origin; too small to change a constant


def adapt_task(task: OpenQuestion, entries: Sequence[OpenQuestion], scope: Scope) -> OpenQuestion:
    """Return the task on which all these methods are compared.

    If they all keep the sum of the workers' vectors, they allocate a resource and seek no common minimiser: they
    minimise ``sum_i f_i(x_i)`` while ``sum_i x_i`` is fixed.
    If one of them cannot leave the origin, as when it prunes by the size of the weights, all start next to it.
    """
    moves = [_probe_moves(entry, task, scope) for entry in entries]
    if all("gossip" in entry.operations for entry in entries) and all(map(_keeps_the_sum, moves)):
        return replace(task, asked=choose(task.asked, measure=gradient_spread))
    if task.question.x0 or task.question.start.any():
        return task
    x0 = NUDGE * np.random.default_rng(0).standard_normal(task.problem.d)
    nudged = replace(task, asked=choose(task.asked, x0=x0))
    stuck = (entry for entry, move in zip(entries, moves, strict=True) if not move.any())
    return nudged if any(_probe_moves(entry, nudged, scope).any() for entry in stuck) else task


def _probe_moves(entry: OpenQuestion, task: OpenQuestion, scope: Scope) -> np.ndarray:
    """Return how far each worker's model has moved after a few very short steps."""
    entrant = Entrant.of(entry.on(task), scope)
    settings = entrant.complete(entrant.mildest)  # nearest to plain SGD, such as H = 1
    steps = STEPS + int(settings.get(DELAY, 0))  # nothing may move before the first message arrives
    return entrant.runner.displacement(settings, PROBE_STEP / (task.question.smoothness or 1.0), steps)


def _keeps_the_sum(moves: np.ndarray) -> bool:
    """Return whether the workers move, and their moves add up to 0."""
    return bool(np.abs(moves.mean(axis=0)).max() < ROUNDING * np.abs(moves).max())
