"""Run a method at a learning rate that a bound covers.

A tuned learning rate is often a hundred times as large.  The covered run is then long, so its work is limited.
"""

import logging
import math
from collections.abc import Sequence

from verify_rates._job.experiment.runs import is_random
from verify_rates._job.experiment.times import _own_measure, describe_target, first_error, format_target, share_of
from verify_rates._job.guarantees.bounded_errors import needs_every_step, zoomed_runs
from verify_rates._job.guarantees.claim_bounds import MEASURES
from verify_rates._job.guarantees.run_budget import (
    RunCost,
    Size,
    affordable_steps,
    rests_on_declarations,
    within_budget,
)
from verify_rates._job.guarantees.tuned_bound import Bounds, learning_rate_name
from verify_rates._runs import repeated
from verify_rates._support.lists import counted
from verify_rates._support.progress import doing, is_wanted
from verify_rates.solvers._engine.history import History, Setup
from verify_rates.solvers._losses import LOSSES
from verify_rates.theory._lyapunov.rate_result import Rate

CLEARLY_BELOW = 0.9  # of the initial error, so that rounding cannot hide the difference


def wanted_measure(history: History) -> str:
    """Return the first recorded measure that a rate can bound; nothing if there is none.

    A loss or an accuracy changes nothing about the proofs, so they are about the gap, as they are by default.
    """
    has_loss = any(is_our_loss(history, name) for name in history.values)
    return next((name for name in history.values if name in MEASURES), "function_gap" if has_loss else "")


def is_our_loss(history: History, name: str) -> bool:
    """A user's own measure may have the same name."""
    return name in LOSSES and not (history.setup and _own_measure(history.setup, name))


def name_target_of_bound(history: History, measure: str = "") -> str:
    """Name what a bound on this measure aims at.  Beside a loss or an accuracy, "the target" would mean theirs."""
    if not is_our_loss(history, next(iter(history.values), "")):
        return "the target"
    share = share_of(history)
    return describe_target(measure, share) if measure else f"{format_target(share)} of the initial training error"


def initial_error(setup: Setup, proved: Rate) -> float:
    measure = proved.statement["measure"]
    return first_error(repeated(setup, steps=1, measure=measure, every=1, seeds=1), measure)


def proved_steps(proved: Rate, error: float) -> float:
    return proved.rounds_to(error) * proved.steps_per_round if error > 0 else math.inf


def leading_rate(setup: Setup, bounds: Bounds, share: float) -> tuple[Rate | None, float]:
    """Return the more useful bound, and its steps to this share of the initial error."""
    of_last, of_mean = (
        proved_steps(proved, share * initial_error(setup, proved)) if proved else math.inf
        for proved in (bounds.last, bounds.averaged)
    )
    return (bounds.averaged, of_mean) if of_mean < of_last else (bounds.last, of_last)


def can_test(setup: Setup, rates: Sequence[Rate], steps: int) -> bool:
    """Return whether one of these bounds falls below the initial error within so many steps."""
    return any(proved_steps(proved, initial_error(setup, proved)) <= steps for proved in rates)


def steps_to_test(setup: Setup, rates: Sequence[Rate], most: int) -> int:
    """Return the steps, up to ``most``, that runs must keep in order to get the verdict of the longest ones.

    They can pass only where a bound is below their initial error.  If none ever is, they need only its first round.
    """
    for proved in rates:
        first = initial_error(setup, proved)
        if proved_steps(proved, first) <= most:
            return int(min(most, proved_steps(proved, CLEARLY_BELOW * first)))
    return min(most, max(proved.steps_per_round * proved.first_round for proved in rates))


def long_runs(setup: Setup, like: History, proved: Rate, steps: int, how_to_skip: str) -> History:
    """Run for so many steps with the seeds of ``like``.  Beyond the limit of work, drop seeds first, and then steps."""
    period, measure = proved.steps_per_round, proved.statement["measure"]
    affordable = max(affordable_steps(like, every_step=needs_every_step(proved)), period * max(1, proved.first_round))
    seeds = like.settings["trials"][: max(1, affordable // steps) if is_random(setup) else 1]
    most = Size(min(steps, affordable) // period * period, len(seeds))
    least = Size(max(period, steps_to_test(setup, [proved], most.steps)), seeds=1)
    size = most if rests_on_declarations(setup) else within_budget(RunCost(like, [proved]), most, least, period)
    rounds, seeds = size.steps // period, seeds[: size.seeds]
    doing("running at the learning rate that the bound covers")
    name = str(learning_rate_name(setup))
    if is_wanted():
        logging.getLogger("verify_rates").warning(
            f"A bound covers {name} = {setup.hyper[name]:g}. For the figure, {counted(len(seeds), 'run')} of "
            f"{rounds * period:,} steps will follow; {how_to_skip}."
        )
    if needs_every_step(proved):
        return repeated(setup, steps=rounds * period, measure=measure, every=1, seeds=seeds)
    return zoomed_runs(setup, measure, period, rounds, seeds)
