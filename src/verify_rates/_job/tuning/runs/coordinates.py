"""The scales on which the joint search moves the declared values.  One unit is about a factor of 2.

- A positive range is searched in log2(value).
- The common momenta are searched in -log2(1 - value), since their step grows like 1/(1 - value).
- Any other range from 0 may have its best value near either end, as a friction and a decay do.  It is searched in
  log2(value + offset), where the small offset makes room for 0 itself.  If it ends below 1, the momenta's term is
  added.
"""

import math
from collections.abc import Mapping
from typing import NamedTuple

import numpy as np

from verify_rates._job.pricing.settings import Choice
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.solvers._tunable import COMMON, Tunable

DIGITS = 3  # of a tuned value, so that a table prints the value that was run
OFFSET = 1e-3  # as a share of the range
SCANNED = 6  # places, at equal distances from one end of a range to the other
ROOT_STEPS = 20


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
    def is_rate(self) -> bool:
        """Whether it is a second learning rate, such as the server's, which multiplies the first."""
        return self.declared.scales_step and self.declared.low > 0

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


class Points:
    """Turns a learning rate and its declared values into a point, and back.  ``choice`` has all other settings.

    The first coordinate is that of the step's length, such as ``gamma * alpha / (1 - beta)``, so a change of the
    momentum alone keeps that length.  ``along_length`` and ``along_shares`` are the moves that double these.
    """

    def __init__(self, choice: Choice, declared: Mapping[str, Tunable]) -> None:
        self._choice = choice
        self.coordinates = {name: Coordinate(one) for name, one in declared.items()}
        axes = self.coordinates.values()
        self.lowest, self.highest = np.array([(-math.inf, math.inf), *(one.ends for one in axes)]).T
        self.along_length = np.eye(1 + len(axes))[0]
        self.along_shares = np.array([0.0, *(one.is_share for one in axes)])

    def of(self, gamma: float, values: Mapping[str, float]) -> np.ndarray:
        places = [coordinate.of(values[name]) for name, coordinate in self.coordinates.items()]
        gain = sum(coordinate.log_gain(values[name]) for name, coordinate in self.coordinates.items())
        return np.array([math.log2(gamma) + gain, *places])

    def read(self, point: np.ndarray | tuple[float, ...]) -> tuple[Choice, float]:
        """Return the choice and the learning rate."""
        length, *places = map(float, point)
        pairs = zip(self.coordinates.items(), places, strict=True)
        choice = self._choice | {name: coordinate.value_at(place) for (name, coordinate), place in pairs}
        return choice, round_to_digits(2 ** (length - self.of(1, choice)[0]), DIGITS)

    def spread(self, count: int, lengths: tuple[float, float]) -> np.ndarray:
        """Return points that evenly fill these lengths and the whole ranges.

        They are Roberts' additive sequence.  SciPy's Sobol points take longer to import than cheap runs to try.
        """
        size, ratio = len(self.lowest), 2.0
        for _ in range(ROOT_STEPS):  # to the root of ratio^(size + 1) = ratio + 1
            ratio = (1 + ratio) ** (1 / (size + 1))
        shares = (0.5 + np.outer(np.arange(count), ratio ** -np.arange(1, size + 1))) % 1
        low, high = np.array([lengths, *(one.ends for one in self.coordinates.values())]).T
        return low + shares * (high - low)
