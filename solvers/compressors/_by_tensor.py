"""The compressors that work in tiles or on matrices, for a model that consists of tensors."""

import math
from abc import abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property
from types import ModuleType
from typing import ClassVar

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers._tensors import Shapes, Tensor, cosine_transform, joined, tensors_in
from verify_rates.solvers.compressors.base import FLOAT_BITS, BaseCompressor, index_bits
from verify_rates.solvers.compressors.blocks import BlockTopK, DctTopK
from verify_rates.solvers.compressors.common import TopK

ROUNDING = 1e-12  # relative, of a share times a count


@dataclass(frozen=True)
class ByTensor(BaseCompressor):
    """``flat`` is the compressor for plain vectors.  A model of another size d gets bits in proportion."""

    random: ClassVar[bool] = False
    flat: BaseCompressor
    shapes: Shapes

    def __post_init__(self) -> None:
        vars(self)["name"] = self.flat.name  # on the class, a name would enter the catalogue

    @cached_property
    def tensors(self) -> list[Tensor]:
        return tensors_in(self.shapes)

    @abstractmethod
    def _delta(self, tensor: Tensor) -> float:
        """The contraction constant on one tensor."""

    @abstractmethod
    def _values(self, tensor: Tensor) -> int:
        """The numbers that are sent for one tensor."""

    def _index_bits(self, tensor: Tensor) -> int:
        return 0

    def _total(self, amount: Callable[[Tensor], int], d: int) -> float:
        return sum(map(amount, self.tensors)) * d / sum(tensor.size for tensor in self.tensors)

    def classes(self, d: int) -> dict[str, float]:
        return {"delta": min(map(self._delta, self.tensors))}

    def values(self, d: int) -> int:
        """The numbers in a message."""
        return round(self._total(self._values, d))

    def bits(self, d: int) -> float:
        return self._total(lambda tensor: self._values(tensor) * (FLOAT_BITS + self._index_bits(tensor)), d)

    def compiled(self) -> tuple[Callable[..., float], np.ndarray]:
        raise Unsupported(f"compiled code for {self.name} on each tensor; engine='numpy' runs it")

    def describe(self) -> str:
        return self.flat.describe()


@dataclass(frozen=True)
class InTiles(ByTensor):
    """DeMo's top-k: k entries, or the share of them, in every tile of up to ``chunk`` by ``chunk`` entries."""

    flat: BlockTopK
    share: float | None = None

    def _area(self, tensor: Tensor) -> int:
        return math.prod(tensor.tile(self.flat.chunk))

    def _kept(self, tensor: Tensor) -> int:
        if self.share is None:
            return min(self.flat.k, self._area(tensor))
        return math.ceil(self.share * self._area(tensor) * (1 - ROUNDING))

    def _delta(self, tensor: Tensor) -> float:
        return self._kept(tensor) / self._area(tensor)

    def _values(self, tensor: Tensor) -> int:
        return tensor.size // self._area(tensor) * self._kept(tensor)

    def _index_bits(self, tensor: Tensor) -> int:
        return index_bits(self._area(tensor))

    def rows(self, v: np.ndarray, gens: Sequence[np.random.Generator], xp: ModuleType) -> np.ndarray:
        return joined((self._compressed(tensor, v, xp) for tensor in self.tensors), v, xp)

    def _compressed(self, tensor: Tensor, v: np.ndarray, xp: ModuleType) -> np.ndarray:
        in_cosines = isinstance(self.flat, DctTopK)
        tiles = tensor.tiles(v, self.flat.chunk, xp)
        if in_cosines:
            tiles = cosine_transform(tiles, xp)
        largest = TopK(self._kept(tensor)).rows(xp.reshape(tiles, (-1, self._area(tensor))), (), xp)
        tiles = xp.reshape(largest, tiles.shape)
        return cosine_transform(tiles, xp, inverse=True) if in_cosines else tiles

    def describe(self) -> str:
        if self.share is None:
            return self.flat.describe()
        return f"{self.name}(k={100 * self.share:.12g}%, chunk={self.flat.chunk})"


@dataclass(frozen=True)
class InFactors(ByTensor):
    """The best approximation of every matrix at a rank.  A tensor is sent whole if its factors are no shorter."""

    rank: int

    def _values(self, tensor: Tensor) -> int:
        return min(tensor.size, self.rank * (tensor.rows + tensor.columns))

    def _delta(self, tensor: Tensor) -> float:
        return 1.0 if self._values(tensor) == tensor.size else self.rank / min(tensor.rows, tensor.columns)

    def rows(self, v: np.ndarray, gens: Sequence[np.random.Generator], xp: ModuleType) -> np.ndarray:
        return xp.concat([self._compressed(tensor, tensor.of(v), xp) for tensor in self.tensors], axis=1)

    def _compressed(self, tensor: Tensor, v: np.ndarray, xp: ModuleType) -> np.ndarray:
        if self._values(tensor) == tensor.size:
            return v
        is_finite = xp.all(xp.isfinite(v), axis=-1, keepdims=True)  # the rows may belong to different runs
        matrices = xp.reshape(xp.where(is_finite, v, xp.zeros_like(v)), (-1, tensor.rows, tensor.columns))
        left, s, right = xp.linalg.svd(matrices, full_matrices=False)
        leading = slice(self.rank)
        best = (left[:, :, leading] * s[:, None, leading]) @ right[:, leading, :]
        return xp.where(is_finite, xp.reshape(best, v.shape), v)
