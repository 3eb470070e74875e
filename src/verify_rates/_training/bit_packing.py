"""Floats and integers of any number of bits, as the bytes of one message."""

import math
from functools import cache

import torch
from torch import Tensor

COUNT_BYTES = 16  # a message begins with the numbers of its floats and of its integers
LOWEST_BITS = 0x0101010101010101
# The product with this number moves the lowest bits of eight bytes into the highest byte.
COLLECTS_BITS = 0x0102040810204080


def pack(floats: Tensor, integers: Tensor, width: int) -> Tensor:
    """The integers lie below 2**width.  They go in planes: first of their whole bytes, then of their other bits."""
    integers = integers.flatten()
    counts = torch.tensor([floats.numel(), len(integers)], device=floats.device)
    parts = [counts.view(torch.uint8)]
    if floats.numel():
        parts.append(floats.flatten().clone(memory_format=torch.contiguous_format).view(torch.uint8))
    whole, spare = divmod(width if len(integers) else 0, 8)
    parts += [(integers >> 8 * byte).to(torch.uint8) for byte in range(whole)]
    if spare:
        highest = (integers >> 8 * whole).to(torch.uint8)
        words = torch.nn.functional.pad(highest, (0, -len(highest) % 8)).view(torch.int64)
        planes = words >> torch.arange(spare, device=words.device)[:, None] & LOWEST_BITS
        parts.append((planes * COLLECTS_BITS >> 56).to(torch.uint8).flatten())
    return torch.cat(parts)


def unpack(message: Tensor, dtype: torch.dtype, width: int) -> tuple[Tensor, Tensor]:
    floats, count = message[:COUNT_BYTES].view(torch.int64).tolist()
    whole, spare = divmod(width if count else 0, 8)
    sizes = [COUNT_BYTES, floats * dtype.itemsize, *whole * [count], spare * math.ceil(count / 8)]
    _, values, *planes, of_bits = message.split_with_sizes(sizes)
    if spare:
        words = _bits_of_bytes(message.device)[:spare].gather(1, of_bits.view(spare, -1).long()).sum(0)
        planes.append(words.view(torch.uint8)[:count])
    integers = message.new_zeros(count, dtype=integer_type(width))
    for byte, plane in enumerate(planes):
        integers.add_(plane, alpha=256**byte)
    return values.view(dtype), integers


@cache
def _bits_of_bytes(device: torch.device) -> Tensor:
    """Entry (k, b) has eight bytes, whose bits number k are the eight bits of b."""
    every_byte = torch.arange(256, device=device)
    words = (every_byte[:, None] >> every_byte[:8] & 1).to(torch.uint8).view(torch.int64).flatten()
    return words << every_byte[:7, None]


def integer_type(width: int) -> torch.dtype:
    return torch.int32 if width < 32 else torch.int64
