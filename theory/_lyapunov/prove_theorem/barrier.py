"""An interior-point method for many small matrices: their analytic centre, or a point near the least cost.

The program has unknowns y and blocks ``S_b(y) = M_b0 + sum_k y_k M_bk``, which must all be positive definite.  Its
analytic centre is the y with the largest product of their determinants.  For the blocks y and 1 - y, that is 1/2.

The solvers of a rate at numbers return an optimum.  Here the centre itself is wanted, with the scaling of every slack,
and each solve starts from the one before.  The directions are those of Nesterov and Todd, with Mehrotra's corrector.

The *slack* of a block is its value S_b(y), and its *dual* is the matrix that multiplies it in the Lagrangian.
``Blocks`` holds the program.  ``interior_point`` takes a starting point (``_first``) and iterates (``_walk``), with one
linear system in each step (``_Newton``).  The inner loops are in ``blocks.py``.
"""

from __future__ import annotations

import enum
from collections.abc import Sequence
from functools import cache, cached_property
from typing import NamedTuple

import numpy as np
from scipy import sparse
from scipy.linalg import blas, lapack, qr

from verify_rates._support.later import later
from verify_rates.theory._formulas import work
from verify_rates.theory._formulas.field import check_time

with later():
    from verify_rates.theory._lyapunov.prove_theorem import blocks

GAP = 0.03  # relative, of the cost
FIRST_SLACK = 1e3
MAX_STEPS = 90
MAX_STALLS = 6  # steps in a row that are shorter than STALL
STALL = 0.02
SHORT, LONG = 0.13, 0.3  # steps
MAX_WARNINGS = 2  # short steps in a row, in which the duals show ever more clearly that there is no solution
TO_BORDER = 0.9
RESIDUAL = 0.02  # over the least slack
OFF_CENTRE = 0.1
LEAST_CENTRING = 0.05
REGULARISATION = 1e-11
MOST_GROWTH = 1e6  # of a Cholesky factor's inverse; beyond, the normal equations have lost too many digits
TINY = np.finfo(float).tiny


class _Failure(enum.Enum):
    EMPTY = enum.auto()  # the blocks seem to have no solution
    LOST = enum.auto()


class Iterate(NamedTuple):
    """The unknowns, and for each block R and v with ``R S R' = diag(v) = R^-T X R^-1`` for its slack S and dual X.

    Smaller blocks are padded to the largest order, R with the identity and v with ones.
    """

    y: np.ndarray
    scalings: np.ndarray
    values: np.ndarray
    root: np.ndarray  # of the barrier's Hessian, an upper triangle

    def slacks(self) -> np.ndarray:
        """Of all blocks, padded."""
        roots = np.linalg.inv(self.scalings) * np.sqrt(self.values)[:, None, :]
        return roots @ np.swapaxes(roots, 1, 2)

    def widths(self, rows: np.ndarray) -> np.ndarray:
        """How far each of these linear forms in y can move inside the region."""
        if not len(self.y):
            return np.zeros(len(rows))
        return np.linalg.norm(blas.dtrsm(1.0, self.root, rows.T, trans_a=True), axis=0)


def triangle_size(order: int) -> int:
    """The number of entries that a block stores."""
    return order * (order + 1) // 2


def place_in_triangle(i: int, j: int, order: int) -> int:
    """Of entry (i, j) with i <= j, row by row."""
    return triangle_size(order) - triangle_size(order - i) + j - i


