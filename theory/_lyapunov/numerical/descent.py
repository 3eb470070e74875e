"""The search for the Lyapunov function V with the smallest factor.

Two programs alternate (Dinkelbach's method).  For a fixed V, one finds the smallest rho with
``V(after) <= rho V(before)``.  For a fixed rho, the other finds the V with the largest margin t in
``rho V(before) - V(after) >= t W(before)``, where W is the previous V.

Both inequalities must hold on every function of the class, which makes each a semidefinite program
(``programs.py``).  For gradient descent, ``V = |x - x*|^2`` has ``rho = max(|1 - gamma mu|, |1 - gamma L|)^2``.

``best_candidate`` finds a first V (``_first``), and then alternates (``_improved``) between ``margin`` and ``rate_of``.
A round of many steps begins with ``rough_candidate``, which uses fewer inequalities.  ``controls`` keeps V above a
small multiple of the *controlled measure*, so that V says something about the iterates.  That measure is the squared
gradients at the iterates, less those at x*, or else their squared distances to x*.
"""

import math
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import scipy.sparse as sp

from verify_rates.theory._lyapunov.numerical.programs import Posed
from verify_rates.theory._sdp.backends import Raw
from verify_rates.theory._sdp.cones import SQRT2, off_diagonal, smat
from verify_rates.theory._sdp.conic import in_basis
from verify_rates.theory._sdp.rows import RowKind
from verify_rates.theory._sdp.search import Inequality, Search
from verify_rates.theory._sdp.verified_bounds import upper

GAIN = 1e-8  # the search stops when it gains less than this, relatively
ROUGH_GAIN = 1e-7  # the same over banded matrices
ROUGH_ERROR = 2e-6  # relative, of a factor over banded matrices
MAX_TURNS = 40
RETRY_MARGIN = 1e-7  # a failed V with this relative margin is tried again, mixed with the previous V
PREVIOUS_SHARE = 0.1  # in that mixture
STALLED_MARGIN = 5e-6  # a relative margin above this keeps the ends apart; if no better V comes, the solver has stalled
VANISHING_ENTRY = 1e-12  # relative; after a change of basis it is the rounding of 0
LEAST_EIGENVALUE = 1e-11  # of the proof of a factor


class Candidate(NamedTuple):
    """The coefficients of a V, and its factor as the solver says it."""

    P: np.ndarray
    rate: float


def best_candidate(
    posed: Posed, guess: Candidate | None = None, floor: float = 0.0, gain: float = GAIN
) -> Candidate | None:
    """The best V, or None if no V has a finite factor.

    ``guess`` is the result at nearby parameters.  The search stops at ``floor``, a factor that no V beats.
    """
    if guess is None or len(guess.P) != len(posed.before):
        guess = rough_candidate(posed, floor) if posed.long else None
    near_guess = _first(posed, guess.rate, guess.P @ posed.before) if guess else None
    return _improved(posed, near_guess or _first(posed, 1.0, posed.squares), floor, gain)


def rough_candidate(posed: Posed, floor: float) -> Candidate | None:
    """A quick V for a long round.  It is often the best one, but its factor has only six digits."""
    banded = _over_positions(_with_neighbours(posed))
    at_floor = _first(banded, floor, banded.squares) if floor > 0 else None
    if at_floor and at_floor.rate <= floor * (1 + ROUGH_ERROR):
        return at_floor
    return _improved(banded, _first(banded, 1.0, banded.squares), floor, ROUGH_GAIN)


def _with_neighbours(posed: Posed) -> Posed:
    """A long round with the inequalities that most proofs use: of consecutive points, with x*, and with the last point.

    Their number grows like H, not like H^2.  A factor that they prove holds for the whole round too.
    """
    conic = posed.conic
    pairs = np.array([row.points if row.kind is RowKind.INTERPOLATION else (0, 0) for row in conic.rows], int)
    earlier, later = np.sort(pairs).T
    kept = np.flatnonzero((earlier == 0) | (later - earlier == 1) | (later == later.max()))
    names = tuple(conic.names[k] for k in kept)
    fewer = replace(conic, A=sp.csr_array(conic.A[kept]), b=conic.b[kept], scales=conic.scales[kept], names=names)
    return replace(posed, conic=fewer)


