"""The calls of operators in a round, and their facts as conditions."""

from __future__ import annotations

import itertools
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import TYPE_CHECKING, Any

from verify_rates.errors import UsageError
from verify_rates.solvers.operators import Facts, Operator, Use
from verify_rates.theory.lyapunov.rounds.script import means
from verify_rates.theory.symbolic.vectors.algebra import ONE, ZERO, Vec, exact

if TYPE_CHECKING:
    from verify_rates.theory.lyapunov.rounds.random_round import Name, RandomRound


@dataclass(frozen=True)
class Fact:
    """``constant + sum c E mean_i <u_i, v_i>``."""

    constant: Fraction = ZERO
    terms: tuple[tuple[Fraction, Vec, Vec], ...] = ()

    def __add__(self, other: Any) -> Fact:
        other = other if isinstance(other, Fact) else Fact(exact(other))
        return Fact(self.constant + other.constant, self.terms + other.terms)

    def __mul__(self, factor: Any) -> Fact:
        c = exact(factor)
        return Fact(c * self.constant, tuple((c * weight, u, v) for weight, u, v in self.terms))

    __radd__, __rmul__ = __add__, __mul__

    def __sub__(self, other: Any) -> Fact:
        return self + -1 * other

    def __rsub__(self, other: Any) -> Fact:
        return -1 * self + other


@dataclass(frozen=True)
class Symbol:
    """A vector as facts see it."""

    vec: Vec

    def __add__(self, other: Symbol) -> Symbol:
        return Symbol(self.vec + other.vec)

    def __sub__(self, other: Symbol) -> Symbol:
        return Symbol(self.vec - other.vec)

    def __rmul__(self, c: Any) -> Symbol:
        return Symbol(c * self.vec)

    def __matmul__(self, other: Symbol) -> Fact:
        return Fact(ZERO, ((ONE, self.vec, other.vec),))

    @property
    def mean(self) -> Symbol:
        return Symbol(means(self.vec))


def near(operator: Operator, v: Vec) -> Vec:
    """The part of a result that grows with the argument."""
    return operator.near(Symbol(v)).vec


class Uses:
    """The calls of one world.  Facts hold for every worker and outcome, and so in the mean and in expectation."""

    def __init__(self, world: RandomRound) -> None:
        self.world = world
        self.made: list[tuple[Operator, Use]] = []
        self.anchors: set[int] = set()  # calls that are compared with all others
        self.anchoring = False
        self.facts: list[tuple[Name, Fact]] = []
        self._numbers: dict[Hashable, int] = {}

    def result(self, operator: Operator, vectors: Sequence[Vec], shared: bool = False) -> Vec:
        """A new unknown, which depends on the same draws as the arguments."""
        key = (operator, *(v.key for v in vectors))
        if not (operator.repeats and not operator.draws and key in self._numbers):
            self._numbers[key] = len(self.made)
            self._make(operator, vectors, shared)
        if self.anchoring:
            self.anchors.add(self._numbers[key])
        return self.made[self._numbers[key]][1].u.vec

    def _make(self, operator: Operator, vectors: Sequence[Vec], shared: bool) -> None:
        world, number = self.world, len(self.made)
        v, *more = vectors
        is_function = operator.repeats and not operator.draws
        common = shared or operator.pools or (is_function and not any(one.dev for one in vectors))
        # A choice that does not repeat may depend on all that any worker has drawn, as an attacker's does.
        seen = vectors if is_function else [*vectors, world.everything_drawn()]
        base = means(near(operator, v)) if common else near(operator, v)
        new = world.unknown(*seen, base, deviation=not common)
        if operator.draws:
            new = world._draw(new, common)  # its law may depend on all arguments
        hidden = tuple(Symbol(world.unknown(*seen, new, deviation=not common)) for _ in range(operator.hidden))
        use = Use(Symbol(v), Symbol(base + new), tuple(map(Symbol, more)), hidden, self._of)
        self.made.append((operator, use))
        self.facts += _named(operator.each(use), "each", number)
        if split := world.latest_noise(v, more):
            centre, variance = split
            self.facts += _named(operator.noisy(use, Symbol(centre), variance), "noisy", number)

    def _of(self, operator: Operator, *vectors: Symbol) -> Symbol:
        return Symbol(self.result(replace(operator, d=self.world.setting.d), [one.vec for one in vectors]))

    def pairs(self, band: int) -> Iterator[tuple[Name, Fact]]:
        """A call meets the anchors of its operator, and so many neighbours on each side."""
        for operator in dict.fromkeys(operator for operator, _ in self.made):
            numbers = [k for k, (other, _) in enumerate(self.made) if other == operator]
            ranks = dict(zip(numbers, itertools.accumulate(k not in self.anchors for k in numbers), strict=True))
            for i, j in itertools.permutations(numbers, 2):
                if abs(ranks[i] - ranks[j]) <= band or i in self.anchors or j in self.anchors:
                    yield from _named(operator.pair(self.made[i][1], self.made[j][1]), "two calls", i, j)


def _named(facts: Facts, *name: str | int) -> list[tuple[Name, Fact]]:
    named = [((*name, k), fact) for k, fact in enumerate(facts)]
    if any(not isinstance(fact, Fact) or fact.constant < 0 for _, fact in named):
        raise UsageError("a fact is a sum of products a @ b, plus a number that is not negative.")
    return named
