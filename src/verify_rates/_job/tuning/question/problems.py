"""Give the problem of each question its error measure and its target.  The resulting ``Task`` is what methods race for.

A ``Claim`` is a bound from a paper or from the user, which needs a problem of its own class.
"""

import math
from collections.abc import Sequence
from dataclasses import replace
from typing import cast

from verify_rates._job.experiment.question import FULL_PASS, Question
from verify_rates._job.tuning.question.entries import is_convex
from verify_rates._job.tuning.question.error_measures import MEASURES, usual_error
from verify_rates._job.tuning.question.task import Task, describe_problem, is_strongly_convex
from verify_rates.errors import UsageError
from verify_rates.solvers._inputs.problem_kinds import has_terms
from verify_rates.solvers._losses import LOSSES, as_error, has_held_out, prefers_held_out, rises
from verify_rates.solvers._tensors import shapes_of
from verify_rates.solvers._worker_weights import require_equal_workers
from verify_rates.theory.claims import Claim

MAX_IN_NAME = 60  # characters of an option that tells two problems apart


def read_task(question: Question, measure: object, claimed: Sequence[Claim] = (), *, wants_loss: bool = False) -> Task:
    """A model is measured by its loss, unless a measure or a claim asks for another error."""
    problem, (_, share, has_target), error = question.problem, question.goal, cast("str | None", measure)
    if has_terms(problem):
        raise UsageError("compare takes one smooth function for each worker, and no sum of terms.")
    is_model = prefers_held_out(problem) or bool(shapes_of(problem))  # it has held-out data, or layers
    if error is None and (wants_loss or (is_model and not claimed and (not has_target or prefers_held_out(problem)))):
        error = "held_out_loss" if has_held_out(problem) else "loss"
    elif error == "loss" and has_target and not wants_loss and math.isfinite(problem.constants.f_star[0]):
        error = "function_gap"  # the two differ by a constant
    full_pass = question.batches if question.accumulate == FULL_PASS else math.inf
    task = Task(problem, convex=False, target=share, x0=question.x0, full_pass=full_pass)
    if error in LOSSES:
        # It reads no constant.  Convexity says nothing about the floor of a held-out loss.
        return replace(task, error=error, loss=as_error(error, share) if rises(error) else None)

    # If all claims are about nonconvex functions, a convex problem counts as one of these.
    may_be_convex = not claimed or any(map(is_convex, claimed))
    task = replace(task, convex=may_be_convex and is_strongly_convex(problem))
    task.require_gradient()
    return _with_measure(task, error or _choose_measure(task, claimed))


def read_tasks(questions: Sequence[Question], claimed: Sequence[Claim] = (), *, wants_loss: bool = False) -> list[Task]:
    """Return the tasks of a comparison, with names that tell them apart."""
    tasks = [read_task(one, one.goal.measure, claimed, wants_loss=wants_loss) for one in questions]
    for claim in claimed:
        _require_task_for(claim, tasks)
    return [replace(task, remark=_tell_apart(task, tasks)) for task in tasks]


def _choose_measure(task: Task, claimed: Sequence[Claim]) -> str:
    """Take that of a claim, or else the usual one.  If the problem lacks its constants, its class has another."""
    of_claims = [claim.measure for claim in claimed if is_convex(claim) == task.convex]
    wanted = of_claims[0] if of_claims else usual_error(task.problem)
    return cast(str, wanted if wanted in _list_measures(task) else task.measure)


def _list_measures(task: Task) -> list[str]:
    return [name for name in ("distance", "function_gap", "grad_norm") if MEASURES[name].first_symbol in task.values]


def _with_measure(task: Task, measure: str) -> Task:
    if measure not in (known := _list_measures(task)):
        raise UsageError(f"on {task.name}, the tuner times one of {', '.join([*known, *LOSSES])}, not {measure!r:.40}.")
    return task if measure == task.measure else replace(task, error=measure)


def _require_task_for(claim: Claim, tasks: list[Task]) -> None:
    """Refuse a claim unless all workers have equal weights, and some task is of its class."""
    for task in tasks:
        require_equal_workers(task.problem, f"the bound of {claim.id}")
    if all(task.convex != is_convex(claim) for task in tasks):
        kind, example = ("strongly convex", "logistic") if is_convex(claim) else ("nonconvex", "sigmoid")
        raise UsageError(f"the claim {claim.id} needs a {kind} problem, such as '{example}(lam=0.02, batch=16)'.")


def _tell_apart(task: Task, tasks: list[Task]) -> str:
    """Return the options in which a problem differs from others of its name, or else its number among them."""
    namesakes = [other for other in tasks if other.name == task.name]
    if len(namesakes) == 1:
        return ""
    options = [describe_problem(other.problem) or {} for other in namesakes]
    names = dict.fromkeys(name for own_options in options for name in own_options)
    differing = [name for name in names if len({str(own_options.get(name)) for own_options in options}) > 1]
    remarks = [
        ", ".join(f"{name}={own_options.get(name, getattr(other.problem, name, None))}" for name in differing)
        for other, own_options in zip(namesakes, options, strict=True)
    ]
    index = next(index for index, other in enumerate(namesakes) if other is task)
    is_useful = len(set(remarks)) == len(remarks) and max(map(len, remarks)) <= MAX_IN_NAME
    return remarks[index] if is_useful else f"number {index + 1}"
