"""The tasks of a time line on a trace, made fast enough for a search over settings and starts.

``run_along`` runs the step function for every step.  Here its tasks are read once, as a ``Program``, and compiled
code starts each task when all that it waits for is done.  Both give the same seconds.  A transfer of S bits that begins
at t ends at the first u with C(u) - C(t) = S, where C is the integral of the bandwidth.

The program is usually one round, which repeats.  If coins or a warm-up make the rounds differ, it lists the first steps
one by one.  The coins are then spread evenly: one with the probability p shows heads once in 1/p tosses.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np

from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers.method import Method
from verify_rates.theory._timeline.tasks.cycles import compiled
from verify_rates.theory._timeline.tasks.events import Value, Work, Workers
from verify_rates.theory._timeline.tasks.rounds import GraphWorld, Task

ROUNDING = 1e-12  # relative; an outage that begins exactly at the end of a transfer must not delay it
NO_BITS = -1.0  # of a task that does not use the trace


class Program(NamedTuple):
    """The tasks of so many steps.

    Attributes
    ----------
    works : the different kinds of tasks.
    tasks : (tasks, 4) the kind of each, its step, where its rows of ``waits`` end, and 1 if it begins its step.
    waits : (waits, 3) an earlier task, how many rounds ago, and 1 if its result is needed or 0 if only its stream.
    """

    steps: int
    works: list[Work]
    tasks: np.ndarray
    waits: np.ndarray

    @classmethod
    def of(cls, tasks: Sequence[Task], steps: int) -> Program:
        kinds: dict[Work, int] = {}
        rows, waits, beginning = [], [], _beginnings(tasks)
        for number, task in enumerate(tasks):
            waits += [(place, ago, 1) for place, ago in task.after]
            waits += [(place, ago, 0) for place, ago in task.behind]
            kind = kinds.setdefault(Work(task.word, task.stream, task.load, task.copies), len(kinds))
            rows.append((kind, task.step, len(waits), number in beginning))
        tables = np.array(rows, np.int64).reshape(-1, 4), np.array(waits, np.int64).reshape(-1, 3)
        return cls(steps, list(kinds), *tables)


def _beginnings(tasks: Sequence[Task]) -> set[int]:
    """Return the tasks with which a step begins: each worker's first gradient, or without any the first task."""
    has_gradients = any(task.word == "grad" for task in tasks)
    first: dict[object, int] = {}
    for number, task in enumerate(tasks):
        if task.word == "grad" or not has_gradients:
            first.setdefault((task.step, task.stream if has_gradients else None), number)
    return set(first.values())


@dataclass
class _Unrolled(GraphWorld):
    """All steps belong to one period."""

    owed: dict[tuple[object, ...], float] = field(default_factory=dict)  # heads, for each coin
    earlier: list[bool] = field(default_factory=list)  # the coins of this step, which tell a later one from others

    def chance(self, p: float) -> bool:
        coin = (*self.earlier, p)
        owed = self.owed.get(coin, 0.5) + p
        is_heads = owed >= 1
        self.owed[coin] = owed - is_heads
        self.earlier.append(is_heads)
        return is_heads

    def average(self) -> frozenset[int]:
        return frozenset()

    def _returned(self, v: Value, bits: int) -> Value:
        return v


def first_steps(method: Method, hyper: Hyper, workers: Workers, steps: int) -> Program:
    """The program of a method whose rounds differ."""
    world = _Unrolled(workers)
    s = world.start(method, hyper, {})
    for t in range(steps):
        world.step = t
        world.earlier.clear()
        s = world.step_of(method, s, hyper, t)
    return Program.of(world.tasks, steps)


def seconds_of(
    program: Program, costs: np.ndarray, rows: np.ndarray, is_blocking: bool, start: float, steps: int
) -> np.ndarray:
    """(steps + 1,) the seconds from the start until the workers can go on after 0, 1, 2, ... steps.

    Their model is then there, while messages that it does not need may still be under way.  A program that does not
    repeat must have one step more.

    ``costs`` has a row for each kind of task: its bits on the trace, or else ``NO_BITS``, the seconds for which it
    holds its stream, and the further seconds until it arrives.  ``rows`` are those of the trace.
    """
    rounds = math.ceil((steps + 1) / program.steps)
    done = np.zeros(rounds * program.steps)
    remembered = 1 + int(program.waits[:, 1].max(initial=0))
    moments = np.zeros((remembered, len(program.tasks), 2))
    compiled(_play)(program.tasks, program.waits, costs, rows, is_blocking, start, rounds, moments, done)
    return np.maximum.accumulate(done[: steps + 1])


def _play(
    tasks: np.ndarray,
    waits: np.ndarray,
    costs: np.ndarray,
    rows: np.ndarray,
    is_blocking: bool,
    start: float,
    rounds: int,
    moments: np.ndarray,
    done: np.ndarray,
) -> None:
    """``moments`` holds when each task of the latest rounds has freed its stream, and when its result has arrived."""
    times, carried, bandwidths, latencies = rows[0], rows[1], rows[2], rows[3]
    period, of_a_period = times[-1], carried[-1]
    last_row = len(times) - 2
    steps = len(done) // rounds
    for number in range(rounds):
        wait = 0
        for task in range(len(tasks)):
            begins = start
            while wait < tasks[task, 2]:
                earlier = number - waits[wait, 1]
                if earlier >= 0:
                    begins = max(begins, moments[earlier % len(moments), waits[wait, 0], waits[wait, 2]])
                wait += 1
            kind = tasks[task, 0]
            bits = costs[kind, 0]
            ends = begins + costs[kind, 1]
            arrives = ends + costs[kind, 2]
            if bits > 0:
                turns, inside = divmod(begins, period)
                row = np.searchsorted(times, inside, side="right") - 1
                total = turns * of_a_period + carried[row] + bandwidths[row] * (inside - times[row]) + bits
                turns = np.ceil(total * (1 - ROUNDING) / of_a_period) - 1
                row = np.searchsorted(carried, total * (1 - ROUNDING) - turns * of_a_period) - 1
                row = min(max(row, 0), last_row)
                left = total - turns * of_a_period - carried[row]
                ends = max(begins, turns * period + times[row] + (left / bandwidths[row] if bandwidths[row] else 0.0))
            if bits != NO_BITS:
                arrives = ends + latencies[np.searchsorted(times, ends * (1 + ROUNDING) % period, side="right") - 1]
                ends = arrives if is_blocking else ends
            moments[number % len(moments), task, 0] = ends
            moments[number % len(moments), task, 1] = arrives
            if tasks[task, 3]:
                step = number * steps + tasks[task, 1]
                done[step] = max(done[step], begins - start)
