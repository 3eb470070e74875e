"""Compiled gradients: ``grad(data, i, x, gen, exact, out)``, the gradient of worker i at x.

Gather the samples first, then three short passes: dot products, slopes of the losses, sums of rows.  Draws are in the
order of the vectorised code: the batch of a worker, or its additive noise coordinate by coordinate.
``params`` = (additive noise, batch, high, low, p, then what the family needs).
"""

import math
from functools import cache

import numpy as np

from verify_rates.problems._kernels.dense_rows import dense_margins
from verify_rates.solvers._kernels.bit_rows import COLUMNS, ROWS, add_rows, times_vector
from verify_rates.solvers._kernels.bits import (
    BLOCK,
    columns,
    dot,
    floats,
    fma,
    halves,
    indices,
    pade,
    reduced,
    soon,
    sum_log1p,
)
from verify_rates.solvers._kernels.draws import random_rows
from verify_rates.solvers._kernels.kernel_cache import kept

LOGISTIC, SQUARES, SQUARED_HINGE = 0.0, 1.0, 2.0  # params[5]
_SIGMOID = 3.0
RIDGE, BOUNDED = 0.0, 1.0  # params[6]; params[7] is lam


@kept(_nrt=False)
def _add_noise(params, gen, exact, out):
    if exact or params[0] == 0.0:
        return
    for j in range(out.size):
        if params[0] == 1.0:
            out[j] += params[2] * gen.standard_normal()
        elif params[0] == 2.0:
            out[j] += params[2] if gen.random() < params[4] else params[3]
        elif params[0] == 3.0:
            out[j] += params[2] * gen.standard_t(params[3])
        else:
            u = gen.random()
            out[j] += (
                -params[2] * (1 - 2 * u) ** (-1 / params[3]) if u < 0.5 else params[2] * (2 - 2 * u) ** (-1 / params[3])
            )


_NOISY = """def {name}(data, i, x, gen, exact, out):
    kernel(data, i, x, gen, exact, out)
    add_noise(data.params, gen, exact, out)"""


@cache
def with_noise(kernel):
    """The kernel followed by the problem's additive noise, whose distributions take a second to compile."""
    name = f"{kernel.py_func.__name__}_noisy"
    scope = {"kernel": kernel, "add_noise": _add_noise, "__name__": __name__}
    exec(compile(_NOISY.format(name=name), __file__, "exec"), scope)
    return kept()(scope[name])


@kept()
def _pick(data, i, gen, exact):
    first = data.offsets[i]
    m = data.offsets[i + 1] - first
    batch = int(data.params[1])
    if exact or batch == 0:
        return np.arange(first, first + m)
    rows = np.empty(batch, np.int64)
    for k in range(batch):
        rows[k] = first + int(gen.random() * m)
    return rows


@kept()
def _own(data, i):
    return np.arange(data.offsets[i], data.offsets[i + 1])


@kept()
def _dense_dots(samples, rows, x):
    z = np.empty(rows.size)
    for k in range(rows.size):
        row, total = samples[rows[k]], 0.0
        for j in range(x.size):
            total += row[j] * x[j]
        z[k] = total
    return z


@kept(_nrt=False, forceinline=True)
def _count(data, i, exact):
    """Rows of worker i that a gradient sees: its batch, or all."""
    batch = int(data.params[1])
    return data.offsets[i + 1] - data.offsets[i] if exact or batch == 0 else batch


@kept(_nrt=False, forceinline=True)
def _draw(data, i, gen, exact, start, size, rows, table, width):
    """The numbers of the next rows.  The processor begins to fetch random rows of the table, which has that width."""
    first = data.offsets[i]
    if exact or data.params[1] == 0.0:
        for k in range(size):
            rows[k] = np.uint64(first + start + k)
    else:
        random_rows(gen, rows, size, first, data.offsets[i + 1] - first, table, width)


