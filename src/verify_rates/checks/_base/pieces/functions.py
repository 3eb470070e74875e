"""Two functions that are quadratic between the same four knots in each coordinate.

With the knots k0 < 0 < k1 <= k2 <= k3, a coordinate has five stretches.  Each begins at its anchor, which is the end
nearer to 0, and u is the way from there.  A gradient is ``slope + sum over the stretches of curvature*u``.
This covers quadratics, Huber's function, kinks, plateaus and two valleys.  Every constant is attained at a knot.
"""

import math
from dataclasses import dataclass
from functools import cached_property

import numpy as np
from numpy import ndarray

MIDDLE = 1  # the stretch around 0
OUTER = [0, 4]
OUTWARDS = np.array([-1.0, 1.0])[:, None, None]  # along the outer stretches
CLEARLY = 1e-9  # a second valley lies above the first by at least this share of the hill between them


@dataclass(frozen=True, eq=False)
class Pieces:
    """The mean function gives the first one the weight ``share``.

    Attributes
    ----------
    knots : (4, d, problems).
    curvatures : (2, 5, d, problems).
    apart : the first gradient at 0 less the second, (d, problems).
    tilt : the mean gradient at 0.  It is 0 unless another term of a sum balances it.
    """

    knots: ndarray
    curvatures: ndarray
    apart: ndarray
    tilt: ndarray
    share: ndarray

    @cached_property
    def anchors(self) -> ndarray:
        return np.insert(self.knots, MIDDLE, 0.0, axis=0)

    @cached_property
    def ends(self) -> tuple[ndarray, ndarray]:
        """The least and the largest u of each stretch."""
        far = np.full_like(self.knots[:1], math.inf)
        return np.concatenate([-far, self.knots]) - self.anchors, np.concatenate([self.knots, far]) - self.anchors

    def ways(self, x: ndarray) -> ndarray:
        """The u of every stretch on the way from 0 to x."""
        return np.clip(x - self.anchors, *self.ends)

    @cached_property
    def _ways_to_anchors(self) -> ndarray:
        return np.array([self.ways(anchor) for anchor in self.anchors])

    def rises(self, curvatures: ndarray) -> ndarray:
        """How much a gradient with these curvatures changes from 0 to each anchor."""
        return (curvatures * self._ways_to_anchors).sum(axis=1)

    @cached_property
    def slopes(self) -> ndarray:
        """The two gradients at 0."""
        return self.tilt + np.array([(1 - self.share) * self.apart, -self.share * self.apart])

    @cached_property
    def mean_curvatures(self) -> ndarray:
        first, second = self.curvatures
        return self.share * first + (1 - self.share) * second

    @cached_property
    def mean_rises(self) -> ndarray:
        return self.rises(self.mean_curvatures)

    def height(self, x: ndarray) -> ndarray:
        """The mean function without its tilt, in each coordinate."""
        u = self.ways(x)
        return (u * (self.mean_rises + self.mean_curvatures * u / 2)).sum(axis=0)

    @cached_property
    def heights(self) -> ndarray:
        """The same at the anchors."""
        return np.array([self.height(anchor) for anchor in self.anchors])

    def mean_gradient(self, x: ndarray) -> ndarray:
        return self.tilt + (self.mean_curvatures * self.ways(x)).sum(axis=0)

    @cached_property
    def deviation(self) -> tuple[ndarray, ndarray]:
        """The root of the gradients' variance over the workers, with its sign: at the anchors, and its rise with u."""
        first, second = self.curvatures
        root = np.sqrt(self.share * (1 - self.share))
        return root * (self.apart + self.rises(first - second)), root * (first - second)

    @property
    def zeta2_star(self) -> ndarray:
        return (self.tilt**2 + self.deviation[0][MIDDLE] ** 2).sum(axis=0)

    @property
    def zeta2_sup(self) -> ndarray:
        at_anchors, rises = self.deviation
        return np.where(rises[OUTER].any(axis=(0, 1)), math.inf, (at_anchors**2).max(axis=0).sum(axis=0))

    @cached_property
    def _gradients_at_anchors(self) -> ndarray:
        return self.slopes[:, None] + np.array([self.rises(own) for own in self.curvatures])

    @np.errstate(invalid="ignore")
    def steepest(self, radius: ndarray | float = math.inf) -> ndarray:
        """The longest gradient of a worker where no coordinate exceeds the radius."""
        outer = self.curvatures[:, OUTER]
        beyond = np.where(outer == 0, 0.0, outer * OUTWARDS * np.maximum(radius - abs(self.anchors[OUTER]), 0.0))
        gradients = np.concatenate([self._gradients_at_anchors, self._gradients_at_anchors[:, OUTER] + beyond], axis=1)
        return np.sqrt((gradients**2).max(axis=1).sum(axis=1).max(axis=0))

    @property
    def have_minimisers(self) -> ndarray:
        """Whether each of the two functions attains its infimum."""
        rise = _rise_outwards(self._gradients_at_anchors[:, OUTER], self.curvatures[:, OUTER])
        return np.asarray(rise.all(axis=(0, 1, 2)))

    @property
    @np.errstate(all="ignore")
    def is_least_at_zero(self) -> ndarray:
        """Whether 0 is the only minimiser of the mean function without its tilt."""
        curvatures, rises = self.mean_curvatures, self.mean_rises
        u = np.clip(np.where(curvatures > 0, -rises / curvatures, 0.0), *self.ends)
        bottoms = np.delete(self.heights + u * (rises + curvatures * u / 2), MIDDLE, axis=0)
        is_ordered = (self.knots[0] < 0) & (self.knots[1] > 0) & (np.diff(self.knots, axis=0) >= 0).all(axis=0)
        lies_above = (bottoms > CLEARLY * self.heights[[0, 2]].min(axis=0)).all(axis=0)
        is_bounded = _rise_outwards(rises[OUTER], curvatures[OUTER]).all(axis=0)
        return (is_ordered & (curvatures[MIDDLE] > 0) & lies_above & is_bounded).all(axis=0)


def _rise_outwards(gradients: ndarray, curvatures: ndarray) -> ndarray:
    return (curvatures > 0) | ((curvatures == 0) & (OUTWARDS * gradients >= 0))
