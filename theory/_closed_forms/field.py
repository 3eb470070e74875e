"""Exact rational functions of the parameters, and linear algebra over them.

A ``Quotient`` is a quotient of polynomials with rational coefficients, in the fixed variables ``LETTERS``.  A
``Combination`` is a sparse vector of quotients, and ``nullspace`` solves linear equations between them.  The terms can
grow very long, so arithmetic counts its work, and raises ``OutOfTime`` inside a ``time_limit`` that is used up.
"""

import contextvars
import math
import numbers
from collections.abc import Hashable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from fractions import Fraction
from typing import NamedTuple

from flint import fmpq, fmpq_mpoly, fmpq_mpoly_ctx

from verify_rates._support.calls import while_set
from verify_rates.theory._closed_forms import work_budget
from verify_rates.theory._symbolic.vectors.rationals import _InParameters

HYPER_LETTERS = ("h0", "h1", "h2")  # for hyper-parameters besides the step size
SPARE_LETTERS = ("t0", "t1", "t2", "t3")
# The factor is r^2 or rho.  w stands for a square root, and t for the trace of a turn.
LETTERS = ("r", "rho", "gamma", *HYPER_LETTERS, "mu", "epsilon", "s", "w", "t", *SPARE_LETTERS)
RING = fmpq_mpoly_ctx.get(LETTERS, "lex")
MAX_TERMS = 2500  # of a form whose squares are completed, and of a family of solutions
POINT_DIGITS = 9

Point = Mapping[str, fmpq]
_UNIT = RING.constant(1)
_BUDGET: contextvars.ContextVar[work_budget.Budget | None] = contextvars.ContextVar("budget", default=None)


class OutOfTime(Exception):
    """The budget of a search is used up."""


def time_limit(seconds: float) -> AbstractContextManager[None]:
    """Arithmetic raises OutOfTime after so many seconds of counted work."""
    return while_set(_BUDGET, work_budget.Budget(seconds))


def check_time() -> None:
    """OutOfTime if the limit has passed."""
    budget = _BUDGET.get()
    if budget and not budget.left:
        raise OutOfTime


def near(value: float) -> fmpq:
    """A coordinate of a point."""
    return fmpq(round(value * 10**POINT_DIGITS), 10**POINT_DIGITS)


class Quotient(_InParameters):
    """A quotient of polynomials in lowest terms.  A number is a constant one.

    >>> gamma = Quotient.of("gamma")
    >>> ((1 - gamma**2) / (1 + gamma)).numerator
    -gamma + 1
    """

    __slots__ = ("denominator", "numerator")

    def __init__(self, numerator: fmpq_mpoly, denominator: fmpq_mpoly = _UNIT) -> None:
        if not denominator.is_one():
            work_budget.count(work_budget.QUOTIENT)
            check_time()
            common = numerator.gcd(denominator) * denominator.leading_coefficient()
            numerator = numerator / common
            denominator = denominator / common
        self.numerator = numerator
        self.denominator = denominator

    @staticmethod
    def of(value: Scalar | float | str | fmpq) -> Quotient:
        """A letter or a number.  A float, such as the root of a fixed parameter, keeps its binary value."""
        if isinstance(value, Quotient):
            return value
        if isinstance(value, float):
            value = Fraction(value)
        if isinstance(value, str):
            return Quotient(RING.gen(LETTERS.index(value)))
        return Quotient(RING.constant(fmpq(int(value.numerator), int(value.denominator))))

    def __add__(self, value: Scalar) -> Quotient:
        other = Quotient.of(value)
        numerator = self.numerator * other.denominator + other.numerator * self.denominator
        return Quotient(numerator, self.denominator * other.denominator)

    def __mul__(self, value: Scalar) -> Quotient:
        if not isinstance(value, (Quotient, numbers.Rational, float, fmpq)):  # a vector or a form
            return NotImplemented
        other = Quotient.of(value)
        return Quotient(self.numerator * other.numerator, self.denominator * other.denominator)

    __radd__ = __add__
    __rmul__ = __mul__

    def __truediv__(self, value: Scalar) -> Quotient:
        other = Quotient.of(value)
        return Quotient(self.numerator * other.denominator, self.denominator * other.numerator)

    def __rtruediv__(self, value: Scalar) -> Quotient:
        return Quotient.of(value) / self

    def __neg__(self) -> Quotient:
        return Quotient(-self.numerator, self.denominator)

    def __sub__(self, value: Scalar) -> Quotient:
        return self + -value

    def __rsub__(self, value: Scalar) -> Quotient:
        return -self + value

    def __pow__(self, power: int) -> Quotient:
        return Quotient(self.numerator**power, self.denominator**power) if power >= 0 else 1 / self**-power

    def __bool__(self) -> bool:
        return not self.numerator.is_zero()

    def __eq__(self, value: object) -> bool:
        return isinstance(value, (Quotient, Fraction, int)) and not self - value

    def __hash__(self) -> int:
        return hash(self.as_integer_ratio())

    def as_integer_ratio(self) -> tuple[int, int] | tuple[str, str]:
        """Equal for equal functions, and that of a fraction for a constant.  Vectors make their keys of it."""
        if self.numerator.is_constant() and self.denominator.is_one():
            number = self.numerator.leading_coefficient()
            return int(number.p), int(number.q)
        return str(self.numerator), str(self.denominator)

    def __repr__(self) -> str:
        return f"({self.numerator})/({self.denominator})"

    @property
    def size(self) -> int:
        """The number of terms."""
        return len(self.numerator) + len(self.denominator)

    def at(self, point: Point) -> float:
        """The value at a point; nan at a pole."""
        values = [point.get(letter, fmpq(0)) for letter in LETTERS]
        denominator = self.denominator(*values)
        return float(self.numerator(*values) / denominator) if denominator else math.nan

    def degree(self, letter: str) -> int:
        """Of the numerator."""
        return int(self.numerator.degrees()[LETTERS.index(letter)])

    def slope(self, letter: str) -> Quotient:
        """The derivative."""
        top, bottom = self.numerator, self.denominator
        return Quotient(top.derivative(letter) * bottom - top * bottom.derivative(letter), bottom**2)

    def root(self, letter: str) -> Quotient:
        """Of a polynomial that is linear in this letter."""
        return Quotient.of(letter) - self / self.slope(letter)

    def put(self, letter: str, value: Scalar) -> Quotient:
        """With a rational function in place of a letter."""

        def horner(polynomial: fmpq_mpoly, order: int = 1) -> Quotient:
            if polynomial.is_zero():
                return ZERO
            higher = horner(polynomial.derivative(letter) / order, order + 1)
            return Quotient(polynomial.subs({letter: 0})) + higher * value

        return horner(self.numerator) / horner(self.denominator)

    def factored(self) -> Factors:
        """The irreducible factors."""
        top, above = self.numerator.factor()
        bottom, below = self.denominator.factor()
        powers = [(Quotient(p), int(k)) for p, k in above] + [(Quotient(p), -int(k)) for p, k in below]
        return Factors(top / bottom, powers)