@kept(_nrt=False, forceinline=True, error_model="numpy")
def _slopes(data, rows, size, count, z):
    """Overwrites ``z_k = a_k' x`` by the derivative of the loss in z, over the number of rows."""
    y = floats()
    for k in range(size):
        y[k] = data.y[rows[k]]
    if data.params[5] == LOGISTIC:
        power, share = floats(), -1.0 / count
        for k in range(size):  # short loops let the processor overlap more iterations
            power[k], z[k] = reduced(min(max(y[k] * z[k], -700.0), 700.0))
        for k in range(size):
            p, q = pade(z[k])
            z[k] = share * y[k] * q / fma(power[k], p, q)
    elif data.params[5] == SQUARES:
        for k in range(size):
            z[k] = (z[k] - y[k]) / count
    elif data.params[5] == _SIGMOID:
        for k in range(size):
            scale, rest = reduced(max(-abs(z[k]), -700.0))
            p, q = pade(rest)
            total = fma(scale, p, q)
            z[k] = -y[k] * scale * p * q / (total * total * count)
    else:
        for k in range(size):
            z[k] = -y[k] * max(1.0 - y[k] * z[k], 0.0) / count


@kept(_nrt=False, error_model="numpy")
def _regularise(params, x, out):
    """The gradient of the regulariser, which the sums of rows are then added to."""
    lam = params[7]
    if params[6] == RIDGE:
        for j in range(x.size):
            out[j] = lam * x[j]
    else:
        for j in range(x.size):
            out[j] = 2.0 * lam * x[j] / ((1.0 + x[j] * x[j]) * (1.0 + x[j] * x[j]))


@kept(_nrt=False, forceinline=True, error_model="numpy")
def _losses(data, first, size, z):
    """Sum of the losses at the margins z of some rows in succession."""
    total = 0.0
    if data.params[5] == LOGISTIC:
        power, small = floats(), floats()
        for k in range(size):
            power[k], small[k] = reduced(max(-abs(z[k]), -700.0))
        for k in range(size):
            p, q = pade(small[k])
            small[k] = power[k] * p / q
        for k in range(size, BLOCK):
            small[k] = 0.0
        total = sum_log1p(small)
        for k in range(size):
            z[k] = max(-data.y[np.uint64(first + k)] * z[k], 0.0)
    elif data.params[5] == SQUARES:
        for k in range(size):
            z[k] = (z[k] - data.y[first + k]) * (z[k] - data.y[first + k]) / 2.0
    elif data.params[5] == _SIGMOID:
        for k in range(size):
            z[k] = 1.0 / (1.0 + math.exp(min(data.y[first + k] * z[k], 700.0)))
    else:
        for k in range(size):
            short = max(1.0 - data.y[first + k] * z[k], 0.0)
            z[k] = short * short / 2.0
    for k in range(size):
        total += z[k]
    return total


@kept(_nrt=False, error_model="numpy")
def _penalty(params, x):
    if params[6] == RIDGE:
        return params[7] * dot(x, x) / 2.0
    penalty = 0.0
    for j in range(x.size):
        square = x[j] * x[j]
        penalty += square / (1.0 + square)
    return params[7] * penalty


@kept(_nrt=False, forceinline=True)
def _add_dense(samples, rows, size, z, out):
    """Add the rows with the weights z, after ``dense_margins`` has filled their list up."""
    for k in range(size, (size + 3) & ~3):
        z[k] = 0.0
    for k in range(0, size, 4):
        a, b, c, e = samples[rows[k]], samples[rows[k + 1]], samples[rows[k + 2]], samples[rows[k + 3]]
        p, q, r, s = z[k], z[k + 1], z[k + 2], z[k + 3]
        for j in range(out.size):
            out[j] += (p * a[j] + q * b[j]) + (r * c[j] + s * e[j])


@kept(_nrt=False)
def glm_dense(data, i, x, gen, exact, out):
    """Generalised linear model on dense rows."""
    _regularise(data.params, x, out)
    rows, z, count = indices(), floats(), _count(data, i, exact)
    for start in range(0, count, BLOCK):
        size = min(BLOCK, count - start)
        _draw(data, i, gen, exact, start, size, rows, data.y, 1)
        dense_margins(data.rows, rows, size, x, z)
        _slopes(data, rows, size, count, z)
        _add_dense(data.rows, rows, size, z, out)


