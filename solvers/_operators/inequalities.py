"""The language in which an operator states its inequalities: sums of inner products ``a @ b`` that are at least 0.

The vectors of a call stand in numbered slots.  Proofs fill them with unknown vectors, and tests with arrays.
"""

import numbers
from collections.abc import Mapping
from dataclasses import dataclass
from fractions import Fraction
from typing import NamedTuple

from verify_rates.errors import UsageError

type Number = Fraction | float
type Weights = Mapping[int, Fraction]  # by slot
FORM = "an inequality of an operator is a sum of products a @ b, plus a number that is not negative."


def _exact(number: Number) -> Fraction:
    """A float counts as the decimal that was typed.  Other exact scalars stay as they are."""
    if isinstance(number, (Symbol, Inequality)):
        raise UsageError(FORM)
    if isinstance(number, numbers.Integral):
        return Fraction(int(number))
    if isinstance(number, float) or type(number).__module__ == "numpy":
        return Fraction(repr(float(number)))
    return number


def _sum(first: Weights, second: Weights) -> Weights:
    total = {slot: first.get(slot, Fraction(0)) + second.get(slot, Fraction(0)) for slot in (*first, *second)}
    return {slot: weight for slot, weight in total.items() if weight}


@dataclass(frozen=True)
class Symbol:
    """A combination of the slots' means over the workers, and of their deviations from these."""

    of_means: Weights
    of_deviations: Weights

    @classmethod
    def at(cls, slot: int) -> Symbol:
        """The vector in a slot."""
        return cls({slot: Fraction(1)}, {slot: Fraction(1)})

    @property
    def mean(self) -> Symbol:
        """The mean over the workers."""
        return Symbol(self.of_means, {})

    def __add__(self, other: Symbol) -> Symbol:
        if not isinstance(other, Symbol):
            raise UsageError(FORM)
        return Symbol(_sum(self.of_means, other.of_means), _sum(self.of_deviations, other.of_deviations))

    def __mul__(self, factor: Number) -> Symbol:
        c = _exact(factor)
        sides = (self.of_means, self.of_deviations)
        return Symbol(*({slot: c * weight for slot, weight in side.items() if c} for side in sides))

    __rmul__ = __mul__

    def __truediv__(self, divisor: Number) -> Symbol:
        return self * (1 / _exact(divisor))

    def __neg__(self) -> Symbol:
        return self * -1

    def __sub__(self, other: Symbol) -> Symbol:
        return self + -other

    def __matmul__(self, other: Symbol) -> Inequality:
        return Inequality(Fraction(0), ((Fraction(1), self, other),))


@dataclass(frozen=True)
class Inequality:
    """``constant + sum c mean_i <u_i, v_i> >= 0``, over the terms (c, u, v)."""

    constant: Fraction
    terms: tuple[tuple[Fraction, Symbol, Symbol], ...] = ()

    def __add__(self, other: Inequality | Number) -> Inequality:
        if not isinstance(other, Inequality):
            return Inequality(self.constant + _exact(other), self.terms)
        return Inequality(self.constant + other.constant, self.terms + other.terms)

    def __mul__(self, factor: Number) -> Inequality:
        c = _exact(factor)
        return Inequality(c * self.constant, tuple((c * weight, u, v) for weight, u, v in self.terms))

    __radd__ = __add__
    __rmul__ = __mul__

    def __truediv__(self, divisor: Number) -> Inequality:
        return self * (1 / _exact(divisor))

    def __neg__(self) -> Inequality:
        return self * -1

    def __sub__(self, other: Inequality | Number) -> Inequality:
        return self + -other

    def __rsub__(self, other: Number) -> Inequality:
        return -self + other


class Use(NamedTuple):
    """One call of an operator.

    Attributes
    ----------
    v, more : its first argument, and the further ones.
    u : its result.
    hidden : vectors of which the inequalities say that they exist.
    best : the result of the exact operator with which this one is compared.
    """

    v: Symbol
    more: tuple[Symbol, ...]
    u: Symbol
    hidden: tuple[Symbol, ...]
    best: Symbol

    @classmethod
    def of(cls, arguments: int, hidden: int, first_slot: int = 0) -> Use:
        """The slots in the order of the fields."""
        v, *rest, best = (Symbol.at(first_slot + k) for k in range(arguments + hidden + 2))
        return cls(v, tuple(rest[: arguments - 1]), rest[arguments - 1], tuple(rest[arguments:]), best)

    @property
    def slots(self) -> int:
        """How many it takes."""
        return len(self.more) + len(self.hidden) + 3
