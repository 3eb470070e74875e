"""Rational functions of variables that range over (0, 1].  The program of a rate takes them in place of fractions.

A polynomial of degree n is ``sum_k b_k C(n, k) u^k (1 - u)^(n - k)``.  If its Bernstein coefficients b_k have one sign,
it has that sign in (0, 1).  For example, ``1 - u + u^2`` has the coefficients 1, 1/2 and 1, so it is positive.

``variables`` makes the variables, and arithmetic on them gives a ``Sym``.  So a method's step runs on them unchanged.
``scalar_of`` and ``expression_of`` convert from and to SymPy.  ``sign`` applies the test above, and decides
comparisons.  ``order_of`` gives the exponents of the monomial that can be factored out: 2 for ``u^2 + u^3``, and -1 for
``1 + 1/u``.
"""

from __future__ import annotations

import itertools
import math
import operator
from collections.abc import Callable, Iterable, Mapping, Sequence
from fractions import Fraction
from functools import lru_cache, reduce
from typing import NoReturn, TypeAlias

import sympy as sp
from flint import fmpq, fmpq_mpoly, fmpq_mpoly_ctx
from flint.utils.flint_exceptions import DomainError

from verify_rates.errors import Unsupported
from verify_rates.theory._symbolic.vectors.rationals import _InParameters, literal

MAX_ELEVATION = 3  # of the degrees, before a sign counts as unknown
Exponents = tuple[int, ...]
Laurent = dict[Exponents, fmpq]  # a polynomial in the variables and their inverses
Scalar: TypeAlias = "Sym | Fraction"
_Operation = Callable[[fmpq_mpoly, fmpq_mpoly, fmpq_mpoly, fmpq_mpoly], tuple[fmpq_mpoly, fmpq_mpoly]]


class Sym(_InParameters):
    """A quotient of polynomials in lowest terms that is not constant.  Constants come out as fractions.

    Equality is that of functions.  An order holds inside the box, and is refused where it may change there.

    >>> t, delta = variables(2)
    >>> t * delta / t == delta, (1 - t**2) / (1 + t) + t, t * delta < 1
    (True, Fraction(1, 1), True)
    """

    __slots__ = ("bottom", "top")

    def __init__(self, top: fmpq_mpoly, bottom: fmpq_mpoly) -> None:
        self.top = top
        self.bottom = bottom

    def _with(self, other: object, operation: _Operation) -> Scalar:
        if isinstance(other, Sym):
            return quotient(*operation(self.top, self.bottom, other.top, other.bottom))
        if isinstance(other, float):
            other = Fraction(literal(other))
        if not isinstance(other, (int, Fraction)):
            return NotImplemented
        constant = self.top.context().constant
        return quotient(*operation(self.top, self.bottom, constant(other.numerator), constant(other.denominator)))

    def __add__(self, other: object) -> Scalar:
        return self._with(other, lambda a, b, c, d: (a * d + b * c, b * d))

    def __sub__(self, other: object) -> Scalar:
        return self._with(other, lambda a, b, c, d: (a * d - b * c, b * d))

    def __rsub__(self, other: object) -> Scalar:
        return self._with(other, lambda a, b, c, d: (b * c - a * d, b * d))

    def __mul__(self, other: object) -> Scalar:
        return self._with(other, lambda a, b, c, d: (a * c, b * d))

    def __truediv__(self, other: object) -> Scalar:
        return self._with(other, lambda a, b, c, d: (a * d, b * c))

    def __rtruediv__(self, other: object) -> Scalar:
        return self._with(other, lambda a, b, c, d: (b * c, a * d))

    __radd__ = __add__
    __rmul__ = __mul__

    def __neg__(self) -> Sym:
        return Sym(-self.top, self.bottom)

    def __abs__(self) -> Sym:
        return self if self > 0 else -self

    def __pow__(self, power: Scalar | float) -> Scalar:
        if isinstance(power, Sym) or power != int(power):
            self._refuse()
        k = int(power)
        return quotient(self.top**k, self.bottom**k) if k >= 0 else quotient(self.bottom**-k, self.top**-k)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Sym) and self.top == other.top and self.bottom == other.bottom

    def __hash__(self) -> int:
        return hash(self.as_integer_ratio())

    def as_integer_ratio(self) -> tuple[str, str]:
        """Equal for equal functions.  Vectors make their keys of it."""
        return str(self.top), str(self.bottom)

    def _order(self, other: Scalar | float) -> int:
        order = sign(self - other)
        if order is None:
            raise Unsupported("a rate for all parameters, if the step compares one with a number inside its range")
        return order

    def __lt__(self, other: Scalar | float) -> bool:
        return self._order(other) < 0

    def __le__(self, other: Scalar | float) -> bool:
        return self._order(other) <= 0

    def __gt__(self, other: Scalar | float) -> bool:
        return self._order(other) > 0

    def __ge__(self, other: Scalar | float) -> bool:
        return self._order(other) >= 0

    def _refuse(self, *_: object) -> NoReturn:
        raise Unsupported("a rate for all parameters, if the step is no rational function of them")

    __float__ = __int__ = __index__ = __round__ = __floor__ = __ceil__ = __trunc__ = __rpow__ = _refuse
    __floordiv__ = __rfloordiv__ = __mod__ = __rmod__ = __divmod__ = __rdivmod__ = _refuse

    def __repr__(self) -> str:
        return f"({self.top})/({self.bottom})"


