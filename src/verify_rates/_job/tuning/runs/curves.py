"""The error curves of a few seeds, the steps in which their mean reaches an accuracy, and their bootstrap.

A comparison turns these steps into its measured seconds, and the bootstrap into their interval.
"""

import math
from typing import NamedTuple

import numpy as np
from scipy import special

from verify_rates.solvers._engine.arrival import arrival, arrival_if_continued, arrival_of_seeds
from verify_rates.theory._quadratic.prediction.curve import DIVERGED

BOOTSTRAP_SAMPLES = 200  # of the seeds, for an interval
# The upper side of an interval over its longer side, on a logarithmic scale.  With it, the intervals of 3 to 256 seeds
# cover as they should; see benchmarks/intervals.py.
UPPER_SIDE = 1.3


class Curve(NamedTuple):
    """Runs at one step size.

    Attributes
    ----------
    steps : (K,) the recorded steps.
    errors : (seeds, K) the measure there, such as the squared distance or the squared gradient.
    eps : the error that is to be reached.
    period : steps of a round.
    is_noisy : other seeds would give other errors.
    """

    steps: np.ndarray
    errors: np.ndarray
    eps: float
    period: int
    is_noisy: bool = False

    def steps_to_accuracy(self) -> float:
        """Return the steps, in whole rounds, after which the mean of the seeds stays at eps; inf if it does not."""
        return round_up_to_rounds(self.crossing(), self.period)

    def crossing(self) -> float:
        """Return the same steps before they are rounded.

        They estimate the first time t at which the expected error is at most eps, and its mean from t to ``STAYS * t``
        is too.
        """
        return arrival_of_seeds(self.steps, self.errors, self.eps, is_noisy=self.is_noisy)

    def bootstrap_steps(self) -> list[float]:
        """Return the crossing in each bootstrap sample of the seeds."""
        count, crossing = len(self.errors), self.crossing()
        if count == 1:
            return [crossing] * BOOTSTRAP_SAMPLES
        # A sample repeats seeds, and so understates their scatter.  It gets the correction for luck that all have got.
        has_time = 0 < crossing < math.inf
        correction = crossing / arrival(self.steps, self.errors.mean(axis=0), self.eps) if has_time else 1
        means = (self.errors[seeds].mean(axis=0) for seeds in resample_seeds(count))
        return [correction * arrival_if_continued(self.steps, mean, self.eps) for mean in means]

    @property
    def relative_error(self) -> float:
        """The mean error in the last third of the run, as a fraction of the first error."""
        last_third = self.errors[:, -max(1, len(self.steps) // 3) :]
        return float(last_third.mean() / self.errors[0, 0])

    @property
    def diverged(self) -> bool:
        """Whether some seed ends at a huge multiple of the first error."""
        return bool(self.errors[:, -1].max() >= DIVERGED * self.errors[0, 0])

    def as_diverged(self) -> Curve:
        """Return the same run, with every error after the first at the height that counts as divergence."""
        errors = np.full_like(self.errors, DIVERGED * self.errors[0, 0])
        errors[:, 0] = self.errors[:, 0]
        return self._replace(errors=errors)


def resample_seeds(count: int) -> np.ndarray:
    """Draw the numbers of the seeds with replacement, as an array (samples, count)."""
    return np.random.default_rng(0).integers(count, size=(BOOTSTRAP_SAMPLES, count))


def interval_of_crossing(crossing: float, draws: list[float], seeds: int) -> tuple[float, float]:
    """Return the 95 % interval of a crossing that so many seeds have measured, from its bootstrap ``draws``.

    The percentiles alone cover too seldom, for two reasons:

    1. The bootstrap varies too little with few seeds.  So both sides are widened on a logarithmic scale, by the ratio
       of Student's quantile to the normal one, and by Bessel's correction.
    2. It knows only the seeds that were drawn.  A few slow seeds dominate the mean, and a sample without them is both
       early and narrow.  So the upper side is ``UPPER_SIDE`` times as long as the longer one.
    """
    widening = widening_for(seeds)
    low, high = np.percentile(draws, [2.5, 97.5]) / crossing
    below, above = max(1 / low, 1) ** widening, max(high, 1) ** widening
    return float(crossing / below), float(crossing * max(below, above) ** UPPER_SIDE)


def widening_for(seeds: int) -> float:
    count = max(seeds, 2)
    return float(special.stdtrit(count - 1, 0.975) / special.ndtri(0.975) * math.sqrt(count / (count - 1)))


def round_up_to_rounds(steps: float, period: int) -> float:
    """Round the steps up to whole rounds, since a run cannot end before the workers have shared their progress."""
    return steps if math.isinf(steps) else max(1, math.ceil(steps / period)) * period
