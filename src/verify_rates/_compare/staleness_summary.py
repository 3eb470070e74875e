"""Summarise the updates in the tuned runs of an asynchronous method, and what they do to its objective.

A round takes the updates that are finished first, so fast workers deliver more of them.  If worker i delivers the
fraction p_i, the method minimises ``sum_i p_i f_i`` and not the mean.  ``measure_shift`` measures how far that moves
the minimiser.

The result, ``Arrived``, lets the answer warn that a fast method may solve another problem.  The buffer size is the
number of updates in a round, and an update's age counts the rounds since its worker read the model.
"""

from __future__ import annotations

import math
from typing import cast

import numpy as np

from verify_rates._compare.answer.result import Arrived
from verify_rates._pricing.arrivals import are_uneven
from verify_rates._pricing.settings import BUFFER, Choice
from verify_rates._tuning.question.task import Task
from verify_rates._tuning.runs.asynchronous_costs import AsynchronousCosts
from verify_rates._tuning.runs.search_space import SearchSpace
from verify_rates.solvers._worker_weights import weights_of

MAX_DESCENTS = 20_000  # steps towards the minimiser of the weighted objective
TOLERANCE = 0.005  # relative, of the distance to that minimiser


def summarise_updates(space: SearchSpace, choice: Choice, task: Task) -> Arrived:
    """Return the ages of the updates at this choice, the workers' fractions of them, and the shift of the minimiser.

    ``space`` has the network and all buffer sizes on offer, and ``choice`` the tuned one.  The ``timing`` comes from a
    simulation of when each worker finishes.
    """
    costs, link = cast(AsynchronousCosts, space.costs), space.link
    timing, workers = costs.timing(link, choice), costs.workers(choice)

    # A choice that waits for all workers weighs them equally.  Then show the most uneven of the other buffers.
    buffers = [workers.buffer] if workers.buffer < workers.n else map(int, space.values[BUFFER])
    fractions_by_buffer = {size: costs.timing(link, choice | {BUFFER: size}).shares for size in buffers}
    uneven_buffer, fractions = max(fractions_by_buffer.items(), key=lambda pair: np.ptp(pair[1]))

    if not are_uneven(workers, fractions):
        fractions = np.full(workers.n, 1 / workers.n)
    # A server that reweights gives all workers the weight 1, but no weight helps a worker that never arrives.
    multipliers = np.sign(fractions) if workers.reweights else fractions
    return Arrived(
        workers=workers.n,
        buffer=workers.buffer,
        tau=workers.tau,
        mean_age=timing.mean_age,
        dropped=timing.dropped,
        shares=fractions.tolist(),
        buffer_of_shares=uneven_buffer,
        shift=measure_shift(multipliers, task) if np.ptp(multipliers) else 0.0,
        reweighted=workers.reweights,
    )


def measure_shift(fractions: np.ndarray, task: Task) -> float:
    """Return the error at the minimiser of the weighted objective, over the first error; NaN if it is unknown.

    Nesterov's method finds that minimiser.  With strong convexity, a point lies within ``|gradient|/mu`` of it.
    """
    if task.measure != "distance" or not {"L", "mu"} <= task.values.keys():
        return math.nan
    L, mu, x_star = task.values["L"], task.values["mu"], np.asarray(task.problem.constants.x_star)
    weights = fractions * weights_of(task.problem)
    momentum = (math.sqrt(L) - math.sqrt(mu)) / (math.sqrt(L) + math.sqrt(mu))
    first_error = task.first_distance
    negligible = TOLERANCE**2 * math.sqrt(task.target * first_error)  # a distance far below that of the target
    x = lookahead = x_star
    for _ in range(MAX_DESCENTS):
        gradient = weights @ task.problem.grads(lookahead) / weights.sum()
        distance = float(np.linalg.norm(lookahead - x_star))
        if np.linalg.norm(gradient) / mu <= max(TOLERANCE * distance, negligible):
            return distance**2 / first_error
        x, previous = lookahead - gradient / L, x
        lookahead = x + momentum * (x - previous)
    return math.nan
