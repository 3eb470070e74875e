"""Choose the error that is timed on each problem, and tell the problems of a comparison apart.

A ``Claim`` is a bound from a paper or from the user, which needs a problem of its own class.
"""

import math
from collections.abc import Sequence
from dataclasses import replace

from verify_rates._job.experiment.parts import describe_problem
from verify_rates._job.experiment.question import Question
from verify_rates._job.experiment.record import Experiment, choose
from verify_rates._job.tuning.question.error_measures import usual_error
from verify_rates._job.tuning.question.open_question import OpenQuestion, is_about_convex
from verify_rates.errors import UsageError
from verify_rates.solvers._inputs.problem_kinds import has_terms
from verify_rates.solvers._losses import LOSSES, has_held_out, prefers_held_out
from verify_rates.solvers._tensors import shapes_of
from verify_rates.solvers._worker_weights import require_equal_workers
from verify_rates.theory.claims import Claim

MAX_IN_NAME = 60  # characters of an option that tells two problems apart


def with_timed_error(task: OpenQuestion, claimed: Sequence[Claim] = (), *, wants_loss: bool = False) -> OpenQuestion:
    """A model is measured by its loss, unless a measure or a claim asks for another error."""
    problem, (error, _, has_target) = task.problem, task.question.goal
    if has_terms(problem):
        raise UsageError("compare takes one smooth function for each worker, and no sum of terms.")
    is_model = prefers_held_out(problem) or bool(shapes_of(problem))  # it has held-out data, or layers
    if error is None and (wants_loss or (is_model and not claimed and (not has_target or prefers_held_out(problem)))):
        error = "held_out_loss" if has_held_out(problem) else "loss"
    elif error == "loss" and has_target and not wants_loss and math.isfinite(problem.constants.f_star[0]):
        error = "function_gap"  # the two differ by a constant
    if error not in LOSSES:  # a loss reads no constant
        task = replace(task, may_be_convex=not claimed or any(map(is_about_convex, claimed)))
        require_gradient(task.question)
        error = _choose_measure(task, error, claimed)
    return replace(task, asked=choose(task.asked, measure=error))


def require_gradient(question: Question) -> None:
    if not 0 < question.first_gradient < math.inf:
        raise UsageError(f"{question.problem.name} has no gradient at its start, so there is no accuracy to reach.")


def read_tasks(
    shared: Sequence[Experiment], claimed: Sequence[Claim] = (), *, wants_loss: bool = False
) -> list[OpenQuestion]:
    """Return the question on each problem of a comparison, with names that tell them apart."""
    tasks = [with_timed_error(OpenQuestion(one), claimed, wants_loss=wants_loss) for one in shared]
    for claim in claimed:
        _require_task_for(claim, tasks)
    return [replace(task, remark=_tell_apart(task, tasks)) for task in tasks]


def _choose_measure(task: OpenQuestion, given: object, claimed: Sequence[Claim]) -> object:
    """Take the given one, that of a claim, or the usual one.  If its constants are unknown, the class has another."""
    has_least_value = math.isfinite(task.problem.constants.f_star[0])
    is_known = {"distance": task.is_convex, "function_gap": has_least_value, "grad_norm": True}
    known = [name for name in is_known if is_known[name]]
    if given is None:
        of_claims = [claim.measure for claim in claimed if is_about_convex(claim) == task.is_convex]
        wanted = of_claims[0] if of_claims else usual_error(task.problem)
        return wanted if wanted in known else "distance" if task.is_convex else "grad_norm"
    if given not in known:
        raise UsageError(
            f"on {task.problem_name}, the tuner times one of {', '.join([*known, *LOSSES])}, not {given!r:.40}."
        )
    return given


def _require_task_for(claim: Claim, tasks: list[OpenQuestion]) -> None:
    """Refuse a claim unless all workers have equal weights, and some task is of its class."""
    for task in tasks:
        require_equal_workers(task.problem, f"the bound of {claim.id}")
    if all(task.is_convex != is_about_convex(claim) for task in tasks):
        kind, example = ("strongly convex", "logistic") if is_about_convex(claim) else ("nonconvex", "sigmoid")
        raise UsageError(f"the claim {claim.id} needs a {kind} problem, such as '{example}(lam=0.02, batch=16)'.")


def _tell_apart(task: OpenQuestion, tasks: list[OpenQuestion]) -> str:
    """Return the options in which a problem differs from others of its name, or else its number among them."""
    namesakes = [other for other in tasks if other.problem_name == task.problem_name]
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
