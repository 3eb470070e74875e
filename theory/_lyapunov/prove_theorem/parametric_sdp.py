"""Solve the semidefinite program of a proof at single points of the box, to learn how its solutions scale.

A point u of the box (0, 1]^m is one choice of the step size and the parameters.  The unknowns y are the weights of the
Lyapunov function V, the multipliers of the assumptions, and the constants of the bound.  ``ansatz.py`` seeks y as
formulas in u, and needs to know their orders first.  At one point, the program is

    maximise  sum_p log det M_p(u, y)  over y,   such that the linear equations E(u) y = 0 hold.

The matrices M_p are the *pieces*: the Bernstein coefficients in mu and 1/n (``pieces.py``), so u has only the other
variables.  The solution, the analytic centre, lies as far inside as the inequalities allow.  There, M_p is the *slack*.
Centres show three things:

1. Rows that vanish in every proof.  With ``M_p + r I`` in place of M_p, their diagonal entries shrink with r.  They are
   removed, since the solver needs an interior.  This is facial reduction.
2. A basis in which each slack is well conditioned (``conditioning.py``).
3. The monomial that gives the size of each unknown and diagonal entry: the slopes of its logarithm in log u.

For example, ``[[1, u], [u, y]] >= 0`` and ``y <= 3 u^2`` have the centre ``y = 2 u^2``.  It falls to a quarter as u is
halved, so y has the monomial u^2.

Points are often given by their *depths*: a variable at the depth k is 2^-k.  The first variable is the step size over
its limit.  If that limit is a minimum, the box is one *chart*: a part of the region, such as ``delta <= p``, which a
*cut* ``delta = u p`` has stretched to a whole box.  The *uncut* variables are the original ones, here delta and p.
"""

import itertools
import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from typing import NamedTuple

import numpy as np
from flint import fmpq
from scipy import sparse

from verify_rates.theory._closed_forms import work_budget
from verify_rates.theory._lyapunov.prove_theorem.barrier import (
    MAX_STEPS,
    Blocks,
    Iterate,
    interior_point,
    triangle_index,
)
from verify_rates.theory._lyapunov.prove_theorem.conditioning import improve_basis
from verify_rates.theory._lyapunov.prove_theorem.linear_forms import (
    UNIT,
    LinearForm,
    Role,
    Row,
    Unknown,
    add_product,
    bernstein_polynomial,
    solve_equations,
)
from verify_rates.theory._lyapunov.prove_theorem.pieces import MatrixPiece, split_into_pieces
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents, Laurent, multi_indices
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, NoProofAtPoint
from verify_rates.theory._lyapunov.prove_theorem.system import System
from verify_rates.theory._sdp.cones import triangle_size

LOOSENESS = 16  # unknown constants are fixed at this multiple of their guesses, so that a poor guess does no harm
WARM_STEPS = 40  # Newton steps from a nearby centre, before a solve begins again from scratch

RELAXATION = 1e-9  # the r of facial reduction
WIDE_RELAXATION = 1e-6  # if that drowns in the rounding of large multipliers
GENERIC_POINT = (11, 9, 7, 10, 8, 6)  # in sixteenths: moderate coordinates without special relations
MAX_REDUCTIONS = 20

DEEP, SHALLOW = 10, 4  # the depths at which the slopes are measured
DEPTH_FRACTIONS = (1, 0.7, 0.5)  # of these depths; the next is tried where floating point fails
MAX_BASIS_ROUNDS = 4
ILL_CONDITIONED = 1e-4  # the least eigenvalue of a slack with a unit diagonal, below which too many digits are lost


