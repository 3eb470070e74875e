"""Test the way from a bound to its curve, its steps and its seconds, by a second and simpler calculation."""

import math
from collections.abc import Iterator
from contextlib import suppress

import numpy as np

from verify_rates._arguments.spellings import read_target
from verify_rates._job.experiment.runs import clock_of_runs, setup_of
from verify_rates._job.guarantees.conclusions.proved_times import ProvedTimes
from verify_rates._job.guarantees.findings import Findings
from verify_rates._job.guarantees.premises import costs
from verify_rates._job.guarantees.premises.stopwatch import is_steady
from verify_rates._job.pricing.run_seconds import RunClock
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._lyapunov.rate_result import Rate

RTOL = 1e-3  # a factor next to 1 has few digits of its distance to 1


def find_faults(answer: Findings) -> Iterator[str]:
    clock = None
    with suppress(Unsupported, UsageError):
        clock = clock_of_runs(answer.history)
    yield costs.find_fault(answer.history, clock)
    for one in filter(None, [answer, answer.averaged]):
        if one.rate:
            yield from _of_curve(one, one.rate)
            with suppress(Unsupported, UsageError):  # a reader of the times will get that message
                yield from _of_times(one, one.rate, clock)


def _bound_after(proved: Rate, steps: float) -> float:
    rounds, q = steps // proved.steps_per_round, proved.factor
    if rounds < proved.first_round:
        return math.inf
    if math.isinf(q):  # a schedule
        return proved.bound(int(rounds))
    if proved.statement["take"] == "last":
        left = q**rounds
    else:
        left = 1 / rounds if q == 1 else (1 - q) * q**rounds / -math.expm1(rounds * math.log(q))
    return left * (proved.constant * proved.statement["initial_value"] + proved.offset) + proved.floor


def _of_curve(answer: Findings, proved: Rate) -> Iterator[str]:
    for name, value in setup_of(answer.history).hyper.items():
        stated = proved.statement["hyper"].get(name)
        if isinstance(stated, int | float) and not isinstance(value, list) and not math.isclose(stated, value):
            yield f"the bound is for {name} = {stated:g}, but the runs have {name} = {value:g}"
    for k in np.flatnonzero(np.isfinite(answer.bound))[-1:]:
        if answer.bound[k] < (1 - RTOL) * (bound := _bound_after(proved, int(answer.steps[k]))):
            yield f"the bound at step {answer.steps[k]} is {bound:.4g}, but its curve shows {answer.bound[k]:.4g}"


def _of_times(answer: Findings, proved: Rate, clock: RunClock | None) -> Iterator[str]:
    timing, experiment = ProvedTimes(answer), answer.experiment
    timing.clock = clock if is_steady(experiment.network or {}) else None  # it knows its pace by now
    steps, seconds = timing.proved_steps, timing.seconds_of_bound(timing.proved_steps)
    if not 0 < steps < math.inf:
        return
    share = timing.share if experiment.question.goal.is_accuracy else read_target(experiment.target)
    target = share * answer.history.values[answer.measure][:, 0].mean()
    if (bound := _bound_after(proved, steps)) > (1 + RTOL) * target:
        yield f"after {steps:,} steps the bound is {bound:.4g}, which is above the target {target:.4g}"
    if timing.clock and seconds is not None:
        expected = timing.clock.for_bounds.seconds_after(steps)  # ``premises`` tests the clock
        if not math.isclose(seconds, expected, rel_tol=RTOL):
            yield f"{steps:,} steps are priced at {seconds:.4g} seconds, but they take {expected:.4g} seconds"
