"""Shorten a semidefinite arrow matrix whose entries are affine along runs of its diagonal.

Let the m columns of a run meet only themselves and the border, with the diagonal entries d_j and the borders b_j.
They take ``sum_j b_j b_j'/d_j`` from the border.  That is convex in (b, d), so it lies below the chord: if b and d are
affine in j, the two ends of the run, each counted m/2 times, take at least as much.  The short matrix is then
semidefinite only if the long one is.  Nothing here is trusted; the check in fractions takes the long one.
"""

from collections.abc import Iterator

import numpy as np

from verify_rates.theory._sdp.cones import Cones, smat, triangle

LEAST_ORDER = 12  # smaller matrices are left as they are
AFFINE = 1e-11  # a second difference below this share of its terms is rounding


def shortened(rows: np.ndarray, cones: Cones) -> tuple[np.ndarray, Cones]:
    """Rows whose points lie in the given cones too.  The last axis runs over the unknowns."""
    parts = [rows[: cones.m]]
    orders = []
    for block, k in zip(cones.blocks, cones.orders, strict=True):
        counts = np.ones(k)
        if k >= LEAST_ORDER:
            for run in _runs(smat(rows[block].T, k)):
                counts[run] = 0
                counts[[run[0], run[-1]]] = len(run) / 2
        i, j = triangle(k)
        factors = np.where(i == j, counts[i], counts[i] * counts[j])
        parts.append(rows[block][factors > 0] * factors[factors > 0, None])
        orders.append(int(np.count_nonzero(counts)))
    return np.vstack(parts), Cones(cones.m, orders)


def _runs(matrices: np.ndarray) -> Iterator[list[int]]:
    """Of three or more neighbouring columns.  ``matrices`` is (unknowns, order, order)."""
    meets = np.asarray(matrices.any(axis=0))
    np.fill_diagonal(meets, False)
    apart = np.zeros(len(meets), np.bool_)
    for k in np.argsort(meets.sum(axis=0), kind="stable"):
        apart[k] = not meets[k, apart].any()
    entries = np.concatenate([matrices[:, :, ~apart], matrices.diagonal(axis1=1, axis2=2)[:, :, None]], axis=2)
    before, at, after = entries[:, :-2], entries[:, 1:-1], entries[:, 2:]
    sizes = np.abs(entries).max(axis=1, keepdims=True)
    is_straight = (np.abs(before - 2 * at + after) <= AFFINE * sizes).all(axis=(0, 2))
    is_inner = is_straight & apart[:-2] & apart[1:-1] & apart[2:]  # of the columns from 1 on
    first = 0
    while first < len(is_inner):
        last = first
        while last < len(is_inner) and is_inner[last]:
            last += 1
        if last > first:
            yield list(range(first, last + 2))
        first = last + 2 if last > first else first + 1
