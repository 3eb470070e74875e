"""Exact rational functions of variables that range over (0, 1], and a test of their sign.

A method's step runs on these functions unchanged, in place of numbers.  That gives its update for all parameters.

A polynomial of degree n is ``sum_k b_k C(n, k) u^k (1 - u)^(n - k)``.  If its Bernstein coefficients b_k have one sign,
it has that sign in (0, 1).  For example, ``1 - u + u^2`` has the coefficients 1, 1/2 and 1, so it is positive.
``sign`` applies this test, and decides all comparisons.

The arithmetic is that of FLINT: ``fmpq`` is its fraction, and ``fmpq_mpoly`` its polynomial in several variables.
"""

import itertools
import math
import operator
from collections.abc import Callable, Iterable, Mapping, Sequence
from fractions import Fraction
from functools import lru_cache, reduce
from typing import NoReturn

import sympy as sp
from flint import fmpq, fmpq_mpoly, fmpq_mpoly_ctx
from flint.utils.flint_exceptions import DomainError

from verify_rates.errors import Unsupported
from verify_rates.theory._symbolic.vectors.rationals import _InParameters, literal

MAX_ELEVATION = 3  # the sign test raises the degree by up to this much, which brings the b_k nearer to the values
Exponents = tuple[int, ...]  # a monomial: (2, -1) is u^2/v
Laurent = dict[Exponents, fmpq]  # a polynomial in the variables and their inverses
type Scalar = RationalFunction | Fraction
# It maps the operands a/b and c/d to the numerator and the denominator of the result.
_Operation = Callable[[fmpq_mpoly, fmpq_mpoly, fmpq_mpoly, fmpq_mpoly], tuple[fmpq_mpoly, fmpq_mpoly]]


class RationalFunction(_InParameters):
    """The quotient ``top/bottom`` of two polynomials, in lowest terms.  A constant result comes out as a Fraction.

    Equality is that of functions.  ``a < b`` must have one answer in the whole box, or it raises Unsupported.

    >>> t, delta = variables(2)
    >>> t * delta / t == delta, (1 - t**2) / (1 + t) + t, t * delta < 1
    (True, Fraction(1, 1), True)
    """

    __slots__ = ("bottom", "top")

    def __init__(self, top: fmpq_mpoly, bottom: fmpq_mpoly) -> None:
        self.top = top
        self.bottom = bottom

    def _combine(self, other: object, operation: _Operation) -> Scalar:
        if isinstance(other, RationalFunction):
            return _in_lowest_terms(*operation(self.top, self.bottom, other.top, other.bottom))
        if isinstance(other, float):
            other = Fraction(literal(other))
        if not isinstance(other, (int, Fraction)):
            return NotImplemented
        constant = self.top.context().constant
        top, bottom = constant(other.numerator), constant(other.denominator)
        return _in_lowest_terms(*operation(self.top, self.bottom, top, bottom))

    def __add__(self, other: object) -> Scalar:
        return self._combine(other, lambda a, b, c, d: (a * d + b * c, b * d))

    def __sub__(self, other: object) -> Scalar:
        return self._combine(other, lambda a, b, c, d: (a * d - b * c, b * d))

    def __rsub__(self, other: object) -> Scalar:
        return self._combine(other, lambda a, b, c, d: (b * c - a * d, b * d))

    def __mul__(self, other: object) -> Scalar:
        return self._combine(other, lambda a, b, c, d: (a * c, b * d))

    def __truediv__(self, other: object) -> Scalar:
        return self._combine(other, lambda a, b, c, d: (a * d, b * c))

    def __rtruediv__(self, other: object) -> Scalar:
        return self._combine(other, lambda a, b, c, d: (b * c, a * d))

    __radd__ = __add__
    __rmul__ = __mul__

    def __neg__(self) -> RationalFunction:
        return RationalFunction(-self.top, self.bottom)

    def __abs__(self) -> RationalFunction:
        return self if self > 0 else -self

    def __pow__(self, power: Scalar | float) -> Scalar:
        if isinstance(power, RationalFunction) or power != int(power):
            self._refuse()
        k = int(power)
        if k < 0:
            return _in_lowest_terms(self.bottom**-k, self.top**-k)
        return _in_lowest_terms(self.top**k, self.bottom**k)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, RationalFunction) and self.top == other.top and self.bottom == other.bottom

    def __hash__(self) -> int:
        return hash(self.as_integer_ratio())

    def as_integer_ratio(self) -> tuple[str, str]:
        """Return a pair that is equal for equal functions.  Symbolic vectors call this to make their keys."""
        return str(self.top), str(self.bottom)

    def _compare(self, other: Scalar | float) -> int:
        difference = sign(self - other)
        if difference is None:
            raise Unsupported("a rate for all parameters, if the step compares one with a number inside its range")
        return difference

    def __lt__(self, other: Scalar | float) -> bool:
        return self._compare(other) < 0

    def __le__(self, other: Scalar | float) -> bool:
        return self._compare(other) <= 0

    def __gt__(self, other: Scalar | float) -> bool:
        return self._compare(other) > 0

    def __ge__(self, other: Scalar | float) -> bool:
        return self._compare(other) >= 0

    def _refuse(self, *_: object) -> NoReturn:
        raise Unsupported("a rate for all parameters, if the step is no rational function of them")

    __float__ = __int__ = __index__ = __round__ = __floor__ = __ceil__ = __trunc__ = __rpow__ = _refuse
    __floordiv__ = __rfloordiv__ = __mod__ = __rmod__ = __divmod__ = __rdivmod__ = _refuse

    def __repr__(self) -> str:
        return f"({self.top})/({self.bottom})"


