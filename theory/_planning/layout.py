"""Write the times and the counts of a plan."""

from decimal import ROUND_HALF_EVEN
from fractions import Fraction

from verify_rates.theory._lyapunov.rounds.rounding import printed

TIME_DIGITS = 3


def duration(seconds: float) -> str:
    """Three digits in a fitting unit.

    >>> duration(1.234), duration(3000), duration(1e6)
    ('1.23 s', '50 min', '11.6 d')
    """
    for below, unit, length in ((600, "s", 1), (7200, "min", 60), (360_000, "h", 3600)):
        if seconds < below:
            return f"{_rounded(seconds / length)} {unit}"
    return f"{_rounded(seconds / 86400)} d"


def in_batches(count: int) -> str:
    """The number with its unit.

    >>> in_batches(1), in_batches(1200)
    ('1 batch', '1,200 batches')
    """
    return "1 batch" if count == 1 else f"{count:,} batches"


def every(batches: int) -> str:
    """How often the workers exchange."""
    return "after every batch" if batches == 1 else f"every {in_batches(batches)}"


def _rounded(value: float, way: str = ROUND_HALF_EVEN, digits: int = TIME_DIGITS) -> str:
    """As text.  The last digits of a double do not count."""
    return f"{float(printed(Fraction(f'{value:.12g}'), way, digits)):g}"
