"""The target of a race for which the user has given none.  It depends on the task alone, and on no method."""

import math

import numpy as np

from verify_rates._job.experiment.record import USUAL_TARGET, Experiment, choose
from verify_rates._support.calls import until_next_call
from verify_rates.problems._data.sharded_problem import Sharded
from verify_rates.solvers._losses import LOSSES
from verify_rates.solvers._worker_weights import weighted_mean

FINER_TARGETS = (0.01, 0.001)
FEW_STEPS = 8  # a race that ends within so many tells no methods apart
RATES = (1, 2, 4, 8, 16)  # over L; the loss on real data is far flatter than its L says


def with_usual_target(experiment: Experiment) -> Experiment:
    """On data, aim at the first of 10 %, 1 % and 0.1 % that a few steps of gradient descent do not reach.

    If they reach all, only noise can prolong the race.  Its steps grow like 1/target, so 1 % is enough.
    """
    question, problem = experiment.question, experiment.question.problem
    is_loss = question.goal.measure in (*LOSSES, *LOSSES.values())
    if question.given & {"target", "steps"} or is_loss or not isinstance(problem, Sharded):
        return experiment
    if (reached := _share_after_few_steps(problem)) > USUAL_TARGET:
        return experiment
    return choose(experiment, target=next((one for one in FINER_TARGETS if one < reached), FINER_TARGETS[0]))


@until_next_call
def _share_after_few_steps(problem: Sharded) -> float:
    """Return the least share of the first gap; 1 if that is unknown, or costly to tell."""
    if getattr(problem, "_is_large", False) or not problem.constants.convex:
        return 1.0
    start, least, L = np.asarray(problem.start, float), problem.constants.f_star[0], problem.constants.L
    if not (0 < (first_gap := problem.value(start) - least) < math.inf and 0 < L < math.inf):
        return 1.0
    shares = [1.0]
    for rate in RATES:
        x = start
        with np.errstate(all="ignore"):
            for _ in range(FEW_STEPS):
                x = x - rate / L * weighted_mean(problem, problem.grads(x))
            shares.append((problem.value(x) - least) / first_gap)
    return float(np.nanmin(shares))
