"""The expected time and traffic of methods that toss coins, as for whether a step communicates.

The time of a step depends on its coins and on its starting state: the "clocks", which say when each vector is ready and
each processor or link (a "stream") is free, and the gradients and messages ("atoms") that are not yet sent.  Clocks are
counted from the earliest moment at which a task can still start (``base``).  Then most methods reach only a few states.
These form a Markov chain, and the mean advance of ``base`` under its stationary distribution is the exact time of a
step.

``begin`` makes the first state, ``outcomes`` lists the next ones, and ``explore`` builds the chain.  If it has too many
states, ``expected_time`` simulates instead.
"""

import json
import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from typing import Any, NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, whole
from verify_rates.solvers.method import Method
from verify_rates.theory._timeline.question import TimeQuestion, asked, takes
from verify_rates.theory._timeline.tasks.events import ALONE, Value, Work, Workers, structure
from verify_rates.theory._timeline.tasks.message_sizes import Load
from verify_rates.theory._timeline.tasks.periods import period_steps, require_steady
from verify_rates.theory._timeline.tasks.simulate import ClockWorld, Cost, CostOf

with later():
    from scipy.sparse.csgraph import connected_components

MOST_STATES = 500
MOST_COINS = 10  # in one step, because every branch is enumerated
BATCHES = 40
TELL_WORKERS_APART = frozenset({"gossip", "group_mean", "uneven_grad", "independent_each"})
T_95 = 2.0227  # Student's t for BATCHES - 1 degrees of freedom, two-sided 95 %


class Expected(NamedTuple):
    """The expected seconds of a step.

    ``states`` is the size of the Markov chain if the answer is exact, and 0 for a simulation. For a simulation, ``low``
    and ``high`` give a 95 % interval from batch means.
    """

    seconds_per_step: float
    low: float
    high: float
    states: int

    @property
    def exact(self) -> bool:
        """Whether the time comes from the chain of all states, and not from a sample."""
        return self.states > 0

    def to_dict(self) -> dict[str, Any]:
        """Plain data."""
        return self._asdict() | {"exact": self.exact}

    def to_json(self, **options: Any) -> str:
        """The same as JSON text."""
        return json.dumps(self.to_dict(), **options)

    def __str__(self) -> str:
        how = (
            f"exact, over {self.states} state{'' if self.states == 1 else 's'}"
            if self.exact
            else f"simulated, 95 % interval [{self.low:.6g}, {self.high:.6g}]"
        )
        return f"{self.seconds_per_step:.6g} s per step to be expected\n{how}"


@dataclass
class CoinWorld(ClockWorld):
    """A world of clocks that also records the loads of the current step."""

    loads: list[tuple[str, Load]] = field(default_factory=list)
    rng: np.random.Generator | None = None  # tosses the coins in a simulation

    def chance(self, p: float) -> bool:
        return super().chance(p) if self.rng is None or not 0 < p < 1 else bool(self.rng.random() < p)

    def queue(self, work: Work, ready: Any) -> Any:
        if work.load is not None:
            self.loads.append((work.word, work.load))
        arrives = super().queue(work, ready)
        self.events.clear()
        return arrives


class State(NamedTuple):
    """The start of a step: the method's state, its world, and the step's position in the period."""

    fields: Any
    world: CoinWorld
    phase: int
    period: int


class Outcome(NamedTuple):
    """One way in which the coins of a step may fall."""

    probability: Any
    state: State
    loads: list[tuple[str, Load]]


