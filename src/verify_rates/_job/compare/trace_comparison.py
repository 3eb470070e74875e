"""Compare methods along a recorded bandwidth trace.

``check_trace_options`` refuses what has no meaning on a trace, and ``compute_studies_on_trace`` computes the results.
DeCo's rule depends on the network, so a method that follows it becomes one entrant for each network, and their
points are joined again.  The best static choice in hindsight takes over the rule's own static choice, where that is
faster than what its search has found.

That rule picks the delay tau and the compression ratio delta from the bandwidth and the latency, and a method that
follows it has a ``control``.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

import numpy as np

from verify_rates._job.compare.answer.doubts import join_notes, warn_of_mean_time, with_notes
from verify_rates._job.compare.answer.result import Choices, Study
from verify_rates._job.compare.work import compute_studies
from verify_rates._job.pricing.axes import Axis, Link
from verify_rates._job.pricing.bandwidth_trace import require_fixed_speeds
from verify_rates._job.pricing.number_formats import format_number, format_range
from verify_rates._job.pricing.settings import BATCHES, DELTA, Choice
from verify_rates._job.pricing.trace_costs import TraceCosts
from verify_rates._job.tuning.question.deco_options import ADAPTIVE, BASE_METHOD
from verify_rates._job.tuning.question.listed_methods import choose_compressor
from verify_rates._job.tuning.question.open_question import DELAY, OpenQuestion
from verify_rates._job.tuning.question.scope import Scope
from verify_rates._job.tuning.runs.deco_controller import AdaptiveDeco, BestInHindsight, StaticDeco
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._support.lists import join_with_and
from verify_rates.errors import UsageError
from verify_rates.theory._timeline.encoding import in_buckets
from verify_rates.theory._timeline.transports import DIRECT, UPLOADS

# The fields of a point that belong to the prediction on the quadratic model, with their values if there is none.
NO_PREDICTION = {
    "predicted": math.nan,
    "predicted_settings": {},
    "predicted_gamma": math.nan,
    "predicted_batches": 1,
    "at_prediction": math.nan,
    "prediction_failed": False,
}
OF_THE_BOUND = ("settings", "batches", "gamma", "regime", "pace", "bound", "forced", "at_numbers")


def check_trace_options(entries: Sequence[OpenQuestion], scope: Scope) -> None:
    """Refuse a method that needs a trace and has none, and all that a trace cannot time."""
    following_deco = [entry for entry in entries if entry.control]
    if scope.network.recording is None:
        if following_deco:
            raise UsageError(
                f"{following_deco[0].label} chooses by the link; give a trace or a bandwidth, and leave over out."
            )
        return
    require_fixed_speeds(scope.network.speeds.bandwidths, scope.network.speeds.random)
    for entry in entries:
        if entry.is_asynchronous:
            raise UsageError(
                f"the workers of {entry.label} do not wait, and that is not timed on a trace; leave it out."
            )
    for entry in following_deco:
        _require_deco_assumptions(entry, scope)


def _require_deco_assumptions(entry: OpenQuestion, scope: Scope) -> None:
    """Refuse what DeCo's rule does not model.  It knows one transfer and latency a step, and chooses delta itself."""
    network, messages = scope.network, choose_compressor(entry)
    unmodelled = {
        f"a collective other than {DIRECT}": network.collective not in (None, UPLOADS, DIRECT),
        "a blocking link": network.link != "fifo",
        "buckets": "buckets" in network.exchange or (isinstance(network.encode, str) and in_buckets(network.encode, 1)),
    }
    if named := [name for name, is_given in unmodelled.items() if is_given]:
        raise UsageError(f"DeCo's rule is for one transfer a step, and not for {named[0]}; leave one of them out.")
    if not (messages and messages.is_tuned) or any(link.delta is not None for link in scope.links):
        raise UsageError(
            f"{entry.label} chooses the compression ratio itself; leave delta out, and name topk or randk without k."
        )
    if entry.claims and entry.adapts:
        raise UsageError(
            f"a claim is about fixed settings, and {ADAPTIVE} changes them; compare {BASE_METHOD} instead."
        )
    if scope.predict_only and entry.adapts:
        raise UsageError(
            f"{ADAPTIVE} changes its delay and its compression ratio, which has no prediction; it needs runs."
        )


