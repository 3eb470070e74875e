"""Hold a target on held-out data against the minimiser of the training objective, where long runs end.

A run may still pass such a target on its way, or settle elsewhere, as FedAvg does.  So it is no reason to refuse.
"""

import math

from verify_rates._job.experiment.caveats import Caveat, Kind
from verify_rates._job.experiment.times import name_error
from verify_rates._job.pricing.number_formats import format_number
from verify_rates._job.tuning.question.task import Task
from verify_rates.problems._known_constants import global_constants


def error_at_minimiser(task: Task) -> float:
    """Return the held-out loss there, or the share of wrong answers; NaN if no minimiser is known."""
    if not task.is_training or task.error == "loss" or not global_constants(task.problem).mu > 0:
        return math.nan
    x_star = task.problem.constants.x_star
    return math.nan if x_star is None else task.held_out_error(x_star)


def find_missed_target(task: Task, eps: float) -> list[Caveat]:
    """Warn if the minimiser misses the target ``eps``."""
    if not (error := error_at_minimiser(task)) > eps:
        return []

    def describe(value: float) -> str:
        return f"{100 * (1 - value):.1f} %" if task.is_accuracy else format_number(value)

    fact = f"the minimiser misses the target: its {name_error(task.error)} is {describe(error)}"
    advice = "; only runs that stop early or settle elsewhere can reach it"
    return [Caveat(Kind.MISSED_BY_MINIMISER, fact, advice, is_warning=True)]
