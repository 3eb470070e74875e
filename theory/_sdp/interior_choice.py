"""Fractions that satisfy a search's inequalities strictly, and its equations exactly.

A ``Search`` asks for the weights of a Lyapunov function, and for the multipliers that prove its inequalities.  Rounding
a solver's answer would break the equations by which function values cancel.  So ``interior_choice`` solves these
equations in fractions first, and fixes at 0 the multipliers that cannot be positive.  A solver then chooses the free
unknowns strictly inside the cones, and the others follow exactly.  An exact check then needs no repair.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from fractions import Fraction
from typing import NamedTuple

import numpy as np
import scipy.sparse as sp
from flint import fmpq, fmpq_mat

from verify_rates._support.lazy_imports import later
from verify_rates.theory._sdp.arrows import shortened
from verify_rates.theory._sdp.backends import DEFAULT_SOLVER
from verify_rates.theory._sdp.cone_program import ConeProgram
from verify_rates.theory._sdp.cones import Cones, off_diagonal
from verify_rates.theory._sdp.precise import high_precision
from verify_rates.theory._sdp.precise.in_doubles import in_doubles
from verify_rates.theory._sdp.search import Search
from verify_rates.theory._sdp.status import ClarabelStatus, SolveStatus

with later():
    from scipy.optimize import linprog

MARGINS = (1e-9, 1e-7, 1e-5)  # that a solver in doubles keeps from the border of the cones, tried in turn


class _Solution(NamedTuple):
    """Some unknowns as combinations of the free ones, and all of them in doubles."""

    solved: dict[int, dict[int, Fraction]]
    free: list[int]
    basis: sp.csr_array


def interior_choice(
    search: Search,
    cost: np.ndarray,
    equations: Sequence[Mapping[int, Fraction]],
    limits: Sequence[np.ndarray],
    accuracy: float,
    arrows: bool = False,
    patient: bool = True,
    only_doubles: bool = False,
) -> list[Fraction] | None:
    """The x that nearly minimises ``cost @ x``, or None.

    x holds the search's numbers u, its multipliers, and a last entry 1, which is not returned.  The equations
    ``row @ x = 0`` take the place of the scalars of the instances.  ``limits`` are further rows with ``row @ x >= 0``.
    With ``arrows``, long arrow matrices are shortened, at a small loss.

    The default solver works in doubles, and in 512 bits where these fail.  A point that runs away in doubles mostly
    shows that there is no x.  It gets its second try only if the search is ``patient``, and never with
    ``only_doubles``.
    """
    count = len(cost)
    whole = search.program()
    solved, free, basis = _solved_exactly(equations, count)
    multipliers = _signed_multipliers(search)
    idle = multipliers[_forced_to_zero(basis[multipliers])]
    if idle.size:  # they would leave no interior
        are_zero = [{k: Fraction(1)} for k in idle]
        solved, free, basis = _solved_exactly([*equations, *are_zero], count)
    if count - 1 in solved:
        return None
    in_cones = sp.hstack([-whole.M, whole.rhs[:, None]], format="csr")[whole.zeros :]
    rows = np.vstack([*(limit @ basis for limit in limits), (in_cones @ basis).toarray()])
    cones = Cones(len(limits) + whole.signs, whole.orders)
    if arrows:
        rows, cones = shortened(rows, cones)
    if search.solver == DEFAULT_SOLVER:
        program = high_precision.Program(
            -cost @ basis, rows / cones.weights[:, None], np.zeros((0, len(free))), cones.orders
        )
        found = in_doubles(program, accuracy)
        is_doubtful = found.status == SolveStatus.FAILED or (found.status == SolveStatus.UNBOUNDED and patient)
        if is_doubtful and not only_doubles:
            found = high_precision.maximise(program, accuracy)
        point = found.z
    else:
        point = _with_margin(cost @ basis, rows, cones, search.solver)
    if point is None or not np.isfinite(point).all():
        return None
    x = dict(zip(free, map(Fraction, [*point, 1]), strict=True))
    x |= {pivot: sum((c * x[k] for k, c in row.items()), Fraction(0)) for pivot, row in solved.items()}
    return [x[k] for k in range(count - 1)]


def _signed_multipliers(search: Search) -> np.ndarray:
    """Their places in x.  In each inequality they come before those of any sign."""
    places: list[int] = []
    first = len(search.cost)
    for conic, *_ in search.inequalities:
        places += range(first, first + len(conic.b))
        first += len(conic.b) + conic.E.shape[0]
    return np.array(places, int)


def _with_margin(cost: np.ndarray, rows: np.ndarray, cones: Cones, solver: str) -> np.ndarray | None:
    """A point from a solver in doubles.  What vanishes for all unknowns gets no margin."""
    used = rows.any(axis=1)
    inward = np.concatenate([np.ones(cones.m), *(off_diagonal(k, 0.0) for k in cones.orders)]) * used
    for margin in MARGINS:
        program = ConeProgram(
            cost[:-1], sp.csc_array(-rows[:, :-1]), rows[:, -1] - margin * inward, 0, cones.m, cones.orders
        )
        point, _, status = program.solve(solver)
        if status not in (ClarabelStatus.SOLVED, ClarabelStatus.ALMOST_SOLVED):
            return None
        slack = (rows @ np.append(point, 1) - margin / 10 * inward) / cones.weights
        least = [np.linalg.eigvalsh(slack[places])[0] for places in cones.places]
        if min(slack[: cones.m].min(initial=0), *least, 0) >= 0:
            return point
    return None


def _solved_exactly(equations: Sequence[Mapping[int, Fraction]], count: int) -> _Solution:
    """Solve equations for their last unknowns.  The very last one stands for the constant, so it is taken last."""
    order = [*reversed(range(count - 1)), count - 1]
    matrix = fmpq_mat(len(equations), count)
    for i, equation in enumerate(equations):
        for k, c in equation.items():
            matrix[i, order[k]] = fmpq(c.numerator, c.denominator)
    echelon, rank = matrix.rref()
    solved = {}
    for row in echelon.tolist()[:rank]:
        (pivot, _), *others = ((order[j], c) for j, c in enumerate(row) if c)
        solved[pivot] = {k: -Fraction(int(c.p), int(c.q)) for k, c in others}
    free = [k for k in range(count) if k not in solved]
    basis = np.eye(count)
    for pivot, shares in solved.items():
        basis[pivot, list(shares)] = [float(c) for c in shares.values()]
    return _Solution(solved, free, sp.csr_array(basis[:, free]))


def forced_to_zero(
    rows: Sequence[Mapping[int, Fraction]], equations: Sequence[Mapping[int, Fraction]], count: int
) -> list[bool]:
    """Which rows are 0 at every x of so many entries that satisfies the equations and makes no row negative."""
    solved, free, _ = _solved_exactly(equations, count)
    columns = {k: column for column, k in enumerate(free)}
    reduced = sp.lil_array((len(rows), len(free)))
    for number, row in enumerate(rows):
        entries: dict[int, Fraction] = defaultdict(Fraction)
        for k, c in row.items():
            for j, share in solved.get(k, {k: Fraction(1)}).items():
                entries[j] += c * share
        largest = max(map(abs, entries.values()), default=0)
        for j, c in entries.items():
            reduced[number, columns[j]] = float(c / largest) if c else 0.0
    return list(map(bool, _forced_to_zero(reduced.tocsr())))


def _forced_to_zero(rows: sp.csr_array) -> np.ndarray:
    """Which entries of ``rows @ z`` are 0 whenever none of them is negative.

    A linear program lifts all others to 1.
    """
    count, width = rows.shape
    cost = np.repeat([0.0, -1.0], [width, count])
    bounds = [(None, None)] * width + [(0, 1)] * count
    lifted = linprog(cost, sp.hstack([-rows, sp.eye_array(count)]), np.zeros(count), bounds=bounds).x
    return np.zeros(count, bool) if lifted is None else lifted[width:] < 0.5
