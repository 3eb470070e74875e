"""Hold a target on held-out data against the minimiser of the training objective, where long runs end.

A run may still pass such a target on its way, or settle elsewhere, as FedAvg does.  So it is no reason to refuse.
"""

import math
from typing import cast

import numpy as np

from verify_rates._job.experiment.caveats import Caveat, Kind
from verify_rates._job.experiment.question import Question
from verify_rates._job.experiment.times import name_error
from verify_rates._job.pricing.number_formats import format_number
from verify_rates.problems._known_constants import global_constants
from verify_rates.solvers._losses import HasHeldOut, as_error


def held_out_error(question: Question, x: np.ndarray) -> float:
    """Return the share of wrong answers at this point if the goal is an accuracy, and else the held-out loss."""
    problem, measure = question.problem, question.goal.measure
    if question.goal.is_accuracy:
        return as_error(measure, getattr(problem, f"_{measure}")(x))
    return float(cast(HasHeldOut, problem).held_out_value(x))


def error_at_minimiser(question: Question) -> float:
    """Return the held-out loss there, or the share of wrong answers; NaN if no minimiser is known."""
    if not question.goal.is_loss or question.goal.measure == "loss" or not global_constants(question.problem).mu > 0:
        return math.nan
    x_star = question.problem.constants.x_star
    return math.nan if x_star is None else held_out_error(question, x_star)


def find_missed_target(question: Question, eps: float) -> list[Caveat]:
    """Warn if the minimiser misses the target ``eps``."""
    if not (error := error_at_minimiser(question)) > eps:
        return []

    def describe(value: float) -> str:
        return f"{100 * (1 - value):.1f} %" if question.goal.is_accuracy else format_number(value)

    fact = f"the minimiser misses the target: its {name_error(str(question.goal.measure))} is {describe(error)}"
    advice = "; only runs that stop early or settle elsewhere can reach it"
    return [Caveat(Kind.MISSED_BY_MINIMISER, fact, advice, is_warning=True)]
