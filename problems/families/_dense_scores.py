"""The scores of softmax models on large dense data, in blocks of rows that suit BLAS.

A model is (features, classes).  One pass gives the losses or accuracies of many.  There only differences of scores
matter, which saves the product for one class.
"""

from collections.abc import Iterator

import numpy as np

from verify_rates.problems._classes import right_answers

SMALL_PRODUCT = 750_000  # multiplications; OpenBLAS takes so few without copying the factors, and is twice as fast
FEWEST_ROWS, USUAL_ROWS = 32, 512  # of a block; with fewer, BLAS would mostly copy the models
FLOAT32_ROUNDING = 2.0**-24
UNDERFLOW = 1e-15  # is added to each length; what float32 loses of tiny numbers is far below its square
MOST_CLOSE = 0.25  # the share of the samples that is worth picking


def blocks_for(A: np.ndarray, columns: int) -> list[slice]:
    """Return the blocks of rows for a product with so many columns."""
    height = SMALL_PRODUCT // (A.shape[1] * columns)
    height = height if height >= FEWEST_ROWS else USUAL_ROWS
    return [slice(first, first + height) for first in range(0, len(A), height)]


def times(A: np.ndarray, X: np.ndarray) -> np.ndarray:
    """Return ``A @ X``."""
    if not X.any():  # the usual start, at which many parts ask for the value and the gradient
        return np.zeros((len(A), X.shape[1]))
    return np.concatenate([A[rows] @ X for rows in blocks_for(A, X.shape[1])])


def transposed_times(A: np.ndarray, Z: np.ndarray) -> np.ndarray:
    """Return ``A.T @ Z``."""
    return np.transpose(sum(Z[rows].T @ A[rows] for rows in blocks_for(A, Z.shape[1])))


def _leads(A: np.ndarray, models: np.ndarray, dtype: type) -> Iterator[tuple[slice, np.ndarray]]:
    """Yield blocks of rows: their place, and how far each class lies above the first, (classes, points, rows).

    NumPy is slow along a short last axis, so the classes come first.
    """
    W = models.transpose(2, 0, 1)
    stacked = (W[1:] - W[0]).reshape(-1, A.shape[1]).astype(dtype)
    for rows in blocks_for(A, len(stacked)):
        block: np.ndarray = A[rows].astype(dtype, copy=False)
        leads: np.ndarray = np.empty((*W.shape[:2], len(block)), dtype)
        leads[0] = 0
        np.matmul(stacked, block.T, out=leads[1:].reshape(len(stacked), -1))
        yield rows, leads


def mean_losses(A: np.ndarray, y: np.ndarray, weights: np.ndarray, models: np.ndarray, dtype: type) -> np.ndarray:
    """Return each model's weighted cross-entropy."""
    total, labels = np.zeros(len(models)), y.astype(int)
    for rows, z in _leads(A, models, dtype):
        z -= z.max(axis=0)
        own = z[labels[rows], :, np.arange(z.shape[2])].T
        total += (np.log(np.exp(z, out=z).sum(axis=0)) - own) @ weights[rows]
    return total


class Accuracies:
    """Test samples on which float32 finds the clear answers, and float64 decides the close ones."""

    @np.errstate(over="ignore")
    def __init__(self, A: np.ndarray, y: np.ndarray) -> None:
        self.A, self.labels = A, y.astype(int)
        self.A32 = A.astype(np.float32)
        # A margin is the difference of two leads.  Each has features + 3 roundings, and a vector of at most sqrt(2)|x|.
        lengths = np.sqrt(np.vecdot(A, A)) + UNDERFLOW
        self.errors = 3 * (A.shape[1] + 3) * FLOAT32_ROUNDING * lengths

    @np.errstate(all="ignore")
    def of(self, models: np.ndarray) -> np.ndarray:
        """Return each model's share of right answers."""
        margins = np.empty((len(models), len(self.labels)), np.float32)
        for rows, z in _leads(self.A32, models, np.float32):
            at_label = self.labels[rows], slice(None), np.arange(z.shape[2])
            own = z[at_label].T
            z[at_label] = -np.inf
            margins[:, rows] = own - z.max(axis=0)
        return np.array(list(map(self._count_right, models, margins))) / len(self.labels)

    def _count_right(self, model: np.ndarray, margins: np.ndarray) -> float:
        is_close = np.abs(margins) <= self.errors * (np.linalg.norm(model) + UNDERFLOW)
        if is_close.mean() > MOST_CLOSE or not np.isfinite(margins).all():
            return right_answers(times(self.A, model), self.labels)
        clear = np.count_nonzero(margins[~is_close] > 0)
        return clear + right_answers(self.A[is_close] @ model, self.labels[is_close])
