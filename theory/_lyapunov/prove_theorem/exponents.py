"""Guess the order of each unknown of a proof in the parameters, such as 1/(gamma delta) for a Lyapunov weight.

The unknowns are the weights of the Lyapunov function and the multipliers of the assumptions.  They are functions of
variables u, v, ... in (0, 1]: the step size over its limit, and parameters such as delta.  Many have a pole or a zero
at 0, so no polynomial of low degree fits them.  ``ansatz.py`` therefore seeks each as a monomial times such a
polynomial.  It also divides each matrix by the monomials of its diagonal entries.  This file chooses all those
monomials.

A *size* is the magnitude of an unknown or of a diagonal entry, in a numerical solution.  ``parametric_sdp.py`` measures
the slopes of log(size) in log(u) at a few points: first where all variables are small, and then, for each variable,
where it is much smaller than the others.  A size ``u^2 v`` has the slopes (2, 1) at all of them.  But ``u + v`` has
(0, 1) where u is smallest, and (1, 0) where v is.

Each ``from_...`` function is a rule that turns the slopes into one monomial for each size.  No rule is always right, so
the prover tries several.  If all fail, it treats ``u <= v`` and ``v <= u`` apart, where ``u + v`` is about v or u.

``scales.slopes`` is indexed by the point, the size and the variable.  ``scales.depths`` holds -log2 of the points.
"""

import numpy as np

from verify_rates.theory._lyapunov.prove_theorem.charts import Cut
from verify_rates.theory._lyapunov.prove_theorem.parametric_sdp import Scales
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents

SLOPE_TOLERANCE = 0.35  # slopes are rounded up, but one that is so far above a whole number still counts as that number
MAX_EXPONENT = 20
MIN_SLOPE_CHANGE = 0.5  # two slopes that differ by less count as the same


def _round_slopes(slopes: np.ndarray) -> np.ndarray:
    return np.clip(np.ceil(slopes - SLOPE_TOLERANCE), -MAX_EXPONENT, MAX_EXPONENT)


def _as_exponents(slopes: np.ndarray) -> list[Exponents]:
    return [tuple(map(int, row)) for row in _round_slopes(slopes)]


def from_all_points(scales: Scales) -> list[Exponents]:
    """Combine the monomials of all points: take their common divisor for a sum, and their multiple for a minimum.

    With the monomials u and v, that gives 1 for ``u + v``, and ``u v`` for ``min(u, v)``.
    """
    exponents = []
    for slopes in np.swapaxes(scales.slopes, 0, 1):
        monomials = _round_slopes(slopes)  # one for each point
        minus_logs = monomials @ scales.depths.T  # of each monomial, at each point
        # In a sum, the monomial that is measured at a point is the largest one there.  In a minimum, it is the least.
        is_sum = (np.diag(minus_logs) - minus_logs.mean(axis=0)).sum() < 0
        exponents.append(tuple(map(int, monomials.min(axis=0) if is_sum else monomials.max(axis=0))))
    return exponents


def from_faces(scales: Scales) -> list[Exponents]:
    """Return each exponent as it is where its own variable is smallest.

    This ignores a bounded factor such as ``(u + 8 v)/(8 u + v)``, which has slopes only near the diagonal u = v.
    """
    variable_count = scales.depths.shape[1]
    return _as_exponents(np.diagonal(scales.slopes[-variable_count:], axis1=0, axis2=2))


def from_corner(scales: Scales) -> list[Exponents]:
    """Return the exponents where all variables are small.  The other terms of a sum may be needless in a proof."""
    return _as_exponents(scales.slopes[0])


def from_short_steps(scales: Scales) -> list[Exponents]:
    """Return the exponents where the step size is smallest.  Every size is then one monomial, as in a paper's proof."""
    variable_count = scales.depths.shape[1]
    return _as_exponents(scales.slopes[-variable_count])


def best_cut(scales: Scales) -> Cut | None:
    """Return the variables u, v for which to prove ``u <= v`` and ``v <= u`` apart, or None if slopes hardly change.

    Across the diagonal u = v, the size ``u + v`` trades a power of u for one of v.  The pair with most trades wins.
    """
    changes = scales.slopes[:, None] - scales.slopes  # between any two points
    trades = np.minimum(changes[..., :, None], -changes[..., None, :])  # what variable i gains while j loses it
    totals = np.sum(trades, axis=(0, 1, 2), where=trades > MIN_SLOPE_CHANGE)
    i, j = sorted(map(int, np.unravel_index(totals.argmax(), totals.shape)))
    return (i, j) if totals[i, j] else None
