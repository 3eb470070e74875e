"""The first steps of a run, where they cost something else than the later ones, as when they send whole vectors.

``warm_up_of`` finds the last "turn" of the step: a time at which a comparison with t changes its outcome.  If the steps
before it have other costs, it looks for the hyper-parameter that moves this time.  No steady state describes these
steps, so ``seconds_by_step`` and ``messages_by_step`` simulate them one by one.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple, get_type_hints

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers.method import Method, at
from verify_rates.theory._timeline.question import Question
from verify_rates.theory._timeline.tasks.events import EventWorld, Stream, Workers
from verify_rates.theory._timeline.tasks.message_sizes import Load
from verify_rates.theory._timeline.tasks.periods import costs_at
from verify_rates.theory._timeline.tasks.simulate import ClockWorld, CostOf, _step
from verify_rates.theory._timeline.traffic import Sent

SAMPLES = 32  # steps at each end of a warm-up that are compared with late ones
SOME_MORE = 7  # steps by which a parameter is raised, to see whether a change moves along


class WarmUp(NamedTuple):
    """Its steps, and the hyper-parameter that sets them, if there is one.  At 0, that leaves the steady state."""

    steps: int = 0
    name: str = ""


def warm_up_of(method: Method, h: Hyper) -> WarmUp:
    """It is read from the step, so the names of the parameters play no part.

    >>> from verify_rates.solvers.method import get_method
    >>> adam = get_method("one_bit_adam")
    >>> warm_up_of(adam, adam.hypers(gamma=0.1, warmup=30))
    WarmUp(steps=30, name='warmup')
    """
    clock = clock_of(method.program, h)
    last = max(clock.turns, default=-1)
    shift = clock.period * (last // clock.period + 2)
    early = range(last + 1)
    if all(costs_at(method, h, t) == costs_at(method, h, t + shift) for t in {*early[:SAMPLES], *early[-SAMPLES:]}):
        return WarmUp()
    counts = [name for name, kind in get_type_hints(method.hyper).items() if kind is int and name != "tau"]
    for name in counts:
        if abs((steps := getattr(h, name)) - last) <= 1 and steps:
            moved = clock_of(method.program, h._replace(**{name: steps + SOME_MORE}))
            if max(moved.turns, default=-1) == last + SOME_MORE and moved.period == clock.period:
                return WarmUp(steps, name)
    scale = next((name for name in counts if _scales_all_phases(method, h, name, shift)), "")
    return WarmUp(clock.round * math.ceil((last + 1) / clock.round), scale)


def _scales_all_phases(method: Method, h: Hyper, name: str, late: int) -> bool:
    """Whether, with this parameter at 0, a run costs from its start what it otherwise costs from a late step on."""
    without = h._replace(**{name: 0})
    clock = clock_of(method.program, without)
    if not clock.complete or any(clock.turns):
        return False
    period = math.lcm(clock.period, clock_of(method.program, h).period)
    try:
        return all(costs_at(method, without, t) == costs_at(method, h, late + t) for t in range(period))
    except UsageError:  # an operation refuses the 0
        return False


def seconds_by_step(question: Question, h: Hyper, steps: int, cost: CostOf | None = None) -> np.ndarray:
    """(steps + 1,) when all the work of the first 0, 1, 2, ... steps is done.  ``h`` has the warm-up."""
    world = ClockWorld(question.workers, cost=cost or question.costs)
    s = world.start(question.method, h, 0.0)
    seconds = np.zeros(steps + 1)
    for t in range(steps):
        world.events.clear()
        s = _step(question.method, world, s, h, t)
        seconds[t + 1] = max([seconds[t], *(event.arrives for event in world.events)])
    return seconds


class _Messages(EventWorld):
    """Collects what is sent, and ignores time."""

    messages: list[Sent]

    def join(self, moments: Iterable[int]) -> int:
        return 0

    def task(
        self,
        word: str,
        stream: Stream,
        ready: int,
        load: Load | None = None,
        copies: int = 1,
        also: Sequence[Stream] = (),
    ) -> int:
        if load is not None:
            self.messages.append(Sent(word, load, True, 1.0))
        return 0


def messages_by_step(method: Method, h: Hyper, steps: int, changing: bool) -> Iterator[list[Sent]]:
    """What each of the first steps sends.  ``changing``: the graph changes from step to step."""
    world = _Messages(Workers(changing=changing))
    s = world.start(method, at(h, 0), 0)
    world.uses = (*world.uses, "mean", "gossip")  # a later round may use them
    for t in range(steps):
        world.messages = []
        s = method.state(*map(world.settle, method.step(s, world, at(h, t), t)))
        yield world.messages
