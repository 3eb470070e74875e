"""Building blocks for fast loops: bits of numbers, scratch memory, prefetching, exponentials, logarithms and random draws."""

from __future__ import annotations

import ctypes
import sys
from functools import cache
from typing import Any

import numpy as np
from llvmlite import ir
from numba import njit, types
from numba.core import cgutils
from numba.extending import intrinsic

BLOCK = 64  # rows that a kernel treats at once; its scratch memory lies on the stack
NARROW = 256  # columns that one byte can number


@intrinsic
def bits_of(context, x):
    """The 64 bits of a float as an integer.  For non-negative floats this keeps the order."""
    return types.int64(types.float64), lambda c, builder, sig, args: builder.bitcast(args[0], ir.IntType(64))


@intrinsic
def float_of(context, bits):
    """The float that has these 64 bits."""
    return types.float64(types.int64), lambda c, builder, sig, args: builder.bitcast(args[0], ir.DoubleType())


def _scratch(kind, element, size):
    def generate(c, builder, sig, args):
        memory = cgutils.alloca_once(builder, element, size=size)
        memory.align = 64  # no vector then lies in two cache lines
        return memory

    return types.CPointer(kind)(), generate


@intrinsic
def floats(context):
    """Memory for BLOCK floats that lives as long as the calling function; no allocation, no reference count."""
    return _scratch(types.float64, ir.DoubleType(), BLOCK)


@intrinsic
def indices(context):
    """The same for BLOCK indices, unsigned: they need no test for negative ones."""
    return _scratch(types.uint64, ir.IntType(64), BLOCK)


@intrinsic
def columns(context):
    """Memory for NARROW floats."""
    return _scratch(types.float64, ir.DoubleType(), NARROW)


@intrinsic
def halves(context, memory):
    """The memory of a contiguous array, or of scratch floats, as 32-bit integers."""

    def generate(c, builder, sig, args):
        data = c.make_array(memory)(c, builder, args[0]).data if isinstance(memory, types.Array) else args[0]
        return builder.bitcast(data, ir.IntType(32).as_pointer())

    return types.CPointer(types.int32)(memory), generate


@intrinsic
def _dot(context, a, b, blocks):
    def generate(c, builder, sig, args):
        whole, quad = ir.IntType(64), ir.VectorType(ir.DoubleType(), 4)
        data = [c.make_array(t)(c, builder, v).data for t, v in zip(sig.args[:2], args[:2], strict=True)]
        sums = [cgutils.alloca_once_value(builder, ir.Constant(quad, [0.0] * 4)) for _ in range(4)]
        with cgutils.for_range(builder, args[2]) as loop:
            for k, total in enumerate(sums):
                place = builder.add(builder.mul(loop.index, whole(16)), whole(4 * k))
                u, v = (builder.load(builder.bitcast(builder.gep(p, [place]), quad.as_pointer()), align=8) for p in data)
                builder.store(builder.fadd(builder.load(total), builder.fmul(u, v)), total)
        first, second, third, fourth = map(builder.load, sums)
        total = builder.fadd(builder.fadd(first, second), builder.fadd(third, fourth))
        w, x, y, z = (builder.extract_element(total, ir.IntType(32)(k)) for k in range(4))
        return builder.fadd(builder.fadd(w, x), builder.fadd(y, z))

    return types.float64(a, b, types.int64), generate


