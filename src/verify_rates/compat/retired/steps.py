"""Released names of the readings of a step that came before its graph."""

from __future__ import annotations

import collections
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import sympy as sp

from verify_rates.errors import UsageError
from verify_rates.solvers import _sums as sums
from verify_rates.solvers._step_inspection import LISTED_AS, paths_at
from verify_rates.solvers._tracing.graph import MEASURED, OTHER, Path, interpret
from verify_rates.solvers._tracing.program import MAX_SKETCHED_COINS
from verify_rates.solvers._tracing.stand_ins import Scalar, Vector
from verify_rates.solvers._tracing.time_dependence import ENDS as ENDS
from verify_rates.solvers._tracing.time_dependence import MAX_EXTRA_STEPS, MAX_PERIOD, is_periodic, read_clock
from verify_rates.solvers._tracing.tracer import WORDS, Tracer
from verify_rates.solvers.method import Method, at
from verify_rates.solvers.words import Kind, World

SHORT = MAX_PERIOD
LONGEST = MAX_EXTRA_STEPS
MOST_COINS = MAX_SKETCHED_COINS
MOST = 10**18
IN_PLACE = "changes a vector in place and then reads it under another name; write y = y - v, not y -= v."
_NO_HYPERS = collections.namedtuple("_NO_HYPERS", [])()


def _traced(value: Any, tracer: Tracer) -> Any:
    if isinstance(value, tuple):
        return tuple(_traced(item, tracer) for item in value)
    return tracer.vector("field", (), value.kind) if isinstance(value, (Token, Measured)) else value


def _token(value: Any) -> Any:
    if isinstance(value, tuple):
        return tuple(map(_token, value))
    if type(value) is not Vector:
        return value
    return None if value.kind is OTHER else Measured() if value.kind is MEASURED else Token(value.kind)


class _OfAKind:
    """Arithmetic by the tracer's rules."""

    __array_ufunc__ = None


def _operator(name: str) -> Callable[..., Any]:
    def method(*operands: Any) -> Any:
        first, *others = _traced(operands, Tracer(_NO_HYPERS, 0))
        return _token(getattr(first, name)(*others))

    return method


for _name in (
    "add",
    "radd",
    "sub",
    "rsub",
    "mul",
    "rmul",
    "truediv",
    "neg",
    "getitem",
    "iter",
    "bool",
    "lt",
    "le",
    "gt",
    "ge",
):
    setattr(_OfAKind, f"__{_name}__", _operator(f"__{_name}__"))


@dataclass(eq=False)
class Token(_OfAKind):
    """A value of which only the kind is known."""

    kind: Kind
    length: int | None = None
    stale: bool = False
    view: Token | None = None
    labels: frozenset[str] = frozenset()

    @property
    def doubtful(self) -> bool:
        return self.stale or (self.view is not None and self.view.stale)


class Measured(_OfAKind):
    """A number that depends on the run, such as a squared norm."""

    kind = MEASURED

    def misused(self, *_: Any) -> Any:
        return bool(self)


@dataclass
class KindWorld(World):
    """Follows kinds through a step and notes which words were used."""

    words: list[str] = field(default_factory=list)
    coins: tuple[bool, ...] = ()  # how the first coins fall; the others show heads
    tossed: int = 0
    doubtful: bool = False
    reading = "the kind check"

    def chance(self, p: float) -> bool:
        self.words.append("chance")
        if not 0 <= p <= 1:
            raise UsageError(f"chance takes a probability, a number in [0, 1], not {p!r}.")
        self.tossed += p != 1
        return p == 1 or self.tossed > len(self.coins) or self.coins[self.tossed - 1]

    def _word(self, word: str, args: tuple[Any, ...]) -> Any:
        self.words.append(LISTED_AS.get(word, word))
        tracer = Tracer(_NO_HYPERS, 0)
        return _token(getattr(tracer, word)(*_traced(args, tracer)))


class Names(KindWorld):
    """Notes the functions that a step names, each with a class that suits its use."""

    def __init__(self) -> None:
        super().__init__()
        self.names: dict[str, str] = {}

    @property
    def uses_f(self) -> bool:
        return sums.Uses(self.names, self.words).uses_f

    def _word(self, word: str, args: tuple[Any, ...]) -> Any:
        tracer = Tracer(_NO_HYPERS, 0)
        result = _token(getattr(tracer, word)(*_traced(args, tracer)))
        uses = sums.uses_in([Path(tracer.graph([]), tracer.numbers)])
        self.names |= {name: kind for name, kind in uses.names.items() if kind != "convex" or name not in self.names}
        self.words += uses.words
        return result


def _noted(word: str) -> Callable[..., Any]:
    return lambda world, *args, **named: world._word(word, (*args, *named.values()))


for _word in WORDS - {"chance"}:
    setattr(KindWorld, _word, _noted(_word))


class SignWorld(KindWorld):
    """Gives every measured number a symbol that knows only its sign."""

    delta = 1.0

    def sqnorm(self, v: Token) -> Any:
        return sp.Dummy(nonnegative=True)

    def gap(self, x: Token) -> Any:
        return sp.Dummy(nonnegative=True)

    def gap_of(self, x: Token, of: str) -> Any:
        return sp.Dummy(real=True)

    def inner(self, a: Token, b: Token) -> Any:
        return self.sqnorm(a) if a is b else sp.Dummy(real=True)


def every_way(method: Method, hyper: Any, t: int, world: KindWorld) -> list[Any]:
    """Run step t on tokens, once for each way in which its coins may fall.  Return the next states."""
    states = []
    for path in paths_at(method, hyper, t):
        graph, numbers = path
        world.coins = tuple(node.value for node in graph.nodes if node.op == "chance" and numbers[node.args[0]] != 1)
        world.tossed = 0
        tokens = method.state(*map(Token, method.kinds.values()))
        states.append(method.state(*interpret([path], tokens, world, at(hyper, t), t)))
    return states


class StepNumber(int):
    """The number t of a step.  It notes in ``periods`` every H of a ``t % H`` or ``(t + 1) % H``."""

    periods: set[int]

    def __new__(cls, t: int, periods: set[int]) -> StepNumber:
        number = super().__new__(cls, t)
        number.periods = periods
        return number

    def __add__(self, other: Any) -> Any:
        return StepNumber(int(self) + int(other), self.periods) if isinstance(other, int) else int(self) + other

    __radd__ = __add__

    def __sub__(self, other: Any) -> Any:
        return self + -other

    def __mod__(self, period: Any) -> Any:
        self.periods.add(int(period))
        return int(self) % period


def repeats(step: Callable[[Any], Any], rounds: int) -> bool:
    """Whether ``step(t) == step(t % rounds)`` for every t.

    >>> repeats(lambda t: (t + 1) % 3 == 0, 6), repeats(lambda t: t % 50 == 49, 1), repeats(lambda t: t < 10**6, 1)
    (True, False, False)
    """

    def paths(t: int) -> list[Path]:
        tracer = Tracer(_NO_HYPERS, t)
        result = step(tracer.hypers()[1])
        for number in _numbers_in(result):
            number.pinned()
        return [Path(tracer.graph([]), tracer.numbers)]

    return is_periodic(read_clock(paths, max(rounds, MAX_PERIOD)), step, rounds)


def _numbers_in(value: Any) -> list[Scalar]:
    if type(value) in (list, tuple, dict):
        return [number for item in (value.values() if type(value) is dict else value) for number in _numbers_in(item)]
    return [value] if type(value) is Scalar else []
