"""Compiled gradients under accumulation.  The number of gradients is data, so one compilation serves them all."""

from functools import cache

import numpy as np
from numba import njit
from numba.core.caching import NullCache
from numba.core.dispatcher import Dispatcher

from verify_rates.problems._kernels.dense_rows import dense_margins
from verify_rates.problems._kernels.gradients import (
    _add_dense,
    _add_sparse,
    _count,
    _regularise,
    _slopes,
    _sparse_margins,
)
from verify_rates.problems._kernels.sample_counts import COUNT, CUMULATIVE, FIRST_GUESS
from verify_rates.solvers._kernels.bits import BLOCK, floats, indices
from verify_rates.solvers._kernels.kernel_cache import _part, kept
from verify_rates.solvers._kernels.signatures import GRAD
from verify_rates.solvers.oracle import Data

ROWS_AT_ONCE = BLOCK // 4  # they stay in the processor's nearest cache between their two passes


@kept(_nrt=False)
def _draw_counts(table, batch, gen, counts):
    """``draw_counts`` of ``sample_counts.py``, with the same random numbers."""
    missing = -1
    while missing < 0:
        missing = batch
        for row in range(counts.size):
            u = gen.random()
            place = int(table[FIRST_GUESS, int(u * table.shape[1])])
            while table[CUMULATIVE, place] <= u:
                place += 1
            counts[row] = table[COUNT, place]
            missing -= int(counts[row])
    for _ in range(missing):
        counts[int(counts.size * gen.random())] += 1.0


@cache
def counted_kernel(is_dense: bool) -> Dispatcher:
    """A generalised linear model's gradient on a large batch, in one pass.  The Poisson tables are in tensors."""

    @_part(_nrt=False)
    def add_counted(data, first, counts, total, x, out):
        """Add the gradients of the losses of the rows from ``first`` on, with the weights ``counts / total``."""
        rows, z, weights = indices(), floats(), floats()
        row = 0
        while row < counts.size:
            size = 0
            while size < ROWS_AT_ONCE and row < counts.size:
                rows[size] = np.uint64(first + row)
                weights[size] = counts[row]
                size += counts[row] > 0
                row += 1
            if is_dense:
                dense_margins(data.rows, rows, size, x, z)
            else:
                _sparse_margins(data.indptr, data.cols, data.vals, rows, size, x, z)
            _slopes(data, rows, size, total, z)
            for k in range(size):
                z[k] *= weights[k]
            if is_dense:
                _add_dense(data.rows, rows, size, z, out)
            else:
                _add_sparse(data, rows, size, z, out)

    @kept()
    def glm_counted(data, i, x, gen, exact, out):
        total = _count(data, i, exact)
        counts = np.empty(data.offsets[i + 1] - data.offsets[i])
        if exact:
            counts[:] = 1.0
        else:
            _draw_counts(data.tensors[i], total, gen, counts)
        _regularise(data.params, x, out)
        add_counted(data, data.offsets[i], counts, total, x, out)

    return glm_counted


_AVERAGED = """def averaged(data, i, x, gen, exact, out):
    count = 1 if exact else int(data.params[-1])
    own = Data(*data[:-1], data.params[:-1])
    one = np.empty(out.size)
    out[:] = 0.0
    for _ in range(count):
        kernel(own, i, x, gen, exact, one)
        for j in range(out.size):
            out[j] += one[j]
    for j in range(out.size):
        out[j] /= count"""


@cache
def averaged(kernel):
    """The kernel of the mean of several gradients.  Their number follows the problem's own params."""
    scope = {"kernel": kernel, "np": np, "Data": Data, "__name__": __name__}
    exec(compile(_AVERAGED, __file__, "exec"), scope)  # a closure's kernel would prevent keeping the code on disk
    compiler = njit if isinstance(kernel._cache, NullCache) else kept
    return compiler(GRAD, nogil=True)(scope["averaged"])
