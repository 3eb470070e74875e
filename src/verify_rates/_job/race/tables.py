"""The tables of a sweep's details.  Each learning rate stands before the costs that it gives."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from verify_rates._job.experiment.costs import Cost, format_cost
from verify_rates._job.experiment.question import LEARNING_RATES
from verify_rates._job.experiment.times import describe_goal, name_error
from verify_rates._job.race.position import short_name
from verify_rates._job.race.record import KINDS, LAST_ITERATE, Checked, Record, Tuned, Values, has_only_given_rates
from verify_rates._job.race.standings import WITHOUT_NETWORK
from verify_rates._support.lists import grouped
from verify_rates._support.screen import Table
from verify_rates.theory._typeset.captions import format_value


def make_tables(records: Sequence[Record], *, has_proofs: bool) -> dict[str, Table]:
    """Return a table for each quantity that is timed, by its title.  Mostly there is one."""
    is_tuned = any(record.was_tuned for record in records)
    has_proofs &= any(record.checked.has_proofs for record in records)  # an accuracy has none
    groups = grouped(records, lambda record: _write_title(record, is_tuned=is_tuned))
    return {title: _make_table(group, is_tuned=is_tuned, has_proofs=has_proofs) for title, group in groups.items()}


def _write_title(record: Record, *, is_tuned: bool) -> str:
    checked = record.checked
    if not is_tuned:
        take = "" if checked.take == LAST_ITERATE else f", in the {checked.take}"
        return f"{describe_goal(checked.measure, record.target)}{take}:"
    others = [] if checked.measure == record.measure else [name_error(checked.measure)]
    others += [] if checked.take == LAST_ITERATE else [checked.take]
    difference = f" (tuned: last iterate; others: {', '.join(others)})" if others else ""
    return f"{describe_goal(record.measure, record.target)}{difference}:"


def _shows_checked_runs(record: Record) -> bool:
    """Without a bound, the tuned runs say all."""
    return record.checked.has_bound or record.checked.has_claim or not record.was_tuned


def _make_table(records: Sequence[Record], *, is_tuned: bool, has_proofs: bool) -> Table:
    checked = [record.checked for record in records if _shows_checked_runs(record)]
    kinds = [kind for kind in KINDS if (has_proofs if kind == "proved" else any(kind in one.shown for one in checked))]
    is_bounded = is_tuned and all(one.has_bound for one in checked)
    titles = ["under the bound" if kind == "simulated" and is_bounded else kind for kind in kinds]
    of_tuner = ["lr", "last iterate" if has_only_given_rates(records) else "tuned"] if is_tuned else []
    layout = _Layout(is_tuned, kinds)

    blocks = grouped(records, lambda record: record.setting.name_of_runs)
    rows = [row for block in blocks.values() for row in layout.rows(block)]
    return Table(["  setting", *of_tuner, *(["lr", *titles] if kinds else [])], rows)


@dataclass(frozen=True)
class _Layout:
    is_tuned: bool
    kinds: Sequence[str]

    def rows(self, block: Sequence[Record]) -> Iterator[list[str]]:
        """Yield those of the same runs on all their networks."""
        first = block[0]
        name = short_name(first.setting.name_of_runs) or first.method
        rate = next((name for name in LEARNING_RATES if name in first.checked.values), "")
        leading, *units = ("steps",) if first.network else WITHOUT_NETWORK
        yield self._row(f"  {name}", first, value=rate, unit=leading)

        further = [
            self._row("", first, unit=unit, is_first=False)
            for unit in units
            if unit != "steps" or first.has_local_steps
        ]
        for record in (record for record in block if record.network):
            link = " ".join(label for key, label in record.setting.labels.items() if key in record.setting.of_network)
            further.append(self._row(f"    {link}", record, unit="seconds", is_first=False))
        for value in _list_chosen_values(first):
            title = first.parameter(value).title
            further.append(self._row(f"    {value if title == value else f'{title} {value}'}", first, value=value))
        yield from (row for row in further if any(row[1:]))

    def _row(self, label: str, record: Record, *, value: str = "", unit: str = "", is_first: bool = True) -> list[str]:
        """Only the first row of a setting says that a time is missing."""

        def write(cost: Cost, missing: str = "no time") -> str:
            if unit and math.isfinite(cost.of(unit)):
                return format_cost(cost.of(unit), unit)
            return missing if unit and is_first else ""

        cells, checked, is_checked = [label], record.checked, _shows_checked_runs(record)
        if self.is_tuned and record.tuned:
            cells += [
                _write_value(record.tuned.values, value),
                write(record.tuned.cost) + _write_interval(record.tuned, unit),
            ]
        if self.kinds:
            cells.append(_write_value(checked.values, value) if is_checked else "")
        for kind in self.kinds:
            is_shown = kind in checked.shown if is_checked else kind == "proved"
            if not is_shown:
                cells.append("")
            elif kind == "simulated":
                missing = "diverges" if checked.diverges else f"over {write(checked.cut_at)}"
                cells.append(write(checked.costs[kind], missing) + _write_interval(checked, unit))
            else:
                cells.append(write(checked.costs[kind]))
        return cells


def _list_chosen_values(record: Record) -> list[str]:
    """Name the values beside the learning rate that the tuner or the bound has chosen."""
    return [
        name
        for name, value in record.checked.values.items()
        if name not in (*LEARNING_RATES, *record.given)
        and (value != record.parameter(name).default or (record.tuned and name in record.tuned.chosen))
    ]


def _write_interval(runs: Tuned | Checked, unit: str) -> str:
    if not (unit and runs.has_interval and math.isfinite(runs.low.of(unit))):
        return ""
    low, high = runs.low.of(unit), runs.high.of(unit)
    return f" ({format_cost(low, unit)} {f'to {format_cost(high, unit)}' if math.isfinite(high) else 'or more'})"


def _write_value(values: Values, name: str) -> str:
    return "varies" if isinstance(values.get(name), list) else format_value(values.get(name, ""))
