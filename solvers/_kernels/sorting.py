"""The largest absolute values ("sizes") of a short vector, by Batcher's bitonic sorting network.

A network makes a fixed sequence of comparisons, so it has no branch to mispredict, unlike a search.  The key of an
entry is the upper 32 bits of its size; as integers, keys have the order of the sizes.  ``largest_keys`` emits LLVM code
that finds the 16 largest keys.  LANES is the number of floats in a vector register.
"""

import sys
from collections.abc import Sequence

import numpy as np
from llvmlite import ir
from numba import types
from numba.core import cgutils
from numba.core.base import BaseContext
from numba.core.typing import Signature
from numba.extending import intrinsic

from verify_rates.solvers._kernels.simd_vectors import LANES, WORD, at, everywhere, taken

RANK_BITS = 4
RANKS = 2**RANK_BITS  # so many of the largest are found
ENTRIES = LANES * RANKS  # of a vector, at most
KEY = ir.IntType(32)


def _keys(builder: ir.IRBuilder, data: ir.Value, size: ir.Value) -> ir.Value:
    """The upper 32 bits of the sizes in any order, padded with zeros to ENTRIES."""
    block, floats, all_keys = ir.VectorType(KEY, LANES), ir.VectorType(KEY, 2 * LANES), ir.VectorType(KEY, ENTRIES)
    memory = cgutils.alloca_once(builder, block, size=RANKS + 1)
    memory.align = 64
    whole = builder.bitcast(memory, all_keys.as_pointer())
    builder.store(all_keys(None), whole, align=64)
    order = [0, 1, 4, 5, 2, 3, 6, 7]  # one instruction on AVX2

    def read(first: ir.Value) -> ir.Value:
        halves = builder.load(at(builder, data, first, floats), align=8)
        return builder.and_(
            taken(builder, halves, halves, [2 * j + (sys.byteorder == "little") for j in order]), block(2**31 - 1)
        )

    full = builder.udiv(size, WORD(LANES))
    with cgutils.for_range(builder, full) as loop:
        builder.store(read(builder.mul(loop.index, WORD(LANES))), builder.gep(memory, [loop.index]))
    # The last LANES entries overlap the full blocks.  Those that were read already become 0.
    rest = everywhere(builder, builder.trunc(builder.urem(size, WORD(LANES)), KEY))
    new = builder.icmp_signed(">=", rest, block([LANES - j for j in order]))
    builder.store(builder.select(new, read(builder.sub(size, WORD(LANES))), block(None)), builder.gep(memory, [full]))
    return builder.load(whole, align=64)


def _network(builder: ir.IRBuilder, keys: ir.Value) -> ir.Value:
    """Sort LANES lists side by side.  Then merge them in pairs, and keep the larger half each time."""
    axes = [
        *range(RANK_BITS),
        RANK_BITS + 2,
        RANK_BITS + 1,
        RANK_BITS,
    ]  # what each bit of a place means: a bit of the rank, or of the list

    def places() -> np.ndarray:
        return np.arange(2 ** len(axes)).reshape((2,) * len(axes))

    for merged in range(len(axes)):
        for bit in (merged, *reversed(range(min(merged, RANK_BITS)))):
            j = axes.index(bit)
            axes[0], axes[j] = bit, axes[0]
            first, second = places().swapaxes(0, j)
            if bit == merged:  # the largest of one list meets the smallest of the other
                second = np.flip(second, tuple(k for k, other in enumerate(axes[1:]) if other < bit))
            a, b = taken(builder, keys, keys, first), taken(builder, keys, keys, second)
            larger = builder.icmp_signed(">", a, b)
            keys = builder.select(larger, a, b)
            if bit < RANK_BITS:
                keys = taken(builder, keys, builder.select(larger, b, a), places())
            else:
                del axes[0]
    return taken(builder, keys, keys, places().transpose(np.argsort(axes)[::-1]))


@intrinsic
def largest_keys(context, v, out):
    """Write the upper 32 bits of the RANKS largest sizes to scratch memory, descending.

    v has LANES to ENTRIES contiguous floats.
    """

    def generate(c: BaseContext, builder: ir.IRBuilder, sig: Signature, args: Sequence[ir.Value]) -> ir.Value:
        array = c.make_array(sig.args[0])(c, builder, args[0])
        found = _network(builder, _keys(builder, array.data, array.nitems))
        builder.store(found, builder.bitcast(args[1], found.type.as_pointer()), align=4)
        return c.get_dummy_value()

    return (types.void(v, out), generate) if v.layout == "C" and v.dtype == types.float64 else None
