"""Rational functions on a box whose variables lie between 0 and 1.

They stand in for fractions.  A division is refused unless the divisor keeps one sign on the whole box, so every
function is continuous there.  An order such as ``a < b`` is True or False only if it is so on the whole box, and is
refused otherwise.  ``a == b`` asks whether the two are one function.

For example, take 0 < u <= 1.  Then ``1/u`` is allowed and ``1/(1 - u)`` is not.  ``u*(1 - u) >= 0`` is True, since no
coefficient of it is negative in Bernstein's basis u^2, u (1 - u), (1 - u)^2.  ``u > 1/2`` is refused.
"""

import itertools
import math
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra import polynomials
from verify_rates.proofs_check._checker.algebra.polynomials import MAX_DEGREE, MAX_VARIABLES, Polynomial
from verify_rates.proofs_check.checker import Refused, Symbolic, _need

ELEVATIONS = (0, 1, 2, 4, 8, 16)  # by which the degrees are raised, until a sign shows
ANYWHERE = -1  # in place of an end of a variable that reaches neither
MAX_BITS = 20_000  # of a coefficient
MAX_WORK = 200_000_000  # products of terms on one box

Factor = tuple[tuple[int, int], ...]  # the terms of a polynomial that is positive inside the box
Factors = dict[Factor, int]  # with their powers


class Ends(NamedTuple):
    """Whether a variable may be 0, and whether it may be 1."""

    zero: bool
    one: bool


OPEN = Ends(False, False)


