"""A primal-dual interior-point method for semidefinite programs with many small blocks.

The program has unknowns y and blocks ``S_b(y) = M_b0 + sum_k y_k M_bk``, which must all be positive definite.  Without
a cost, the result is the analytic centre: the y with the largest product of their determinants.  For the blocks y and
1 - y, that is 1/2.  With a cost, it is a point of the central path near the optimum.

The usual solvers return an optimum.  A proof needs the centre: it stays feasible when it is rounded to fractions, and
the way it moves with the parameters shows the order of each unknown.  Each solve starts from the one before.

The *slack* S is the solver's value of a block, which equals S_b(y) once the iterate is feasible.  The directions are
those of Nesterov and Todd, with Mehrotra's corrector.  In their scaling, S and its dual X are the same diagonal matrix.

``interior_point`` is the entry.  The inner loops are compiled, in ``blocks.py``.
"""

import enum
from collections.abc import Sequence
from functools import cache, cached_property
from typing import NamedTuple

import numpy as np
from scipy import sparse
from scipy.linalg import blas, lapack, qr

from verify_rates._support.lazy_imports import later
from verify_rates.theory._closed_forms import work_budget
from verify_rates.theory._closed_forms.field import check_time
from verify_rates.theory._sdp.cones import triangle_size

with later():
    from verify_rates.theory._lyapunov.prove_theorem import blocks

# When a solve has succeeded.
MAX_RELATIVE_GAP = 0.03  # the duality gap over the cost; the constants of a theorem only get two digits
MAX_RESIDUAL = 0.02  # the infeasibility over the least eigenvalue of a slack, so that S(y) itself is definite
MAX_OFF_CENTRE = 0.1  # by this much the products of slacks and duals may differ from their mean

# When it has failed.  The length of a step is 1 for a full Newton step.
MAX_STEPS = 90
STALLED_STEP, SHORT_STEP, LONG_STEP = 0.02, 0.13, 0.3
MAX_STALLS = 6  # stalled steps in a row
MAX_WARNINGS = 2  # short steps in a row, in which the duals show ever more clearly that there is no solution

# How it moves.
INITIAL_SLACK = 1e3  # without a warm start, each slack is this multiple of the identity
WARM_START_GAP = 10  # the duality gap over the cost, with which a warm start begins
FRACTION_TO_BOUNDARY = 0.9
MIN_CENTRING = 0.05  # Mehrotra's sigma: a step aims at no less than this fraction of the gap
REGULARISATION = 1e-11  # relative to each column of the Newton system, if it is solved by QR
MAX_INVERSE_NORM = 1e6  # of a Cholesky factor; beyond it, the normal equations have lost too many digits
TINY = np.finfo(float).tiny


class _Failure(enum.Enum):
    INFEASIBLE = enum.auto()  # the blocks seem to have no solution
    NO_PROGRESS = enum.auto()


class Iterate(NamedTuple):
    """The unknowns y, and for each block the scaling R with ``R S R' = diag(eigenvalues) = R^-T X R^-1``.

    Smaller blocks are padded to the largest order, R with the identity and the eigenvalues with ones.
    """

    y: np.ndarray
    scalings: np.ndarray
    eigenvalues: np.ndarray
    hessian_factor: np.ndarray  # the upper Cholesky factor of the barrier's Hessian

    def slacks(self) -> np.ndarray:
        """Return the slack S of each block, padded."""
        factors = np.linalg.inv(self.scalings) * np.sqrt(self.eigenvalues)[:, None, :]
        return factors @ np.swapaxes(factors, 1, 2)

    def widths(self, rows: np.ndarray) -> np.ndarray:
        """Return how far each of these linear forms in y can move within the Dikin ellipsoid, which is feasible."""
        if not len(self.y):
            return np.zeros(len(rows))
        return np.linalg.norm(blas.dtrsm(1.0, self.hessian_factor, rows.T, trans_a=True), axis=0)


def triangle_index(i: int, j: int, order: int) -> int:
    """Return the position of entry (i, j) with i <= j, if the upper triangle is listed row by row."""
    return triangle_size(order) - triangle_size(order - i) + j - i


