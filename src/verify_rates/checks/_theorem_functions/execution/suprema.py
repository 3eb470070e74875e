"""The supremum of an expression over all x.

A search estimates it along the axes.  A confirmation derives it: the knots of the functions cut the space into cells,
and on each cell the expression is run on symbols.  If it gives c + sum_j (a_j u_j^2 + b_j u_j), as sums of values and
squared gradients do, its maximum has a formula.  Otherwise the estimate stays, as a premise without a proof.
"""

from collections.abc import Callable
from itertools import pairwise, product
from math import inf, prod
from typing import NoReturn

import numpy as np

from verify_rates.checks._theorem_functions.execution.functions import Skip
from verify_rates.checks._theorem_functions.execution.trial import Trial

UNBOUNDED = "a supremum is infinite"
MOST_CELLS = 1000
CANCELLED = 1e-60  # a sum that is this small beside its parts is 0, with 80 digits

Expression = Callable[[np.ndarray], float]
Cell = tuple[tuple[float, float], ...]  # an interval on each axis
Monomial = tuple[int, ...]  # the axes of its factors


def find_supremum(expression: Expression, d: int, trial: Trial, line: int) -> float:
    functions = [f for family in trial.functions if family for f in (*family, sum(family[1:], family[0]))]
    axes = next((f.axes for f in functions if len(f.curves) == d and f.axes is not None), None)
    knots = []
    for j in range(d):
        curves = [curve for f in functions for curve in ([f.curves[j]] if len(f.curves) == d else f.curves)]
        knots.append(sorted({u for curve in curves for u in curve.critical_points()} or {trial.number(0)}))

    def along_axes(u: np.ndarray) -> float:
        trial.spend(1)
        return expression(u if axes is None else axes @ u)

    is_careful = trial.number is not float
    if is_careful:
        try:
            return _derive(along_axes, knots, trial.number(1))
        except TypeError, AttributeError, ValueError:
            trial.premise = f"the supremum in line {line} was only estimated, and may be larger"
    point, best = [on_axis[0] for on_axis in knots], -inf
    for j in [*range(d)] * (2 if is_careful and d > 1 else 1):
        value, point[j] = _search_axis(along_axes, point, j, knots[j], is_careful)
        best = max(best, value)
    return best


def _search_axis(
    expression: Expression, point: list[float], axis: int, knots: list[float], is_careful: bool
) -> tuple[float, float]:
    """Return the largest value on a line through the point, and the best place that is not far out."""

    def value(u: float) -> float:
        try:
            return expression(np.array([*point[:axis], u, *point[axis + 1 :]]))
        except ArithmeticError:  # 0/0 says nothing, but a pole shows next to it
            beside = u + (1 + abs(u)) * (1e-20 if is_careful else 1e-9)
            return expression(np.array([*point[:axis], beside, *point[axis + 1 :]]))

    reach = 1 + max(abs(knot) for knot in knots)
    seen = {u: value(u) for u in (-30 * reach, *knots, 30 * reach)}
    for low, high in pairwise(list(seen)):
        middle = (low + high) / 2
        seen[middle] = value(middle)
        p, q, r = seen[low], seen[middle], seen[high]
        if min(p, q, r) > -inf and 2 * q - p - r > 1e-9 * abs(q):  # the parabola through them is concave
            vertex = middle + (high - low) * (r - p) / (4 * (2 * q - p - r))
            seen[vertex] = value(vertex)
        for _ in range(20 if is_careful else 0):
            a, b = low + (high - low) * 0.45, low + (high - low) * 0.55
            seen[a], seen[b] = value(a), value(b)
            low, high = (a, high) if seen[a] < seen[b] else (low, b)

    place = max(seen, key=lambda u: (seen[u], -abs(u)))
    best = seen[place]
    for far in (10**3, 10**6, 10**20) if is_careful else (10**3,):
        outside = max(value(-far * reach), value(far * reach))
        if outside > best + abs(best) / 10 + (1e-30 if is_careful else 1e-9):
            raise Skip(UNBOUNDED)
        best = max(best, outside)
    return best, place


