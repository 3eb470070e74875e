"""Call the user's own step for a few rounds, and list what it computes, sends and waits for.

This is a second opinion on the time line, with which it shares no code.  A worker's vector is a weighted sum of terms:
its gradients, its messages and the results of nonlinear maps.  An exchange must carry every term that none has carried
before.  It need not carry one that was once sent alone, as the earlier messages of EF21 were.  For other terms both may
be right, so a message has a least and a largest size.
"""

import itertools
import random
from collections.abc import Callable, Container, Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import NamedTuple

from verify_rates.solvers._caching.step_cache import cached_by_step
from verify_rates.solvers._operators.declaration import DENSE_BITS, OPERATORS
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind, of_each_worker

NOTHING, NUMBER, MASKED, COMPRESSED, VECTOR = range(5)
CANCELLED = 1e-9  # of a weight
TOLD_APART = 8  # terms between two exchanges; later ones share a key, so that a long round stays cheap
NONLINEAR = {"clip", "rescale", "sqrt", "log", "times", "divide", "newton_schulz", "orthogonalise"}
LINKS = ("mean", "gossip")
AVERAGES = {"mean", "total", "mean_sent", "gathered"}
MOST_STEPS = 20_000  # of the short run


class Size(NamedTuple):
    kind: int = NOTHING
    share: float = 1.0  # of a vector
    chance: float = 1.0  # that a worker has it to send


Term = tuple[int, int]  # the exchanges before it, and a number
Sizes = tuple[Size, Size]  # the least and the largest
WHOLE = Size(VECTOR)


class Operation(NamedTuple):
    word: str
    after: tuple[int, ...]  # the places of the tasks whose results it needs
    sizes: Sizes = (Size(), Size())


class Step(NamedTuple):
    tasks: range
    coins: tuple[bool, ...]
    probability: float


