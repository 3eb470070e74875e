"""The operations on matrices for a model that consists of tensors, such as the layers of a network.

A world is the object that carries out the operations of a step.  The usual one takes the whole model for one matrix.
``TensorWorld`` cuts the vector into its tensors, applies the operation to each as a matrix, and joins the results.
``world_for`` chooses it if the method has been given the shapes of the tensors.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from types import ModuleType

import numpy as np
from numpy import ndarray

from verify_rates.solvers._engine.arrays import ArrayWorld, world_of
from verify_rates.solvers._engine.device import DeviceWorld, world_on
from verify_rates.solvers._engine.plan import Plan, Seed
from verify_rates.solvers._tensors import Tensor, cosine_transform, joined, tensors_in


def world_for(plan: Plan, seed: Seed, xp: ModuleType = np) -> ArrayWorld:
    """The world of one seed that suits the model and the array library."""
    if not plan.method.shapes:
        return world_on(plan, seed, xp)
    return TensorWorld(**vars(world_of(plan, seed, xp)), tensors=tensors_in(plan.method.shapes))


@dataclass
class TensorWorld(DeviceWorld):
    """Every tensor has its own number of rows, so the argument ``rows`` of an operation has no effect."""

    tensors: list[Tensor] = field(default_factory=list, kw_only=True)

    def _each(self, result: Callable[[Tensor], ndarray]) -> ndarray:
        return self.xp.concat([result(tensor) for tensor in self.tensors], axis=-1)

    def _transposed(self, v: ndarray, rows: int) -> ndarray:
        matrices = self.xp.reshape(v, (-1, rows, v.shape[-1] // rows))
        return self.xp.reshape(self.xp.permute_dims(matrices, (0, 2, 1)), v.shape)

    def newton_schulz(self, v: ndarray, rows: int) -> ndarray:
        """As in Muon's code, a tall matrix is transposed for the iteration, and scaled by ``sqrt(rows/columns)``."""
        of_matrix = super().newton_schulz

        def result(tensor: Tensor) -> ndarray:
            if tensor.rows <= tensor.columns:
                return of_matrix(tensor.of(v), tensor.rows)
            wide = of_matrix(self._transposed(tensor.of(v), tensor.rows), tensor.columns)
            return math.sqrt(tensor.rows / tensor.columns) * self._transposed(wide, tensor.columns)

        return self._each(result)

    def orthogonalise(self, v: ndarray, rows: int, eps: float) -> ndarray:
        of_matrix = super().orthogonalise
        return self._each(lambda tensor: of_matrix(tensor.of(v), tensor.rows, eps))

    def low_rank_mean(self, v: ndarray, q: ndarray, rank: int, rows: int) -> tuple[ndarray, ndarray]:
        """As in PowerSGD's code, vectors are sent whole."""
        of_matrix = super().low_rank_mean
        pairs = {
            tensor: of_matrix(tensor.of(v), tensor.of(q), rank, tensor.rows)
            if tensor.is_matrix
            else (self.mean(tensor.of(v)), tensor.of(q))
            for tensor in self.tensors
        }
        return self._each(lambda tensor: pairs[tensor][0]), self._each(lambda tensor: pairs[tensor][1])

    def dct(self, v: ndarray, chunk: int, inverse: bool = False) -> ndarray:
        xp = self.xp
        return joined((cosine_transform(tensor.tiles(v, chunk, xp), xp, inverse) for tensor in self.tensors), v, xp)

    def idct(self, v: ndarray, chunk: int) -> ndarray:
        return self.dct(v, chunk, inverse=True)

    # Only matrices are trained through their factors.

    def cut_rank(self, v: ndarray, rows: int, cutoff: float) -> ndarray:
        of_matrix = super().cut_rank
        return self._each(lambda t: of_matrix(t.of(v), t.rows, cutoff) if t.is_matrix else t.of(v))

    def factor_step(self, g: ndarray, v: ndarray, rows: int, group: int, rank: int = 0) -> ndarray:
        of_matrix = super().factor_step
        return self._each(lambda t: of_matrix(t.of(g), t.of(v), t.rows, group, rank) if t.is_matrix else t.of(g))

    def factor_mean(self, x: ndarray, v: ndarray, rows: int, group: int, rank: int = 0) -> ndarray:
        of_matrix = super().factor_mean
        return self._each(lambda t: of_matrix(t.of(x), t.of(v), t.rows, group) if t.is_matrix else self.mean(t.of(x)))
