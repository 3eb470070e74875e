"""What a map has chosen: the values in each cell, and the delay and the compression ratio that each source prefers."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence

from verify_rates._compare.answer.panels import Map, Panel, Source, format_tick
from verify_rates._compare.answer.result import Point
from verify_rates._compare.answer.tables import format_setting
from verify_rates._pricing.number_formats import format_number, format_range
from verify_rates._support.screen import Table
from verify_rates._tuning.question.grid import Cell

QUANTITIES = ("tau", "delta")
CHOOSERS = {Source.RUNS: "runs", Source.MODEL: "prediction", Source.BOUND: "proof"}
RULE = "DeCo's rule"
BATCHES = "batches"


def chosen_in_cells(panel: Panel) -> list[dict[str, float]]:
    """Return the values that the panel's source has chosen for the fastest method in each cell.

    They leave out the learning rate and the map's axes, and the accumulated batches if no cell has several.
    """
    chosen: list[dict[str, float]] = [{} for _ in panel.cells]
    for index in panel.cells_with_time:
        point, tuning = panel.points[index], panel.leader(index).tuning
        settings, batches = {
            Source.RUNS: (point.tuned_settings, point.tuned_batches),
            Source.MODEL: (point.predicted_settings, point.predicted_batches),
            Source.BOUND: (point.settings, point.batches),
        }[panel.source]
        free = [name for name in (tuning.settings if tuning else ()) if name not in panel.cells[index]]
        chosen[index] = {name: settings[name] for name in free if name in settings} | {BATCHES: batches}
    if all(values.get(BATCHES, 1) == 1 for values in chosen):
        return [{name: value for name, value in values.items() if name != BATCHES} for values in chosen]
    return chosen


def tabulate_cell_choices(result: Map, panel: Panel) -> Table | None:
    """Return a table in the map's shape, with a line for each chosen quantity; None if nothing was chosen."""
    chosen = chosen_in_cells(panel)
    names = list(dict.fromkeys(name for values in chosen for name in values))
    if not names:
        return None
    *down, across = result.over
    columns = result.over[across]
    rows = []
    for name in names:
        for start in range(0, len(chosen), len(columns)):
            tick = "".join(format_tick(axis, panel.cells[start][axis]) for axis in down)
            cells = [format_setting(own[name]) if name in own else "-" for own in chosen[start : start + len(columns)]]
            rows.append(["" if start else f"  {name}", tick, *cells])
    return Table(["  chosen", " \\ ".join(result.over), *(format_tick(across, value) for value in columns)], rows)


def tabulate_choices(result: Map, row: Sequence[Panel]) -> Table | None:
    """Return the table of one problem; None unless the map ranks the delays and the ratios of one method by runs."""
    runs = row[0]
    is_ranked = runs.source is Source.RUNS and runs.cells_with_time and not runs.doubts
    if set(result.over) != set(QUANTITIES) or len(runs.studies) > 1 or not is_ranked:
        return None
    sources = [panel.source for panel in row]
    rows = []
    for chooser, cell, point in _list_choices(result, row):
        times = {Source.RUNS: point.tuned, Source.MODEL: point.predicted, Source.BOUND: point.bound}
        values = [format_tick(name, cell[name]) for name in QUANTITIES]
        seconds = [format_number(times[source]) + (" s" if math.isfinite(times[source]) else "") for source in sources]
        rows.append([f"  {chooser}", *values, str(point.tuned_batches), *seconds])
    return Table(["  chosen by", *QUANTITIES, "batches", *sources], rows)


def _list_choices(result: Map, row: Sequence[Panel]) -> Iterator[tuple[str, Cell, Point]]:
    for panel in row:
        index = min(panel.cells_with_time, key=lambda cell: panel.points[cell].tuned)
        tie = " (a tie)" if len(panel.marked) > 1 else ""
        yield CHOOSERS[panel.source] + tie, panel.cells[index], panel.studies[0].points[index]
    for study in result.by_rule:
        if study.problem == row[0].sgd.problem:
            (point,) = study.points
            yield f"{RULE}, rounded" if _is_rounded(point) else RULE, point.tuned_settings, point


def describe_choices(choices: Sequence[Mapping[str, float]]) -> str:
    """Write the delays and the ratios of some choices, as "tau = 2 and delta = 0.01 to 0.1"."""
    ranges = {name: format_range([one[name] for one in choices], format_setting) for name in QUANTITIES}
    return " and ".join(f"{name} = {values}" for name, values in ranges.items())


def _is_rounded(point: Point) -> bool:
    """A result of an earlier release has only the rounded values."""
    own, of_runs = point.rule_settings, point.tuned_settings
    return not own or describe_choices([own]) != describe_choices([of_runs])


def explain_choices(result: Map) -> str:
    rule = f" {RULE} (from memory) keeps your batch." if result.by_rule else ""
    points = [point for study in result.by_rule for point in study.points if point.rule_settings]
    if any(map(_is_rounded, points)):
        own = describe_choices([point.rule_settings for point in points])
        rule += f" It chooses {own}, but the runs keep whole entries."
    return f"The batches a step are those of the runs; a prediction or a bound chooses its own.{rule}"
