"""The operations of a step ("words") that see a vector as parts or as a matrix, or the workers as groups.

``part`` keeps one block of coordinates, and ``group_mean`` averages within groups of neighbouring workers.
``newton_schulz`` is Muon's iteration ``X <- a X + b X X'X + c (X X')^2 X``, and ``power_step`` is PowerSGD's.  A vector
is a matrix row by row, with the largest divisor of d up to ``rows`` as its height.

NumPy and compiled code run these same functions, so they use plain loops.  Their ``v`` has one vector in each row.
"""

from collections.abc import Callable
from types import ModuleType

import numpy as np

from verify_rates.solvers._chunks import largest_divisor

NEGLIGIBLE = 1e-8  # a direction is dropped if orthogonalising leaves less than this share of its length
QUINTIC, ITERATIONS, TINY = (3.4445, -4.7750, 2.0315), 5, 1e-7  # Muon's constants (Jordan et al. 2024)


def part(v: np.ndarray, k: int, count: int) -> np.ndarray:
    out, d = np.zeros(v.shape), v.shape[1]
    for i in range(len(v)):
        for j in range(k * d // count, (k + 1) * d // count):
            out[i, j] = v[i, j]
    return out


def group_mean(v: np.ndarray, size: int) -> np.ndarray:
    out = np.empty(v.shape)
    for first in range(0, len(v), size):
        last = min(first + size, len(v))
        for j in range(v.shape[1]):
            total = 0.0
            for i in range(first, last):
                total += v[i, j]
            for i in range(first, last):
                out[i, j] = total / (last - first)
    return out


def weighted(v: np.ndarray, count: int, weight: float) -> np.ndarray:
    out = v.copy()
    for i in range(min(count, len(v))):
        for j in range(v.shape[1]):
            out[i, j] *= weight
    return out


def product(A: np.ndarray, B: np.ndarray) -> np.ndarray:
    """``A B``, summed in the same order in both engines and for any number of threads."""
    out = np.zeros((A.shape[0], B.shape[1]))
    for k in range(A.shape[1]):
        out += A[:, k : k + 1] * B[k : k + 1, :]
    return out


def length(v: np.ndarray) -> float:
    return np.sqrt(np.cumsum(v * v)[-1])


def newton_schulz(v: np.ndarray, rows: int) -> np.ndarray:
    out, (a, b, c) = np.empty(v.shape), QUINTIC
    for i in range(len(v)):
        X = (v[i] / (length(v[i]) + TINY)).reshape((largest_divisor(v.shape[1], rows), -1))
        for _ in range(ITERATIONS):
            A = product(X, X.T.copy())
            X = a * X + product(b * A + c * product(A, A), X)
        for j, entry in enumerate(X.ravel()):
            out[i, j] = entry
    return out


def irregular(place: int) -> float:
    """Fixed numbers that stand for a random start."""
    return (place + 1) ** 2 * 0.6180339887498949 % 1.0 - 0.5


def power_step(average: np.ndarray, q: np.ndarray, rank: int, rows: int) -> tuple[np.ndarray, np.ndarray]:
    """``P Q'`` and Q, each as (d,), where P is ``M Q_old`` made orthonormal and ``Q = M' P``.

    Both products are linear in M.
    """
    M = average.copy().reshape((largest_divisor(average.size, rows), -1))
    Q = q.copy().reshape(M.shape)[: min(rank, M.shape[1])].copy()  # a row for every direction, as in P below
    for k in range(len(Q)):
        if length(Q[k]) == 0.0:
            for j in range(Q.shape[1]):
                Q[k, j] = irregular(j + k * Q.shape[1])
    P = product(Q, M.T.copy())
    for k in range(len(P)):
        p = P[k].copy()
        for i in range(k):
            p = p - np.cumsum(P[i] * p)[-1] * P[i]
        scale = 1 / length(p) if length(p) > NEGLIGIBLE * length(P[k]) else 0.0
        for j in range(p.size):
            P[k, j] = scale * p[j]
    Q, kept = product(P, M), np.zeros(q.size)
    for j, entry in enumerate(Q.ravel()):
        kept[j] = entry
    return product(P.T.copy(), Q).ravel(), kept


class OnArrays:
    """These words in the array engine.  They compute on the host; a GPU has ``_engine/device.py``."""

    xp: ModuleType
    grad: Callable[..., np.ndarray]
    mean: Callable[..., np.ndarray]

    def _host(self, v: np.ndarray) -> np.ndarray:
        return v if self.xp is np else np.from_dlpack(v, device="cpu")

    def _by_rows(self, function: Callable[..., np.ndarray], v: np.ndarray, *more: float) -> np.ndarray:
        return self.xp.asarray(function(np.atleast_2d(self._host(v)), *more).reshape(v.shape))

    def part(self, v: np.ndarray, k: int, count: int) -> np.ndarray:
        return self._by_rows(part, v, int(k), int(count))

    def group_mean(self, v: np.ndarray, size: int) -> np.ndarray:
        return self._by_rows(group_mean, v, int(size))

    def uneven_grad(self, x: np.ndarray, count: int, weight: float) -> np.ndarray:
        return self._by_rows(weighted, self.grad(x), int(count), weight)

    def newton_schulz(self, v: np.ndarray, rows: int) -> np.ndarray:
        return self._by_rows(newton_schulz, v, int(rows))

    def low_rank_mean(self, v: np.ndarray, q: np.ndarray, rank: int, rows: int) -> tuple[np.ndarray, np.ndarray]:
        message, new_q = power_step(self._host(self.mean(v)), self._host(q), int(rank), int(rows))
        return self.xp.asarray(message), self.xp.asarray(new_q)
