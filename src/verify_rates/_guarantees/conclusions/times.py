"""Test the way from a bound to its curve, its steps and its seconds, by a second and simpler calculation."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import cast

import numpy as np

from verify_rates._arguments.spellings import read_target
from verify_rates._experiment.runs import setup_of
from verify_rates._guarantees.premises.certificate import Premises
from verify_rates._guarantees.premises.scripts import Rounds
from verify_rates._guarantees.result import Guarantee
from verify_rates._guarantees.timing import Timing, Value
from verify_rates._pricing.run_seconds import RunClock
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._notation import units

RTOL = 1e-3  # a factor next to 1 has few digits of its distance to 1
PLAIN_NETWORK = {"latency", "bandwidth", "compute", "size"}
GRADIENTS = {"grad", "full_grad"}


class _TimingWithoutRuns(Timing):
    """It has the proved times as a reader gets them.  The others may need further runs, and are left out."""

    def _once(self, what: str, compute: Callable[[], Value]) -> Value:
        return cast(Value, None if what == "model" else math.inf)


def find_faults(answer: Guarantee) -> Iterator[str]:
    for one in filter(None, [answer, answer.averaged]):
        if one.rate:
            yield from _of_curve(one, one.rate)
            with suppress(Unsupported, UsageError):  # a reader of the times will get that message
                yield from _of_times(one, one.rate, with_seconds=one is answer._leading)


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


def _of_curve(answer: Guarantee, proved: Rate) -> Iterator[str]:
    for name, value in setup_of(answer.history).hyper.items():
        stated = proved.statement["hyper"].get(name)
        if isinstance(stated, int | float) and not isinstance(value, list) and not math.isclose(stated, value):
            yield f"the bound is for {name} = {stated:g}, but the runs have {name} = {value:g}"
    for k in np.flatnonzero(np.isfinite(answer.bound))[-1:]:
        if answer.bound[k] < (1 - RTOL) * (bound := _bound_after(proved, int(answer.steps[k]))):
            yield f"the bound at step {answer.steps[k]} is {bound:.4g}, but its curve shows {answer.bound[k]:.4g}"


def _of_times(answer: Guarantee, proved: Rate, *, with_seconds: bool) -> Iterator[str]:
    """A time line takes as long as all other tests together, so only one bound gets its seconds."""
    timing, experiment = _TimingWithoutRuns(answer), answer.experiment
    if not (with_seconds and timing.clock and _is_plain(timing.clock)):
        timing.clock = None
    steps, seconds = timing.times["proved_steps"], timing.times["proved_seconds"]
    if steps is None or not 0 < steps < math.inf:
        return
    share = timing.share if experiment._times_accuracy else read_target(experiment.target)
    target = share * answer.history.values[answer.measure][:, 0].mean()
    if (bound := _bound_after(proved, steps)) > (1 + RTOL) * target:
        yield f"after {steps:,} steps the bound is {bound:.4g}, which is above the target {target:.4g}"
    if timing.clock and seconds is not None:
        for least, cause in _least_seconds(timing.clock, proved, steps):
            if seconds < (1 - RTOL) * least:
                yield f"{steps:,} steps are priced at {seconds:.4g} s, but {cause} {least:.4g} s"


def _is_plain(clock: RunClock) -> bool:
    """Return whether all workers have one speed and one link, and all rounds are alike."""
    network = clock.to_dict()
    has_single_values = all(isinstance(value, str | int | float) for value in network.values())
    return network.keys() <= PLAIN_NETWORK and has_single_values and not (clock.is_asynchronous or clock._warm_up)


def _least_seconds(clock: RunClock, proved: Rate, steps: float) -> Iterator[tuple[float, str]]:
    """Yield lower bounds that hold however much the computing and the messages overlap."""
    yield steps * clock._pace, "at the pace of one step they take"
    network, fields, setup = clock.to_dict(), Premises.of(proved).fields, clock._setup
    rounds = Rounds(fields) if "steps" in fields else None
    ways = [way for t in (0, rounds.period - 1) for way in rounds.ways_of(rounds.first_steps + t)] if rounds else []
    if ways and all(way.words & GRADIENTS for way in ways):
        yield steps * units.seconds(network["compute"], "compute"), "their gradients take"
    if setup.topology is None and setup.problem.n > 1:  # on a graph, a worker has several links
        bandwidth = units.bits_per_second(network["bandwidth"], "bandwidth")
        yield steps * clock.bits_per_step / bandwidth, "a worker's messages take"
