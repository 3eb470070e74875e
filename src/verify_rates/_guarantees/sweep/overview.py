"""The one table of a sweep's short answer.

Rivals are its rows, and networks, graphs or tasks its columns.  Two varied quantities of the rivals give a grid.  The
proved costs stand beside those of the runs if there is one column, and otherwise under them.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

from verify_rates._experiment.costs import format_count
from verify_rates._experiment.times import describe_target, name_error
from verify_rates._guarantees.given_rates import SINGLE_RUN
from verify_rates._guarantees.grid import short_name
from verify_rates._guarantees.sweep.names import (
    format_last_value,
    list_last_measures,
    name_budget,
    name_goal,
    name_last_measures,
    name_last_value,
)
from verify_rates._guarantees.sweep.record import LAST_ITERATE, Record, count_last_seeds, count_seeds, is_single_run
from verify_rates._guarantees.sweep.remarks import say_once
from verify_rates._guarantees.sweep.standings import (
    LAST,
    Rank,
    Standing,
    case_of,
    find_standings,
    unit_of_budget,
    units_of_costs,
    units_to_print,
)
from verify_rates._pricing.number_formats import format_number, format_ratio
from verify_rates._support.lists import either
from verify_rates._support.screen import Table

BIT_UNITS = ("bits", "kbit", "Mbit", "Gbit", "Tbit")
MARKS = {Rank.FIRST: "*", Rank.TIED: "=", Rank.UNDECIDED: "?"}
MEANINGS = {Rank.FIRST: "first", Rank.TIED: "tied, within 10 %", Rank.UNDECIDED: "undecided"}
INDENT = "  "


class Overview(NamedTuple):
    """The first ``labels`` columns of the table name its rows."""

    title: str
    table: Table
    labels: int
    notes: Sequence[str]


class _Block(NamedTuple):
    """One quantity, with a cell for each setting's name."""

    title: str
    cells: Mapping[str, str]


def make_overview(records: Sequence[Record]) -> Overview:
    across = _choose_across(records[0])
    standings = {unit: find_standings(records, unit) for unit in units_to_print(records)}
    of_runs: Iterator[_Block]
    if LAST in standings:
        title = f"The {name_last_measures(records)} after {name_budget(records)}:"
        of_runs = chain(_blocks_of_last_values(records, standings[LAST]), _block_of_budget(records))
    else:
        title, of_runs = f"To {name_goal(records)}:", _blocks_of_runs(records, standings)
    blocks = [*of_runs, *_blocks_of_bounds(records, list(standings))]
    notes = [
        *_explain_marks(records, [one for own in standings.values() for one in own.values()]),
        *_explain_seeds(records),
        *_name_errors(records),
    ]
    if across:
        return Overview(title, _stacked(records, blocks, across), 2, notes)
    rows = [[INDENT + _name_row(one), *(block.cells[one.setting.name] for block in blocks)] for one in records]
    return Overview(title, Table(["", *(block.title for block in blocks)], rows), 1, notes)


def _choose_across(record: Record) -> list[str]:
    """Name the varied quantities whose values get a column each."""
    of_case = [name for name, _ in case_of(record)]
    of_rivals = [name for name in record.setting.labels if name not in of_case]
    if len(of_rivals) != 2 or of_case:
        return of_case
    return [name for name in of_rivals if name != "method"][-1:]


def _name_row(record: Record, across: Sequence[str] = ()) -> str:
    labels = [label for name, label in record.setting.labels.items() if name not in across]
    return short_name(" ".join(labels)) or record.setting.experiment._method.name