def compute_studies_on_trace(entrants: Sequence[Entrant], jobs: int, scheduler: str | None) -> list[list[Study]]:
    """Return for each entrant one study for each axis."""
    split = [_split_by_network(entrant) for entrant in entrants]
    all_parts = [part for parts in split for part in parts]
    finished = iter(compute_studies(all_parts, jobs, scheduler))
    results = [
        _join_parts(entrant, parts, [next(finished) for _ in parts])
        for entrant, parts in zip(entrants, split, strict=True)
    ]

    # The search in hindsight is local, so it may have missed the choice of DeCo's rule.
    for index, entrant in enumerate(entrants):
        for other, other_studies in zip(entrants, results, strict=True):
            if _is_rival_of(entrant, other):
                results[index] = list(map(_take_faster_points, results[index], other_studies))

    return [
        [_with_notes_on_trace(study, entrant, entrants) for study in studies]
        for entrant, studies in zip(entrants, results, strict=True)
    ]


def _join_parts(entrant: Entrant, parts: Sequence[Entrant], studies: Sequence[list[Study]]) -> list[Study]:
    """Return the entrant's study for each axis, from the studies of its parts."""
    by_link = {
        part.mean_link: _insert_choices_of_rule(part, own_studies[0])
        for part, own_studies in zip(parts, studies, strict=True)
        if isinstance(part, StaticDeco)
    }
    if not by_link:  # it was not split
        return studies[0]
    return [_join_networks(by_link, axis) for axis in entrant.scope.axes]


def _split_by_network(entrant: Entrant) -> list[Entrant]:
    """Return one entrant for each network if the method follows DeCo's rule, and else a single one."""
    scope = entrant.scope
    if not entrant.control:
        return [BestInHindsight.converted_from(entrant) if entrant.is_in_hindsight else entrant]
    axes = {axis.link_at(value): replace(axis, values=[value]) for axis in scope.axes for value in axis.values}
    kind = AdaptiveDeco if entrant.adapts else StaticDeco
    return [kind.converted_from(replace(entrant, scope=replace(scope, axes=(axis,)))) for axis in axes.values()]


def _insert_choices_of_rule(entrant: StaticDeco, study: Study) -> Study:
    """Return the study with the rule's delay and delta, in place of the placeholders of the search."""
    study = replace(study, defaults={})
    if isinstance(entrant, AdaptiveDeco):
        return _insert_adaptive_choices(entrant, study)

    (point,) = study.points
    point = replace(point, tuned_settings=_static_choice(entrant, point.tuned_batches) if study.is_measured else {})
    if study.is_measured:
        point = replace(point, rule_settings=entrant.choice_for_model(point.tuned_batches))
    if point.predicted_settings:
        point = replace(point, predicted_settings=_static_choice(entrant, point.predicted_batches))
    objective = entrant.deco_options.objective
    remark = f"{study.title} minimises {objective} once, for the mean bandwidth and latency of the whole trace"
    return with_notes(replace(study, points=[point]), [remark], _warn_of_least_delta(entrant, point.tuned_batches))


def _warn_of_least_delta(entrant: StaticDeco, batches: int) -> Iterator[str]:
    least = entrant.deltas[0]
    if entrant.bits(least) > entrant.deco_rule(batches).compute * entrant.mean_link.bandwidth:
        yield (
            f"Warning: DeCo's rule asks for a delta below {format_number(least)}, "
            f"the least that is tried with this problem's {entrant.problem.d:,} entries"
        )


def _insert_adaptive_choices(entrant: AdaptiveDeco, study: Study) -> Study:
    """Return the study with the means of the delay and of delta over its runs, and without a prediction."""
    (point,) = study.points
    means, courses = {}, []
    if math.isfinite(point.tuned):
        delays, deltas = entrant.delays_and_deltas(point.tuned_batches, round(point.tuned_steps))
        means = {f"mean_{DELTA}": float(deltas.mean()), f"mean_{DELAY}": float(delays.mean())}
        courses = list(_record_courses(entrant, point.tuned_batches, steps=delays.shape[1]))

    control, title, warnings = entrant.deco_options, study.title, []
    remarks = [
        f"{title} minimises {control.objective} once in {control.every} steps, for the link that its finished "
        "transfers have shown; we wrote the paper's rule from memory",
        f"Each seed of {title} has its own start, and its steps are those after which their mean error is accurate",
    ]
    if control.rule:
        least = entrant.deltas[0]
        remarks[0] = (
            f"{title} gets the link that its finished transfers have shown, and delta is rounded to whole entries"
        )
        if any(min(course.delta) <= least for course in courses):
            warnings.append(f"Warning: {title} has delta = {format_number(least)}, and this problem allows no less")
    return replace(
        with_notes(study, remarks, warnings),
        points=[replace(point, tuned_settings=means, **NO_PREDICTION)],  # type: ignore[arg-type]
        why_no_prediction=f"{title} has no prediction, since its delay and its compression ratio change",
        _courses=[courses],
    )


