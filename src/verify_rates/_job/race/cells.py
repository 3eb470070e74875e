"""The numbers that the tables and the figures of a sweep show: a block for each cost, with a cell for each setting."""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from verify_rates._job.experiment.costs import format_count
from verify_rates._job.pricing.number_formats import format_number, format_seconds
from verify_rates._job.race.names import format_last_value, list_measures_beside_costs, name_last_value
from verify_rates._job.race.record import Record, has_only_given_rates
from verify_rates._job.race.standings import LAST, Standing, find_standings, unit_of_budget

BIT_UNITS = ("bits", "kbit", "Mbit", "Gbit", "Tbit")
RUNS, UNTUNED, SPENT, BOUNDS = (
    "runs",
    "untuned runs",
    "spent",
    ("proved", "claimed"),
)  # with ``LAST``, the kinds of blocks
PREDICTED, EXPECTED, FORCED = "predicted", "expected", "forced"
MISSED = "!"  # after a prediction that the runs belie


class Cell(NamedTuple):
    """A number with its 95 % interval.  Runs that were cut have only a ``limit``.  ``missing`` stands for no number.

    A prediction ``is_missed`` if the runs are far from it.
    """

    value: float = math.nan
    low: float = math.nan
    high: float = math.nan
    limit: float = math.nan
    standing: Standing = Standing()
    missing: str = "no time"
    is_missed: bool = False
    std: float = math.nan

    @property
    def has_interval(self) -> bool:
        return self.low < self.high

    def write(self, number: Callable[[float], str]) -> str:
        if math.isfinite(self.value):
            spread = f" ± {number(self.std)}" if math.isfinite(self.std) else ""
            return number(self.value) + spread + MISSED * self.is_missed
        return f"over {number(self.limit)}" if math.isfinite(self.limit) else self.missing + MISSED * self.is_missed

    def write_interval(self, number: Callable[[float], str], dash: str) -> str:
        if not self.has_interval:
            return ""
        return number(self.low) + (dash + number(self.high) if math.isfinite(self.high) else " or more")


