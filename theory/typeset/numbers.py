"""Numbers in LaTeX: exactly, or rounded the way that keeps a bound true."""

from __future__ import annotations

import math
from decimal import ROUND_CEILING, ROUND_HALF_EVEN, Context, Decimal
from fractions import Fraction

from verify_rates.theory.symbolic.vectors.algebra import exact, typed

DIGITS = 6  # of a bound
MAX_DECIMAL_DIGITS = 20  # a longer number is written as a quotient
PLAIN_EXPONENTS = range(-5, 7)  # other sizes get a power of ten


def rounded(number: float | Fraction, digits: int, way: str = ROUND_HALF_EVEN) -> Fraction:
    """The number with so many significant digits."""
    return Fraction(Context(digits, way).divide(*number.as_integer_ratio()))


def exactly(number: Fraction | int) -> str:
    r"""The very number.

    >>> print(exactly(Fraction(1, 8)), exactly(Fraction(-1, 3)), exactly(Fraction(3, 10**9)), sep=", ")
    0.125, -\tfrac{1}{3}, 3 \cdot 10^{-9}
    """
    context = Context(MAX_DECIMAL_DIGITS)
    decimal: Decimal = context.normalize(context.divide(number.numerator, number.denominator))
    if Fraction(decimal) != number:
        return "-" * (number < 0) + rf"\tfrac{{{abs(number.numerator)}}}{{{number.denominator}}}"
    exponent = decimal.adjusted()
    if exponent in PLAIN_EXPONENTS:
        return f"{decimal:f}"
    return rf"{decimal.scaleb(-exponent):f} \cdot 10^{{{exponent}}}"


def as_typed(number: float) -> str:
    """A constant of a question: the short decimal or fraction that it stands for, or else all its digits."""
    meant = typed(number)
    return exactly(Fraction(repr(meant)) if isinstance(meant, float) else exact(meant))


def bound(number: float | Fraction, way: str = ROUND_CEILING) -> str:
    """An end of an interval, rounded outwards."""
    return exactly(rounded(number, DIGITS, way))


def factor(number: float | Fraction, way: str = ROUND_CEILING) -> str:
    """A factor of contraction.  Its leading nines do not count as digits."""
    nines = max(0, math.floor(-math.log10(1 - number))) if number < 1 else 0
    return exactly(rounded(number, DIGITS + nines, way))
