"""All settings of a sweep as plain data, as the command prints them."""

from verify_rates._job.experiment.caveats import Kind
from verify_rates._job.experiment.plain_runs import data_of_runs
from verify_rates._job.guarantees.findings import Findings, Sweep
from verify_rates._job.guarantees.report import ROUGH
from verify_rates._job.guarantees.sweep.recording import records_of
from verify_rates._job.guarantees.timing import Timing
from verify_rates._job.race.remarks import say_caveats
from verify_rates._job.race.rows import rows_as_data, tuned_columns
from verify_rates._job.race.winners import compare_with_proofs, describe_winners, warn_of_defaults
from verify_rates._support.plain_data import plain

# The runs bring their own warnings on the data and the network.
IN_WARNINGS = (
    Kind.OTHER_MEASURE,
    Kind.ROUNDED_RATIO,
    Kind.GIVEN_RATE,
    Kind.NO_TUNED_TIME,
    Kind.DOUBTFUL_ORDER,
    Kind.IDLE_OPTION,
    Kind.VALUES_OF_BOUND,
)


def _data_of_bound(answer: Findings) -> dict[str, object]:
    timing = Timing(answer)
    data = answer._bound_as_data() | {"finding": answer._finding.sentence, "target": timing.target}
    data["steps_to_target"] = timing.steps
    if timing.clock:
        data["seconds_to_target"] = {kind: timing.seconds(kind) for kind in timing.steps}
    if timing.prediction:
        data["predicted_largest_rate"] = timing.prediction.largest_rate
    return data | ({"averaged": _data_of_bound(answer.averaged)} if answer.averaged else {})


def data_of_settings(answers: Sweep[Findings]) -> dict:
    """Return all settings as plain data.  A single one without a name stands alone."""
    runs, records = {}, records_of(answers)
    for (name, answer), record in zip(answers.items(), records, strict=True):
        if answer._making.is_trial:  # Ctrl-C has come before its runs
            continue
        timing = Timing(answer)
        data = data_of_runs(answer._as_asked, timing.clock, Timing(answer._leading).longest)
        data["warnings"] += [ROUGH] if timing.prediction and timing.prediction.has_rough_compressor else []
        bounds = {"chosen": answer._making.choices, "guarantee": _data_of_bound(answer)}
        runs[name] = {"verdict": str(answer.verdict), **data, **bounds, **tuned_columns(record.tuned)}
    warnings = list(dict.fromkeys(warning for data in runs.values() for warning in data["warnings"]))
    whole: dict = {
        "verdict": str(answers.verdict),
        "runs": runs,
        "unfinished": answers._unfinished,
        "warnings": warnings,
    }
    whole = runs.get("") or whole
    whole["rows"] = rows_as_data(records)
    whole["warnings"] += say_caveats(records, IN_WARNINGS)
    if winners := [*describe_winners(records), *compare_with_proofs(records), *warn_of_defaults(records)]:
        whole["winners"] = winners
    return plain(whole)
