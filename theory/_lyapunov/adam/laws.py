"""The running means of a method like Adam: the first two rounds show their laws, and every step is held to them.

The *law* of a field of squares v is its *memory* theta, together with the *momenta* m that average the same vector g:

    v+ = theta v + (1 - theta) g^2,        m+ = beta m + weight g,        beta^2 < theta.

Only then is m/sqrt(v) known to be bounded.  Adam at its usual values has theta = 0.999, beta = 0.9 and weight = 0.1.
The *numerator* of a quotient may be any combination of one such m and the newest g, as with Nesterov's momentum.

``Laws.run`` runs the user's step on unknown vectors, without its bias correction (``corrections.py``), and with
``squares.py`` for squares and roots.  ``of`` reads the laws from the first two rounds.  ``numerator`` writes a
numerator in m and g, and ``check`` refuses a step that breaks a law.
"""

import itertools
import math
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple, cast

from verify_rates.solvers._tracing.graph import Graph, Hyper, State, interpret
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import World
from verify_rates.theory._lyapunov.adam.corrections import Correction, Uncorrected, combined, refuse, uncorrected
from verify_rates.theory._lyapunov.adam.squares import RUNNING_MEAN, Root, Squares
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec, combination, literal

SAME_GRADIENT = "m must be a running mean of the same vector as v, taken in the same steps, with beta^2 < theta"


class Momentum(NamedTuple):
    """``m = beta m + weight g``."""

    beta: Fraction
    weight: Fraction


class Law(NamedTuple):
    """Of a field of squares: its memory, and the fields that average the same vector."""

    theta: Fraction
    momenta: Mapping[str, Momentum]


class Numerator(NamedTuple):
    """A multiple of the field of a momentum, plus one of the newest vector.  Without a momentum the name is empty."""

    name: str
    of_momentum: Fraction
    of_newest: Fraction


class _Seen(NamedTuple):
    before: State
    after: State
    quotients: list[tuple[Vec, Root]]


def _shares(v: Vec, vectors: Sequence[Vec]) -> dict[int, Fraction]:
    """The combination of the vectors that is v; empty if there is none."""

    def coordinates(u: Vec) -> dict[tuple[int, int], Fraction]:
        return {(side, k): c for side, part in enumerate(u.sides) for k, c in part.items()}

    return combination(coordinates(v), list(map(coordinates, vectors))) or {}


def made_of_squares(graph: Graph, fields: Collection[str] = ()) -> set[int]:
    """The nodes that hold products of entries or these fields, and that no quotient has turned into a direction."""
    nodes: set[int] = set()
    for i, node in enumerate(graph.nodes):
        begins = node.op == "times" or (node.op == "field" and node.value in fields)
        if begins or (node.op != "divide" and not nodes.isdisjoint(node.args)):
            nodes.add(i)
    return nodes


def _in_turn(paths: Sequence[Uncorrected]) -> Iterator[Correction]:
    """The correction of each quotient that a step computes.  With coins, each may have the factors of all."""
    if len(paths) == 1:
        return iter(paths[0].corrections)
    corrections = [one for path in paths for one in path.corrections]
    of_eps = combined(*((1, one.of_eps) for one in corrections))
    return itertools.repeat(Correction({}, of_eps, any(one.in_the_step for one in corrections)))


class _WorldOfAdam:
    """The words of a world, and the three that Adam adds."""

    literal = staticmethod(literal)

    def __init__(self, world: World, quotient: Callable[[Vec, Root], Vec]) -> None:
        self.world = world
        self.quotient = quotient

    def times(self, a: object, b: object) -> Squares:
        shares = _shares(b, [a]) if isinstance(a, Vec) and isinstance(b, Vec) else {}
        return Squares(g=cast(Vec, a), weight=ONE) * shares[0] if shares else refuse(RUNNING_MEAN)

    def sqrt(self, v: object) -> Root:
        return Root(v) if isinstance(v, Squares) else refuse(RUNNING_MEAN)

    def divide(self, m: object, root: object) -> Vec:
        if not (isinstance(m, Vec) and isinstance(root, Root)):
            refuse("it must be divide(w, m, sqrt(w, v) + eps)")
        return self.quotient(m, root)

    def __getattr__(self, word: str) -> Callable[..., object]:
        def on_vectors(*arguments: object) -> object:
            if any(isinstance(argument, (Squares, Root)) for argument in arguments):
                refuse(f"no inequality is known for {word} of the squares, unless their root is clipped")
            return getattr(self.world, word)(*arguments)

        return on_vectors


