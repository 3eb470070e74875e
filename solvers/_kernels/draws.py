"""NumPy's generators in compiled code, without reference counts, and batches of their draws.

``generator_rows`` stores the addresses of each generator in a row of integers, and ``generator`` reads it back in
compiled code.  ``random_rows`` draws the rows of a minibatch.  For NumPy's usual generator, PCG64, it advances the
state ``s <- a s + c mod 2^128`` itself, for LANES draws at once if the processor allows it.  The numbers are exactly
those that NumPy would draw.
"""

import ctypes
import sys
from functools import cache
from typing import Any

import numpy as np
from llvmlite import ir
from numba import njit, types
from numba.core import cgutils
from numba.extending import intrinsic

from verify_rates.solvers._kernels.bits import prefetch
from verify_rates.solvers._kernels.simd_vectors import LANES, WORD, WORDS, at, available, call, everywhere

_WORDS = (
    9  # of Numba's model of a generator: parent, state address, state, three functions, bit generator; owner, parent
)
_in_capsule = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_char_p)(
    ("PyCapsule_GetPointer", ctypes.pythonapi)
)


def generator_rows(gens):
    """NumPy's generators as an (n, 9) array for :func:`generator`.  The caller must keep the generators alive."""
    rows = []
    for gen in gens:
        # NumPy's ``ctypes`` attribute has the same address, but takes longer to make than the generator.
        state = ctypes.c_void_p.from_address(_in_capsule(gen.bit_generator.capsule, b"BitGenerator")).value
        native, calls = _interface(type(gen.bit_generator))
        rows.append((0, state if native else 0, state, *calls, 0, 0, 0))
    return np.array(rows, np.int64).reshape(len(gens), _WORDS)


@cache
def _interface(kind):
    """Whether this kind of generator is a PCG64 with a native 128-bit state,
    and the addresses of its three functions.
    """
    bits, native = kind(0), False
    made = bits.ctypes
    if kind is np.random.PCG64:  # some C compilers have no such integers
        stored = ctypes.string_at(ctypes.c_void_p.from_address(made.state_address).value or 0, 16)
        native = int.from_bytes(stored, sys.byteorder) == bits.state["state"]["state"]
    return native, [
        ctypes.cast(f, ctypes.c_void_p).value for f in (made.next_uint64, made.next_uint32, made.next_double)
    ]


@intrinsic
def generator(context, rows, i):
    """Row i of :func:`generator_rows` as a generator for compiled code."""
    made = types.npy_rng

    def generate(c, builder, sig, args):
        data = c.make_array(sig.args[0])(c, builder, args[0]).data
        place = builder.gep(data, [builder.mul(args[1], args[1].type(_WORDS))])
        return builder.load(builder.bitcast(place, c.get_value_type(made).as_pointer()), align=8)

    return made(rows, i), generate


_PCG_MULTIPLIER = 0x2360ED051FC65DA44385DF649FCCF645


def _pcg_step(builder: ir.IRBuilder, state: ir.Value, increment: ir.Value) -> tuple[ir.Value, ir.Value]:
    """Advance the 128-bit state, and return its halves.

    The old upper half enters last, so that the next draw waits least.
    """
    word, wide = ir.IntType(64), ir.IntType(128)

    def split(v: ir.Value) -> tuple[Any, Any]:
        return builder.trunc(v, word), builder.trunc(builder.lshr(v, wide(64)), word)

    (old_low, old_high), (upper, lower) = split(builder.load(state)), divmod(_PCG_MULTIPLIER, 2**64)
    low, carry = split(builder.add(builder.mul(builder.zext(old_low, wide), wide(lower)), increment))
    high = builder.add(builder.add(carry, builder.mul(old_low, word(upper))), builder.mul(old_high, word(lower)))
    builder.store(builder.or_(builder.shl(builder.zext(high, wide), wide(64)), builder.zext(low, wide)), state)
    return low, high


