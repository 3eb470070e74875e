"""The compiled loops of the interior-point method in ``barrier.py``, over many small symmetric matrices.

Block b is ``S_b(y) = sum_k y_k M_bk``, and has a scaling R_b.  The matrix A of the Newton system has a column for each
unknown k, with the entries of all ``R_b M_bk R_b'``.  A block depends on about a tenth of the unknowns.  The loops
visit only these, its *active* ones, so A is stored as one triangle for each block and each of its active unknowns.

A symmetric matrix is stored as its upper triangle, row by row.  The entries off the diagonal are multiplied by sqrt(2),
so that a dot product is a trace.  For example, [[a, b], [b, c]] is (a, sqrt(2) b, c).

The *order* of a block is its number of rows.  Once scaled, its value S (the slack) and its dual X are the same diagonal
matrix, ``diag(eigenvalues)``.  dS and dX are their moves in a Newton step.

In all loops, ``entry`` is a position in the vector of all blocks, and ``offset`` is one in the stored A.
"""

import math
from typing import NamedTuple

import numpy as np

from verify_rates.solvers._kernels.kernel_cache import kept

ROOT_TWO = math.sqrt(2)
MAX_HALVINGS = 60  # of a step length; after so many, it counts as 0
BISECTIONS = 7  # they refine a halved step length to within 1 %
MAX_JACOBI_SWEEPS = 30
ORTHOGONAL = 1e-13  # two rows with a smaller cosine count as orthogonal

# Numba's njit, with a cache on disk.  Without reference counts (_nrt), slices cost nothing, but no array can be made.
compiled = kept(error_model="numpy", fastmath={"reassoc", "contract"})
compiled_without_allocation = kept(error_model="numpy", fastmath={"reassoc", "contract"}, _nrt=False)


class Pattern(NamedTuple):
    """The order of each block, and its active unknowns.  Those of block b are ``active[starts[b]:starts[b + 1]]``."""

    orders: np.ndarray
    starts: np.ndarray
    active: np.ndarray


@compiled_without_allocation
def find_active(pattern: Pattern, row_starts: np.ndarray, columns: np.ndarray, seen_at: np.ndarray) -> None:
    """Fill the pattern from a CSR table, and renumber its ``columns`` by the active unknowns of their block.

    ``seen_at`` starts at -1, and holds each unknown's latest position in ``pattern.active``.
    """
    entry = count = 0
    for b, order in enumerate(pattern.orders):
        pattern.starts[b] = first = count
        size = order * (order + 1) // 2
        for k in range(row_starts[entry], row_starts[entry + size]):
            unknown = columns[k]
            if seen_at[unknown] < first:  # it is new in this block
                seen_at[unknown] = count
                pattern.active[count] = unknown
                count += 1
            columns[k] = seen_at[unknown] - first
        entry += size
    pattern.starts[len(pattern.orders)] = count


@compiled
def scale(
    pattern: Pattern,
    row_starts: np.ndarray,
    columns: np.ndarray,
    data: np.ndarray,
    scalings: np.ndarray,
    out: np.ndarray,
) -> None:
    """Add A to ``out``, given the matrices M as a CSR table.

    The matrices are sparse.  So ``R E R'`` is computed once for the symmetric unit matrix E of each entry (i, j), and
    is added to the triangle of every unknown that has this entry.
    """
    scaled_unit = np.empty(scalings.shape[1] ** 2)
    entry = offset = 0
    for b, order in enumerate(pattern.orders):
        R = scalings[b]
        size = order * (order + 1) // 2
        for i in range(order):
            for j in range(i, order):
                entry += 1
                if row_starts[entry - 1] == row_starts[entry]:
                    continue
                half = 0.5 if i == j else 1.0  # for i == j, the two products below are the same one
                f = 0
                for p in range(order):
                    for q in range(p, order):
                        scaled_unit[f] = half * (1.0 if p == q else ROOT_TWO) * (R[p, i] * R[q, j] + R[p, j] * R[q, i])
                        f += 1
                for k in range(row_starts[entry - 1], row_starts[entry]):
                    first, c = np.uint64(offset + columns[k] * size), data[k]
                    for f in range(size):
                        out[first + np.uint64(f)] += c * scaled_unit[f]  # an unsigned index needs no test for < 0
        offset += size * (pattern.starts[b + 1] - pattern.starts[b])


@compiled
def add_gram(pattern: Pattern, scaled: np.ndarray, out: np.ndarray) -> None:
    """Add the lower triangle of A'A to ``out``, where ``scaled`` is A."""
    offset = 0
    for b, order in enumerate(pattern.orders):
        active = pattern.active[pattern.starts[b] : pattern.starts[b + 1]]
        size = order * (order + 1) // 2
        triangles = scaled[offset : offset + size * len(active)].reshape(len(active), size)
        products = np.dot(triangles, triangles.T)
        for i in range(len(active)):
            for j in range(i + 1):
                row, column = max(active[i], active[j]), min(active[i], active[j])
                if row < len(out):  # the last column of A is the constant, which is no unknown
                    out[row, column] += products[i, j]
        offset += triangles.size


@compiled_without_allocation
def add_product(pattern: Pattern, scaled: np.ndarray, y: np.ndarray, matrices: np.ndarray, transposed: bool) -> None:
    """Add ``A y`` to the vector of all blocks ``matrices``.  With ``transposed``, add ``A' matrices`` to y."""
    entry = offset = 0
    for b, order in enumerate(pattern.orders):
        size = order * (order + 1) // 2
        block = matrices[entry:]
        for unknown in pattern.active[pattern.starts[b] : pattern.starts[b + 1]]:
            column, value = scaled[offset:], y[unknown]
            if transposed:
                for f in range(size):
                    value += column[f] * block[f]
                y[unknown] = value
            else:
                for f in range(size):
                    block[f] += value * column[f]
            offset += size
        entry += size