class Blocks:
    """The constraints ``S_b(y) > 0``, for blocks of these orders.

    The ``table`` has a row for each entry of their upper triangles, a column for each unknown, and a last column for
    the constant.
    """

    def __init__(self, orders: Sequence[int], table: sparse.csr_array) -> None:
        self.orders = np.array(orders, np.int64)
        self.table = table
        self.unknown_count = table.shape[1] - 1
        # A fixed vector without a pattern.  Solving with it shows how large the inverse of a matrix is.
        self.probe = np.cos(np.arange(self.unknown_count) ** 2)
        self.is_used = np.arange(self.orders.max()) < self.orders[:, None]  # false for the padding of eigenvalues
        self.sizes = self.orders * (self.orders + 1) // 2

        block, i = np.nonzero(self.is_used)
        remaining = self.orders[block] - i  # entry (i, i) begins a triangle of this order, which ends with the block
        self.diagonal_rows = np.cumsum(self.sizes)[block] - remaining * (remaining + 1) // 2

        self._row_starts, self._columns = table.indptr.astype(np.int64), table.indices.astype(np.int64)
        self.pattern = blocks.Pattern(self.orders, np.zeros(len(orders) + 1, np.int64), np.zeros(table.nnz, np.uint32))
        blocks.find_active(self.pattern, self._row_starts, self._columns, np.full(self.unknown_count + 1, -1))
        self._scaled_size = int(self.sizes @ np.diff(self.pattern.starts))

    def relax(self, amount: float, block_count: int | None = None) -> Blocks:
        """Return the program with ``S_b + amount * I`` in place of S_b, for the first blocks or for all."""
        rows = self.diagonal_rows[: self.orders[:block_count].sum()]
        in_constant_column = rows, np.full(len(rows), self.unknown_count)
        added = sparse.csr_array((np.full(len(rows), amount), in_constant_column), shape=self.table.shape)
        return Blocks(list(self.orders), self.table + added)

    def scale(self, scalings: np.ndarray) -> np.ndarray:
        """Return ``R_b M_bk R_b'`` for each block b and each unknown k that it has, in one long vector."""
        scaled = np.zeros(self._scaled_size)
        blocks.scale(self.pattern, self._row_starts, self._columns, self.table.data, scalings, scaled)
        return scaled

    def from_diagonals(self, values: np.ndarray) -> np.ndarray:
        """Return the vector of all blocks, where they are diagonal matrices with these entries."""
        vector = np.zeros(self.table.shape[0])
        vector[self.diagonal_rows] = values
        return vector

    @cached_property
    def scaled_positions(self) -> tuple[np.ndarray, np.ndarray]:
        """The row and the column in the table of each number that :meth:`scale` returns."""
        active_counts = np.diff(self.pattern.starts)
        # The numbers come in runs: one triangle for each block and each of its unknowns.
        run_lengths = np.repeat(self.sizes, active_counts)
        run_starts = np.cumsum(run_lengths) - run_lengths
        first_rows = np.repeat(np.cumsum(self.sizes) - self.sizes, active_counts)
        rows = np.arange(run_lengths.sum()) + np.repeat(first_rows - run_starts, run_lengths)
        return rows, np.repeat(self.pattern.active[: len(run_lengths)], run_lengths)


