"""Event simulation: run the step function with times in place of vectors.

``ClockWorld`` carries out the step.  A task, such as a gradient or an average, starts at the later of two moments: when
its input is ready, and when its processor or link (its "stream") is free.  ``run`` lists the tasks of the first steps
as events.  ``seconds_per_round`` goes on until all these moments ("clocks") repeat with a shift.  It uses no graph of
the tasks, so it can check the time that the cycles of that graph give.
"""

from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import numpy as np

from verify_rates.solvers.method import Method
from verify_rates.theory._timeline.tasks.events import ALONE, EventWorld, Stream, Value, Work, Workers, structure
from verify_rates.theory._timeline.tasks.message_sizes import Load
from verify_rates.theory._timeline.tasks.periods import longest_stay, period_steps

ROUNDING = 1e-13  # relative: a moment is a sum of at most some thousands of times
MOST_ROUNDS = 20_000
UNTIED_ROUNDS = 500


class Event(NamedTuple):
    """One task that ran, in seconds from the start; a result is there at ``arrives``."""

    word: str
    stream: str  # "compute", "link", or "node" for the link that the workers of a node share
    worker: int
    step: int
    start: float
    end: float
    arrives: float


class Cost(NamedTuple):
    """The seconds for which a task holds its stream, and the further seconds until its result arrives."""

    occupies: float
    later: float


CostOf = Callable[[str, Stream, "Load | None", Any], Cost]


@dataclass
class ClockWorld(EventWorld):
    """Moments are seconds, as floats or fractions; a task starts when its inputs and its stream are ready."""

    cost: CostOf | None = None
    zero: Any = 0.0
    step: int = 0
    free_at: dict[Stream, float] = field(default_factory=dict)
    events: list[Event] = field(default_factory=list)
    under_way: tuple[float, ...] = field(default=(), kw_only=True)

    def join(self, moments: Iterable[float]) -> float:
        return max(moments)

    def queue(self, work: Work, ready: Any) -> Any:
        assert self.cost is not None
        word, stream, load, copies, also = work
        occupies, later = self.cost(word, stream, load, copies)
        held = (stream, *also)
        start = max(ready, *(self.free_at.get(s, self.zero) for s in held))
        self.free_at |= dict.fromkeys(held, start + occupies)
        self.events.append(Event(word, *stream, self.step, start, start + occupies, start + occupies + later))
        return start + occupies + later


def run(method: Method, hyper: Any, steps: int, cost: CostOf, workers: Workers = ALONE) -> list[Event]:
    """The events of the first ``steps`` steps."""
    world = ClockWorld(workers, cost=cost)
    s = world.start(method, hyper, 0.0)
    for t in range(steps):
        world.step = t
        s = world.step_of(method, s, hyper, t)
    return world.events


def seconds_per_round(method: Method, hyper: Any, cost: CostOf, workers: Workers = ALONE) -> Any:
    """The time of a round in the steady state.  The simulation stops when the state repeats with shifted clocks.

    A common shift repeats for ever in a max-plus system, so the answer is exact.
    Independent streams may have different shifts, such as a link that falls behind. Then the largest is taken, once all
    have been constant for 500 rounds.

    Errors: ArithmeticError if no shift is found in 20,000 rounds.
    """
    tau, steps = int(getattr(hyper, "tau", 0)), period_steps(method, hyper)
    world = ClockWorld(workers, cost=cost)
    s = world.start(method, hyper, 0.0)
    watch = _Watch(max(2 * (tau + 2) * world.n, longest_stay(method, tau)))
    for r in range(MOST_ROUNDS):
        for t in range(steps):
            s = world.step_of(method, s, hyper, r * steps + t)
        world.events.clear()
        found = watch.see(_clocks(world, s), structure(s))
        if found is not None:
            return found
    raise ArithmeticError(f"the clocks of {method.name} did not become periodic in {MOST_ROUNDS} rounds")


class _Watch:
    """Looks for a shift between the clocks of now and of an earlier round."""

    def __init__(self, longest: int) -> None:
        self.longest = longest
        self.seen: deque[np.ndarray] = deque(maxlen=longest)
        self.kinds: deque[Any] = deque(maxlen=longest)
        self.shifts, self.steady = np.zeros((0, 0)), np.zeros(longest, dtype=int)

    def see(self, now: np.ndarray, kind: Any) -> Any:
        """Seconds per round, once known."""
        if self.seen and len(self.seen[0]) != len(now):  # a stream came into use
            self.seen.clear()
            self.kinds.clear()
            self.steady[:] = 0
        if not self.seen:
            self.shifts = np.zeros((0, len(now)))
        found = self._compare(now, kind) if self.seen else None
        self.seen.appendleft(now)
        self.kinds.appendleft(kind)
        return found

    def _compare(self, now: np.ndarray, kind: Any) -> Any:
        shifts = now - np.array(self.seen)
        limit = ROUNDING * max(1.0, float(now.max()))
        alike = np.array([other == kind for other in self.kinds])
        moving = shifts[-1] != 0  # a clock that stood still for this long never moves again
        if len(self.seen) < self.longest or not moving.any():
            moving[:] = True
        tied = alike & (np.ptp(shifts[:, moving], axis=1) <= limit)
        if tied.any():
            back = int(np.argmax(tied))
            return float(np.mean(shifts[back, moving])) / (back + 1)
        m = len(self.shifts)
        same = alike[:m] & (np.abs(shifts[:m] - self.shifts) <= 2 * limit).all(axis=1)
        self.steady[:m] = np.where(same, self.steady[:m] + 1, 0)
        self.shifts = shifts
        done = self.steady[: len(shifts)] >= UNTIED_ROUNDS
        back = int(np.argmax(done))
        return float(np.max(shifts[back])) / (back + 1) if done.any() else None


def _clocks(world: ClockWorld, s: Any) -> np.ndarray:
    """All clocks of the state.  Moments before the first free stream delay nothing, so they are raised to that time."""
    flat: list[float] = list(world.under_way)
    stack = list(s)
    while stack:
        v = stack.pop()
        if isinstance(v, Value):
            flat.extend(v.ready + v.known)
        else:
            stack.extend(v)
    streams = [world.free_at[key] for key in sorted(world.free_at)]
    return np.maximum(np.array([*streams, *flat]), min(streams, default=world.zero))
