"""Turn a solver's inexact answer into a verified lower and upper bound, the two *ends*.

The program is ``max c'z`` over ``A z <= b``, ``E z = 0`` and a semidefinite ``smat(P z)``. z holds the triangles of
semidefinite Gram matrices, and then free *scalars*, such as function values.

``upper`` uses weak duality.  Take lam >= 0, nu and a semidefinite S, and form ``A'lam + E'nu - P'S - c``.  If its part
on each Gram matrix (the *slack matrix*) is semidefinite, and its part on the scalars is 0, then ``c'z <= b'lam`` for
every feasible z.  ``multipliers`` first corrects the solver's numbers so that the scalars cancel.  Where an eigenvalue
is still negative, ``blended`` mixes in multipliers that have more room.

``lower`` mixes the solver's point with a strictly feasible one until every inequality holds, and returns ``c'z`` there.
Both checks are made in doubles, with the allowances for rounding that are named below.
"""

import math
from dataclasses import dataclass

import numpy as np
from scipy.linalg import lapack

from verify_rates.theory._sdp.backends import Raw, equality_halves
from verify_rates.theory._sdp.cones import off_diagonal, smat, triangle
from verify_rates.theory._sdp.conic import Conic, Matrix

# A verified inequality may be wrong by the rounding of the double-precision sums that evaluate it: some hundred terms
# of size at most 1 (normalised rows), each rounded to 1.1e-16,
# and an eigenvalue routine that is backward stable to about K * 1.1e-16.
ROUNDING = 1e-13
# Singular values of the equalities below this share of the largest are rounding of zero: dependent rows.
SINGULAR = 1e-10
# A sum of terms of both signs is wrong by this much of the sum of their sizes at most: some ten to hundred roundings.
ROUNDED_SUM = 1e-14
# Added to an upper end and taken from a lower one, relative to the sizes of the terms summed.
ALLOWANCE = 1e-12
# Of the strictly feasible point in a mixture, tried in this order.
INSIDE_SHARES = tuple(10.0**k for k in range(-11, -1))
REPAIR_PASSES = 3


@dataclass(frozen=True)
class Bound:
    """One end: its value in normalised units, and whether it was verified."""

    value: float
    verified: bool


@dataclass(frozen=True)
class Dual:
    """Repaired multipliers with their bound and the least eigenvalues of their slack matrices."""

    bound: Bound
    lam: np.ndarray
    nu: np.ndarray
    S: np.ndarray
    least: tuple[float, ...]


# --- the upper end ----------------------------------------------------------------------------------------------------


def upper(conic: Conic, raw: Raw) -> Dual:
    """The bound that a solver's multipliers give."""
    return _evaluated(conic, raw.z, *multipliers(conic, raw))