class Factors(NamedTuple):
    """A constant, and polynomials with their powers.  Those of the denominator are negative."""

    constant: fmpq
    powers: list[tuple[Quotient, int]]


Scalar = Quotient | Fraction | int
ZERO = Quotient.of(0)
ONE = Quotient.of(1)


class Combination[Key: Hashable](dict[Key, Quotient]):
    """A sparse linear combination: a vector, a quadratic form, or an equation."""

    @staticmethod
    def of(entries: Mapping[Key, Quotient]) -> Combination[Key]:
        """Without the zeros."""
        return Combination({key: c for key, c in entries.items() if c})

    def __missing__(self, key: Key) -> Quotient:
        return ZERO

    def __add__(self, other: Combination[Key]) -> Combination[Key]:
        return Combination.of({**self, **{key: self[key] + c if key in self else c for key, c in other.items()}})

    def __radd__(self, zero: int) -> Combination[Key]:
        return self  # a step may use sum(), which starts from 0

    def __mul__(self, factor: Scalar) -> Combination[Key]:
        return Combination({key: c * factor for key, c in self.items()} if factor else {})

    __rmul__ = __mul__

    def __neg__(self) -> Combination[Key]:
        return self * -1

    def __sub__(self, other: Combination[Key]) -> Combination[Key]:
        return self + -other

    def __truediv__(self, factor: Scalar) -> Combination[Key]:
        return self * (ONE / factor)

    @property
    def size(self) -> int:
        """The number of terms in all coefficients."""
        return sum(c.size for c in self.values())

    def dot(self, other: Combination[Key]) -> Quotient:
        """The sum of the products of the coefficients."""
        return sum((c * other[key] for key, c in self.items() if key in other), ZERO)


def total[Item: Hashable](items: Iterable[Combination[Item]]) -> Combination[Item]:
    """The sum."""
    return sum(items, Combination())


def combine[Key: Hashable, Item: Hashable](
    weights: Mapping[Key, Quotient], items: Mapping[Key, Combination[Item]]
) -> Combination[Item]:
    """The sum of the items with their weights."""
    return total(items[key] * weight for key, weight in weights.items())


def nullspace[Key: Hashable](
    equations: Iterable[Combination[Key]], unknowns: Sequence[Key]
) -> dict[Key, Combination[Key]]:
    """A basis of the solutions, by the free unknown in each.  Later unknowns are solved for first."""
    solved: dict[Key, Combination[Key]] = {}
    for equation in equations:
        row = Combination({key: c for key, c in equation.items() if key in unknowns})
        row = row - combine({key: c for key, c in row.items() if key in solved}, solved)
        if row:
            lead = max(row, key=unknowns.index)
            row = row / row[lead]
            solved = {key: earlier - row * earlier[lead] for key, earlier in solved.items()} | {lead: row}
    free = (key for key in unknowns if key not in solved)
    return {key: Combination.of({key: ONE} | {lead: -row[key] for lead, row in solved.items()}) for key in free}
