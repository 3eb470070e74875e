"""The loop of entrywise operations as one kernel on an NVIDIA GPU, for all tensors of a model.

Triton compiles it, which PyTorch's builds for CUDA bring along.  A block of threads takes some entries of one piece,
and finds that piece of each vector in a table of addresses.  So weights and gradients stay where they are.
"""

import linecache
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from functools import cache
from typing import cast

import numpy as np
import torch
from torch import Tensor

from verify_rates._training.loops import FORMULAS, Loop, Term
from verify_rates._training.parameters import Piece, Reader
from verify_rates.solvers._engine.torch_arrays import upload

BLOCK = 1024  # entries

# Triton's own quotient and root of float32 are only approximate.
HEAD = """
import triton
import triton.language as tl

@triton.jit
def quotient(a, b):
    return {quotient}

@triton.jit
def root(a):
    return {root}

@triton.jit
def hashed(entry, place):
    bits = entry.to({bits}, bitcast=True).to(tl.uint64)
    h = bits.to(tl.uint32) + (bits >> 32).to(tl.uint32) + place.to(tl.uint32) * 0x1E3779B9
    h = (h ^ (h >> 16)) * 0x05EBCA6B
    h = (h ^ (h >> 13)) * 0x42B2AE35
    return (h ^ (h >> 16)).to(tl.int32, bitcast=True)

@triton.jit
def loop(blocks, all_addresses, all_numbers, totals):
    block = tl.program_id(0).to(tl.int64)
    piece, group = tl.load(blocks + 4 * block), tl.load(blocks + 4 * block + 1)
    first, left = tl.load(blocks + 4 * block + 2), tl.load(blocks + 4 * block + 3).to(tl.int32)
    addresses, numbers = all_addresses + {vectors} * piece, all_numbers + {numbers} * group
    i = tl.arange(0, {block})
    inside = i < left
"""
IN_FORMAT = {
    torch.float32: {"bits": "tl.uint32", "quotient": "tl.div_rn(a, b)", "root": "tl.sqrt_rn(a)"},
    torch.float64: {"bits": "tl.uint64", "quotient": "a / b", "root": "tl.sqrt(a)"},
}
ENTRIES = {torch.float32: "tl.float32", torch.float64: "tl.float64", torch.bool: "tl.int8"}


def blocks_of(pieces: Sequence[Piece], device: torch.device) -> Tensor:
    """Return a row for each block: its piece, that piece's group, its first entry in the piece, and its entries."""
    tables = []
    for k, piece in enumerate(pieces):
        size = piece.in_vector.stop - piece.in_vector.start
        firsts = np.arange(0, size, BLOCK)
        tables.append(np.column_stack(np.broadcast_arrays(k, piece.group, firsts, np.minimum(BLOCK, size - firsts))))
    return upload(np.concatenate(tables), device)


class CudaLoop(Loop):
    formulas = FORMULAS | {
        "truediv": "quotient({0}, {1})",
        "divide": "quotient({0}, {1})",
        "neg": "{0} * -1.0",
        "sqrt": "root({0})",
        "sign": "({0} > 0).to({0}.dtype) - ({0} < 0).to({0}.dtype)",
        "clip": "tl.where({0} > {1}, {1}, tl.where({0} < -{1}, -{1}, {0}))",
        "outside": "tl.where({0} == 0, {1}, 0)",
        "inside": "tl.where({0} == 0, 0, {1})",
    }
    hash_term = "hashed({0}, i)"
    not_finite_term = "(({0} - {0}) != 0).to(tl.int32)"
    load_line = "tl.load(v{0} + i, inside)"
    store_line = "tl.store(v{0} + i, {1}, inside)"
    total_line = "tl.store(totals + {0} * tl.num_programs(0) + block, tl.sum(tl.where(inside, {1}, 0)))"

    def __init__(self, dtype: torch.dtype, pieces: Sequence[Piece], blocks: Tensor) -> None:
        super().__init__(dtype, pieces)
        self.blocks = blocks

    def _repeated(self, entries: Tensor) -> str:
        """The kernel reads that number, since the host would have to wait for it."""
        return f"tl.load(v{self._place(Term(entries))})"

    def _code(self) -> str:
        words = IN_FORMAT[self.dtype]
        head = HEAD.format(vectors=len(self.vectors), numbers=len(self._numbers), block=BLOCK, **words)
        body = [f"c{k} = tl.load(numbers + {k})" for k in range(len(self._numbers))]
        for k, vector in enumerate(self.vectors):
            dtype = vector.source.dtype if isinstance(vector.source, Tensor) else self.dtype
            offset = "" if vector.is_repeated else " + first"
            body.append(f"v{k} = tl.load(addresses + {k}).to(tl.pointer_type({ENTRIES[dtype]})){offset}")
        return head + "".join(f"    {line}\n" for line in body + self._lines + self._stores)

    def run(self) -> Tensor:
        device = self.blocks.device
        starts = np.array([piece.in_vector.start for piece in self.pieces])
        in_use: list[Tensor] = []  # a reader may return a copy, which must live until the launch
        addresses = np.empty((len(self.pieces), len(self.vectors)), np.int64)
        for k, vector in enumerate(self.vectors):
            if isinstance(entries := vector.source, Tensor):
                in_use.append(entries := entries if vector.is_repeated else entries.contiguous())
                addresses[:, k] = entries.data_ptr() + starts * (entries.stride(0) * entries.itemsize)
            else:
                in_use += (of_pieces := cast(Reader, entries)(self.pieces))
                addresses[:, k] = list(map(Tensor.data_ptr, of_pieces))

        tables = upload(addresses, device), upload(self._numbers_by_group(), device)
        totals = torch.empty((self.count_of_totals, len(self.blocks)), dtype=torch.int32, device=device)
        with torch.cuda.device(device) if device.type == "cuda" else nullcontext():
            # A fused product and sum would round once, so the bits would depend on how the step is cut into loops.
            _compiled(self._code())[len(self.blocks),](self.blocks, *tables, totals, enable_fp_fusion=False)
        return totals


@cache
def _compiled(code: str) -> dict[tuple[int], Callable[..., None]]:
    name = f"<verify-rates loop {hash(code)}>"
    linecache.cache[name] = len(code), None, code.splitlines(keepends=True), name  # Triton reads the source
    scope: dict[str, object] = {"__name__": __name__}
    exec(compile(code, name, "exec"), scope)
    return cast(dict, scope["loop"])