def multipliers(conic: Conic, raw: Raw) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Nonnegative multipliers that satisfy the equalities of the scalars to rounding (a weighted least change)."""
    lam = np.maximum(raw.lam, 0)
    nu = raw.nu
    S = _psd(raw.S)
    gram = conic.gram_size
    if conic.c.size == gram:
        return lam, nu, S

    # The columns of the scalars.  A multiplier moves in proportion to its size, so that it stays in its cone.
    A, E = conic.of_scalars
    P = conic.P[:, gram:].toarray() if conic.mixed else A[:0]
    weights = lam
    moves_of_S = S @ smat(P.T, conic.mixed)  # one for each scalar
    moves_of_S = (moves_of_S + moves_of_S.mT) / 2
    normal = A.T @ (A * weights[:, None]) + E.T @ E + _doubled(moves_of_S) @ P
    sizes = np.sqrt(np.where(normal.diagonal() > 0, normal.diagonal(), 1.0))
    inverse = np.linalg.inv(normal / sizes / sizes[:, None] + ROUNDED_SUM * np.eye(len(sizes)))
    for _ in range(REPAIR_PASSES):
        residual = lam @ A + nu @ E - _doubled(S) @ P - conic.c[gram:]
        change = inverse @ (residual / sizes) / sizes
        lam = np.maximum(lam - weights * (A @ change), 0)
        nu = nu - E @ change
        S = S + moves_of_S.T @ change
    return lam, nu, _psd(S)


def _doubled(S: np.ndarray) -> np.ndarray:
    """The row that multiplies a triangle with S."""
    i, j = triangle(S.shape[-1])
    return S[..., i, j] * off_diagonal(S.shape[-1], 2.0)


def slacks(conic: Conic, lam: np.ndarray, nu: np.ndarray, S: np.ndarray) -> tuple[list[np.ndarray], np.ndarray]:
    """The matrices that must be semidefinite, and the residual of the scalars that must vanish."""
    A, E, P = conic.small
    total = A.T @ lam + E.T @ nu - conic.c
    if conic.mixed:
        total = total - _doubled(S) @ P
    parts = zip(conic.triangles, conic.orders, strict=True)
    matrices = [smat(total[part] * off_diagonal(k, 0.5), k) for part, k in parts]
    return matrices, total[conic.gram_size :]


def _evaluated(conic: Conic, z: np.ndarray, lam: np.ndarray, nu: np.ndarray, S: np.ndarray) -> Dual:
    """Weak duality: every feasible z has ``c'z <= b'lam`` if the slack matrices are semidefinite and scalars balance.

    What is left over is estimated at the solver's primal point, and added twice.
    In a verified bound that is only the rounding of the scalars.
    """
    matrices, residual = slacks(conic, lam, nu, S)
    A, E, _ = conic.small
    term_sizes = abs(A).T @ np.abs(lam) + abs(E).T @ np.abs(nu) + np.abs(conic.c)
    rounding = max(ROUNDING, ROUNDED_SUM * float(term_sizes.max(initial=0.0)))
    least = tuple(_sure_least_eigenvalue(M, rounding) for M in matrices)
    scalars_balance = bool(np.all(np.abs(residual) <= ROUNDING * (1 + np.abs(lam).sum())))
    verified = min(least) >= 0 and scalars_balance

    left_by_scalars = float(np.abs(residual) @ np.abs(z[conic.gram_size :]))
    left_by_matrices = 0.0
    if not verified:
        pairs = zip(least, grams(conic, z), strict=True)
        left_by_matrices = sum(max(0.0, -eigenvalue) * np.trace(G) for eigenvalue, G in pairs if G.size)
    value = conic.b @ lam + 2 * left_by_scalars + 2 * left_by_matrices + ALLOWANCE * (np.abs(conic.b) @ lam)
    return Dual(Bound(float(value), verified), lam, nu, S, least)


def _sure_least_eigenvalue(M: np.ndarray, rounding: float = 0.0) -> float:
    """The least eigenvalue, less what rounding may have added to it."""
    if not M.size:
        return math.inf
    own_rounding = ROUNDING * max(1.0, float(np.abs(M).max()))
    return float(np.linalg.eigvalsh(M)[0] - max(rounding, own_rounding))


def balanced(conic: Conic, dual: Dual) -> bool:
    """Whether every scalar balances to the rounding of its own terms, however small these are.

    Such a scalar may have any size.
    """
    A, E, P = conic.small
    of_inequalities = dual.lam @ abs(A)
    of_equalities = np.abs(dual.nu) @ abs(E)
    of_mixed = np.abs(dual.S).max(initial=0.0) * abs(P).sum(axis=0)
    term_sizes = of_inequalities + of_equalities + of_mixed + np.abs(conic.c)
    # A multiplier without a sign may be 0.
    term_sizes += ROUNDED_SUM * np.abs(dual.nu).max(initial=1.0) * abs(E).sum(axis=0)
    _, residual = slacks(conic, dual.lam, dual.nu, dual.S)
    return bool(np.all(np.abs(residual) <= ROUNDED_SUM * term_sizes[conic.gram_size :]))


def blended(conic: Conic, z: np.ndarray, sharp: Dual, safe: Dual) -> Dual:
    """Multipliers as close to the sharp ones as the eigenvalues of the safe ones allow.

    Least eigenvalues are concave, so the share of the safe ones follows from the two ends.
    """
    needed = [-a / (b - a) for a, b in zip(sharp.least, safe.least, strict=True) if a < 0 < b]
    share = min(1.0, max(needed, default=0.0) * 1.01)
    return _evaluated(
        conic,
        z,
        lam=_mixture(sharp.lam, safe.lam, share),
        nu=_mixture(sharp.nu, safe.nu, share),
        S=_mixture(sharp.S, safe.S, share),
    )


def _mixture(a: np.ndarray, b: np.ndarray, share_of_b: float) -> np.ndarray:
    return (1 - share_of_b) * a + share_of_b * b


# --- the lower end ----------------------------------------------------------------------------------------------------


def lower(conic: Conic, raw: Raw, inside: np.ndarray | None = None) -> tuple[Bound, np.ndarray]:
    """The value at the primal point, blended with a strictly feasible one until every inequality is strict."""
    triangles = [_psd(G)[triangle(len(G))] for G in grams(conic, raw.z)]
    z = np.concatenate([*triangles, raw.z[conic.gram_size :]])
    inside = z if inside is None else inside
    if conic.E.shape[0] or conic.mixed or equality_halves(conic).any():
        return _lower_with_equalities(conic, z, inside)

    A, _, _ = conic.small
    excess = A @ z - conic.b
    needed = excess + 2 * row_rounding(A, z)
    share = _share_of_inside(needed, room=conic.b - A @ inside)
    mixture = _mixture(z, inside, share)
    verified = share < 1 and float((A @ mixture - conic.b).max(initial=-np.inf)) <= -ROUNDING
    if verified:
        z = conic.with_minima(mixture, needed - excess)
    return Bound(float(conic.c @ z) - allowance(conic, z), verified), z


def row_rounding(A: Matrix, z: np.ndarray) -> np.ndarray:
    """By how much each entry of ``A z`` may be wrong."""
    return ROUNDING * (1 + abs(A) @ np.abs(z))


def allowance(conic: Conic, z: np.ndarray) -> float:
    """What is taken from the value of a point."""
    return ALLOWANCE * float(np.abs(conic.c) @ np.abs(z))


def _share_of_inside(needed: np.ndarray, room: np.ndarray) -> float:
    """The least share of a point with this room that lowers every row as needed; 1 if none does."""
    short = needed > 0
    if not short.any():
        return 0.0
    if not room[short].min() > 0:
        return 1.0
    return float((needed[short] / np.maximum(needed + room, 1e-300)[short]).max())


def _equalities(conic: Conic, halves: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """The rows and the right-hand side of all equalities, also of those that stand as two inequalities."""
    E = conic.E.toarray()
    constants = np.append(np.zeros(len(E)), conic.b[halves])
    if halves.any():
        E = np.vstack([E, conic.A[halves].toarray()])
    return E, constants


def _lower_with_equalities(conic: Conic, z: np.ndarray, inside: np.ndarray) -> tuple[Bound, np.ndarray]:
    """The mixture is projected on the equalities.

    Every inequality and eigenvalue must keep more room than an exact projection would need.
    """
    A, _, P = conic.small
    halves = equality_halves(conic)
    E, constants = _equalities(conic, halves)
    singular_values = np.linalg.svd(E, compute_uv=False) if E.size else np.ones(1)
    least_singular_value = singular_values[singular_values > SINGULAR * singular_values[0]][-1]
    inverse = np.linalg.pinv(E, rcond=SINGULAR)
    row_norms = np.sqrt((A * A).sum(axis=1))
    matrix_norms = [1.0] * len(conic.orders) + [float(np.sqrt((P * P).sum()))]  # of the maps from z to each matrix

    for share in INSIDE_SHARES[:1] if inside is z else INSIDE_SHARES:
        mixture = _mixture(z, inside, share)
        for _ in range(2):
            mixture = mixture - inverse @ (E @ mixture - constants)
        rounding = ROUNDING * float(np.linalg.norm(np.abs(E) @ np.abs(mixture)))
        residual = np.linalg.norm(E @ mixture - constants) + rounding
        distance = residual / least_singular_value  # to the exact projection, at most

        needed = row_rounding(A, mixture) + distance * row_norms
        rows_hold = bool(np.all(halves | (A @ mixture - conic.b <= -needed)))
        matrices = [*grams(conic, mixture), smat(P @ mixture, conic.mixed)]
        pairs = zip(matrices, matrix_norms, strict=True)
        if rows_hold and all(_sure_least_eigenvalue(M) >= 2 * norm * distance for M, norm in pairs):
            mixture = conic.with_minima(mixture, 2 * needed)
            doubt = allowance(conic, mixture) + distance * float(np.linalg.norm(conic.c))
            return Bound(float(conic.c @ mixture) - doubt, True), mixture
    return Bound(float(conic.c @ z), False), z


def grams(conic: Conic, z: np.ndarray) -> list[np.ndarray]:
    """The Gram matrices of a primal point."""
    return [smat(z[part], k) for part, k in zip(conic.triangles, conic.orders, strict=True)]


def _psd(M: np.ndarray) -> np.ndarray:
    if not M.size or not lapack.dpotrf(M)[1]:  # Cholesky's test is accurate for vectors of very different lengths too
        return M
    values, vectors = np.linalg.eigh(M)
    return M if values[0] >= 0 else (vectors * np.maximum(values, 0)) @ vectors.T
