"""A schedule that diverges: on a quadratic of the class, the matrix of its late rounds is unstable.

On ``f(x) = c x^2/2``, round k multiplies the state by a matrix A_k.  The squared distance can grow by the square of its
spectral radius.  For gradient descent with steps that tend to 3, and c = 1, that is ``(1 - 3)^2 = 4``.

``late_growth`` takes the largest such factor over some curvatures c, in a very late round.  An unstable matrix alone
does not show divergence, so ``_runs_far`` also runs the method from its start, and sees whether the model goes far.
"""

from fractions import Fraction
from typing import NamedTuple

import numpy as np

from verify_rates.theory._lyapunov.proof.rate_on_quadratics import CLEAR_GROWTH, QuadraticRound, Quadratics
from verify_rates.theory._lyapunov.prove_theorem.scalars import value_at
from verify_rates.theory._lyapunov.schedules.round import ScheduledRound, limit

LATE = Fraction(1, 10**9)  # the u of a late round
MOST_ROUNDS = 1000  # of the run that shows the growth
FAR = 1e6  # the factor by which the model's distance grows in it


class Growth(NamedTuple):
    """The factor of the squared distance in late rounds.  A run from the method's start may have shown it."""

    curvature: Fraction
    factor: float
    has_limit: bool
    is_seen: bool

    def __str__(self) -> str:
        factor = f"tends to {self.factor:.4g}" if self.has_limit else "has no limit"
        growth = f"on a quadratic of curvature {float(self.curvature):g}, the squared distance"
        if self.is_seen:
            return f"{growth} grows in a round by a factor that {factor}."
        return (
            f"no Lyapunov function was found, and late rounds are unstable: {growth} can grow in a round by a factor "
            f"that {factor}. Let the schedule end at a shorter step."
        )


def late_growth(scripted: ScheduledRound) -> Growth | None:
    """The fastest growth on the quadratics of the class; None if none is found."""
    quadratics = Quadratics(scripted)
    if not quadratics.give_lower_ends:
        return None
    members = [QuadraticRound(scripted, curvature) for curvature in quadratics.curvatures()]
    factors = [float(np.abs(np.linalg.eigvals(_matrix(member, LATE))).max()) ** 2 for member in members]
    factor = max(factors)
    if factor <= CLEAR_GROWTH:
        return None
    member = members[factors.index(factor)]
    has_limit = all(limit(entry) is not None for row in member.rows for entry in row)
    return Growth(member.curvature, factor, has_limit, _runs_far(member, scripted))


def _matrix(member: QuadraticRound, u: Fraction) -> np.ndarray:
    return np.array([[float(value_at(entry, [u])) for entry in row] for row in member.rows])


def _runs_far(member: QuadraticRound, scripted: ScheduledRound) -> bool:
    state = np.array(scripted.start, dtype=float)
    for k in range(MOST_ROUNDS):
        state = _matrix(member, scripted.shift / (k + scripted.shift)) @ state
        if abs(state[scripted.model]) > FAR:
            return True
    return False
