"""Doubles that satisfy the inequalities of a large sparse search with a margin, so that an exact check accepts them.

A solver in doubles leaves a residual.  Where that, or the margin's price, is too large, the program is solved again in
the coordinates of the last point: small eigenvalues are magnified, and so the margin shrinks where it is expensive.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
import scipy.sparse as sp

from verify_rates._support.lazy_imports import later
from verify_rates.theory._sdp.backends import DEFAULT_SOLVER, clarabel_solution
from verify_rates.theory._sdp.cone_program import ConeProgram
from verify_rates.theory._sdp.cones import Cones, congruence, smat
from verify_rates.theory._sdp.search import Search

with later():
    import clarabel

FIRST_MARGIN = 1e-8
LATER_MARGIN = 1e-6  # in magnified coordinates
MAGNIFIED = (1e-4, 1e-6, 1e-7)  # eigenvalues down to these are brought to the size 1, in turn
ROUNDING = 1e-14  # of an eigenvalue, relative to the terms that add up to its matrix
PRICE_OVER_ACCURACY = 10  # a margin that costs less than this is not worth another solve
MAX_ITERATIONS = 60
INFEASIBLE = ("PrimalInfeasible", "AlmostPrimalInfeasible", "DualInfeasible", "AlmostDualInfeasible")


class _Solution(NamedTuple):
    """A point, and what the margin adds to its cost."""

    x: np.ndarray
    price: float


def margin_choice(search: Search, cost: np.ndarray, limits: Sequence[np.ndarray], accuracy: float) -> np.ndarray | None:
    """The x that nearly minimises ``cost @ (x, 1)``, or None.

    x holds the search's numbers u and its multipliers.  ``limits`` are further rows with ``row @ (x, 1) >= 0``.
    The instances must have no scalars.
    """
    program = _with_limits(search.program(), cost, limits)
    cones = Cones(program.signs, program.orders)
    solution = _solved(program, cones, FIRST_MARGIN, accuracy, search.solver)
    best = None
    for least in (*MAGNIFIED, None):
        if solution is None:
            break
        value = program.q @ solution.x
        if _is_inside(program, cones, solution.x):
            if best is None or value < program.q @ best:
                best = solution.x
            if solution.price <= PRICE_OVER_ACCURACY * accuracy * abs(value):
                break
        if least:
            solution = _magnified(program, cones, solution.x, least, accuracy, search.solver)
    return best


class Widest(NamedTuple):
    """The point that lies deepest inside the cones, its margin, and the derivative of that by a parameter."""

    x: np.ndarray
    margin: float
    slope: float
    is_inside: bool


@dataclass(frozen=True)
class Pencil:
    """Programs without constants that are affine in a parameter, from those at 0 and at 1.  ``size @ x`` is 1.

    The margin may be negative, so each has a solution.  That keeps a solver steady near the last feasible parameter.
    """

    at_zero: ConeProgram
    at_one: ConeProgram
    size: np.ndarray
    solver: str

    def widest(self, parameter: float) -> Widest:
        """Maximise the margin."""
        change = self.at_one.M - self.at_zero.M
        program = self.at_zero._replace(M=sp.csc_array(self.at_zero.M + parameter * change))
        cones = Cones(program.signs, program.orders)
        with_margin = program._replace(
            q=np.append(np.zeros(len(self.size)), -1.0),
            M=sp.block_array([[self.size[None], None], [program.M, cones.one[:, None]]], format="csc"),
            rhs=np.append(1.0, program.rhs),
            zeros=1,
        )
        if self.solver == DEFAULT_SOLVER:
            point, dual, _ = _by_clarabel(with_margin, FIRST_MARGIN / 10, FIRST_MARGIN / 10)
        else:
            point, dual, _ = with_margin.solve(self.solver)
        x = np.nan_to_num(point[:-1], posinf=0, neginf=0)
        return Widest(x, float(point[-1]), float(-dual[1:] @ (change @ x)), _is_inside(program, cones, x))


def _with_limits(program: ConeProgram, cost: np.ndarray, limits: Sequence[np.ndarray]) -> ConeProgram:
    rows = np.array([row / (abs(row[-1]) or np.abs(row).max()) for row in limits])
    return program._replace(
        q=cost[:-1] / np.abs(cost).max(),
        M=sp.vstack([sp.csc_array(-rows[:, :-1]), program.M], format="csc"),
        rhs=np.append(rows[:, -1], program.rhs),
        signs=len(rows) + program.signs,
    )


def _is_inside(program: ConeProgram, cones: Cones, x: np.ndarray) -> bool:
    rounding = ROUNDING * (np.abs(program.rhs) + abs(program.M) @ np.abs(x))
    slack = (program.rhs - program.M @ x - rounding * cones.one) / cones.weights
    matrices = (smat(slack[block], order) for block, order in zip(cones.blocks, cones.orders, strict=True))
    return bool(slack[: cones.m].min() > 0) and all(np.linalg.eigvalsh(matrix)[0] > 0 for matrix in matrices)


def _magnified(
    program: ConeProgram, cones: Cones, x: np.ndarray, least: float, accuracy: float, solver: str
) -> _Solution | None:
    """Solve for a move from x, where the cones are stretched so that x lies near their centre."""
    slack = program.rhs - program.M @ x
    stretches = [sp.diags_array(1 / (np.abs(slack[: cones.m]) + least))]
    for block, order in zip(cones.blocks, cones.orders, strict=True):
        weights = cones.weights[block]
        eigenvalues, vectors = np.linalg.eigh(smat(slack[block] / weights, order))
        stretches.append(weights[:, None] * congruence((vectors / np.sqrt(np.abs(eigenvalues) + least)).T) / weights)
    stretch = sp.block_diag(stretches, format="csr")
    M = sp.csc_array(stretch @ program.M)
    units = 1 / np.maximum(np.sqrt((M * M).sum(axis=0)), ROUNDING)
    size = abs(program.q @ x) or 1.0
    moved = program._replace(q=program.q * units / size, M=sp.csc_array(M * units), rhs=stretch @ slack)
    solution = _solved(moved, cones, LATER_MARGIN, accuracy, solver)
    return solution and _Solution(x + units * solution.x, size * solution.price)


def _solved(program: ConeProgram, cones: Cones, margin: float, accuracy: float, solver: str) -> _Solution | None:
    inner = program._replace(rhs=program.rhs - margin * cones.one)
    x, dual, status = _by_clarabel(inner, margin / 10, accuracy) if solver == DEFAULT_SOLVER else inner.solve(solver)
    if status in INFEASIBLE or not x.any() or not np.isfinite(x).all():
        return None
    gap = abs(program.q @ x + inner.rhs @ dual)
    return _Solution(x, float(margin * cones.one @ dual + gap))


def _by_clarabel(program: ConeProgram, residual: float, accuracy: float) -> tuple[np.ndarray, np.ndarray, str]:
    """With settings for many small blocks.  A further solve mends more than refined steps would."""
    settings = clarabel.DefaultSettings()
    settings.verbose = False
    settings.direct_solve_method = "qdldl"
    settings.chordal_decomposition_enable = False
    settings.iterative_refinement_enable = False
    settings.equilibrate_enable = False
    settings.max_iter = MAX_ITERATIONS
    settings.tol_feas = residual
    settings.tol_gap_abs = settings.tol_gap_rel = accuracy
    return clarabel_solution(program.q, program.M, program.rhs, program.cones, settings)
