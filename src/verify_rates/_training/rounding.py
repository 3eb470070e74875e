"""Dense vectors as bytes on the host, perhaps rounded to 16 or 8 bits.

An entry is rounded up or down at random, so that it is right on average.  Zeros stay, and divergence stays visible.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor

from verify_rates._training.codes import _power_of_two_below
from verify_rates._training.mailbox import as_bytes
from verify_rates.solvers._weight_exchange import BLOCK

LEVELS = 127  # of either sign
DRAW_VALUES = 2**16  # float32 holds the sum of a level and such a fraction exactly
LEAST_SCALE = (LEVELS + 1) * torch.finfo(torch.float32).tiny  # so that no spacing is subnormal


class Rounding(NamedTuple):
    dtype: torch.dtype | None = None  # None keeps all bits
    seed: tuple[int, ...] = ()  # of this rank and exchange

    def encode(self, v: Tensor, *piece: int) -> Tensor:
        """Each piece has its own draws, so that they do not depend on the order in which threads work."""
        if self.dtype is None or self.dtype == torch.float32 or not len(v):
            return as_bytes(v.to(self.dtype))
        if self.dtype == torch.int8:
            blocks = _blocks(v.float())
            scales = blocks.abs().amax(1, keepdim=True).clamp_(min=LEAST_SCALE)
            levels = self._whole((blocks / scales).mul_(LEVELS).flatten()[: len(v)], piece)
            return torch.cat([as_bytes(scales / LEVELS), as_bytes(levels.to(torch.int8))])
        limits = torch.finfo(self.dtype)
        spacing = _power_of_two_below(v).clamp_(max(limits.tiny, LEAST_SCALE), limits.max).mul_(limits.eps)
        units = v / spacing
        lower = units.floor()  # these have too many digits to add a draw to them
        return as_bytes(self._whole(units.sub_(lower), piece).add_(lower).mul_(spacing).to(self.dtype))

    def _whole(self, v: Tensor, piece: tuple[int, ...]) -> Tensor:
        """Round to whole numbers, in place."""
        draws = np.random.SFC64([*self.seed, *piece]).random_raw(len(v) // 4 + 1).view(np.uint16)[: len(v)]
        fractions = torch.from_numpy(draws.astype(np.float32)).add_(0.5)
        return v.add_(fractions, alpha=1 / DRAW_VALUES).floor_()

    def decode(self, payload: Tensor, count: int, dtype: torch.dtype) -> Tensor:
        if not len(payload):
            return payload.new_zeros((), dtype=dtype).expand(count)
        if self.dtype != torch.int8:
            return payload.view(self.dtype or dtype).to(dtype)
        scales, levels = payload[:-count].view(torch.float32), payload[-count:].view(torch.int8)
        return _blocks(levels.to(dtype)).mul_(scales[:, None]).flatten()[:count]


EXACT = Rounding()


def _blocks(v: Tensor) -> Tensor:
    missing = -len(v) % BLOCK
    return (torch.nn.functional.pad(v, (0, missing)) if missing else v).view(-1, BLOCK)
