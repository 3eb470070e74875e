"""Summarise the updates in the tuned runs of an asynchronous method, and what they do to its objective.

A round takes the updates that are finished first, so fast workers deliver more of them.  If worker i delivers the
fraction p_i, the method minimises ``sum_i p_i f_i`` and not the mean.  ``measure_shift`` measures how far that moves
the minimiser.

The result, ``Arrived``, lets the answer warn that a fast method may solve another problem.  The buffer size is the
number of updates in a round, and an update's age counts the rounds since its worker read the model.
"""

import math
from typing import cast

import numpy as np

from verify_rates._job.compare.answer.result import Arrived
from verify_rates._job.experiment.question import Question
from verify_rates._job.pricing.participation import are_uneven, minimiser_for
from verify_rates._job.pricing.settings import BUFFER, Choice
from verify_rates._job.tuning.runs.search_space import SearchSpace
from verify_rates._job.tuning.runs.table_costs import TableCosts


def summarise_updates(space: SearchSpace, choice: Choice, question: Question) -> Arrived:
    """Return the ages of the updates at this choice, the workers' fractions of them, and the shift of the minimiser.

    ``space`` has the network and all buffer sizes on offer, and ``choice`` the tuned one.  The ``timing`` comes from a
    simulation of when each worker finishes.
    """
    costs, link = cast(TableCosts, space.costs), space.link
    timing, rounds = costs.timing(link, choice), costs.rounds(choice)
    buffer = rounds.server.rule.quorum

    # A choice that waits for all workers weighs them equally.  Then show the most uneven of the other buffers.
    buffers = [buffer] if buffer < rounds.n else map(int, space.values[BUFFER])
    fractions_by_buffer = {size: costs.timing(link, choice | {BUFFER: size}).shares for size in buffers}
    uneven_buffer, fractions = max(fractions_by_buffer.items(), key=lambda pair: np.ptp(pair[1]))

    if not are_uneven(fractions):
        fractions = np.full(rounds.n, 1 / rounds.n)
    # A server that reweights gives all workers the weight 1, but no weight helps a worker that never arrives.
    multipliers = np.sign(fractions) if rounds.reweights else fractions
    return Arrived(
        workers=rounds.n,
        buffer=buffer,
        tau=rounds.server.tau,
        mean_age=timing.mean_age,
        dropped=timing.dropped,
        shares=fractions.tolist(),
        buffer_of_shares=uneven_buffer,
        shift=measure_shift(multipliers, question) if np.ptp(multipliers) else 0.0,
        reweighted=rounds.reweights,
    )


def measure_shift(fractions: np.ndarray, question: Question) -> float:
    """Return the error at the minimiser of the weighted objective, over the first error; NaN if it is unknown."""
    other = (
        minimiser_for(fractions, question.problem) if question.goal.measure in ("distance", "function_gap") else None
    )
    if other is None:
        return math.nan
    problem, x_star = question.problem, np.asarray(question.problem.constants.x_star)
    if question.goal.measure == "distance":
        return float(np.sum((other - x_star) ** 2)) / question.first_distance
    return max(0.0, problem.value(other) - problem.value(x_star)) / (
        problem.value(question.start) - problem.value(x_star)
    )
