"""Small products of matrices whose sums stay in the processor's registers, in LLVM's language.

A tile has ``TALL`` times at most ``WIDE`` sums, each a vector of 256 bits.  That leaves four of AVX2's 16 registers for
the factors.  On a processor with shorter registers LLVM splits the vectors.  All matrices are contiguous and have the
same format, float32 or float64.
"""

from collections.abc import Callable, Sequence
from functools import reduce

import numpy as np
from llvmlite import ir
from numba import types
from numba.core import cgutils
from numba.core.base import BaseContext
from numba.core.typing import Signature
from numba.extending import intrinsic

from verify_rates.solvers._kernels.simd_vectors import PLACE, WORD, at, call, taken

TALL, WIDE = 4, 3
REGISTER = 32  # bytes
TURNED = 4  # features whose layout changes together

Index = tuple[ir.Value, int]  # a variable and a constant, which are added
Factors = tuple[list[ir.Value], list[ir.Value]]
Intrinsic = Callable[..., None]


def _arrays(
    c: BaseContext, builder: ir.IRBuilder, sig: Signature, args: Sequence[ir.Value]
) -> list[cgutils.Structure | ir.Value]:
    """Return the arguments, with Numba's structure in the place of each array."""
    pairs = zip(sig.args, args, strict=True)
    return [c.make_array(kind)(c, builder, arg) if isinstance(kind, types.Array) else arg for kind, arg in pairs]


def _vector(builder: ir.IRBuilder, matrix: cgutils.Structure, row: Index, column: Index, lanes: int) -> ir.Value:
    """Return the address of so many entries."""
    down, across = (builder.add(variable, WORD(constant)) for variable, constant in (row, column))
    place = builder.add(builder.mul(down, builder.extract_value(matrix.shape, 1)), across)
    return at(builder, matrix.data, place, ir.VectorType(matrix.data.type.pointee, lanes))


def _load(builder: ir.IRBuilder, matrix: cgutils.Structure, row: Index, column: Index, lanes: int) -> ir.Value:
    return builder.load(_vector(builder, matrix, row, column, lanes), align=4)


def _sums(
    builder: ir.IRBuilder,
    count: ir.Value,
    factors: Callable[[ir.Value], Factors],
    wide: int,
    lanes: int,
    element: ir.Type,
) -> dict[tuple[int, ...], ir.Value]:
    """Return the sums of ``a[i] * b[j]`` by (i, j), where ``a, b = factors(k)`` for k below the count."""
    zero = ir.VectorType(element, lanes)([0.0] * lanes)
    sums = {place: cgutils.alloca_once_value(builder, zero) for place in np.ndindex(TALL, wide)}
    name = f"llvm.fmuladd.v{lanes}f{8 * REGISTER // lanes}"
    with cgutils.for_range(builder, count) as loop:
        a, b = factors(loop.index)
        for (i, j), total in sums.items():
            builder.store(call(builder, name, a[i], b[j], builder.load(total)), total)
    return {place: builder.load(total) for place, total in sums.items()}


