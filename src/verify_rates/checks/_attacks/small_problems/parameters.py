"""The numbers that the search on small problems moves, such as a step size or a curvature.

Each is a ``Parameter``, with a list of options or an axis: a range with a plain value, along which it moves by powers
of ten.  A candidate has one value for each parameter.  ``Candidates`` holds many candidates, as one array for each
parameter.  ``to_log`` and ``from_log`` convert between values and their logarithms, ``draw`` gives fresh values, and
``perturb`` gives neighbours.

The search uses them to look for a run above a claimed bound.  The plain value is the simplest one, such as n = 2, and a
decade is a power of ten.  A parameter in [0, 1), such as a momentum, moves by its odds beta/(1 - beta), so that it can
come close to 1.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from numpy import ndarray

from verify_rates.checks._attacks.faces.axes import LEAST_ODDS, STEPS_FROM_ZERO, Axis, Scale

Candidates = dict[str, ndarray]
Candidate = dict[str, float]

DIGITS = 3
PLAIN_CHANCE, VANISHING_CHANCE = 0.25, 0.35  # the chances that a fresh value is exactly plain, and that it is 0
REDRAW_CHANCE = 0.15  # the chance that a neighbour gets a fresh value
NO_AXIS = Axis(1, 1, 1)
FURTHEST = 30.0  # decades from the plain value


@np.errstate(all="ignore")
def round_to_digits(values: ndarray, digits: int = DIGITS, rounding: np.ufunc = np.rint) -> ndarray:
    """Round to significant digits, so that a counterexample is easy to read.

    >>> round_to_digits(np.array([0.30004, 0.0, 12345.0])).tolist()
    [0.3, 0.0, 12300.0]
    """
    logs = digits - 1 - np.floor(np.log10(abs(values)))
    power = 10.0 ** abs(logs)
    short = np.where(logs > 0, rounding(values * power) / power, rounding(values / power) * power)
    return np.where(np.isfinite(short), short, values)


@dataclass(frozen=True)
class Parameter:
    """It takes one of ``options``, of which the first is the plainest, or else the values of an axis.

    Attributes
    ----------
    vanishes : it may also be 0.
    is_limited : nothing may leave the axis.  Otherwise a condition may push it beyond.
    """

    axis: Axis = NO_AXIS
    options: Sequence[float] = ()
    vanishes: bool = False
    is_limited: bool = False

    @property
    def plain(self) -> float:
        return self.options[0] if self.options else 0.0 if self.vanishes else self.axis.plain

    @property
    def _origin(self) -> float:
        """The point from which logarithms are taken.  It lies below the range, so that a delay of 0 has one."""
        low, high = self.axis.low, self.axis.high
        if low > 0:
            return 0.0
        return low - (1 if self.axis.scale is Scale.WHOLE else (high - low or 1) / STEPS_FROM_ZERO)

    @np.errstate(divide="ignore")
    def to_log(self, values: ndarray | float) -> ndarray:
        """Return log10 of the values, or of their odds; minus infinity for a parameter that is 0."""
        if self.axis.scale is Scale.ODDS:
            return np.log10(np.divide(values, np.subtract(1, values)))
        return np.log10(np.subtract(values, self._origin))

    @property
    def _log_range(self) -> tuple[float, float, float]:
        """The logarithms of the lowest, the plain and the highest value."""
        axis = self.axis
        ends = (axis.low, axis.plain, axis.high)
        if axis.scale is Scale.ODDS:
            ends = (max(axis.low, min(LEAST_ODDS, axis.high)), axis.plain or min(0.5, axis.high), axis.high)
        low, plain, high = self.to_log(np.array(ends, float))
        return low, plain, high

    def from_log(self, logs: ndarray, reach: float = 1.0) -> ndarray:
        """Invert ``to_log`` within the range.  ``reach`` stretches the range; an infinite one lifts its ends."""
        axis, (low, plain, high) = self.axis, self._log_range
        if math.isinf(reach) and not self.is_limited:
            low, high = plain - FURTHEST, plain + FURTHEST
        elif axis.stretches and not self.is_limited:
            low, high = plain + reach * (low - plain), plain + reach * (high - plain)
        sizes = 10.0 ** np.clip(logs, low, high)
        if axis.scale is Scale.ODDS:
            smaller = round_to_digits(np.minimum(sizes, 1) / (1 + sizes), 2)
            values = np.where(sizes < 1, smaller, np.round(1 - smaller, 14))
        elif axis.scale is Scale.WHOLE:
            values = np.maximum(np.rint(sizes + self._origin), min(axis.low, 1))
        else:
            values = round_to_digits(sizes + self._origin)
        values = np.clip(values, axis.low, axis.high) if self.is_limited else values
        return np.where(np.isneginf(logs) & self.vanishes, 0.0, values)

    def draw(self, rng: np.random.Generator, count: int) -> ndarray:
        """Draw log-normal values around the plain one.  Some are exactly plain or 0, where bounds tend to be tight."""
        if self.options:
            return rng.choice(np.array(self.options, float), count)
        low, plain, high = self._log_range
        logs = plain + (high - low) / 4 * rng.standard_normal(count) * (rng.random(count) > PLAIN_CHANCE)
        return self.from_log(np.where(self.vanishes & (rng.random(count) < VANISHING_CHANCE), -math.inf, logs))

    def perturb(self, value: float, decades: ndarray, rng: np.random.Generator, reach: float) -> ndarray:
        """Move a value by each of ``decades``.  Some are drawn anew, so that the parameter can vanish or come back."""
        anew = self.draw(rng, len(decades))
        if self.options or (self.vanishes and not value):
            return anew
        return np.where(
            rng.random(len(decades)) < REDRAW_CHANCE, anew, self.from_log(self.to_log(value) + decades, reach)
        )


def stack_candidates(candidates: Sequence[Mapping[str, float]]) -> Candidates:
    return {name: np.array([candidate[name] for candidate in candidates], float) for name in candidates[0]}


def columns_of(arrays: Mapping[str, ndarray], chosen: ndarray) -> Candidates:
    return {name: array[chosen] for name, array in arrays.items()}
