"""What a comparison says about its problem."""

import math

from verify_rates._job.experiment.caveats import find_in_data
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._support.lists import join_with_and
from verify_rates.problems._data.sharded_problem import Sharded
from verify_rates.problems._known_constants import unknown


def describe_task(entrant: Entrant) -> list[str]:
    """Return sentences on its data, regulariser and start, and on a constant whose lack changes the question."""
    problem, loss = entrant.problem, entrant.loss
    sentences = [f"The target is the loss that {loss.set_by}"] if loss and loss.set_by else []
    if data := getattr(problem, "data_read", ""):
        if batch := getattr(problem, "batch", None):
            data += f"; a batch has {batch} samples"
        elif not problem.stochastic:
            data += "; the gradients are exact"
        sentences.append(f"The data are {data}")
    if entrant.full_pass < math.inf:
        sentences.append(f"B = {entrant.full_pass} stands for one pass over all samples, whose gradient is exact")
    sentences += [caveat.text for caveat in find_in_data(problem)]
    if isinstance(problem, Sharded):  # a loss on a data set that is dealt to the workers
        if problem.lam:
            sentences.append(f"The regulariser has the weight lam = {problem.lam:g}")
        margin = getattr(problem, "margin", 0)
        if margin < 0 and problem.start.any():
            sentences.append(f"The start is a wrong classifier, whose mean margin is {margin:g}")
    is_strongly_curved = not entrant.question.goal.is_loss and problem.constants.mu > 0
    if is_strongly_curved and (missing := unknown(problem, "L_max", "mu_min", "x_star")):
        sentences.append(f"Its distance and its strongly convex bounds need the constants {join_with_and(missing)}")
    return sentences
