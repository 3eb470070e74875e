"""Simulate many rounds of tasks that repeat, in compiled code or in fractions.

A task holds a processor or a link (its "stream") for the time ``occupies``, and its result arrives ``later`` after
that.  It starts when its inputs and its stream are ready.  ``pattern`` puts the waits of one round into arrays, and
``play`` computes all starts.  From these, ``pace`` finds the seconds of a round in the long run, and ``run`` the
events.  The additions have the same order as in :mod:`.simulate`, so the bits agree.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import numpy as np

from verify_rates.solvers.method import Method
from verify_rates.theory._timeline.tasks.cycles import compiled
from verify_rates.theory._timeline.tasks.events import ALONE, Workers
from verify_rates.theory._timeline.tasks.periods import period_steps
from verify_rates.theory._timeline.tasks.rounds import Task, settled
from verify_rates.theory._timeline.tasks.simulate import MOST_ROUNDS, ROUNDING, UNTIED_ROUNDS, Event
from verify_rates.theory._timeline.tasks.simulate import run as steps_run

LONG = 1_000  # steps; for fewer, running the step function is as fast
COMPILED_FROM = 20_000  # tasks; for fewer, loading Numba takes longer than the rounds


class Pattern(NamedTuple):
    """The tasks of one round as arrays; edges ``first[i]:first[i+1]`` are what task i waits for.

    An edge comes from the task ``source``, ``ago`` rounds earlier.
    ``end`` is 1 if it waits for the stream, and 0 for the result.
    """

    occupies: np.ndarray
    later: np.ndarray
    first: np.ndarray
    source: np.ndarray
    ago: np.ndarray
    end: np.ndarray

    @property
    def memory(self) -> int:
        """The number of earlier rounds that a round depends on."""
        return max(1, int(self.ago.max(initial=1)))


def pattern(tasks: Sequence[Task], costs: Sequence[tuple[Any, Any]]) -> Pattern:
    """Build the arrays from the tasks and their costs ``(occupies, later)``, which are floats or fractions."""
    kind = np.float64 if all(isinstance(c, float) for pair in costs for c in pair) else object
    edges: list[tuple[int, int, int]] = []
    first = [0]
    for task in tasks:
        edges += [(j, k, 0) for j, k in sorted(task.after)] + [(j, k, 1) for j, k in task.behind]
        first.append(len(edges))
    source, ago, end = np.array(edges, dtype=np.int64).reshape(-1, 3).T.copy()
    occupies, later = np.array(costs, dtype=kind).reshape(-1, 2).T.copy()
    return Pattern(occupies, later, np.array(first), source, ago, end)


def play(p: Pattern, rounds: int, before: np.ndarray | None = None) -> np.ndarray:
    """When every task starts, ``(rounds, tasks)``.

    Parameters
    ----------
    before : (at least ``p.memory``, tasks) starts of the rounds before;
        without them nothing is waited for and time begins at 0.

    >>> from verify_rates.theory._timeline.tasks.rounds import Task
    >>> one = Task("grad", ("compute", 0), 0, None, 1, frozenset({(0, 1)}), ((0, 1),))
    >>> play(pattern([one], [(2.0, 0.5)]), 3)[:, 0].tolist()
    [0.0, 2.5, 5.0]
    """
    memory, m = p.memory, len(p.occupies)
    starts = np.empty((memory + rounds, m), dtype=p.occupies.dtype)
    if before is None:
        starts[:memory] = -math.inf
    else:
        starts[:memory] = before[-memory:]
    exact = starts.dtype == object
    loop: Any = compiled(_rounds) if not exact and rounds * m >= COMPILED_FROM else _rounds
    loop(p.occupies, p.later, p.first, p.source, p.ago, p.end, starts, memory, 0 if exact else 0.0)
    return starts[memory:]


def _rounds(occupies, later, first, source, ago, end, starts, begin, zero):
    for r in range(begin, len(starts)):
        for i in range(len(occupies)):
            start = zero
            for e in range(first[i], first[i + 1]):
                j = source[e]
                moment = starts[r - ago[e], j] + occupies[j]
                if end[e] == 0:
                    moment = moment + later[j]
                if moment > start:
                    start = moment
            starts[r, i] = start


def pace(p: Pattern) -> Any:
    """The time of a round in the steady state.  The simulation stops when the starts repeat with a shift.

    A common shift over ``memory`` rounds repeats for ever in a max-plus system, so the answer is exact. Independent
    tasks may have different shifts. Then the largest is taken, once all have been constant for 500 rounds.

    Errors: ArithmeticError if no shift is found in 20,000 rounds.
    """
    longest, count = 2 * (p.memory + 2), 4 * (p.memory + 2)
    starts = play(p, count)
    while True:
        for back in range(1, longest + 1):
            found = _repeated(starts, back, p.memory)
            if found is not None:
                return found
        if len(starts) > MOST_ROUNDS:
            raise ArithmeticError(f"the tasks did not become periodic in {MOST_ROUNDS} rounds")
        starts = np.concatenate([starts, play(p, len(starts), starts)])


def run(method: Method, hyper: Any, steps: int, cost: Callable[..., Any], workers: Workers = ALONE) -> list[Event]:
    """The events of :func:`.simulate.run`, bit for bit.

    A long run switches to the faster arrays once its tasks repeat.
    """
    if steps <= LONG:
        return steps_run(method, hyper, steps, cost, workers)
    tasks, since = settled(method, hyper, workers)
    p = pattern(tasks, [cost(t.word, t.stream, t.load, t.copies) for t in tasks])
    per_round, m = period_steps(method, hyper), len(tasks)
    head = since + p.memory
    if steps <= head * per_round:
        return steps_run(method, hyper, steps, cost, workers)
    events = steps_run(method, hyper, head * per_round, cost, workers)
    before = np.array([e.start for e in events[len(events) - p.memory * m :]]).reshape(p.memory, m)
    starts = play(p, -(-steps // per_round) - head, before)
    ends = starts + p.occupies
    there = ends + p.later
    for r, moments in enumerate(zip(starts.tolist(), ends.tolist(), there.tolist(), strict=True), start=head):
        for task, *when in zip(tasks, *moments, strict=True):
            events.append(Event(task.word, *task.stream, r * per_round + task.step, *when))
    return [e for e in events if e.step < steps]


def _repeated(starts: np.ndarray, back: int, memory: int) -> Any:
    """The time of a round if the last rounds repeat those of ``back`` rounds earlier; otherwise None."""
    shifts = starts[back:] - starts[:-back]
    exact = starts.dtype == object
    limit = 0 if exact else ROUNDING * max(1.0, float(starts[-1].max()))
    last = shifts[-memory:]
    if len(last) == memory and last.max() - last.min() <= limit:
        return last[-1].max() / back if exact else float(last.mean()) / back
    tail = shifts[-UNTIED_ROUNDS:]
    if len(tail) == UNTIED_ROUNDS and (abs(tail - tail[-1]) <= 2 * limit).all():
        return tail[-1].max() / back if exact else float(tail[-1].max()) / back
    return None