@cache
def binary_kernels(fixed):
    """The gradient and the value for binary rows.  A row lists its columns in one byte each,
    and the dummy column d pads it.

    With a ``fixed`` width the compiler unrolls the loops over a row.  With 0 the kernels take any width.
    """

    words = (fixed + 3) // 4  # a row is read four bytes at a time, because reads limit the speed

    @kept(_nrt=False, forceinline=True)
    def margin(cols, place, length, x):
        even, odd = -0.0, -0.0
        for q in range(words or length):
            four = cols[place + q]
            for j in range(4):
                if not fixed or 4 * q + j < fixed:
                    even, odd = odd, even + x[(four >> 8 * j) & 255]
        return even + odd

    @kept(_nrt=False, forceinline=True)
    def add(cols, place, length, slope, total):
        for q in range(words or length):
            four = cols[place + q]
            for j in range(4):
                if not fixed or 4 * q + j < fixed:
                    total[(four >> 8 * j) & 255] += slope

    @kept(_nrt=False, forceinline=True)
    def gradient(data, i, x, gen, exact, out):
        rows, z, count, d = indices(), floats(), _count(data, i, exact), x.size
        cols, length = halves(data.cols8), words or data.cols8.size // data.y.size // 4
        point, total = columns(), columns()
        for start in range(0, count, BLOCK):
            size = min(BLOCK, count - start)
            _draw(data, i, gen, exact, start, size, rows, data.cols8, 4 * length)
            if start == 0:  # this work hides the wait for the rows
                _regularise(data.params, x, total)
                for j in range(d):
                    point[j] = x[j]
                point[d], total[d] = 0.0, 0.0
            for k in range(size):
                soon(data.y, rows[k])
                z[k] = margin(cols, np.int64(rows[k]) * length, length, point)
            _slopes(data, rows, size, count, z)
            for k in range(size):
                add(cols, np.int64(rows[k]) * length, length, z[k], total)
        for j in range(d):
            out[j] = total[j]

    @kept(_nrt=False)
    def value(data, i, x):
        z, total, first, last = floats(), 0.0, data.offsets[i], data.offsets[i + 1]
        cols, length, d = halves(data.cols8), words or data.cols8.size // data.y.size // 4, x.size
        point = columns()
        for j in range(d):
            point[j] = x[j]
        point[d] = 0.0
        for start in range(first, last, BLOCK):
            size = min(BLOCK, last - start)
            for k in range(size):
                z[k] = margin(cols, (start + k) * length, length, point)
            total += _losses(data, start, size, z)
        return total / (last - first) + _penalty(data.params, x)

    return gradient, value


glm_binary8, glm_binary8_value = binary_kernels(0)