class Centre(NamedTuple):
    """The analytic centre at one point.

    Attributes
    ----------
    log_point : the binary logarithms of the point's coordinates.
    orders : the number of rows of each piece.
    values : the value of each unknown.
    sizes : its magnitude, which also counts how far it could move.  So a value that happens to be 0 still has a size.
    """

    iterate: Iterate
    log_point: np.ndarray
    orders: list[int]
    values: np.ndarray
    sizes: np.ndarray

    def diagonals(self) -> list[np.ndarray]:
        """Return the diagonal of each piece's slack."""
        padded = np.diagonal(self.iterate.slacks(), axis1=1, axis2=2)
        return [diagonal[:order] for diagonal, order in zip(padded, self.orders, strict=True)]

    def inverse_factor(self, piece: int) -> np.ndarray:
        """Return a matrix F with ``F'F = S^-1``, for the slack S of a piece."""
        order = self.orders[piece]
        return self.iterate.scalings[piece, :order, :order] / np.sqrt(self.iterate.eigenvalues[piece, :order, None])

    def least_eigenvalue(self) -> float:
        """Return the least eigenvalue of all slacks."""
        inverse_factors = self.iterate.scalings / np.sqrt(self.iterate.eigenvalues)[:, :, None]
        return float(np.linalg.norm(inverse_factors, 2, axis=(1, 2)).max() ** -2)

    def all_sizes(self) -> np.ndarray:
        """Return the sizes of the unknowns, followed by the diagonal entries of all slacks."""
        return np.concatenate([self.sizes, *self.diagonals()])


class Scales(NamedTuple):
    """The measured exponents.  Near point p, size s grows like variable v to the power ``slopes[p, s, v]``.

    ``depths[p]`` is that point.  The sizes are those of :meth:`Centre.all_sizes`.
    """

    depths: np.ndarray
    slopes: np.ndarray


def dyadic(log: float) -> fmpq:
    """Return a fraction with six binary digits near ``2^log``.  Short fractions keep the exact equations cheap."""
    mantissa, power = math.frexp(2**log)
    return fmpq(round(mantissa * 64), 64) * fmpq(2) ** power


def _point_at(depths: Sequence[int]) -> list[fmpq]:
    return [fmpq(1, 2**depth) for depth in depths]


def _scale_depths(depths: Sequence[int], fraction: float | Fraction) -> list[int]:
    return [math.ceil(fraction * depth) for depth in depths]


