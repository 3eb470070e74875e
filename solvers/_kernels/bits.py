"""Building blocks for fast loops: bits of numbers, scratch memory, prefetching, exponentials and logarithms."""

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
                u, v = (
                    builder.load(builder.bitcast(builder.gep(p, [place]), quad.as_pointer()), align=8) for p in data
                )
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


def prefetch(builder: ir.IRBuilder, place: ir.Value) -> None:
    """Emit the instruction of :func:`soon`."""
    byte, word = ir.IntType(8).as_pointer(), ir.IntType(32)
    fetch = cgutils.get_or_insert_function(
        builder.module, ir.FunctionType(ir.VoidType(), [byte, word, word, word]), "llvm.prefetch.p0"
    )
    builder.call(fetch, [builder.bitcast(place, byte), word(0), word(3), word(1)])


@intrinsic
def soon(context, array, index):
    """Tell the processor that this entry of a contiguous array, counted over all its dimensions, is read soon."""

    def generate(c, builder, sig, args):
        data = c.make_array(sig.args[0])(c, builder, args[0]).data
        prefetch(builder, builder.gep(data, [args[1]]))
        return c.get_dummy_value()

    return types.void(array, index), generate


@intrinsic
def fma(context, a, b, c):
    """``a*b + c`` with one rounding, on every machine."""
    return types.float64(*[types.float64] * 3), lambda c, builder, sig, args: builder.fma(*args)


_LOG2E, _SHIFT = (
    1.4426950408889634,
    6755399441055744.0,
)  # 1.5 * 2^52: adding it rounds to a whole number, in the last bits
_LN2, _LN2_REST = (
    6.93147180369123816490e-01,
    1.90821492927058770002e-10,
)  # the first has so few bits that n times it is exact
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
    """The sum of log(1 + x_k) over BLOCK scratch numbers in [0, 1], by one logarithm of a product.

    It overwrites them.
    """
    for level in range(1, _LEVELS):
        half = BLOCK >> level
        for k in range(half):  # (1 + a)(1 + b) - 1, which keeps the digits of small numbers
            x[k] = fma(x[k], x[k + half], x[k] + x[k + half])
    whole = bits_of(1.0 + x[0])
    n = (whole >> 52) - 1023
    return fma(float(n), _LN2 + _LN2_REST, log1p(float_of(whole - (n << 52)) - 1.0 if n else x[0]))