@kept(_nrt=False, forceinline=True)
def glm_bits(data, i, x, gen, exact, out):
    """The gradient for binary rows that are stored as bits."""
    rows, z, count = indices(), floats(), _count(data, i, exact)
    for start in range(0, count, ROWS):
        size = min(ROWS, count - start)
        _draw(data, i, gen, exact, start, size, rows, data.cols8, COLUMNS // 8)
        if start == 0:  # this work hides the wait for the rows
            _regularise(data.params, x, out)
        for k in range(size, ROWS):
            rows[k] = rows[0]
        for k in range(ROWS):
            soon(data.y, rows[k])
        times_vector(data.cols8, rows, 0, x, z)
        _slopes(data, rows, ROWS, count, z)
        for k in range(size, ROWS):
            z[k] = 0.0
        add_rows(data.cols8, rows, z, out)


@kept(_nrt=False)
def glm_bits_value(data, i, x):
    """``f_i(x)`` of :func:`glm_bits`."""
    rows, z, total, first, last = indices(), floats(), 0.0, data.offsets[i], data.offsets[i + 1]
    for start in range(first, last, BLOCK):
        for k in range(BLOCK):
            rows[k] = np.uint64(min(start + k, last - 1))
        for k in range(0, BLOCK, ROWS):
            times_vector(data.cols8, rows, k, x, z)
        total += _losses(data, start, min(BLOCK, last - start), z)
    return total / (last - first) + _penalty(data.params, x)


@kept(_nrt=False, forceinline=True)
def _sparse_margins(indptr, cols, vals, rows, size, x, z):
    for k in range(size):
        total, first, last = 0.0, np.uint64(indptr[rows[k]]), np.uint64(indptr[rows[k] + np.uint64(1)])
        if vals.size == 0:
            for e in range(first, last):
                total += x[np.uint32(cols[e])]
        else:
            for e in range(first, last):
                total += vals[e] * x[np.uint32(cols[e])]
        z[k] = total


@kept(_nrt=False, forceinline=True)
def _add_sparse(data, rows, size, z, out):
    for k in range(size):
        first, last = np.uint64(data.indptr[rows[k]]), np.uint64(data.indptr[rows[k] + np.uint64(1)])
        if data.vals.size == 0:
            for e in range(first, last):
                out[np.uint32(data.cols[e])] += z[k]
        else:
            for e in range(first, last):
                out[np.uint32(data.cols[e])] += z[k] * data.vals[e]


@kept(_nrt=False)
def glm_sparse(data, i, x, gen, exact, out):
    """The same on sparse rows; without values every entry is 1."""
    _regularise(data.params, x, out)
    rows, z, count = indices(), floats(), _count(data, i, exact)
    for start in range(0, count, BLOCK):
        size = min(BLOCK, count - start)
        _draw(data, i, gen, exact, start, size, rows, data.indptr, 1)
        _sparse_margins(data.indptr, data.cols, data.vals, rows, size, x, z)
        _slopes(data, rows, size, count, z)
        _add_sparse(data, rows, size, z, out)


@kept(_nrt=False)
def glm_dense_value(data, i, x):
    """``f_i(x)`` of :func:`glm_dense`."""
    rows, z, total, first, last = indices(), floats(), 0.0, data.offsets[i], data.offsets[i + 1]
    for start in range(first, last, BLOCK):
        size = min(BLOCK, last - start)
        for k in range(size):
            rows[k] = np.uint64(start + k)
        dense_margins(data.rows, rows, size, x, z)
        total += _losses(data, start, size, z)
    return total / (last - first) + _penalty(data.params, x)


@kept(_nrt=False)
def glm_sparse_value(data, i, x):
    """``f_i(x)`` of :func:`glm_sparse`."""
    rows, z, total, first, last = indices(), floats(), 0.0, data.offsets[i], data.offsets[i + 1]
    for start in range(first, last, BLOCK):
        size = min(BLOCK, last - start)
        for k in range(size):
            rows[k] = np.uint64(start + k)
        _sparse_margins(data.indptr, data.cols, data.vals, rows, size, x, z)
        total += _losses(data, start, size, z)
    return total / (last - first) + _penalty(data.params, x)


@kept()
def quadratic(data, i, x, gen, exact, out):
    """``H_i (x - c) + u_i`` with H_i in tensors (one for all where there is one), c in rows[0], u_i in vectors."""
    H = data.tensors[i if data.tensors.shape[0] > 1 else 0]
    y = x - data.rows[0]
    for j in range(x.size):
        total = 0.0
        for k in range(x.size):
            total += H[j, k] * y[k]
        out[j] = total + data.vectors[i, j]


@kept()
def quadratic_value(data, i, x):
    """``y' H_i y / 2 + u_i' y`` with ``y = x - c``."""
    H = data.tensors[i if data.tensors.shape[0] > 1 else 0]
    y = x - data.rows[0]
    total = 0.0
    for j in range(x.size):
        line = 0.0
        for k in range(x.size):
            line += H[j, k] * y[k]
        total += y[j] * (line / 2.0 + data.vectors[i, j])
    return total


@kept(_nrt=False)
def hard(data, i, x, gen, exact, out):
    """``h y + s_i clip(pull + bend y)`` with ``y = x - c``; h and c in rows, s_i in vectors, the rest in params."""
    pull, bend, most = data.params[5], data.params[6], data.params[7]
    for j in range(x.size):
        y = x[j] - data.rows[1, j]
        out[j] = data.rows[0, j] * y + data.vectors[i, j] * min(max(pull + bend * y, -most), most)


@kept(_nrt=False)
def hard_value(data, i, x):
    """The integral of that gradient from c."""
    pull, bend, most = data.params[5], data.params[6], data.params[7]
    total = 0.0
    for j in range(x.size):
        y = x[j] - data.rows[1, j]
        slope = min(max(pull + bend * y, -most), most)
        bent = y if slope == pull + bend * y else (slope - pull) / bend  # the part of y before the cut
        total += data.rows[0, j] * y * y / 2 + data.vectors[i, j] * ((pull + slope) / 2 * bent + slope * (y - bent))
    return total


@kept()
def huber(data, i, x, gen, exact, out):
    """``curve clip(x - s_i, -c, c) + mu (x - s_i)``, s_i in vectors, (curve, c, mu) in params."""
    curve, c, mu = data.params[5], data.params[6], data.params[7]
    for j in range(x.size):
        r = x[j] - data.vectors[i, j]
        out[j] = curve * min(max(r, -c), c) + mu * r


@kept()
def huber_value(data, i, x):
    """``curve h_c(x - s_i) + mu/2 (x - s_i)^2``, summed over the coordinates."""
    curve, c, mu = data.params[5], data.params[6], data.params[7]
    total = 0.0
    for j in range(x.size):
        r = abs(x[j] - data.vectors[i, j])
        inner = min(r, c)
        total += curve * inner * (r - inner / 2.0) + mu * r * r / 2.0
    return total


@kept()
def one_minus_cos(data, i, x, gen, exact, out):
    """``slope sin(omega (x - s_i))``, s_i in vectors, (slope, omega) in params."""
    slope, omega = data.params[5], data.params[6]
    for j in range(x.size):
        out[j] = slope * math.sin(omega * (x[j] - data.vectors[i, j]))


@kept()
def one_minus_cos_value(data, i, x):
    """``slope/omega (1 - cos(omega (x - s_i)))``, summed over the coordinates."""
    slope, omega = data.params[5], data.params[6]
    total = 0.0
    for j in range(x.size):
        total += math.sin(omega * (x[j] - data.vectors[i, j]) / 2.0) ** 2
    return 2.0 * slope / omega * total


@kept()
def _primal_point(data, x):
    """``A'a/(lam N)``; params holds (lam, workers)."""
    w = np.zeros(data.rows.shape[1])
    for k in range(x.size):
        for j in range(w.size):
            w[j] += x[k] * data.rows[k, j]
    return w / (data.params[5] * x.size)


@kept()
def ridge_dual(data, i, x, gen, exact, out):
    """``A w(a)/N``, plus ``(n/N) (a - y)`` at the worker's samples."""
    w, N = _primal_point(data, x), x.size
    for k in range(N):
        total = 0.0
        for j in range(w.size):
            total += data.rows[k, j] * w[j]
        out[k] = total / N
    for k in range(data.offsets[i], data.offsets[i + 1]):
        out[k] += data.params[6] / N * (x[k] - data.y[k])


@kept()
def ridge_dual_value(data, i, x):
    """``lam/2 ||w(a)||^2 + (n/N) sum (a_k^2/2 - a_k y_k)`` over the worker's samples."""
    w, total = _primal_point(data, x), 0.0
    for k in range(data.offsets[i], data.offsets[i + 1]):
        total += x[k] * (x[k] / 2.0 - data.y[k])
    return data.params[5] * (w * w).sum() / 2.0 + data.params[6] / x.size * total
