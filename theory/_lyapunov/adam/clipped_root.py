"""A quotient by a clipped root, which a proof reads by the range of its divisor alone.

If the divisor lies in [low, high], the quotient multiplies each entry by a number in [1/high, 1/low].  This holds
however the squares were made, if none is negative.  So the method that a proof reads has no field of squares.

For example, ``divide(w, m, clip(w, sqrt(w, v), 1) + 0.1)`` has a divisor in [0.1, 1.1].  All that the proof knows of
it is that each entry of m is multiplied by some number from 1/1.1 to 10.

``clips_squares`` recognises such a step, and ``without_squares`` returns the method for the proof.  Its step runs in
``_WorldWithRanges``, where all that is made of squares is a ``_Range``, an interval that holds its entries.
"""

import numbers
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import Annotated, NamedTuple, NoReturn, cast

from verify_rates.errors import Nonlinear
from verify_rates.solvers._operators.builtin_operators import root_above
from verify_rates.solvers._tracing.graph import NUMBER, TIME, Graph, Hyper, Path, State, interpret
from verify_rates.solvers._tracing.program import Program
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import World
from verify_rates.theory._lyapunov.adam.laws import made_of_squares
from verify_rates.theory._symbolic.scripts.nonlinear_writer import scaled_between
from verify_rates.theory._symbolic.scripts.script import Writer
from verify_rates.theory._symbolic.vectors.algebra import ZERO, Vec, exact, literal

DIVISOR = "the divisor must be clip(w, sqrt(w, v), most) + eps, with a positive eps"
SQUARES = (
    "the squares may be negative; they must start at 0, and be made of times(w, g, g) by sums, means and factors of "
    "at least 0"
)


def _refuse(why: str) -> NoReturn:
    raise Nonlinear(f"the rate of a quotient by a clipped root: {why}")


def _not_negative(value: object) -> Fraction:
    number = exact(value) if isinstance(value, numbers.Real) else _refuse(SQUARES)
    if not isinstance(number, Fraction):
        _refuse("the numbers in its divisor must have fixed values, so it has no theorem for all parameters")
    return number if number >= 0 else _refuse(SQUARES)


@dataclass(frozen=True)
class _Range:
    """A vector of which only this is known: its entries lie from ``low >= 0`` to ``high``, if that is not None."""

    low: Fraction = ZERO
    high: Fraction | None = None

    def __add__(self, other: object) -> _Range:
        if not isinstance(other, _Range):
            number = _not_negative(other)
            return self + _Range(number, number)
        high = None if self.high is None or other.high is None else self.high + other.high
        return _Range(self.low + other.low, high)

    def __mul__(self, factor: object) -> _Range:
        c = _not_negative(factor)
        return _Range(c * self.low, None if self.high is None else c * self.high)

    def __truediv__(self, divisor: object) -> _Range:
        return self * (1 / _not_negative(divisor))

    def _may_be_negative(self, *_: object) -> NoReturn:
        _refuse(SQUARES)

    __radd__ = __add__
    __rmul__ = __mul__
    __sub__ = __rsub__ = __neg__ = _may_be_negative


class _WorldWithRanges:
    """The operations of a world on vectors, and those that keep a range."""

    literal = staticmethod(literal)

    def __init__(self, world: World) -> None:
        self.world = world

    def times(self, a: object, b: object) -> _Range:
        is_square = isinstance(a, Vec) and isinstance(b, Vec) and a.key == b.key
        return _Range() if is_square else _refuse(SQUARES)

    def sqrt(self, v: object) -> _Range:
        if not isinstance(v, _Range):
            _refuse(SQUARES)
        return _Range(ZERO, None if v.high is None else root_above(v.high))

    def clip(self, v: object, c: object) -> object:
        if not isinstance(v, _Range):
            return self.world.clip(v, c)
        most = _not_negative(c)
        return _Range(min(v.low, most), most if v.high is None else min(v.high, most))

    def mean(self, v: object) -> object:
        """A script would not show that squares read the sample, so it would take later quotients to precede it."""
        if not isinstance(v, _Range):
            return self.world.mean(v)
        setting = cast(Writer, self.world).setting
        if setting.sampled and setting.sampled_means:
            _refuse("the squares must not be averaged over a sample of the workers; square the mean instead")
        return _Range()

    def spread(self, v: object) -> object:
        return v if isinstance(v, _Range) else self.world.spread(v)

    def divide(self, v: object, divisor: object) -> Vec:
        if not (isinstance(v, Vec) and isinstance(divisor, _Range) and divisor.low and divisor.high):
            _refuse(DIVISOR)
        return scaled_between(self.world, v, 1 / divisor.high, 1 / divisor.low)

    def __getattr__(self, word: str) -> Callable[..., object]:
        def on_vectors(*arguments: object) -> object:
            if any(isinstance(argument, _Range) for argument in arguments):
                _refuse(f"no range is known for {word} of the squares")
            return getattr(self.world, word)(*arguments)

        return on_vectors


def _check_graph(graph: Graph, fields: Collection[str]) -> None:
    """A script shows nothing of the squares, so it would not show that their numbers change with t."""
    squares = made_of_squares(graph, fields)
    for i in squares:
        op, args, *_ = graph.nodes[i]
        if any(graph.nodes[a].type is NUMBER and TIME in graph.reads[a] for a in args):
            _refuse("the numbers in its divisor must not change with t")
        if op in ("add", "sub") and any(graph.is_vector(a) and a not in squares for a in args):
            _refuse(SQUARES)
        if op == "tuple":
            _refuse("the squares must not enter a queue or an operator")


class _WithoutSquares(Program):
    """The step of a method on its other fields, for exact worlds."""

    def __init__(self, method: Method, squared: Collection[str], state: type) -> None:
        super().__init__(method.program, state)
        self.method = method
        self.squared = squared

    def __call__(self, s: State, w: World, h: Hyper, t: int) -> State:
        paths = self.exact_paths(h, t)
        for graph, _ in paths:
            _check_graph(graph, self.squared)
        before = self.method.state(**s._asdict(), **dict.fromkeys(self.squared, _Range()))
        after = dict(zip(self.method.kinds, interpret(paths, before, _WorldWithRanges(w), h, t), strict=True))
        if any(isinstance(value, _Range) != (name in self.squared) for name, value in after.items()):
            _refuse(SQUARES)
        return self.state(**{name: value for name, value in after.items() if name not in self.squared})

    def exact_paths(self, h: Hyper, t: int, *, compare: bool = True) -> list[Path]:
        return self.method.program.exact_paths(h, t, compare=compare)

    def outlines(self, h: Hyper, t: int) -> list[Path]:
        return self.exact_paths(h, t, compare=False)


def clips_squares(graphs: Iterable[Graph], fields: Collection[str]) -> bool:
    """Whether a step clips what it has made of products of entries, or of these fields."""
    return any(graph.nodes[i].op == "clip" for graph in graphs for i in made_of_squares(graph, fields))


def without_squares(method: Method, squared: Collection[str]) -> Method:
    """The method for proofs, whose state lacks these fields."""
    if any(name in method.start for name in squared):
        _refuse(SQUARES)
    fields = [(name, Annotated[object, kind]) for name, kind in method.kinds.items() if name not in squared]
    state: type = NamedTuple("WithoutSquares", fields)  # type: ignore[misc]  # its fields follow from the method
    return replace(method, step=_WithoutSquares(method, squared, state), state=state, start=method.start)