class _NewtonSystem:
    """The linear system at one iterate, in the scaling where slacks and duals are the same diagonal matrix.

    Let the matrix A have a column for each unknown, with all its scaled blocks.  The moves dy, dS and dX solve

        dS = A dy + primal residual,      A' dX = dual residual,      dS + dX = target.
    """

    def __init__(self, program: Blocks, cost: np.ndarray, point: Iterate) -> None:
        self.program = program
        self.padded_eigenvalues = point.eigenvalues
        self.eigenvalues = point.eigenvalues[program.is_used]
        self.scaled = program.scale(point.scalings)
        work_budget.count(work_budget.NEWTON_STEP + work_budget.SCALED_ENTRY * self.scaled.size)

        self.slacks = program.from_diagonals(self.eigenvalues)  # and also the duals
        self.gap = float(self.eigenvalues @ self.eigenvalues)
        self.mu = self.gap / len(self.eigenvalues)  # the barrier parameter
        self.primal_residual = self._apply(point.y, constant=1.0) - self.slacks
        self.dual_residual = cost - self._apply_transposed(self.slacks)
        self.factor = self._factorise() if program.unknown_count else np.zeros((0, 0))

    def _apply(self, y: np.ndarray, constant: float = 0.0) -> np.ndarray:
        """Return A y, plus this multiple of the blocks' constant parts."""
        product = np.zeros(len(self.slacks))
        blocks.add_product(self.program.pattern, self.scaled, np.concatenate((y, [constant])), product, False)
        return product

    def _apply_transposed(self, vector: np.ndarray) -> np.ndarray:
        """Return A' vector."""
        product = np.zeros(self.program.unknown_count + 1)
        blocks.add_product(self.program.pattern, self.scaled, product, vector, True)
        return product[:-1]

    def _factorise(self) -> np.ndarray:
        """Return the upper triangle U with U'U = A'A.  Cholesky's method is quick, and QR keeps twice the digits."""
        count = self.program.unknown_count
        gram = np.zeros((count, count))
        blocks.add_gram(self.program.pattern, self.scaled, gram)
        column_norms = np.sqrt(np.diag(gram) + TINY)
        factor, has_failed = lapack.dpotrf(gram.T, clean=False, overwrite_a=True)
        if not has_failed and np.abs(column_norms * blas.dtrsv(factor, self.program.probe)).max() < MAX_INVERSE_NORM:
            return factor

        stacked = np.zeros((len(self.slacks) + count, count + 1), order="F")
        stacked[self.program.scaled_positions] = self.scaled
        stacked = stacked[:, :-1]  # the constant is no unknown
        stacked[-count:] = np.diag(REGULARISATION * column_norms)
        return np.asfortranarray(qr(stacked, mode="raw", overwrite_a=True, check_finite=False)[1])

    def _solve_triangular(self, vector: np.ndarray, transposed: bool = False) -> np.ndarray:
        return blas.dtrsv(self.factor, vector, trans=transposed) if len(vector) else vector

    @property
    def is_feasible(self) -> bool:
        """Whether the slacks are close to the blocks at y."""
        return bool(np.abs(self.primal_residual).max() < MAX_RESIDUAL * self.eigenvalues.min())

    @property
    def is_centred(self) -> bool:
        """Whether ``S X = mu I`` nearly holds."""
        return bool(np.abs(self.eigenvalues**2 / self.mu - 1).max() < MAX_OFF_CENTRE)

    @property
    def dual_infeasibility(self) -> float:
        """The dual residual, in the local norm of the barrier."""
        return float(np.linalg.norm(self._solve_triangular(self.dual_residual, transposed=True)) / self.mu**0.5)

    def farkas_value(self, dX: np.ndarray) -> float:
        """Return ``<S(y), X + dX>`` over the gap.  A negative value hints that no y is feasible (Farkas' lemma)."""
        return float((self.primal_residual + self.slacks) @ (self.slacks + dX)) / self.gap

    def max_step(self, move: np.ndarray, limit: float) -> float:
        """Return the length at which a move of the slacks or duals leaves the cone, or ``limit`` if that is less."""
        return blocks.max_step(self.program.orders, self.padded_eigenvalues, move, limit)

    def solve(self, target: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """Return dy, dS and dX, by the normal equations with one step of iterative refinement."""
        dy, dS = np.zeros(self.program.unknown_count), self.primal_residual
        for _ in range(2):
            residual = self._apply_transposed(target - dS) - self.dual_residual
            dy += self._solve_triangular(self._solve_triangular(residual, transposed=True))
            dS = self._apply(dy) + self.primal_residual
        return dy, dS, target - dS

    def centring_target(self, sigma: float = 1.0) -> np.ndarray:
        """Return the target that aims at ``S X = sigma mu I``."""
        return self.program.from_diagonals(sigma * self.mu / self.eigenvalues - self.eigenvalues)

    def mehrotra_target(self) -> np.ndarray:
        """Return the corrector's target.  The further the predictor gets towards ``S X = 0``, the smaller is sigma."""
        _, dS, dX = self.solve(-self.slacks)
        length = self.max_step(dX, self.max_step(dS, 1.0))
        target = self.centring_target(max(MIN_CENTRING, (1 - length) ** 2))
        trusted = dS if length > LONG_STEP else length * dS  # a predictor that soon meets the boundary says less
        blocks.subtract_second_order(self.program.orders, self.padded_eigenvalues, trusted, dX, target)
        return target


def _cold_start(program: Blocks) -> Iterate:
    """Return y = 0, with slacks that are large multiples of the identity."""
    diagonals = np.where(program.is_used, INITIAL_SLACK**-0.5, 1.0)
    scalings = diagonals[:, :, None] * np.eye(program.orders.max())
    return Iterate(np.zeros(program.unknown_count), scalings, np.ones(program.is_used.shape), np.zeros(0))


def _warm_start(program: Blocks, cost: np.ndarray | None, near: Iterate) -> Iterate:
    """Return the earlier iterate.  With a cost, its duals are scaled so that the gap fits that cost."""
    if cost is None:
        return near
    gap = (near.eigenvalues[program.is_used] ** 2).sum()
    factors = np.where(program.is_used, WARM_START_GAP * abs(cost @ near.y) / gap or 1.0, 1.0)
    # These powers multiply X by the factor, and leave S as it is.
    scalings = near.scalings * factors[:, :, None] ** 0.25
    return near._replace(scalings=scalings, eigenvalues=near.eigenvalues * factors**0.5)


def _iterate(program: Blocks, cost: np.ndarray | None, point: Iterate, max_steps: int) -> Iterate | _Failure:
    """Take Newton steps until the point is feasible, nearly optimal and centred."""
    stalls = long_steps = warnings = 0
    previous_farkas = -np.inf
    for _ in range(max_steps):
        check_time()
        newton = _NewtonSystem(program, np.zeros(program.unknown_count) if cost is None else cost, point)
        is_good_enough = cost is None or (
            newton.gap < MAX_RELATIVE_GAP * abs(cost @ point.y) and newton.dual_infeasibility < 1
        )
        only_needs_centring = is_good_enough and newton.is_feasible
        is_on_path = only_needs_centring and newton.is_centred
        if is_on_path and (cost is not None or newton.dual_infeasibility < MAX_OFF_CENTRE):
            return point._replace(hessian_factor=newton.factor / newton.mu**0.5)

        dy, dS, dX = newton.solve(newton.centring_target() if only_needs_centring else newton.mehrotra_target())
        primal_length = FRACTION_TO_BOUNDARY * newton.max_step(dS, 1 / FRACTION_TO_BOUNDARY)
        dual_length = FRACTION_TO_BOUNDARY * newton.max_step(dX, 1 / FRACTION_TO_BOUNDARY)

        # A search poses many programs that have no solution, so it pays to leave them early.
        stalls = stalls + 1 if primal_length < STALLED_STEP else 0
        long_steps += primal_length > LONG_STEP
        farkas = newton.farkas_value(dX)
        looks_infeasible = primal_length < SHORT_STEP and farkas < min(previous_farkas, -1)
        warnings = warnings + 1 if looks_infeasible else 0
        previous_farkas = farkas
        if warnings == MAX_WARNINGS and long_steps > 1:
            return _Failure.INFEASIBLE
        if stalls > MAX_STALLS or not np.isfinite(dy).all():
            break

        y = point.y + primal_length * dy
        point = Iterate(y, point.scalings.copy(), point.eigenvalues.copy(), point.hessian_factor)
        if not blocks.rescale(program.orders, point.scalings, point.eigenvalues, primal_length * dS, dual_length * dX):
            break
    return _Failure.NO_PROGRESS


def interior_point(
    program: Blocks, cost: np.ndarray | None = None, near: Iterate | None = None, warm_steps: int = MAX_STEPS
) -> Iterate | None:
    """Return the analytic centre, or a point with nearly the least ``cost @ y``.  Return None if none is found.

    A solve that starts from ``near`` gets ``warm_steps`` steps.  If it gets stuck, it begins again from scratch.

    >>> between = Blocks([1, 1], sparse.csr_array([[1.0, 0.0], [-1.0, 1.0]]))
    >>> interior_point(between).y.round(1)
    array([0.5])
    """
    with np.errstate(all="ignore"):
        end = _iterate(program, cost, _warm_start(program, cost, near), warm_steps) if near else _Failure.NO_PROGRESS
        if end is _Failure.NO_PROGRESS:
            end = _iterate(program, cost, _cold_start(program), MAX_STEPS)
    return end if isinstance(end, Iterate) else None


@cache
def load_solver() -> None:
    """Solve a tiny program.  The first use on a machine compiles the loops, which must not cost a search its time."""
    with work_budget.uncounted():
        interior_point(Blocks([1], sparse.csr_array([[1.0, 1.0]])), cost=np.ones(1))