def _context(count: int) -> fmpq_mpoly_ctx:
    return fmpq_mpoly_ctx.get(("u", count), "lex")


def variables(count: int) -> list[Sym]:
    """Those of a box."""
    context = _context(count)
    return [Sym(variable, context.constant(1)) for variable in context.gens()]


def fraction(number: fmpq) -> Fraction:
    """FLINT's rational as Python's."""
    return Fraction(int(number.p), int(number.q))


def rational(number: Fraction | int) -> fmpq:
    """Python's rational as FLINT's."""
    return fmpq(number.numerator, number.denominator)


def quotient(top: fmpq_mpoly, bottom: fmpq_mpoly) -> Scalar:
    """In lowest terms."""
    if bottom.is_zero():
        raise ZeroDivisionError
    if not bottom.is_one():
        common = top.gcd(bottom) * bottom.leading_coefficient()
        top, bottom = top / common, bottom / common
    if top.is_constant() and bottom.is_constant():
        return Fraction(0) if top.is_zero() else fraction(top.leading_coefficient())
    return Sym(top, bottom)


def terms_of(polynomial: fmpq_mpoly) -> Laurent:
    """Its coefficients by their exponents."""
    return {tuple(map(int, exponents)): c for exponents, c in polynomial.terms()}


def laurent(value: Scalar, count: int) -> Laurent:
    """The terms of a function whose denominator is a monomial."""
    if not isinstance(value, Sym):
        return {(0,) * count: rational(value)} if value else {}
    (shift,) = terms_of(value.bottom)
    return {tuple(map(operator.sub, exponents, shift)): c for exponents, c in terms_of(value.top).items()}


def from_laurent(terms: Mapping[Exponents, fmpq]) -> Scalar:
    """The function with these terms."""
    if not terms:
        return Fraction(0)
    shift = tuple(max(0, -min(column)) for column in zip(*terms, strict=True))
    context = _context(len(shift))
    top = context.from_dict({tuple(map(operator.add, exponents, shift)): c for exponents, c in terms.items()})
    return quotient(top, context.from_dict({shift: fmpq(1)}))


def _lowest(polynomial: fmpq_mpoly) -> Exponents:
    return tuple(map(min, zip(*terms_of(polynomial), strict=True)))


def order_of(value: Scalar, count: int) -> Exponents:
    """The monomial that divides the numerator, over that of the denominator."""
    if not isinstance(value, Sym):
        return (0,) * count
    return tuple(map(operator.sub, _lowest(value.top), _lowest(value.bottom)))


def monomial(exponents: Exponents) -> Scalar:
    """With the coefficient 1."""
    return from_laurent({exponents: fmpq(1)})


def common_denominator(values: Iterable[Scalar]) -> Scalar:
    """The least polynomial that leaves only monomials in the denominators.  It is positive inside the box."""
    bottoms = [value.bottom for value in values if isinstance(value, Sym) and len(value.bottom) > 1]
    if not bottoms:
        return Fraction(1)
    multiple = reduce(lambda a, b: a * b / a.gcd(b), bottoms)
    common = quotient(multiple, multiple.context().from_dict({_lowest(multiple): fmpq(1)}))
    if sign(common) is None:
        raise Unsupported("a rate for all parameters, if the step divides by a term that may vanish in their range")
    return common / value_at(common, [Fraction(1, 2)] * multiple.context().nvars())