class Box:
    """The variables, and the polynomials that have occurred in denominators."""

    def __init__(self, ends: Sequence[Ends]) -> None:
        _need(len(ends) <= MAX_VARIABLES, f"it has more than {MAX_VARIABLES} variables")
        self.ends = tuple(ends)
        self.count = len(ends)
        units = [polynomials.BASE**k for k in range(self.count)]
        self.variables = [Quotient(self, {unit: 1}, 1, {}, 1) for unit in units]
        self.factors: list[Factor] = [((0, 1), (unit, -1)) for unit in units]
        self.work = 0
        self._positive: set[tuple[Factor, tuple[Ends, ...]]] = set()

    @contextmanager
    def inside(self) -> Iterator[None]:
        """Leave out the faces.  A continuous function that is not negative inside is not negative on them."""
        ends, self.ends = self.ends, (OPEN,) * self.count
        try:
            yield
        finally:
            self.ends = ends

    def shows(self, polynomial: Polynomial, strictly: bool) -> bool:
        """Whether Bernstein's coefficients show that a polynomial is not negative, or that it is positive."""
        lowest = polynomials.lowest_powers(polynomial, self.count)
        if strictly and any(power > 0 and ends.zero for power, ends in zip(lowest, self.ends, strict=True)):
            return False
        table = polynomials.table_of([polynomial], self.count)
        if _at_centre(table) < 0:
            return False
        for degrees, coefficients in polynomials.raised(table, ELEVATIONS):
            if all(c > 0 for (c,) in coefficients.values()):
                return not strictly or self._reach_all_faces(list(coefficients), degrees)
            corners = itertools.product(*({0, n} for n in degrees))
            if any(coefficients.get(corner, [0])[0] < 0 for corner in corners):  # these are values
                break
        return False

    def _reach_all_faces(self, indices: list[polynomials.Powers], degrees: polynomials.Powers) -> bool:
        """Whether at every point of the box one of these polynomials of the basis is positive."""
        at_ends = [[0] * zero + [n] * one or [ANYWHERE] for (zero, one), n in zip(self.ends, degrees, strict=True)]
        return all(
            any(all(end in (ANYWHERE, k) for end, k in zip(corner, index, strict=True)) for index in indices)
            for corner in itertools.product(*at_ends)
        )

    def split(self, polynomial: Polynomial) -> tuple[int, int, Factors]:
        """A divisor as a whole number, a monomial and positive factors."""
        shift = polynomials.monomial(polynomials.lowest_powers(polynomial, self.count))
        whole = math.gcd(*polynomial.values())
        rest = {key - shift: c // whole for key, c in polynomial.items()}
        if _at_centre(polynomials.table_of([rest], self.count)) < 0:
            whole, rest = -whole, {key: -c for key, c in rest.items()}
        factors: Factors = {}
        for factor in self.factors:
            while len(rest) > 1 and (smaller := polynomials.quotient(rest, dict(factor), self.count)):
                rest = smaller
                factors[factor] = factors.get(factor, 0) + 1
        if len(rest) == 1:
            whole *= rest[0]
        else:
            factors[tuple(sorted(rest.items()))] = 1
        for factor in (((shift, 1),), *factors):
            if (factor, self.ends) not in self._positive:
                _need(self.shows(dict(factor), strictly=True), "a denominator is not shown to keep its sign")
                self._positive.add((factor, self.ends))
        self.factors += [factor for factor in factors if factor not in self.factors]
        return whole, shift, factors

    def times(self, first: Polynomial, second: Polynomial) -> Polynomial:
        """A product, which counts as work."""
        self.spend(len(first) * len(second))
        return polynomials.product(first, second)

    def spend(self, work: int) -> None:
        """Refuse before too much is done."""
        self.work += work
        _need(self.work <= MAX_WORK, "its polynomials have too many terms")

    def expanded(self, polynomial: Polynomial, factors: Factors, known: Factors) -> Polynomial:
        """The polynomial times the factors, without those that are known."""
        for factor, power in factors.items():
            for _ in range(power - known.get(factor, 0)):
                polynomial = self.times(polynomial, dict(factor))
        return polynomial

    def degree(self, keys: Sequence[int] | Polynomial) -> int:
        """The largest exponent, without its sign."""
        return max((abs(e) for key in keys for e in polynomials.powers_of(key, self.count)), default=0)

    def lifted(self, value: Scalar | int) -> Quotient:
        """A number as a function."""
        if isinstance(value, Quotient):
            return value
        return Quotient(self, {0: value.numerator} if value else {}, value.denominator, {}, 0)

    def numerators(self, values: Sequence[Scalar]) -> list[Polynomial]:
        """The functions times one positive function that clears their denominators."""
        quotients = list(map(self.lifted, values))
        whole = math.lcm(*(one.whole for one in quotients))
        factors = _least_multiple([one.factors for one in quotients])
        _need(self.degree_of(factors) <= MAX_DEGREE, "its polynomials have too high degrees")
        tops = (polynomials.product({0: whole // one.whole}, one.top) if one.top else {} for one in quotients)
        return [top and self.expanded(top, factors, one.factors) for top, one in zip(tops, quotients, strict=True)]

    def degree_of(self, factors: Factors) -> int:
        """The degree of their product."""
        return sum(power * self.degree(dict(factor)) for factor, power in factors.items())


def _at_centre(table: polynomials.Table) -> int:
    """A positive multiple of a polynomial's value where all variables are 1/2."""
    highest = max(map(sum, table))
    return sum(c << (highest - sum(powers)) for powers, (c,) in table.items())


def _least_multiple(denominators: Sequence[Factors]) -> Factors:
    return {factor: max(other.get(factor, 0) for other in denominators) for one in denominators for factor in one}


class Quotient(Symbolic):
    """``top / (whole * factors)``.  No exponent of ``top`` is further from 0 than ``degree``."""

    __slots__ = ("box", "degree", "factors", "top", "whole")

    def __init__(self, box: Box, top: Polynomial, whole: int, factors: Factors, degree: int) -> None:
        self.box = box
        self.top = top
        self.whole = whole
        self.factors = factors
        self.degree = degree

    def _new(self, top: Polynomial, whole: int, factors: Factors, degree: int) -> Scalar:
        """A function on this box in lowest terms, or a fraction if it is constant."""
        if not top:
            return Fraction(0)
        if degree > MAX_DEGREE or factors:
            degree = self.box.degree(top)
            _need(degree + self.box.degree_of(factors) <= MAX_DEGREE, "its polynomials have too high degrees")
        left: Factors = {}
        for factor, power in factors.items():
            while power and (smaller := polynomials.quotient(top, dict(factor), self.box.count)):
                top, power = smaller, power - 1
            if power:
                left[factor] = power
        if (common := math.gcd(whole, *top.values())) > 1:
            top, whole = {key: c // common for key, c in top.items()}, whole // common
        _need(whole.bit_length() + max(map(abs, top.values())).bit_length() <= MAX_BITS, "its numbers are too long")
        if not left and len(top) == 1 and 0 in top:
            return Fraction(top[0], whole)
        return Quotient(self.box, top, whole, left, degree)

    def __add__(self, value: Scalar | int) -> Scalar:
        if not value:
            return self
        other = self.box.lifted(value)
        first, second, factors = self.top, other.top, self.factors
        if other.factors != factors:
            factors = _least_multiple([self.factors, other.factors])
            first = self.box.expanded(first, factors, self.factors)
            second = self.box.expanded(second, factors, other.factors)
        whole = math.lcm(self.whole, other.whole)
        top = polynomials.weighted_sum(whole // self.whole, first, whole // other.whole, second)
        return self._new(top, whole, factors, max(self.degree, other.degree))

    def __mul__(self, value: Scalar | int) -> Scalar:
        if not isinstance(value, Quotient) and value in (0, 1):
            return self if value else Fraction(0)
        other = self.box.lifted(value)
        factors = self.factors | {one: power + self.factors.get(one, 0) for one, power in other.factors.items()}
        top = self.box.times(self.top, other.top)
        return self._new(top, self.whole * other.whole, factors, self.degree + other.degree)

    def __rtruediv__(self, value: Scalar | int) -> Scalar:
        whole, shift, factors = self.box.split(self.top)
        top = self.box.expanded({-shift: self.whole if whole > 0 else -self.whole}, self.factors, {})
        return self._new(top, abs(whole), factors, self.box.degree(top)) * value

    def __truediv__(self, value: Scalar | int) -> Scalar:
        return self * (Fraction(1) / value)

    def __neg__(self) -> Quotient:
        return Quotient(self.box, {key: -c for key, c in self.top.items()}, self.whole, self.factors, self.degree)

    def __sub__(self, value: Scalar | int) -> Scalar:
        return self + -value

    def __rsub__(self, value: Scalar | int) -> Scalar:
        return -self + value

    __radd__ = __add__
    __rmul__ = __mul__

    def __eq__(self, value: object) -> bool:
        if value is self:
            return True
        if isinstance(value, Quotient):
            return not self - value
        return isinstance(value, (int, Fraction)) and bool(self.factors) and not self - value

    __hash__ = None  # type: ignore[assignment]

    def __ge__(self, value: Scalar | int) -> bool:
        return _decided(self - value, strictly=False)

    def __gt__(self, value: Scalar | int) -> bool:
        return _decided(self - value, strictly=True)

    def __le__(self, value: Scalar | int) -> bool:
        return _decided(value - self, strictly=False)

    def __lt__(self, value: Scalar | int) -> bool:
        return _decided(value - self, strictly=True)


Scalar = Fraction | Quotient


def is_shown(value: Scalar | int, strictly: bool = False) -> bool:
    """Whether a function is shown not to be negative on its box, or to be positive."""
    if isinstance(value, Quotient):
        return value.box.shows(value.top, strictly)
    return value > 0 if strictly else value >= 0


def is_shown_inside(value: Scalar | int) -> bool:
    """Whether a function is shown to be positive on its box without the faces."""
    if not isinstance(value, Quotient):
        return value > 0
    with value.box.inside():
        return is_shown(value, strictly=True)


def _decided(difference: Scalar, strictly: bool) -> bool:
    if is_shown(difference, strictly):
        return True
    if is_shown(-difference, not strictly):
        return False
    raise Refused("a number that must keep its sign is not shown to do so on the whole region")
