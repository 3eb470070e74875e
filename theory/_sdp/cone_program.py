"""A program in the standard form of conic solvers, for Clarabel itself or for any solver through cvxpy."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import scipy.sparse as sp

from verify_rates._support.lazy_imports import later
from verify_rates.theory._sdp.backends import DEFAULT_SOLVER, Cone, checked_solver, conic_program, solve_in_cvxpy
from verify_rates.theory._sdp.cones import SQRT2, off_diagonal, smat, triangle
from verify_rates.theory._sdp.status import ClarabelStatus

with later():
    import clarabel
    import cvxpy as cp

_STATUS_OF_CVXPY = {
    "optimal": ClarabelStatus.SOLVED,
    "optimal_inaccurate": ClarabelStatus.ALMOST_SOLVED,
    "infeasible": ClarabelStatus.PRIMAL_INFEASIBLE,
    "unbounded": ClarabelStatus.DUAL_INFEASIBLE,
}


class ConeProgram(NamedTuple):
    """Minimise ``q @ x`` where ``rhs - M @ x`` holds zeros, then nonnegative numbers, then semidefinite matrices.

    A matrix is its upper triangle, with the entries off the diagonal times ``sqrt(2)``.
    """

    q: np.ndarray
    M: sp.csc_array
    rhs: np.ndarray
    zeros: int
    signs: int
    orders: Sequence[int]

    @property
    def cones(self) -> list[Cone]:
        """As Clarabel takes them."""
        matrices = map(clarabel.PSDTriangleConeT, self.orders)
        return [clarabel.ZeroConeT(self.zeros), clarabel.NonnegativeConeT(self.signs), *matrices]

    def solve(self, solver: str = DEFAULT_SOLVER, banded: bool = False) -> tuple[np.ndarray, np.ndarray, str]:
        """x, the multipliers of the rows, and the status in Clarabel's words."""
        if checked_solver(solver) == DEFAULT_SOLVER:
            return conic_program(self.q, self.M, self.rhs, self.cones, sparse=banded)
        return self._through_cvxpy(solver.removeprefix("cvxpy:"))

    def _through_cvxpy(self, solver: str) -> tuple[np.ndarray, np.ndarray, str]:
        x = cp.Variable(self.q.size)
        M = sp.csr_array(self.M)
        lengths = [self.zeros, self.signs, *(k * (k + 1) // 2 for k in self.orders)]
        zero, positive, *triangles = np.split(np.arange(self.rhs.size), np.cumsum(lengths)[:-1])
        linear = []
        if self.zeros:
            linear.append(M[zero] @ x == self.rhs[zero])
        if self.signs:
            linear.append(M[positive] @ x <= self.rhs[positive])
        matrices = []
        for rows, k in zip(triangles, self.orders, strict=True):
            places = smat(rows, k).ravel()
            weights = smat(off_diagonal(k, 1 / SQRT2), k).ravel()
            entries = cp.multiply(weights, self.rhs[places] - M[places] @ x)
            matrices.append(cp.reshape(entries, (k, k), order="C") >> 0)
        problem = cp.Problem(cp.Minimize(self.q @ x), linear + matrices)
        try:
            solve_in_cvxpy(problem, solver)
        except cp.error.SolverError:
            return 0 * self.q, 0 * self.rhs, ClarabelStatus.NUMERICAL_ERROR
        status = _STATUS_OF_CVXPY.get(problem.status, str(problem.status))
        if x.value is None:
            return 0 * self.q, 0 * self.rhs, status
        duals = [np.atleast_1d(constraint.dual_value) for constraint in linear]
        for constraint, k in zip(matrices, self.orders, strict=True):
            duals.append(np.atleast_2d(constraint.dual_value)[triangle(k)] * off_diagonal(k, SQRT2))
        return np.asarray(x.value), np.concatenate(duals), status