def _over_positions(posed: Posed) -> Posed:
    """The same round with its positions as the basis.

    A gradient is then the difference of two consecutive positions.  So the matrices are banded, and a solve takes a
    time linear in H.
    """
    conic = posed.conic
    if conic.mixed or conic.E.shape[0] or all(basis is None for basis in conic.positions):
        return posed

    def in_positions(rows: np.ndarray) -> np.ndarray:
        blocks = zip(np.split(rows, np.cumsum(conic.sizes), axis=1), (*conic.positions, None), strict=True)
        rows = np.hstack([block if basis is None else in_basis(block, np.linalg.inv(basis)) for block, basis in blocks])
        largest = np.abs(rows).max(axis=1, keepdims=True)
        return np.where(np.abs(rows) > VANISHING_ENTRY * largest, rows, 0.0)

    return replace(
        posed,
        conic=replace(conic, A=sp.csr_array(in_positions(conic.A.toarray()))),
        before=in_positions(posed.before),
        after=in_positions(posed.after),
        banded=True,
    )


def _candidate(posed: Posed, P: np.ndarray) -> Candidate:
    return Candidate(P, rate_of(posed, P))


def _first(posed: Posed, rho: float, against: np.ndarray) -> Candidate | None:
    choice = margin(posed, rho, against).solve()
    if not choice.ok:
        return None
    candidate = _candidate(posed, choice.u[:-1])
    return candidate if math.isfinite(candidate.rate) else None


def _improved(posed: Posed, best: Candidate | None, floor: float, gain: float) -> Candidate | None:
    """Alternate until a turn gains too little."""
    if best is None:
        return None
    promised = math.inf  # the latest margin
    for _ in range(MAX_TURNS):
        if best.rate <= floor * (1 + gain):
            break
        least_gain = max(GAIN, gain * min(1.0, abs(1 - best.rate))) * best.rate  # a factor near 1 needs more digits
        search = margin(posed, best.rate, best.P @ posed.before)
        choice = search.solve()
        proposal = best
        if choice.ok:
            promised = choice.u[-1]
            if posed.long and promised < least_gain:
                break
            proposal = _candidate(posed, choice.u[:-1])
            nearly_singular = proposal.rate >= best.rate and promised > RETRY_MARGIN * best.rate
            if nearly_singular:
                proposal = _candidate(posed, (1 - PREVIOUS_SHARE) * proposal.P + PREVIOUS_SHARE * best.P)
        if proposal.rate >= best.rate and promised > STALLED_MARGIN * best.rate:
            careful = search.solve(careful=True)
            if careful.ok:
                promised = careful.u[-1]
                proposal = _candidate(posed, (careful.u[:-1] + best.P) / 2)
        if not proposal.rate < best.rate - least_gain:
            return proposal if proposal.rate < best.rate else best
        best = proposal
    return best


def margin(posed: Posed, rho: float, against: np.ndarray) -> Search:
    """The search for ``(P, t)`` with the largest t in ``rho V(before) - V(after) >= t against``.

    V is 1 at the reference state, and at least ``control`` times the controlled measure on all states.
    """
    falls = Inequality(posed.conic, np.vstack([rho * posed.before - posed.after, -against]), 0 * against)
    cost = np.append(0 * posed.reference, -1.0)
    return posed.search(cost, [falls, controls(posed)], scale=np.append(posed.reference, 0.0))


def controls(posed: Posed) -> Inequality:
    """V is at least ``control`` times the controlled measure.  The numbers to choose are P and one more."""
    return Inequality(posed.alone, np.vstack([posed.state, 0 * posed.measure]), -posed.control * posed.measure)


def bounds_measure(posed: Posed, P: np.ndarray) -> bool:
    """Whether a second solve confirms that V bounds the controlled measure.

    A search that ended early need not keep its conditions.
    """
    above_share = Inequality(posed.alone, -posed.measure[None], P @ posed.state)
    largest_share = posed.search(-np.ones(1), [above_share]).solve()
    return largest_share.ok and largest_share.u[0] > posed.control / 2


def rate_of(posed: Posed, P: np.ndarray) -> float:
    """The factor of one V, with an allowance for the solver's residual; inf where the solver fails."""
    conic = posed.conic
    before = P @ posed.before
    after = P @ posed.after
    size_before = np.abs(before).max()
    size_after = np.abs(after).max()
    if not size_before:
        return math.inf
    if not size_after:
        return 0.0
    falls = Inequality(conic, before[None] / size_before, -after / size_after - LEAST_EIGENVALUE * conic.trace)
    choice = posed.search(np.ones(1), [falls]).solve()
    if not choice.ok:
        return math.inf
    counts = np.cumsum([len(conic.b), conic.E.shape[0]])
    of_inequalities, of_equalities, of_mixing = np.split(choice.multipliers[0], counts)
    mixing_matrix = smat(of_mixing / off_diagonal(conic.mixed, SQRT2), conic.mixed)
    proof = Raw("solved", "", choice.instances[0], of_inequalities, of_equalities, mixing_matrix)
    excess = after / size_after - choice.u[0] * before / size_before
    residual = upper(replace(conic, c=excess), proof).bound.value
    return float((choice.value + residual) * size_after / size_before)
