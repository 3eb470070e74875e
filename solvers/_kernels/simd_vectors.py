"""Vectors of eight numbers in LLVM's language, for the kernels that Numba cannot vectorise by itself."""

import numpy as np
from llvmlite import ir
from numba.core import cgutils
from numba.core.registry import cpu_target
from numpy.typing import ArrayLike

LANES = 8
WORD, PLACE = ir.IntType(64), ir.IntType(32)
FLOATS, WORDS = ir.VectorType(ir.DoubleType(), LANES), ir.VectorType(WORD, LANES)


def available() -> bool:
    """Whether Numba compiles for a processor with AVX-512, which holds such a vector in one register."""
    return {"+avx512f", "+avx512dq"} <= set(cpu_target.target_context.codegen().magic_tuple()[2].split(","))


def call(builder: ir.IRBuilder, name: str, *args: ir.Value, gives: ir.Type | None = None) -> ir.Value:
    """Call a function of LLVM.  By default it gives the type of its first argument."""
    kind = ir.FunctionType(gives or args[0].type, [a.type for a in args])
    return builder.call(cgutils.get_or_insert_function(builder.module, kind, name), args)


def taken(builder: ir.IRBuilder, a: ir.Value, b: ir.Value, places: ArrayLike) -> ir.Value:
    """The entries at these places of a followed by b."""
    return builder.shuffle_vector(a, b, ir.VectorType(PLACE, np.size(places))(np.ravel(places).tolist()))


def everywhere(builder: ir.IRBuilder, number: ir.Value) -> ir.Value:
    """A vector with this number in every lane."""
    one = builder.insert_element(ir.VectorType(number.type, LANES)(None), number, PLACE(0))
    return taken(builder, one, one, [0] * LANES)


def at(builder: ir.IRBuilder, memory: ir.Value, place: ir.Value, kind: ir.Type) -> ir.Value:
    """The address of a vector of this type that begins at ``memory[place]``."""
    return builder.bitcast(builder.gep(memory, [place]), kind.as_pointer())
