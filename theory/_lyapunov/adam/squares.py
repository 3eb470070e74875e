"""Entrywise squares of unknown vectors, and their roots, as far as a running mean needs them.

A proof cannot multiply the entries of unknown vectors.  So while a step is read, these two records stand for them:

    Squares    kept * field + weight * g^2 + constant        field is the stored v, and g is one unknown vector
    Root       scale * (sqrt(squares) + eps)

For example, ``0.999 * v + 0.001 * times(w, g, g)`` has kept = 0.999 and weight = 0.001.  ``Squares.theta`` sees that
the two add up to 1, and gives the *memory* 0.999 of this running mean.  Sums and multiples that keep these forms are
computed.  Anything else, such as the squares of two vectors in one sum, is refused.
"""

import numbers
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import Self

from verify_rates.theory._lyapunov.adam.corrections import refuse
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec, exact

RUNNING_MEAN = "the squares must be a running mean, v = theta * v + (1 - theta) * times(w, g, g), with 0 < theta < 1"


def _number(value: object) -> Fraction:
    return exact(value) if isinstance(value, numbers.Real) else refuse(RUNNING_MEAN)


class _Signed:
    """Differences and quotients, from sums and multiples."""

    def __add__(self, other: object) -> Self:
        raise NotImplementedError

    def __mul__(self, factor: object) -> Self:
        raise NotImplementedError

    def __radd__(self, other: object) -> Self:
        return self + other

    def __rmul__(self, factor: object) -> Self:
        return self * factor

    def __neg__(self) -> Self:
        return self * -ONE

    def __sub__(self, other: object) -> Self:
        return -(-self + other)

    def __rsub__(self, other: object) -> Self:
        return -self + other

    def __truediv__(self, divisor: object) -> Self:
        return self * (1 / _number(divisor))


@dataclass(frozen=True)
class Squares(_Signed):
    """``kept * field + weight * g^2 + constant``, entry by entry.  On the way, its numbers may be negative."""

    field: str = ""
    kept: Fraction = ZERO
    g: Vec | None = None
    weight: Fraction = ZERO
    constant: Fraction = ZERO

    def __add__(self, other: object) -> Squares:
        if not isinstance(other, Squares):
            return self + Squares(constant=_number(other))
        if self.constant * other.constant < 0:  # a factor of a warm-up may shrink one of them
            refuse("the numbers that are added to the squares must have one sign")
        if len({self.field, other.field} - {""}) > 1 or (self.g and other.g):
            refuse(RUNNING_MEAN)
        return Squares(
            self.field or other.field,
            self.kept + other.kept,
            self.g or other.g,
            self.weight + other.weight,
            self.constant + other.constant,
        )

    def __mul__(self, factor: object) -> Squares:
        c = _number(factor)
        return replace(self, kept=c * self.kept, weight=c * self.weight, constant=c * self.constant)

    @property
    def theta(self) -> Fraction | None:
        """The memory of a running mean that has taken a new square.  None if it is the field itself."""
        if self.constant < 0:
            refuse(RUNNING_MEAN)
        if self.field and self.g is None and self.kept == 1:
            return None
        if not (self.field and self.g and 0 < self.kept < 1 and self.kept + self.weight == 1):
            refuse(RUNNING_MEAN)
        return self.kept


@dataclass(frozen=True)
class Root(_Signed):
    """``scale * (sqrt(squares) + eps)``."""

    squares: Squares
    eps: Fraction = ZERO
    scale: Fraction = ONE

    def __add__(self, eps: object) -> Root:
        if not isinstance(eps, numbers.Real) or exact(eps) / self.scale < 0:
            refuse("a root may only be scaled, get an eps of its own sign, and divide a vector")
        return replace(self, eps=self.eps + exact(eps) / self.scale)

    def __mul__(self, factor: object) -> Root:
        if not _number(factor):
            refuse("its root is multiplied by 0")
        return replace(self, scale=self.scale * _number(factor))
