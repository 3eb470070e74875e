"""A solve with few of the inequalities.

Most proofs use only pairs of neighbouring points and pairs with the minimiser.  Over a basis of positions these
inequalities are sparse, so the semidefinite cone splits into small ones.  A point that also satisfies the other
inequalities is optimal for all of them.
Nothing here is trusted: the ends are verified on the whole program.
"""

import dataclasses

import numpy as np

from verify_rates.theory._sdp.backends import DEFAULT_SOLVER, Raw, solve_conic
from verify_rates.theory._sdp.cones import smat, triangle
from verify_rates.theory._sdp.conic import MIN_SPARSE_ORDER, Conic, compressed, in_basis
from verify_rates.theory._sdp.rows import Row, RowKind

MIN_ROWS = 30  # with fewer inequalities, one solve of all is quicker
MIN_ROWS_FOR_SECOND_TRY = 800  # with more inequalities, a second solve with few is worth a try
# Rows have largest entry 1; what is violated by less is what a good solve of all would leave, and is repaired like it.
MAX_VIOLATION = 1e-9
MAX_SPARSE_SHARE = 0.7  # of the rows that are few, and of the unknowns that sparse rows speak of
ZERO_ENTRY = 1e-12  # entries over the other basis that are rounding of zero


def solve_few(conic: Conic, margin: float) -> Raw | None:
    """As :func:`solve_conic`, through few inequalities; None where there are not many, or where few did not do."""
    bases = zip(conic.orders, conic.positions, strict=True)
    has_bases = all(k < MIN_SPARSE_ORDER or basis is not None for k, basis in bases)
    if len(conic.b) < MIN_ROWS or conic.mixed or conic.E.shape[0] or not has_bases:
        return None
    kept = np.array([_first(row) for row in conic.rows])
    if kept.mean() > MAX_SPARSE_SHARE:
        return None
    is_huge = len(conic.b) > MIN_ROWS_FOR_SECOND_TRY
    for _ in range(2 if is_huge else 1):
        few = dataclasses.replace(conic, A=compressed(conic.small[0][kept]), b=conic.b[kept])
        if max(conic.orders) >= MIN_SPARSE_ORDER:
            raw = _over_positions(few, margin, dense=is_huge)
        else:
            raw = solve_conic(few, margin, DEFAULT_SOLVER)
        if raw is None or not raw.ok:
            return None
        size = max(1.0, float(np.abs(raw.z).max()))
        missed = (conic.A @ raw.z - conic.b > MAX_VIOLATION * size) & ~kept
        if not missed.any():
            lam = np.zeros(len(conic.b))
            lam[kept] = raw.lam
            return dataclasses.replace(raw, lam=lam)
        kept |= missed
    return None


def _first(row: Row) -> bool:
    """Whether an inequality is taken from the start."""
    if row.kind is not RowKind.INTERPOLATION or row.function:
        return True
    i, j = row.points
    return i == 0 or j == 0 or abs(i - j) == 1


def _over_positions(conic: Conic, margin: float, dense: bool) -> Raw | None:
    """Solve over the basis of positions; the primal point is told over the old one, multipliers are the same.

    None where the rows are not sparse there, unless ``dense`` allows that.
    """
    bases = zip(conic.orders, conic.positions, strict=True)
    turns = [np.eye(k) if basis is None else np.linalg.inv(basis) for k, basis in bases]
    rows = np.vstack([conic.A.toarray(), conic.c])
    for part, turn in zip(conic.triangles, turns, strict=True):
        turned = in_basis(rows[:, part], turn)
        rows[:, part] = np.where(np.abs(turned) <= ZERO_ENTRY, 0.0, turned)
    if not dense and rows.any(axis=0).mean() > MAX_SPARSE_SHARE:
        return None
    over_positions = dataclasses.replace(conic, A=compressed(rows[:-1]), c=rows[-1])
    raw = solve_conic(over_positions, margin, DEFAULT_SOLVER, sparse=True)
    if not raw.ok:
        return raw
    z = raw.z.copy()
    for k, part, turn in zip(conic.orders, conic.triangles, turns, strict=True):
        z[part] = (turn @ smat(raw.z[part], k) @ turn.T)[triangle(k)]
    return dataclasses.replace(raw, z=z)
