"""A quadratic in which each worker is steep along other coordinates."""

from dataclasses import dataclass, field
from typing import ClassVar

import numpy as np

from verify_rates.problems.families.quadratic import Quadratic


@dataclass(kw_only=True, eq=False)
class OwnAxesQuadratic(Quadratic):
    """A quadratic whose workers pull in nearly orthogonal directions, although they share a minimiser by default.

    All workers have the curvature mu along the first coordinate, and L along the last.  The others are dealt to the
    workers in turn, and have the curvature L for their owner and mu for the rest.  The options are those of
    ``quadratic``, without ``common`` and ``rotate``.

    >>> f = OwnAxesQuadratic(n=2, d=4, mu=0.0)
    >>> f.grads(f.constants.x_star + 1).round(9).tolist()
    [[0.0, 1.0, 0.0, 1.0], [0.0, 0.0, 1.0, 1.0]]
    """

    name: ClassVar[str] = "own_axes_quadratic"
    common: bool = field(default=False, init=False, repr=False)
    rotate: bool = field(default=False, init=False, repr=False)

    def _hessians(self, rng: np.random.Generator) -> np.ndarray:
        curvatures = np.full((self.n, self.d), self.mu)
        dealt = np.arange(1, self.d - 1)
        curvatures[(dealt - 1) % self.n, dealt] = self.L
        curvatures[:, -1] = self.L
        return curvatures[:, :, None] * np.eye(self.d)