def _derive(expression: Expression, knots: list[list[float]], one: float) -> float:
    """Return the exact supremum.  Raise TypeError if the expression has another form."""
    if prod(len(on_axis) + 1 for on_axis in knots) > MOST_CELLS:
        raise TypeError("too many cells")
    best = -inf
    for cell in product(*(pairwise([-inf, *on_axis, inf]) for on_axis in knots)):
        result = expression(np.array([_Polynomial({(j,): one}, cell) for j in range(len(cell))]))
        best = max(best, result.maximise() if isinstance(result, (_Polynomial, _Root)) else result)
    if best == inf:
        raise Skip(UNBOUNDED)
    return best


def _add(a: float, b: float) -> float:
    return a + b if abs(a + b) > CANCELLED * abs(a) else 0


class Symbol:
    """A value on which code cannot branch."""

    def __bool__(self) -> NoReturn:
        raise TypeError("the value is not known")

    def __eq__(self, other: object) -> NoReturn:
        raise TypeError("the value is not known")


class _Polynomial(Symbol):
    """A polynomial on a cell."""

    def __init__(self, terms: dict[Monomial, float], cell: Cell) -> None:
        self.terms = {monomial: c for monomial, c in terms.items() if c}
        self.cell = cell

    def maximise(self) -> float:
        if any(len(monomial) > 2 or len(set(monomial)) > 1 for monomial in self.terms):
            raise TypeError("it is no sum of parabolas")
        total = self.terms.get((), 0)
        for j, (low, high) in enumerate(self.cell):
            a, b = self.terms.get((j, j), 0), self.terms.get((j,), 0)
            if (high == inf and (a or b) > 0) or (low == -inf and (a or -b) > 0):
                return inf
            places = [u for u in (low, high) if abs(u) < inf]
            if a and low < -b / (2 * a) < high:
                places.append(-b / (2 * a))
            total = _add(total, max((a * u + b) * u for u in places))
        return total

    def __lt__(self, other: float) -> bool:
        """Compare inside the cell.  A curve finds its piece in this way."""
        if (other - self).maximise() <= 0:
            return False
        if (self - other).maximise() <= 0:
            return True
        raise TypeError("the order changes within the cell")

    def __add__(self, other: _Polynomial | float) -> _Polynomial:
        if isinstance(other, np.ndarray):
            return NotImplemented
        terms = dict(self.terms)
        for monomial, c in _terms_of(other).items():
            terms[monomial] = _add(terms.get(monomial, 0), c)
        return _Polynomial(terms, self.cell)

    def __mul__(self, other: _Polynomial | float) -> _Polynomial:
        if isinstance(other, np.ndarray):
            return NotImplemented
        terms: dict[Monomial, float] = {}
        for (first, a), (second, b) in product(self.terms.items(), _terms_of(other).items()):
            monomial = tuple(sorted(first + second))
            terms[monomial] = _add(terms.get(monomial, 0), a * b)
        return _Polynomial(terms, self.cell)

    def __neg__(self) -> _Polynomial:
        return self * -1

    def __sub__(self, other: _Polynomial | float) -> _Polynomial:
        return self + -other

    def __rsub__(self, other: float) -> _Polynomial:
        return -self + other

    def __truediv__(self, other: float) -> _Polynomial:
        return _Polynomial({monomial: c / other for monomial, c in self.terms.items()}, self.cell)

    def __pow__(self, exponent: float) -> _Polynomial | _Root:
        if exponent == 2:
            return self * self
        return self.sqrt() if exponent == 0.5 else NotImplemented

    def sqrt(self) -> _Root:
        return _Root(self)

    __radd__ = __add__
    __rmul__ = __mul__


def _terms_of(value: _Polynomial | float) -> dict[Monomial, float]:
    return value.terms if isinstance(value, _Polynomial) else {(): value}


class _Root(Symbol):
    """A norm, which may be the whole expression or be squared again."""

    def __init__(self, square: _Polynomial) -> None:
        self.square = square

    def maximise(self) -> float:
        return self.square.maximise() ** 0.5

    def __pow__(self, exponent: float) -> _Polynomial:
        return self.square if exponent == 2 else NotImplemented