def _record_courses(entrant: AdaptiveDeco, batches: int, steps: int) -> Iterator[Choices]:
    trace = entrant.recording.scaled_to(entrant.mean_link)
    for start, course in zip(entrant.recording.starts, entrant.courses(batches), strict=True):
        seconds = np.append(0.0, course.ready[:steps])
        yield Choices(trace, start, seconds, course.measured[:steps], course.tau[:steps], course.delta[:steps])


def _static_choice(entrant: StaticDeco, batches: int) -> dict[str, float]:
    """Return the delay and the delta that the rule picks for the means of the trace."""
    settings = entrant.complete({BATCHES: batches})
    return {DELTA: settings[DELTA], DELAY: settings[DELAY]}


def _join_networks(by_link: Mapping[Link, Study], axis: Axis) -> Study:
    """Join the studies of single networks into one along the axis."""
    studies = [by_link[link] for link in axis.links]
    points = [replace(study.points[0], value=value) for study, value in zip(studies, axis.values, strict=True)]
    bounded = next((study for study in studies if math.isfinite(study.points[0].bound)), studies[0])
    return replace(
        join_notes(next((study for study in studies if study.objections), bounded), studies, bounded.title),
        points=points,
        traces=[trace for study in studies for trace in study.traces],
        _courses=[courses for study in studies for courses in study._courses],
    )


def _is_rival_of(entrant: Entrant, other: Entrant) -> bool:
    """Return whether the first tunes tau and delta, and the other is DeCo's static choice with the same steps."""
    is_static = other.control and not other.adapts
    is_alike = entrant.problem_name == other.problem_name and entrant.asked.compressor == other.asked.compressor
    tunes_both = entrant.is_in_hindsight or entrant.label == replace(other, control=None).label
    return bool(tunes_both and is_static and is_alike and not entrant.scope.predict_only)


def _take_faster_points(study: Study, other: Study) -> Study:
    """Return the study with the other's runs wherever they are faster.  It keeps its own prediction and bound."""
    points, traces = list(study.points), list(study.traces)
    for index, (own, rival) in enumerate(zip(study.points, other.points, strict=True)):
        if math.isfinite(rival.tuned) and not own.tuned <= rival.tuned:  # also if its own time is NaN
            kept = (*NO_PREDICTION, *OF_THE_BOUND, "rule_settings")
            points[index] = replace(rival, **{name: getattr(own, name) for name in kept})
            traces[index] = other.traces[index]
    has_all = all(math.isfinite(point.tuned) for point in points)
    return replace(study, points=points, traces=traces, shortfall="" if has_all else study.shortfall)


def _with_notes_on_trace(study: Study, entrant: Entrant, entrants: Sequence[Entrant]) -> Study:
    """Say what the trace rules out, what was made of it, and where the method's steps were not timed as they are."""
    scope, costs, recording, name = entrant.scope, entrant.costs, entrant.scope.network.recording, study.title
    assert recording is not None and isinstance(costs, TraceCosts)
    remarks, warnings = list(recording.remarks()), [] if recording.is_constant else list(recording.warnings())
    if adaptive := join_with_and(dict.fromkeys(one.title for one in entrants if one.adapts)):
        if scope.predict_only:  # beside runs, the table has no prediction
            warnings.append(f"Warning: the prediction leaves out {adaptive}")
        else:
            remarks.append(f"The prediction leaves out {adaptive}")
    if "chance" in entrant.operations or costs.network(scope.links[0]).draws_graphs:
        remarks.append(f"On the trace, what {name} draws for all workers is timed as if it came at even intervals")
    if not (entrant.control or recording.is_constant):
        timed = [point for point in study.points if math.isfinite(point.tuned)]
        limits = ((costs.max_simulated_steps(Choice(point.tuned_settings)), point.tuned_steps) for point in timed)
        if passed := [limit for limit, steps in limits if limit < steps]:
            warnings.append(warn_of_mean_time(name, format_range(passed, format_number)))
    return with_notes(study, remarks, warnings)