def _polynomial_ring(count: int) -> fmpq_mpoly_ctx:
    return fmpq_mpoly_ctx.get(("u", count), "lex")


def variables(count: int) -> list[RationalFunction]:
    """Return the coordinates of the box (0, 1]^count."""
    ring = _polynomial_ring(count)
    return [RationalFunction(variable, ring.constant(1)) for variable in ring.gens()]


def to_fraction(number: fmpq) -> Fraction:
    """Convert FLINT's fraction to Python's."""
    return Fraction(int(number.p), int(number.q))


def to_fmpq(number: Fraction | int) -> fmpq:
    """Convert Python's fraction to FLINT's."""
    return fmpq(number.numerator, number.denominator)


def _in_lowest_terms(top: fmpq_mpoly, bottom: fmpq_mpoly) -> Scalar:
    """Return top/bottom with a monic denominator, so that equal functions are stored alike."""
    if bottom.is_zero():
        raise ZeroDivisionError
    if not bottom.is_one():
        common = top.gcd(bottom) * bottom.leading_coefficient()
        top, bottom = top / common, bottom / common
    if top.is_constant() and bottom.is_constant():
        return Fraction(0) if top.is_zero() else to_fraction(top.leading_coefficient())
    return RationalFunction(top, bottom)


def terms_of(polynomial: fmpq_mpoly) -> Laurent:
    """Return the coefficients of a polynomial, by their exponents."""
    return {tuple(map(int, exponents)): c for exponents, c in polynomial.terms()}


def to_laurent(value: Scalar, count: int) -> Laurent:
    """Return the terms of a function of ``count`` variables.  Its denominator must be a monomial."""
    if not isinstance(value, RationalFunction):
        return {(0,) * count: to_fmpq(value)} if value else {}
    (denominator,) = terms_of(value.bottom)
    return {tuple(map(operator.sub, exponents, denominator)): c for exponents, c in terms_of(value.top).items()}


def from_laurent(terms: Mapping[Exponents, fmpq]) -> Scalar:
    """Return the function with these terms."""
    if not terms:
        return Fraction(0)
    denominator = tuple(max(0, -min(powers)) for powers in zip(*terms, strict=True))
    ring = _polynomial_ring(len(denominator))
    top = ring.from_dict({tuple(map(operator.add, exponents, denominator)): c for exponents, c in terms.items()})
    return _in_lowest_terms(top, ring.from_dict({denominator: fmpq(1)}))


def _monomial_factor(polynomial: fmpq_mpoly) -> Exponents:
    """Return the highest monomial that divides every term."""
    return tuple(map(min, zip(*terms_of(polynomial), strict=True)))


def _without_monomial_factor(polynomial: fmpq_mpoly) -> Scalar:
    return _in_lowest_terms(polynomial, polynomial.context().from_dict({_monomial_factor(polynomial): fmpq(1)}))


def order_of(value: Scalar, count: int) -> Exponents:
    """Return the order at 0 in each of ``count`` variables: 2 for ``u^2 + u^3``, and -1 for ``1 + 1/u``."""
    if not isinstance(value, RationalFunction):
        return (0,) * count
    return tuple(map(operator.sub, _monomial_factor(value.top), _monomial_factor(value.bottom)))


def monomial(exponents: Exponents) -> Scalar:
    """Return the monomial with these exponents and the coefficient 1."""
    return from_laurent({exponents: fmpq(1)})


def common_denominator(values: Iterable[Scalar]) -> Scalar:
    """Return the least polynomial that turns all values into Laurent polynomials, when they are multiplied by it.

    It is positive inside the box, so an inequality may be multiplied by it.
    """
    bottoms = [value.bottom for value in values if isinstance(value, RationalFunction) and len(value.bottom) > 1]
    if not bottoms:
        return Fraction(1)
    least_multiple = reduce(lambda a, b: a * b / a.gcd(b), bottoms)
    common = _without_monomial_factor(least_multiple)
    if sign(common) is None:
        raise Unsupported("a rate for all parameters, if the step divides by a term that may vanish in their range")
    middle = [Fraction(1, 2)] * least_multiple.context().nvars()
    return common / value_at(common, middle)  # it has one sign, so this makes it positive


