"""A worst case in few dimensions: a point that reaches the value with Gram matrices of small rank.

The search writes ``G = X X'`` with one column, then two, and so on (Burer and Monteiro 2003).  Damped Gauss-Newton
steps remove the violations of the inequalities.  The result is verified like any other lower end.
The search is local, so a smaller rank may exist.
"""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np
from scipy.linalg import lapack

from verify_rates.theory._sdp.cones import off_diagonal, smat, triangle
from verify_rates.theory._sdp.conic import Conic
from verify_rates.theory._sdp.verified_bounds import Bound, allowance, grams, row_rounding

MAX_VALUE_LOSS = 4e-7  # share of the value that may be given up
AIMED_SLACK = 2e-12  # the search aims this far inside the inequalities, relative to their terms
RANKS = (1, 2, 3, 4, 5, 6, 8, 12, 16)  # that are tried
RANDOM_STARTS = {1: 4, 2: 1}  # by rank
MAX_STEPS = 300
PATIENCE = ((8, 0.93), (15, 0.5))  # a search ends when so many steps leave this share of the violation
MAX_FACTOR_ENTRIES = 400  # up to here the search is tried
ACTIVE_SET_PASSES = 4  # times that a step takes in the rows which it would violate
MIN_DAMPING = 1e-10
NEAR_VIOLATION = 1e-7  # from here on points are verified


class _Iterate(NamedTuple):
    u: np.ndarray  # the entries of the factors, and the scalars
    z: np.ndarray
    excess: np.ndarray  # of every row over its limit
    violation: float  # the length of the positive part


def low_rank(conic: Conic, z: np.ndarray, low: Bound) -> tuple[Bound, np.ndarray, tuple[int, int]] | None:
    """A verified lower end near ``low``, its point of small rank, and the ranks of the two Gram matrices.

    None where none is found.
    """
    if conic.E.shape[0] or conic.mixed or not low.verified or low.value <= 0:
        return None
    rows = np.vstack([conic.A.toarray(), -conic.c])
    aimed_limits = conic.b - AIMED_SLACK * (1 + abs(conic.A) @ np.abs(z))
    aimed_value = low.value * (1 - MAX_VALUE_LOSS / 2)
    limits = np.append(aimed_limits, -aimed_value)
    for factors in _starts(conic, z):
        for point in _descent(conic, rows, limits, factors, z[conic.gram_size :]):
            value = float(conic.c @ point) - allowance(conic, point)
            is_feasible = np.all(conic.A @ point - conic.b <= -row_rounding(conic.A, point))
            if is_feasible and value >= low.value * (1 - MAX_VALUE_LOSS):
                return Bound(value, True), point, (factors[0].shape[1], factors[1].shape[1])
    return None


def _root(G: np.ndarray) -> np.ndarray:
    """X with ``G = X X'``, the main directions first."""
    eigenvalues, U = np.linalg.eigh(G)
    return (U * np.sqrt(eigenvalues.clip(0)))[:, ::-1]


def _starts(conic: Conic, z: np.ndarray) -> Iterator[list[np.ndarray]]:
    """Factors of growing rank: the main directions of the solution, and random projections of it."""
    roots = [_root(G) for G in grams(conic, z)]
    rng = np.random.default_rng(0)

    def projected(X: np.ndarray, rank: int) -> np.ndarray:
        return X @ rng.choice([-1, 1], (len(X), rank)) / np.sqrt(rank or 1)

    wanted = [pair for r in RANKS for pair in ((r, 0), (r, r - 1), (r - 1, r), (r, r))]
    possible = dict.fromkeys(tuple(map(min, pair, conic.orders)) for pair in wanted)
    for ranks in possible:
        if 0 < np.dot(ranks, conic.orders) <= MAX_FACTOR_ENTRIES:
            yield [X[:, :rank] for X, rank in zip(roots, ranks, strict=True)]
            for _ in range(RANDOM_STARTS.get(max(ranks), 0)):
                yield [projected(X, rank) for X, rank in zip(roots, ranks, strict=True)]


def _descent(
    conic: Conic, rows: np.ndarray, limits: np.ndarray, factors: list[np.ndarray], scalars: np.ndarray
) -> Iterator[np.ndarray]:
    """The method of Levenberg and Marquardt on the squared violations.

    It yields the points that are nearly feasible.
    """
    *parts, of_scalars = np.split(rows, np.cumsum(conic.sizes), axis=1)
    matrices = [smat(part * off_diagonal(k, 0.5), k) for part, k in zip(parts, conic.orders, strict=True)]
    first, both = np.cumsum([X.size for X in factors])

    def unpacked(u: np.ndarray) -> list[np.ndarray]:
        return [u[:first].reshape(factors[0].shape), u[first:both].reshape(factors[1].shape)]

    def at(u: np.ndarray) -> _Iterate:
        triangles = [(X @ X.T)[triangle(len(X))] for X in unpacked(u)]
        z = np.concatenate([*triangles, u[both:]])
        excess = rows @ z - limits
        return _Iterate(u, z, excess, float(np.linalg.norm(np.maximum(excess, 0))))

    def jacobian(u: np.ndarray) -> np.ndarray:
        of_factors = [(M @ (2 * X)).reshape(len(M), -1) for M, X in zip(matrices, unpacked(u), strict=True)]
        return np.hstack([*of_factors, of_scalars])

    now = at(np.concatenate([*(X.ravel() for X in factors), scalars]))
    damping = 1.0
    violations = []
    for _ in range(MAX_STEPS):
        if now.violation < NEAR_VIOLATION * max(1.0, -limits[-1]):
            yield now.z
        violations.append(now.violation)
        if not now.violation or _has_stalled(violations):
            return
        change = _damped_step(jacobian(now.u), now.excess, max(damping * now.violation, MIN_DAMPING))
        trial = at(now.u + change)
        if trial.violation < now.violation:
            now = trial
            damping /= 3
        else:
            damping *= 8


def _has_stalled(violations: list[float]) -> bool:
    return any(len(violations) > steps and violations[-1] > share * violations[-1 - steps] for steps, share in PATIENCE)


def _damped_step(jacobian: np.ndarray, excess: np.ndarray, damping: float) -> np.ndarray:
    """A Gauss-Newton step on the violated rows, and on those that the step would violate."""
    active = excess > 0
    for _ in range(ACTIVE_SET_PASSES):
        J = jacobian[active]
        _, change, _ = lapack.dposv(J.T @ J + damping * np.eye(J.shape[1]), -excess[active] @ J)
        newly_violated = (excess + jacobian @ change > 0) & ~active
        if not newly_violated.any():
            break
        active |= newly_violated
    return change
