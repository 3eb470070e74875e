"""The semidefinite program of a worst case, in arrays: :class:`Conic`.

    max c'z   over   A z <= b,   E z = 0,   Gram matrices semidefinite,   smat(P z) semidefinite.

z holds the upper triangles of the Gram matrices of a run's unknown vectors, and then the *scalars*, such as function
values.  ``smat`` makes a symmetric matrix of a triangle.  The rows of A are the inequalities of the functions, of the
compressor and of the start.  ``smat(P z)``, whose order is ``mixed``, holds the conditions that are matrices, such as
those of gossip and of linear maps.  The arrays are normalised: the measure itself is ``offset + unit * c'z``.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cache, cached_property
from typing import NamedTuple, cast

import numpy as np
import scipy.sparse as sp

from verify_rates.theory._sdp.cones import off_diagonal, smat, triangle
from verify_rates.theory._sdp.rows import Row, RowKind, as_row

MAX_DENSE_ENTRIES = 500_000  # entries up to which the overhead of sparse arrays costs more than zeros do
MIN_SPARSE_ORDER = 12  # order of a Gram matrix from which a sparse form of the problem is worth having

type Matrix = np.ndarray | sp.csr_array  # dense or sparse, whichever is quicker


class Minimum(NamedTuple):
    """A scalar that is the least of several measures."""

    column: int
    rows: np.ndarray  # the inequalities that say so
    coefficients: np.ndarray  # of the scalar in them


@dataclass(frozen=True)
class Conic:
    """The arrays of one worst case; ``value = offset + unit * c'z`` in the measure's own unit."""

    c: np.ndarray  # (nz,)
    A: sp.csr_array  # (rows, nz)
    b: np.ndarray  # (rows,)
    E: sp.csr_array  # (equalities, nz), right-hand side 0
    P: sp.csr_array  # (mixed (mixed + 1) / 2, nz): a matrix that must be semidefinite
    orders: tuple[int, ...]  # of the Gram matrices: the means, the deviations, and one for each random draw
    mixed: int  # size of the matrix smat(P z)
    unit: float
    offset: float
    radius2: float  # R^2: the square of the unit of positions
    names: tuple[str, ...]  # of the rows; each is a Row where its kind matters
    positions: tuple[np.ndarray | None, ...]  # rows: a basis of positions, over that of the Gram matrices
    scales: np.ndarray  # (rows,) divide the multipliers of the scaled rows by these to get those in own units
    _cache: dict[object, object] = field(default_factory=dict, init=False, repr=False, compare=False)

    def once[T](self, build: Callable[[Conic], T]) -> T:
        """``build(self)``, computed on first use.  A solver keeps its form of the arrays here."""
        if build not in self._cache:
            self._cache[build] = build(self)
        return cast(T, self._cache[build])

    @cached_property
    def rows(self) -> tuple[Row, ...]:
        """What each inequality says."""
        return tuple(map(as_row, self.names))

    @property
    def sizes(self) -> tuple[int, ...]:
        """Lengths of the triangles."""
        return tuple(k * (k + 1) // 2 for k in self.orders)

    @cached_property
    def triangles(self) -> list[slice]:
        """Where the triangles lie in z."""
        ends = np.cumsum(self.sizes).tolist()
        return [slice(end - size, end) for end, size in zip(ends, self.sizes, strict=True)]

    def by_matrix(self, values: np.ndarray) -> list[np.ndarray]:
        """One value for each basis vector, split by Gram matrix."""
        return np.split(values, np.cumsum(self.orders[:-1]))

    @property
    def gram_size(self) -> int:
        """How many entries of z belong to the Gram matrices.  The scalars follow."""
        return sum(self.sizes)

    @cached_property
    def trace(self) -> np.ndarray:
        """The row that adds the traces of the Gram matrices."""
        diagonals = [off_diagonal(k, 0.0) for k in self.orders]
        return np.concatenate([*diagonals, np.zeros(self.c.size - self.gram_size)])

    @cached_property
    def small(self) -> tuple[Matrix, Matrix, Matrix]:
        """A, E and P as they are quickest to multiply with: dense where they are small."""
        return _dense_if_small(self.A), _dense_if_small(self.E), _dense_if_small(self.P)

    @cached_property
    def of_scalars(self) -> tuple[np.ndarray, np.ndarray]:
        """The columns of the scalars in A and in E."""
        A, E, _ = self.small
        return dense(A[:, self.gram_size :]), dense(E[:, self.gram_size :])

    @cached_property
    def minima(self) -> list[Minimum]:
        """The scalars that only rows of the kind MINIMUM speak of."""
        is_minimum = np.array([row.kind is RowKind.MINIMUM for row in self.rows], bool)
        if not is_minimum.any():
            return []
        A, _ = self.of_scalars
        bounded_above = (A > 0) & is_minimum[:, None]
        used_elsewhere = A[~is_minimum].any(axis=0)
        minima = []
        for j in np.flatnonzero(bounded_above.any(axis=0) & ~used_elsewhere).tolist():
            rows = np.flatnonzero(bounded_above[:, j])
            minima.append(Minimum(self.gram_size + j, rows, A[rows, j]))
        return minima

    def with_minima(self, z: np.ndarray, room: np.ndarray | float = 0.0) -> np.ndarray:
        """Raise the scalars that stand for minima as far as their rows allow, less some room."""
        if not self.minima:
            return z
        slack = self.b - (self.A @ z.T).T - room
        z = z.copy()
        for column, rows, coefficients in self.minima:
            z[..., column] += (slack[..., rows] / coefficients).min(axis=-1)
        return z


def dense(M: Matrix) -> np.ndarray:
    """The matrix as a NumPy array."""
    return M if isinstance(M, np.ndarray) else M.toarray()


def _dense_if_small(M: sp.csr_array) -> Matrix:
    return M.toarray() if M.shape[0] * M.shape[1] <= MAX_DENSE_ENTRIES else M


@cache
def _no_rows(columns: int) -> sp.csr_array:
    return sp.csr_array((0, columns))


def nonzeros(M: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """The entries of a dense matrix, their columns, and where each row begins."""
    places = np.flatnonzero(M != 0)
    columns = places % max(M.shape[1], 1)
    row_starts = places.searchsorted(M.shape[1] * np.arange(len(M) + 1))
    return M.take(places), columns, row_starts


def compressed(M: Matrix) -> sp.csr_array:
    """The matrix in sparse rows.  SciPy's own conversion takes as long as a small solve."""
    if not isinstance(M, np.ndarray):
        return sp.csr_array(M)
    return sp.csr_array(nonzeros(M), M.shape) if len(M) else _no_rows(M.shape[1])


def in_basis(rows: np.ndarray, turn: np.ndarray) -> np.ndarray:
    """Rewrite rows on the triangle of ``G = turn H turn'`` as rows on the triangle of H."""
    k, count = turn.shape
    matrices = turn.T.copy() @ (smat(rows * off_diagonal(k, 0.5), k) @ turn)
    i, j = triangle(count)
    return matrices.reshape(len(rows), count * count).take(j * count + i, axis=1) * off_diagonal(count, 2.0)
