"""Test whether one formula is O(another), as when a corollary puts a step size into its theorem's bound.

Each choice in ``over`` moves like a power of one number s.  At an astronomic s, constants no longer matter, and
left/right shows its own power of s.  For example, tau/T against sqrt(tau)/T grows like s^0.5 along tau = s.
All values are intervals, so rounding can leave a direction open, but cannot make left/right grow.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from random import Random

import numpy as np
from flint import arb, ctx

from verify_rates.checks._theorem_functions.execution import intervals
from verify_rates.checks._theorem_functions.execution.adversary import split
from verify_rates.checks._theorem_functions.execution.cases import COUNT
from verify_rates.checks._theorem_functions.execution.digits import clear_caches, replacing
from verify_rates.checks._theorem_functions.execution.functions import Skip
from verify_rates.checks._theorem_functions.execution.intervals import Interval, Undecided, enclose
from verify_rates.checks._theorem_functions.execution.trial import Statement
from verify_rates.checks._theorem_functions.search.findings import FEWEST_CASES, Finding, Growth
from verify_rates.checks._theorem_functions.search.runner import Runner

DIRECTIONS = 600
POWERS = (0, 0, 0, 1, 1, 2, 3, 4, 6, 9, 14)
NEAR, FAR = 12, 100  # the digits of s: to screen a direction, and to read its powers
SQUARINGS = (NEAR, FAR // 2, FAR, 2 * FAR)  # each must gain, since a bounded 2^ceil(log2 T)/T gains now and then
LEAST_GAIN = 1.3  # of left/right when s is squared; the root of a logarithm gains 1.41
LEAST_POWER, MOST_POWER = 0.015, 100  # of s; beyond these the growth is that of a logarithm or an exponential
LEAST_BITS, BITS_PER_DIGIT = 300, 7  # twice the bits of each choice x, so that 1 - 1/x^2 differs from 1
REFINEMENTS = (1, 4, 16)  # multiples of that precision, which are tried in turn
MOST_OPEN = 5  # after so many open directions, more digits are not worth their time


class _FormulaLet:
    """The words of ``let`` that a formula needs, at s = 10^digits.  Any other word raises AttributeError."""

    def __init__(self, statement: Statement, fixed: Mapping[str, float], powers: dict[str, int], digits: float) -> None:
        self._statement, self._fixed, self._powers, self._digits = statement, fixed, powers, digits
        self.values: dict[str, arb] = {}
        self.at_limit: list[str] = []  # the choices that stay next to a lower limit which moves
        self.ratio = enclose(0)

    def real(self, name: str, **limits: Interval) -> Interval:
        low = intervals.maximum([limits[key] for key in ("above", "at_least") if key in limits] or [0])
        high = intervals.minimum(limits.get("below", math.inf), limits.get("at_most", math.inf))
        return self._choose(name, low, high, limits)

    def _choose(self, name: str, low: Interval, high: Interval, limits: Mapping[str, Interval | float]) -> Interval:
        """Return a number from low to high.  Those of the typed ``limits`` that are intervals may move with s."""
        may_move = any(isinstance(limit, Interval) for limit in limits.values())
        odds = enclose(10) ** (self._powers.get(name, 0) * self._digits)
        if may_move and not self._statement.ranges_over(split(name)[0]):
            value = _near_one(low, high)
        elif high < math.inf:
            value = (low + high * odds) / (1 + odds)
        elif odds < 1 and isinstance(limits.get("above"), Interval):  # a denominator may vanish at a strict limit
            value = low + (abs(low) or 1) * odds
            self.at_limit.append(name)
        else:
            value = low + (abs(low) * max(1, odds) or odds)
        self.assume(low <= high)
        if name in self._fixed:
            value = enclose(self._fixed[name])
            self.assume(low <= value <= high)
        self.values[name] = value.high
        return value

    def integer(self, name: str, at_least: Interval | float = 1, at_most: Interval | float = math.inf) -> Interval:
        """Return one whole number that surely lies within the limits."""
        low, high = intervals.ceil(at_least).high, enclose(at_most).low
        high = intervals.floor(at_most).low if high.is_finite() else high
        limits = {"at_least": at_least, "at_most": at_most}
        value = round(self._choose(name, Interval(low, low), Interval(high, high), limits)).high
        if self._powers.get(name, 0) < 0 and not high.is_finite() and isinstance(at_least, Interval):
            value = (low + 1).upper()  # at the limit itself, a vanishing denominator would give no number
            self.at_limit.append(name)
        self.values[name] = value = min(value, high)
        return Interval(value, value)

    def assume(self, condition: bool) -> None:
        if not np.all(condition):
            raise Skip

    def order(self, name: str, left: Interval, right: Interval | list[Interval], *, over: object) -> None:
        total = enclose(sum(right) if isinstance(right, (list, tuple)) else right)
        if name == self._statement.name and total > 0:
            self.ratio = intervals.maximum(self.ratio, left / total)

    def claim(self, name: str, left: Interval, right: Interval | list[Interval]) -> None:
        """Leave explicit bounds to the other searches."""

    equal = claim


def _near_one(low: Interval, high: Interval) -> Interval:
    """Return a number between the limits that follows one only if it must.  It is 2 in [1, T], and 2 T from T on."""
    nearest = intervals.minimum(intervals.maximum(low, 1), high)
    reach = 2 * intervals.maximum(abs(nearest), 1)
    return (intervals.maximum(low, nearest - reach) + intervals.minimum(high, nearest + reach)) / 2


def compare_formulas(runner: Runner, finding: Finding) -> None:
    """Settle an order if its function only computes with integers and reals.  Otherwise leave it as it is."""
    directions = _list_directions([runner.choices[one].range == COUNT for one in finding.parameters])
    cases = left_open = 0
    for powers in directions:
        named = dict(zip(finding.parameters, powers, strict=True))
        for refinement in REFINEMENTS if left_open < MOST_OPEN else REFINEMENTS[:1]:
            evaluate = cache(partial(_evaluate, runner, finding.statement, named, refinement))
            try:
                if all(_gains(evaluate(digits).ratio, evaluate(2 * digits).ratio) for digits in SQUARINGS):
                    finding.growth, finding.is_formula = _describe_growth(evaluate), True
                    return
            except Undecided:
                continue
            except Exception:  # it needs more than formulas; the other searches report a mistake in it
                return
            cases += evaluate(NEAR).ratio.high > 0
            break
        else:
            left_open += 1
    finding.is_formula = cases > min(FEWEST_CASES, len(directions) / 3)
    finding.cases += cases
    finding.open_directions = left_open


def _list_directions(are_counts: Sequence[bool]) -> list[tuple[int, ...]]:
    """Return powers of s, the simplest first.  A count that rests is twice its lower limit, and later next to it."""
    rng = Random(0)
    signs = [(1,) if is_count else (1, -1) for is_count in are_counts]
    draws = [tuple(rng.choice(POWERS) * rng.choice(ways) for ways in signs) for _ in range(DIRECTIONS)]
    axes = [tuple(way * (j == k) for j in range(len(signs))) for k, ways in enumerate(signs) for way in ways]
    inside = sorted({*axes, *draws}, key=lambda powers: (sum(map(abs, powers)), powers))
    at_limits = [tuple(-1 if are_counts[k] and not power else power for k, power in enumerate(one)) for one in inside]
    return list(dict.fromkeys(inside + at_limits))


def _evaluate(
    runner: Runner, statement: Statement, powers: dict[str, int], refinement: int, digits: float
) -> _FormulaLet:
    """The ratio stays 0 if the case breaks an assumption or has no value."""
    let = _FormulaLet(statement, runner.theorem.fixed, powers, digits)
    bits = refinement * int(LEAST_BITS + BITS_PER_DIGIT * digits * sum(map(abs, powers.values())))
    # Far out, unequal numbers come as close as a tie.  So there it takes the highest precision to call one.
    intervals.ALLOWS_TIES.set(digits <= 2 * NEAR or refinement == REFINEMENTS[-1])
    try:
        with ctx.workprec(bits), replacing(runner.namespaces, intervals.list_stand_ins):
            runner.theorem(let)
    except Skip, ZeroDivisionError:
        let.ratio = enclose(0)
    finally:
        clear_caches(runner.namespaces)
    return let


def _gains(near: Interval, far: Interval) -> bool:
    """True if left/right surely grows, and False if not even its upper end does."""
    if near.high == 0 or far.high <= LEAST_GAIN * near.high:
        return False
    if far.low > LEAST_GAIN * near.high:
        return True
    raise Undecided


def _describe_growth(evaluate: Callable[[float], _FormulaLet]) -> Growth:
    """Return the family with its powers, and a few members that doubles can hold."""

    def power_of(gain: arb) -> float:
        return float(abs(gain).log()) / math.log(10) / FAR

    near, far = evaluate(FAR), evaluate(2 * FAR)
    excess = power_of(far.ratio.low / near.ratio.low)
    speed = "logarithmically" if excess < LEAST_POWER else f"like s^{excess:.2g}".removesuffix("^1")
    speed = "faster than any power of s" if excess > MOST_POWER else speed
    powers = {one: power_of(far.values[one] / value) for one, value in near.values.items() if value != 0}
    moves = [f"{one} ~ s^{power:.3g}".removesuffix("^1") for one, power in powers.items() if abs(power) > LEAST_POWER]
    law = f"left/right grows {speed} along {', '.join(moves) or 'a family that comes within 1/s of a limit'}"
    law += "".join(f", with {one} just above its lower limit" for one in far.at_limit)

    stride = min(3, 60 / max(1, *map(abs, powers.values())))
    members = []
    for k in range(1, 5):
        with suppress(Undecided):
            members.append(evaluate(k * stride))
    members = [let for let in members if let.ratio.low > 0] or [near]
    values: list[dict[str, object]] = [{one: float(value) for one, value in let.values.items()} for let in members]
    return Growth(values, [float(min(let.ratio.low, arb(1e100))) for let in members], is_exact=True, law=law)
