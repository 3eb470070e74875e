"""A quadratic whose minimiser is a matrix of low rank."""

import math
from dataclasses import dataclass
from typing import ClassVar

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.problems.base import number
from verify_rates.problems.families.quadratic import Quadratic, _rotation
from verify_rates.solvers._chunks import largest_divisor
from verify_rates.solvers._tensors import Shapes


@dataclass(kw_only=True, eq=False)
class LowRankQuadratic(Quadratic):
    """A quadratic whose minimiser is a matrix of low rank, as in matrix sensing.

    The model is one matrix, which is as nearly square as d allows.  All other options are those of ``quadratic``.

    Parameters
    ----------
    rank : of the minimiser, whose nonzero singular values are equal.

    >>> f = LowRankQuadratic(d=12, rank=2)
    >>> f.tensor_shapes, int(np.linalg.matrix_rank(f.constants.x_star.reshape(3, 4)))
    (((3, 4),), 2)
    """

    name: ClassVar[str] = "low_rank_quadratic"
    d: int = 16
    rank: int = 1

    def _check(self) -> None:
        super()._check()
        self.rank = number("rank", self.rank, 1, whole=True)
        ((rows, columns),) = self.tensor_shapes
        if self.rank > rows:
            raise UsageError(f"rank must be at most {rows}, as the model is {rows} x {columns}, not {self.rank}.")
        rng = np.random.default_rng([self.seed, 2])
        left = _rotation(rng, rows)[:, : self.rank]
        right = _rotation(rng, columns)[:, : self.rank]
        self._centre = self.radius / math.sqrt(self.rank) * (left @ right.T).ravel()

    @property
    def tensor_shapes(self) -> Shapes:
        """That of the one matrix."""
        rows = largest_divisor(self.d, math.isqrt(self.d))
        return ((rows, self.d // rows),)
