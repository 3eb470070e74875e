"""Explain a counterexample: shrink it to round numbers, and look for the condition that the claim lacks.

An arena is one way to measure a claim at a point, such as exact worst cases or runs.  ``Inquiry.shrunk`` tries simpler
values for one parameter after the other, and keeps those at which the claim stays false.  ``Inquiry.border`` bisects
along each parameter to where the violation ends.  That gives a border, such as ``gamma <= 1/L``.  A second search then
tries the points behind the border, which are those that meet it, and a violation there moves it.  The result is a
tested suggestion, and no proof.
"""

from __future__ import annotations

import itertools
import math
import time
from dataclasses import dataclass, replace
from typing import NamedTuple

from verify_rates.checks._attacks.points.arenas import Arena
from verify_rates.checks._attacks.points.domain import Range, last
from verify_rates.checks._attacks.points.record import Front
from verify_rates.checks._attacks.points.tried import candidates, checked, tried
from verify_rates.checks._base.arithmetic import names_in
from verify_rates.checks._base.records import Values
from verify_rates.checks._base.verdicts import Check, Verdict, outcome

MAX_MOVES = 8  # of a border, because a violation lies behind it
POINTS_BEHIND, LEAST_POINTS_BEHIND = 80, 20  # that are tried behind a border; the least if time runs out
SMALL_COUNTS = 8  # so many of the first whole numbers are tried in place of a larger one
OF_THE_INSTANCE = ("seed", "radius", "frequency", "slope", "shift")  # no claim has a condition on these


class _Border(NamedTuple):
    """The condition ``name >= limit`` (sign 1) or ``name <= limit`` (sign -1)."""

    name: str
    sign: int
    limit: float

    def keeps(self, value: float) -> bool:
        return self.sign * (value - self.limit) >= 0

    @property
    def ends(self) -> tuple[float, float]:
        return (self.limit, math.inf) if self.sign > 0 else (-math.inf, self.limit)


@dataclass
class Inquiry:
    """Simplifies a counterexample and looks for the missing condition.  It stops at the time ``until``."""

    arena: Arena
    seed: int
    until: float

    @property
    def late(self) -> bool:
        return time.perf_counter() > self.until

    @property
    def steps(self) -> float:
        """The most steps that are tried."""
        steps = self.arena.domain.ranges.get("N")
        return math.inf if steps is None else max(steps.marks)

    def false(self, point: Values) -> bool:
        if self.late or not self.arena.domain.has(point):
            return False
        return outcome(checked(self.arena.scout, point)) is Verdict.REFUTED

    def shrunk(self, point: Values, check: Check) -> tuple[Values, Check]:
        """Small whole numbers and round fractions at which the violation stays, with the check there."""
        ranges = self.arena.domain.ranges
        counts_first = sorted(ranges, key=lambda name: not ranges[name].whole)
        small = point
        for name in 2 * counts_first:  # one letter may make room for another
            small = self._with_simpler(small, name)
        better = check if small == point else checked(self.arena.confirm, small)
        return (small, better) if outcome(better) is Verdict.REFUTED else (point, check)

    def _with_simpler(self, point: Values, name: str) -> Values:
        domain = self.arena.domain
        for value in _simpler_values(domain.ranges[name], point[name]):
            moved = domain.tied({**point, name: value})
            if moved[name] == point[name] or self.false(moved):
                return moved
        return point

    def border(self, point: Values) -> str:
        """A condition on one letter under which the claim holds wherever it was tried; empty where none was found.

        The letter is preferred whose condition keeps most of the author's points, then most of its range.
        """
        ranges = self.arena.domain.ranges
        names = [name for name in ranges if not ranges[name].choices and name not in OF_THE_INSTANCE]
        borders = filter(None, (self._border_at(point, name, sign) for name in names for sign in (-1, 1)))
        sentences = map(self._tested, sorted(borders, key=self._merit, reverse=True))
        return next(filter(None, sentences), "")

    def _merit(self, border: _Border) -> tuple[int, int, _Border]:
        domain = self.arena.domain
        listed = sum(border.keeps(point[border.name]) for point in domain.own)
        of_range = sum(border.keeps(domain.ranges[border.name].at(k / 50)) for k in range(50))
        return listed, of_range, border

    def _border_at(self, point: Values, name: str, sign: int) -> _Border | None:
        """Where the violation ends when one letter grows (sign 1) or falls; None where it does not."""
        letter = self.arena.domain.ranges[name]
        end = self.arena.domain.edge(point, name, sign > 0)
        if end == point or self.false(end):
            return None
        limit = last(lambda value: not self.false({**point, name: value}), end[name], point[name], letter.whole, 3)
        if 0 < limit < letter.low:  # in the gap between 0 and the range
            limit = 0.0 if sign < 0 else letter.low
        return _Border(name, sign, limit)

    def _tested(self, border: _Border) -> str:
        """The sentence on a border.  The border moves when a violation is found behind it."""
        domain = self.arena.domain
        suspects: list[Values] = []
        for _ in range(MAX_MOVES):
            if border.name in ("H", "tau") and border.sign > 0 and 2 * border.limit > self.steps:
                break  # the bound may hold only because few messages arrive
            front = Front("", "")
            violation = self._violation_behind(border, suspects, front)
            if violation is None:
                enough = LEAST_POINTS_BEHIND if self.late else 1
                return self._sentence(border, front) if front.points >= enough else ""
            moved = self._border_at(violation, border.name, border.sign)
            if moved is None:
                break
            border = moved
            on_border = {**violation, border.name: border.limit}
            suspects = [on_border] if domain.has(on_border) else []
        return ""

    def _violation_behind(self, border: _Border, suspects: list[Values], front: Front) -> Values | None:
        behind = replace(self.arena.domain, limits={border.name: border.ends})
        points = itertools.chain(suspects, candidates(behind, front, self.seed))
        for point in itertools.islice(points, POINTS_BEHIND):
            if self.late:
                break
            if tried(self.arena, front, point):
                return point
        return None

    def _sentence(self, border: _Border, front: Front) -> str:
        domain = self.arena.domain
        name = border.name
        condition = f"{name} {'>=' if border.sign > 0 else '<='} {domain.ranges[name].text(border.limit)}"
        step_size = domain.claim.lets.get("gamma", "0")
        if name in names_in(step_size):
            condition += f" (gamma = {step_size})"
        sentence = f"with {condition} it holds at all {front.points} points of a second search"
        if name != "N" and self.steps < math.inf:
            sentence += f" (N <= {self.steps:g})"
        return sentence + (f", largest measured/bound {front.ratio:.4g}" if front.ratio else "")


def _simpler_values(letter: Range, value: float) -> list[float]:
    """Values to try in place of this one, the simplest first."""
    if letter.choices:
        return letter.marks
    if letter.whole:
        return sorted({*range(int(letter.low), int(letter.low) + SMALL_COUNTS), *letter.marks, value})
    usual = [special for special in letter.special if special <= letter.high]
    if value > letter.high:
        usual.append(letter.high)
    rounded = [float(f"{value:.{digits}g}") for digits in (1, 2, 3)]
    return [option for option in (*usual, *rounded) if letter.read(option)]
