"""The caption of a sweep's figure: what its lines are, and the conditions that all of them share."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from verify_rates._experiment.record import Experiment
from verify_rates._experiment.times import describe_goal
from verify_rates._guarantees.grid import Setting, short_name
from verify_rates._guarantees.result import Guarantee, Guarantees
from verify_rates._guarantees.sweep.remarks import name_compressor, name_untyped_values, say_once
from verify_rates._guarantees.sweep.winners import Timings, has_only_given_rates, timings_of, warn_of_tuning, was_tuned
from verify_rates._guarantees.timing import Timing
from verify_rates._guarantees.verdict import Verdict
from verify_rates._pricing.run_seconds import NETWORK_OPTIONS, network_in_words
from verify_rates._support.lists import counted, join_with_and
from verify_rates.errors import found
from verify_rates.solvers._data_paths import without_options

AXES_OF_ERRORS = ("steps", "rounds", "bits", "seconds")
Labels = Sequence[str] | Mapping[str, str] | None


def read_axis(x: str | None, setting: Setting) -> str:
    usual = "steps" if setting.experiment.network is None else "seconds"
    return found(x or usual, [*AXES_OF_ERRORS, *setting.labels], "axis")


def write_caption(answers: Guarantees, x: str | None, labels: Labels) -> str:
    x = read_axis(x, next(iter(answers._settings.values())))
    names, timings = _name_runs(answers, x, labels), timings_of(answers)
    sentences = list(_on_errors(timings, names) if x in AXES_OF_ERRORS else _on_times(timings, names))

    tasks = {name: _describe_task(one.experiment) for name, one in answers._settings.items()}
    shared, remarks = _shared(tasks), {}
    may_hide_values = labels is not None and (x in AXES_OF_ERRORS or x in NETWORK_OPTIONS)
    for name, setting in answers._settings.items():
        method = setting.experiment._method
        own = ", ".join(part for part in tasks[name] if part not in (*shared, method.title, method.name))
        typed = [own] if own and may_hide_values else name_compressor(answers[name], setting)
        remarks[names[name]] = [*typed, *_name_values(answers[name], setting, timings[name], x)]
    sentences += _by_curve(remarks)
    if x not in AXES_OF_ERRORS:
        sentences += warn_of_tuning(answers, timings)
    if shared:
        sentences.append(f"Task: {', '.join(shared)}.")
    if x == "seconds" or x not in AXES_OF_ERRORS:
        sentences.append(network_in_words([(one.history, one.experiment.network) for one in answers.values()]))
        compressing = [one.experiment.network for one in answers.values() if one.history.settings["compressor"]]
        if compressing and all(network is not None and not network.get("encode") for network in compressing):
            sentences.append("Compressing takes no time.")
        sentences += _warn_of_networks(timings, names)
    if answers.verdict is Verdict.CONTRADICTED:
        sentences.append("The check is contradicted.")
    return " ".join(filter(None, sentences))


def _name_runs(answers: Guarantees, x: str, labels: Labels) -> dict[str, str]:
    """Return the name of each setting's runs.  It is the user's label, if they have a curve of their own."""
    names = {name: short_name(setting.name_of_runs) for name, setting in answers._settings.items()}
    first = next(iter(answers._settings.values()))
    if not isinstance(labels, Mapping | list | tuple) or first.of_network != first.labels.keys() & {x}:
        return names
    curves = list(dict.fromkeys(names.values()))
    if not isinstance(labels, Mapping):
        if x in AXES_OF_ERRORS and len(labels) > len(curves) + 1:  # these name the bounds and the bands too
            return names
        labels = dict(zip(curves, labels, strict=False))
    plain = {curve: str(label) for curve, label in labels.items() if label and "$" not in str(label)}
    renamed = {name: plain.get(curve, curve) for name, curve in names.items()}
    return renamed if len(set(renamed.values())) == len(curves) else names


def _name_values(answer: Guarantee, setting: Setting, timing: Timing, x: str) -> Iterator[str]:
    """Name what decides a curve, beside the values that the user has typed."""
    if x not in AXES_OF_ERRORS:
        yield from name_untyped_values(answer, setting, timing)
        return
    for name, value in answer.history.settings["hyper"].items():
        if name in answer.experiment._chosen and value and isinstance(value, float):
            yield f"{name} = {value:.3g}"


def _by_curve(remarks: Mapping[str, list[str]]) -> Iterator[str]:
    """Yield what all curves share, and then one sentence for each curve."""
    shared = _shared(remarks)
    yield from say_once({"": shared}, {})
    for name, own in remarks.items():
        if rest := [remark for remark in own if remark not in shared]:
            yield f"{name}: {'; '.join(rest)}."


def _warn_of_networks(timings: Timings, names: Mapping[str, str]) -> list[str]:
    """A caption has room for the first sentence of each warning."""
    warnings: dict[str, list[str]] = {name: [] for name in names.values()}
    for name, timing in timings.items():
        if timing.clock:
            warnings[names[name]] += [text.partition(". ")[0] for text in timing.clock.warnings(timing.longest)]
    return say_once(warnings, {})


def _on_errors(timings: Timings, names: Mapping[str, str]) -> Iterator[str]:
    yield "Solid: runs whose learning rates are not tuned, so this is no ranking."
    unproved = [names[name] for name, one in timings.items() if not (one.answer.ok or one.answer._has_theorem)]
    if len(unproved) == len(timings):
        yield "No bound was found."
    else:
        yield "Dashed: their proved bounds."
        if unproved:
            yield f"No bound was found for {join_with_and(dict.fromkeys(unproved))}."
    if goal := _shared_goal(timings):
        yield f"The target is {goal}."


def _shared_goal(timings: Timings) -> str:
    goals = {describe_goal(one.measure, one.share).removeprefix("To ") for one in timings.values()}
    return goals.pop() if len(goals) == 1 else ""


def describe_mean(*, is_weighted: bool) -> str:
    return f"{'weighted ' if is_weighted else ''}mean over the steps"


def _on_times(timings: Timings, names: Mapping[str, str]) -> Iterator[str]:
    goal = _shared_goal(timings)
    yield f"Time to {goal}." if goal else "Time to each setting's target."
    takes = dict.fromkeys(
        describe_mean(is_weighted=one.answer._is_weighted) if one.answer.running_mean else "last iterate"
        for one in timings.values()
        if one.answer.ok
    )
    bounded = " or the ".join(takes) or "last iterate"
    unproved = [names[name] for name, one in timings.items() if math.isinf(one.steps["proved"])]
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
            yield f"No time is proved for {join_with_and(dict.fromkeys(unproved))}."


def _describe_task(experiment: Experiment) -> list[str]:
    problem = experiment._problem
    data, _ = without_options(getattr(problem, "data", None))
    names = ("d", "L", "mu", "sigma2", "zeta2_star") if data is None else ("lam", "batch", "shards")
    options = {name: getattr(problem, name, None) for name in names}
    if options.get("shards") == "homogeneous":
        options["shards"] = "iid"
    options["dtype"] = getattr(experiment.dtype, "__name__", experiment.dtype)
    options |= {"accumulate": None if experiment.accumulate == 1 else experiment.accumulate}
    samples = None if data is None or options["shards"] == "copies" else getattr(problem, "A", None)
    return [
        experiment._method.title or experiment._method.name,
        f"{problem.name} on {Path(data).name}" if isinstance(data, str | Path) else problem.name,
        *([f"{samples.shape[0]:,} samples with {samples.shape[1]:,} features"] if samples is not None else []),
        *(f"{name} = {_format(value)}" for name, value in options.items() if value),
        *([] if getattr(problem, "stochastic", True) else ["exact gradients"]),
        counted(problem.n, "worker"),
        *([] if experiment.x0 is None else ["from a given start"]),
        *(
            f"{name} = {_format(value)}"
            for name, value in experiment.hyper.items()
            if isinstance(value, str | float | int)
        ),
        *(Path(part).name for part in (experiment.compressor, experiment.topology) if isinstance(part, str)),
    ]


def _format(value: object) -> str:
    return f"{value:.3g}" if isinstance(value, float) else str(value)


def _shared(descriptions: Mapping[str, list[str]]) -> list[str]:
    first, *others = descriptions.values()
    return [part for part in first if all(part in other for other in others)]
