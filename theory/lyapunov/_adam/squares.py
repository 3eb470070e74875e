"""Entrywise squares of unknown vectors, and their roots, as far as a running mean needs them."""

from __future__ import annotations

import numbers
from dataclasses import dataclass, replace
from fractions import Fraction

from verify_rates.theory.lyapunov._adam.corrections import refuse
from verify_rates.theory.symbolic.vectors.algebra import ONE, ZERO, Vec, exact

RUNNING_MEAN = "the squares must be a running mean, v = theta * v + (1 - theta) * times(w, g, g), with 0 < theta < 1"


def _positive(value: object) -> Fraction:
    if not isinstance(value, numbers.Real) or value < 0:
        refuse(RUNNING_MEAN)
    return exact(value)


@dataclass(frozen=True)
class Squares:
    """``kept * field + weight * g^2 + constant``, entry by entry."""

    field: str = ""
    kept: Fraction = ZERO
    g: Vec | None = None
    weight: Fraction = ZERO
    constant: Fraction = ZERO

    def __add__(self, other: object) -> Squares:
        if not isinstance(other, Squares):
            return replace(self, constant=self.constant + _positive(other))
        if (self.field and other.field) or (self.g and other.g):
            refuse(RUNNING_MEAN)
        return Squares(
            self.field or other.field,
            self.kept + other.kept,
            self.g or other.g,
            self.weight + other.weight,
            self.constant + other.constant,
        )

    def __mul__(self, factor: object) -> Squares:
        c = _positive(factor)
        return replace(self, kept=c * self.kept, weight=c * self.weight, constant=c * self.constant)

    def __truediv__(self, divisor: object) -> Squares:
        return self * (1 / _positive(divisor))

    def __sub__(self, other: object) -> Squares:
        refuse(RUNNING_MEAN)

    __radd__ = __add__
    __rmul__ = __mul__
    __rsub__ = __sub__

    @property
    def theta(self) -> Fraction | None:
        """The memory of a running mean that has taken a new square.  None if it is the field itself."""
        if self.field and self.g is None and self.kept == 1:
            return None
        if not (self.field and self.g and 0 < self.kept < 1 and self.kept + self.weight == 1):
            refuse(RUNNING_MEAN)
        return self.kept


@dataclass(frozen=True)
class Root:
    """``scale * (sqrt(squares) + eps)``."""

    squares: Squares
    eps: Fraction = ZERO
    scale: Fraction = ONE

    def __add__(self, eps: object) -> Root:
        return replace(self, eps=self.eps + _positive(eps) / self.scale)

    def __mul__(self, factor: object) -> Root:
        if not _positive(factor):
            refuse("its root is multiplied by 0")
        return replace(self, scale=self.scale * _positive(factor))

    def __truediv__(self, divisor: object) -> Root:
        return self * (1 / _positive(divisor))

    def __sub__(self, other: object) -> Root:
        refuse("a root may only be scaled, get an eps, and divide a vector")

    __radd__ = __add__
    __rmul__ = __mul__
    __rsub__ = __sub__
