"""Runs as plain data, with their seconds, their network and their warnings."""

from collections.abc import Iterator

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._engine.history import History

with later():
    from verify_rates._job.pricing.run_seconds import RunClock


def warnings_on_runs(history: History) -> Iterator[str]:
    if "not_compiled" in history.settings:
        why = history.settings["not_compiled"].partition("; engine=")[0]
        yield f"note: the run used the slower array engine: {why}."
    if history.growing.any():
        how = "the workers' models drift apart" if history.drifts else "the values keep growing"
        how = "the values left the finite numbers" if history.diverged.any() else how
        count = f"{history.growing.sum()} of {len(history.growing)}"
        step_size = "eta" if history.drifts and "eta" in history.settings["hyper"] else "learning rate"
        yield f"warning: {count} runs diverged: {how}. Try a smaller {step_size}."


def describe_divergence(history: History) -> str:
    """Return a clause such as "3 of 8 runs diverge"; nothing if none does."""
    count, total = int(history.growing.sum()), len(history.growing)
    if not count:
        return ""
    runs = f"{count} of {total} runs" if count < total else "the run" if total == 1 else "the runs"
    clause = f"{runs} {'diverges' if count == 1 else 'diverge'}"
    return f"{clause}, as the workers' models drift apart" if history.drifts else clause


def data_of_runs(history: History, clock: RunClock | None, longest: float = 0) -> dict:
    """``longest`` are the most steps that are timed, if they go beyond the runs."""
    warnings = list(warnings_on_runs(history))
    if history.setup:
        warnings += [f"warning: {warning}." for warning in getattr(history.setup.problem, "data_warnings", ())]
    if clock is None:
        return history.to_dict() | {"warnings": warnings}
    return history.to_dict() | {
        "simulated_seconds": clock.seconds(history.steps),
        "seconds_of_a_step": clock.parts,
        "network": clock.to_dict(),
        "warnings": [*warnings, *clock.warnings(max(longest, history.steps[-1]))],
    }