@dataclass(frozen=True)
class Laws:
    """``fields`` hold squares.  ``scratch`` gives a new world, and a state of unknown vectors in it."""

    method: Method
    hyper: Hyper
    period: int
    fields: tuple[str, ...]
    scratch: Callable[[], tuple[World, State]]

    def run(self, s: State, w: World, t: int, quotient: Callable[[Vec, Root, Correction], Vec]) -> State:
        """The method's own step.  In the result, the fields of squares are :class:`Squares`."""
        paths = [uncorrected(path, self.period) for path in self.method.program.exact_paths(self.hyper, t)]
        for (graph, _), corrections in paths:
            self._check_sums(graph)
            if len(paths) > 1 and any(correction.of_quotient for correction in corrections):
                refuse("a bias correction does not go with coins")
        in_turn = _in_turn(paths)
        reading = _WorldOfAdam(w, lambda m, root: quotient(m, root, next(in_turn)))
        s = s._replace(**{name: Squares(name, ONE) for name in self.fields})
        after = self.method.state(*interpret([path for path, _ in paths], s, reading, self.hyper, t))
        for name, value in after._asdict().items():
            is_right = getattr(value, "field", "") == name if name in self.fields else isinstance(value, (Vec, tuple))
            if not is_right:
                refuse(RUNNING_MEAN)
        return after

    def _check_sums(self, graph: Graph) -> None:
        squares = made_of_squares(graph, self.fields)
        for i in squares:
            op, args, *_ = graph.nodes[i]
            if op in ("add", "sub") and any(graph.is_vector(a) and a not in squares for a in args):
                refuse(RUNNING_MEAN)

    def _seen(self, t: int) -> _Seen:
        w, s = self.scratch()
        quotients = []

        def noted(m: Vec, root: Root, _: Correction) -> Vec:
            quotients.append((m, root))
            return cast(Vec, w.operate(m, "sign", (), ()))  # it stands for any new vector

        return _Seen(s, self.run(s, w, t, noted), quotients)

    @cached_property
    def _two_rounds(self) -> list[_Seen]:
        return [self._seen(t) for t in range(2 * self.period)]

    @cached_property
    def of(self) -> dict[str, Law]:
        """By the field of squares."""
        laws = {}
        for field in self.fields:
            first = next(filter(None, (self._law(field, one.before, one.after) for one in self._two_rounds)), None)
            laws[field] = first if first and field not in self.method.start else refuse(RUNNING_MEAN)
        return laws

    def _law(self, field: str, before: State, after: State) -> Law | None:
        """That of one step; None if the field takes no square in it."""
        squares: Squares = getattr(after, field)
        if squares.theta is None or squares.g is None:
            return None
        momenta = {}
        for name, kind in self.method.kinds.items():
            if kind is self.method.kinds[field] and name not in (*self.fields, *self.method.start):
                shares = _shares(getattr(after, name), [getattr(before, name), squares.g])
                if 1 in shares and shares.get(0, ZERO) ** 2 < squares.theta:
                    momenta[name] = Momentum(shares.get(0, ZERO), shares[1])
        return Law(squares.theta, momenta)

    def numerator(self, m: Vec, squares: Squares, s: State) -> Numerator:
        """Refuse a vector that these squares do not bound."""
        if squares.theta is not None and squares.theta != self.of[squares.field].theta:
            refuse(RUNNING_MEAN)
        newest = [squares.g] if squares.g else []
        for name in ("", *self.of[squares.field].momenta):
            if shares := _shares(m, [getattr(s, name) if name else 0 * m, *newest]):
                return Numerator(name, shares.get(0, ZERO), shares.get(1, ZERO))
        refuse(SAME_GRADIENT)

    @cached_property
    def divided(self) -> set[tuple[str, str]]:
        """The fields of squares, each with a momentum that its root divides."""
        quotients = ((m, root.squares, one.before) for one in self._two_rounds for m, root in one.quotients)
        pairs = {(squares.field, self.numerator(m, squares, s).name) for m, squares, s in quotients}
        return {(field, name) for field, name in pairs if name}

    def check(self, t: int, before: State, after: State) -> None:
        """Refuse a step that breaks the law of a field of squares, or of a momentum that its root divides."""
        for field, law in self.of.items():
            now = self._law(field, before, after)
            if now and now.theta != law.theta:
                refuse(RUNNING_MEAN)
            self._check_constant(field, t, getattr(after, field).constant)
            if (now is not None) != self._takes(field)[t % self.period] and self.is_corrected:
                refuse("with a bias correction, all rounds must take their squares alike")
            for name in (name for of, name in self.divided if of == field):
                is_kept = getattr(after, name).key == getattr(before, name).key
                if not (now.momenta.get(name) == law.momenta[name] if now else is_kept):
                    refuse(SAME_GRADIENT)

    def _check_constant(self, field: str, t: int, constant: Fraction) -> None:
        """A step of the first round may stand for later ones too, so the next one of its kind is read."""
        cycle = math.lcm(self.period, clock_of(self.method.program, self.hyper).period)
        comes_again = constant and getattr(self._seen(t + cycle).after, field).constant
        if comes_again or constant != self.constant_at(field, t):
            refuse("a number may be added to the stored squares in the first round only")

    @cached_property
    def is_corrected(self) -> bool:
        """Whether any step has a bias correction."""
        program = self.method.program
        paths = (path for t in clock_of(program, self.hyper).times for path in program.outlines(self.hyper, t))
        return any(one.of_quotient for path in paths for one in uncorrected(path, self.period).corrections)

    def _takes(self, field: str) -> list[bool]:
        """For each step of the first round, whether the field takes a square."""
        return [getattr(one.after, field).g is not None for one in self._two_rounds[: self.period]]

    def constant_at(self, field: str, t: int) -> Fraction:
        """The number that a step may add to the squares.  Only those of the first round may add one."""
        return cast(Squares, getattr(self._two_rounds[t].after, field)).constant if t < self.period else ZERO

    def squares_before(self, field: str, t: int) -> int:
        """How many the field has taken, if all rounds take them alike."""
        takes = self._takes(field)
        rounds, steps = divmod(t, self.period)
        return rounds * sum(takes) + sum(takes[:steps])
