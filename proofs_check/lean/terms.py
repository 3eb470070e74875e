"""Vectors and scalars that know how Lean writes them.

A step function computes with ``Term``s as with arrays.  Each keeps its exact coordinates in the certificate, and its
text, such as ``x «0» - (1 / 2 : K) • v``.  K is an ordered field, V an inner product space over it, and ``Workers n V``
holds a vector for each worker. «0» marks the index of a step, which ``timed`` fills in.  A ``Quantity`` is a sum of
inner products, function values and a constant.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from decimal import ROUND_CEILING, Context
from fractions import Fraction
from typing import Any

from verify_rates.theory._symbolic.vectors.algebra import Vec, exact

SUM, MULTIPLE, APPLIED, NAME = range(4)  # how tightly a text binds
DIGITS = 8  # of a bound in a statement; a certificate is itself 1e-6 above the worst case


def number(c: Fraction | int) -> str:
    """A number of the field K.

    >>> number(Fraction(-1, 5))
    '(-1 / 5 : K)'
    """
    return f"({str(c).replace('/', ' / ')} : K)"


def rounded_up(c: Fraction, digits: int = DIGITS) -> tuple[Fraction, str]:
    """A short fraction that is at least c, and its text.

    >>> rounded_up(Fraction(1, 22))[1], rounded_up(Fraction(100000, 300001), 3)[1]
    ('(1 / 22 : K)', '(334 / 1000 : K)')
    """
    if len(str(abs(c.numerator))) <= digits:
        return c, number(c)
    decimal = Context(digits, ROUND_CEILING).divide(c.numerator, c.denominator).normalize()
    unit = 10 ** max(0, -int(decimal.as_tuple().exponent))
    return Fraction(decimal), f"({Fraction(decimal) * unit} / {unit} : K)".replace(" / 1 ", " ")


def timed(text: str, base: str = "", shift: int = 0) -> str:
    """The text with every step «t» written as an index: a number, or counted from ``base``.

    >>> timed("x «3» = x «2»"), timed("x «3» = x «2»", "k", 2)
    ('x 3 = x 2', 'x (k + 1) = x k')
    """

    def index(found: re.Match[str]) -> str:
        t = int(found[1]) - shift
        written = str(t) if not base else f"{base} {'+' if t > 0 else '-'} {abs(t)}" if t else base
        return f"({written})" if " " in written else written

    return re.sub(r"«(\d+)»", index, text)


class Linear:
    """The arithmetic that follows from ``plus`` and ``scaled``."""

    __array_ufunc__ = None  # a NumPy number on the left hands over to __rmul__

    def plus(self, other: Any, sign: int) -> Any:
        raise NotImplementedError

    def scaled(self, c: Fraction) -> Any:
        raise NotImplementedError

    def __add__(self, other: Any) -> Any:
        return self.plus(other, 1)

    def __sub__(self, other: Any) -> Any:
        return self.plus(other, -1)

    def __rsub__(self, other: Any) -> Any:
        return -self + other

    def __mul__(self, factor: Any) -> Any:
        return self if exact(factor) == 1 else self.scaled(exact(factor))

    def __truediv__(self, factor: Any) -> Any:
        return self * (1 / exact(factor))

    def __neg__(self) -> Any:
        return self * -1

    __radd__, __rmul__ = __add__, __mul__


@dataclass(frozen=True)
class Term(Linear):
    """A vector: its coordinates in the certificate, and its text.
    ``own`` says that the text has the type ``Workers n V``.
    """

    value: Any
    text: str
    own: bool = False
    binds: int = APPLIED

    @property
    def coordinates(self) -> Vec:
        return self.value if isinstance(self.value, Vec) else self.value.each[0]

    def at(self, binds: int = NAME) -> str:
        """The text, in parentheses if it binds less tightly than that."""
        return self.text if self.binds >= binds else f"({self.text})"

    def wide(self, own: bool = True) -> Term:
        """With ``own``, the term as a per-worker vector."""
        return Term(self.value, f"spread {self.at()}", True) if own and not self.own else self

    def mean(self) -> Term:
        value = Vec(self.coordinates.mean)
        return Term(value, f"mean {self.at()}") if self.own else replace(self, value=value)

    def deviation(self) -> Term:
        value = Vec(dev=self.coordinates.dev)
        return Term(value, f"deviation {self.at()}", True) if self.own else replace(ZERO, value=value)

    def plus(self, other: Any, sign: int) -> Term:
        if not isinstance(other, Term):  # sum() starts from 0
            return self
        value = self.value + other.value if sign > 0 else self.value - other.value
        if ZERO.text in (self.text, other.text):
            return replace(self if other.text == ZERO.text else other * sign, value=value)
        a, b = self.wide(other.own), other.wide(self.own)
        if sign < 0 and b.text == f"spread (mean {a.at()})":
            return replace(a.deviation(), value=value)
        return Term(value, f"{a.text} {'+' if sign > 0 else '-'} {b.at(MULTIPLE)}", a.own, SUM)

    def scaled(self, c: Fraction) -> Term:
        if not c or self.text == ZERO.text:
            return replace(ZERO, value=self.value * c)
        return Term(self.value * c, f"{number(c)} • {self.at(APPLIED)}", self.own, MULTIPLE)


ZERO = Term(Vec(), "(0 : V)", binds=NAME)


def combined(parts: Iterable[tuple[Fraction, Term]]) -> Term:
    """A sum of multiples of shared vectors and of the workers' vectors."""
    return sum((c * replace(v, value=v.coordinates) for c, v in parts), ZERO)


def equation(a: Term, b: Term) -> str:
    return f"{a.wide(b.own).text} = {'0' if b.text == ZERO.text else b.wide(a.own).text}"


@dataclass(frozen=True)
class Quantity(Linear):
    """A scalar: multiples of function values (as text),
    of inner products (as two vectors) and of 1 (as the empty text).
    """

    parts: tuple[tuple[Fraction, str | tuple[Term, Term]], ...] = ()

    @classmethod
    def of(cls, part: str | tuple[Term, Term]) -> Quantity:
        return cls(((Fraction(1), part),))

    def plus(self, other: Any, sign: int) -> Quantity:
        return Quantity(self.parts + ((other if isinstance(other, Quantity) else Quantity.of("") * other) * sign).parts)

    def scaled(self, c: Fraction) -> Quantity:
        return Quantity(tuple((c * a, part) for a, part in self.parts if c))

    def __str__(self) -> str:
        if not self.parts:
            return number(0)
        first, *others = self.parts
        return _multiple(*first) + "".join(f" {'+' if c > 0 else '-'} {_multiple(abs(c), part)}" for c, part in others)


def _multiple(c: Fraction, part: str | tuple[Term, Term]) -> str:
    if isinstance(part, tuple):
        a, b = part
        part = f"‖{a.text}‖²" if a.text == b.text else f"⟪{a.wide(b.own).text}, {b.wide(a.own).text}⟫"
    return number(c) if not part else part if c == 1 else f"{number(c)} * {part}"


def product(a: Term, b: Term) -> Quantity:
    return Quantity.of((a, b))
