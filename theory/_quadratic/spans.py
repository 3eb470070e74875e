"""Cut a long run into stretches of equal steps, without taking the steps one by one.

The step function gets a whole set of times as its ``t``.  If it gets through, it does the same at all of them.  If it
asks a question that has two answers in the set, the set is cut there.
"""

import math
import operator
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partialmethod
from typing import NoReturn


class _StepsDiffer(Exception):
    def __init__(self, cut: int) -> None:
        self.cut = cut


class _RoundsDiffer(Exception):
    def __init__(self, cut: int) -> None:
        self.cut = cut


class _LongerRound(Exception):
    def __init__(self, period: int) -> None:
        self.period = period


@dataclass(frozen=True, eq=False)
class Times:
    """The times ``first + i + k*period`` for ``i < length`` and ``k < rounds``."""

    first: int
    length: int
    period: int
    rounds: int

    def __add__(self, shift: float) -> Times:
        if not isinstance(shift, int):
            self.cut()
        return replace(self, first=self.first + shift)

    __radd__ = __add__

    def __sub__(self, shift: float) -> Times:
        return self + -shift

    def __mod__(self, modulus: float) -> Times | int:
        if not isinstance(modulus, int) or modulus < 1:
            self.cut()
        if self.rounds > 1 and self.period % modulus:
            raise _LongerRound(math.lcm(self.period, modulus))
        rest = self.first % modulus
        if self.length == 1 or modulus == 1:
            return rest
        if rest + self.length > modulus:
            raise _StepsDiffer(modulus - rest)
        return replace(self, first=rest, rounds=1)

    def __bool__(self) -> bool:
        return self != 0

    def compared(self, relation: Callable[[float, float], bool], other: float) -> bool:
        last = self.first + self.length - 1 + (self.rounds - 1) * self.period
        nearest = min(max(math.floor(other), self.first), last) if math.isfinite(other) else last
        if relation(self.first, other) == relation(nearest, other) == relation(last, other):
            return relation(last, other)
        if self.rounds > 1:
            raise _RoundsDiffer(max(1, (nearest - self.first) // self.period))
        raise _StepsDiffer(max(1, nearest - self.first))

    def cut(self, *_: object, **__: object) -> NoReturn:
        """The step uses t as a number, so the first time is taken alone."""
        raise _RoundsDiffer(1) if self.rounds > 1 else _StepsDiffer(1)


for _name in ("lt", "le", "eq", "ne", "ge", "gt"):
    setattr(Times, f"__{_name}__", partialmethod(Times.compared, getattr(operator, _name)))
for _name in ("float", "index", "array", "hash", "str", "repr"):
    setattr(Times, f"__{_name}__", Times.cut)


@dataclass(frozen=True)
class Rounds[Step]:
    """Equal rounds.  ``stretches`` has the steps of one round, each with its number of repeats."""

    stretches: list[tuple[Step, int]]
    count: int


def rounds_of_run[Step](read: Callable[[Times | int], Step], steps: int, period: int = 1) -> list[Rounds[Step]]:
    """What ``read(t)`` gives for ``t < steps``.

    ``period`` is a guess at the length of a round, which saves some readings.

    >>> [(r.stretches, r.count) for r in rounds_of_run(lambda t: (t + 1) % 1000 == 0, 10**9 + 2)]
    [([(False, 999), (True, 1)], 1000000), ([(False, 2)], 1)]
    """
    run: list[Rounds[Step]] = []
    first, most = 0, steps
    while first < steps:
        length = min(period, steps - first)
        count = min((steps - first) // length, most)
        try:
            run.append(Rounds(_stretches(read, Times(first, length, period, count)), count))
        except _LongerRound as longer:
            period = longer.period
        except _RoundsDiffer as differ:
            most = differ.cut
        else:
            first, most = first + length * count, steps
    return run


def _stretches[Step](read: Callable[[Times | int], Step], times: Times) -> list[tuple[Step, int]]:
    stretches: list[tuple[Step, int]] = []
    end = times.first + times.length
    while times.first < end:
        try:
            stretches.append((_read(read, times), times.length))
        except _StepsDiffer as differ:
            times = replace(times, length=differ.cut)
        else:
            first = times.first + times.length
            times = replace(times, first=first, length=end - first)
    return stretches


def _read[Step](read: Callable[[Times | int], Step], times: Times) -> Step:
    if times.length == times.rounds == 1:
        return read(times.first)
    try:
        return read(times)
    except TypeError, AttributeError:  # an error that does not come from the times is raised again at a single time
        times.cut()
