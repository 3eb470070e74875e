"""Dense vectors as bytes on the host, perhaps rounded to 16 or 8 bits.

An entry is rounded up or down at random, so that it is right on average.  Zeros stay, and divergence stays visible.
NumPy makes the temporary arrays, since PyTorch's aligned ones fragment the heap by as much as a whole vector.
"""

import math
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor

from verify_rates._training.exchange.mailbox import as_bytes
from verify_rates.solvers._kernels.kernel_cache import kept
from verify_rates.solvers._wire.formats import BLOCK, LEVELS

DRAW_VALUES = 2**16  # float32 holds a level with so many fractions exactly
LEAST_SCALE = (LEVELS + 1) * torch.finfo(torch.float32).tiny  # so that no spacing is subnormal
EXPONENT, MAGNITUDE = 0xFF << 23, 2**31 - 1  # their bits in float32


class Rounding(NamedTuple):
    dtype: torch.dtype | None = None  # None keeps all bits
    seed: tuple[int, ...] = ()  # of this rank and exchange

    def encode(self, v: Tensor, *piece: int) -> Tensor:
        """Each piece has its own draws, so that they do not depend on the order in which threads work."""
        if self.dtype is None or self.dtype == torch.float32 or not len(v):
            return as_bytes(v.to(self.dtype))
        draws = np.random.SFC64([*self.seed, *piece]).random_raw(len(v) // 4 + 1).view(np.uint16)[: len(v)]
        entries = v.float().numpy()
        with np.errstate(all="ignore"):
            return _in_8_bits(entries, draws) if self.dtype == torch.int8 else _in_16_bits(entries, draws, self.dtype)

    def decode(self, payload: Tensor, count: int, dtype: torch.dtype) -> Tensor:
        if not len(payload):
            return payload.new_zeros((), dtype=dtype).expand(count)
        if self.dtype is None or self.dtype == dtype:
            return payload.view(dtype)
        entries = torch.from_numpy(np.empty(count, np.float32))
        self.decode_into(payload, entries)
        return entries.to(dtype)

    def decode_into(self, payload: Tensor, v: Tensor, *, adds: bool = False) -> None:
        """Overwrite v with the message, or add the message to it."""
        if self.dtype == torch.int8 and len(payload):
            spacings, levels = np.split(payload.numpy(), [-len(v)])
            _from_levels(spacings.view(np.float32), levels.view(np.int8), v.numpy(), adds)
        elif adds:
            v += self.decode(payload, len(v), v.dtype)
        elif len(payload):
            v.copy_(payload.view(self.dtype or v.dtype))
        else:
            v.zero_()


EXACT = Rounding()


def _in_8_bits(v: np.ndarray, draws: np.ndarray) -> Tensor:
    """The spacing of each block, and then all levels."""
    payload = np.empty(4 * math.ceil(len(v) / BLOCK) + len(v), np.uint8)
    spacings, levels = np.split(payload, [-len(v)])
    _to_levels(np.ascontiguousarray(v), draws, spacings.view(np.float32), levels.view(np.int8))
    return torch.from_numpy(payload)


@kept(error_model="numpy")
def _to_levels(v: np.ndarray, draws: np.ndarray, spacings: np.ndarray, levels: np.ndarray) -> None:
    for block in range(len(spacings)):
        places = range(np.uint64(block * BLOCK), np.uint64(min(len(v), (block + 1) * BLOCK)))  # unsigned is faster
        largest = np.float32(LEAST_SCALE).view(np.int32)
        for i in places:  # as integers, magnitudes keep their order, and NaN is the largest
            largest = max(largest, np.int32(np.float32(v[i]).view(np.int32) & MAGNITUDE))
        scale = np.int32(largest).view(np.float32)
        spacings[block] = scale / np.float32(LEVELS)
        for i in places:
            fractions = v[i] / scale * np.float32(LEVELS * DRAW_VALUES) + np.float32(draws[i])
            levels[i] = 0 if np.isnan(fractions) else np.int32(np.floor(fractions / np.float32(DRAW_VALUES)))


@kept()
def _from_levels(spacings: np.ndarray, levels: np.ndarray, v: np.ndarray, adds: bool) -> None:
    for block, spacing in enumerate(spacings):
        for i in range(np.uint64(block * BLOCK), np.uint64(min(len(v), (block + 1) * BLOCK))):
            entry = spacing * np.float32(levels[i])
            v[i] = v[i] + entry if adds else entry


def _in_16_bits(v: np.ndarray, draws: np.ndarray, dtype: torch.dtype) -> Tensor:
    limits = torch.finfo(dtype)
    powers = (v.view(np.int32) & EXPONENT).view(np.float32)
    powers.clip(max(limits.tiny, LEAST_SCALE), limits.max, out=powers)
    entries = _round(v / powers, 1 / limits.eps, draws)
    entries *= limits.eps
    entries *= powers
    return as_bytes(torch.from_numpy(draws).view(dtype).copy_(torch.from_numpy(entries)))


def _round(v: np.ndarray, factor: float, draws: np.ndarray) -> np.ndarray:
    """Overwrite v with one of the two whole numbers around ``factor*v``."""
    v *= factor * DRAW_VALUES
    v += draws
    v *= 1 / DRAW_VALUES
    return np.floor(v, out=v)