def products(wide: int, lanes: int) -> tuple[Intrinsic, Intrinsic]:
    """Return the two products of a gradient, for tiles of so many outputs and registers of so many entries."""

    @intrinsic
    def multiply(context, samples, weights, scores, k, c):
        """``scores[k, c] = samples[k] @ weights[c]``, for the tile that begins at k and c."""

        def generate(target: BaseContext, builder: ir.IRBuilder, sig: Signature, args: Sequence[ir.Value]) -> ir.Value:
            samples, weights, scores, k, c = _arrays(target, builder, sig, args)

            def factors(step: ir.Value) -> Factors:
                column = builder.mul(step, WORD(lanes)), 0
                of_samples = [_load(builder, samples, (k, i), column, lanes) for i in range(TALL)]
                return of_samples, [_load(builder, weights, (c, j), column, lanes) for j in range(wide)]

            count = builder.udiv(builder.extract_value(samples.shape, 1), WORD(lanes))
            for (i, j), v in _sums(builder, count, factors, wide, lanes, samples.data.type.pointee).items():
                while half := v.type.count // 2:
                    v = builder.fadd(taken(builder, v, v, range(half)), taken(builder, v, v, range(half, 2 * half)))
                builder.store(v, _vector(builder, scores, (k, i), (c, j), 1), align=4)
            return target.get_dummy_value()

        return types.void(samples, weights, scores, types.int64, types.int64), generate

    @intrinsic
    def add_samples(context, samples, slopes, sums, count, c, f):
        """``sums[c, f] += slopes[:count, c] @ samples[:count, f]``, for the tile that begins at c and f."""

        def generate(target: BaseContext, builder: ir.IRBuilder, sig: Signature, args: Sequence[ir.Value]) -> ir.Value:
            samples, slopes, sums, count, c, f = _arrays(target, builder, sig, args)

            def factors(k: ir.Value) -> Factors:
                of_samples = [_load(builder, samples, (k, 0), (f, i * lanes), lanes) for i in range(TALL)]
                single = [_load(builder, slopes, (k, 0), (c, j), 1) for j in range(wide)]
                return of_samples, [taken(builder, slope, slope, [0] * lanes) for slope in single]

            for (i, j), v in _sums(builder, count, factors, wide, lanes, samples.data.type.pointee).items():
                place = _vector(builder, sums, (c, j), (f, i * lanes), lanes)
                builder.store(builder.fadd(builder.load(place, align=4), v), place, align=4)
            return target.get_dummy_value()

        return types.void(samples, slopes, sums, types.int64, types.int64, types.int64), generate

    return multiply, add_samples


def _times(builder: ir.IRBuilder, number: ir.Value, v: ir.Value) -> ir.Value:
    one = builder.insert_element(v.type(None), number, PLACE(0))
    return builder.fmul(taken(builder, one, one, [0] * v.type.count), v)


def transpositions(classes: int) -> tuple[Intrinsic, Intrinsic]:
    """Return the changes of layout between a model (features, classes) and matrices (classes - 1, features).

    Each treats the ``TURNED`` features from f on.
    """
    size = TURNED * classes

    @intrinsic
    def to_weights(context, model, weights, f, unit):
        """``weights[c - 1, f] = unit * (model[f, c] - model[f, 0])``."""

        def generate(target: BaseContext, builder: ir.IRBuilder, sig: Signature, args: Sequence[ir.Value]) -> ir.Value:
            model, weights, f, unit = _arrays(target, builder, sig, args)
            entries = _load(builder, model, (f, 0), (WORD(0), 0), size)
            first, *others = (taken(builder, entries, entries, range(c, size, classes)) for c in range(classes))
            for c, column in enumerate(others):
                place = _vector(builder, weights, (WORD(0), c), (f, 0), TURNED)
                lead = _times(builder, unit, builder.fsub(column, first))
                builder.store(builder.fptrunc(lead, place.type.pointee), place, align=4)
            return target.get_dummy_value()

        return types.void(model, weights, types.int64, types.float64), generate

    @intrinsic
    def to_gradient(context, sums, model, out, f, lam):
        """``out[f, c] = sums[c - 1, f] + lam * model[f, c]``.  The sums of all classes add up to 0."""

        def generate(target: BaseContext, builder: ir.IRBuilder, sig: Signature, args: Sequence[ir.Value]) -> ir.Value:
            sums, model, out, f, lam = _arrays(target, builder, sig, args)
            others = [_load(builder, sums, (WORD(0), c), (f, 0), TURNED) for c in range(classes - 1)]
            others = [builder.fpext(column, ir.VectorType(ir.DoubleType(), TURNED)) for column in others]
            penalty = _times(builder, lam, _load(builder, model, (f, 0), (WORD(0), 0), size))
            entries, places = penalty, np.arange(size)
            for c, column in enumerate([builder.fneg(reduce(builder.fadd, others)), *others]):
                spread = taken(builder, column, column, places // classes)
                entries = taken(builder, entries, spread, places + size * (places % classes == c))
            builder.store(builder.fadd(entries, penalty), _vector(builder, out, (f, 0), (WORD(0), 0), size), align=8)
            return target.get_dummy_value()

        return types.void(sums, model, out, types.int64, types.float64), generate

    return to_weights, to_gradient
