"""The numbers of several settings: as the rows of a table, and as plain data."""

from __future__ import annotations

import csv
import io
from pathlib import Path

from verify_rates._experiment.plain_runs import data_of_runs
from verify_rates._experiment.record import LEARNING_RATES
from verify_rates._guarantees.report import ROUGH
from verify_rates._guarantees.result import Guarantee, Guarantees
from verify_rates._guarantees.sweep.winners import describe_winners, timings_of, warn_of_tuning
from verify_rates._guarantees.timing import Timing
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import plain

with later():
    from verify_rates.checks.reports.report import save_text


def learning_rate_of(answer: Guarantee) -> dict[str, float | list[float]]:
    """Return that of the checked runs, by its name; nothing if the method has none."""
    hyper = answer.history.settings["hyper"]
    return {key: hyper[key] for key in LEARNING_RATES if key in hyper}


def _tuned_values(timing: Timing) -> dict[str, float]:
    if timing.tuned is None:
        return {}
    low, high = timing.tuned.interval
    rates = {f"tuned_{name}": value for name, value in timing.tuned.hyper.items()}
    return {**rates, "tuned_steps_low": low, "tuned_steps_high": high}


def rows_of(answers: Guarantees) -> list[dict[str, object]]:
    """Return the rows of ``Guarantees.to_frame``.  They have the times that the text shows."""
    return [
        {
            **learning_rate_of(timing.answer),
            **answers._settings[name].values,
            "verdict": str(answers[name].verdict),
            "measure": timing.measure,
            "running_mean": timing.answer.running_mean,
            **timing.times,
            **_tuned_values(timing),
        }
        for name, timing in timings_of(answers).items()
    ]


def write_csv(answers: Guarantees, path: str | Path) -> Path:
    rows = []
    for (name, setting), row in zip(answers._settings.items(), rows_of(answers), strict=True):
        texts = {key: setting.typed(key) for key, value in setting.values.items() if not isinstance(value, int | float)}
        rows.append({"setting": name, **row, **texts})
    table = io.StringIO()
    writer = csv.DictWriter(table, list(dict.fromkeys(key for row in rows for key in row)), lineterminator="\n")
    writer.writeheader()
    writer.writerows(rows)
    return save_text(path, table.getvalue())


def _data_of_bound(answer: Guarantee) -> dict[str, object]:
    timing = Timing(answer)
    # Here "verdict" was released as the sentence.  The value stands one level higher.
    data = answer.to_dict() | {"verdict": answer._finding.sentence, "target": timing.target}
    data["steps_to_target"] = timing.steps
    if timing.clock:
        data["seconds_to_target"] = {kind: timing.seconds(kind) for kind in timing.steps}
    if timing.prediction:
        data["predicted_largest_rate"] = timing.prediction.largest_rate
    return data | ({"averaged": _data_of_bound(answer.averaged)} if answer.averaged else {})


def data_of_settings(answers: Guarantees) -> dict:
    """Return all settings as plain data.  A single one without a name stands alone."""
    runs, shown = {}, timings_of(answers)
    for name, answer in answers.items():
        timing = Timing(answer)
        data = data_of_runs(answer._as_asked, timing.clock, Timing(answer._leading).longest)
        data["warnings"] += [ROUGH] if timing.prediction and timing.prediction.has_rough_compressor else []
        bounds = {"chosen": answer._choices, "guarantee": _data_of_bound(answer)}
        runs[name] = {
            "verdict": str(answer.verdict),
            **data,
            **bounds,
            **shown[name].tuned_times,
            **_tuned_values(shown[name]),
        }
    warnings = list(dict.fromkeys(warning for data in runs.values() for warning in data["warnings"]))
    whole: dict = {
        "verdict": str(answers.verdict),
        "runs": runs,
        "unfinished": answers._unfinished,
        "warnings": warnings,
    }
    whole = runs.get("") or whole
    whole["warnings"] += warn_of_tuning(answers, shown)
    if winners := describe_winners(answers, shown):
        whole["winners"] = winners
    return plain(whole)
