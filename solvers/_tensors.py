"""Where a model's tensors lie in its vector.  They follow each other, and each is stored row by row."""

import math
from collections.abc import Iterable, Mapping
from functools import lru_cache
from numbers import Integral
from types import ModuleType
from typing import NamedTuple

import numpy as np

from verify_rates.errors import UsageError, quoted
from verify_rates.solvers._chunks import dct_basis, largest_divisor
from verify_rates.solvers._inputs.problem_kinds import first_problem

Shapes = tuple[tuple[int, ...], ...]


class Tensor(NamedTuple):
    """A tensor as a matrix.  Its first axis gives the rows, as in Muon and PowerSGD; a vector is one row."""

    first: int
    rows: int
    columns: int
    is_matrix: bool

    @property
    def size(self) -> int:
        return self.rows * self.columns

    def of(self, v: np.ndarray) -> np.ndarray:
        """Its entries of v, (..., d)."""
        return v[..., self.first : self.first + self.size]

    def tile(self, chunk: int) -> tuple[int, int]:
        """The sides of DeMo's tiles: the largest divisors of its own sides that are at most ``chunk``."""
        return largest_divisor(self.rows, chunk), largest_divisor(self.columns, chunk)

    def tiles(self, v: np.ndarray, chunk: int, xp: ModuleType) -> np.ndarray:
        """Its entries of v as tiles, (rows of tiles of all workers, tiles in a row, height, width)."""
        height, width = self.tile(chunk)
        return xp.permute_dims(xp.reshape(self.of(v), (-1, height, self.columns // width, width)), (0, 2, 1, 3))


def joined(tiled: Iterable[np.ndarray], like: np.ndarray, xp: ModuleType) -> np.ndarray:
    """The tiles of all tensors as vectors again."""
    parts = [xp.reshape(xp.permute_dims(tiles, (0, 2, 1, 3)), (*like.shape[:-1], -1)) for tiles in tiled]
    return xp.concat(parts, axis=-1)


@lru_cache
def _basis_on(xp: ModuleType, side: int) -> np.ndarray:
    """It is kept, since each upload would make the host wait for a GPU."""
    return xp.asarray(np.array(dct_basis(side)))


def cosine_transform(tiles: np.ndarray, xp: ModuleType, inverse: bool = False) -> np.ndarray:
    """The orthonormal DCT-II along both sides of every tile."""
    left, right = (_basis_on(xp, side) for side in tiles.shape[-2:])
    return left.T @ tiles @ right if inverse else left @ tiles @ right.T


def tensors_in(shapes: Shapes) -> list[Tensor]:
    """The tensors of these shapes.

    >>> [tuple(tensor) for tensor in tensors_in(((4, 2, 3), (4,)))]
    [(0, 4, 6, True), (24, 1, 4, False)]
    """
    tensors = []
    first = 0
    for shape in shapes:
        is_matrix = len(shape) > 1
        rows = shape[0] if is_matrix else 1
        tensors.append(Tensor(first, rows, math.prod(shape) // rows, is_matrix))
        first += math.prod(shape)
    return tensors


def share_of_factor(shapes: Shapes, rank: int, is_left: bool) -> float:
    """The numbers in one of PowerSGD's two messages, over those of the model.  The first also has the vectors."""
    tensors = tensors_in(shapes)
    numbers = 0
    for tensor in tensors:
        if tensor.is_matrix:
            numbers += min(rank, tensor.rows, tensor.columns) * (tensor.rows if is_left else tensor.columns)
        elif is_left:
            numbers += tensor.size
    return numbers / sum(tensor.size for tensor in tensors)


def shapes_of(problem: object) -> Shapes:
    """The shapes of a problem's tensors; there are none if its model is a plain vector."""
    return getattr(first_problem(problem), "tensor_shapes", ())


def read_shapes(given: object, d: int) -> Shapes:
    """A user's list of shapes, or a dict of them by name.  They must have d entries together."""
    listed = given.values() if isinstance(given, Mapping) else given
    wrong = UsageError(f"shapes must list the shape of each tensor, as in [(32, 64), (32,)], not {quoted(given)}.")
    if not isinstance(listed, Iterable):
        raise wrong
    shapes = []
    for shape in listed:
        if not isinstance(shape, (tuple, list)) or not all(isinstance(k, Integral) and int(k) > 0 for k in shape):
            raise wrong
        shapes.append(tuple(map(int, shape)))
    entries = sum(map(math.prod, shapes))
    if entries != d:
        raise UsageError(f"the shapes have {entries} entries together, but d is {d}.")
    return tuple(shapes)
