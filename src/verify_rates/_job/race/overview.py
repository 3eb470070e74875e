"""The one table of a sweep's short answer.

Rivals are its rows, and networks, graphs or tasks its columns.  Two varied quantities of the rivals give a grid.  The
chosen values and the predicted and proved costs stand beside the runs if there is one column, and otherwise under them.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from verify_rates._job.experiment.question import LEARNING_RATES
from verify_rates._job.experiment.times import describe_target, name_error
from verify_rates._job.pricing.number_formats import format_ratio, format_two_digits
from verify_rates._job.race import cells
from verify_rates._job.race.cells import Block
from verify_rates._job.race.layout import Layout
from verify_rates._job.race.names import (
    describe_values_beside_costs,
    list_last_measures,
    name_budget,
    name_goal,
    name_last_measures,
)
from verify_rates._job.race.record import (
    LAST_ITERATE,
    MISS,
    Quantities,
    Record,
    count_last_seeds,
    count_seeds,
    has_only_given_rates,
    is_single_run,
    key_of,
    split,
)
from verify_rates._job.race.remarks import name_as_typed, say_once
from verify_rates._job.race.standings import (
    LAST,
    Rank,
    Standing,
    units_of_costs,
    units_to_print,
)
from verify_rates._support.lists import either
from verify_rates._support.screen import Table
from verify_rates.solvers._epochs import EPOCHS
from verify_rates.theory._typeset.captions import format_value

MARKS = {Rank.FIRST: "*", Rank.TIED: "=", Rank.UNDECIDED: "?"}
MEANINGS = {Rank.FIRST: "first", Rank.TIED: "tied, within 10 %", Rank.UNDECIDED: "undecided"}
INDENT = "  "
WIDTH = 80  # of the short answer
SINGLE_RUN = "the simulated time is that of one random run; give seeds for an interval"
ON_FORCED = "forced: by a hard problem of the bound's class; with strong convexity, for the last iterate"
LONGEST_NAMES = (44, 30)  # letters of a row's name, beside one column and beside several; a note has the rest


class Overview(NamedTuple):
    """The first ``labels`` columns of the table name its rows."""

    title: str
    table: Table
    labels: int
    notes: Sequence[str]


class _Texts(NamedTuple):
    """One block, or its intervals, with a text for each setting's name."""

    title: str
    cells: Mapping[str, str]


def make_overview(layout: Layout, *, in_detail: bool = False, with_forced: bool = False) -> Overview:
    """``in_detail`` adds the intervals of tuned runs, and their learning rates."""
    records, units = layout.records, units_to_print(layout.records)
    if LAST in units:
        title = f"The {name_last_measures(records)} after {name_budget(records)}:"
        blocks = [cells.of_last_values(records, measure) for measure in list_last_measures(records)]
        texts = [text for block in (*blocks, *cells.of_budget(records)) for text in _write_block(block, records)]
    else:
        title = f"To {name_goal(records)}:"
        blocks = [] if records[0].is_only_predicted else [cells.of_runs(records, unit) for unit in units]
        texts = list(_write_runs(blocks, records, with_intervals=in_detail or _shows_intervals(records)))
        texts += (next(_write_block(block, records)) for block in cells.beside_costs(records))
    unit = units_of_costs(records)[0]  # the details have the other units
    estimates = [] if LAST in units else [*cells.of_expectations(records, unit), *cells.of_predictions(records, unit)]
    bounds = list(cells.of_bounds(records, unit, (cells.FORCED, *cells.BOUNDS) if with_forced else cells.BOUNDS))
    for block in (*estimates, *bounds):
        name = block.kind if list(units) == [block.unit] and blocks else f"{block.kind} {block.unit}"
        texts.append(next(_write_block(block, records))._replace(title=name))
    ages = {one.setting.name: one.tuned.mean_age for one in records if one.tuned and one.tuned.mean_age > 0}
    texts += [_Texts("mean age", {name: format_two_digits(age) for name, age in ages.items()})] if ages else []

    across = _choose_across(layout)
    # In a grid of rivals, the learning rates would crowd out the costs.
    choices = _list_choices(records, with_rate=in_detail or not across or bool(layout.cases))
    names, full_names = _name_rows(records, layout.without(across), LONGEST_NAMES[bool(across)])
    notes = [
        *_explain_marks(records, [cell.standing for block in blocks for cell in block.cells.values()]),
        *_explain_seeds(records),
        *filter(None, [describe_values_beside_costs(records)]),
        *(_explain_prediction(block) for block in estimates if block.kind == cells.PREDICTED),
        *(ON_FORCED for block in bounds if block.kind == cells.FORCED),
        *full_names,
    ]
    if across:
        kind, _, corner = texts[0].title.partition(" ") if len(units) == 1 and LAST not in units else ("", "", "")
        texts[0] = texts[0]._replace(title=kind) if corner else texts[0]  # a shared unit stands once, in the corner
        choices.sort(key=lambda one: one.title in LEARNING_RATES)
        return Overview(title, _stacked(layout, [*texts, *choices], across, names, corner), 2, notes)
    # Methods have different values, so that a column for each would be mostly empty.
    chosen = {key: " ".join(f"{one.title}={one.cells[key]}" for one in choices if key in one.cells) for key in names}
    table = _side_by_side([*texts, *([_Texts("chosen", chosen)] if choices else [])], names)
    if len(table.folded(WIDTH, 1)) > 1:
        table = _side_by_side(texts, names)
        width = max((len(names[key]) for key, values in chosen.items() if values), default=0)
        notes = [*(f"chosen  {names[key]:{width}}  {values}" for key, values in chosen.items() if values), *notes]
    return Overview(title, table, 1, notes)


