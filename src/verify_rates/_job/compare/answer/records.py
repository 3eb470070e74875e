"""A comparison as the plain records of a race.  Only stored fields are read, so that no output starts a run."""

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from verify_rates._job.compare.answer.old_phrases import facts_of
from verify_rates._job.compare.answer.result import Basis, Goal, Point, Study, Trace
from verify_rates._job.compare.answer.text import Sweep, has_verdict
from verify_rates._job.experiment.costs import Cost
from verify_rates._job.experiment.times import name_error
from verify_rates._job.pricing.number_formats import format_quantity
from verify_rates._job.pricing.values import MAX_STEPS
from verify_rates._job.race.position import Position
from verify_rates._job.race.record import NEVER, UNKNOWN, Checked, Drawn, Record, Tuned
from verify_rates._job.race.task import TaskFacts
from verify_rates._job.tuning.question.grid import NETWORK, list_cells
from verify_rates._support.folders import without_folders
from verify_rates._support.lists import either
from verify_rates.solvers._engine.arrival import STAYS

RULE = "DeCo's rule"
SPLITS = {"iid": "IID data", "label": "non-IID data"}
Quantities = Mapping[str, str | float]


class RecordedPoint(NamedTuple):
    """The record of one of a study's points."""

    record: Record
    study: Study
    number: int

    @property
    def point(self) -> Point:
        return self.study.points[self.number]


def list_entries(
    result: Sweep, only: tuple[Sweep, int] | None = None
) -> tuple[list[RecordedPoint], list[RecordedPoint]]:
    """Return one for each problem, method and network or cell, and then those of a map's baselines.

    A network that lies on both axes counts once.  ``only`` names a single network, by its place in a sweep.
    """
    found: list[tuple[Quantities, Study, int]] = [
        ({**_name(study, result.studies), **cell, **sweep.fixed}, study, number)
        for sweep in (only[:1] if only else result.sweeps)
        for study in sweep.studies
        for number, cell in enumerate(list_cells(sweep.over or {sweep.axis: sweep.values}))
        if only is None or number == only[1]
    ]
    labels = {name: _label_values(name, [own[name] for own, *_ in found]) for name in found[0][0]}
    varied = [name for name in labels if len(labels[name]) > 1 or name in (result.over or ["method"])]
    of_network = frozenset(varied) & {*NETWORK, *(() if result.over else ["delta"])}
    fixed = [
        f"{name} {_write(name, found[0][0][name])}" for name in (*NETWORK, "delta") if name in labels.keys() - varied
    ]
    network = [words] if (words := ", ".join(filter(None, [*fixed, result.network]))) else []

    def enter(
        values: Quantities, study: Study, number: int, names: Sequence[str], *, is_baseline: bool
    ) -> RecordedPoint:
        position = Position(
            {name: values[name] for name in names},
            {name: labels[name].get(values[name], f"{name}={values[name]}") for name in names},
            of_task=frozenset(names) & {"problem"},
            of_network=of_network,
            named=frozenset(names) & {"problem", "method"},
            follows_network=True,
            network_changes_runs=True,
        )
        return RecordedPoint(
            _make_record(position, values, study, number, network, is_baseline=is_baseline), study, number
        )

    of_baselines = [name for name in labels if name == "method" or (name in varied and name in {"problem", *NETWORK})]
    baselines = (enter(*one, of_baselines, is_baseline=True) for one in _list_baselines(result))
    entries = (enter(*one, varied, is_baseline=False) for one in found)
    return _each_once(entries), _each_once(baselines)


def _list_baselines(result: Sweep) -> Iterator[tuple[Quantities, Study, int]]:
    for study in (*result.baselines, *result.rivals):
        for number, cell in enumerate(list_cells(result.over)):
            yield {**_name(study, result.studies), "method": study.title, **cell}, study, number
    for study in result.by_rule:
        yield {**_name(study, result.studies), "method": RULE}, study, 0


def _each_once(entries: Iterator[RecordedPoint]) -> list[RecordedPoint]:
    return list({entry.record.setting.name: entry for entry in entries}.values())


def _name(study: Study, studies: Sequence[Study]) -> dict[str, str]:
    """A problem that differs from another only in its split has that option at the end of its name."""
    problem, has_split, _ = study.problem.partition(" (shards=")
    split = SPLITS.get(facts_of(study).split) if has_split and study.problem.count("=") == 1 else None
    has_namesake = any(one.title == study.title and one.method != study.method for one in studies)
    return {
        "problem": without_folders(f"{problem}, {split}" if split else study.problem),
        "method": without_folders(study.method if has_namesake else study.title),
    }


def _write(name: str, value: str | float) -> str:
    if isinstance(value, str):
        return value
    return format_quantity(name, value) if name in (*NETWORK, "delta") else f"{value:g}"


def _label_values(name: str, values: Sequence[str | float]) -> dict[str | float, str]:
    """Numbers that would look alike keep all their digits."""
    if name in ("problem", "method"):
        return {value: f"{'method=' * (name == 'method')}{value}" for value in values}
    texts = {value: _write(name, value).replace(" ", "") for value in values}
    are_distinct = len(set(texts.values())) == len(texts)
    return {value: f"{name}={text if are_distinct else value}" for value, text in texts.items()}


