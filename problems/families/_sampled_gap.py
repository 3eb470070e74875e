"""The function gap of a linear model from a fixed sample of its rows, for runs that only steer a search.

At the minimiser x* the gradient of f vanishes, so the gap is f's Bregman divergence

    f(x) - f(x*) - <grad f(x*), x - x*>,

which is a mean of one nonnegative term for each row.  The sample's own divergence estimates that mean.  Its relative
error is about 3 %, however small the gap is, whereas the sample's plain loss would drown a small gap in its noise.
"""

from dataclasses import dataclass

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.problems.families._many_models import OfMargins, RowBlocks

with later():
    from collections.abc import Callable

SAMPLED_ROWS = 8192
LEAST_SAVING = 4  # all rows over the sampled ones
TOLERANCE = 0.1  # of the relative error at each probe
PROBES = 6  # random directions, beside that of the origin
SEED = 0


@dataclass(frozen=True, eq=False)
class SampledLosses:
    """The divergence of the mean loss of some rows from its tangent at a ``centre``."""

    rows: RowBlocks
    is_logistic: bool
    centre: np.ndarray
    value: float
    gradient: np.ndarray

    @classmethod
    def around(
        cls, centre: np.ndarray, rows: RowBlocks, losses: OfMargins, slopes: OfMargins, *, is_logistic: bool
    ) -> SampledLosses:
        (value,) = rows.mean_losses(centre[None], losses, is_logistic=is_logistic)
        (gradient,) = rows.mean_gradients(centre[None], slopes)
        return cls(rows, is_logistic, centre, value, gradient)

    def gaps(self, points: np.ndarray, losses: OfMargins, lam: float) -> np.ndarray:
        """Return the estimated gaps at the points (k, d), under the regulariser ``lam/2 ||x||^2``."""
        moves = points - self.centre
        above = self.rows.mean_losses(points, losses, is_logistic=self.is_logistic) - self.value
        return above - moves @ self.gradient + lam / 2 * np.vecdot(moves, moves)


def draw_rows(rows: RowBlocks) -> RowBlocks:
    drawn = np.sort(np.random.default_rng(SEED).choice(len(rows.y), SAMPLED_ROWS, replace=False))
    return RowBlocks(rows.A[drawn], rows.y[drawn], rows.weights[drawn] / rows.weights[drawn].sum())


def agree_near(
    centre: np.ndarray, estimate: Callable[[np.ndarray], np.ndarray], values: Callable[[np.ndarray], np.ndarray]
) -> bool:
    """Whether the estimate is close to the exact gaps at a few points.  It is not if rare rows are far longer."""
    signs = np.random.default_rng(SEED).choice([-1.0, 1.0], (PROBES, len(centre)))
    lengths = np.geomspace(0.01, 1, PROBES)[:, None] * np.sqrt(np.mean(centre**2))
    points = np.vstack([np.zeros_like(centre), centre + lengths * signs])
    least, *others = values(np.vstack([centre, points]))
    exact = np.array(others) - least
    return bool(np.all(np.abs(estimate(points) - exact) < TOLERANCE * exact))
