"""The compiled loops of the interior-point method, over many small symmetric matrices.

A matrix, or block, is stored as its upper triangle, row by row.  In a vector of all blocks, the entries off the
diagonal are multiplied by sqrt(2), so that a dot product is a trace.  For example, [[a, b], [b, c]] is
(a, sqrt(2) b, c).

A block depends on about a tenth of the unknowns.  The loops visit only these, its active ones.

``barrier.py`` states the program, and calls ``find_active`` once.  Each Newton step then calls ``scale`` for the scaled
matrices, ``add_gram`` and ``add_product`` for the normal equations, ``subtract_second_order`` for the corrector,
``longest`` for the step length, and ``rescale`` to move.
"""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np

from verify_rates.solvers._kernels.kept import kept

ROOT_TWO = math.sqrt(2)
BISECTIONS = 7  # of a step length, after it has been halved into its interval
MAX_HALVINGS = 60
MAX_SWEEPS = 30
ORTHOGONAL = 1e-13  # the cosine at which a rotation is of no use

compiled = kept(error_model="numpy", fastmath={"reassoc", "contract"})
without_allocation = kept(error_model="numpy", fastmath={"reassoc", "contract"}, _nrt=False)  # slices cost nothing


class Pattern(NamedTuple):
    """Which unknowns each block has.  Those of block b are ``active[starts[b]:starts[b + 1]]``."""

    orders: np.ndarray
    starts: np.ndarray
    active: np.ndarray


@without_allocation
def find_active(pattern: Pattern, rows: np.ndarray, columns: np.ndarray, seen_at: np.ndarray) -> None:
    """Fill the pattern from a table in compressed rows.  Its ``columns`` become places among the active unknowns."""
    entry = count = 0
    for b, order in enumerate(pattern.orders):
        pattern.starts[b] = first = count
        size = order * (order + 1) // 2
        for k in range(rows[entry], rows[entry + size]):
            unknown = columns[k]
            if seen_at[unknown] < first:
                seen_at[unknown] = count
                pattern.active[count] = unknown
                count += 1
            columns[k] = seen_at[unknown] - first
        entry += size
    pattern.starts[len(pattern.orders)] = count


@compiled
def scale(
    pattern: Pattern, rows: np.ndarray, places: np.ndarray, data: np.ndarray, scalings: np.ndarray, out: np.ndarray
) -> None:
    """Add ``R M R'`` to ``out``, for each block with its R, and each of its active unknowns with its matrix M."""
    image = np.empty(scalings.shape[1] ** 2)
    entry = offset = 0
    for b, order in enumerate(pattern.orders):
        R = scalings[b]
        size = order * (order + 1) // 2
        for i in range(order):
            for j in range(i, order):
                entry += 1
                if rows[entry - 1] == rows[entry]:
                    continue
                share = 0.5 if i == j else 1.0
                f = 0
                for p in range(order):
                    for q in range(p, order):
                        image[f] = share * (1.0 if p == q else ROOT_TWO) * (R[p, i] * R[q, j] + R[p, j] * R[q, i])
                        f += 1
                for k in range(rows[entry - 1], rows[entry]):
                    first, c = np.uint64(offset + places[k] * size), data[k]
                    for f in range(size):
                        out[first + np.uint64(f)] += c * image[f]  # an index without a sign needs no test
        offset += size * (pattern.starts[b + 1] - pattern.starts[b])


@compiled
def add_gram(pattern: Pattern, scaled: np.ndarray, out: np.ndarray) -> None:
    """Add the lower triangle of A'A, where A has the scaled matrices of each unknown as a column, but no constant."""
    offset = 0
    for b, order in enumerate(pattern.orders):
        active = pattern.active[pattern.starts[b] : pattern.starts[b + 1]]
        size = order * (order + 1) // 2
        own = scaled[offset : offset + size * len(active)].reshape(len(active), size)
        products = np.dot(own, own.T)
        for i in range(len(active)):
            for j in range(i + 1):
                row, column = max(active[i], active[j]), min(active[i], active[j])
                if row < len(out):
                    out[row, column] += products[i, j]
        offset += own.size


@without_allocation
def add_product(
    pattern: Pattern, scaled: np.ndarray, of_unknowns: np.ndarray, of_blocks: np.ndarray, back: bool
) -> None:
    """Add ``A of_unknowns`` to ``of_blocks``, or with ``back`` add ``A' of_blocks`` to ``of_unknowns``."""
    entry = offset = 0
    for b, order in enumerate(pattern.orders):
        size = order * (order + 1) // 2
        block = of_blocks[entry:]
        for unknown in pattern.active[pattern.starts[b] : pattern.starts[b + 1]]:
            column, value = scaled[offset:], of_unknowns[unknown]
            if back:
                for f in range(size):
                    value += column[f] * block[f]
                of_unknowns[unknown] = value
            else:
                for f in range(size):
                    block[f] += value * column[f]
            offset += size
        entry += size


@without_allocation
def _unpack(triangle: np.ndarray, order: int, out: np.ndarray) -> None:
    f = 0
    for i in range(order):
        for j in range(i, order):
            out[i, j] = out[j, i] = triangle[f] if i == j else triangle[f] / ROOT_TWO
            f += 1


