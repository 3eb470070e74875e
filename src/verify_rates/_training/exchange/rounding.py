"""Dense vectors as bytes on the host, perhaps rounded to 16 or 8 bits.

An entry is rounded up or down at random, so that it is right on average.  Zeros stay, and divergence stays visible.
NumPy makes the temporary arrays, since PyTorch's aligned ones fragment the heap by as much as a whole vector.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor

from verify_rates._training.exchange.mailbox import as_bytes
from verify_rates.solvers._weight_exchange import BLOCK

LEVELS = 127  # of either sign
DRAW_VALUES = 2**16  # float32 holds a level with so many fractions exactly
LEAST_SCALE = (LEVELS + 1) * torch.finfo(torch.float32).tiny  # so that no spacing is subnormal
EXPONENT = 0xFF << 23  # its bits in float32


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
        blocks = torch.from_numpy(_empty_blocks(count))
        entries = blocks.view(-1)[:count].copy_(payload.view(self.dtype)[-count:])
        if self.dtype == torch.int8:
            blocks.mul_(payload[:-count].view(torch.float32)[:, None])
        return entries.to(dtype)


EXACT = Rounding()


def _in_8_bits(v: np.ndarray, draws: np.ndarray) -> Tensor:
    """The spacing of each block, and then all levels."""
    blocks = _empty_blocks(len(v))
    entries = np.abs(v, out=blocks.ravel()[: len(v)])
    scales = torch.from_numpy(blocks).amax(1, keepdim=True).clamp_(min=LEAST_SCALE)
    entries[:] = v
    torch.from_numpy(blocks).div_(scales)
    levels = _round(entries, LEVELS, draws).astype(np.int8)
    return torch.from_numpy(np.concatenate([as_bytes(scales / LEVELS).numpy(), levels.view(np.uint8)]))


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


def _empty_blocks(count: int) -> np.ndarray:
    """Room for so many entries, and zeros after them."""
    entries = np.empty(count + -count % BLOCK, np.float32)
    entries[count:] = 0
    return entries.reshape(-1, BLOCK)
