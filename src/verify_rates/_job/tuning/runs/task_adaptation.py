"""Adapt the task to methods for which the usual one makes no sense.  A few short steps tell them from the others.

The usual task is to reach the minimiser of the mean of the workers' functions, from the problem's own start.  An
``Entry`` is one method, and the ``Plan`` has the networks and the other options.  The short steps use these, so a
mistake in the network shows here too, before any long run.
"""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from verify_rates._job.tuning.question.entries import DELAY, Entry
from verify_rates._job.tuning.question.plan import Plan
from verify_rates._job.tuning.question.task import Task
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.runner import PROBE_STEP, ROUNDING

STEPS = 8


def adapt_task(task: Task, entries: Sequence[Entry], plan: Plan) -> Task:
    """Return the task on which all these methods are compared.

    If they all keep the sum of the workers' vectors, they allocate a resource and seek no common minimiser: they
    minimise ``sum_i f_i(x_i)`` while ``sum_i x_i`` is fixed.
    If one of them cannot leave the origin, as when it prunes by the size of the weights, all start next to it.
    """
    moves = [_probe_moves(entry, task, plan) for entry in entries]
    if all("gossip" in entry.operations for entry in entries) and all(map(_keeps_the_sum, moves)):
        return replace(task, allocates=True)
    if task.start.any():
        return task
    nudged = replace(task, is_nudged=True)  # it starts at a tiny random vector
    stuck = (entry for entry, move in zip(entries, moves, strict=True) if not move.any())
    return nudged if any(_probe_moves(entry, nudged, plan).any() for entry in stuck) else task


def _probe_moves(entry: Entry, task: Task, plan: Plan) -> np.ndarray:
    """Return how far each worker's model has moved after a few very short steps."""
    entrant = Entrant.of(entry, task, plan)
    settings = entrant.complete(entrant.mildest)  # nearest to plain SGD, such as H = 1
    steps = STEPS + int(settings.get(DELAY, 0))  # nothing may move before the first message arrives
    return entrant.runner.displacement(task, settings, PROBE_STEP / task.values.get("L", 1.0), steps)


def _keeps_the_sum(moves: np.ndarray) -> bool:
    """Return whether the workers move, and their moves add up to 0."""
    return bool(np.abs(moves.mean(axis=0)).max() < ROUNDING * np.abs(moves).max())
