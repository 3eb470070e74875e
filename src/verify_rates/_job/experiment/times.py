"""The steps and seconds in which runs reach a target.  They count whole rounds, since no run can end within one."""

import logging
import math
from collections.abc import Mapping

import numpy as np

from verify_rates._arguments.spellings import read_target
from verify_rates._job.experiment.lasting_arrival import lasting_arrival
from verify_rates._job.experiment.plain_runs import describe_divergence
from verify_rates._job.experiment.record import USUAL_TARGET
from verify_rates._job.experiment.runs import clock_of_runs, experiment_of, runs_on_network
from verify_rates._job.pricing.number_formats import LONG_TIME, format_duration, format_number, format_percent
from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.solvers._engine.arrival import arrival_of_seeds
from verify_rates.solvers._engine.history import History, Setup
from verify_rates.solvers._losses import ACCURACIES, LOSSES, as_error, read_accuracy, rises
from verify_rates.solvers._operators.measures import size_of
from verify_rates.solvers._start_and_rounds import period_of
from verify_rates.solvers.measures import _ERROR_NAMES, MEASURES
from verify_rates.solvers.method import at

with later():
    from verify_rates._job.pricing.run_seconds import RunClock

LEAST_PERCENT = 1e-3  # a smaller target is written as a power of ten
DECIMALS = 9  # of a count of steps; later ones are rounding errors, which must not add a step
ERRORS = _ERROR_NAMES
Times = dict[str, float | None]


def steps_per_round(setup: Setup) -> int:
    return period_of(setup.method, setup.method.hypers(**setup.hyper))[0]


def share_of(history: History, target: object = None) -> float:
    """Return the given fraction of the first error, or else that of the runs' experiment.

    If that experiment aims at an accuracy, its errors and their bounds get the usual fraction.
    """
    if target is None and history.setup and history.setup.experiment:
        experiment = experiment_of(history)
        target = None if experiment.question.goal.is_accuracy else experiment.target
    return read_target(USUAL_TARGET if target is None else target)


def target_of(history: History, measure: str, target: object = None) -> float:
    """Return the target for this measure: an accuracy, or else a fraction.  An accuracy has no default, but NaN."""
    if not rises(measure):
        return share_of(history, target)
    if target is None and history.setup and history.setup.experiment:
        goal = experiment_of(history).question.goal
        target = goal.target if goal.is_given else None
    return math.nan if target is None else read_accuracy(target, "the target")


def value_at_target(history: History, measure: str, target: float) -> float:
    """Return the value that the measure must reach, for a result of ``target_of``."""
    return target if rises(measure) else target * first_error(history, measure)


def require_target(target: float) -> float:
    if math.isnan(target):
        raise UsageError("the time to an accuracy needs a target; give one, such as 90%.")
    return target


def first_error(history: History, measure: str) -> float:
    return float(history.values[measure][:, 0].mean())


def steps_to(history: History, measure: str, error: float) -> float:
    """Return the steps after which the runs' mean has arrived at this error or accuracy; inf if it does not."""
    setup = history.setup and history.setup.as_it_ran()
    if setup and setup.experiment and experiment_of(history).arrival == "first":
        # Local models may dip under the target within a round, and the server's model stay above it.
        ends = np.flatnonzero(history.steps % (length := steps_per_round(setup)) == 0)
        read = ends if len(ends) > history.steps[-1] // length > 1 else slice(None)  # if all ends are recorded
        errors = as_error(measure, history.values[measure][:, read])
        steps = arrival_of_seeds(history.steps[read], errors, as_error(measure, error))
        # With coins, the length of a round is its mean.
        period = max(1, math.ceil(round(setup.method.rounds(at(setup.method.hypers(**setup.hyper), 0)), DECIMALS)))
        return steps if math.isinf(steps) else max(1, math.ceil(steps / period)) * period
    if setup and measure in setup.standard:
        return lasting_arrival(history, setup, measure, measure, error, steps_per_round(setup))
    # A running mean depends on the records, and so is not repeated.
    if setup and (again := _own_measure(setup, measure) or (measure if measure in LOSSES else None)):
        return lasting_arrival(history, setup, measure, again, error, steps_per_round(setup))
    reached = history.reached(error, measure)
    return math.inf if reached is None else reached


def _own_measure(setup: Setup, name: str) -> object | None:
    """Return the user's function of this name, if the runs have recorded one."""
    asked = setup.records.get("measure")
    for one in asked if isinstance(asked, list | tuple) else [asked]:
        if getattr(one, "__name__", None) == name and one not in (*MEASURES.values(), *LOSSES.values()):
            return one
    return None


def log_warnings(clock: RunClock | None, steps: float) -> None:
    for sentence in clock.warnings(steps) if clock else ():
        logging.getLogger("verify_rates").warning("%s", sentence)


def times_of_runs(history: History, target: object, network: Mapping[str, object] | None) -> Times:
    """Do the work of ``History.time_to``."""
    history = runs_on_network(history, network)
    measure, clock = next(iter(history.values)), clock_of_runs(history, network)
    target = require_target(target_of(history, measure, target))
    steps = steps_to(history, measure, value_at_target(history, measure, target))
    log_warnings(clock, history.steps[-1])
    return {"simulated_steps": steps, "simulated_seconds": clock.seconds_after(steps) if clock else None}


def name_error(measure: str) -> str:
    if measure in (*ACCURACIES, "held_out_loss"):
        return measure.replace("held_out_", "held-out ").replace("worst_client_", "worst-client ")
    size = size_of(measure)
    return size.text.replace("@", "x") if size else ERRORS.get(measure, measure)


def is_of_mean_model(history: History, measure: str) -> bool:
    """Other measures, such as the consensus error or a user's own, may read each worker."""
    if history.setup and _own_measure(history.setup, measure):
        return False
    return measure in (*ERRORS, *LOSSES) or size_of(measure) is not None


def format_target(share: float) -> str:
    """A percentage with many zeros would be hard to read."""
    if share >= LEAST_PERCENT:
        return format_percent(share)
    return np.format_float_scientific(float(f"{share:g}"), trim="-")


def describe_target(measure: str, target: float) -> str:
    if rises(measure):
        return f"a {name_error(measure)} of {format_target(target)}"
    return f"{format_target(target)} of the initial {name_error(measure)}"


def describe_goal(measure: str, target: float) -> str:
    return f"To {describe_target(measure, target)}"


def describe_time(steps: float, seconds: float | None, history: History) -> str:
    if math.isinf(steps):
        return describe_divergence(history) or f"over {history.steps[-1]:,} steps"
    counted = f"{steps:,} {'step' if steps == 1 else 'steps'}"
    if seconds is None:
        return counted
    return f"{format_duration(seconds) if seconds >= LONG_TIME else f'{format_number(seconds)} s'} ({counted})"