def _stacked(records: Sequence[Record], blocks: Sequence[_Block], across: Sequence[str]) -> Table:
    """After an interrupt, some cells are missing."""
    by_row: dict[str, dict[tuple[str, ...], str]] = {}
    for record in records:
        column = tuple(map(record.setting.typed, across))
        by_row.setdefault(_name_row(record, across), {})[column] = record.setting.name
    columns = list(dict.fromkeys(column for names in by_row.values() for column in names))

    rows = [["", name, *(column[index] for column in columns)] for index, name in enumerate(across)]
    for block in blocks:
        for number, (label, names) in enumerate(by_row.items()):
            cells = [block.cells[names[column]] if column in names else "" for column in columns]
            rows.append(["" if number else INDENT + block.title, label, *cells])
    return Table(rows[0], rows[1:])


def count_thousands(bits: Sequence[float]) -> int:
    """Return the power of 1000 in which these bits are written."""
    least = min((one for one in bits if 1 <= one < math.inf), default=1)
    return min(int(math.log10(least) // 3), len(BIT_UNITS) - 1)


def _blocks_of_runs(records: Sequence[Record], standings: Mapping[str, Mapping[str, Standing]]) -> Iterator[_Block]:
    """On one network, the steps show what a method pays for its shorter step."""
    has_one_network = "seconds" in standings and not records[0].setting.of_network
    is_tuned, leading = any(record.was_tuned for record in records), next(iter(standings))
    for unit in [*standings, "steps"] if has_one_network else standings:
        thousands = count_thousands([(record.limit or record.cost).bits for record in records]) if unit == "bits" else 0
        cells = {}
        for record in records:
            standing = standings.get(unit, {}).get(record.setting.name, Standing())
            text = _write_runs(record, unit, 1000**thousands) if record.was_tuned == is_tuned else "no time"
            is_repeated = not is_tuned and record.checked.diverges and unit != leading
            cells[record.setting.name] = "-" if is_repeated else text + _mark(standing)
        yield _Block(BIT_UNITS[thousands] if unit == "bits" else unit, cells)
        if unit == leading and _shows_intervals(records):
            yield _Block("interval", {record.setting.name: _write_interval(record, unit) for record in records})


def _shows_intervals(records: Sequence[Record]) -> bool:
    """Tuned times have marks that say what their intervals decide.  Untuned ones have no ranking, and so no marks."""
    return not any(record.was_tuned or record.leads_with_last for record in records) and bool(count_seeds(records))


def _write_interval(record: Record, unit: str) -> str:
    if not record.checked.has_interval:
        return ""
    low, high = record.checked.low.of(unit), record.checked.high.of(unit)
    return f"{_write(low, unit)} {f'to {_write(high, unit)}' if math.isfinite(high) else 'or more'}"


def _explain_seeds(records: Sequence[Record]) -> Iterator[str]:
    if _shows_intervals(records):
        yield f"95 % intervals over {either(count_seeds(records))} seeds"
    if not any(record.was_tuned or record.leads_with_last for record in records):
        yield from say_once(records, lambda record: [SINGLE_RUN] if is_single_run(record) else [])


def _blocks_of_last_values(records: Sequence[Record], standings: Mapping[str, Standing]) -> Iterator[_Block]:
    for measure in list_last_measures(records):
        means, intervals = dict.fromkeys(standings, ""), dict.fromkeys(standings, "")
        for record in (record for record in records if measure in record.last):
            name, value = record.setting.name, record.last[measure]
            mean, low, high = (format_last_value(measure, one) for one in (value.mean, value.low, value.high))
            mark = _mark(standings[name]) if measure == record.last_measure else ""
            means[name] = "diverges" if math.isnan(value.mean) else mean + mark
            intervals[name] = f"{low} to {high}" if value.has_interval else ""
        yield _Block(name_last_value(measure, records), means)
        if any(intervals.values()):
            yield _Block("interval", intervals)


def _block_of_budget(records: Sequence[Record]) -> Iterator[_Block]:
    """Equal values after equal steps would hide that one method has communicated far less."""
    if unit := unit_of_budget(records):
        name, costs = scale_budget(records, unit)
        yield _Block(f"{name} spent", {setting: _write(cost, unit) for setting, cost in costs.items()})


def scale_budget(records: Sequence[Record], unit: str) -> tuple[str, dict[str, float]]:
    """Return the unit's printed name, and in it the cost of each setting's steps."""
    costs = {record.setting.name: record.spent.of(unit) for record in records if record.spent}
    thousands = count_thousands(list(costs.values())) if unit == "bits" else 0
    name = BIT_UNITS[thousands] if unit == "bits" else unit
    return name, {setting: cost / 1000**thousands for setting, cost in costs.items()}


def _write_runs(record: Record, unit: str, scale: int) -> str:
    cost, limit = record.cost, record.limit
    if math.isfinite(cost.steps):
        return _write(cost.of(unit) / scale, unit)
    if limit and 0 < limit.of(unit) < math.inf:
        return f"over {_write(limit.of(unit) / scale, unit)}"
    return "diverges" if record.checked.diverges and not record.was_tuned else "no time"


def _write(value: float, unit: str) -> str:
    return format_count(value) if unit in ("rounds", "steps") else format_number(value)


def _mark(standing: Standing) -> str:
    mark = MARKS.get(standing.rank, "")
    return f" ({format_ratio(standing.ratio)}{mark})" if _shows_ratio(standing) else mark


def _shows_ratio(standing: Standing) -> bool:
    return standing.rank is not Rank.TIED and 1 < standing.ratio < math.inf


def _explain_marks(records: Sequence[Record], standings: Sequence[Standing]) -> list[str]:
    ranks = {standing.rank for standing in standings}
    meanings = MEANINGS | ({Rank.TIED: "equal"} if records[0].leads_with_last else {})
    parts = [f"{mark} {meanings[rank]}" for rank, mark in MARKS.items() if rank in ranks]
    if records[0].leads_with_last and (seeds := count_last_seeds(records)):
        parts.append(f"95 % intervals of the means of {either(seeds)} seeds")
    parts += ["( ) ratio to the best"] if any(map(_shows_ratio, standings)) else []
    return ["; ".join(parts)] if parts else []


def _blocks_of_bounds(records: Sequence[Record], units: Sequence[str]) -> Iterator[_Block]:
    """They have the leading unit alone; the details have the others."""
    unit = units_of_costs(records)[0]
    for kind in ("proved", "claimed"):
        costs = {one.setting.name: one.checked.costs[kind].of(unit) for one in records if kind in one.checked.costs}
        if costs and records[0].checked.has_proofs:
            texts = {name: _write(cost, unit) if math.isfinite(cost) else "none" for name, cost in costs.items()}
            cells = {one.setting.name: texts.get(one.setting.name, "") for one in records}
            yield _Block(kind if list(units) == [unit] else f"{kind} {unit}", cells)


def _name_errors(records: Sequence[Record]) -> list[str]:
    """Say which numbers are not about the title's error of the last iterate."""
    is_tuned = any(record.was_tuned for record in records)
    shown = [record for record in records if math.isfinite(record.checked.costs["proved"].steps) or not is_tuned]

    def of_bound(record: Record) -> list[str]:
        checked = record.checked
        parts = [] if checked.measure == record.measure else [name_error(checked.measure)]
        parts += [] if checked.take == LAST_ITERATE else [checked.take]
        return [f"the {'proved ' if is_tuned else ''}costs refer to the {', in the '.join(parts)}"] if parts else []

    def beside_last_value(record: Record) -> list[str]:
        checked = record.checked
        take = "" if checked.take == LAST_ITERATE else f", in the {checked.take}"
        return [f"the proved costs are those to {describe_target(checked.measure, record.target)}{take}"]

    def of_runs(record: Record) -> list[str]:
        return [f"the error is the {name_error(record.measure)}"]

    is_mixed = len({record.measure for record in records}) > 1 and "measure" not in records[0].setting.labels
    if records[0].leads_with_last:
        return say_once([one for one in records if math.isfinite(one.checked.costs["proved"].steps)], beside_last_value)
    return [*(say_once(records, of_runs) if is_mixed else ()), *say_once(shown, of_bound)]