def _in_seconds(seconds: float, steps: float = math.nan, bits: float = math.nan) -> Cost:
    return Cost(steps, math.nan, bits, seconds) if math.isfinite(seconds) else NEVER if seconds > 0 else UNKNOWN


def _make_record(
    position: Position, values: Quantities, study: Study, number: int, network: Sequence[str], *, is_baseline: bool
) -> Record:
    point, title = study.points[number], str(values["method"])
    facts = facts_of(study)
    assert facts.goal is not None
    measure = facts.goal.measure
    trace = study.traces[number] if study.traces else None
    compressor = study.compressor if values.get("delta", point.tuned_settings.get("delta")) != 1 else ""
    return Record(
        setting=position,
        task=TaskFacts(str(values["problem"]), split=facts.split),
        method=study.method.partition("(")[0],
        title=title,
        compressor=study.compressor,
        compressor_name=compressor,
        compared_measure=measure,
        target=facts.goal.target,
        goal=facts.goal.phrase,
        network=network,
        verdict=str(study.outcome),
        tuned=_record_runs(study, point, trace, measure, [] if title == RULE else list(position.labels)),
        checked=_record_bound(study, point, facts.bound_goals or [facts.goal], is_wanted=not is_baseline),
        drawn=[Drawn(measure, point.tuned_seeds, band="over the range of the first ones")],
        is_reference=is_baseline or facts.is_reference,
    )


def tuned_values(study: Study, point: Point) -> tuple[dict[str, float], int, float]:
    """Return the settings, the accumulated batches and the learning rate: of the runs, or else of the prediction."""
    if study.is_measured:
        return point.tuned_settings, point.tuned_batches, point.tuned_gamma
    return point.predicted_settings, point.predicted_batches, point.predicted_gamma


def _record_runs(study: Study, point: Point, trace: Trace | None, measure: str, varied: Sequence[str]) -> Tuned:
    settings, batches, gamma = tuned_values(study, point)
    values = {**study.defaults, **settings, "accumulate": batches, "gamma": gamma}
    was_open = {*(study.tuning.settings if study.tuning else settings), *point.rule_settings, "gamma"}
    was_open |= {"accumulate"} if study.tuning and len(study.tuning.batches) > 1 else set()
    values = {name: value for name, value in values.items() if name in was_open or (name, value) != ("accumulate", 1)}
    has_time = math.isfinite(point.tuned if study.is_measured else point.predicted)
    bits = float(np.interp(point.tuned_steps, trace.steps, trace.sent)) if trace else math.nan
    ages = (updates.mean_age for one, updates in zip(study.points, study.arrivals, strict=False) if one is point)
    return Tuned(
        measure,
        values if has_time else {},
        [name for name in values if has_time and name in was_open and name not in varied],
        _in_seconds(point.tuned, point.tuned_steps, bits),
        low=_in_seconds(point.tuned_low),
        high=_in_seconds(point.tuned_high),
        seconds_by_start=point.tuned_by_start,
        cut_at=_find_horizon(trace) if trace and math.isnan(point.tuned) else NEVER,
        seeds=point.tuned_seeds,
        were_run=study.is_measured,
        has_momentum=bool(study.tuning and study.tuning.has_momentum),
        predicted=_in_seconds(point.predicted),
        mean_age=next(ages, math.nan) if has_time else math.nan,
    )


def _find_horizon(trace: Trace) -> Cost:
    """An error must stay at the target, so the last part of a run rules out no arrival."""
    steps = min(math.floor(trace.steps[-1] / STAYS), MAX_STEPS)
    return _in_seconds(float(np.interp(steps, trace.steps, trace.seconds)), steps)


def _record_bound(study: Study, point: Point, goals: Sequence[Goal], *, is_wanted: bool) -> Checked:
    """The bounds of one study may be about another error on each network."""
    measures = list(dict.fromkeys(goal.measure for goal in goals))
    has_bound = is_wanted and math.isfinite(point.bound)
    has_proofs = is_wanted and (has_verdict([study]) or study.basis is not Basis.RUNS or has_bound)
    seconds = point.upper_edge if is_wanted else math.nan
    bound = _in_seconds(seconds, float(np.round(seconds / point.pace)))
    if has_proofs and math.isnan(seconds):  # one was looked for
        bound = NEVER
    costs = {"claimed": bound, "proved": UNKNOWN} if study.is_claim else {"proved": bound}
    costs |= {} if math.isnan(point.forced) else {"forced": _in_seconds(point.forced)}
    return Checked(
        either(map(name_error, measures)) if len(measures) > 1 else measures[0],
        either(goal.take for goal in goals),
        max(goal.target for goal in goals),
        {**point.settings, **({"accumulate": point.batches} if point.batches > 1 else {}), "gamma": point.gamma}
        if has_bound
        else {},
        {"simulated": UNKNOWN, **costs},
        has_proofs=has_proofs,
        has_bound=has_bound and not study.is_claim,
        has_claim=study.is_claim,
    )