class Length(NamedTuple):
    """The short run begins at the step ``first``, and takes whole periods."""

    first: int
    period: int
    fewest_steps: int

    def steps(self, under_way: int) -> int:
        """Results fill the state, then replace its start, and at the end they must have time to be asked for."""
        return self.period * max(3 * under_way + 5, self.fewest_steps // self.period)


@dataclass(slots=True)
class _Vector:
    """It is ready when its ``task`` is.  The workers have not yet asked for the ``averages`` in it."""

    world: Exchanges
    task: int = 0
    is_shared: bool = False
    terms: dict[Term, float] = field(default_factory=dict)
    averages: frozenset[int] = frozenset()

    __array_ufunc__ = None

    def __add__(self, other: object) -> _Vector:
        if not isinstance(other, _Vector):
            return self
        terms = dict(self.terms)
        for term, weight in other.terms.items():
            total = terms.get(term, 0) + weight
            terms[term] = total if abs(total) > CANCELLED * abs(weight) else 0
        task = self.world.wait(self.task, other.task)
        return _Vector(self.world, task, self.is_shared, terms, self.averages | other.averages)

    def __mul__(self, factor: float) -> _Vector:
        terms = {term: weight * factor for term, weight in self.terms.items() if factor}
        return _Vector(self.world, self.task, self.is_shared, terms, self.averages)

    def __neg__(self) -> _Vector:
        return self * -1

    def __sub__(self, other: _Vector) -> _Vector:
        return self + -other

    def __rsub__(self, number: float) -> _Vector:
        return -self

    def __truediv__(self, divisor: float) -> _Vector:
        return self * (1 / divisor)

    __radd__, __rmul__ = __add__, __mul__


class Exchanges:
    """The world of such a run.  Each mean takes the share ``drawn`` of the workers."""

    def __init__(self, drawn: float, *, has_fixed_graph: bool) -> None:
        self.tasks, self.steps = [Operation("wait", ())], list[Step]()
        self.downloaded = set[int]()  # the averages whose results a worker has asked for
        self.under_way = 1  # periods in which the first results pass through all queues and fields
        self.has_coins = False
        self.has_short_reply = False  # the server may return a vote in place of an average
        self._drawn, self._has_fixed_graph, self._rng = drawn, has_fixed_graph, random.Random(0)
        self._sizes: dict[Term, Sizes] = {}
        self._sums = {link: list[set[Term]]() for link in LINKS}  # the new terms of each message
        self._known = {link: dict[Term, int]() for link in LINKS}  # those that were sent alone, with their tasks
        self._exchanges = self._new_terms = 0
        self._coins, self._probability = list[bool](), 1.0

    def take_step(self, method: Method, state: object, hyper: Hyper, t: int) -> object:
        first, self._coins, self._probability = len(self.tasks), [], 1.0
        state = method.step(state, self, hyper, t)
        self.steps.append(Step(range(first, len(self.tasks)), tuple(self._coins), self._probability))
        return state

    def wait(self, *tasks: int) -> int:
        awaited = set(tasks) - {0}
        return self._queue(Operation("wait", tuple(awaited))) if len(awaited) > 1 else max(tasks)

    def _queue(self, task: Operation) -> int:
        self.tasks.append(task)
        return len(self.tasks) - 1

    def new(self, task: int, least: Size = WHOLE, largest: Size = WHOLE) -> _Vector:
        self._new_terms += 1
        term = self._exchanges, min(self._new_terms, TOLD_APART) if least == largest == WHOLE else -len(self._sizes) - 1
        self._sizes[term] = least, largest
        return _Vector(self, task, terms={term: 1 + self._rng.random()})

    def _unsent(self, v: _Vector, links: Iterable[str]) -> set[Term]:
        """Return the terms that no earlier message on these links can stand for."""
        terms = set(v.terms)
        sums = (earlier for link in links for earlier in self._sums[link] if earlier <= terms)
        return {term for term in terms.difference(*sums) if v.terms[term]}

    def _measure(self, v: _Vector, links: Iterable[str] = (), known: Container[Term] = ()) -> Sizes:
        least = max((self._sizes[term][0] for term in self._unsent(v, links)), default=Size())
        possible = [self._sizes[term][1] for term in v.terms if term not in known]
        return least, WHOLE if len(possible) > 1 else max(possible, default=Size())

    def _send(self, word: str, link: str, v: _Vector) -> int:
        known = self._known[link]
        task = self._queue(Operation(word, (v.task,), self._measure(v, [link], known)))
        arrived = self.wait(task, max((known.get(term, 0) for term in v.terms), default=0))
        self._sums[link].append(self._unsent(v, [link]))
        unknown = [term for term in v.terms if term not in known]
        is_alone = len(unknown) == 1 and v.terms[unknown[0]] and unknown[0][1] != TOLD_APART
        if is_alone and (link == "mean" or self._has_fixed_graph):  # a new neighbour lacks it
            known[unknown[0]] = task
        self._exchanges, self._new_terms = self._exchanges + 1, 0
        return arrived

    def __getattr__(self, word: str) -> Callable[..., _Vector]:
        if word not in NONLINEAR | AVERAGES:
            raise AttributeError(word)
        return partial(self._average, word) if word in AVERAGES else self._map

    def _average(self, word: str, v: _Vector) -> _Vector:
        v, place = self.sample(v, self._drawn) if self._drawn < 1 else v, len(self.tasks)
        return _Vector(self, self._send(word, "mean", v), word != "gathered", averages=frozenset([place]))

    def _map(self, v: _Vector, *others: object, share: float = 1.0) -> _Vector:
        """A nonlinear map of a worker's vectors gives a new term.  A receiver may apply it to a short message."""
        vectors = [one for one in (v, *others) if isinstance(one, _Vector)]
        v = sum(vectors[1:], v)
        self.has_short_reply |= not v.terms and bool(v.averages)
        least = max(self._measure(one)[0] for one in vectors)
        return self.new(v.task, least._replace(share=min(least.share, share))) if v.terms else v

    def sign(self, v: _Vector) -> _Vector:
        return self._map(v, share=2 / DENSE_BITS)

    def operate(self, v: _Vector, name: str, more: Sequence[_Vector], numbers: Sequence[float]) -> _Vector:
        is_own_format = OPERATORS[name].bits < DENSE_BITS and v.terms
        if is_own_format or (OPERATORS[name].draws and not (v.is_shared or v.terms)):
            v = self.new(v.task)
        return self._map(v, *more, share=OPERATORS[name].bits / DENSE_BITS)

    def outside(self, m: _Vector, v: _Vector) -> _Vector:
        """The entries that it removes lie on a mask, so neither they nor the rest need to be a whole vector."""
        for link in LINKS:
            self._sums[link].append(self._unsent(v, [link]))
        both = m + v
        return self.new(both.task, least=Size()) if both.terms else both

    def gossip(self, v: _Vector) -> _Vector:
        mixed = self._map(replace(v, task=self._send("gossip", "gossip", v)))
        self._sums["mean"] += [set(mixed.terms), self._unsent(v, ["mean"])]  # mixing keeps the mean
        return mixed

    def spread(self, v: _Vector) -> _Vector:
        self.downloaded |= v.averages
        return _Vector(self, v.task, terms=v.terms)

    def grad(self, x: _Vector, *_: float) -> _Vector:
        return self.new(self._queue(Operation("grad", (self.spread(x).task,))))

    def grad_pair(self, x: _Vector, y: _Vector) -> tuple[_Vector, _Vector]:
        return self.grad(x), self.grad(y)

    def grad_of(self, x: _Vector, of: str) -> _Vector:
        """The workers hold the term f of a sum, and those that say so."""
        if of == "f" or of_each_worker(of):
            g = self.grad(x)
            return self.mean(g) if of == "f" and x.is_shared else g
        return self._map(x)

    def prox_of(self, v: _Vector, gamma: float, of: str, error: float) -> _Vector:
        return self.grad(v) if of in ("", "f") or of_each_worker(of) else self._map(v)

    def _shorten(self, v: _Vector, task: int, size: Size) -> _Vector:
        return self.new(task, size._replace(chance=self._measure(v)[0].chance), size)

    def compress(self, v: _Vector) -> _Vector:
        if not v.is_shared:
            return self._shorten(v, self._queue(Operation("compress", (self.spread(v).task,))), Size(COMPRESSED))
        compressed = self._queue(Operation("compress at the server", (v.task,)))
        return _Vector(
            self, self._queue(Operation("broadcast", (compressed,), (Size(COMPRESSED),) * 2)), is_shared=True
        )

    def masked(self, v: _Vector) -> _Vector:
        return v if v.is_shared else self._shorten(v, v.task, Size(MASKED))

    def part(self, v: _Vector, k: int, count: int) -> _Vector:
        return self._shorten(v, v.task, Size(VECTOR, 1 / count)) if v.terms else v

    def coordinate_mean(self, v: _Vector) -> _Vector:
        return self.new(v.task, Size(NUMBER), Size(NUMBER)) if v.terms else v

    def dct(self, v: _Vector, *_: float) -> _Vector:
        return v

    def delay(self, q: tuple[_Vector, ...], v: _Vector) -> tuple[tuple[_Vector, ...], _Vector]:
        return ((*q[1:], v), q[0]) if q else (q, v)

    def chance(self, p: float) -> bool:
        """The coin is fair, so that a short run shows a rare outcome too."""
        if not 0 < p < 1:
            return p >= 1
        self.has_coins = True
        self._coins.append(self._rng.random() < 1 / 2)
        self._probability *= p if self._coins[-1] else 1 - p
        return self._coins[-1]

    def sample(self, v: _Vector, p: float) -> _Vector:
        least, largest = self._measure(v, LINKS)
        drawn = least._replace(chance=p * least.chance), largest._replace(chance=p)
        return self.new(v.task, *drawn) if v.terms else v

    def each(self, p: float, a: _Vector, b: _Vector) -> _Vector:
        if a.terms == b.terms:
            return a + 0 * b
        if not self._unsent(b, LINKS):
            return b + self.sample(a - b, p)
        if not self._unsent(a, LINKS):
            return a + self.sample(b - a, 1 - p)
        return self.new((a + b).task, min(self._measure(one, LINKS)[0] for one in (a, b)))

    full_grad = prox = grad
    push, stale, idct, flip = gossip, spread, dct, dct


@cached_by_step
def record(method: Method, hyper: Hyper, length: Length, drawn: float, has_fixed_graph: bool) -> Exchanges | None:
    """Return the record of a short run; None if it would be long, or uses an operation that is not counted here."""
    world, as_written = Exchanges(drawn, has_fixed_graph=has_fixed_graph), method.as_written()

    def start(kind: Kind) -> object:
        return (start(kind.item),) * hyper.tau if kind.is_queue else _Vector(world, is_shared=kind is Kind.SHARED)

    state, times, filled = method.state(*map(start, method.kinds.values())), itertools.count(length.first), 0
    try:
        while len(world.steps) < (steps := length.steps(world.under_way)):
            if steps > MOST_STEPS:
                return None
            for t in itertools.islice(times, length.period):
                state = world.take_step(as_written, state, hyper, t)
            if (count := _count_filled(state)) > filled:
                filled, world.under_way = count, len(world.steps) // length.period
    except AttributeError, TypeError, ArithmeticError, LookupError, ValueError, RecursionError:
        return None  # a step may also be undefined at times that its runs never reach
    # Without gradients, the workers' data would be their start.
    return world if any(task.word == "grad" for task in world.tasks) else None


def _count_filled(held: object) -> int:
    """Return how many vectors of a state or a queue hold the result of some task."""
    return sum(map(_count_filled, held)) if isinstance(held, tuple) else bool(getattr(held, "task", 0))
