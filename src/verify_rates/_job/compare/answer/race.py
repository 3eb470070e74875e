"""A comparison as a race: its records, and the sentences that only a comparison has."""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import cast

from verify_rates._job.compare.answer import text
from verify_rates._job.compare.answer.caveats import with_caveats
from verify_rates._job.compare.answer.records import RecordedPoint, list_entries
from verify_rates._job.compare.answer.result import Basis, Point, Study
from verify_rates._job.compare.answer.text import Sweep
from verify_rates._job.compare.answer.winner import choose_best_setting, choose_winner
from verify_rates._job.experiment.caveats import WARNING
from verify_rates._job.pricing.number_formats import (
    format_number,
    format_percent,
    format_quantity,
    format_range,
    format_ratio,
    format_settings,
    format_two_digits,
)
from verify_rates._job.pricing.settings import Settings
from verify_rates._job.race.record import Record
from verify_rates._job.race.remarks import say_once
from verify_rates._job.race.standings import why_no_winner
from verify_rates._job.race.text import Race
from verify_rates._job.race.winners import name_in_race
from verify_rates._job.tuning.question.deco_options import STATIC
from verify_rates._job.tuning.question.grid import NETWORK
from verify_rates._job.tuning.ranking import TIE
from verify_rates._support.lists import grouped, join_with_and
from verify_rates._support.screen import in_columns
from verify_rates.theory._symbolic.vectors.hints import Hint
from verify_rates.theory._typeset.captions import format_value

LIMITS = {"tau": 0, "H": 1, "delta": 1, "buffer": 1}  # no map can reach past these; by default past 0


def race_of(result: Sweep, only: tuple[Sweep, int] | None = None) -> Race:
    entries, baselines = list_entries(result, only)
    entries, studies = with_caveats(entries, baselines), result.studies
    notes = [
        *(f"{note}." for note in _describe_setups(studies, briefly=True)),
        *(f"{note}." for study in studies for note in _qualify_bound(study, briefly=True)),
        *warn_of_step_sizes([entry.point for entry in entries]),
        *_describe_batch_gain(entries),
    ]
    return Race(
        [entry.record for entry in entries],
        [entry.record for entry in baselines],
        verdict="" if result.over else _state_verdict(studies),
        leads=text.is_verdict_first(studies),
        findings=[*_describe_best_cell(result, entries, baselines), *_describe_rule(result, entries)],
        notes=list(dict.fromkeys(notes)),
        next_steps=[f"{Hint.WHOLE_COMPARISON}."],
    )


def long_text(result: Sweep) -> str:
    """Write the whole tables, the notes and the theorems."""
    race, (entries, _) = race_of(result), list_entries(result)
    if text.has_verdict(result.studies) and not result.over:
        race = replace(race, verdict=text.write_verdict(result.studies))
    said = " ".join([race.headline, *race.list_notes(is_brief=False)])
    by_problem = grouped(entries, lambda entry: entry.record.task.problem)
    notes = {problem: list(dict.fromkeys(_list_notes(own))) for problem, own in by_problem.items()}

    def list_unsaid(record: Record) -> Iterator[str]:
        return (note for note in notes[record.task.problem] if note.removeprefix(WARNING) not in said)

    lines = [*say_once(race.records, list_unsaid), *say_once(race.records, _name_values_of_bound)]
    theorems = (_describe_bound(study, result.axis) for study in result.studies if study.statement or study.finding)
    return race.details(map(in_columns, lines), result.advice, *(() if result.over else theorems))


def _list_notes(entries: Sequence[RecordedPoint]) -> Iterator[str]:
    """Yield the notes on one problem, and then those on each of its methods."""
    studies = list({id(entry.study): entry.study for entry in entries}.values())
    yield from _describe_setups(studies)
    yield from studies[0].task
    for study in studies:
        yield from study.remarks
        yield from (f"On some network, for {study.title}, {point.unpaid}" for point in study.points if point.unpaid)
        if study.why_no_prediction:
            yield study.why_no_prediction
        if study.why_not_forced:
            yield f"The worst case of {study.title} has no lower edge: {study.why_not_forced}"
        yield from _qualify_bound(study)