def _pcg_lanes(builder: ir.IRBuilder, state: ir.Value, increment: ir.Value) -> tuple[ir.Value, ir.Value]:
    """The same for the next LANES states at once.

    With the multiplier a, state k is ``s_0 + (1 + a + ... + a^(k-1)) (s_1 - s_0)``.
    """
    wide, sums = ir.IntType(128), [sum(_PCG_MULTIPLIER**j for j in range(k + 1)) % 2**128 for k in range(LANES)]
    add, mul, half, lower = builder.add, builder.mul, WORDS([32] * LANES), WORDS([2**32 - 1] * LANES)

    def split(v: ir.Value) -> list[Any]:
        return [everywhere(builder, builder.trunc(part, WORD)) for part in (v, builder.lshr(v, wide(64)))]

    def of_sums(first: int, count: int) -> ir.Value:
        return WORDS([(v >> first) % 2**count for v in sums])

    old = builder.load(state)
    move = add(mul(old, wide(_PCG_MULTIPLIER - 1)), increment)
    builder.store(add(old, mul(move, wide(sums[-1]))), state)
    (old_low, old_high), (move_low, move_high) = split(old), split(move)
    # Vectors have no instruction for the upper half of a product, so it is made of pieces of 32 bits.
    a, b = builder.and_(move_low, lower), builder.lshr(move_low, half)
    first = add(mul(b, of_sums(0, 32)), builder.lshr(mul(a, of_sums(0, 32)), half))
    second = add(mul(a, of_sums(32, 32)), builder.and_(first, lower))
    high = add(add(mul(b, of_sums(32, 32)), builder.lshr(first, half)), builder.lshr(second, half))
    low = add(mul(move_low, of_sums(0, 64)), old_low)
    crossed = add(add(mul(move_low, of_sums(64, 64)), mul(move_high, of_sums(0, 64))), old_high)
    return low, add(add(high, crossed), builder.zext(builder.icmp_unsigned("<", low, old_low), WORDS))


def _pcg_below(builder: ir.IRBuilder, low: ir.Value, high: ir.Value, scale: ir.Value) -> ir.Value:
    """``int(2^53 * scale * random())`` of a state, or of a vector of states."""
    mixed, many = builder.xor(high, low), low.type == WORDS
    turns, dropped = (WORDS([k] * LANES) if many else WORD(k) for k in (58, 11))
    drawn = builder.lshr(call(builder, f"llvm.fshr.{'v8' * many}i64", mixed, mixed, builder.lshr(high, turns)), dropped)
    return builder.fptosi(builder.fmul(builder.sitofp(drawn, scale.type), scale), low.type)


@intrinsic
def _pcg_rows(context, gen, out, size, first, m, table, width):
    """Draw with PCG64's state in registers.

    Returns False, and draws nothing, unless :func:`generator_rows` allowed it.
    """

    def generate(c, builder, sig, args):
        word, wide = ir.IntType(64), ir.IntType(128)
        parent, address = (builder.extract_value(args[0], [0, k]) for k in (0, 1))
        allowed = builder.and_(cgutils.is_null(builder, parent), cgutils.is_not_null(builder, address))
        with builder.if_then(allowed):
            place = builder.load(builder.inttoptr(address, wide.as_pointer().as_pointer()))
            state = cgutils.alloca_once_value(builder, builder.load(place, align=8))
            increment = builder.load(builder.gep(place, [word(1)]), align=8)
            scale = builder.fmul(builder.sitofp(args[4], ir.DoubleType()), ir.DoubleType()(2.0**-53))
            data = c.make_array(table)(c, builder, args[5]).data
            together = builder.and_(args[2], word(-LANES if available() else 0))
            with cgutils.for_range_slice(builder, word(0), together, word(LANES)) as (k, _):
                rows = _pcg_below(builder, *_pcg_lanes(builder, state, increment), everywhere(builder, scale))
                builder.store(builder.add(rows, everywhere(builder, args[3])), at(builder, args[1], k, WORDS), align=8)
            with cgutils.for_range(builder, together) as loop:
                prefetch(
                    builder, builder.gep(data, [builder.mul(builder.load(builder.gep(args[1], [loop.index])), args[6])])
                )
            with cgutils.for_range(builder, args[2], start=together) as loop:
                row = builder.add(args[3], _pcg_below(builder, *_pcg_step(builder, state, increment), scale))
                builder.store(row, builder.gep(args[1], [loop.index]))
                prefetch(builder, builder.gep(data, [builder.mul(row, args[6])]))
            builder.store(builder.load(state), place, align=8)
        return allowed

    return types.boolean(gen, out, types.int64, types.int64, types.int64, table, types.int64), generate


@njit(forceinline=True, _nrt=False)
def random_rows(gen, out, size, first, m, table, width):
    """Write ``first + int(m * gen.random())`` to scratch memory, ``size`` times.

    These rows of a table of that width are read soon.
    """
    if not _pcg_rows(gen, out, size, first, m, table, width):
        for k in range(size):
            out[k] = first + int(m * gen.random())
