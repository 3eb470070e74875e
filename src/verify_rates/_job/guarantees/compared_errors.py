"""Choose the error by which the settings of a sweep are tuned and drawn.  Rivals need the same one.

An accuracy is timed beside the bounds, which are about the training objective.
"""

import math
from dataclasses import replace
from typing import cast

from verify_rates._job.experiment.record import Experiment
from verify_rates._job.experiment.runs import setup_of
from verify_rates._job.experiment.times import ERRORS, first_error, target_of
from verify_rates._job.guarantees.findings import WITHOUT_PROOFS, Findings, Sweep
from verify_rates._job.tuning.question.error_measures import usual_error
from verify_rates._job.tuning.question.scope import Budget
from verify_rates.solvers._losses import LOSSES, prefers_held_out, rises


def asks_for_last_value(asked: Experiment) -> bool:
    """Papers report a loss or an accuracy after a fixed budget, so that is what steps without a target ask for."""
    return "steps" in asked.question.given and not asked.question.goal.is_given and bool(_name_of_last_value(asked))


def find_budget(asked: Experiment) -> Budget | None:
    """Return what the last value is about, if it is asked for."""
    return Budget(cast(int, asked.steps), _name_of_last_value(asked)) if asks_for_last_value(asked) else None


def _name_of_last_value(asked: Experiment) -> str:
    """A network records its held-out loss unless the user names a measure."""
    is_left_open = "measure" not in asked.question.given
    return "held_out_loss" if is_left_open and prefers_held_out(asked.question.problem) else _name_of_loss(asked)


def _name_of_loss(asked: Experiment) -> str:
    """Name the user's first measure, if it is one of our losses or the accuracy."""
    first = asked.question.goal.measure
    names = (name for name, function in LOSSES.items() if first in (name, function))
    return "" if "measure" in asked.question.chosen else next(names, "")


def _has_target_loss(asked: Experiment, answer: Findings) -> bool:
    """The usual target, a tenth of the first loss, is seldom reached.  A share of a negative loss is no target."""
    loss = _name_of_loss(asked)
    return bool(loss) and asked.question.goal.is_given and first_error(answer._as_asked, loss) > 0


def choose_compared_errors(answers: Sweep[Findings]) -> dict[str, str]:
    """Return the user's measure, or else that of the rivals' bounds, or else the usual one of the problem."""
    errors = {}
    for name, setting in answers._settings.items():
        asked, shown = setting.experiment, answers._shown[name]
        rivals = [answers._shown[key] for key, other in answers._settings.items() if other.place == setting.place]
        of_rivals = {rival._timed_measure for rival in rivals}
        is_agreed = len(of_rivals) == 1 and (answers._has_proofs or shown._timed_measure != "function_gap")
        problem = setup_of(shown.history).problem
        given = asked.question.goal.measure if "measure" in asked.question.given else None
        if isinstance(given, str) and given in ERRORS:
            errors[name] = given
        elif given == "loss" and math.isfinite(problem.constants.f_star[0]):  # the two differ by a constant
            errors[name] = "function_gap"
        elif asked.question.goal.is_accuracy or _has_target_loss(asked, answers[name]):
            errors[name] = _name_of_loss(asked)
        elif is_agreed and (given is None or shown._timed_measure in ERRORS):  # the tuner knows no other errors
            errors[name] = shown._timed_measure
        else:
            errors[name] = usual_error(problem)
    return errors


def of_accuracy(answer: Findings) -> Findings | None:
    """Return the runs that were asked for, without any bound, if their first measure is an accuracy."""
    if rises(answer._timed_measure) and not answer.averaged:  # a mean may have a bound where the last iterate has none
        return answer
    if answer._making.lacks_asked_records or not rises(next(iter(answer._as_asked.values), "")):
        return None
    runs = replace(answer._as_asked, setup=replace(setup_of(answer._as_asked), experiment=answer.experiment))
    kept: dict = {"_finding": answer._finding, "_later": replace(answer._later, probe=None)}
    return Findings(runs, "the bounds are about the training objective", _making=WITHOUT_PROOFS, **kept)


def with_asked_target(answer: Findings, target: object = None) -> Findings:
    """Return the runs that the user's target is about.  That of an accuracy is none for the bounds."""
    runs = of_accuracy(answer)
    return runs if runs and not math.isnan(target_of(runs.history, runs._timed_measure, target)) else answer
