"""The dense linear algebra of a step along the central path.

A Newton step of ``central_path.py`` has two costly parts.  First the constraints are rewritten in the scaled
coordinates of the current point, in which a Gram matrix is ``R X R'``: ``turned`` does that, and ``Rows`` does it
faster for constraints of small rank.  Then ``Graph`` projects on the subspace ``K p + q = 0`` of the scaled constraints
K.  It factors ``I + K'K`` or ``I + K K'``, whichever is smaller.  Very long (*heavy*) rows would drown the others in
that sum, so a QR factorisation adds them afterwards.
"""

import numpy as np
from scipy.linalg import blas, lapack

from verify_rates.theory._sdp.cones import SQRT2, off_diagonal, smat, triangle

HEAVY_SQUARE = 1e12  # squared length from which a row would drown the others in the normal equations
ROUGH_SQUARE = 1e9  # squared length of a row from which a projection needs a second pass
MAX_HEAVY_SHARE = 0.6  # where more of the rows are heavy, all are taken as heavy
PANEL_COLUMNS = 24  # of a block in the QR factorisation
CACHE_ENTRIES = 30_000  # of the matrices that are transformed at once
PAIR_RANK = 4  # an inequality between two points has at most this rank
MIN_FACTORED_ORDER = 16  # from here on its factors save time
MAX_FACTOR_ERROR = 1e-13  # factors must reproduce a row to this


class Graph:
    """Orthogonal projections on the points ``(p, q)`` with ``K p + q = 0``.

    The factor has the size of the shorter side of K.  Light rows enter it through Cholesky's method, which is fast.
    Heavy rows enter through a QR factorisation, which keeps their digits.
    """

    def __init__(self, K: np.ndarray) -> None:
        self.turned = K.shape[0] < K.shape[1]
        if self.turned:
            K = K.T
        self.K = K
        n = K.shape[1]
        squares = np.einsum("ij,ij->i", K, K)
        self.rough = squares.max() > ROUGH_SQUARE
        is_heavy = squares > HEAVY_SQUARE
        if np.count_nonzero(is_heavy) > MAX_HEAVY_SHARE * len(K):
            is_heavy[:] = True
        self.heavy = np.flatnonzero(is_heavy)
        heavy_rows = K[self.heavy]
        K[self.heavy] = 0

        self.light = np.eye(n, order="F")  # the Cholesky factor of I + K'K, without the heavy rows
        if len(heavy_rows) < len(K):
            H = blas.dsyrk(1.0, K if self.turned else K.T, 1.0, self.light, trans=self.turned, overwrite_c=1)
            self.light, failed = lapack.dpotrf(H, overwrite_a=1, clean=0)
            if failed:
                raise np.linalg.LinAlgError
        self.root = self.light
        self.reflectors: list[np.ndarray] = []
        if heavy_rows.size:
            self.root, *self.reflectors, _ = lapack.dtpqrt(0, min(PANEL_COLUMNS, n), self.light, heavy_rows)

    def _nearest(self, u: np.ndarray, v: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The nearest point ``(t, K t)``."""
        a = blas.dtrsv(self.light, u + v @ self.K, trans=1)
        if self.reflectors:
            a, b, _ = lapack.dtpmqrt(0, *self.reflectors, a[:, None], v[self.heavy, None], trans="T")
        t = blas.dtrsv(self.root, a.ravel())
        image = self.K @ t
        if self.reflectors:
            image[self.heavy] = lapack.dtpmqrt(0, *self.reflectors, a, 0 * b)[1][:, 0]
        return t, image

    def nearest(self, p: np.ndarray, q: np.ndarray, refined: bool) -> tuple[np.ndarray, np.ndarray]:
        """The projection of a point; a second pass refines it."""
        u, v = (q, p) if self.turned else (p, -q)
        a, b = self._nearest(u, v)
        if refined and self.rough:
            da, db = self._nearest(u - a, v - b)
            a = a + da
            b = b + db
        return (p - b, q - a) if self.turned else (a, -b)


def _packed(matrices: np.ndarray) -> np.ndarray:
    k = matrices.shape[1]
    i, j = triangle(k)
    return matrices.reshape(-1, k * k).take(j * k + i, axis=1) * off_diagonal(k, SQRT2)


def turned(rows: np.ndarray, R: np.ndarray) -> np.ndarray:
    """Rows on the triangle of ``R X R'``, as rows on the point X."""
    return _packed(R.T.copy() @ (smat(rows * off_diagonal(len(R), 0.5), len(R)) @ R))


class Rows:
    """The rows of one Gram matrix.  Those of small rank are kept as products ``U'V``, which are quick to turn."""

    def __init__(self, rows: np.ndarray, k: int) -> None:
        self.factors: list[tuple[slice, np.ndarray, np.ndarray]] = []
        count = CACHE_ENTRIES // k**2 + 1  # rows at a time
        stays_whole = np.ones(len(rows), bool)
        if k >= MIN_FACTORED_ORDER:
            sketch = np.random.default_rng(0).standard_normal((k, PAIR_RANK))
            for start in range(0, len(rows), count):
                part = slice(start, start + count)
                M = smat(rows[part] * off_diagonal(k, 0.5), k)
                U = np.linalg.qr(M @ sketch).Q.mT
                V = U @ M
                stays_whole[part] = np.abs(U.mT @ V - M).max(axis=(1, 2)) > MAX_FACTOR_ERROR
                self.factors.append((part, U.reshape(-1, k), V.reshape(-1, k)))
        places = np.flatnonzero(stays_whole)
        parts = [places[start : start + count] for start in range(0, len(places), count)]
        self.whole = [(part, rows[part]) for part in parts]

    def turn(self, R: np.ndarray, scales: np.ndarray, out: np.ndarray) -> None:
        """Write :func:`turned` of all rows, each times its scale."""
        k = len(R)
        i, j = triangle(k)
        places = j * k + i
        diagonal = np.flatnonzero(i == j)
        for part, U, V in self.factors:
            left = (U @ R).reshape(-1, PAIR_RANK, k) * (SQRT2 * scales[part, None, None])
            right = (V @ R).reshape(-1, PAIR_RANK, k)
            out[part] = (left.mT @ right).reshape(-1, k * k).take(places, axis=1, mode="clip")
            out[part, diagonal] /= SQRT2
        for numbers, rows in self.whole:
            out[numbers] = turned(rows, R) * scales[numbers, None]