@takes(asked, "exact", "apart")
def expected_time(
    method: str | Method, hyper: Any = None, *, seed: int = 0, steps: int = 20_000, **given: Any
) -> Expected:
    """The expected seconds of a step, for a method with coins.

    Guarantee: exact up to rounding for at most 500 states; otherwise the mean of ``steps`` simulated steps.

    Parameters
    ----------
    method, hyper : a method or its name, and a dictionary of its hyper-parameters.
    seed, steps : the seed and the number of steps, if a simulation is needed.
    compute, latency, bandwidth, size : in seconds, seconds, bit/s and bytes, or as texts such as "50ms" and "400MB".
    n, link, compressor, bytes_share, encode, topology, collective, buckets, backward, value_bits, sampled, shapes : as
        for :func:`verify_rates.timeline`.

    Returns
    -------
    An ``Expected`` with ``seconds_per_step``.  For a simulation, ``low`` and ``high`` are the ends of a 95 % interval.

    Raises
    ------
    UsageError for bad input; Unsupported where the method has no time line.

    Examples
    --------
    >>> import verify_rates as vr
    >>> coins = {"p_x": 0.25, "p_1": 0, "p_2": 0}
    >>> print(vr.expected_time("mt_dao_sgdm", coins, compute=1, latency=2, bandwidth=8, size=4))
    2.5 s per step to be expected
    exact, over 4 states
    """
    steps = whole(steps, "steps", BATCHES)
    q = _of_slowest(asked(method, hyper, exact=True, **given).with_fixed_group())
    found, h = q.method, q.hyper
    first = begin(found, h, q.costs, q.workers)
    chain = explore(found, h, first)
    if chain is None:
        return _simulated(found, h, first, steps, np.random.default_rng(seed))
    mean = float(chain.mean(lambda before, outcome: base(outcome.state) - base(before)))
    return Expected(mean, mean, mean, len(chain.states))


def _of_slowest(q: TimeQuestion) -> TimeQuestion:
    """Let the slowest worker stand for all, if they meet only in averages.

    Its clocks are then never ahead of another's, so each average waits for it alone.  The leads of the others would
    only multiply the states.
    """
    if not TELL_WORKERS_APART.isdisjoint(q.words):
        return q
    slowest = replace(q.costs, compute=(max(q.costs.compute),))
    return replace(q, workers=q.workers._replace(neighbours=ALONE.neighbours), costs=slowest)


def begin(method: Method, hyper: Any, cost: CostOf | None = None, workers: Workers = ALONE) -> State:
    """The first state; without a cost nothing takes time."""
    world = CoinWorld(workers, cost=cost or (lambda *_: Cost(0, 0)), zero=Fraction(0), coins=())
    fields, period = world.start(method, hyper, Fraction(0)), period_steps(method, hyper)
    require_steady(method, hyper, period, period)
    state = State(fields, world, 0, period)
    used: set[Any] = set()
    for heads in (True, False):  # the streams that any coins lead to, found by all heads and all tails
        at = state
        for _ in range(2 * period):
            at = step(method, hyper, at, [heads] * MOST_COINS).state
            used |= set(at.world.free_at)
    world.free_at = dict.fromkeys(used, world.zero)
    return state


def step(
    method: Method, hyper: Any, state: State, coins: Sequence[bool] = (), rng: np.random.Generator | None = None
) -> Outcome:
    """Run one step.  Its coins come from ``rng``, or else from ``coins`` and then heads."""
    old = state.world
    own: dict[str, Any] = {"free_at": dict(old.free_at), "sent": dict(old.sent), "gossiped": dict(old.gossiped)}
    world = replace(old, **own, coins=coins, tossed=[], loads=[], rng=rng)
    fields = world.step_of(method, state.fields, hyper, state.period + state.phase)  # the first round is often special
    left = set(_atoms(fields))
    world.sent, world.gossiped = (
        {a: s for a, s in known.items() if a in left} for known in (world.sent, world.gossiped)
    )
    if len(world.tossed) > MOST_COINS:
        raise UsageError(f"a step tosses at most {MOST_COINS} coins here, not {len(world.tossed)}.")
    chances = [Fraction(p) if i >= len(coins) or coins[i] else 1 - Fraction(p) for i, p in enumerate(world.tossed)]
    return Outcome(
        math.prod(chances), State(fields, world, (state.phase + 1) % state.period, state.period), world.loads
    )


def outcomes(method: Method, hyper: Any, state: State) -> Iterator[Outcome]:
    """All ways in which the coins of a step may fall."""
    waiting: list[tuple[bool, ...]] = [()]
    while waiting:
        coins = waiting.pop()
        made = step(method, hyper, state, coins)
        yield made
        fell = coins + (True,) * (len(made.state.world.tossed) - len(coins))
        waiting += [(*fell[:i], False) for i in range(len(coins), len(fell))]