@without_allocation
def _cholesky(diagonal: np.ndarray, length: float, move: np.ndarray, order: int, out: np.ndarray) -> bool:
    """The lower factor of ``diag(diagonal) + length * move``.  False unless that is positive definite."""
    for i in range(order):
        for j in range(i + 1):
            rest = length * move[i, j] + (diagonal[i] if i == j else 0.0)
            for k in range(j):
                rest -= out[i, k] * out[j, k]
            if i == j and not rest > 0:
                return False
            out[j, i] = 0.0
            out[i, j] = math.sqrt(rest) if i == j else rest / out[j, j]
    return True


@compiled
def longest(orders: np.ndarray, values: np.ndarray, move: np.ndarray, length: float) -> float:
    """Nearly the longest step up to ``length``, after which all ``diag(values) + step * move`` are definite."""
    matrix = np.empty((values.shape[1], values.shape[1]))
    factor = np.empty_like(matrix)
    entry = 0
    for b, order in enumerate(orders):
        _unpack(move[entry:], order, matrix)
        entry += order * (order + 1) // 2
        halvings = 0
        while not _cholesky(values[b], length, matrix, order, factor):
            length /= 2
            halvings += 1
            if halvings > MAX_HALVINGS:
                return 0.0
        width = length
        for _ in range(BISECTIONS if halvings else 0):
            width /= 2
            if _cholesky(values[b], length + width, matrix, order, factor):
                length += width
    return length


@compiled
def subtract_second_order(
    orders: np.ndarray, values: np.ndarray, dS: np.ndarray, dX: np.ndarray, out: np.ndarray
) -> None:
    """Mehrotra's term: entry (i, j) of ``dS dX + dX dS``, over ``values[i] + values[j]``."""
    S = np.empty((values.shape[1], values.shape[1]))
    X = np.empty_like(S)
    entry = 0
    for b, order in enumerate(orders):
        _unpack(dS[entry:], order, S)
        _unpack(dX[entry:], order, X)
        for i in range(order):
            for j in range(i, order):
                total = 0.0
                for k in range(order):
                    total += S[i, k] * X[k, j] + X[i, k] * S[k, j]
                out[entry] -= total * (1.0 if i == j else ROOT_TWO) / (values[b, i] + values[b, j])
                entry += 1


@without_allocation
def _orthogonalise(rows: np.ndarray, order: int) -> None:
    """Rotate pairs of rows, until their first ``order`` columns are orthogonal: Jacobi's singular values."""
    for _ in range(MAX_SWEEPS):
        has_rotated = False
        for i in range(order):
            for j in range(i):
                first = second = both = 0.0
                for k in range(order):
                    first += rows[i, k] * rows[i, k]
                    second += rows[j, k] * rows[j, k]
                    both += rows[i, k] * rows[j, k]
                if both * both > ORTHOGONAL**2 * first * second:
                    has_rotated = True
                    cotangent = (second - first) / (2 * both)
                    tangent = math.copysign(1.0, cotangent) / (abs(cotangent) + math.sqrt(1 + cotangent * cotangent))
                    cosine = 1 / math.sqrt(1 + tangent * tangent)
                    for k in range(2 * order):
                        upper, lower = rows[i, k], rows[j, k]
                        rows[i, k] = cosine * (upper - tangent * lower)
                        rows[j, k] = cosine * (lower + tangent * upper)
        if not has_rotated:
            return


@compiled
def rescale(orders: np.ndarray, scalings: np.ndarray, values: np.ndarray, dS: np.ndarray, dX: np.ndarray) -> bool:
    """Move slacks and duals, and change the scalings so that both are diagonal again.  False if they leave the cone.

    With the Cholesky factors P of the slack and Q of the dual, and ``Q'P = U diag(v) V'``, the new values are v, and
    the new scaling is ``diag(v)^(-1/2) U'Q'R``.
    """
    move = np.empty((values.shape[1], values.shape[1]))
    P, Q = np.empty_like(move), np.empty_like(move)
    rows = np.empty((len(move), 2 * len(move)))
    entry = 0
    for b, order in enumerate(orders):
        _unpack(dS[entry:], order, move)
        is_inside = _cholesky(values[b], 1.0, move, order, P)
        _unpack(dX[entry:], order, move)
        if not (is_inside and _cholesky(values[b], 1.0, move, order, Q)):
            return False
        entry += order * (order + 1) // 2
        for i in range(order):
            for j in range(order):
                rows[i, j] = rows[i, order + j] = 0.0
                for k in range(i, order):
                    rows[i, j] += Q[k, i] * P[k, j]
                    rows[i, order + j] += Q[k, i] * scalings[b, k, j]
        _orthogonalise(rows, order)
        for i in range(order):
            square = 0.0
            for j in range(order):
                square += rows[i, j] * rows[i, j]
            values[b, i] = math.sqrt(square)
            for j in range(order):
                scalings[b, i, j] = rows[i, order + j] / math.sqrt(values[b, i])
    return True
