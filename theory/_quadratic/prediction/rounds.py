"""How the steps of a method repeat: a few early ones, and then the same round for ever."""

import itertools
import math
from functools import partial

from verify_rates.errors import NoPrediction, Unsupported
from verify_rates.solvers._step_inspection import _kind_of_step
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers._tracing.time_dependence import MAX_PERIOD, clock_of
from verify_rates.solvers.method import Method

MOST_EARLY_ROUNDS = 4  # that differ from the later ones, besides those in which a queue fills
MOST_STRETCHES = 64

Stretches = list[tuple[int, int]]  # equal steps: the time of the first, and their number


def length(stretches: Stretches) -> int:
    return sum(count for _, count in stretches)


def early_steps_and_round(method: Method, hyper: Hyper) -> tuple[Stretches, Stretches]:
    """Raises Unsupported if the steps do not repeat soon, or if a round is too long.

    >>> from verify_rates.solvers.method import get_method
    >>> scaffold = get_method("scaffold")
    >>> early_steps_and_round(scaffold, scaffold.hypers(gamma=0.1, H=8, warm=1))
    ([(0, 1), (1, 6), (7, 1)], [(8, 7), (15, 1)])
    """
    clock = clock_of(method.program, hyper)
    period = clock.period
    if period > MAX_PERIOD:
        raise Unsupported(f"a prediction takes rounds of at most {MAX_PERIOD} steps, and {method.name} has {period}.")
    first = period * math.ceil((max(clock.turns, default=-1) + 1) / period)
    if clock.drifts or first > MOST_EARLY_ROUNDS * period + getattr(hyper, "tau", 0):
        raise NoPrediction(
            f"{method.name} has no prediction, since its steps do not repeat after the first few rounds."
        )
    return _stretches(method, hyper, range(first)), _stretches(method, hyper, range(first, first + period))


def _stretches(method: Method, hyper: Hyper, times: range) -> Stretches:
    stretches: Stretches = []
    for _, (t, *alike) in itertools.groupby(times, partial(_kind_of_step, method, hyper)):
        stretches.append((t, 1 + len(alike)))
        if len(stretches) > MOST_STRETCHES:
            raise Unsupported(f"a prediction takes at most {MOST_STRETCHES} different steps in a round.")
    return stretches