def fading_factor(values: Iterable[Scalar]) -> Scalar:
    """The common factor of their numerators, without monomials, if it is 0 where all variables are 1.  Otherwise 1."""
    values = list(values)
    tops = [value.top for value in values if isinstance(value, Sym)]
    if not tops or len(tops) < len(values):
        return Fraction(1)
    divisor = reduce(lambda a, b: a.gcd(b), tops)
    common = quotient(divisor, divisor.context().from_dict({_lowest(divisor): fmpq(1)}))
    return Fraction(1) if sum(divisor.coeffs()) else common


def value_at(value: Scalar, point: Sequence[Fraction]) -> Fraction:
    """At a point of the box."""
    if not isinstance(value, Sym):
        return value
    coordinates = list(map(rational, point))
    return fraction(value.top(*coordinates) / value.bottom(*coordinates))


def indices(degrees: Sequence[int]) -> Iterable[Exponents]:
    """Of all Bernstein coefficients of these degrees."""
    return itertools.product(*(range(degree + 1) for degree in degrees))


@lru_cache(maxsize=2**16)
def bernstein_share(exponents: Exponents, degrees: Exponents, index: Exponents) -> fmpq:
    """A Bernstein coefficient of a monomial."""
    return fmpq(math.prod(map(math.comb, index, exponents)), math.prod(map(math.comb, degrees, exponents)))


def bernstein_coefficient(terms: Laurent, degrees: Exponents, index: Exponents) -> fmpq:
    """One of a polynomial."""
    return sum((c * bernstein_share(exponents, degrees, index) for exponents, c in terms.items()), fmpq(0))


def bernstein_shares(degree: int) -> list[list[fmpq]]:
    """In one variable: row k has the share of each power in coefficient k."""

    def row(k: int) -> list[fmpq]:
        return [bernstein_share((power,), (degree,), (k,)) for power in range(degree + 1)]

    return list(map(row, range(degree + 1)))


def _polynomial_sign(polynomial: fmpq_mpoly) -> int | None:
    terms = terms_of(polynomial)
    for elevation in range(MAX_ELEVATION + 1):
        degrees = tuple(int(degree) and int(degree) + elevation for degree in polynomial.degrees())
        coefficients = [bernstein_coefficient(terms, degrees, index) for index in indices(degrees)]
        if min(coefficients) >= 0:
            return 1
        if max(coefficients) <= 0:
            return -1
    return None


def sign(value: Scalar) -> int | None:
    """The sign inside the box, by Bernstein coefficients; None if they do not show one.  On a face it may be 0."""
    if not isinstance(value, Sym):
        return (value > 0) - (value < 0)
    of_top, of_bottom = _polynomial_sign(value.top), _polynomial_sign(value.bottom)
    return of_top * of_bottom if of_top and of_bottom else None


def _root(value: Scalar) -> Scalar:
    try:
        if not isinstance(value, Sym):
            return fraction(rational(value).sqrt())
        root = quotient(value.top.sqrt(), value.bottom.sqrt())
        return root if root > 0 else -root
    except DomainError:
        raise Unsupported("a rate for all parameters with a square root that is no parameter of its own") from None


def scalar_of(expression: sp.Expr | Fraction | int, values: Mapping[str, Scalar]) -> Scalar:
    """An expression whose symbols have these values, by their names."""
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
        return (base if expression.exp.q == 1 else _root(base)) ** int(expression.exp.p)
    raise Unsupported(f"a rate for all parameters with {expression}, which is no rational function of them")


def expression_of(value: Scalar, values: Sequence[sp.Expr]) -> sp.Expr:
    """The function in SymPy, where its variables have these values."""
    if not isinstance(value, Sym):
        return sp.Rational(value.numerator, value.denominator)

    def written(polynomial: fmpq_mpoly) -> sp.Expr:
        terms = terms_of(polynomial).items()
        return sp.Add(*(sp.Mul(sp.Rational(int(c.p), int(c.q)), *map(pow, values, e)) for e, c in terms))

    return written(value.top) / written(value.bottom)