def vanishing_factor(values: Iterable[Scalar]) -> Scalar:
    """Return the common factor of the numerators if it is 0 where all variables are 1, and else 1.

    For ``beta`` and ``gamma beta`` with beta = 1 - u, that is a multiple of 1 - u.  Monomials are left out of it.
    """
    values = list(values)
    tops = [value.top for value in values if isinstance(value, RationalFunction)]
    if not tops or len(tops) < len(values):
        return Fraction(1)
    divisor = reduce(lambda a, b: a.gcd(b), tops)
    value_at_one = sum(divisor.coeffs())
    return Fraction(1) if value_at_one else _without_monomial_factor(divisor)


def value_at(value: Scalar, point: Sequence[Fraction]) -> Fraction:
    """Evaluate a function at a point of the box."""
    if not isinstance(value, RationalFunction):
        return value
    coordinates = list(map(to_fmpq, point))
    return to_fraction(value.top(*coordinates) / value.bottom(*coordinates))


def multi_indices(degrees: Sequence[int]) -> Iterable[Exponents]:
    """List all tuples from (0, ..., 0) to ``degrees``.  They number the monomials, and the Bernstein coefficients."""
    return itertools.product(*(range(degree + 1) for degree in degrees))


@lru_cache(maxsize=2**16)
def bernstein_weight(exponents: Exponents, degrees: Exponents, index: Exponents) -> fmpq:
    """Return a Bernstein coefficient of a monomial.  For u^e in the degree n, coefficient k is C(k, e)/C(n, e)."""
    return fmpq(math.prod(map(math.comb, index, exponents)), math.prod(map(math.comb, degrees, exponents)))


def _bernstein_coefficient(terms: Laurent, degrees: Exponents, index: Exponents) -> fmpq:
    return sum((c * bernstein_weight(exponents, degrees, index) for exponents, c in terms.items()), fmpq(0))


def bernstein_matrix(degree: int) -> list[list[fmpq]]:
    """Return the matrix that maps the coefficients of 1, u, u^2, ... to the Bernstein coefficients."""

    def row(k: int) -> list[fmpq]:
        return [bernstein_weight((power,), (degree,), (k,)) for power in range(degree + 1)]

    return list(map(row, range(degree + 1)))


def _polynomial_sign(polynomial: fmpq_mpoly) -> int | None:
    terms = terms_of(polynomial)
    for elevation in range(MAX_ELEVATION + 1):
        degrees = tuple(int(degree) + elevation if degree else 0 for degree in polynomial.degrees())
        coefficients = [_bernstein_coefficient(terms, degrees, index) for index in multi_indices(degrees)]
        if min(coefficients) >= 0:
            return 1
        if max(coefficients) <= 0:
            return -1
    return None


def sign(value: Scalar) -> int | None:
    """Return the sign inside the box, or None if the Bernstein coefficients do not show one.

    The function may still be 0 on the boundary, as 1 - u is.
    """
    if not isinstance(value, RationalFunction):
        return (value > 0) - (value < 0)
    top_sign, bottom_sign = _polynomial_sign(value.top), _polynomial_sign(value.bottom)
    return top_sign * bottom_sign if top_sign and bottom_sign else None


def _square_root(value: Scalar) -> Scalar:
    try:
        if not isinstance(value, RationalFunction):
            return to_fraction(to_fmpq(value).sqrt())
        root = _in_lowest_terms(value.top.sqrt(), value.bottom.sqrt())
        return root if root > 0 else -root
    except DomainError:
        raise Unsupported("a rate for all parameters with a square root that is no parameter of its own") from None


def scalar_of(expression: sp.Expr | Fraction | int, values: Mapping[str, Scalar]) -> Scalar:
    """Evaluate a SymPy expression, where each symbol has the value of its name."""
    if isinstance(expression, (int, Fraction)):
        return Fraction(expression)
    if expression.is_Rational:
        return Fraction(int(expression.p), int(expression.q))
    if expression.is_Symbol and expression.name in values:
        return values[expression.name]
    if expression.is_Add or expression.is_Mul:
        parts = (scalar_of(part, values) for part in expression.args)
        return reduce(operator.add if expression.is_Add else operator.mul, parts)
    if expression.is_Pow and expression.exp.is_Rational and expression.exp.q <= 2:
        base = scalar_of(expression.base, values)
        return (base if expression.exp.q == 1 else _square_root(base)) ** int(expression.exp.p)
    raise Unsupported(f"a rate for all parameters with {expression}, which is no rational function of them")


def expression_of(value: Scalar, values: Sequence[sp.Expr]) -> sp.Expr:
    """Convert a function to SymPy, with these expressions for its variables."""
    if not isinstance(value, RationalFunction):
        return sp.Rational(value.numerator, value.denominator)

    def convert(polynomial: fmpq_mpoly) -> sp.Expr:
        terms = terms_of(polynomial).items()
        return sp.Add(*(sp.Mul(sp.Rational(int(c.p), int(c.q)), *map(pow, values, e)) for e, c in terms))

    return convert(value.top) / convert(value.bottom)
