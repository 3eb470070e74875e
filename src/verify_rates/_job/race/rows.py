"""The numbers of a race, with a row for each setting."""

import math
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from verify_rates._job.experiment.costs import UNITS
from verify_rates._job.experiment.question import LEARNING_RATES
from verify_rates._job.race.layout import Layout
from verify_rates._job.race.record import LAST_ITERATE, Checked, Record, Tuned, learning_rate_of
from verify_rates._job.race.standings import find_standings, units_of, units_of_costs
from verify_rates._support.csv_text import as_csv
from verify_rates._support.outputs import save_text

Row = dict[str, object]


def tuned_columns(tuned: Tuned | None) -> Row:
    if tuned is None:
        return {}
    row: Row = {f"tuned_{name}": value for name, value in tuned.values.items()}
    for ending, cost in (("", tuned.cost), ("_low", tuned.low), ("_high", tuned.high), ("_predicted", tuned.predicted)):
        row |= {f"tuned_{unit}{ending}": value for unit, value in cost._asdict().items()}
    row |= {} if math.isnan(tuned.mean_age) else {"tuned_mean_age": tuned.mean_age}
    return row | {"tuned_measure": tuned.measure, "tuned_seeds": tuned.seeds}


def _last_columns(record: Record) -> Row:
    row: Row = {}
    for measure, value in record.last.items():
        row |= {"last_step": value.steps, "last_seeds": max(value.seeds, 1), f"last_{measure}": value.mean}
        row |= {f"last_{measure}_low": value.low, f"last_{measure}_high": value.high}
        row[f"last_{measure}_std"] = value.std
    for measure, value in record.at_target.items():
        row |= {f"{measure}_at_target": value.mean, f"{measure}_at_target_std": value.std}
    return row


def _cost_columns(checked: Checked, prefix: str = "") -> Row:
    columns: Row = {"measure": checked.measure, "running_mean": checked.take != LAST_ITERATE}
    columns |= {f"{kind}_{unit}": cost._asdict()[unit] for unit in UNITS for kind, cost in checked.costs.items()}
    return {prefix + name: value for name, value in columns.items()}


def _interval_columns(checked: Checked) -> Row:
    if not (checked.seeds and checked.costs):
        return {}
    ends = {"low": checked.low, "high": checked.high}
    row: Row = {f"simulated_{unit}_{end}": cost._asdict()[unit] for end, cost in ends.items() for unit in UNITS}
    return row | {"simulated_seeds": checked.seeds}


def _objective_columns(objective: Checked | None) -> Row:
    """Beside a target accuracy, ``proved_steps`` would read as a bound on the steps to that accuracy."""
    return {"objective_target": objective.target, **_cost_columns(objective, "objective_")} if objective else {}


def _formulas_of_schedules(record: Record) -> Row:
    schedules = [name for name, value in record.checked.values.items() if isinstance(value, list)]
    return {f"{name}_formula": record.given[name] for name in schedules if isinstance(record.given.get(name), str)}


def _as_row(record: Record) -> Row:
    checked, task = record.checked, record.task
    if record.was_tuned and not checked.has_proofs:  # its untuned runs have tested nothing
        checked = replace(checked, measure=record.measure, values=checked.values if record.objective else {}, costs={})
        record = replace(record, checked=checked)
    row: Row = {
        "verdict": str(record.verdict),
        **_cost_columns(checked),
        **_interval_columns(checked),
        **_objective_columns(record.objective),
        **({} if math.isnan(record.steps_to_test) else {"steps_to_test": record.steps_to_test}),
        **({} if checked.largest_rate is None else {"predicted_largest_rate": checked.largest_rate}),
        **tuned_columns(record.tuned),
        **{name: rate for name, rate in learning_rate_of(record).items() if name not in record.setting.values},
        **{f"bound_{name}": value for name, value in checked.values.items() if name not in LEARNING_RATES},
        **_formulas_of_schedules(record),
        **({"uploads": record.timed.uploads} if math.isfinite(record.timed.uploads) else {}),
    }
    shared: Row = {
        **_last_columns(record),
        "method": record.method,
        "compressor": record.compressor_name,
        "problem": task.problem,
        "data": task.data,
        "shards": task.split,
        "workers": task.workers,
        "batch": task.batch,
        **dict(task.constants),
        "target": record.target,
        "task_details": ", ".join(filter(None, [*task.details, record.graph, record.mixing])),
        "network_details": ", ".join(record.network),
        "caveats": " | ".join(caveat.text for caveat in record.caveats),
    }
    row |= {name: value for name, value in shared.items() if name not in {*row, *record.setting.values}}
    return {**record.setting.values, **row}


def as_rows(records: Sequence[Record]) -> list[Row]:
    """Return those of ``to_frame``.  They begin with what was varied, and with the costs that the table shows."""
    layout, standings, rows = Layout(records), find_standings(records, units_of(records)[0]), []
    unit = units_of_costs(records)[0]
    for record in records:
        row, (rank, ratio) = _as_row(record), standings[record.setting.name]
        last = [f"last_{measure}" for measure in record.last if record.leads_with_last]
        first = [*record.setting.values, *last, f"tuned_{unit}", f"tuned_{unit}_predicted", f"proved_{unit}"]
        row = {name: row[name] for name in first if name in row} | row
        among_rivals: Row = {
            "label": layout.name(record, layout.rivals),
            "standing": str(rank),
            "ratio_to_best": ratio,
        }
        rows.append(row | {name: value for name, value in among_rivals.items() if name not in row})
    return rows


def as_plain_rows(records: Sequence[Record]) -> list[Row]:
    """In a file, a varied object stands by its name."""
    rows: list[Row] = []
    for record, row in zip(records, as_rows(records), strict=True):
        setting = record.setting
        texts = {key: setting.typed(key) for key, value in setting.values.items() if not isinstance(value, int | float)}
        rows.append({"setting": setting.name, **row, **texts})
    return rows


def write_csv(records: Sequence[Record], path: str | Path) -> Path:
    return save_text(path, as_csv(as_plain_rows(records)))


def rows_as_data(records: Sequence[Record]) -> list[Row]:
    return [
        row | {"caveats": [{"kind": str(one.kind), "text": one.text} for one in record.caveats]}
        for record, row in zip(records, as_plain_rows(records), strict=True)
    ]
