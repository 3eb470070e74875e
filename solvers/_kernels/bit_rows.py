"""Products with 32 binary rows at a time, for processors with AVX-512.

Four bits choose one of the 16 sums of four numbers (the method of four Russians).  One instruction makes eight such
choices, whereas a list of columns needs memory accesses for every entry.  A row is two 64-bit words;
:func:`packed` makes them.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
from llvmlite import ir
from numba import types
from numba.core import cgutils
from numba.core.base import BaseContext
from numba.core.typing import Signature
from numba.extending import intrinsic

from verify_rates.solvers._kernels.simd_vectors import FLOATS, LANES, PLACE, WORD, WORDS, at, call, everywhere, taken

ROWS, COLUMNS = 32, 128
ROW = ir.VectorType(WORD, 2)


def packed(A: Any) -> np.ndarray:
    """The rows of a binary CSR matrix as bytes.  Column 8j + l is bit 4j + l // 2 of word l % 2."""
    words, (rows, columns) = np.zeros((A.shape[0], 2), np.uint64), A.nonzero()
    np.bitwise_or.at(words, (rows, columns % 2), np.uint64(1) << (columns // 2).astype(np.uint64))
    return words.view(np.uint8).ravel()


def _row(builder: ir.IRBuilder, table: ir.Value, rows: ir.Value, k: int) -> ir.Value:
    first = builder.mul(builder.load(builder.gep(rows, [WORD(k)])), WORD(COLUMNS // 8))
    return builder.load(at(builder, table, first, ROW), align=8)


def _words(builder: ir.IRBuilder, table: ir.Value, rows: ir.Value, start: int) -> list[ir.Value]:
    """Two variables: the first words of LANES rows, and their second words."""
    parts = [
        _row(builder, table, rows, start + k) for k in (0, 2, 4, 6, 1, 3, 5, 7)
    ]  # this order needs the cheapest shuffles
    while len(parts) > 2:
        parts = [taken(builder, a, b, range(2 * a.type.count)) for a, b in zip(parts[::2], parts[1::2], strict=True)]
    places = np.arange(2 * LANES).reshape(2, -1, 2).T
    return [cgutils.alloca_once_value(builder, taken(builder, parts[0], parts[1], half)) for half in places]


def _interleaved(builder: ir.IRBuilder, table: ir.Value, rows: ir.Value, start: int) -> ir.Value:
    """A variable for four rows.  Bit 4j + r of its word l is column 8j + l of row r."""
    words = WORDS(None)
    for r in range(4):
        row = _row(builder, table, rows, start + r)
        row = taken(builder, row, row, [0, 1] * (LANES // 2))
        row = call(builder, "llvm.fshl.v8i64", row, row, WORDS([(r - l // 2) % 64 for l in range(LANES)]))
        words = builder.or_(words, builder.and_(row, WORDS([0x1111111111111111 << r] * LANES)))
    return cgutils.alloca_once_value(builder, words)


def _sums(builder: ir.IRBuilder, memory: ir.Value, places: list[ir.Value]) -> tuple[ir.Value, ir.Value]:
    """The 16 sums of subsets of four numbers, in two vectors."""
    *three, last = (everywhere(builder, builder.load(builder.gep(memory, [p]))) for p in places)
    low = FLOATS([-0.0] * LANES)
    for bit, v in enumerate(three):
        low = call(builder, "llvm.fma.v8f64", v, FLOATS([float(k >> bit & 1) for k in range(LANES)]), low)
    return low, builder.fadd(low, last)


def _chosen(builder: ir.IRBuilder, sums: tuple[ir.Value, ir.Value], words: ir.Value) -> ir.Value:
    """The sums that the lowest four bits of each word choose.  The words then lose these bits."""
    moved = builder.lshr(builder.load(words), WORDS([4] * LANES))
    found = call(builder, "llvm.x86.avx512.vpermi2var.pd.512", sums[0], builder.load(words), sums[1])
    builder.store(moved, words)
    return found


def _add_within(builder: ir.IRBuilder, vector: ir.Value, first: ir.Value, v: ir.Value) -> None:
    """Add v to the entries from ``first`` on, but touch nothing past the vector's end."""
    place = at(builder, vector.data, first, FLOATS)
    inside = builder.icmp_signed("<", WORDS(list(range(LANES))), everywhere(builder, builder.sub(vector.nitems, first)))
    old = call(builder, "llvm.masked.load.v8f64.p0", place, PLACE(8), inside, FLOATS(None), gives=FLOATS)
    call(builder, "llvm.masked.store.v8f64.p0", builder.fadd(old, v), place, PLACE(8), inside, gives=ir.VoidType())


def _blocks(builder: ir.IRBuilder, d: ir.Value) -> ir.Value:
    return cgutils.for_range(builder, builder.udiv(builder.add(d, WORD(LANES - 1)), WORD(LANES)))


@intrinsic
def times_vector(context, table, rows, first, x, z):
    """``z[k] = table[rows[k]] @ x`` for ROWS places k of scratch memory, from ``first`` on."""

    def generate(c: BaseContext, builder: ir.IRBuilder, sig: Signature, args: Sequence[ir.Value]) -> ir.Value:
        bits, vector = (c.make_array(sig.args[k])(c, builder, args[k]) for k in (0, 3))
        numbers, out = builder.gep(args[1], [args[2]]), builder.gep(args[4], [args[2]])
        words = [_words(builder, bits.data, numbers, start) for start in range(0, ROWS, LANES)]
        totals, last = (
            [cgutils.alloca_once_value(builder, FLOATS(None)) for _ in words],
            builder.sub(vector.nitems, WORD(1)),
        )
        with _blocks(builder, vector.nitems) as loop:
            places = [builder.add(builder.mul(loop.index, WORD(LANES)), WORD(l)) for l in range(LANES)]
            places = [call(builder, "llvm.umin.i64", p, last) for p in places]  # no bit chooses a column past the end
            for h in (0, 1):
                sums = _sums(builder, vector.data, places[h::2])
                for pair, total in zip(words, totals, strict=True):
                    builder.store(builder.fadd(builder.load(total), _chosen(builder, sums, pair[h])), total)
        for k, total in enumerate(totals):
            builder.store(builder.load(total), at(builder, out, WORD(LANES * k), FLOATS), align=8)
        return c.get_dummy_value()

    return types.void(table, rows, types.int64, x, z), generate


@intrinsic
def add_rows(context, table, rows, z, total):
    """``total += z[k] * table[rows[k]]`` for the first ROWS places k of scratch memory."""

    def generate(c: BaseContext, builder: ir.IRBuilder, sig: Signature, args: Sequence[ir.Value]) -> ir.Value:
        bits, vector = (c.make_array(sig.args[k])(c, builder, args[k]) for k in (0, 3))
        groups = [
            (
                _sums(builder, args[2], [WORD(start + r) for r in range(4)]),
                _interleaved(builder, bits.data, args[1], start),
            )
            for start in range(0, ROWS, 4)
        ]
        with _blocks(builder, vector.nitems) as loop:
            found = [_chosen(builder, *group) for group in groups]
            while len(found) > 1:
                found = list(map(builder.fadd, found[::2], found[1::2]))
            _add_within(builder, vector, builder.mul(loop.index, WORD(LANES)), *found)
        return c.get_dummy_value()

    return types.void(table, rows, z, total), generate