def _side_by_side(texts: Sequence[_Texts], names: Mapping[str, str]) -> Table:
    rows = [[INDENT + name, *(text.cells.get(key, "") for text in texts)] for key, name in names.items()]
    return Table(["", *(text.title for text in texts)], rows)


def _list_choices(records: Sequence[Record], *, with_rate: bool) -> list[_Texts]:
    """Return each value that was chosen for the leading costs."""
    by_name: dict[str, dict[str, str]] = {}
    for record in records:
        for name, value in record.choices.items():
            if with_rate or name not in LEARNING_RATES:
                by_name.setdefault(name, {})[record.setting.name] = format_value(value)
    return [_Texts(name, own) for name, own in by_name.items()]


def _choose_across(layout: Layout) -> Quantities:
    """Name the varied quantities whose values get a column each."""
    if layout.cases or len(layout.rivals) != 2:
        return layout.cases
    return layout.without(["method"])[-1:]


def _name_rows(records: Sequence[Record], quantities: Quantities, longest: int) -> tuple[dict[str, str], list[str]]:
    """Return the name of each setting's row, and a note for each one that was shortened."""
    names = {one.setting.name: name_as_typed(one, quantities) or one.method for one in records}
    numbers: dict[str, str] = {}
    short = {}
    for name in (name for name in names.values() if len(name) > longest):
        call, bracket, rest = name.rpartition(")")  # what follows a method's values tells its rows apart
        start = name.partition("(")[0]
        long, rest = (call + bracket, rest) if bracket and len(start + rest) <= longest - 4 else (name, "")
        number = numbers.setdefault(long, f"[{len(numbers) + 1}]")
        short[name] = f"{start[: longest - 4].strip()} {number}{rest}"
    references = {one.setting.name for one in records if one.is_reference and not all(o.is_reference for o in records)}
    rows = {key: short.get(name, name) + " (baseline)" * (key in references) for key, name in names.items()}
    return rows, [f"{number} {name}" for name, number in numbers.items()]


def _stacked(
    layout: Layout, texts: Sequence[_Texts], across: Quantities, names: Mapping[str, str], corner: str
) -> Table:
    """After an interrupt, some cells are missing."""
    columns, down = layout.columns(across), layout.without(across)
    rows = [["", name, *(column[index] for column in columns)] for index, name in enumerate(across)]
    rows[-1][0] = corner and INDENT + corner
    for text in texts:
        title = INDENT + text.title
        for own in split(layout.records, down).values():
            written = {key_of(record, across): text.cells.get(record.setting.name, "") for record in own}
            if any(written.values()):
                rows.append([title, names[own[0].setting.name], *(written.get(key, "") for key in columns)])
                title = ""
    return Table(rows[0], rows[1:])


