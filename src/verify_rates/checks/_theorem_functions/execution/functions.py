"""Sums of piecewise quadratics in one variable, and boxes.  All their constants are known exactly.

This file is copied into the script of a counterexample, so it may import only NumPy.
"""

from bisect import bisect_right
from collections.abc import Callable, Iterator
from functools import cached_property
from math import inf

import numpy as np

Piece = tuple[float, float, float]  # a, b, c of a*x^2/2 + b*x + c


class Skip(BaseException):
    """The case says nothing about the theorem.  An ``except Exception`` in a theorem cannot hide this."""


def sq(x: float | np.ndarray) -> float:
    """Return the squared Euclidean norm, for use in a theorem.

    Parameters
    ----------
    x : a number, or an array of any shape.

    Returns
    -------
    The sum of the squares of all entries.

    Examples
    --------
    >>> import verify_rates as vr
    >>> print(vr.sq([3, 4]))
    25
    """
    flat = np.asarray(x).ravel()
    return flat.dot(flat)


def norm(x: float | np.ndarray) -> float:
    """Return the Euclidean norm, for use in a theorem.

    Parameters
    ----------
    x : a number, or an array of any shape.

    Returns
    -------
    The root of the sum of the squares of all entries.

    Examples
    --------
    >>> import verify_rates as vr
    >>> print(vr.norm([3, 4]))
    5.0
    """
    return sq(x) ** 0.5


class Curve:
    """A function of one variable, with one piece more than it has knots."""

    def __init__(self, knots: list[float], pieces: list[Piece]) -> None:
        self.knots, self.pieces = knots, pieces

    def piece_at(self, x: float) -> Piece:
        if self.knots and hasattr(x, "find_pieces"):  # many samples at once
            return x.find_pieces(self)
        return self.pieces[bisect_right(self.knots, x)]

    def value(self, x: float) -> float:
        a, b, c = self.piece_at(x)
        return (a * x / 2 + b) * x + c

    def slope(self, x: float) -> float:
        a, b, _ = self.piece_at(x)
        return a * x + b

    def spans(self) -> Iterator[tuple[float, float, Piece]]:
        return zip([-inf, *self.knots], [*self.knots, inf], self.pieces, strict=True)

    def add(self, other: Curve) -> Curve:
        knots = sorted({*self.knots, *other.knots})
        pairs = [(self.piece_at(x), other.piece_at(x)) for x in (-inf, *knots)]
        return Curve(knots, [(p[0] + q[0], p[1] + q[1], p[2] + q[2]) for p, q in pairs])

    def critical_points(self) -> list[float]:
        """Return all stationary points and knots."""
        return [-b / a for low, high, (a, b, _) in self.spans() if a and low <= -b / a <= high] + self.knots

    def minimise(self) -> float:
        (a, b, _), (p, q, _) = self.pieces[0], self.pieces[-1]
        if a < 0 or p < 0 or (a == 0 and b > 0) or (p == 0 and q < 0):
            raise Skip("a function has no minimum")
        if not self.knots:
            return -b / a if a else 0 * b
        return min(self.critical_points(), key=self.value)

    def prox(self, x: float, step: float) -> float:
        return Curve(self.knots, [(step * a + 1, step * b - x, step * c) for a, b, c in self.pieces]).minimise()

    def pl(self) -> float:
        """On a piece, slope^2/gap is monotone in the gap, so its ends, its vertex and the tails decide."""
        least = self.value(self.minimise())
        slopes = [(x, self.slope(x)) for x in self.critical_points()]
        slopes += [(x, a * x + b) for x, (a, b, _) in zip(self.knots, self.pieces, strict=False)]  # left of a corner
        ratios = [slope**2 / (2 * (self.value(x) - least)) for x, slope in slopes if self.value(x) > least]
        return min(self.pieces[0][0], self.pieces[-1][0], *ratios)


def _reflect(axes: np.ndarray | None, x: np.ndarray) -> np.ndarray:
    return x if axes is None else x @ axes  # they are symmetric, and so x may have a point in each row