def _name_values_of_bound(record: Record) -> list[str]:
    values = cast(Settings, record.checked.values)
    varied = record.setting.labels
    chosen = {name: value for name, value in values.items() if name not in varied and math.isfinite(value)}
    return [f"the bound is for {format_settings(chosen)}"] if chosen else []


def _describe_bound(study: Study, axis: str) -> Iterator[str]:
    """Yield the lines on its theorem, its verdict and its gap."""
    yield f"{study.method}, {study.problem}"
    if statement := study.statement:
        is_said = "is claimed to be" if study.is_claim else "is"
        compressor = [f"the compressor is {statement.compressor}"] if statement.compressor else []
        yield f"  after k rounds, {statement.quantity} {is_said} at most {statement.bound}"
        yield f"  if {', '.join([*statement.region, *compressor])}"
        yield from (f"  {line}" for line in statement.seconds.splitlines())
    if study.finding:
        yield text.wrap_item(f"{study.outcome}: {study.finding}.")
    if gap := study.gap:
        product = " x ".join(f"{format_two_digits(size)} {cause}" for cause, size in gap.factors.items())
        where = f"{axis} {format_quantity(axis, gap.value)}"
        yield text.wrap_item(f"The bound over the tuned runs, at {where}: {format_two_digits(gap.total)} = {product}.")


def _describe_setups(studies: Sequence[Study], briefly: bool = False) -> Iterator[str]:
    """Name the compressors and the untuned values.  ``briefly`` omits a given compressor, and options that are off."""
    titles: dict[str, dict[str, None]] = {}
    for study in studies:
        parts = [study.compressor] if study.compressor and not (briefly and "compressor=" in study.method) else []
        if defaults := [f"{name} = {value:g}" for name, value in study.defaults.items() if value or not briefly]:
            parts.append(f"the {'defaults' if len(defaults) > 1 else 'default'} {', '.join(defaults)}")
        if study.fixed:  # only in results that version 1.0 has stored
            values = ", ".join(f"{name} = {text}" for name, text in study.fixed.items())
            parts.append(f"{values}, as its bound requires")
        if parts:
            titles.setdefault(" and ".join(parts), {})[study.title] = None
    for setup, own in titles.items():
        yield f"{join_with_and(own)} {'uses' if len(own) == 1 else 'use'} {setup}"


def _qualify_bound(study: Study, briefly: bool = False) -> Iterator[str]:
    """Say what weakens the method's bound."""
    name = study.title
    if study.basis is Basis.ORDER:  # a claim in O(...), whose id is the `origin`
        yield f"The claim {study.origin} has unknown constants, which the table sets to 1"
    elif study.basis is Basis.RATE and not briefly:  # proved for given numbers; `origin` says why there is no theorem
        yield f"The bound of {name} is `rate` for the chosen parameter values: {study.origin}"
    if study.has_unchecked_rate:
        yield f"The rate of {name} is not independently checked"
    if study.unmet:
        yield f"The bound of {name} needs {', '.join(study.unmet)}, which this problem does not meet"
    elif math.isfinite(study.least_promised):
        least = format_percent(float(format_number(study.least_promised)))
        yield f"The bound of {name} does not promise this accuracy; at best it promises {least} of the first error"


def _state_verdict(studies: Sequence[Study]) -> str:
    """Each bound that is contradicted, claimed or untested gets a line."""
    if text.is_verdict_first(studies):
        return text.write_verdict(studies, about=[study for study in studies if text.is_verdict_first([study])])
    if not text.has_verdict(studies):
        return ""
    if text.verdict(studies) == text.CONSISTENT:
        has_all = all(study.is_tested and study.basis is not Basis.RUNS for study in studies)
        return f"The bounds are {text.verdict_line(studies)}{'' if has_all else ', but some methods have none'}."
    findings = text.list_findings([study for study in studies if not study.is_tested])
    return " ".join([f"The verdict on the bounds is {text.verdict_line(studies)}.", *findings])