def _write_runs(blocks: Sequence[Block], records: Sequence[Record], *, with_intervals: bool) -> Iterator[_Texts]:
    """On one network, the steps show what a method pays for its shorter step."""
    if not blocks:
        return
    leading, *further = blocks
    numbers, *intervals = _write_block(leading, records)
    is_given = has_only_given_rates(records) or not any(one.was_tuned or one.choices for one in records)
    yield numbers if is_given else numbers._replace(title=f"{leading.source.removesuffix(' runs')} {numbers.title}")
    yield from intervals if with_intervals else ()
    is_map = records[0].setting.follows_network and len(records[0].setting.labels) > 1  # its chosen values tell more
    has_steps = not all(math.isnan(one.cost.steps) and math.isfinite(one.cost.size) for one in records)
    has_steps &= not any(EPOCHS in one.given for one in records)  # each worker has its own
    if leading.unit == "seconds" and has_steps and not (records[0].setting.of_network or is_map):
        steps = cells.of_runs(records, "steps")
        further = [steps._replace(cells={name: one._replace(standing=Standing()) for name, one in steps.cells.items()})]
    for title, texts in (next(_write_block(block, records)) for block in further):
        yield _Texts(title, {name: text.replace("diverges", "-") for name, text in texts.items()})


def _write_block(block: Block, records: Sequence[Record]) -> Iterator[_Texts]:
    """Yield its numbers, and then their intervals if it has any."""
    values, intervals = {}, {}
    for record in records:
        name, cell = record.setting.name, block.of(record)
        values[name] = cell.write(block.write) + _mark(cell.standing)
        intervals[name] = cell.write_interval(block.write, " to ")
    yield _Texts(block.title, values)
    if any(intervals.values()):
        yield _Texts("interval", intervals)


def _shows_intervals(records: Sequence[Record]) -> bool:
    """Tuned times have marks that say what their intervals decide.  Untuned ones have no ranking, and so no marks."""
    return not any(record.was_tuned or record.leads_with_last for record in records) and bool(count_seeds(records))


def _explain_seeds(records: Sequence[Record]) -> Iterator[str]:
    if _shows_intervals(records):
        yield f"95 % intervals over {either(count_seeds(records))} seeds"
    if not any(record.was_tuned or record.leads_with_last for record in records):
        yield from say_once(records, lambda record: [SINGLE_RUN] if is_single_run(record) else [])


def _explain_prediction(block: Block) -> str:
    has_miss = any(cell.is_missed for cell in block.cells.values())
    on_miss = f"; {cells.MISSED} off by over {MISS} times" if has_miss else ""
    return f"predicted: an estimate from a quadratic model{on_miss}"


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


def name_errors(records: Sequence[Record], *, with_means: bool) -> list[str]:
    """Say which numbers are not about the title's error of the last iterate.

    Beside tuned runs, a mean over the steps changes no order, so it is named only ``with_means``.
    """
    is_tuned = any(record.was_tuned for record in records)
    shown = [record for record in records if record.has_bounded_cost or not (is_tuned or record.is_only_predicted)]

    def of_bound(record: Record) -> list[str]:
        checked = record.checked
        parts = [] if checked.measure == record.measure else [name_error(checked.measure)]
        parts += [checked.take] if checked.take != LAST_ITERATE and (parts or with_means or not is_tuned) else []
        return [f"the {'proved ' if is_tuned else ''}costs refer to the {', in the '.join(parts)}"] if parts else []

    def beside_last_value(record: Record) -> list[str]:
        checked = record.checked
        take = "" if checked.take == LAST_ITERATE else f", in the {checked.take}"
        return [f"the proved costs are those to {describe_target(checked.measure, record.target)}{take}"]

    def of_runs(record: Record) -> list[str]:
        return [f"the error is the {name_error(record.measure)}"]

    is_mixed = len({record.measure for record in records}) > 1 and "measure" not in records[0].setting.labels
    if records[0].leads_with_last:
        return say_once([one for one in records if math.isfinite(one.checked.costs["proved"].size)], beside_last_value)
    return [*(say_once(records, of_runs) if is_mixed else ()), *say_once(shown, of_bound)]
