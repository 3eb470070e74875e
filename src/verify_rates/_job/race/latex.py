"""The table of a sweep for a paper: a line for each rival, under grouped heads for the tasks, networks and costs."""

import itertools
import math
from collections.abc import Iterator, Sequence

from verify_rates._job.race import cells
from verify_rates._job.race.cells import Block
from verify_rates._job.race.changed_values import list_surprises_of_bound
from verify_rates._job.race.layout import Layout
from verify_rates._job.race.names import (
    STD,
    Intervals,
    Labels,
    format_last_value,
    list_last_measures,
    name_quantity,
    scale_amounts,
)
from verify_rates._job.race.record import Quantities, Record, key_of, split
from verify_rates._job.race.standings import LAST, group_by_case, list_leaders, units_to_print
from verify_rates.errors import UsageError, found
from verify_rates.theory._typeset.captions import equation
from verify_rates.theory._typeset.result_table import (
    MISSING,
    WIDTHS,
    Cell,
    Head,
    Row,
    Section,
    format_entry,
    typeset_table,
)
from verify_rates.theory._typeset.text import Latex

LABEL_ROOM = 130  # points; only a longer name is broken into lines
OF_THEORY = (cells.PREDICTED, *cells.BOUNDS)
Part = Sequence[Block]  # the blocks that stand side by side, such as the rounds and the bits of the runs


def typeset_race(records: Sequence[Record], labels: Labels, width: str, intervals: Intervals) -> Latex:
    if intervals not in (None, True, False, STD):
        raise UsageError(f"intervals is True, False or {STD!r}, not {intervals!r:.40}.")
    layout, points = Layout(records, labels), WIDTHS[found(width, list(WIDTHS), "width")]
    parts = _list_parts(records, with_std=intervals == STD)
    if layout.has_single_cost:
        section = _side_by_side(layout, parts, with_intervals=intervals in (None, True))
    else:
        section = _stacked(layout, parts, with_intervals=intervals is True)
    return Latex.of([typeset_table([section], points)])


def _list_parts(records: Sequence[Record], *, with_std: bool) -> list[Part]:
    if records[0].leads_with_last:
        measures = (
            cells.of_last_values(records, measure, with_std=with_std) for measure in list_last_measures(records)
        )
        return [[block] for block in (*measures, *cells.of_budget(records))]
    units = units_to_print(records)
    makers = (cells.of_predictions, cells.of_comparable_bounds)
    theory = [block for unit in units for make in makers for block in make(records, unit)]
    of_theory = ([block for block in theory if block.kind == kind] for kind in OF_THEORY)
    runs = [] if records[0].is_only_predicted else [cells.of_runs(records, unit) for unit in units]
    values = list(cells.beside_costs(records))
    of_runs = [[*runs, *values]] if len(runs) > 1 else [runs, *([block] for block in values)]
    return list(filter(None, [*of_runs, *of_theory]))


def _side_by_side(layout: Layout, parts: Sequence[Part], *, with_intervals: bool) -> Section:
    columns: list[tuple[str, list[Cell]]] = []
    for (block,) in parts:
        own = list(_write_block(block, block, layout.records).values())
        title = block.kind if block.kind in OF_THEORY and columns else _name_column(block)
        columns.append((title, [cell._replace(interval="") for cell in own]))
        if with_intervals and any(cell.interval for cell in own):
            columns.append(("interval", [Cell(cell.interval) for cell in own]))
    rows = [
        _make_row(layout, [record], layout.without(layout.cases), [own[index] for _, own in columns], is_proved=True)
        for index, record in enumerate(layout.records)
    ]
    place = layout.name(layout.records[0], layout.cases) if layout.cases else ""
    return Section(place, [[title] for title, _ in columns], rows)


def _name_column(block: Block) -> str:
    return f"{block.kind} {block.title}" if block.kind == cells.PREDICTED else block.title


