"""The experiment as a part of its paper's page, in Markdown."""

import math
from collections.abc import Iterator, Sequence

from verify_rates._job.pricing.number_formats import format_duration, format_number, format_settings
from verify_rates._pages.claim_markdown import folded, prose
from verify_rates._pages.experiment.bounds import about_the_bounds
from verify_rates._pages.experiment.calls import calls_of
from verify_rates._pages.experiment.conditions import conditions_of
from verify_rates._pages.experiment.gains import Gain, Raced, Time, remarks_of, value_shown
from verify_rates._pages.experiment.map import about_the_map
from verify_rates._pages.experiment.opening_race import in_order, why_first
from verify_rates._pages.experiment.stored_results import Stored
from verify_rates._support.lists import join_with_and
from verify_rates.theory._experiment import PaperExperiment, Race

GAIN = (
    "A gain is the baseline's time divided by that of the paper's method, with its interval over fresh seeds. "
    "The wall-clock times are simulated, as [the overview](../papers.md#how-to-read-a-gain) "
    "explains. "
    "These tasks are small, so a missing gain refutes no paper."
)
COLUMNS = (
    "The seconds have their 95 % interval in brackets. The prediction comes from a quadratic model of the problem. "
    "B is the gradient accumulation, and δ the compression ratio."
)
NO_HINDSIGHT = "No setting was changed after a look at these results."


def figure_name(slug: str) -> str:
    return f"{slug}.seconds.png"


def section(slug: str, experiment: PaperExperiment) -> str:
    stored = Stored(slug)
    races = [Raced(race, stored) for race in in_order(experiment)]
    commands = "\n".join(calls_of(experiment))
    numbers = [COLUMNS, *map(_numbers, races), "The experiment consists of these calls:", f"```text\n{commands}\n```"]
    hindsight = experiment.hindsight and f"**Chosen after a look at results.** {prose(experiment.hindsight)}"
    opening = f"The first task follows [one rule](../papers.md#which-task-comes-first): {prose(why_first(experiment))}."
    parts = [
        about_the_map(slug, experiment.map) if experiment.map else "",
        "## Does it help?",
        f"**The paper's claim, in our words.** {prose(experiment.headline)} This needs {prose(experiment.needs)}.",
        *(_answers(raced, experiment.without_idea) for raced in races),
        GAIN,
        prose(experiment.finding),
        f"![{slug}: seconds to the target as the condition varies]({figure_name(slug)})",
        about_the_bounds(experiment, stored),
        f"**The setting.** {prose(experiment.setting)} {opening}",
        hindsight or NO_HINDSIGHT,
        f"In a clone, `python website/comparisons.py {slug} --again` repeats the experiment.",
        folded("All numbers, and the calls behind them", "\n\n".join(numbers)),
    ]
    return "\n\n".join(filter(None, parts))


def condition(race: Race) -> str:
    """That of the answers, as "the latency is 1 s"."""
    return f"the {race.varied.label or race.varied.name} is {value_shown(race.varied, race.varied.at)}"


def _answers(raced: Raced, without_idea: str) -> str:
    race = raced.race
    rows = [_row(f"{race.baseline.title}, at the given batch", raced.given_batch)]
    remarks = [race.why_one_batch]
    if gain := raced.best_batch:
        rows.append(_row(f"{race.baseline.title}, when both get their best batch", gain))
        remarks = list(_on_batches(gain, raced.batches))
    if gain := raced.own_idea:
        rows.append(_row(f"itself {without_idea} ({gain.rival.title})", gain))
    rows += [_row(gain.rival.title, gain) for gain in raced.over_rivals]
    head = f"On {race.task}, when {condition(race)}:"
    table = _table([f"{race.method.title} against", "gain", "its time", "the baseline's"], rows)
    return "\n\n".join(filter(None, [prose(head), table, prose(" ".join(remarks))]))


def _row(against: str, gain: Gain) -> list[str]:
    return [against, str(gain), seconds_shown(gain.own), seconds_shown(gain.rival)]


def seconds_shown(time: Time) -> str:
    return "not reached" if math.isnan(time.point.tuned) else format_duration(time.point.tuned)


def _on_batches(gain: Gain, tried: Sequence[int]) -> Iterator[str]:
    if tried:
        yield f"The best batch was sought up to {max(tried):,} times the given one."
    for time in (gain.own, gain.rival):
        if time.wants_more_batches:
            batches = time.point.tuned_batches
            yield f"{time.title} does best with {batches} batches, the most that were tried, so more may be faster."


def _numbers(raced: Raced) -> str:
    race, varied = raced.race, raced.race.varied
    times = [pair for one in race.contenders for pair in zip(varied.values, raced.times(one), strict=True)]
    if best := raced.best_batch:
        times += [(varied.at, one._replace(title=f"{one.title}, best batch")) for one in (best.own, best.rival)]
    rows = [[time.title, value_shown(varied, value), *_measurement(time)] for value, time in times]
    head = ["method", varied.label or varied.name, "seconds", "predicted", "steps", "tuned values"]
    shared, further = conditions_of([time for _, time in times], varied.name)
    if any(further):
        head.append("conditions")
        rows = [[*row, ", ".join(own) or "-"] for row, own in zip(rows, further, strict=True)]
    task = f"On {race.task}, all rows have {join_with_and(shared)}."
    notes = dict.fromkeys(note for _, time in times for note in remarks_of(time.study))
    parts = [prose(task), _table(head, rows), "\n".join(f"- {prose(note)}." for note in notes)]
    return "\n\n".join(filter(None, parts))


def _measurement(time: Time) -> list[str]:
    point = time.point
    if not time.arrives:
        return [seconds_shown(time), format_number(point.predicted), "-", time.study.shortfall]
    values = {"gamma": point.tuned_gamma, **point.tuned_settings, "B": point.tuned_batches}
    seconds = f"{format_number(point.tuned)} ({format_number(point.tuned_low)} to {format_number(point.tuned_high)})"
    ends = f"; at an end of what was tried: {point.at_ends}" if point.at_ends else ""
    return [seconds, format_number(point.predicted), f"{point.tuned_steps:,.0f}", format_settings(values) + ends]


def _table(head: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    first, *others = (f"| {' | '.join(map(prose, cells))} |" for cells in (head, *rows))
    return "\n".join([first, "|" + " --- |" * len(head), *others])
