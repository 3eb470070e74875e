"""The scale on which the joint search moves one declared value.  One unit is about a factor of 2.

- A positive range is searched in log2(value).
- The common momenta are searched in -log2(1 - value), since their step grows like 1/(1 - value).
- Any other range from 0 may have its best value near either end, as a friction and a decay do.  It is searched in
  log2(value + offset), where the small offset makes room for 0 itself.  If it ends below 1, the momenta's term is
  added.
"""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np

from verify_rates._support.significant_digits import round_to_digits
from verify_rates.solvers._tunable import COMMON, Tunable

DIGITS = 3  # of a tuned value, so that a table prints the value that was run
OFFSET = 1e-3  # as a share of the range
SCANNED = 6  # places, at equal distances from one end of a range to the other


class Coordinate(NamedTuple):
    """Turns a value into its place on the scale, and back."""

    declared: Tunable

    @property
    def is_decay(self) -> bool:
        """Whether it may be like a momentum, which is too large if it comes too close to 1."""
        return self.declared.low == 0 and self.declared.high < 1

    @property
    def is_share(self) -> bool:
        """Whether it is like a consensus step size, which can diverge at any learning rate if it is too large."""
        return self.declared.low > 0 and self.declared.high <= 1 and not self.declared.scales_step

    @property
    def _is_common(self) -> bool:
        return self.declared in COMMON.values()

    @property
    def _offset(self) -> float:
        return OFFSET * self.declared.high if self.declared.low == 0 else 0.0

    @property
    def ends(self) -> tuple[float, float]:
        return self.of(self.declared.low), self.of(self.declared.high)

    @property
    def scanned_places(self) -> list[float]:
        """The places that are tried before the first descent.

        Over much of a wide range a value may do nothing, so a local search would find no slope there.  A common value
        needs no scan, since theory says where it starts.
        """
        return [] if self._is_common else np.linspace(*self.ends, SCANNED).tolist()

    def of(self, value: float) -> float:
        value = self._clipped(value)
        towards_one = -math.log2(1 - value) if self.is_decay else 0.0
        if self.is_decay and self._is_common:
            return towards_one
        return math.log2(value + self._offset) + towards_one

    def value_at(self, place: float) -> float:
        if self.is_decay and self._is_common:
            return self._clipped(round(1 - 2**-place, max(DIGITS, math.ceil(place * math.log10(2)))))
        if self.declared.low == 0 and place <= self.ends[0]:
            return 0.0
        value = 2**place - self._offset
        if not self.is_decay:
            return self._clipped(round_to_digits(value, DIGITS))
        value /= 1 + 2**place
        nines = math.ceil(math.log10(1 + 2**place))  # the digits that tell it from 1
        return self._clipped(round_to_digits(value, max(DIGITS, nines + 1)))

    def log_gain(self, value: float) -> float:
        """Return log2 of the factor by which this value lengthens a step."""
        if not self.declared.scales_step:
            return 0.0
        if self.is_decay:
            return -math.log2(1 - self._clipped(value))
        return self.of(value) if self.declared.low > 0 else 0.0

    def _clipped(self, value: float) -> float:
        return float(min(max(value, self.declared.low), self.declared.high))
