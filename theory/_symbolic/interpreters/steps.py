"""Run the steps of a method for every outcome of its shared coins, and measure the run.

The *world* answers the step's operations: with unknown vectors, with exact coordinates or from a record.  Its
``script`` says how the first coins are to fall, and its ``tosses`` note how all of them fell.  ``branches`` repeats
``run`` with new scripts until every outcome has occurred, and yields the probability and the states of each.
``at_exact`` gives the hyper-parameters of step t.  ``taken`` applies a measure to the states that a ``Take`` names,
such as the last or the best.
"""

import enum
import math
from collections.abc import Callable, Iterator, Sequence
from fractions import Fraction
from functools import partial
from typing import Any

from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.measures import MEASURES
from verify_rates.solvers.method import Method, at
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interpreters.mean_square import MeanSquareWorld
from verify_rates.theory._symbolic.interpreters.oracles import items_of
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import ONE, Number
from verify_rates.theory._symbolic.vectors.records import Hyper, Measure, State, across_states

MAX_BRANCHES = 16  # of the coins of several steps that are spelled out; every branch has points of its own
# A world of symbols, of a certificate or of a replay.  Each has the attributes script and tosses, and takes drawing.
type CoinWorld = Any


class Take(enum.StrEnum):
    """Which states of a run a measure reads."""

    LAST = "last"
    BEST = "best"  # the least over 0..N
    BEST_AFTER = "best_after"  # the least over 1..N
    MEAN = "mean"  # over 0..N-1
    AVERAGE_ITERATE = "average_iterate"  # the average of the states 0..N-1
    RUN = "run"  # the list of all states


def field_units(
    method: Method, hyper: Hyper, setting: Setting, steps: int, make: Callable[[Setting], PepWorld] = PepWorld
) -> dict[str, float]:
    """The size of every field where positions have size 1.  A trial run from the standard start shows it."""
    world = make(setting)
    states = run(method, hyper, world, world.start(method, hyper), steps)[1:]

    def first_size(name: str) -> float:
        for state in states:
            size = max(map(world.size, items_of(getattr(state, name))), default=0.0)
            if size:
                return size
        return 1.0

    return {name: 1.0 if name in method.start else first_size(name) for name in method.kinds}


def run(method: Method, hyper: Hyper, world: CoinWorld, s: State, steps: int) -> list[State]:
    """The states of one branch, first to last."""

    def step(state: State, t: int) -> State:
        world.drawing = True
        state = method.step(state, world, at_exact(hyper, t), t)
        world.drawing = False
        return state

    states = [s]
    for t in range(steps):
        if isinstance(world, MeanSquareWorld):  # its coins are draws, so it has one branch
            ways = list(_ways(world, partial(step, states[-1], t)))
            states.append(world.mixture(ways))
        else:
            states.append(step(states[-1], t))
    return states


def _ways[Value](world: CoinWorld, compute: Callable[[], Value]) -> Iterator[tuple[Fraction, Value]]:
    """The probability and the result of every way in which the shared coins can fall."""
    scripts: list[tuple[bool, ...]] = [()]
    while scripts:
        script = scripts.pop()
        world.script = script
        world.tosses = []
        result = compute()
        outcomes = tuple(outcome for _, outcome in world.tosses)
        unscripted = range(len(script), len(outcomes))
        scripts += [(*outcomes[:k], not outcomes[k]) for k in unscripted]
        yield math.prod((p for p, _ in world.tosses), start=ONE), result


def at_exact(h: Hyper, t: int) -> Hyper:
    """The hyper-parameters of step t; fractions stay fractions."""
    if any(map(callable, h)):
        h = at(h, t)
    values = [value[t] if isinstance(value, list) else value for value in h]
    return h._make(map(_as_number, values))


def _as_number(value: object) -> object:
    return Number(value) if isinstance(value, Fraction) and not isinstance(value, Number) else value


def branches(
    method: Method, hyper: Hyper, world: CoinWorld, s: State, steps: int, many: bool = False
) -> Iterator[tuple[Fraction, list[State]]]:
    """Every outcome of the shared coins, with its probability.  Coins in several steps need ``many``."""
    for count, branch in enumerate(_ways(world, partial(run, method, hyper, world, s, steps))):
        if steps > 1:
            _check_long_branch(world, count, many)
        yield branch


def _check_long_branch(world: CoinWorld, earlier_branches: int, many: bool) -> None:
    over_steps = "the worst case of 'chance' over several steps"
    if world.tosses and not many:
        raise Unsupported(f"{over_steps}: ask for one step of a Lyapunov function (steps=1)")
    if max(earlier_branches, len(world.tosses)) >= MAX_BRANCHES:
        raise Unsupported(
            f"{over_steps}: at most {MAX_BRANCHES} branches are spelled out; take fewer steps, or ask for a rate"
        )
    setting = getattr(world, "setting", None)
    if setting and setting.sampled not in (None, setting.n) and not setting.mean_square:
        raise Unsupported("the worst case of sampled workers over several steps: ask for one step (steps=1)")


def _mean(values: Sequence[Any]) -> Any:
    """Of vectors or scalars of any world."""
    return sum(values[1:], values[0]) / len(values)


def average(states: list[State]) -> State:
    """The state whose fields are the averages over the given states."""
    return across_states(_mean, states)


def taken[Value](
    take: str,
    measure: Measure,
    states: list[State],
    world: CoinWorld,
    hyper: Hyper,
    least: Callable[[list[Value]], Value],
) -> Value:
    """The measure of a run, as ``take`` says; see :class:`Take`.  ``least`` gives the minimum of several values."""
    last_step = len(states) - 2

    def measured(argument: State | list[State], t: int = last_step) -> Value:
        return measure(argument, world, at_exact(hyper, min(t, last_step)))

    match take:
        case Take.RUN if measure in MEASURES.values():
            raise UsageError(
                "take='run' needs a measure of your own, measure(states, w, h), that reads the list of all states."
            )
        case Take.RUN:
            return measured(states)
        case Take.LAST:
            return measured(states[-1])
        case Take.AVERAGE_ITERATE:
            return measured(average(states[:-1]))
        case Take.MEAN:
            return _mean([measured(state, t) for t, state in enumerate(states[:-1])])
        case Take.BEST if getattr(world, "tosses", None):  # a minimum in each branch is less than the least expectation
            raise Unsupported("the worst case of 'chance' with take='best': ask for take='last'")
    values = [measured(state, t) for t, state in enumerate(states)]
    return least(values[1:] if take == Take.BEST_AFTER else values)
