"""A case holds the adversary's choices, each as a coordinate relative to its limits.

For example, ``{("eta", ()): 0.5}`` puts eta halfway between its limits.  So every case meets the typed limits.
A choice with indices falls back on ever more general coordinates, and a case stays meaningful when n or T changes.
Witness files store cases, so the meaning of a coordinate must never change.
"""

from dataclasses import dataclass
from functools import cache, lru_cache
from typing import NamedTuple

Index = tuple[int | str, ...]
Key = tuple[str, Index]
Case = dict[Key, float]

FAR = 1e9  # no coordinate is larger, and none but 0 is smaller than its inverse


class Range(NamedTuple):
    """The values of a coordinate.  The first of its round values is the default."""

    low: float
    high: float
    round_values: tuple[float, ...]
    is_whole: bool = False

    def clip(self, value: float) -> float:
        value = min(max(value, self.low), self.high)
        if self.is_whole:
            return round(value)
        return value if abs(value) >= 1 / FAR else 0.0

    def scale(self, value: float, factor: float) -> float:
        """Move a value on a logarithmic scale.  A share moves by its odds, so that it can approach 1 too."""
        if self.is_whole:
            return self.clip((value + 1) * factor - 1)
        if self.high <= 1 and abs(value) < 1:
            return self.clip(value * factor / (1 - abs(value) + abs(value) * factor))
        return self.clip(value * factor)


POSITIVE = Range(1 / FAR, FAR, (1, 2, 0.5, 4, 0.25))
NONNEGATIVE = Range(0, FAR, (0, 1, 2, 0.5, 4))
SIGNED = Range(-FAR, FAR, (0, 1, -1, 2, -2, 0.5, -0.5, 4))
SIGNED_SHARE = Range(-1, 1, (1, 0, -1, 0.5, -0.5, 0.25))
SHARE = Range(0, 1, (1, 0, 0.5, 0.25, 0.75))
COUNT = Range(0, FAR, (0, 1, 2, 3), is_whole=True)  # an integer minus its lower limit
CAPPED_COUNT = Range(0, FAR, (0, 1, 2, FAR), is_whole=True)


@cache
def share(*, without_0: bool, without_1: bool) -> Range:
    low = 1 / FAR if without_0 else 0
    high = 1 - 1e-6 if without_1 else 1
    return Range(low, high, tuple(value for value in SHARE.round_values if low <= value <= high))


@cache
def one_of(count: int) -> Range:
    return Range(0, count - 1, tuple(range(count)), is_whole=True)


@lru_cache(maxsize=1 << 15)
def list_patterns(index: Index) -> tuple[Index, ...]:
    """Return the indices of the coordinates that may decide a choice, the most special first.

    >>> list_patterns((3, 0))
    ((3, 0), (3,), ('any', 0), ('third',), ('odd',), ())
    """
    if not index:
        return ((),)
    patterns: list[Index] = [index]
    if len(index) > 1:
        patterns += [index[:1], ("any", index[-1])]
    first = index[0]
    if isinstance(first, int) and first < 3:  # neighbours that differ together mix slowly
        patterns.append(("early",))
    if isinstance(first, int) and first % 3 == 0:
        patterns.append(("third",))
    if isinstance(first, str) or first % 2:
        patterns.append(("odd",))
    return (*patterns, ())


@dataclass
class Choice:
    """The coordinates that a run has asked for under one name.  A name such as "f.centre" is a part of f."""

    range: Range
    values: dict[Index, float]


Choices = dict[str, Choice]