class Blocks:
    """The ``table`` has a row for each entry of their upper triangles.  Its last column is the constant."""

    def __init__(self, orders: Sequence[int], table: sparse.csr_array) -> None:
        self.orders = np.array(orders, np.int64)
        self.table = table
        self.count = table.shape[1] - 1  # of the unknowns
        self.probe = np.cos(np.arange(self.count) ** 2)  # a vector without a pattern, to show how large an inverse is
        self.is_used = np.arange(self.orders.max()) < self.orders[:, None]  # in padded values
        self.sizes = self.orders * (self.orders + 1) // 2
        block, i = np.nonzero(self.is_used)
        left = self.orders[block] - i
        self.diagonal = np.cumsum(self.sizes)[block] - left * (left + 1) // 2  # the rows of the diagonal entries
        self._rows, self._places = table.indptr.astype(np.int64), table.indices.astype(np.int64)
        self.pattern = blocks.Pattern(self.orders, np.zeros(len(orders) + 1, np.int64), np.zeros(table.nnz, np.uint32))
        blocks.find_active(self.pattern, self._rows, self._places, np.full(self.count + 1, -1))
        self._scaled_size = int(self.sizes @ np.diff(self.pattern.starts))

    def relaxed(self, amount: float, first: int | None = None) -> Blocks:
        """With so much more on the diagonals of the first blocks, or of all."""
        rows = self.diagonal[: self.orders[:first].sum()]
        places = rows, np.full(len(rows), self.count)
        more = sparse.csr_array((np.full(len(rows), amount), places), shape=self.table.shape)
        return Blocks(list(self.orders), self.table + more)

    def scaled(self, scalings: np.ndarray) -> np.ndarray:
        """``R M R'`` for each block and each of its active unknowns."""
        scaled = np.zeros(self._scaled_size)
        blocks.scale(self.pattern, self._rows, self._places, self.table.data, scalings, scaled)
        return scaled

    def with_diagonals(self, values: np.ndarray) -> np.ndarray:
        """The vector of the blocks that have these diagonals, and nothing else."""
        vector = np.zeros(self.table.shape[0])
        vector[self.diagonal] = values
        return vector

    @cached_property
    def places_of_scaled(self) -> tuple[np.ndarray, np.ndarray]:
        """The entry and the unknown of each number that :meth:`scaled` returns."""
        counts = np.diff(self.pattern.starts)
        sizes = np.repeat(self.sizes, counts)
        first_entries = np.repeat(np.cumsum(self.sizes) - self.sizes, counts)
        entries = np.arange(sizes.sum()) + np.repeat(first_entries - (np.cumsum(sizes) - sizes), sizes)
        return entries, np.repeat(self.pattern.active[: len(sizes)], sizes)