@compiled_without_allocation
def _unpack(triangle: np.ndarray, order: int, out: np.ndarray) -> None:
    """Write the symmetric matrix with which ``triangle`` begins into ``out``."""
    f = 0
    for i in range(order):
        for j in range(i, order):
            out[i, j] = out[j, i] = triangle[f] if i == j else triangle[f] / ROOT_TWO
            f += 1


@compiled_without_allocation
def _cholesky(diagonal: np.ndarray, length: float, move: np.ndarray, order: int, out: np.ndarray) -> bool:
    """Write the lower factor of ``diag(diagonal) + length * move`` into ``out``.  Return whether that is definite."""
    for i in range(order):
        for j in range(i + 1):
            rest = length * move[i, j] + (diagonal[i] if i == j else 0.0)
            for k in range(j):
                rest -= out[i, k] * out[j, k]
            if i == j and not rest > 0:  # this also catches NaN
                return False
            out[j, i] = 0.0
            out[i, j] = math.sqrt(rest) if i == j else rest / out[j, j]
    return True


@compiled
def max_step(orders: np.ndarray, eigenvalues: np.ndarray, move: np.ndarray, length: float) -> float:
    """Return nearly the longest step up to ``length``, for which all ``diag(eigenvalues) + step * move`` are definite.

    Each block halves the step until its Cholesky factor exists, and then bisects.
    """
    matrix = np.empty((eigenvalues.shape[1], eigenvalues.shape[1]))
    factor = np.empty_like(matrix)
    entry = 0
    for b, order in enumerate(orders):
        _unpack(move[entry:], order, matrix)
        entry += order * (order + 1) // 2
        halvings = 0
        while not _cholesky(eigenvalues[b], length, matrix, order, factor):
            length /= 2
            halvings += 1
            if halvings > MAX_HALVINGS:
                return 0.0
        width = length
        for _ in range(BISECTIONS if halvings else 0):
            width /= 2
            if _cholesky(eigenvalues[b], length + width, matrix, order, factor):
                length += width
    return length


@compiled
def subtract_second_order(
    orders: np.ndarray, eigenvalues: np.ndarray, dS: np.ndarray, dX: np.ndarray, out: np.ndarray
) -> None:
    """Subtract Mehrotra's correction from ``out``: entry (i, j) of ``dS dX + dX dS``, over eigenvalues i plus j."""
    S = np.empty((eigenvalues.shape[1], eigenvalues.shape[1]))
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
                out[entry] -= total * (1.0 if i == j else ROOT_TWO) / (eigenvalues[b, i] + eigenvalues[b, j])
                entry += 1


@compiled_without_allocation
def _orthogonalise(rows: np.ndarray, order: int) -> None:
    """Rotate pairs of rows until their first ``order`` columns are orthogonal, as in the one-sided Jacobi SVD.

    The next ``order`` columns are rotated along.
    """
    for _ in range(MAX_JACOBI_SWEEPS):
        has_rotated = False
        for i in range(order):
            for j in range(i):
                square_i = square_j = inner = 0.0
                for k in range(order):
                    square_i += rows[i, k] * rows[i, k]
                    square_j += rows[j, k] * rows[j, k]
                    inner += rows[i, k] * rows[j, k]
                if inner * inner > ORTHOGONAL**2 * square_i * square_j:
                    has_rotated = True
                    cotangent = (square_j - square_i) / (2 * inner)  # of twice the angle
                    tangent = math.copysign(1.0, cotangent) / (abs(cotangent) + math.sqrt(1 + cotangent * cotangent))
                    cosine = 1 / math.sqrt(1 + tangent * tangent)
                    for k in range(2 * order):
                        upper, lower = rows[i, k], rows[j, k]
                        rows[i, k] = cosine * (upper - tangent * lower)
                        rows[j, k] = cosine * (lower + tangent * upper)
        if not has_rotated:
            return


@compiled
def rescale(orders: np.ndarray, scalings: np.ndarray, eigenvalues: np.ndarray, dS: np.ndarray, dX: np.ndarray) -> bool:
    """Move slacks and duals, and change the scalings in place so that both are diagonal again.

    With the Cholesky factors P of the new slack and Q of the new dual, and the SVD ``Q'P = U diag(v) V'``, the new
    eigenvalues are v, and the new scaling is ``diag(v)^(-1/2) U'Q'R``.  Return False if a block is no longer definite.
    """
    move = np.empty((eigenvalues.shape[1], eigenvalues.shape[1]))
    P, Q = np.empty_like(move), np.empty_like(move)
    rows = np.empty((len(move), 2 * len(move)))
    entry = 0
    for b, order in enumerate(orders):
        _unpack(dS[entry:], order, move)
        is_definite = _cholesky(eigenvalues[b], 1.0, move, order, P)
        _unpack(dX[entry:], order, move)
        if not (is_definite and _cholesky(eigenvalues[b], 1.0, move, order, Q)):
            return False
        entry += order * (order + 1) // 2

        # The rotations turn [Q'P, Q'R] into [diag(v) V', U'Q'R].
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
            eigenvalues[b, i] = math.sqrt(square)
            for j in range(order):
                scalings[b, i, j] = rows[i, order + j] / math.sqrt(eigenvalues[b, i])
    return True
