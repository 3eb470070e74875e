"""Vectors and scalars of a worst case, with exact coefficients.

A vector is a combination of basis vectors.  Their Gram matrices are the unknowns of the semidefinite program.  A scalar
is affine in function values and in squared norms.  Coefficients are fractions, so we recognise a point that was
computed in two ways.

Other folders take all exact arithmetic from here, also that of numbers and of sparse rows.
"""

import numbers
from collections.abc import Hashable
from fractions import Fraction
from typing import NoReturn

from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._symbolic.vectors.elimination import added, combination, echelon, scaled, transposed
from verify_rates.theory._symbolic.vectors.rationals import (
    ONE,
    ZERO,
    Number,
    Typed,
    Unknown,
    binary_literals,
    exact,
    is_fraction,
    literal,
    typed,
)

__all__ = [
    "DEVIATION",
    "KINDS_MEET",
    "MEAN",
    "ONE",
    "ZERO",
    "Coefficients",
    "Form",
    "Number",
    "Typed",
    "Vec",
    "apart",
    "binary_literals",
    "combination",
    "echelon",
    "exact",
    "inner",
    "is_fraction",
    "literal",
    "sqnorm",
    "transposed",
    "typed",
    "unshared",
]

Coefficients = dict[int, Fraction]
MEAN, DEVIATION = 0, 1  # the two sides of a vector
KINDS_MEET = "a shared value meets a per worker one; use spread(w, v) or mean(w, v) to say what is meant."


def _reciprocal(divisor: object) -> Fraction:
    number = exact(divisor)
    if number == 0:
        raise UsageError("a step or a measure divides by zero here.")
    return 1 / number


class Vec(Unknown):
    """A vector: the coefficients of its mean over the workers and of its deviation.  A shared one has no deviation."""

    __slots__ = ("dev", "mean", "shared")

    def __init__(self, mean: Coefficients | None = None, dev: Coefficients | None = None, shared: bool = True) -> None:
        self.mean = mean or {}
        self.dev = dev or {}
        self.shared = shared

    @property
    def sides(self) -> tuple[Coefficients, Coefficients]:
        """The mean and the deviation."""
        return self.mean, self.dev

    @property
    def is_zero(self) -> bool:
        """Whether it is zero in every instance."""
        return not (self.mean or self.dev)

    @property
    def key(self) -> Hashable:
        """Exact coordinates: equal for equal points, shared or not."""
        return _frozen(self.mean), _frozen(self.dev)

    def _plus(self, other: object, sign: int) -> Vec:
        if not isinstance(other, Vec):
            if isinstance(other, numbers.Number) and other == 0:
                return self  # sum() starts from 0
            raise UsageError(
                f"a vector of the state meets {type(other).__name__}; only vectors can be added to vectors."
            )
        if other.shared is not self.shared:
            raise UsageError(KINDS_MEET)
        return Vec(added(self.mean, other.mean, sign), added(self.dev, other.dev, sign), self.shared)

    def __add__(self, other: object) -> Vec:
        return self._plus(other, 1)

    __radd__ = __add__

    def __sub__(self, other: object) -> Vec:
        return self._plus(other, -1)

    def __rsub__(self, other: object) -> Vec:
        return (-self)._plus(other, 1)

    def __mul__(self, factor: object) -> Vec:
        c = exact(factor)
        return Vec(scaled(self.mean, c), scaled(self.dev, c), self.shared)

    __rmul__ = __mul__

    def __truediv__(self, divisor: object) -> Vec:
        return self * _reciprocal(divisor)

    def __neg__(self) -> Vec:
        return self * -1


def _frozen(side: Coefficients) -> Hashable:
    return frozenset([(k, c.as_integer_ratio()) for k, c in side.items()])  # a fraction is slow to hash


class Form(Unknown):
    """A scalar: ``const + sum_k f[k] F_k + sum c mean_i ||v_i||^2`` over the pairs ``(c, v)`` of ``squares``."""

    __slots__ = ("const", "f", "squares")

    def __init__(
        self, const: object = ZERO, f: Coefficients | None = None, squares: tuple[tuple[Fraction, Vec], ...] = ()
    ) -> None:
        self.const = exact(const)
        self.f = f or {}
        self.squares = squares

    @property
    def key(self) -> tuple[object, ...]:
        """Exact coefficients: equal for forms that are written alike."""
        return self.const, self.f, [(c, v.key) for c, v in self.squares]

    def __add__(self, other: object) -> Form:
        if not isinstance(other, Form):
            return Form(self.const + exact(other), self.f, self.squares)
        return Form(self.const + other.const, added(self.f, other.f, 1), self.squares + other.squares)

    __radd__ = __add__

    def __sub__(self, other: object) -> Form:
        if isinstance(other, Form):
            return self + -other
        return self + -exact(other)

    def __rsub__(self, other: object) -> Form:
        return -self + other

    def __mul__(self, factor: object) -> Form:
        c = exact(factor)
        if not c:
            return Form()
        squares = [(c if weight is ONE else c * weight, v) for weight, v in self.squares]
        return Form(c * self.const, scaled(self.f, c), tuple(squares))

    __rmul__ = __mul__

    def __truediv__(self, divisor: object) -> Form:
        return self * _reciprocal(divisor)

    def __neg__(self) -> Form:
        return self * -1

    def _refuse(self, *_: object) -> NoReturn:
        raise Unsupported(
            "the worst case of this measure: it must be linear in gaps and squared norms "
            "(no powers, roots, comparisons)"
        )

    __float__ = __bool__ = __lt__ = __le__ = __gt__ = __ge__ = __pow__ = __abs__ = _refuse


def unshared(v: Vec) -> Vec:
    """The same vector as a per-worker one."""
    return Vec(v.mean, v.dev, False)


def apart(a: Vec, b: Vec) -> Vec:
    """``a - b`` as a per-worker vector, whatever their kinds are."""
    return Vec(added(a.mean, b.mean, -1), added(a.dev, b.dev, -1), False)


def sqnorm(v: Vec) -> Form:
    """``mean_i ||v_i||^2``."""
    return Form(squares=((ONE, v),))


def inner(a: Vec, b: Vec) -> Form:
    """``mean_i <a_i, b_i>``, by polarisation."""
    return (sqnorm(a + b) - sqnorm(a - b)) / 4
