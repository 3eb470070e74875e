"""Numbers of a bound, rounded so that the bound stays true."""

import math
from decimal import ROUND_CEILING
from fractions import Fraction

from verify_rates.theory._typeset.numbers import rounded

DIGITS = 6  # of printed numbers
FACTOR_DIGITS = 8  # of a printed factor, beyond its leading nines
MAX_DIGITS = 15  # that a double keeps


def at_least(number: Fraction) -> float:
    """The least double that is not below the number.

    >>> at_least(Fraction(1, 3)) > 1 / 3, at_least(Fraction(1, 2))
    (True, 0.5)
    """
    nearest = float(number)
    return nearest if nearest >= number else math.nextafter(nearest, math.inf)


def printed(number: float | Fraction, way: str = ROUND_CEILING, digits: int = DIGITS) -> str:
    """The number as text, rounded up unless another way is given.

    >>> printed(Fraction(1, 3))
    '0.333334'
    """
    return f"{float(rounded(number, digits, way)):.{digits}g}"


def printed_factor(factor: float | Fraction, way: str = ROUND_CEILING) -> str:
    """The same with more digits, and more still near 1."""
    nines = max(0, math.floor(-math.log10(1 - factor))) if factor < 1 else 0
    return printed(factor, way, min(MAX_DIGITS, FACTOR_DIGITS + nines))