def base(state: State) -> Any:
    """No later task starts before this moment, because every task needs a field and a stream."""
    ready = [min(v.ready) for v in _values(state.fields)]
    streams = state.world.free_at.values()
    return max(min(ready, default=state.world.zero), min(streams, default=state.world.zero))


def key(state: State) -> Any:
    """The part of a state that determines all later steps."""
    now, zero = base(state), state.world.zero
    clocks = [m for v in _values(state.fields) for m in v.ready + v.known] + [
        state.world.free_at[s] for s in sorted(state.world.free_at)
    ]
    clocks += state.world.under_way
    return state.phase, structure(state.fields), tuple(max(m - now, zero) for m in clocks)


def _values(fields: Any) -> list[Value]:
    return [fields] if isinstance(fields, Value) else [v for part in fields for v in _values(part)]


def _atoms(fields: Any) -> Iterator[Any]:
    for v in _values(fields):
        yield from v.unsent
        yield from v.ungossiped


@dataclass(frozen=True)
class Chain:
    """The recurrent states, their outcomes, and their long-run probabilities."""

    states: list[State]
    follow: list[list[Outcome]]
    weights: np.ndarray

    def mean(self, of: Callable[[State, Outcome], Any]) -> Any:
        """The expected value of ``of(state, outcome)`` in one step."""
        return sum(
            weight * float(o.probability) * float(of(state, o))
            for state, follow, weight in zip(self.states, self.follow, self.weights.tolist(), strict=True)
            for o in follow
        )


def explore(method: Method, hyper: Any, first: State) -> Chain | None:
    """The Markov chain; None where it has more than 500 states."""
    states, follow, targets, place = [first], [], [], {key(first): 0}
    for state in states:  # grows on the way
        found = list(outcomes(method, hyper, state))
        for outcome in found:
            name = key(outcome.state)
            if name not in place:
                place[name] = len(states)
                states.append(outcome.state)
        if len(states) > MOST_STATES:
            return None
        follow.append(found)
        targets.append([place[key(o.state)] for o in found])
    move = np.zeros((len(states), len(states)))
    for i, (found, to) in enumerate(zip(follow, targets, strict=True)):
        for outcome, j in zip(found, to, strict=True):
            move[i, j] += float(outcome.probability)
    closed = _closed(move)
    last, entered = np.concatenate(closed), np.eye(len(states))[0]
    before = np.setdiff1d(np.arange(len(states)), last)
    entered += np.linalg.solve(np.eye(len(before)) - move[np.ix_(before, before)].T, entered[before]) @ move[before]
    weights = []
    for part in closed:  # its stationary distribution, times the probability of ending in it
        system = np.vstack([move[np.ix_(part, part)].T - np.eye(len(part)), np.ones(len(part))])
        weights.append(
            np.linalg.lstsq(system, np.r_[np.zeros(len(part)), entered[part].sum() / entered[last].sum()])[0]
        )
    return Chain([states[i] for i in last], [follow[i] for i in last], np.concatenate(weights))


def _closed(move: np.ndarray) -> list[np.ndarray]:
    """The sets of states that are never left again."""
    label = connected_components(move > 0, connection="strong")[1]
    return [
        np.flatnonzero(label == c) for c in range(label.max() + 1) if not (move[label == c][:, label != c] > 0).any()
    ]


def _simulated(method: Method, hyper: Any, state: State, steps: int, rng: np.random.Generator) -> Expected:
    each, ends = steps // BATCHES, []
    for _ in range(BATCHES + 1):  # the first batch fills the pipeline
        for _ in range(each):
            state = step(method, hyper, state, rng=rng).state
        ends.append(base(state))
    paces = np.diff([float(e) for e in ends]) / each
    half = T_95 * float(paces.std(ddof=1)) / math.sqrt(BATCHES)
    mean = float(paces.mean())
    return Expected(mean, mean - half, mean + half, 0)
