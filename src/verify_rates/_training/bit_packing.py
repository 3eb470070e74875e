"""Floats and integers of any number of bits, as the bytes of one message."""

from __future__ import annotations

import math

import torch
from torch import Tensor

COUNT_BYTES = 16  # a message begins with the numbers of its floats and of its integers
# The product with this number moves the lowest bits of eight bytes into the highest byte.
COLLECTS_BITS = 0x0102040810204080


def pack(floats: Tensor, integers: Tensor, width: int) -> Tensor:
    """The integers lie below 2**width.  They go in planes: first of their whole bytes, then of their other bits."""
    integers = integers.flatten()
    counts = torch.tensor([floats.numel(), len(integers)], device=floats.device)
    parts = [counts.view(torch.uint8)]
    if floats.numel():
        parts.append(floats.flatten().clone(memory_format=torch.contiguous_format).view(torch.uint8))
    for shift, bits in _planes(width if len(integers) else 0):
        plane = (integers >> shift).to(torch.uint8)
        if bits == 1:
            words = torch.nn.functional.pad(plane & 1, (0, -len(plane) % 8)).view(torch.int64)
            plane = (words * COLLECTS_BITS >> 56).to(torch.uint8)
        parts.append(plane)
    return torch.cat(parts)


def unpack(message: Tensor, dtype: torch.dtype, width: int) -> tuple[Tensor, Tensor]:
    floats, count = message[:COUNT_BYTES].view(torch.int64).tolist()
    _, values, rest = message.tensor_split([COUNT_BYTES, COUNT_BYTES + floats * dtype.itemsize])
    integers = message.new_zeros(count, dtype=integer_type(width))
    every_byte = torch.arange(256, device=message.device)
    bits_of_byte = (every_byte[:, None] >> every_byte[:8] & 1).to(torch.uint8).view(torch.int64).flatten()
    for shift, bits in _planes(width if count else 0):
        plane, rest = rest.tensor_split([math.ceil(count * bits / 8)])
        if bits == 1:
            plane = bits_of_byte[plane.int()].view(torch.uint8)[:count]
        integers.add_(plane, alpha=2**shift)
    return values.view(dtype), integers


def integer_type(width: int) -> torch.dtype:
    return torch.int32 if width < 32 else torch.int64


def _planes(width: int) -> list[tuple[int, int]]:
    """The lowest bit of each plane, and its number of bits."""
    in_bytes = width - width % 8
    return [(shift, 8) for shift in range(0, in_bytes, 8)] + [(shift, 1) for shift in range(in_bytes, width)]