def warn_of_step_sizes(points: Sequence[Point]) -> Iterator[str]:
    """Warn that a bound's time is not about the tuned runs, if these have other settings or clearly longer steps."""
    ratios = [point.tuned_gamma / point.gamma for point in points]  # the runs' step size over the bound's
    longest = max(filter(math.isfinite, ratios), default=1.0)
    if longest > TIE:
        times = format_ratio(longest)
        yield f"The bounds have their own values; the tuned learning rates are up to {times} times larger."
    elif any(point.tuned_settings.get(name, one) != one for point in points for name, one in point.settings.items()):
        yield "The bounds have their own values, which the details name."


def _describe_batch_gain(entries: Sequence[RecordedPoint]) -> Iterator[str]:
    """Only plain SGD, which may take part under another name, is also timed at the given batch."""
    gains = [(one.point.at_given_batch / one.point.tuned, one.record.title) for one in entries]
    gain, title = max((pair for pair in gains if math.isfinite(pair[0])), default=(1.0, ""))
    if gain > TIE:
        yield f"Gradient accumulation has made {title} up to {format_ratio(gain)} times faster."


def _describe_best_cell(
    result: Sweep, entries: Sequence[RecordedPoint], baselines: Sequence[RecordedPoint]
) -> Iterator[str]:
    """Name the cell that the advice is about, and say if further values might be faster."""
    own = [one for one in entries if one.study.problem == result.studies[0].problem]
    if not result.over or why_no_winner([one.record for one in own]):
        return
    if (best := choose_best_setting(own, baselines)) is None:
        return
    race = [one for one in own if one.record.setting.case == best.record.setting.case and one.point.tuned < math.inf]
    fastest, winner = min(race, key=lambda one: one.point.tuned), choose_winner(result)
    if fastest is not best and winner and not winner.record.is_reference:
        yield f"Of the tied settings, we recommend {name_in_race(best.record)}, which is nearest to plain SGD."
    setting = fastest.record.setting
    ends = [
        setting.labels[name]
        for name, values in result.over.items()
        if name not in NETWORK and setting.values[name] in {values[0], values[-1]} - {LIMITS.get(name, 0)}
    ]
    if ends:
        yield f"The fastest setting lies at the edge of the map, at {' '.join(ends)}."


def _describe_rule(result: Sweep, entries: Sequence[RecordedPoint]) -> Iterator[str]:
    """Say what DeCo's rule has chosen for the timed model.  The runs keep whole entries of the problem."""
    points = [one.point for one in entries if one.record.method == STATIC]
    points += [point for study in result.by_rule for point in study.points]
    if not (points := [point for point in points if point.rule_settings and point.tuned_settings]):
        return
    by_rule = _describe_delay_and_ratio([point.rule_settings for point in points])
    of_runs = _describe_delay_and_ratio([point.tuned_settings for point in points])
    batches = [point.tuned_batches for point in points]
    at_batches = f", at {format_range(batches, str)} batches a step" if max(batches) > 1 else ""
    yield f"DeCo's rule (from memory): {by_rule}{at_batches}."
    if by_rule != of_runs:
        yield f"The problem has too few entries to test that ratio, so the runs have {of_runs}."
    if at_batches:
        yield "Set accumulate to 1 for its choice at your own batch."


def _describe_delay_and_ratio(choices: Sequence[Mapping[str, float]]) -> str:
    delay, ratio = (format_range([one[name] for one in choices], format_value) for name in ("tau", "delta"))
    return f"delay {delay}, ratio {ratio}"