class Function:
    """The sum of one curve along each axis.  ``axes`` is a reflection, or None for the coordinate axes."""

    __array_ufunc__ = None  # so that a NumPy number times a function is a function

    def __init__(
        self, curves: list[Curve], axes: np.ndarray | None, spend: Callable[[int], None] = lambda work: None
    ) -> None:
        self.curves, self.axes, self._spend = curves, axes, spend

    def _split(self, x: np.ndarray) -> Iterator[tuple[Curve, float]]:
        self._spend(len(self.curves))
        if getattr(x, "shape", None) != (len(self.curves),):
            raise TypeError(f"this function takes an array of shape ({len(self.curves)},), not {np.shape(x)}")
        return zip(self.curves, _reflect(self.axes, x).tolist(), strict=True)

    def __call__(self, x: np.ndarray) -> float:
        return sum([curve.value(u) for curve, u in self._split(x)])

    def grad(self, x: np.ndarray) -> np.ndarray:
        if len(self.curves) == 1 and getattr(x, "shape", None) == (1,):  # the most frequent call of a search
            self._spend(1)
            return np.array([self.curves[0].slope(x.item())])
        return _reflect(self.axes, np.array([curve.slope(u) for curve, u in self._split(x)]))

    def hess(self, x: np.ndarray) -> np.ndarray:
        diagonal = np.diag([curve.piece_at(u)[0] for curve, u in self._split(x)])
        return diagonal if self.axes is None else self.axes @ diagonal @ self.axes

    def prox(self, x: np.ndarray, step: float) -> np.ndarray:
        """Return the minimiser of f(y) + |y - x|^2/(2*step)."""
        self._spend(len(self.curves))
        return _reflect(self.axes, np.array([curve.prox(u, step) for curve, u in self._split(x)]))

    @cached_property
    def _minimisers(self) -> list[float]:
        return [curve.minimise() for curve in self.curves]

    @property
    def argmin(self) -> np.ndarray:
        return _reflect(self.axes, np.array(self._minimisers))

    @cached_property
    def min(self) -> float:
        return sum(curve.value(u) for curve, u in zip(self.curves, self._minimisers, strict=True))

    @property
    def curvature(self) -> tuple[float, float]:
        """The least and the largest eigenvalue of any Hessian.  Corners do not count."""
        values = [a for curve in self.curves for a, _, _ in curve.pieces]
        return min(values), max(values)

    @cached_property
    def pl(self) -> float:
        """The largest mu with |grad f|^2 >= 2*mu*(f - min f)."""
        mu = min(curve.pl() for curve in self.curves)
        if mu <= 1e-12 * self.curvature[1]:  # 0, up to rounding
            raise Skip("a function is not PL")
        return mu

    def __add__(self, other: Function | float) -> Function:
        if not isinstance(other, Function):
            first = self.curves[0].add(Curve([], [(0, 0, other)])) if other else self.curves[0]
            return Function([first, *self.curves[1:]], self.axes, self._spend)
        if len(self.curves) != len(other.curves) or (self.axes is None) != (other.axes is None):
            raise TypeError("functions in a sum must agree in their dimension and in `coupled`")
        self._spend(sum(1 + len(curve.knots) // 3 for curve in self.curves))
        return Function([p.add(q) for p, q in zip(self.curves, other.curves, strict=True)], self.axes, self._spend)

    def __mul__(self, k: float) -> Function:
        curves = [Curve(curve.knots, [(k * a, k * b, k * c) for a, b, c in curve.pieces]) for curve in self.curves]
        return Function(curves, self.axes, self._spend)

    def __truediv__(self, k: float) -> Function:
        return self * (1 / k)

    def __sub__(self, other: Function | float) -> Function:
        return self + other * -1

    __radd__ = __add__
    __rmul__ = __mul__


class Box:
    """The points whose coordinates along the axes lie between ``low`` and ``high``."""

    def __init__(self, low: np.ndarray, high: np.ndarray, axes: np.ndarray | None) -> None:
        self.low, self.high, self.axes = low, high, axes
        self.diameter = norm(high - low)

    def project(self, x: np.ndarray) -> np.ndarray:
        return _reflect(self.axes, np.minimum(np.maximum(_reflect(self.axes, x), self.low), self.high))

    def lmo(self, g: np.ndarray) -> np.ndarray:
        """Return a corner that minimises the inner product with g."""
        return _reflect(self.axes, np.where(_reflect(self.axes, g) > 0, self.low, self.high))

    def argmin(self, f: Function) -> np.ndarray:
        """Return a minimiser of f over the box."""
        if len(f.curves) != len(self.low) or (f.axes is None) != (self.axes is None):
            raise TypeError("a box and its function must agree in their dimension and in `coupled`")
        best = []
        for curve, low, high in zip(f.curves, self.low, self.high, strict=True):
            inside = [x for x in curve.critical_points() if low < x < high]
            best.append(min([*inside, low, high], key=curve.value))
        return _reflect(self.axes, np.array(best))
