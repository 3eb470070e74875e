"""The state of one case, and of one path through its tree of chance."""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from random import Random
from types import CodeType
from typing import NamedTuple

import numpy as np

from verify_rates.checks._theorem_functions.execution.cases import Case, Choice, Choices, Index, Range, list_patterns
from verify_rates.checks._theorem_functions.execution.functions import Function, Skip
from verify_rates.errors import UsageError

TOO_LONG = "the run is too long"
RTOL = 1e-8  # of a violation: half the digits of a double
ATOL = 1e-20  # well above the square of a rounding error at numbers near 1

Value = float | np.ndarray
Site = tuple[int, int]  # a call in the source: the id of its code, and its instruction
MeanKey = tuple[Site, tuple[int, ...], int]  # a call of E: its site, the given draws, and its number on the path


class EarlyEnd(BaseException):
    """The path has reached ``Trial.end``."""


class Statement(NamedTuple):
    """A lemma or theorem.  ``over`` is None unless it hides a constant."""

    name: str
    over: tuple[str, ...] | None
    is_equality: bool
    file: str
    line: int

    @property
    def has_absolute_constant(self) -> bool:
        return "*" in (self.over or ())

    def ranges_over(self, choice: str) -> bool:
        """Whether the statement's constant must not depend on this choice."""
        return self.over is None or "*" in self.over or choice.partition(".")[0] in self.over


class Sides(NamedTuple):
    """One instance of left <= right = sum(terms).  Rounding is judged relative to ``scale``."""

    left: float
    right: float
    terms: tuple[float, ...]
    scale: float

    @property
    def excess(self) -> float:
        return self.left - self.right

    @property
    def is_broken(self) -> bool:
        return self.left - self.right > RTOL * self.scale + ATOL

    @property
    def ratio(self) -> float:
        ratio = _divide(self.left, self.right)
        if ratio > 1 + 4 * RTOL and not self.is_broken:  # both sides are lost in rounding
            return 0.0
        return ratio

    def need(self, term: int) -> float:
        """Return the share of a term that is needed when the others are granted in full."""
        size = self.terms[term] if term < len(self.terms) else 0
        if abs(size) <= 100 * RTOL * self.scale + ATOL:
            return 0.0
        return _divide(self.excess + size, size)


def _divide(left: float, right: float) -> float:
    """Return left/right, continued to all signs so that it exceeds 1 just when left > right."""
    if right > 0:
        return max(left / right, 0.0)
    if left < 0:
        return right / left
    return math.inf if left > right else 0.0


@dataclass
class Trial:
    """What all paths of a case share.  The case is fixed before any draw, so the adversary cannot see chance."""

    case: Case
    limit: float  # of the work, whose unit is about one entry of a gradient
    fixed: Mapping[str, float] = field(default_factory=dict)
    number: Callable[[float], float] = float  # makes the numbers of the run, which may have more digits
    shows: bool = False  # whether `shown` is filled
    end: tuple[str, int] | None = None  # a statement, and the number of its calls after which a path ends
    work: int = 0
    longest: int = 1  # the most work on one path
    largest_integer: int = 1
    lanes: int = 0  # samples in one call of the theorem
    has_used_lanes: bool = False
    extremes: dict[tuple[int, int, str], tuple[object, ...]] = field(default_factory=dict)  # results, then arguments
    choices: Choices = field(default_factory=dict)
    sizes: dict[str, int] = field(default_factory=dict)  # the integers without an index that may exceed 1
    shown: dict[str, object] = field(default_factory=dict)
    varying: set[str] = field(default_factory=set)  # the choices in `shown` whose limits change between calls
    statements: dict[str, Statement] = field(default_factory=dict)
    built: dict[int, tuple[object, int]] = field(default_factory=dict)
    functions: list[list[Function]] = field(default_factory=list)
    codes: dict[Site, CodeType] = field(default_factory=dict)
    premise: str = ""  # what the run has used without a proof
    omitted: str = ""  # why some call of a statement was not judged
    assumes_of_chance: bool = False
    existing: str = ""  # the name in `let.exists`
    halvings: float = 0  # of that value, from its upper limit
    tuned: set[str | MeanKey] = field(default_factory=set)  # the statements and means that may depend on that value

    def spend(self, work: int) -> None:
        if self.work + work > self.limit:
            raise Skip(TOO_LONG)
        self.work += work

    def count_range(self, *arguments: int) -> range:
        """Stand in for ``range``, so that loops of plain NumPy count.  One far beyond all sizes mostly has a break."""
        steps = range(*arguments)
        self.spend(min(len(steps), 8 * self.largest_integer))
        return steps

    def look_up(self, name: str, index: Index, values: Range) -> float:
        """Return a coordinate of the case, and note that the run has asked for it."""
        choice = self.choices.get(name) or self.choices.setdefault(name, Choice(values, {}))
        if choice.range is not values and choice.range != values:
            raise UsageError(f"the name {name.partition('.')[0]!r} is used for choices of two kinds; rename one")
        value = choice.values.get(index)
        if value is None:
            value = values.round_values[0]
            for pattern in list_patterns(index):
                if (name, pattern) in self.case:
                    value = values.clip(self.case[name, pattern])
                    break
            choice.values[index] = value
        return value if values.is_whole else self.number(value)


@dataclass
class Path:
    """One call of the theorem.  With a seed it samples.  Otherwise it follows ``prefix``, then takes first outcomes."""

    prefix: Sequence[int] = ()
    seed: int | None = None
    means: dict[MeanKey, Value] | None = None  # the values of E, from the pass before
    draws: list[int] = field(default_factory=list)
    widths: list[float] = field(default_factory=list)  # the number of outcomes of each draw
    probability: float = 1
    rarest: float = 1  # the least probability in any sampled draw
    averaged: dict[MeanKey, Value] = field(default_factory=dict)
    sides: dict[str, list[Sides]] = field(default_factory=dict)
    unmet: str = ""  # an assumption that fails
    is_tuned: bool = False  # whether the value of `let.exists` is known by now, perhaps through a mean

    @cached_property
    def _rng(self) -> Random:
        return Random(self.seed or 0)

    def draw(self, chances: Sequence[float]) -> int:
        possible = [k for k, chance in enumerate(chances) if chance > 0]
        if len(possible) == 1:
            return possible[0]
        if self.seed is None:
            depth = len(self.draws)
            branch = self.prefix[depth] if depth < len(self.prefix) else 0
            self.probability = self.probability * chances[possible[branch]]
        else:
            self.rarest = min(self.rarest, *[chances[k] for k in possible])
            branch, rest = 0, self._rng.random()
            while branch < len(possible) - 1 and rest >= chances[possible[branch]]:
                rest -= chances[possible[branch]]
                branch += 1
        self.draws.append(branch)
        self.widths.append(len(possible))
        return possible[branch]

    def flip(self, chance: float) -> int:
        return self.draw((1 - chance, chance))

    def draw_normal(self) -> float:
        self.draws.append(0)
        self.widths.append(math.inf)
        return self._rng.gauss(0, 1)
