"""Products of dense rows with a vector, four rows at a time.

A batch of a large table waits for the memory.  Four rows are four streams, which the processor fetches side by side.
"""

import numpy as np
from llvmlite import ir
from numba import types
from numba.core import cgutils
from numba.extending import intrinsic

from verify_rates.solvers._kernels.bits import soon
from verify_rates.solvers._kernels.kernel_cache import kept
from verify_rates.solvers._kernels.simd_vectors import PLACE, WORD, at

TOGETHER = 4  # rows
PARTIAL_SUMS = 16  # of one row; they are added in the order of bits.dot, on every machine
HEAD, LINE = 64, 8  # entries of a row that are fetched before the processor finds the stream, and those of a cache line


def _total(builder, sums):
    lanes = [builder.extract_element(sums, PLACE(k)) for k in range(PARTIAL_SUMS)]

    def of_four(a, b, c, d):
        return builder.fadd(builder.fadd(a, b), builder.fadd(c, d))

    return of_four(*(of_four(*lanes[k::4]) for k in range(4)))


@intrinsic
def _four_dots(context, samples, rows, first, x, z):
    """``z[k] = samples[rows[k]] @ x`` for four k from ``first`` on,
    without the entries after the last whole sixteen.
    """

    def generate(c, builder, sig, args):
        table, point = (c.make_array(sig.args[k])(c, builder, args[k]) for k in (0, 3))
        wide = ir.VectorType(ir.DoubleType(), PARTIAL_SUMS)
        places = [builder.add(args[2], WORD(k)) for k in range(TOGETHER)]
        starts = [builder.mul(builder.load(builder.gep(args[1], [k])), point.nitems) for k in places]
        sums = [cgutils.alloca_once_value(builder, wide([0.0] * PARTIAL_SUMS)) for _ in places]
        with cgutils.for_range(builder, builder.udiv(point.nitems, WORD(PARTIAL_SUMS))) as loop:
            column = builder.mul(loop.index, WORD(PARTIAL_SUMS))
            part = builder.load(at(builder, point.data, column, wide), align=8)
            for start, partial in zip(starts, sums, strict=True):
                entries = builder.load(at(builder, table.data, builder.add(start, column), wide), align=8)
                builder.store(builder.fadd(builder.load(partial), builder.fmul(entries, part)), partial)
        for k, partial in zip(places, sums, strict=True):
            builder.store(_total(builder, builder.load(partial)), builder.gep(args[4], [k]))
        return c.get_dummy_value()

    return types.void(samples, rows, types.int64, x, z), generate


@kept(_nrt=False, forceinline=True)
def dense_margins(samples, rows, size, x, z):
    """``z[k] = samples[rows[k]] @ x`` for k below size.  Both scratch lists are filled up to a multiple of four."""
    d = x.size
    for k in range(size, (size + TOGETHER - 1) & -TOGETHER):
        rows[k] = rows[0]
    for k in range(size):
        for j in range(0, min(d, HEAD), LINE):
            soon(samples, rows[k] * np.uint64(d) + np.uint64(j))
    for first in range(0, size, TOGETHER):
        _four_dots(samples, rows, first, x, z)
        a, b, c, e = samples[rows[first]], samples[rows[first + 1]], samples[rows[first + 2]], samples[rows[first + 3]]
        p, q, r, s = z[first], z[first + 1], z[first + 2], z[first + 3]
        for j in range(np.uint64(d & -PARTIAL_SUMS), np.uint64(d)):
            p += a[j] * x[j]
            q += b[j] * x[j]
            r += c[j] * x[j]
            s += e[j] * x[j]
        z[first], z[first + 1], z[first + 2], z[first + 3] = p, q, r, s
