"""Numbers, settings and problems in words."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING

from verify_rates.theory._letters.units import with_prefix

if TYPE_CHECKING:
    from sympy import Rel

UNCOMPRESSED = "without compression"  # in the remark on a method for which no sparse message saves time
YEAR = 365.25 * 86400
_LONG_UNITS = (("y", YEAR), ("d", 86400.0), ("h", 3600.0), ("s", 1.0))
_PARTS_OF_A_SECOND = (("s", 1.0), ("ms", 1e-3), ("us", 1e-6))


def short(number: float) -> str:
    """Three digits, without an exponent where that is easy to read.

    >>> short(0.15678), short(12791.0), short(3.2e9), short(math.inf), short(math.nan)
    ('0.157', '12800', '3.2e+09', 'never', '-')
    """
    if not math.isfinite(number):
        return "-" if math.isnan(number) else "never"
    rounded = float(f"{number:.3g}")
    return f"{rounded:.0f}" if 100 <= rounded < 1e7 else f"{rounded:g}"


def factor(ratio: float) -> str:
    """Two digits of a ratio above 1.

    >>> factor(2.0), factor(9.97), factor(1234.0)
    ('2.0', '10', '1200')
    """
    rounded = float(f"{ratio:.2g}")
    return f"{rounded:.1f}" if rounded < 10 else short(rounded)


def span(numbers: Sequence[float], written: Callable[[float], str]) -> str:
    """From the least to the largest.

    >>> span([3.0, 1.26], factor), span([2.01, 2.0], factor)
    ('1.3 to 3.0', '2.0')
    """
    return " to ".join(dict.fromkeys(written(pick(numbers)) for pick in (min, max)))


def duration(seconds: float) -> str:
    """A long time in its own unit.

    >>> duration(50.0), duration(21300.0), duration(3.62e7), duration(math.inf)
    ('50 s', '5.92 h', '1.15 y', 'never')
    """
    if not math.isfinite(seconds):
        return short(seconds)
    unit, size = next((pair for pair in _LONG_UNITS if seconds >= pair[1]), _LONG_UNITS[-1])
    return f"{short(seconds / size)} {unit}"


def value_in_words(axis: str, value: float) -> str:
    """A latency, a bandwidth or a share.

    >>> value_in_words("latency", 0.1), value_in_words("bandwidth", 2.154e9), value_in_words("delta", 0.25)
    ('100 ms', '2.15 Gbit/s', '0.25')
    """
    if axis == "delta":
        return short(value)
    rounded = float(f"{value:.3g}")
    if axis == "bandwidth":
        return with_prefix(rounded, "bit/s")
    unit, size = next((pair for pair in _PARTS_OF_A_SECOND if rounded >= pair[1]), _PARTS_OF_A_SECOND[-1])
    return f"{short(rounded / size)} {unit}"


def settings_in_words(settings: Mapping[str, float]) -> str:
    """As ``delta=0.267 tau=2``."""
    return " ".join(f"{name}={value:{'.0f' if value % 1 == 0 else '.3g'}}" for name, value in settings.items())


def condition_in_words(condition: Rel) -> str:
    """An equation is written with its sign too."""
    return f"{condition.lhs} = {condition.rhs}" if condition.is_Equality else str(condition)


def percent(share: float) -> str:
    """As ``0.1 %``."""
    return f"{100 * share:g} %"


def in_a_row(parts: Sequence[str]) -> str:
    """As ``a, b and c``."""
    return " and ".join([", ".join(parts[:-1]), parts[-1]]) if len(parts) > 1 else "".join(parts)
