"""Kernels whose result is multiplied by the worker's scale.  The n scales, and then n, follow the problem's params."""

from collections.abc import Callable
from functools import cache
from typing import cast

from numba import njit
from numba.core.caching import NullCache
from numba.core.typing.templates import Signature

from verify_rates.solvers._kernels.kernel_cache import kept
from verify_rates.solvers._kernels.signatures import GRAD, VALUE
from verify_rates.solvers.oracle import Data

_SOURCES = {
    GRAD: """def scaled(data, i, x, gen, exact, out):
    first = data.params.size - 1 - int(data.params[-1])
    kernel(Data(*data[:-1], data.params[:first]), i, x, gen, exact, out)
    for j in range(out.size):
        out[j] *= data.params[first + i]""",
    VALUE: """def scaled(data, i, x):
    first = data.params.size - 1 - int(data.params[-1])
    return data.params[first + i] * kernel(Data(*data[:-1], data.params[:first]), i, x)""",
}


@cache
def _scaled(kernel: Callable[..., object], signature: Signature) -> Callable:
    scope = {"kernel": kernel, "Data": Data, "__name__": __name__}
    # A closure's kernel would prevent keeping the code on disk.
    exec(compile(_SOURCES[signature], __file__, "exec"), scope)
    scaled = cast(Callable, scope["scaled"])
    if isinstance(vars(kernel)["_cache"], NullCache):
        return njit(signature, nogil=True)(scaled)
    return kept(signature, nogil=True)(scaled)


def scaled_gradient(kernel: Callable[..., None]) -> Callable[..., None]:
    return _scaled(kernel, GRAD)


def scaled_value(kernel: Callable[..., float]) -> Callable[..., float]:
    return _scaled(kernel, VALUE)
