"""Searches on a problem that need not be smooth, for the spot checks.  Each returns points that a caller can verify.

At a corner, ``grads`` gives one subgradient among many.  So it need not vanish at a minimiser, and only a lower value
shows that a point is none.
"""

from collections.abc import Sequence

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._worker_weights import weighted_mean
from verify_rates.solvers.oracle import Oracle

with later():
    from scipy.optimize import nnls

# Lengths are shares of 1 + ||x||.
NEAR = 1e-5  # a solver's minimiser may miss its corner by so much
SHARPER = 100  # a corner bends the function so many times more than a move of length 1 does
LONGER = 1e4  # far from 0, that move must still be so many times longer than one next to the corner
PROBES = (1e-1, 1e-3)  # the distances at which a lower value is sought
MAX_CUTS = 60  # subgradients that one such search collects
FAR = (1.0, 1e3)  # the distances at which long subgradients are sought
ASCENTS = 6


def subgradient_bound(problem: object) -> float | None:
    """Return the declared G2, which bounds ``mean_i ||g_i||^2`` wherever each worker is.

    It is no field of ``Constants``, since programs unpack that tuple.
    """
    return getattr(problem, "_G2", None)


def is_corner(problem: Oracle, x: np.ndarray) -> bool:
    """Return whether the gradient of some worker jumps next to x."""
    if np.isfinite(problem.constants.L_max):
        return False
    direction = _unit(np.random.default_rng(0).standard_normal(problem.d))
    near = NEAR * (1 + float(np.linalg.norm(x)))
    lengths = (near, max(1.0, LONGER * near))
    short, long = (
        np.linalg.norm(problem.grads(x + h * direction) - problem.grads(x - h * direction)) / h for h in lengths
    )
    return bool(short > SHARPER * long)


def find_lower_point(problem: Oracle, x: np.ndarray, margin: float) -> np.ndarray | None:
    """Return a point whose value is below ``f(x) - margin``, or None if the search finds none.

    This is gradient sampling.  Let v be the shortest vector in the convex hull of the subgradients near x.  Either
    a step along -v descends, or the subgradient at its end shortens v.
    """
    value = problem.value(x)
    for share in PROBES:
        length = share * (1 + float(np.linalg.norm(x)))
        cuts = [weighted_mean(problem, problem.grads(x))]
        for _ in range(MAX_CUTS):
            shortest = _shortest_in_hull(np.array(cuts))
            if not length * np.linalg.norm(shortest) > margin:
                break
            probe = x - length * _unit(shortest)
            if problem.value(probe) < value - margin:
                return probe
            cuts.append(weighted_mean(problem, problem.grads(probe)))
    return None


def find_long_subgradients(problem: Oracle, starts: Sequence[np.ndarray], rng: np.random.Generator) -> np.ndarray:
    """Return a point for each worker, (n, d), at which its subgradient is the longest that was found.

    Far along its own direction, the subgradient of a convex function is at least as long.  So each ascent goes there.
    """
    points, squares = np.tile(starts[0], (problem.n, 1)), np.full(problem.n, -np.inf)
    for start in starts:
        for share in FAR:
            X = np.tile(start, (problem.n, 1))
            for ascent in range(ASCENTS):
                gradients = problem.grads(X)
                now = np.sum(gradients**2, axis=1)
                points, squares = np.where((now > squares)[:, None], X, points), np.fmax(now, squares)
                directions = gradients if ascent else rng.standard_normal(X.shape)
                X = start + share * (1 + float(np.linalg.norm(start))) * _unit(np.nan_to_num(directions))
    return points


def _shortest_in_hull(vectors: np.ndarray) -> np.ndarray:
    """The non-negative weights that minimise ``||sum_k w_k v_k||^2 + (sum_k w_k - 1)^2`` give its direction."""
    size = float(np.abs(vectors).max())
    if not 0 < size < np.inf:
        return np.zeros(vectors.shape[1])
    triangle = np.linalg.qr(vectors.T / size, mode="r")  # it has the same inner products, and few rows
    rows = np.vstack([triangle, np.ones(len(vectors))])
    weights, _ = nnls(rows, np.eye(len(rows))[-1], maxiter=100 * len(vectors))
    return weights @ vectors / weights.sum()


def _unit(vectors: np.ndarray) -> np.ndarray:
    lengths = np.linalg.norm(vectors, axis=-1, keepdims=True)
    return vectors / np.where(lengths > 0, lengths, 1.0)