class _Newton:
    """The linear system at one iterate, in the scaling where slacks and duals are equal and diagonal.

    The matrix A has a column for each unknown: all its scaled blocks.
    """

    def __init__(self, program: Blocks, cost: np.ndarray, point: Iterate) -> None:
        self.program = program
        self.padded = point.values
        self.values = point.values[program.is_used]
        self.scaled = program.scaled(point.scalings)
        work.count(work.NEWTON_STEP + work.SCALED_ENTRY * self.scaled.size)
        self.here = program.with_diagonals(self.values)
        self.gap = float(self.values @ self.values)
        self.mu = self.gap / len(self.values)
        self.primal = self._times(point.y, constant=1.0) - self.here
        self.dual = cost - self._transposed_times(self.here)
        self.root = self._root() if program.count else np.zeros((0, 0))

    def _times(self, y: np.ndarray, constant: float = 0.0) -> np.ndarray:
        product = np.zeros(len(self.here))
        blocks.add_product(self.program.pattern, self.scaled, np.concatenate((y, [constant])), product, False)
        return product

    def _transposed_times(self, vector: np.ndarray) -> np.ndarray:
        product = np.zeros(self.program.count + 1)
        blocks.add_product(self.program.pattern, self.scaled, product, vector, True)
        return product[:-1]

    def _root(self) -> np.ndarray:
        """The upper triangle R with R'R = A'A.  Cholesky's factor is quick, and that of QR keeps twice the digits."""
        count = self.program.count
        gram = np.zeros((count, count))
        blocks.add_gram(self.program.pattern, self.scaled, gram)
        squares = np.diag(gram) + TINY
        root, has_failed = lapack.dpotrf(gram.T, clean=False, overwrite_a=True)
        norms = np.sqrt(squares)
        if not has_failed and np.abs(norms * blas.dtrsv(root, self.program.probe)).max() < MOST_GROWTH:
            return root
        stacked = np.zeros((len(self.here) + count, count + 1), order="F")
        stacked[self.program.places_of_scaled] = self.scaled
        stacked = stacked[:, :-1]
        stacked[-count:] = np.diag(REGULARISATION * norms)
        return np.asfortranarray(qr(stacked, mode="raw", overwrite_a=True, check_finite=False)[1])

    def _over_root(self, vector: np.ndarray, transposed: bool = False) -> np.ndarray:
        return blas.dtrsv(self.root, vector, trans=transposed) if len(vector) else vector

    @property
    def is_feasible(self) -> bool:
        return bool(np.abs(self.primal).max() < RESIDUAL * self.values.min())

    @property
    def is_centred(self) -> bool:
        return bool(np.abs(self.values**2 / self.mu - 1).max() < OFF_CENTRE)

    @property
    def dual_residual(self) -> float:
        return float(np.linalg.norm(self._over_root(self.dual, transposed=True)) / self.mu**0.5)

    def pairing(self, dX: np.ndarray) -> float:
        """Of the blocks at y and the moved duals, over the gap.  Such duals show by a value below 0 that no y fits."""
        return float((self.primal + self.here) @ (self.here + dX)) / self.gap

    def longest(self, move: np.ndarray, most: float) -> float:
        """The length at which a move reaches the border, or ``most``."""
        return blocks.longest(self.program.orders, self.padded, move, most)

    def direction(self, aim: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """The moves of the unknowns, the slacks and the duals, with one step of refinement."""
        dy, dS = np.zeros(self.program.count), self.primal
        for _ in range(2):
            dy += self._over_root(self._over_root(self._transposed_times(aim - dS) - self.dual, transposed=True))
            dS = self._times(dy) + self.primal
        return dy, dS, aim - dS

    def centring(self, share: float = 1.0) -> np.ndarray:
        return self.program.with_diagonals(share * self.mu / self.values - self.values)

    def corrected(self) -> np.ndarray:
        _, dS, dX = self.direction(-self.here)
        length = self.longest(dX, self.longest(dS, 1.0))
        aim = self.centring(max(LEAST_CENTRING, (1 - length) ** 2))
        trusted = dS if length > LONG else length * dS  # a predictor that soon meets the border says less
        blocks.subtract_second_order(self.program.orders, self.padded, trusted, dX, aim)
        return aim


def _first(program: Blocks, cost: np.ndarray | None, near: Iterate | None) -> Iterate:
    if near is None:
        values = np.ones(program.is_used.shape)
        diagonals = np.where(program.is_used, FIRST_SLACK**-0.5, 1.0)
        return Iterate(
            np.zeros(program.count), diagonals[:, :, None] * np.eye(program.orders.max()), values, np.zeros(0)
        )
    if cost is None:
        return near
    widening = 10 * abs(cost @ near.y) / (near.values[program.is_used] ** 2).sum() or 1.0  # of the gap; the slacks stay
    factors = np.where(program.is_used, widening, 1.0)
    return near._replace(scalings=near.scalings * factors[:, :, None] ** 0.25, values=near.values * factors**0.5)


def _walk(program: Blocks, cost: np.ndarray | None, point: Iterate, steps: int) -> Iterate | _Failure:
    stalls = long_steps = warnings = 0
    before = -np.inf
    for _ in range(steps):
        check_time()
        newton = _Newton(program, np.zeros(program.count) if cost is None else cost, point)
        is_near = cost is None or (newton.gap < GAP * abs(cost @ point.y) and newton.dual_residual < 1)
        has_arrived = is_near and newton.is_feasible
        if has_arrived and newton.is_centred and (cost is not None or newton.dual_residual < OFF_CENTRE):
            return point._replace(root=newton.root / newton.mu**0.5)
        dy, dS, dX = newton.direction(newton.centring() if has_arrived else newton.corrected())
        primal_length, dual_length = (TO_BORDER * newton.longest(move, 1 / TO_BORDER) for move in (dS, dX))
        stalls = stalls + 1 if primal_length < STALL else 0
        long_steps += primal_length > LONG
        pairing = newton.pairing(dX)
        warnings = warnings + 1 if primal_length < SHORT and pairing < min(before, -1) else 0
        before = pairing
        if warnings == MAX_WARNINGS and long_steps > 1:
            return _Failure.EMPTY
        if stalls > MAX_STALLS or not np.isfinite(dy).all():
            break
        point = Iterate(point.y + primal_length * dy, point.scalings.copy(), point.values.copy(), point.root)
        if not blocks.rescale(program.orders, point.scalings, point.values, primal_length * dS, dual_length * dX):
            break
    return _Failure.LOST


def interior_point(
    program: Blocks, cost: np.ndarray | None = None, near: Iterate | None = None, warm_steps: int = MAX_STEPS
) -> Iterate | None:
    """None if none is found.  A walk that is lost on its way from ``near`` begins again without it.

    >>> between = Blocks([1, 1], sparse.csr_array([[1.0, 0.0], [-1.0, 1.0]]))
    >>> interior_point(between).y.round(1)
    array([0.5])
    """
    with np.errstate(all="ignore"):
        end = _walk(program, cost, _first(program, cost, near), warm_steps) if near else _Failure.LOST
        if end is _Failure.LOST:
            end = _walk(program, cost, _first(program, cost, None), MAX_STEPS)
    return end if isinstance(end, Iterate) else None


@cache
def load_solver() -> None:
    """Its first use on a machine compiles it, which a search must not pay for out of its own time."""
    with work.uncounted():
        interior_point(Blocks([1], sparse.csr_array([[1.0, 1.0]])), cost=np.ones(1))
