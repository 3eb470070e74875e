"""Signs of a claim's formulas on the ranges of its parameters.  Each answer is proved in fractions, or is "unknown".

Each parameter is written as a function of a variable between 0 and 1, so a rational formula becomes a quotient of
polynomials on a box.  ``Signs.of`` shows its sign there, if need be factor by factor.  A pick is a Max or a Min.

``polynomial_conditions`` derives polynomial inequalities from a claim's conditions; so ``gamma <= Min(a, b)`` gives ``a
- gamma >= 0`` and ``b - gamma >= 0``.  ``keep_below`` shows that these exclude every step size above a limit.
"""

import itertools
import math
import operator
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from functools import reduce
from typing import NamedTuple

import sympy as sp

from verify_rates.proofs_check._checker.algebra.scalars import Box, Ends, Scalar, is_shown
from verify_rates.proofs_check.checker import Refused
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, Parameter, symbol

GAMMA = symbol(STEP_SIZE)
PICKS = (sp.Max, sp.Min)
MAX_HALVINGS = 8  # of a box, while a violated condition is sought
MAX_TERMS = 5000  # of a formula that is multiplied out
MAX_POWER = 64

Interval = tuple[Fraction, Fraction]
WHOLE = (Fraction(0), Fraction(1))


class Condition(NamedTuple):
    """``value >= 0``, or ``value > 0``."""

    value: sp.Expr
    is_strict: bool = False


def value_at(expression: sp.Expr, values: Mapping[str, Scalar]) -> Scalar:
    """Refused unless it is a rational function of these values, whose denominators keep their sign."""
    if expression.is_Rational:
        return Fraction(int(expression.p), int(expression.q))
    if expression.is_Symbol and expression.name in values:
        return values[expression.name]
    if expression.is_Add or expression.is_Mul:
        parts = (value_at(part, values) for part in expression.args)
        return reduce(operator.add if expression.is_Add else operator.mul, parts)
    if expression.is_Pow and expression.exp.is_Integer and abs(expression.exp) <= MAX_POWER:
        base = value_at(expression.base, values)
        if base or expression.exp > 0:
            return reduce(operator.mul, [base if expression.exp > 0 else 1 / base] * abs(int(expression.exp)))
    raise Refused(f"{expression} is no rational function of the parameters")


def _terms(expression: sp.Expr) -> int:
    """At least as many as its numerator or its denominator can have."""
    if expression.is_Pow and expression.exp.is_Rational:
        return math.comb(
            _terms(expression.base) + min(abs(expression.exp.p), MAX_TERMS) - 1, _terms(expression.base) - 1
        )
    sizes = map(_terms, expression.args)
    return min(MAX_TERMS + 1, math.prod(sizes) if expression.is_Mul else max(1, sum(sizes)))


def is_small(expression: sp.Expr) -> bool:
    """Whether it is quickly multiplied out."""
    powers = (power.exp for power in expression.atoms(sp.Pow) if power.exp.is_Rational)
    return all(abs(power) <= MAX_POWER for power in powers) and _terms(expression) <= MAX_TERMS


def is_rational(expression: sp.Expr) -> bool:
    """Whether it is a quotient of polynomials with rational coefficients."""
    return not any(map(_is_irrational, sp.preorder_traversal(expression)))


