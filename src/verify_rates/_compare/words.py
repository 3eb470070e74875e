"""Numbers, settings and problems in words."""

from __future__ import annotations

import math
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from verify_rates.solvers.oracle import Oracle
from verify_rates.theory.letters.units import with_prefix

if TYPE_CHECKING:
    from sympy import Rel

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


def problem_in_words(problem: Oracle) -> str:
    """Its name, and that of its data."""
    data = getattr(problem, "data", None)
    return f"{problem.name} on {Path(data).name}" if isinstance(data, str | Path) else problem.name


def counted(count: int, noun: str) -> str:
    """As ``1 run`` and ``2 runs``."""
    return f"{count} {noun}{'s' * (count != 1)}"
