"""What rounding may add to a measure that combines squares, products and gaps.

Such a measure may weigh its numbers, take their roots, or be 0 in exact arithmetic, so its size says little about its
rounding.  Each number n_j that it uses gets an error e_j, and the error of the measure m is taken to be

    sum over j of |m(n_1, ..., n_j + e_j, ...) - m(n_1, ..., n_j, ...)|.

e_j is a share of the largest n_j so far, plus the change of n_j if every entry of its vectors is a little off.
"""

from collections.abc import Callable
from functools import cached_property

import numpy as np
from numpy import ndarray

from verify_rates.checks._base.pieces.functions import MIDDLE
from verify_rates.checks._base.pieces.world import Number, SideBySide
from verify_rates.solvers._engine.arrays import ArrayState
from verify_rates.solvers.method import Method

OF_A_STEP, LEAST_STEPS = 1e-15, 100  # each step may move an entry by this share of the largest one

Change = Callable[[ndarray], ndarray]  # of a number, from the error of an entry


class Watched(SideBySide):
    """A world that keeps the numbers of a measure apart, by the order in which it asks for them."""

    _place = 0
    _errors: tuple[int, ndarray, ndarray] | None = None  # a place, its share, and the error of an entry

    @cached_property
    def _largest_at(self) -> dict[int, Number]:
        return {}

    def begin(self, is_new: bool = False) -> None:
        """The next number is the first of a reading, or of a new measure."""
        self._place = 0
        if is_new:
            self._largest_at.clear()

    def off_by(self, method: Method, s: ArrayState, steps: ndarray) -> ndarray:
        """The error of an entry of any vector, be it a point or a gradient, after so many steps."""
        small = self.small
        points = [small.x0.ravel(), *(getattr(s, name) for name in method.start)]
        reach = np.max([self._size(point) for point in points], axis=0)
        cancelling = abs(small.apart) + abs(small.tilt) + small.longest_noise
        way = (cancelling / small.functions.mean_curvatures[MIDDLE]).max(axis=0)
        sizes = [reach, way, self._steepest * reach, cancelling.max(axis=0), *map(self._size, s)]
        return self.wide(OF_A_STEP * (steps + LEAST_STEPS) * np.max(sizes, axis=0))

    def rounding(self, read: Callable[[], ndarray], share: ndarray, off: ndarray) -> ndarray:
        """The sum above, for each problem."""
        value, total = read(), np.zeros(self.small.count)
        for place in range(self._place):
            self._errors = place, self.wide(share), off
            total += abs(read() - value)
        self._errors = None
        return total

    @cached_property
    def _steepest(self) -> ndarray:
        further = sum(term.curvature for term in self.small.others.values())
        return abs(self.small.curvatures).max(axis=(0, 1, 2)) + further

    def _size(self, field: ndarray) -> ndarray:
        """Its largest entry in each problem."""
        is_vector = np.shape(field)[-1:] == (self.problem.d,)
        entries = abs(field).reshape(-1, self.small.count) if is_vector else np.zeros((0, self.small.count))
        return entries.max(axis=0, initial=0.0)

    def _noted(self, number: Number, change: Change) -> Number:
        if not self.exact:  # a step uses it
            return number
        place, self._place = self._place, self._place + 1
        largest = self._largest_at[place] = np.fmax(self._largest_at.get(place, 0.0), np.abs(number))
        if self._errors is None or self._errors[0] != place:
            return number
        _, share, off = self._errors
        raised = number + share * largest + self._summed(self.consensus(change(off)))
        return raised if self.small.count > 1 else raised[0]

    def _of_a_value(self, x: ndarray, off: ndarray) -> ndarray:
        corners = sum(term.corner for term in self.others.values())
        return off * (self.wide(self._steepest) * (abs(x) + off) + abs(self.small.tilt).ravel() + corners)

    def gap(self, x: ndarray) -> Number:  # type: ignore[override]  # there is one for each problem
        return self._noted(super().gap(x), lambda off: self._of_a_value(x, off))

    def gap_of(self, x: ndarray, of: str) -> Number:
        return self._noted(super().gap_of(x, of), lambda off: self._of_a_value(x, off))

    def inner(self, a: ndarray, b: ndarray) -> Number:
        return self._noted(super().inner(a, b), lambda off: off * (abs(a) + abs(b) + off))

    def sqnorm(self, v: ndarray) -> Number:  # type: ignore[override]  # a single problem has a plain number
        return self._noted(super().sqnorm(v), lambda off: off * (2 * abs(v) + off))
