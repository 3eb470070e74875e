"""The errors of a few runs, and the steps in which their mean reaches an accuracy."""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np

from verify_rates.theory._quadratic.prediction.curve import DIVERGED, STAYS, arrival

DRAWS = 100  # of the seeds, for an interval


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
        return in_whole_rounds(self.crossing(seeds), self.period)

    def crossing(self, seeds: np.ndarray | slice = slice(None)) -> float:
        """The same steps before they are rounded."""
        return arrival(self.steps, self.errors[seeds].mean(axis=0), self.eps)

    def drawn_again(self) -> list[float]:
        """The needed steps if the seeds are drawn again from these.

        A run ends soon after the mean of all seeds has arrived.  A slower draw is taken to keep its last error.
        """
        count = len(self.errors)
        if count == 1:
            return [self.needed()] * DRAWS
        longest = float(self.steps[-1])
        errors = np.column_stack([self.errors, self.errors[:, -1]])
        continued = self._replace(steps=np.append(self.steps, STAYS * longest), errors=errors)
        return [min(continued.needed(seeds), longest) for seeds in drawn_seeds(count)]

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


def drawn_seeds(count: int) -> np.ndarray:
    """(DRAWS, count): the seeds, drawn again with replacement."""
    return np.random.default_rng(0).integers(count, size=(DRAWS, count))


def in_whole_rounds(steps: float, period: int) -> float:
    """A run cannot end before the workers have shared their progress."""
    return steps if math.isinf(steps) else max(1, math.ceil(steps / period)) * period


def running_mean(measured: np.ndarray, skipped: int) -> np.ndarray:
    """The mean of all earlier terms, if every ``skipped``-th one is recorded.  Trapezoids stand for the others.

    >>> running_mean(np.array([[4.0, 2.0, 0.0]]), 1).tolist()
    [[4.0, 4.0, 3.0]]
    """
    weight = (1 + 1 / skipped) / 2
    sums = np.cumsum(weight * measured[:, :-1] + (1 - weight) * measured[:, 1:], axis=1)
    return np.column_stack([measured[:, 0], sums / np.arange(1, measured.shape[1])])
