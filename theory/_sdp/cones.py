"""A product of cones, nonnegative numbers and semidefinite matrices, with its points as flat vectors."""

from collections.abc import Iterable, Sequence
from functools import cache
from itertools import pairwise

import numpy as np
from scipy.linalg import lapack

SQRT2 = np.sqrt(2.0)


@cache
def triangle(k: int) -> tuple[np.ndarray, np.ndarray]:
    """Row and column numbers of an upper triangle, column by column."""
    columns, rows = np.tril_indices(k)
    rows.flags.writeable = columns.flags.writeable = False  # they are shared
    return rows, columns


def triangle_size(order: int) -> int:
    """The number of entries in the triangle of a symmetric matrix."""
    return order * (order + 1) // 2


@cache
def off_diagonal(k: int, value: float) -> np.ndarray:
    """A triangle with 1 on the diagonal and this value elsewhere."""
    weights = np.where(np.equal(*triangle(k)), 1.0, value)
    weights.flags.writeable = False  # they are shared
    return weights


@cache
def _places(k: int) -> np.ndarray:
    """For each entry of a symmetric matrix, its place in the triangle."""
    rows, columns = triangle(k)
    places = np.zeros((k, k), int)
    places[rows, columns] = places[columns, rows] = np.arange(len(rows))
    return places


def smat(v: np.ndarray, k: int) -> np.ndarray:
    """The symmetric matrix with this upper triangle, or one matrix for each row."""
    return v.take(_places(k), axis=-1)


def products(U: np.ndarray, V: np.ndarray) -> np.ndarray:
    """Coefficients of ``u'Gv`` on the upper triangle of G, one row a pair."""
    rows, columns = triangle(U.shape[1])
    out = U.take(rows, 1) * V.take(columns, 1) + U.take(columns, 1) * V.take(rows, 1)
    out[:, _places(U.shape[1]).diagonal()] = U * V
    return out


def congruence(R: np.ndarray) -> np.ndarray:
    """The matrix that maps the triangle of X to the triangle of ``R X R'``."""
    rows, columns = triangle(len(R))
    return products(R[rows], R[columns])


def blocks_of(P: np.ndarray, k: int) -> list[tuple[int, np.ndarray]]:
    """The blocks along the diagonal of ``smat(P z)``, outside which it is zero: the order and the rows of each."""
    used = smat((P != 0).any(axis=1), k)
    last_used = (used * np.arange(k)).max(axis=1, initial=0)
    closes_block = np.maximum.accumulate(last_used) <= np.arange(k)
    ends = (np.flatnonzero(closes_block) + 1).tolist()
    return [(b - a, _places(k)[a:b, a:b][triangle(b - a)]) for a, b in pairwise([0, *ends])]


def _checked(output: tuple[np.ndarray, ...]) -> tuple[np.ndarray, ...]:
    """LAPACK's routines are called directly, because NumPy's wrappers cost more than a small factorisation."""
    if output[-1]:
        raise np.linalg.LinAlgError
    return output


def least_eigenvalue(M: np.ndarray) -> float:
    """Of a symmetric matrix."""
    return _checked(lapack.dsyev(M, compute_v=0))[0][0]


def balancing(A: np.ndarray, B: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """The Nesterov-Todd scaling of two positive definite matrices.

    It is R and a diagonal D with ``A = R D R'`` and ``R' B R = D``.
    """
    root, _ = _checked(lapack.dpotrf(A, lower=1))
    squares, U, _ = _checked(lapack.dsyevd(root.T @ B @ root))
    return root @ U / squares**0.25, np.sqrt(squares)


class Cones:
    """A point holds m numbers and then the triangles.

    Entries off the diagonal carry a factor sqrt(2), which keeps inner products.
    """

    def __init__(self, m: int, orders: Sequence[int]) -> None:
        self.m = m
        self.orders = list(orders)
        self.degree = m + sum(orders)
        starts = np.cumsum([m, *(k * (k + 1) // 2 for k in orders)])
        self.blocks = [slice(start, end) for start, end in pairwise(starts)]
        self.places = [block.start + _places(k) for block, k in self._each()]
        self.weights = np.concatenate([np.ones(m), *(off_diagonal(k, SQRT2) for k in orders)])
        self.one = (self.weights == 1).astype(float)
        self.on_diagonal = np.flatnonzero(self.one)
        # For every entry (i, j): the places of the diagonal entries (i, i) and (j, j).
        of_numbers = np.tile(np.arange(m), (2, 1))
        of_matrices = [places.diagonal()[np.array(triangle(len(places)))] for places in self.places]
        self.left, self.right = np.hstack([of_numbers, *of_matrices])
        self._last_diagonal: np.ndarray | None = None
        self._last_sizes = self.weights

    def _each(self) -> Iterable[tuple[slice, int]]:
        return zip(self.blocks, self.orders, strict=True)

    def matrices(self, v: np.ndarray) -> list[np.ndarray]:
        """The matrices of a point."""
        plain = v / self.weights
        return [plain[places] for places in self.places]

    def point(self, numbers: np.ndarray, matrices: Iterable[np.ndarray]) -> np.ndarray:
        """The point with these numbers and matrices."""
        return self.weights * np.concatenate([numbers, *(M[triangle(len(M))] for M in matrices)])

    def diagonal(self, parts: Sequence[np.ndarray]) -> np.ndarray:
        """The point with these numbers and then these diagonals."""
        point = np.zeros(len(self.one))
        point[self.on_diagonal] = np.concatenate(parts)
        return point

    def times(self, u: np.ndarray, v: np.ndarray) -> np.ndarray:
        """The symmetric product ``(U V + V U)/2``."""
        product = u * v
        u = u / self.weights
        v = v / self.weights
        for block, k, places in zip(self.blocks, self.orders, self.places, strict=True):
            M = u[places] @ v[places]
            product[block] = (M + M.T)[triangle(k)] / 2
        return product * self.weights

    def over(self, v: np.ndarray, diagonal: np.ndarray) -> np.ndarray:
        """The point whose symmetric product with a diagonal point is v."""
        return 2 * v / (diagonal[self.left] + diagonal[self.right])

    def least(self, v: np.ndarray, diagonal: np.ndarray) -> float:
        """The least eigenvalue of v, relative to a diagonal point inside the cones."""
        if diagonal is not self._last_diagonal:  # a step asks many times at one point
            self._last_diagonal = diagonal
            self._last_sizes = self.weights * np.sqrt(diagonal[self.left] * diagonal[self.right])
        relative = v / self._last_sizes
        of_numbers = relative[: self.m].min() if self.m else np.inf
        of_matrices = [least_eigenvalue(relative[places]) for places in self.places]
        return float(min([of_numbers, *of_matrices]))