class Signs:
    """On the ranges of the parameters, with any positive step size or with one up to ``limit``.

    ``positive`` are polynomials that the claim's conditions keep above 0.
    """

    def __init__(
        self, parameters: Sequence[Parameter], positive: Sequence[sp.Expr] = (), limit: sp.Expr | None = None
    ) -> None:
        self.parameters = parameters
        share, divisor, *variables = Box([Ends(False, True)] * (2 + len(parameters))).variables
        self.values: dict[str, Scalar] = {one.name: one.value(u) for one, u in zip(parameters, variables, strict=True)}
        self.values[STEP_SIZE] = share / divisor if limit is None else share * value_at(limit, self.values)
        self.positive: dict[sp.Expr, int] = {}  # factors of unknown sign on the box, and their sign in the claim
        for polynomial in positive:
            self.assume(polynomial)

    def assume(self, polynomial: sp.Expr) -> None:
        """It is positive.  That gives the sign of one factor, if those of the others are known."""
        number, factors = sp.factor_list(polynomial)
        signs = {factor: self._of_polynomial(factor) for factor, power in factors if power % 2}
        unknown = [factor for factor, sign in signs.items() if sign is None]
        if len(unknown) == 1:
            self.positive[unknown[0]] = int(sp.sign(number)) * math.prod(filter(None, signs.values()))

    def _of_polynomial(self, polynomial: sp.Expr) -> int | None:
        with suppress(Refused):
            value = value_at(polynomial, self.values)
            if is_shown(value) or is_shown(-value):
                return bool(value) * (1 if is_shown(value) else -1)
        return self.positive.get(polynomial)

    def of(self, expression: sp.Expr) -> int | None:
        """1 if it is never negative where it has a value, -1 if it is never positive, 0 if it is 0; else None."""
        if expression.is_number:
            return 1 if expression.is_positive else -1 if expression.is_negative else 0 if expression == 0 else None
        if is_rational(expression):
            return self._of_quotient(expression)
        if expression.is_Pow:
            return 1 if is_root(expression) else self._of_power(*expression.args)
        signs = [self.of(part) for part in expression.args]
        if expression.is_Mul:
            return None if None in signs else math.prod(filter(None, signs))
        own = 1 if isinstance(expression, sp.Max) else -1
        if isinstance(expression, PICKS) and own in signs:
            return own
        return signs[0] if (expression.is_Add or isinstance(expression, PICKS)) and len(set(signs)) == 1 else None

    def _of_power(self, base: sp.Expr, exponent: sp.Expr) -> int | None:
        return 1 if exponent.is_even else self.of(base) if exponent.is_odd else None

    def _of_quotient(self, expression: sp.Expr) -> int | None:
        with suppress(Refused):
            value = value_at(expression, self.values)
            if is_shown(value) or is_shown(-value):
                return bool(value) * (1 if is_shown(value) else -1)
        sign = 1
        for polynomial in sp.fraction(sp.cancel(expression)):
            number, factors = sp.factor_list(polynomial)
            sign *= int(sp.sign(number))
            for factor in (factor for factor, power in factors if power % 2):
                if (own := self._of_polynomial(factor)) is None:
                    return None
                sign *= own
        return sign

    def is_nonnegative(self, expression: sp.Expr) -> bool:
        """Whether that is shown."""
        return self.of(expression) in (0, 1)

    def is_positive(self, expression: sp.Expr) -> bool:
        """Whether it has a positive value on the whole of the ranges."""
        try:
            return is_shown(value_at(expression, self.values), strictly=True)
        except Refused:
            return False

    def resolved(self, expression: sp.Expr) -> sp.Expr:
        """With the winner in place of each maximum or minimum that has one."""

        def winner(pick: sp.Expr) -> sp.Expr:
            side = 1 if isinstance(pick, sp.Max) else -1
            for one in pick.args:
                if all(self.is_nonnegative(side * (one - other)) for other in pick.args):
                    return one
            return pick

        expression = expression.replace(sp.Abs, lambda inner: sp.Max(inner, -inner))
        return expression.replace(lambda part: isinstance(part, PICKS), winner)

    def consequences(self, condition: Condition) -> Iterator[Condition]:
        """Conditions on polynomials that follow from it.  What cannot be used is left out, which assumes less."""
        value = self.resolved(condition.value)
        if is_rational(value):
            top, bottom = sp.fraction(sp.cancel(value))
            if sign := self.of(bottom):
                yield condition._replace(value=sign * top)
            return
        outer = min(filter(_is_irrational, sp.preorder_traversal(value)), key=lambda part: bool(part.is_number))
        for one in self._without(outer, value) or self._without(outer, value, power=-1):
            yield from self.consequences(condition._replace(value=one))

    def _without(self, outer: sp.Expr, value: sp.Expr, power: int = 1) -> list[sp.Expr]:
        """Values that are not negative if this one is not, where it is affine in this power of a root or of a pick."""
        slot, atom = sp.Dummy(), outer**power
        top, bottom = sp.fraction(sp.together(value.xreplace({outer: slot**power})))
        sign = self.of(bottom.xreplace({slot: atom}))
        slope = top.diff(slot)
        if not sign or slope.has(slot):
            return []
        rest, slope = sign * top.xreplace({slot: 0}), sign * slope
        side = self.of(slope)
        if is_root(outer) and side == -1:
            return [rest, rest**2 - slope**2 * atom**2]
        if isinstance(atom, PICKS) and side == (-1 if isinstance(atom, sp.Max) else 1):
            return [rest + slope * one for one in atom.args]
        return []


def is_root(part: sp.Expr) -> bool:
    """Whether it is an odd power of a square root."""
    return bool(part.is_Pow and part.exp.is_Rational and part.exp.q == 2)


def _is_irrational(part: sp.Expr) -> bool:
    return not (
        part.is_Rational or part.is_Symbol or part.is_Add or part.is_Mul or (part.is_Pow and part.exp.is_Integer)
    )


def polynomial_conditions(parameters: Sequence[Parameter], conditions: Sequence[Condition]) -> list[Condition]:
    """What follows from the conditions.  A strict one may settle the sign of a denominator in a later one."""
    signs = Signs(parameters)
    polynomials = []
    for condition in conditions:
        for consequence in signs.consequences(condition):
            polynomials.append(consequence)
            if consequence.is_strict:
                signs.assume(consequence.value)
    return polynomials


def keep_below(parameters: Sequence[Parameter], conditions: Sequence[Condition], limit: sp.Expr) -> bool:
    """Whether every step size above the limit violates a condition.  The conditions are on polynomials."""
    names = {one.name for one in sp.Tuple(limit, *(condition.value for condition in conditions)).free_symbols}
    used = [one for one in parameters if one.name in names]

    def is_violated(intervals: list[Interval], halvings: int) -> bool:
        box = Box([Ends(False, False), *[Ends(False, True)] * len(used)])
        share, *variables = box.variables
        points = (low + (high - low) * u for (low, high), u in zip(intervals, variables, strict=True))
        values = {one.name: one.value(u) for one, u in zip(used, points, strict=True)}
        values[STEP_SIZE] = value_at(limit, values) / share
        if any(is_shown(-value_at(value, values), strictly=not is_strict) for value, is_strict in conditions):
            return True
        if not used or halvings == MAX_HALVINGS:
            return False
        k = halvings % len(used)
        low, high = intervals[k]
        halves = itertools.pairwise((low, (low + high) / 2, high))
        return all(is_violated([*intervals[:k], half, *intervals[k + 1 :]], halvings + 1) for half in halves)

    try:
        return Signs(used).is_positive(limit) and is_violated([WHOLE] * len(used), 0)
    except Refused:
        return False
