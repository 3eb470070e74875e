"""A linear model at many points at once: the losses of recorded models, and the minibatch gradients of all seeds.

A product of the data with one vector waits for the memory.  So each block of rows serves all points while it lies in
the processor's cache.  Values and exact gradients agree with the problem's own up to rounding.
"""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property

import numpy as np

from verify_rates._support.lazy_imports import later

with later():
    from scipy.sparse import csc_array, csr_array

ROWS_AT_ONCE = 512  # their margins at 64 points stay in the cache
ENTRIES_A_COLUMN = 4  # of a block at least, since it also takes a pass over all columns
SMALL_LOSS = 0.02  # below this mean, rounding 1 + exp(.) would cost digits
FLOAT32_ROWS_AT_ONCE, FLOAT32_FACTORS = 2048, 16  # float32 holds the product of only a few factors
MOST_KEPT = 2**26  # entries of data whose copy in float32 is kept; larger ones are converted in each pass
MANY_ROWS = 256  # of one step, from which SciPy's products repay its overhead

OfMargins = Callable[[np.ndarray, np.ndarray], np.ndarray]  # of the margins z = a'x and the targets y


@dataclass(frozen=True, eq=False)
class RowBlocks:
    """The samples with their targets and their weights in f.  Points are the rows of an array (k, d)."""

    A: np.ndarray | csr_array
    y: np.ndarray
    weights: np.ndarray

    def _rows_of_blocks(self, least: int) -> list[slice]:
        height = max(least, ENTRIES_A_COLUMN * math.prod(self.A.shape) // max(self.A.size, 1))
        return [slice(first, first + height) for first in range(0, len(self.y), height)]

    def _block(self, rows: slice) -> np.ndarray | csc_array:
        """Column by column, a sparse product reads the points in their order."""
        return self.A[rows] if isinstance(self.A, np.ndarray) else self.A[rows].tocsc()

    @cached_property
    def _blocks(self) -> list[tuple[np.ndarray | csc_array, np.ndarray, np.ndarray]]:
        blocks = self._rows_of_blocks(ROWS_AT_ONCE)
        return [(self._block(rows), self.y[rows, None], self.weights[rows]) for rows in blocks]

    def _in_float32(self) -> Iterator[tuple[np.ndarray | csc_array, np.ndarray]]:
        """Yield blocks of the rows times -y, with their weights."""
        for rows in self._rows_of_blocks(FLOAT32_ROWS_AT_ONCE):
            block, signs = self._block(rows).astype(np.float32), -self.y[rows, None].astype(np.float32)
            if isinstance(block, np.ndarray):
                yield np.multiply(block, signs, out=block), self.weights[rows]
            else:
                yield (block * signs).tocsc(), self.weights[rows]

    @cached_property
    def _kept_in_float32(self) -> list[tuple[np.ndarray | csc_array, np.ndarray]]:
        return list(self._in_float32())

    def mean_losses(self, points: np.ndarray, losses: OfMargins, *, is_logistic: bool) -> np.ndarray:
        """Return the weighted sum of the losses at each point."""
        columns = np.ascontiguousarray(points.T)
        sums = np.full((len(points), len(self._blocks)), math.nan)
        for block, (A, y, weights) in enumerate(self._blocks):
            z = A @ columns
            if is_logistic and len(y) <= ROWS_AT_ONCE and (weights == weights[0]).all():
                sums[:, block] = weights[0] * _logistic_sums(z, y)
            if (missing := np.isnan(sums[:, block])).any():
                sums[missing, block] = weights @ losses(z if missing.all() else z[:, missing], y)
        return sums.sum(axis=1)

    @np.errstate(all="ignore")
    def float32_logistic_losses(self, points: np.ndarray) -> np.ndarray:
        """Return that sum for the logistic loss, computed in float32.  It is not finite where float32 overflows."""
        columns = np.ascontiguousarray(points.T, np.float32)
        total = np.zeros(len(points))
        for signed, weights in self._kept_in_float32 if self.A.size <= MOST_KEPT else self._in_float32():
            factors = signed @ columns
            np.exp(factors, out=factors)
            factors += 1
            if len(weights) % FLOAT32_FACTORS or (weights != weights[0]).any():
                total += weights @ np.log(factors)
            else:
                products = factors.reshape(FLOAT32_FACTORS, -1, len(points)).prod(axis=0)
                total += weights[0] * np.log(products).sum(axis=0, dtype=float)
        return total

    def mean_gradients(self, points: np.ndarray, slopes: OfMargins) -> np.ndarray:
        """Return the gradient of that sum at each point."""
        columns = np.ascontiguousarray(points.T)
        total = np.zeros_like(columns)
        for A, y, weights in self._blocks:
            total += A.T @ (weights[:, None] * slopes(A @ columns, y))
        return total.T


@np.errstate(over="ignore")
def _logistic_sums(z: np.ndarray, y: np.ndarray) -> np.ndarray:
    """Return ``sum log(1 + exp(-y z))`` of each column, as the logarithm of a product; NaN where that is inaccurate."""
    factors = -y * z
    np.exp(factors, out=factors)
    factors += 1
    sums = np.log(factors.prod(axis=0))
    return np.where((sums > SMALL_LOSS * len(y)) & (sums < math.inf), sums, math.nan)


def sparse_batch_gradients(
    A: csr_array, y: np.ndarray, rows: np.ndarray, points: np.ndarray, slopes: OfMargins
) -> np.ndarray:
    """Return the gradients of the mean losses of the batches, (n, seeds, batch), at the points (1 or n, seeds, d)."""
    drawn, batch = rows.ravel(), rows.shape[2]
    shape = (*rows.shape[:2], A.shape[1])
    if len(drawn) >= MANY_ROWS:
        wide = _side_by_side(A[drawn], batch)
        margins = wide @ np.broadcast_to(points, shape).ravel()
        return (wide.T @ (slopes(margins, y[drawn]) / batch)).reshape(shape)
    # For few rows, SciPy's A[drawn] takes longer than all the rest.
    lengths = A.indptr[drawn + 1] - A.indptr[drawn]
    sample = np.repeat(np.arange(len(drawn)), lengths)
    entries = np.arange(len(sample)) + np.repeat(A.indptr[drawn + 1] - np.cumsum(lengths), lengths)
    values, places = A.data[entries], A.indices[entries] + A.shape[1] * (sample // batch)

    margins = np.bincount(sample, values * points.take(places % points.size), len(drawn))
    gradients = np.zeros(shape)
    np.add.at(gradients.reshape(-1), places, values * (slopes(margins, y[drawn]) / batch)[sample])
    return gradients


def _side_by_side(samples: csr_array, batch: int) -> csr_array:
    """Give each batch of successive rows its own columns, so that one product serves all batches."""
    height, d = samples.shape
    width = height // batch * d
    shifts = np.arange(0, width, d, dtype=np.result_type(samples.indices, np.min_scalar_type(-width)))
    columns = samples.indices + np.repeat(shifts, np.diff(samples.indptr[::batch]))
    return type(samples)((samples.data, columns, samples.indptr), shape=(height, width))
