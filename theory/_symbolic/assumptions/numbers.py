"""The constants of a question as text and in LaTeX.  They are never rounded, since that would change the class."""

from decimal import Context, Decimal
from fractions import Fraction

from verify_rates.theory._symbolic.assumptions.letters import Letters
from verify_rates.theory._symbolic.vectors.rationals import exact, typed

MAX_DECIMAL_DIGITS = 20  # a longer number is written as a quotient
PLAIN_EXPONENTS = range(-5, 7)  # other sizes get a power of ten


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


def _meant(number: float | Fraction) -> Fraction:
    """The short decimal or fraction that a double stands for, or else the shortest decimal that gives it back."""
    meant = exact(typed(number))
    return Fraction(repr(float(number))) if isinstance(number, float) and meant == Fraction(number) else meant


def as_typed(number: float | Fraction | Letters) -> str:
    """A constant of a question: the short decimal or fraction that it stands for, or else all its digits."""
    return number.latex if isinstance(number, Letters) else exactly(_meant(number))


def as_text(number: float | Fraction | Letters) -> str:
    """The same in plain text.

    >>> as_text(0.1), as_text(1 / 3), as_text(2**0.5), as_text(4.0)
    ('0.1', '1/3', '1.4142135623730951', '4')
    """
    if isinstance(number, Letters):
        return str(number)
    short = f"{float(number):.12g}"
    if float(short) == float(number):
        return short
    digits = repr(float(number))
    return min(str(_meant(number)), digits, key=len)
