"""The tasks that the arguments of a comparison name."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from verify_rates._compare.question.entries import is_convex
from verify_rates._compare.question.task import Task, described, is_strongly_convex
from verify_rates._compare.question.values import as_number, listed
from verify_rates.errors import UsageError
from verify_rates.problems import get_problem, problems
from verify_rates.problems._data.datasets import Dataset, get_data
from verify_rates.problems._tasks import TARGETS, default_tasks
from verify_rates.problems.families.language import Language
from verify_rates.solvers._losses import has_held_out
from verify_rates.solvers._specs import option, split_spec
from verify_rates.solvers._sums import is_sum
from verify_rates.solvers._tensors import shapes_of
from verify_rates.solvers._worker_weights import Weights, require_equal_workers
from verify_rates.solvers.oracle import Oracle
from verify_rates.theory.claims import Claim

WORKERS = 4
OF_READING = ("features", "zero_based", "label", "client", "drop")  # options of a problem
GRADIENT_TARGET = 0.05  # share of the first squared gradient, unless the problem has its own
MOST_IN_NAME = 60  # characters of an option that tells two problems apart


def tasks_of(
    given: str | Oracle | Iterable[str | Oracle] | None,
    data: str | Path | None,
    workers: int | None,
    target: float | None,
    claimed: list[Claim],
    wants_loss: bool = False,
    weights: Weights = None,
) -> list[Task]:
    """The named problems.  By default the convex and the nonconvex task, or those that the claims are about.

    A model is measured by its loss, unless a target or a claim asks for another error.
    """
    if target is not None and not 0 < as_number(target, "target") < 1:
        raise UsageError(f"target is a share of the first error, above 0 and below 1, not {target!r}.")
    kinds = {is_convex(claim) for claim in claimed} or {True, False}
    chosen = [_problem(spec, data, workers, weights) for spec in listed(given)]
    chosen = chosen or [task for task in default_tasks(data, workers, weights) if is_strongly_convex(task) in kinds]
    tasks = []
    for problem in chosen:
        convex = True in kinds and is_strongly_convex(problem)
        usual = TARGETS[True] if convex else getattr(problem, "_gradient_target", GRADIENT_TARGET)
        task = Task(problem, convex, usual if target is None else as_number(target, "target"))
        is_model = has_held_out(problem) or bool(shapes_of(problem))
        if wants_loss or (is_model and target is None and not claimed):
            task = replace(task, error="held_out_loss" if has_held_out(problem) else "loss")
        tasks.append(task)
        if not tasks[-1].values.get("G0"):
            raise UsageError(f"{problem.name} has no gradient at its start, so there is no accuracy to reach.")
    for claim in claimed:
        for task in tasks:
            require_equal_workers(task.problem, f"the bound of {claim.id}")
        if all(task.convex != is_convex(claim) for task in tasks):
            kind, example = ("strongly convex", "logistic") if is_convex(claim) else ("nonconvex", "sigmoid")
            raise UsageError(f"the claim {claim.id} needs a {kind} problem, such as '{example}(lam=0.02, batch=16)'.")
    return [replace(task, remark=_difference(task, tasks)) for task in tasks]


def _difference(task: Task, tasks: list[Task]) -> str:
    """The options in which it differs from other problems of its name; or else its number among them."""
    namesakes = [other for other in tasks if other.name == task.name]
    if len(namesakes) == 1:
        return ""
    options = [described(other.problem) or {} for other in namesakes]
    names = dict.fromkeys(name for each in options for name in each)
    differing = [name for name in names if len({str(each.get(name)) for each in options}) > 1]
    remarks = [
        ", ".join(f"{name}={each.get(name, getattr(other.problem, name, None))}" for name in differing)
        for other, each in zip(namesakes, options, strict=True)
    ]
    place = next(place for place, other in enumerate(namesakes) if other is task)
    is_telling = len(set(remarks)) == len(remarks) and max(map(len, remarks)) <= MOST_IN_NAME
    return remarks[place] if is_telling else f"number {place + 1}"


def _problem(spec: str | Oracle, data: object, workers: int | None, weights: Weights) -> Oracle:
    given = {"data": data, "n": workers, "weights": weights}
    options = {name: value for name, value in given.items() if value is not None}
    if isinstance(spec, str) and not is_sum(spec) and workers is None:
        name, _, named = split_spec(spec, "problem")
        family = problems().get(name)
        read = None if family is Language else _as_it_will_be_read(data, named)  # held, so that it is read once
        has_own_workers = family is Language or "client" in named or bool(read and read.client_count)
        if "n" not in named and isinstance(family, type) and not has_own_workers:
            options["n"] = WORKERS
    problem = get_problem(spec, **options)
    if hasattr(problem, "terms"):
        raise UsageError("compare takes one smooth function for each worker, and no sum of terms.")
    return problem


def _as_it_will_be_read(data: object, named: dict[str, str]) -> Dataset | None:
    data = named.get("data", data)
    options = {name: option(named[name]) for name in OF_READING if name in named}
    try:
        return None if data is None else get_data(data, **options)
    except UsageError:  # making the problem names the fault
        return None
