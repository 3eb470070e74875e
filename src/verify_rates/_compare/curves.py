"""The errors of a few runs, and the steps in which their mean reaches an accuracy."""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np

from verify_rates.theory.quadratic._prediction.curve import DIVERGED, STAYS

DRAWS = 100  # of the seeds, for an interval
_TINY = 1e-300


class Curve(NamedTuple):
    """Runs at one step size.

    Attributes
    ----------
    steps : (K,) the recorded steps.
    measured : (seeds, K) the measure there.
    errors : (seeds, K) what the theorem bounds: the measure, or its running mean.
    period : steps of a round.
    """

    steps: np.ndarray
    measured: np.ndarray
    errors: np.ndarray
    eps: float
    period: int

    def needed(self, seeds: np.ndarray | slice = slice(None)) -> float:
        """The steps, in whole rounds, after which the mean of these seeds is accurate; inf if the run shows none."""
        error = self.errors[seeds].mean(axis=0)
        ends = np.searchsorted(self.steps, STAYS * self.steps)
        (places,) = np.nonzero(ends < len(error))
        sums = np.concatenate([[0.0], np.cumsum(np.minimum(error / self.eps, len(error) + 1))])
        stays = sums[ends[places] + 1] - sums[places] <= ends[places] + 1 - places
        accurate = places[stays & (error[places] <= self.eps) & (places > 0)]
        if not accurate.size:
            return math.inf
        around = slice(accurate[0] - 1, accurate[0] + 1)
        steps = np.interp(-math.log(self.eps), -np.log(np.maximum(error[around], _TINY)), self.steps[around])
        return max(1, math.ceil(steps / self.period)) * self.period

    def drawn_again(self) -> list[float]:
        """The needed steps if the seeds are drawn again from these."""
        count = len(self.errors)
        if count == 1:
            return [self.needed()] * DRAWS
        longest = float(self.steps[-1])
        draws = np.random.default_rng(0).integers(count, size=(DRAWS, count))
        return [min(self.needed(seeds), longest) for seeds in draws]

    @property
    def level(self) -> float:
        """The mean error in the last third, as a share of the first error."""
        last_third = self.errors[:, -max(1, len(self.steps) // 3) :]
        return float(last_third.mean() / self.measured[0, 0])

    @property
    def diverged(self) -> bool:
        return bool(self.measured[:, -1].max() >= DIVERGED * self.measured[0, 0])

    def as_diverged(self) -> Curve:
        """The same run, with every later error at the height of divergence."""
        errors = np.full_like(self.errors, DIVERGED * self.measured[0, 0])
        errors[:, 0] = self.measured[:, 0]
        return self._replace(measured=errors, errors=errors)


def running_mean(measured: np.ndarray, skipped: int) -> np.ndarray:
    """The mean of all earlier terms, if every ``skipped``-th one is recorded.  Trapezoids stand for the others.

    >>> running_mean(np.array([[4.0, 2.0, 0.0]]), 1).tolist()
    [[4.0, 4.0, 3.0]]
    """
    weight = (1 + 1 / skipped) / 2
    sums = np.cumsum(weight * measured[:, :-1] + (1 - weight) * measured[:, 1:], axis=1)
    return np.column_stack([measured[:, 0], sums / np.arange(1, measured.shape[1])])
