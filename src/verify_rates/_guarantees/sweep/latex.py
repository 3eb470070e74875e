"""The table of a sweep for a paper: a row for each rival, and a column for each network or each cost."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from verify_rates._experiment.costs import Cost
from verify_rates._experiment.times import name_error
from verify_rates._guarantees.result import Guarantees
from verify_rates._guarantees.sweep.changed_values import list_surprises_of_bound
from verify_rates._guarantees.sweep.names import (
    Labels,
    format_last_value,
    list_formulas,
    list_last_measures,
    name_last_value,
    name_place,
    prose_names,
)
from verify_rates._guarantees.sweep.overview import BIT_UNITS, count_thousands, scale_budget
from verify_rates._guarantees.sweep.record import Record
from verify_rates._guarantees.sweep.recording import records_of
from verify_rates._guarantees.sweep.remarks import name_of_rival
from verify_rates._guarantees.sweep.standings import LAST, group_by_place, list_leaders, unit_of_budget, units_to_print
from verify_rates.theory._typeset.captions import equation
from verify_rates.theory._typeset.result_table import (
    MISSING,
    Cell,
    Row,
    Section,
    format_entry,
    format_interval,
    typeset_table,
)
from verify_rates.theory._typeset.text import Latex

BOUNDS = ("proved", "claimed")
INTERVAL = "interval"


class Column(NamedTuple):
    """The rivals on one network, in one unit."""

    race: Sequence[Record]
    unit: str

    @property
    def thousands(self) -> int:
        """The power of 1000 in which its bits are written."""
        return count_thousands([(one.limit or one.cost).bits for one in self.race]) if self.unit == "bits" else 0

    def write(self, cost: Cost) -> str:
        return format_entry(cost.of(self.unit) / 1000**self.thousands, is_count=self.unit in ("rounds", "steps"))


class Entry(NamedTuple):
    """The cells of one rival, one for each column: those of its runs, and those of each kind of bound."""

    label: str
    runs: list[Cell]
    bounds: dict[str, list[Cell]]


def typeset_settings(answers: Guarantees, labels: Labels) -> Latex:
    records = records_of(answers)
    names, formulas = prose_names(records, labels), list_formulas(records, labels)
    if records[0].leads_with_last:
        sections = [_tabulate_last_values(records, measure, names) for measure in list_last_measures(records)]
        sections += [_tabulate_budget(records, unit, names)] if (unit := unit_of_budget(records)) else []
    else:
        sections = list(_tabulate_costs(records, names))
    with_formulas = [one._replace(rows=[row._replace(formulas=formulas) for row in one.rows]) for one in sections]
    return Latex.of([typeset_table(with_formulas)])


def _tabulate_last_values(records: Sequence[Record], measure: str, names: Mapping[str, str]) -> Section:
    recorded = [record for record in records if measure in record.last]
    cells = {
        record.setting.name: _cell_of_last_value(record, measure, race)
        for race in group_by_place(recorded).values()
        for record in race
    }
    return _by_place(name_last_value(measure, records), cells, records, names)


def _tabulate_budget(records: Sequence[Record], unit: str, names: Mapping[str, str]) -> Section:
    name, costs = scale_budget(records, unit)
    cells = {setting: Cell(format_entry(cost, is_count=unit == "rounds")) for setting, cost in costs.items()}
    return _by_place(f"{name} spent", cells, records, names)


def _by_place(title: str, cells: Mapping[str, Cell], records: Sequence[Record], names: Mapping[str, str]) -> Section:
    """Each task and network has a column.  The ``cells`` are given by the names of their settings."""
    races = list(group_by_place([record for record in records if record.setting.name in cells]).values())
    columns = [{name_of_rival(record): cells[record.setting.name] for record in race} for race in races]
    rows = [Row(name, [column.get(typed, Cell("")) for column in columns]) for typed, name in names.items()]
    header = [name_place(race[0], records) for race in races]
    return Section(title, header, rows) if any(header) else Section("", [[title]], rows)


def _cell_of_last_value(record: Record, measure: str, race: Sequence[Record]) -> Cell:
    value = record.last[measure]
    if math.isnan(value.mean):
        return Cell(MISSING)
    mean, low, high = (format_last_value(measure, one) for one in (value.mean, value.low, value.high))
    is_bold = measure == record.last_measure and any(record is one for one in list_leaders(race, LAST))
    return Cell(mean, format_interval(low, high) if value.has_interval else "", is_bold)


def _tabulate_costs(records: Sequence[Record], names: Mapping[str, str]) -> Iterator[Section]:
    by_task: dict[str, list[Column]] = {}
    for race in group_by_place(records).values():
        task = ", ".join(name_place(race[0], records, left_out=race[0].setting.of_network))
        by_task.setdefault(task, []).extend(Column(race, unit) for unit in units_to_print(records))

    is_tuned = any(record.was_tuned for record in records)
    for task, columns in by_task.items():
        header = [_name_column(column, records) for column in columns]
        arrange = _side_by_side if len(columns) == 1 else _stacked
        yield arrange(task, header, list(_make_entries(columns, names, is_tuned=is_tuned)))


def _stacked(title: str, header: list[list[str]], entries: Sequence[Entry]) -> Section:
    rows = []
    for entry in entries:
        rows.append(Row(entry.label, entry.runs))
        rows += [Row(f" {kind}", cells) for kind, cells in entry.bounds.items()]  # the space indents a label
    return Section(title, header, rows)


def _side_by_side(title: str, header: list[list[str]], entries: Sequence[Entry]) -> Section:
    """A single cost leaves room for its interval and its bounds in the same line."""
    has_intervals = any(entry.runs[0].interval for entry in entries)
    kinds = [kind for kind in BOUNDS if any(kind in entry.bounds for entry in entries)]

    rows = []
    for label, (cell,), bounds in entries:
        cells = [cell._replace(interval=""), Cell(cell.interval)] if has_intervals else [cell]
        cells += [bounds[kind][0] if kind in bounds else Cell("") for kind in kinds]
        rows.append(Row(label, cells))

    further = [INTERVAL, *kinds] if has_intervals else kinds
    return Section(title, [*header, *([name] for name in further)], rows)


def _name_column(column: Column, records: Sequence[Record]) -> list[str]:
    network = name_place(column.race[0], records, left_out=column.race[0].setting.of_task)
    if network and column.unit == "seconds":
        return network
    return [*network, BIT_UNITS[column.thousands] if column.unit == "bits" else column.unit]


def _make_entries(columns: Sequence[Column], names: Mapping[str, str], *, is_tuned: bool) -> Iterator[Entry]:
    for index, first in enumerate(columns[0].race):
        cells = [_cell_of_runs(column.race[index], column, is_tuned=is_tuned) for column in columns]
        is_mixed = any(record.measure != first.measure for record in columns[0].race)
        label = names[name_of_rival(first)] + (f" ({name_error(first.measure)})" if is_mixed else "")
        bounds = {}
        for kind in BOUNDS:
            cost = first.checked.costs.get(kind)
            if cost and math.isfinite(cost.steps) and first.checked.measure == first.measure:
                bounds[kind] = [Cell(one.write(one.race[index].checked.costs[kind])) for one in columns]
        if bounds and (values := [equation(one, first.checked.values[one]) for one in list_surprises_of_bound(first)]):
            label += f" ({'proved for ' if first.was_tuned else ''}{', '.join(values)})"
        yield Entry(label, cells, bounds)


def _cell_of_runs(record: Record, column: Column, *, is_tuned: bool) -> Cell:
    if record.was_tuned != is_tuned:  # the tuner could not take it
        return Cell(MISSING)
    if record.limit and math.isfinite(record.limit.of(column.unit)):
        return Cell(f"over {column.write(record.limit)}")
    timed = record.timed
    interval = format_interval(column.write(timed.low), column.write(timed.high)) if timed.has_interval else ""
    is_bold = is_tuned and any(record is one for one in list_leaders(*column))
    return Cell(column.write(record.cost), interval, is_bold)