def _stacked(layout: Layout, parts: Sequence[Part], *, with_intervals: bool) -> Section:
    """Each part has the same columns.  After an interrupt, some cells are missing."""
    records = layout.records
    across = layout.without(layout.labelled_together, layout.cases)
    down, places, leading = layout.without(across), layout.columns(across), parts[0]
    heads = [_head_of(layout, name, [own[0] for own in places.values() for _ in leading]) for name in across]
    heads_name_the_cost = len(leading) > 1 or not heads
    if heads_name_the_cost:
        heads.append(Head("", [block.title for _ in places for block in leading]))

    rows = []
    for part in parts:
        by_unit = {block.unit: block for block in part}
        pairs = [(part[0], part[0])] if len(leading) == 1 else [(by_unit.get(one.unit), one) for one in leading]
        written = [_write_block(block, like, records) if block else {} for block, like in pairs]
        if len(parts) > 1 or part[0].kind in (LAST, cells.PREDICTED) or not heads_name_the_cost:
            title = [part[0].title] if len(leading) == 1 else []
            rows.append(Row(", ".join(title if part[0].kind in (LAST, cells.SPENT) else [*title, part[0].source]), ()))
        for own in split(records, down).values():
            names = {key_of(record, across): record.setting.name for record in own}
            line = [texts.get(names.get(key, ""), Cell("")) for key, texts in itertools.product(places, written)]
            line = line if with_intervals else [cell._replace(interval="") for cell in line]
            if part is leading or part[0].kind not in OF_THEORY or any(cell.text not in ("", MISSING) for cell in line):
                rows.append(_make_row(layout, own, down, line, is_proved=part[0].kind == "proved"))
    *groups, lowest = heads
    return Section(lowest.title, [[name] for name in lowest.names], rows, groups)


def _head_of(layout: Layout, quantity: str, columns: Sequence[Record]) -> Head:
    """A quantity and its unit are named once, before its values."""
    title = name_quantity(quantity, columns[0])
    names = [layout.name(record, (quantity,)) for record in columns]
    if not all(name.startswith(f"{title} ") for name in names) or not (scaled := scale_amounts(quantity, columns)):
        return Head("", names)
    unit, numbers = scaled
    return Head(f"{title} ({unit})", numbers)


def _make_row(layout: Layout, own: Sequence[Record], down: Quantities, line: Sequence[Cell], *, is_proved: bool) -> Row:
    label = layout.name(own[0], down) + layout.note_on_error(own) + " (baseline)" * own[0].is_reference
    if (is_proved or not own[0].was_tuned) and (values := ", ".join(dict.fromkeys(_list_values_of_bound(own)))):
        is_beside_tuned = own[0].was_tuned and layout.has_single_cost
        label += f" ({'proved for ' if is_beside_tuned else ''}{values})"
    return Row(label, line, layout.formulas, LABEL_ROOM)


def _list_values_of_bound(own: Sequence[Record]) -> Iterator[str]:
    for record in (record for record in own if record.has_comparable_bound and not record.leads_with_last):
        yield from (equation(name, record.checked.values[name]) for name in list_surprises_of_bound(record))


def _write_block(block: Block, like: Block, records: Sequence[Record]) -> dict[str, Cell]:
    """Its bits are written in the unit of the block that it is ``like``."""
    scale, is_ranked = 1000**like.thousands, block.kind == cells.RUNS and records[0].tuned is not None
    is_leading = block.kind == LAST and records[0].leads_with_last and block.unit == records[0].last_measure
    unit = LAST if is_leading else block.unit
    races = group_by_case(records).values() if is_ranked or unit == LAST else ()
    leaders = {record.setting.name for race in races for record in list_leaders(race, unit)}

    def write(value: float) -> str:
        if block.kind == LAST:
            return format_last_value(block.unit, value)
        return format_entry(value / scale, is_count=block.unit in ("rounds", "steps"))

    written, has_intervals = {}, block.kind == cells.RUNS and any(one.has_interval for one in block.cells.values())
    for record in records:
        name, cell = record.setting.name, block.of(record)._replace(missing=MISSING)
        interval = cell.write_interval(write, "--") if math.isfinite(cell.value) else ""
        if has_intervals and record.timed.seeds > 1 and math.isfinite(cell.value):  # all seeds may need equal rounds
            interval = interval or f"{write(cell.value)}--{write(cell.value)}"
        written[name] = Cell(cell.write(write), interval, name in leaders)
    return written