class Block(NamedTuple):
    """``unit`` is a cost, or the measure of last values.  ``source`` says what has given the numbers."""

    kind: str
    unit: str
    source: str
    cells: Mapping[str, Cell]  # by the settings' names

    def write(self, value: float) -> str:
        """Write one of its numbers for a screen, in the ``printed_unit`` unless that would make a time unreadable."""
        if self.kind == LAST:
            return format_last_value(self.unit, value)
        if self.unit == "seconds":
            text = format_seconds(value)
            return f"{text} s" if self._has_long_time and " " not in text else text
        return format_number(value / 1000**self.thousands) if self.unit == "bits" else format_count(value)

    @property
    def _has_long_time(self) -> bool:
        """Beside hours or days, a bare number would be misread."""
        times = (one for cell in self.cells.values() for one in (cell.value, cell.limit) if math.isfinite(one))
        return " " in format_seconds(max(times, default=0))

    def of(self, record: Record) -> Cell:
        return self.cells.get(record.setting.name, Cell(missing=""))

    @property
    def thousands(self) -> int:
        """The power of 1000 in which a table writes its bits."""
        bits = [one for cell in self.cells.values() for one in (cell.value, cell.limit) if 1 <= one < math.inf]
        return min(int(math.log10(min(bits)) // 3), len(BIT_UNITS) - 1) if self.unit == "bits" and bits else 0

    @property
    def printed_unit(self) -> str:
        return BIT_UNITS[self.thousands] if self.unit == "bits" else self.unit

    @property
    def title(self) -> str:
        """What heads it in a table."""
        return self.source if self.kind == LAST else self.printed_unit + (" spent" if self.kind == SPENT else "")


def of_runs(records: Sequence[Record], unit: str) -> Block:
    """Untuned runs have no time beside tuned ones."""
    is_tuned, standings, cells = any(one.was_tuned for one in records), find_standings(records, unit), {}
    for record in records:
        runs, cell = record.timed, Cell(standing=standings[record.setting.name])
        if record.was_tuned == is_tuned:
            low, high = (runs.low.of(unit), runs.high.of(unit)) if runs.has_interval else (math.nan, math.nan)
            limit = record.limit.of(unit) if record.limit and 0 < record.limit.of(unit) < math.inf else math.nan
            missing = "diverges" if record.checked.diverges and not is_tuned else cell.missing
            missing = "-" if math.isfinite(record.cost.size) else missing  # its bits cannot be counted
            cell = Cell(record.cost.of(unit), low, high, limit, cell.standing, missing)
        cells[record.setting.name] = cell
    source = UNTUNED if not is_tuned else "runs" if has_only_given_rates(records) else "tuned runs"
    return Block(RUNS, unit, source, cells)


def of_untuned_runs(records: Sequence[Record], unit: str) -> Iterator[Block]:
    """A figure also has the settings that the tuner could not take, beside tuned ones."""
    cells = {record.setting.name: Cell(record.cost.of(unit)) for record in records if not record.was_tuned}
    if 0 < len(cells) < len(records):
        yield Block(UNTUNED, unit, UNTUNED, cells)


def of_predictions(records: Sequence[Record], unit: str) -> Iterator[Block]:
    """They are estimates, so they have no standings.  Untuned runs have none beside tuned ones."""
    is_tuned, cells = any(one.was_tuned for one in records), {}
    for record in (one for one in records if one.was_tuned == is_tuned):
        cost = record.predicted.of(unit)
        missing = "never" if math.isinf(cost) else "none"
        cells[record.setting.name] = Cell(cost, missing=missing, is_missed=record.is_mispredicted(unit))
    if records[0].is_only_predicted or not all(math.isnan(cell.value) for cell in cells.values()):
        yield Block(PREDICTED, unit, PREDICTED, cells)


def of_expectations(records: Sequence[Record], unit: str) -> Iterator[Block]:
    """On least squares, the expected error of untuned runs is known exactly."""
    exact = [one for one in records if EXPECTED in one.checked.shown]
    if exact and not any(one.was_tuned for one in records):
        cells = {one.setting.name: Cell(one.checked.costs[EXPECTED].of(unit)) for one in exact}
        yield Block(EXPECTED, unit, EXPECTED, cells)


def of_bounds(records: Sequence[Record], unit: str, kinds: Sequence[str] = BOUNDS) -> Iterator[Block]:
    for kind in kinds:
        own = [one for one in records if one.checked.has_proofs and kind in one.checked.costs]
        costs = {one.setting.name: one.checked.costs[kind].of(unit) for one in own}
        if not all(math.isnan(one.checked.costs[kind].size) for one in own):
            yield Block(kind, unit, kind, {name: Cell(cost, missing="none") for name, cost in costs.items()})


def of_comparable_bounds(records: Sequence[Record], unit: str, kinds: Sequence[str] = BOUNDS) -> Iterator[Block]:
    """A paper has no room for a note on each number, so it gets only the bounds on the error of the runs."""
    comparable = [record for record in records if record.checked.measure == record.measure]
    for block in of_bounds(comparable, unit, kinds) if comparable else ():
        if any(math.isfinite(cell.value) for cell in block.cells.values()):
            yield block


def of_last_values(records: Sequence[Record], measure: str, *, with_std: bool = False) -> Block:
    standings, cells = find_standings(records, LAST), {}
    for record in (record for record in records if measure in record.last):
        value = record.last[measure]
        low, high = (value.low, value.high) if value.has_interval else (math.nan, math.nan)
        standing = standings[record.setting.name] if measure == record.last_measure else Standing()
        cells[record.setting.name] = Cell(value.mean, low, high, standing=standing, missing="diverges")
        if with_std:
            cells[record.setting.name] = Cell(value.mean, standing=standing, missing="diverges", std=value.std)
    return Block(LAST, measure, name_last_value(measure, records), cells)


def beside_costs(records: Sequence[Record]) -> Iterator[Block]:
    """Yield the uploads of lazy methods, and the seeds' mean and standard deviation of each further measure."""
    if lazy := {one.setting.name: Cell(one.timed.uploads) for one in records if math.isfinite(one.timed.uploads)}:
        yield Block(RUNS, "uploads", "runs", lazy)
    for measure in list_measures_beside_costs(records):
        values = {one.setting.name: one.beside_costs[measure] for one in records if measure in one.beside_costs}
        cells = {name: Cell(value.mean, missing="diverges", std=value.std) for name, value in values.items()}
        yield Block(LAST, measure, name_last_value(measure, records), cells)


def of_budget(records: Sequence[Record]) -> Iterator[Block]:
    """Equal values after equal steps would hide that one method has communicated far less."""
    if unit := unit_of_budget(records):
        yield Block(SPENT, unit, SPENT, {one.setting.name: Cell(one.spent.of(unit)) for one in records if one.spent})