class ParametricSDP:
    """The constraints of a ``System`` as pieces, after facial reduction.  NoProof is raised if they have no solution.

    The bound's terms without an unknown constant are multiplied by ``looseness``.  Its ``vanishing`` constants are 0.
    """

    def __init__(self, system: System, looseness: int = 1, vanishing: Iterable[Unknown] = ()) -> None:
        self.system = system
        self.looseness = looseness
        self.variable_count = count = system.chart.variable_count - len(system.low_degree)
        self.constant_monomial = (0,) * count

        # An equation holds for all mu and n if it holds for the coefficient of each of their powers.
        self.equations: list[LinearForm] = [{(constant, self.constant_monomial): fmpq(1)} for constant in vanishing]
        for equation in map(self._expand_unknowns, system.equations):
            by_power: dict[Exponents, LinearForm] = defaultdict(dict)
            for (unknown, exponents), c in equation.items():
                by_power[exponents[count:]][unknown, exponents[:count]] = c
            self.equations += by_power.values()

        uncut_variables = [exponents[:count] for exponents in system.chart.uncut_variables[:count]]
        self.pieces: list[MatrixPiece] = []
        for number, matrix in enumerate(system.matrices):
            entries = {position: self._expand_unknowns(entry) for position, entry in matrix.entries.items()}
            self.pieces += split_into_pieces(number, matrix._replace(entries=entries), count, uncut_variables)
        self._presolve()
        self._remove_vanishing_rows()

    def polynomial_of(self, unknown: Unknown) -> Laurent:
        """Return the Bernstein polynomial in mu and 1/n whose coefficient this unknown is."""
        degrees = self.system.degrees(unknown.function) if unknown.bernstein_index else ()
        polynomial = bernstein_polynomial(degrees, unknown.bernstein_index)
        padding = (0,) * (len(self.system.low_degree) - len(degrees))
        return {self.constant_monomial + exponents + padding: c for exponents, c in polynomial.items()}

    def _expand_unknowns(self, form: LinearForm) -> LinearForm:
        """Write each unknown function as a sum of Bernstein polynomials in mu and 1/n, with unknown coefficients."""
        by_function: dict[Unknown, Laurent] = defaultdict(dict)
        for (function, exponents), c in form.items():
            if min(exponents[self.variable_count :], default=0) < 0:
                raise NoProofAtPoint("mu or 1/n stands in a denominator")
            by_function[function][exponents] = c
        total: LinearForm = {}
        for function, polynomial in by_function.items():
            for index in [()] if function.is_constant else multi_indices(self.system.degrees(function)):
                unknown = function._replace(bernstein_index=index)
                add_product(total, {(unknown, e): c for e, c in polynomial.items()}, self.polynomial_of(unknown))
        return total

    @property
    def _all_forms(self) -> list[LinearForm]:
        return [*self.equations, *(entry for piece in self.pieces for entry in piece.entries.values())]

    def _presolve(self) -> None:
        """Remove what is 0 for exact reasons, and tabulate the rest for the solver.  Call this after every change."""
        work_budget.count(work_budget.TERM * sum(map(len, self._all_forms)))
        while self._remove_zeros():
            pass
        self.equations = [equation for equation in self.equations if equation]
        self.unknowns = list(dict.fromkeys([UNIT, *(unknown for form in self._all_forms for unknown, _ in form)]))
        self._index_of = {unknown: k for k, unknown in enumerate(self.unknowns)}
        nonempty = (piece for piece in self.pieces if piece.columns)
        self.active_pieces = sorted(nonempty, key=lambda piece: len(piece.columns))
        self._orders = [len(piece.columns) for piece in self.active_pieces]
        self._terms = np.array(list(self._list_terms()))

    def _remove_zeros(self) -> bool:
        """Drop the rows with an empty diagonal, then the unknowns that an equation sets to 0.  Return if any were."""
        for piece in self.pieces:
            for column in [k for k in piece.columns if not piece.entries.get((k, k))]:
                self.equations += piece.drop(column)
        zeros: set[Unknown] = set()
        for equation in self.equations:
            unknowns = {unknown for unknown, _ in equation}
            if len(unknowns) == 1:
                zeros |= unknowns
        if UNIT in zeros:
            raise NoProofAtPoint("no V of this form pays for the measure")
        if not zeros:
            return False
        for form in self._all_forms:
            for term in [(unknown, exponents) for unknown, exponents in form if unknown in zeros]:
                del form[term]
        return True

    def _list_terms(self) -> Iterator[tuple[float, ...]]:
        """Yield each term of each piece as (row of the solver's table, unknown, coefficient, *exponents)."""
        first_row = 0
        for piece, order in zip(self.active_pieces, self._orders, strict=True):
            position = {column: j for j, column in enumerate(piece.columns)}
            for (i, j), entry in piece.entries.items():
                row = first_row + triangle_index(position[i], position[j], order)
                for (unknown, exponents), c in entry.items():
                    yield row, self._index_of[unknown], float(c), *exponents
            first_row += triangle_size(order)

    # --- solving at one point ----------------------------------------------------------------------------------------

    def _blocks_at(self, log_point: np.ndarray, basis: np.ndarray) -> Blocks:
        """Evaluate the pieces at a point.  ``basis`` expresses all unknowns by the free ones."""
        rows, unknowns = self._terms[:, :2].T.astype(int)
        values = self._terms[:, 2] * 2 ** (self._terms[:, 3:] @ log_point)
        shape = sum(map(triangle_size, self._orders)), len(self.unknowns)
        return Blocks(self._orders, sparse.csr_array(sparse.coo_array((values, (rows, unknowns)), shape) @ basis))

    def _equations_at(
        self, point: Sequence[fmpq], free: Collection[Unknown], fixed: Mapping[Unknown, float]
    ) -> Iterator[Row]:
        """Yield the equations at a point, and then one for each number of the bound that is not ``free``."""
        for form in self.equations:
            row: Row = defaultdict(fmpq)
            for (unknown, exponents), c in form.items():
                row[unknown] += math.prod(map(pow, point, exponents), start=c)
            yield row
        for unknown, guess in self.system.guesses.items():
            if unknown in self._index_of and unknown not in free:
                default = self.looseness if unknown.role is Role.GIVEN_TERM else LOOSENESS * guess
                yield {unknown: fmpq(1), UNIT: -fmpq(*fixed.get(unknown, default).as_integer_ratio())}

    def solve_at(
        self,
        point: Sequence[fmpq],
        near: Centre | None = None,
        relaxation: float = 0.0,
        costs: Mapping[Unknown, float] | None = None,
        fixed: Mapping[Unknown, float] | None = None,
    ) -> Centre:
        """Return the analytic centre at a point, starting from ``near``.  Raise NoProof if there is no interior.

        The bound's constants with ``costs`` are minimised, with these weights.  The others are ``fixed``, or else well
        above their guesses.
        """
        sizes = dict(zip(self.unknowns, near.sizes, strict=False)) if near else None
        _, free, basis = solve_equations(self.unknowns, self._equations_at(point, costs or (), fixed or {}), sizes)
        cost = None
        if costs:
            cost = np.dot(list(costs.values()), basis[[self._index_of[unknown] for unknown in costs], :-1])
        log_point = np.log2([float(x) for x in point])
        blocks = self._blocks_at(log_point, basis)
        if relaxation:
            blocks = blocks.relax(relaxation)

        start = None
        if near:  # other unknowns may be the free ones now
            start = near.iterate._replace(y=near.values[[self._index_of[unknown] for unknown in free[:-1]]])
        iterate = interior_point(blocks, cost, start, warm_steps=MAX_STEPS if costs else WARM_STEPS)
        if not iterate:
            raise NoProofAtPoint("at some parameters no V of this form has the bound")

        values = basis @ np.append(iterate.y, 1)
        widths = iterate.widths(basis[:, :-1])
        return Centre(iterate, log_point, self._orders, values, np.hypot(values, widths) + np.finfo(float).tiny)

    def value(self, unknown: Unknown, centre: Centre) -> float:
        """Return the value of an unknown at a centre."""
        return float(centre.values[self._index_of[unknown]])

    def move_to(self, point: Sequence[fmpq], near: Centre) -> Centre:
        """Return the centre at a point.  Sizes may change too fast for one stride, so a failure is retried in two."""
        with suppress(NoProofAtPoint):
            return self.solve_at(point, near)
        halfway = (near.log_point + np.log2([float(x) for x in point])) / 2
        return self.solve_at(point, self.solve_at([dyadic(log) for log in halfway], near))

    def walk_to(self, depths: Sequence[int]) -> Centre:
        """Return the centre at these depths, by continuation.  No variable falls by more than 4 in one stride."""
        strides = math.ceil(max(depths) / 2)
        centre = self.solve_at(_point_at(_scale_depths(depths, Fraction(1, strides))))
        for stride in range(2, strides + 1):
            centre = self.move_to(_point_at(_scale_depths(depths, Fraction(stride, strides))), centre)
        return centre

    def require_corners(self, step: fmpq) -> None:
        """Raise NoProof unless this multiple of the limit has a proof near each corner of the parameters' box."""
        for corner in itertools.product((True, False), repeat=self.variable_count - 1):
            with_shorter_step = self.walk_to([2, *(6 if is_small else 1 for is_small in corner)])
            point = [step, *(fmpq(1, 2**6) if is_small else fmpq(15, 16) for is_small in corner)]
            self.move_to(point, with_shorter_step)

    # --- facial reduction --------------------------------------------------------------------------------------------

    def _remove_vanishing_rows(self) -> None:
        """Drop the rows that vanish in every proof, until the pieces have an interior.

        Two solves are compared, the second with a sixteenth of the relaxation.  What falls by more than half between
        them is held up by the relaxation alone.
        """
        point = [fmpq(k, 16) for k in itertools.islice(itertools.cycle(GENERIC_POINT), self.variable_count)]
        for _ in range(MAX_REDUCTIONS):
            loose = None
            try:
                loose = self.solve_at(point, relaxation=RELAXATION)
                tight = self.solve_at(point, loose, relaxation=RELAXATION / 16)
            except NoProofAtPoint:  # what vanishes may be a combination of rows, which the solver cannot tell from 0
                if self._improve_bases([loose or self.solve_at(point, relaxation=WIDE_RELAXATION)]):
                    continue
                raise

            vanishing = self._shrinking_rows(loose, tight)
            if not vanishing and not self._improve_bases([tight]):
                has_interior = tight.least_eigenvalue() > loose.least_eigenvalue() / 2
                if has_interior:
                    return
                # A null vector is left.  More points show its entries, if they are monomials.
                if not self._improve_bases([tight, *self._relaxed_neighbours(point, tight)]):
                    break
            for piece, column in vanishing:
                self.equations += piece.drop(column)
            self._presolve()
        raise NoProof("the rows that must vanish were not all found")

    def _shrinking_rows(self, loose: Centre, tight: Centre) -> list[tuple[MatrixPiece, int]]:
        rows = []
        for piece, old, new in zip(self.active_pieces, loose.diagonals(), tight.diagonals(), strict=True):
            rows += [(piece, column) for column, ratio in zip(piece.columns, new / old, strict=True) if ratio < 1 / 2]
        return rows

    def _relaxed_neighbours(self, point: Sequence[fmpq], near: Centre) -> Iterator[Centre]:
        """Yield the centres at the points where one variable is halved."""
        for variable in range(self.variable_count):
            neighbour = [x / 2 if k == variable else x for k, x in enumerate(point)]
            yield self.solve_at(neighbour, near, relaxation=RELAXATION)

    # --- bases -------------------------------------------------------------------------------------------------------

    def _improve_bases(self, centres: Sequence[Centre]) -> bool:
        """Improve the basis of each piece for these centres, and return whether any has changed."""
        log_points = [centre.log_point for centre in centres]
        has_changed = False
        for k, piece in enumerate(self.active_pieces):
            if len(piece.columns) > 1:
                has_changed |= improve_basis(piece, [centre.inverse_factor(k) for centre in centres], log_points)
        if has_changed:
            self._presolve()
        return has_changed

    def recondition(self, centre: Centre) -> Centre:
        """Improve the bases of the pieces that are ill conditioned at a centre, and return it in the new bases.

        All other centres are then of no use.
        """
        slacks = centre.iterate.slacks()
        lengths = np.sqrt(np.diagonal(slacks, axis1=1, axis2=2))
        least_eigenvalues = np.linalg.eigvalsh(slacks / lengths[:, :, None] / lengths[:, None, :])[:, 0]
        scalings = centre.iterate.scalings.copy()
        layout = list(self._orders), list(self.unknowns)
        has_changed = False
        for k in np.flatnonzero(least_eigenvalues < ILL_CONDITIONED).tolist():
            factor, order = centre.inverse_factor(k), self._orders[k]
            has_changed |= improve_basis(self.active_pieces[k], [factor], [centre.log_point])
            scalings[k, :order, :order] = factor * np.sqrt(centre.iterate.eigenvalues[k, :order, None])
        if has_changed:
            self._presolve()
        if layout != (self._orders, self.unknowns):  # the old centre does not fit the new program
            return self.walk_to([max(1, round(-log)) for log in centre.log_point])
        return centre._replace(iterate=centre.iterate._replace(scalings=scalings))

    def improve_bases_on_axes(self) -> None:
        """Improve the bases where one variable alone is small.  After cuts, other terms may lead there."""
        axes = np.where(np.eye(self.variable_count), DEEP, 1).tolist()
        self._improve_bases([self._walk_towards(depths)[1] for depths in axes])

    # --- the slopes --------------------------------------------------------------------------------------------------

    def _walk_towards(self, depths: Sequence[int]) -> tuple[list[int], Centre]:
        """Return these depths and their centre, or lesser depths if floating point fails.  Cuts multiply the depths."""
        *deeper, last = (_scale_depths(depths, fraction) for fraction in DEPTH_FRACTIONS)
        for tried in deeper:
            with suppress(NoProofAtPoint):
                centre = self.walk_to(tried)
                self.solve_at(_point_at([depth + 1 for depth in tried]), centre)  # the slopes need its neighbours
                return tried, centre
        return last, self.walk_to(last)

    def _slopes(self, depths: Sequence[int], centre: Centre) -> np.ndarray:
        """Return ``log2(size(u)/size(u with one variable halved))``, for each size and each variable."""
        sizes = []
        for variable in range(self.variable_count):
            neighbour = [depth + (k == variable) for k, depth in enumerate(depths)]
            sizes.append(self.solve_at(_point_at(neighbour), centre).all_sizes())
        return np.log2(centre.all_sizes() / np.array(sizes)).T

    def measure_scales(self) -> Scales:
        """Measure the slopes where all variables are small, and then where each is much smaller than the others."""
        count = self.variable_count
        wanted = np.where(np.eye(count), DEEP, SHALLOW).tolist()
        if count > 1:
            between = (DEEP + SHALLOW) // 2
            wanted.insert(0, [between + 1 if count == 2 else between] * count)

        reached = list(map(self._walk_towards, wanted))
        for _ in range(MAX_BASIS_ROUNDS):
            if not self._improve_bases([centre for _, centre in reached]):
                break
            reached = list(map(self._walk_towards, wanted))
        slopes = [self._slopes(depths, centre) for depths, centre in reached]
        return Scales(np.array([depths for depths, _ in reached]), np.array(slopes))
