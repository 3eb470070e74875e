"""The caption of a sweep's figure: what its lines are, and the conditions that all of them share."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from pathlib import Path

from verify_rates._experiment.record import Experiment
from verify_rates._experiment.times import describe_goal
from verify_rates._guarantees.grid import Setting, short_name
from verify_rates._guarantees.result import Guarantees
from verify_rates._guarantees.sweep.remarks import name_untyped_values, say_once
from verify_rates._guarantees.sweep.winners import Timings, has_only_given_rates, timings_of, warn_of_tuning, was_tuned
from verify_rates._guarantees.verdict import Verdict
from verify_rates._pricing.run_seconds import network_in_words
from verify_rates._support.lists import counted, join_with_and
from verify_rates.errors import found
from verify_rates.solvers._data_paths import without_options

AXES_OF_ERRORS = ("steps", "rounds", "bits", "seconds")
OF_ERRORS = "Solid: runs whose learning rates are not tuned, so this is no ranking. Dashed: their proved bounds."


def read_axis(x: str | None, setting: Setting) -> str:
    usual = "steps" if setting.experiment.network is None else "seconds"
    return found(x or usual, [*AXES_OF_ERRORS, *setting.labels], "axis")


def write_caption(answers: Guarantees, x: str | None) -> str:
    x = read_axis(x, next(iter(answers._settings.values())))
    sentences = [OF_ERRORS] if x in AXES_OF_ERRORS else list(_on_times(answers, timings_of(answers)))
    if task := _shared(_describe_task(one.experiment) for one in answers._settings.values()):
        sentences.append(f"Task: {task}.")
    if x == "seconds" or x not in AXES_OF_ERRORS:
        sentences.append(network_in_words([(one.history, one.experiment.network) for one in answers.values()]))
    if answers.verdict is Verdict.CONTRADICTED:
        sentences.append("The check is contradicted.")
    return " ".join(filter(None, sentences))


def describe_mean(*, is_weighted: bool) -> str:
    return f"{'weighted ' if is_weighted else ''}mean over the steps"


def _on_times(answers: Guarantees, timings: Timings) -> Iterator[str]:
    goals = dict.fromkeys(describe_goal(one.measure, one.share).removeprefix("To ") for one in timings.values())
    yield f"Time to {next(iter(goals))}." if len(goals) == 1 else "Time to each setting's target."
    takes = dict.fromkeys(
        describe_mean(is_weighted=one.answer._is_weighted) if one.answer.running_mean else "last iterate"
        for one in timings.values()
        if one.answer.ok
    )
    bounded = " or the ".join(takes) or "last iterate"
    unproved = [name for name, one in timings.items() if math.isinf(one.steps["proved"])]
    if any(map(was_tuned, timings.values())):
        rates = "the given learning rates" if has_only_given_rates(timings) else "learning rates tuned by runs"
        yield f"Solid, with circles: first arrival of the last iterate, at {rates}."
        dashed = f"Dashed, with triangles: proved for the {bounded}, at the learning rates of the bounds."
    else:
        yield f"Solid, with circles: the {bounded} in runs whose learning rates are not tuned."
        dashed = "Dashed, with triangles: proved for these runs."
    if len(unproved) == len(timings):
        yield "No time is proved."
    else:
        yield dashed
        if unproved:
            names = dict.fromkeys(short_name(answers._settings[name].name_of_runs) for name in unproved)
            yield f"No time is proved for {join_with_and(names)}."
    untyped = {
        setting.name_of_runs: list(name_untyped_values(answers[name], setting, timings[name]))
        for name, setting in answers._settings.items()
    }
    yield from say_once(untyped, {})
    yield from warn_of_tuning(answers, timings)


def _describe_task(experiment: Experiment) -> list[str]:
    problem = experiment._problem
    data, _ = without_options(getattr(problem, "data", None))
    names = ("d", "L", "mu", "sigma2", "zeta2_star") if data is None else ("lam", "batch", "shards")
    options = {name: getattr(problem, name, None) for name in names}
    options["dtype"] = getattr(experiment.dtype, "__name__", experiment.dtype)
    options |= {"accumulate": None if experiment.accumulate == 1 else experiment.accumulate}
    return [
        f"{problem.name} on {Path(data).name}" if isinstance(data, str | Path) else problem.name,
        *(f"{name} = {_format(value)}" for name, value in options.items() if value),
        counted(problem.n, "worker"),
        *([] if experiment.x0 is None else ["from a given start"]),
        experiment._method.title or experiment._method.name,
        *(
            f"{name} = {_format(value)}"
            for name, value in experiment.hyper.items()
            if isinstance(value, str | float | int)
        ),
        *(Path(part).name for part in (experiment.compressor, experiment.topology) if isinstance(part, str)),
    ]


def _format(value: object) -> str:
    return f"{value:.3g}" if isinstance(value, float) else str(value)


def _shared(descriptions: Iterable[list[str]]) -> str:
    first, *others = descriptions
    return ", ".join(part for part in first if all(part in other for other in others))
