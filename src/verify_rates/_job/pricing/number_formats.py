"""Format numbers, times and settings for the answer of a comparison.

Its tables and sentences all use these, so that a number looks the same everywhere.  Infinite seconds mean that the
accuracy is never reached, and NaN that the time is unknown.
"""

import math
from collections.abc import Callable, Mapping, Sequence

from verify_rates._support.lazy_imports import later
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.theory._notation.units import with_prefix

with later():
    from sympy import Rel

UNCOMPRESSED = "without compression"  # in the remark on a method for which no sparse message saves time
MEAN_MODEL = "is that of the workers' mean model; their own models may be far worse"  # it ends a remark on the error
LONG_TIME = 1e4  # seconds; nobody reads more digits at a glance
YEAR = 365.25 * 86400
_LONG_UNITS = (("y", YEAR), ("d", 86400.0), ("h", 3600.0), ("s", 1.0))
_PARTS_OF_A_SECOND = (("s", 1.0), ("ms", 1e-3), ("us", 1e-6))


def format_number(number: float) -> str:
    """Write three digits, without an exponent where that is easy to read.

    >>> format_number(0.15678), format_number(12791.0), format_number(3.2e9)
    ('0.157', '12800', '3.2e+09')
    >>> format_number(math.inf), format_number(math.nan)
    ('never', '-')
    """
    if not math.isfinite(number):
        return "-" if math.isnan(number) else "never"
    rounded = round_to_digits(number, 3)
    return f"{rounded:.0f}" if 100 <= rounded < 1e7 else f"{rounded:g}"


def format_two_digits(number: float) -> str:
    return format_number(round_to_digits(number, 2))


def format_ratio(ratio: float) -> str:
    """Write two digits of a ratio above 1.

    >>> format_ratio(2.0), format_ratio(9.97), format_ratio(1234.0)
    ('2.0', '10', '1200')
    """
    rounded = round_to_digits(ratio, 2)
    return f"{rounded:.1f}" if rounded < 10 else format_number(rounded)


def format_range(numbers: Sequence[float], write: Callable[[float], str]) -> str:
    """Write the least and the largest number, or one if they look the same.

    >>> format_range([3.0, 1.26], format_ratio), format_range([2.01, 2.0], format_ratio)
    ('1.3 to 3.0', '2.0')
    """
    return " to ".join(dict.fromkeys(write(pick(numbers)) for pick in (min, max)))


def format_duration(seconds: float) -> str:
    """Write a time in seconds, hours, days or years.

    >>> format_duration(50.0), format_duration(21300.0), format_duration(3.62e7), format_duration(math.inf)
    ('50 s', '5.92 h', '1.15 y', 'never')
    """
    if not math.isfinite(seconds):
        return format_number(seconds)
    unit, size = next((pair for pair in _LONG_UNITS if seconds >= pair[1]), _LONG_UNITS[-1])
    return f"{format_number(seconds / size)} {unit}"


def format_seconds(seconds: float) -> str:
    """Write a number in a table of seconds.  A long time gets a unit of its own.

    >>> format_seconds(3810.0), format_seconds(3.19e6)
    ('3810', '36.9 d')
    """
    return format_number(seconds) if round_to_digits(seconds, 3) < LONG_TIME else format_duration(seconds)


def format_quantity(axis: str, value: float) -> str:
    """Write a latency, a bandwidth or a delta, with its unit.

    >>> format_quantity("latency", 0.1), format_quantity("bandwidth", 2.154e9), format_quantity("delta", 0.25)
    ('100 ms', '2.15 Gbit/s', '0.25')
    """
    if axis == "delta":
        return format_number(value)
    rounded = round_to_digits(value, 3)
    if axis == "bandwidth":
        return with_prefix(rounded, "bit/s")
    unit, size = next((pair for pair in _PARTS_OF_A_SECOND if rounded >= pair[1]), _PARTS_OF_A_SECOND[-1])
    return f"{format_number(rounded / size)} {unit}"


def format_settings(settings: Mapping[str, float]) -> str:
    """Write settings as ``delta=0.267 tau=2``."""
    return " ".join(f"{name}={value:{'.0f' if value % 1 == 0 else '.3g'}}" for name, value in settings.items())


def format_condition(condition: Rel) -> str:
    """Write a condition of a bound.  SymPy would print an equation as ``Eq(a, b)``."""
    return f"{condition.lhs} = {condition.rhs}" if condition.is_Equality else str(condition)


def format_percent(fraction: float) -> str:
    """Write a fraction as ``0.1 %``."""
    return f"{100 * fraction:g} %"
