"""Explain a counterexample: shrink it to round numbers, and look for the condition that the claim lacks.

``Inquiry.shrunk`` tries simpler values for one parameter after the other, and keeps those at which the claim stays
false.  ``Inquiry.border`` bisects along each parameter to where the violation ends.  That suggests a condition, such as
``gamma <= 1/L``.  A second search then tries points that meet this condition, and a violation among them tightens it.
The result is a tested suggestion, and no proof.

The ``arena`` measures the claim at a point, by a worst case or by runs: quickly with ``scout``, and reliably with
``confirm``.  The ``marks`` of a range are its ends and its special values.  A ``Front`` counts the points of a search.
"""

import itertools
import math
import time
from dataclasses import dataclass, replace
from typing import NamedTuple

from verify_rates.checks._attacks.points.arenas import Arena
from verify_rates.checks._attacks.points.domain import Range, last
from verify_rates.checks._attacks.points.point_trials import candidates, checked, tried
from verify_rates.checks._attacks.points.record import Front
from verify_rates.checks._base.arithmetic import names_in
from verify_rates.checks._base.records import Values
from verify_rates.checks._base.verdicts import Check, Verdict, outcome

MAX_MOVES = 8  # how often a condition is tightened before it is given up
POINTS_BEHIND, LEAST_POINTS_BEHIND = 80, 20  # points that test a condition; the least if time runs out
SMALL_COUNTS = 8  # so many of the first whole numbers are tried in place of a larger one
OF_THE_INSTANCE = ("seed", "radius", "frequency", "slope", "shift")  # no claim has a condition on these


class _Condition(NamedTuple):
    """The condition ``name >= limit`` (sign 1) or ``name <= limit`` (sign -1)."""

    name: str
    sign: int
    limit: float

    def allows(self, value: float) -> bool:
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
        """Return whether the quick check refutes the claim at this point.  Once time is up, it never does."""
        if self.late or not self.arena.domain.has(point):
            return False
        return outcome(checked(self.arena.scout, point)) is Verdict.REFUTED

    def shrunk(self, point: Values, check: Check) -> tuple[Values, Check]:
        """Return a counterexample with small counts and round fractions, and its full check.

        If the full check does not confirm it, the given point and check come back.
        """
        ranges = self.arena.domain.ranges
        counts_first = sorted(ranges, key=lambda name: not ranges[name].whole)
        small = point
        for name in 2 * counts_first:  # one parameter may make room for another
            small = self._simplify_parameter(small, name)
        better = check if small == point else checked(self.arena.confirm, small)
        return (small, better) if outcome(better) is Verdict.REFUTED else (point, check)

    def _simplify_parameter(self, point: Values, name: str) -> Values:
        """Give one parameter the simplest value at which the claim stays false."""
        domain = self.arena.domain
        for value in _simpler_values(domain.ranges[name], point[name]):
            moved = domain.tied({**point, name: value})
            if moved[name] == point[name] or self.false(moved):
                return moved
        return point

    def border(self, point: Values) -> str:
        """Suggest a condition on one parameter under which no violation was found.  Return a sentence, or nothing."""
        ranges = self.arena.domain.ranges
        names = [name for name in ranges if not ranges[name].choices and name not in OF_THE_INSTANCE]
        conditions = filter(None, (self._bisect_to_condition(point, name, sign) for name in names for sign in (-1, 1)))
        for condition in sorted(conditions, key=self._mildness, reverse=True):
            if sentence := self._test_and_tighten(condition):
                return sentence
        return ""

    def _mildness(self, condition: _Condition) -> tuple[int, int, _Condition]:
        """Rank a condition by how many of the author's points it allows, and then by how much of the range."""
        domain = self.arena.domain
        listed = sum(condition.allows(point[condition.name]) for point in domain.own)
        of_range = sum(condition.allows(domain.ranges[condition.name].at(k / 50)) for k in range(50))
        return listed, of_range, condition

    def _bisect_to_condition(self, point: Values, name: str, sign: int) -> _Condition | None:
        """Find where the violation ends as one parameter grows (sign 1) or falls; None if it does not end."""
        allowed = self.arena.domain.ranges[name]
        end = self.arena.domain.edge(point, name, up=sign > 0)
        if end == point or self.false(end):
            return None

        def holds_at(value: float) -> bool:
            return not self.false({**point, name: value})

        limit = last(holds_at, end[name], point[name], allowed.whole, digits=3)
        if 0 < limit < allowed.low:  # in the gap between 0 and the range
            limit = 0.0 if sign < 0 else allowed.low
        return _Condition(name, sign, limit)

    def _test_and_tighten(self, condition: _Condition) -> str:
        """Tighten a condition until a second search finds no violation under it.  Return a sentence, or nothing."""
        domain = self.arena.domain
        suspects: list[Values] = []
        for _ in range(MAX_MOVES):
            if condition.name in ("H", "tau") and condition.sign > 0 and 2 * condition.limit > self.steps:
                break  # the bound may hold only because few messages arrive
            progress = Front("", "")
            violation = self._find_violation_under(condition, suspects, progress)
            if violation is None:
                enough = LEAST_POINTS_BEHIND if self.late else 1
                return self._describe(condition, progress) if progress.points >= enough else ""
            moved = self._bisect_to_condition(violation, condition.name, condition.sign)
            if moved is None:
                break
            condition = moved
            on_border = {**violation, condition.name: condition.limit}
            suspects = [on_border] if domain.has(on_border) else []
        return ""

    def _find_violation_under(self, condition: _Condition, suspects: list[Values], progress: Front) -> Values | None:
        """Search the points that meet the condition, beginning with the suspects.  Return the first counterexample."""
        restricted = replace(self.arena.domain, limits={condition.name: condition.ends})
        points = itertools.chain(suspects, candidates(restricted, progress, self.seed))
        for point in itertools.islice(points, POINTS_BEHIND):
            if self.late:
                break
            if tried(self.arena, progress, point):
                return point
        return None

    def _describe(self, condition: _Condition, progress: Front) -> str:
        domain = self.arena.domain
        name = condition.name
        text = f"{name} {'>=' if condition.sign > 0 else '<='} {domain.ranges[name].text(condition.limit)}"
        step_size = domain.claim.lets.get("gamma", "0")
        if name in names_in(step_size):
            text += f" (gamma = {step_size})"
        sentence = f"with {text} it holds at all {progress.points} points of a second search"
        if name != "N" and self.steps < math.inf:
            sentence += f" (N <= {self.steps:g})"
        return sentence + (f", largest measured/bound {progress.ratio:.4g}" if progress.ratio else "")


def _simpler_values(allowed: Range, value: float) -> list[float]:
    """Return values to try in place of this one, the simplest first."""
    if allowed.choices:
        return allowed.marks
    if allowed.whole:
        return sorted({*range(int(allowed.low), int(allowed.low) + SMALL_COUNTS), *allowed.marks, value})
    usual = [special for special in allowed.special if special <= allowed.high]
    if value > allowed.high:
        usual.append(allowed.high)
    rounded = [float(f"{value:.{digits}g}") for digits in (1, 2, 3)]
    return [option for option in (*usual, *rounded) if allowed.read(option)]