@njit(forceinline=True, _nrt=False)
def dot(a, b):
    """The inner product of two contiguous vectors.  It keeps 16 partial sums, in the same order on every machine."""
    total = _dot(a, b, a.size // 16)
    for j in range(a.size & ~15, a.size):
        total += a[j] * b[j]
    return total


def _prefetch(builder: Any, place: Any) -> None:
    byte, word = ir.IntType(8).as_pointer(), ir.IntType(32)
    fetch = cgutils.get_or_insert_function(builder.module, ir.FunctionType(ir.VoidType(), [byte, word, word, word]), "llvm.prefetch.p0")
    builder.call(fetch, [builder.bitcast(place, byte), word(0), word(3), word(1)])


@intrinsic
def soon(context, array, index):
    """Tell the processor that this entry of a contiguous array, counted over all its dimensions, is read soon."""

    def generate(c, builder, sig, args):
        data = c.make_array(sig.args[0])(c, builder, args[0]).data
        _prefetch(builder, builder.gep(data, [args[1]]))
        return c.get_dummy_value()

    return types.void(array, index), generate


@intrinsic
def fma(context, a, b, c):
    """``a*b + c`` with one rounding, on every machine."""
    return types.float64(*[types.float64] * 3), lambda c, builder, sig, args: builder.fma(*args)


_LOG2E, _SHIFT = 1.4426950408889634, 6755399441055744.0  # 1.5 * 2^52: adding it rounds to a whole number, in the last bits
_LN2, _LN2_REST = 6.93147180369123816490e-01, 1.90821492927058770002e-10  # the first has so few bits that n times it is exact
_LEVELS = BLOCK.bit_length()
_ARTANH = tuple(1.0 / k for k in range(33, 1, -2))


@njit(forceinline=True, error_model="numpy")
def reduced(x):
    """``(2^n, r)`` with ``e^x = 2^n e^r`` and |r| <= log(2)/2, for |x| <= 700."""
    shifted = fma(x, _LOG2E, _SHIFT)
    n = shifted - _SHIFT
    return float_of((bits_of(shifted) + 1023) << 52), fma(n, -_LN2_REST, fma(n, -_LN2, x))


@njit(forceinline=True, error_model="numpy")
def pade(r):
    """``(p, q)`` with ``e^r = p/q`` to rounding, for |r| <= log(2)/2.  It is the Padé approximant of degree 6."""
    r2 = r * r
    even = fma(fma(fma(1 / 665280, r2, 1 / 792), r2, 5 / 44), r2, 1.0)
    odd = fma(fma(1 / 15840, r2, 1 / 66), r2, 1 / 2)
    return fma(odd, r, even), fma(-odd, r, even)


@njit(forceinline=True, error_model="numpy")
def log1p(x):
    """log(1 + x) for 0 <= x <= 1, to a few units in the last place: 2 artanh(x / (2 + x)) by its series."""
    s = x / (2.0 + x)
    q = s * s
    odd, even = 0.0, 1.0 / 35.0
    for term in _ARTANH:
        odd, even = even, fma(odd, q * q, term)
    return 2.0 * fma(s * q, fma(odd, q, even), s)


@njit(forceinline=True, error_model="numpy", _nrt=False)
def sum_log1p(x):
    """The sum of log(1 + x_k) over BLOCK scratch numbers in [0, 1], by one logarithm of a product.  It overwrites them."""
    for level in range(1, _LEVELS):
        half = BLOCK >> level
        for k in range(half):  # (1 + a)(1 + b) - 1, which keeps the digits of small numbers
            x[k] = fma(x[k], x[k + half], x[k] + x[k + half])
    whole = bits_of(1.0 + x[0])
    n = (whole >> 52) - 1023
    return fma(float(n), _LN2 + _LN2_REST, log1p(float_of(whole - (n << 52)) - 1.0 if n else x[0]))


# --- generators without reference counts -----------------------------------------------------------------------------

_WORDS = 9  # of Numba's model of a generator: parent, state address, state, three functions, bit generator; owner, parent


def generator_rows(gens):
    """NumPy's generators as an (n, 9) array for :func:`generator`.  The caller must keep the generators alive."""
    rows = np.zeros((len(gens), _WORDS), np.int64)
    for row, gen in zip(rows, gens, strict=True):
        state = gen.bit_generator.ctypes.state_address
        native, calls = _interface(type(gen.bit_generator))
        row[1:6] = state if native else 0, state, *calls
    return rows


@cache
def _interface(kind):
    """Whether this kind of generator is a PCG64 with a native 128-bit state, and the addresses of its three functions."""
    bits, native = kind(0), False
    made = bits.ctypes
    if kind is np.random.PCG64:  # some C compilers have no such integers
        stored = ctypes.string_at(ctypes.c_void_p.from_address(made.state_address).value or 0, 16)
        native = int.from_bytes(stored, sys.byteorder) == bits.state["state"]["state"]
    return native, [ctypes.cast(f, ctypes.c_void_p).value for f in (made.next_uint64, made.next_uint32, made.next_double)]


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


def _pcg_step(builder: Any, state: Any, increment: Any) -> tuple[Any, Any]:
    """Advance the 128-bit state, and return its halves.  The old upper half enters last, so that the next draw waits least."""
    word, wide = ir.IntType(64), ir.IntType(128)

    def split(v: Any) -> tuple[Any, Any]:
        return builder.trunc(v, word), builder.trunc(builder.lshr(v, wide(64)), word)

    (old_low, old_high), (upper, lower) = split(builder.load(state)), divmod(_PCG_MULTIPLIER, 2**64)
    low, carry = split(builder.add(builder.mul(builder.zext(old_low, wide), wide(lower)), increment))
    high = builder.add(builder.add(carry, builder.mul(old_low, word(upper))), builder.mul(old_high, word(lower)))
    builder.store(builder.or_(builder.shl(builder.zext(high, wide), wide(64)), builder.zext(low, wide)), state)
    return low, high


@intrinsic
def _pcg_rows(context, gen, out, size, first, m, table, width):
    """Draw with PCG64's state in registers.  Returns False, and draws nothing, unless :func:`generator_rows` allowed it."""

    def generate(c, builder, sig, args):
        word, wide = ir.IntType(64), ir.IntType(128)
        parent, address = (builder.extract_value(args[0], [0, k]) for k in (0, 1))
        allowed = builder.and_(cgutils.is_null(builder, parent), cgutils.is_not_null(builder, address))
        with builder.if_then(allowed):
            place = builder.load(builder.inttoptr(address, wide.as_pointer().as_pointer()))
            state = cgutils.alloca_once_value(builder, builder.load(place, align=8))
            increment = builder.load(builder.gep(place, [word(1)]), align=8)
            rotate = cgutils.get_or_insert_function(builder.module, ir.FunctionType(word, [word] * 3), "llvm.fshr.i64")
            scale = builder.fmul(builder.sitofp(args[4], ir.DoubleType()), ir.DoubleType()(2.0**-53))
            data = c.make_array(table)(c, builder, args[5]).data
            with cgutils.for_range(builder, args[2]) as loop:
                low, high = _pcg_step(builder, state, increment)
                mixed = builder.xor(high, low)
                drawn = builder.lshr(builder.call(rotate, [mixed, mixed, builder.lshr(high, word(58))]), word(11))
                row = builder.add(args[3], builder.fptosi(builder.fmul(builder.sitofp(drawn, ir.DoubleType()), scale), word))
                builder.store(row, builder.gep(args[1], [loop.index]))
                _prefetch(builder, builder.gep(data, [builder.mul(row, args[6])]))
            builder.store(builder.load(state), place, align=8)
        return allowed

    return types.boolean(gen, out, types.int64, types.int64, types.int64, table, types.int64), generate


@njit(forceinline=True, _nrt=False)
def random_rows(gen, out, size, first, m, table, width):
    """Write ``first + int(m * gen.random())`` to scratch memory, ``size`` times.  These rows of a table of that width are read soon."""
    if not _pcg_rows(gen, out, size, first, m, table, width):
        for k in range(size):
            out[k] = first + int(m * gen.random())
