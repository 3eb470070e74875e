"""Find the weights and multipliers of a Lyapunov proof as formulas in the parameters, by one semidefinite program.

The step size and the parameters are given by variables u in the box (0, 1]^m.  The *unknowns* y are the weights of the
Lyapunov function, the multipliers of the assumptions, and the constants of the bound.  They prove the theorem if some
linear equations hold and some matrices M(u, y(u)), the *pieces*, are semidefinite for all u.  Those are infinitely many
constraints.  Three steps leave finitely many:

1. Each unknown is a guessed monomial (``exponents.py``) times a polynomial of low degree with unknown coefficients c:
   ``y_k = u^e_k sum_a c_ka u^a``.
2. Row and column i of a matrix are divided by the root of the monomial of its diagonal entry.  Terms that would then
   have a pole must cancel, which gives linear equations in c.
3. The matrix is written as ``sum_b B_b(u) M_b(c)``, with the Bernstein polynomials B_b, such as 1 - u and u.  These are
   not negative, so it is enough that each *Bernstein coefficient* M_b(c) is semidefinite.

In the program that is left, u no longer occurs:

    minimise the bound's constants over c,   such that the equations hold, and every M_b(c) is semidefinite.

The equations are solved exactly for some of the c.  The others, the *free* ones, are found in floating point, rounded
to fractions, and tested exactly.

For example, ``[[1, u], [u, y]]`` has y of the size u^2.  With ``y = c u^2`` and the second row and column divided by u,
it is ``[[1, 1], [1, c]]``, so any c >= 1 proves it.  Without the division, its second Bernstein coefficient would be
``[[1, 1/2], [1/2, 0]]``, which is indefinite for every c.

A ``LinearForm`` stores ``sum a y u^e`` as ``{(y, e): a}``.  A ``Row`` stores the equation ``sum a y = 0`` as
``{y: a}``.  The unknown UNIT is the number 1.
"""

import itertools
import math
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from typing import NamedTuple

import numpy as np
from flint import fmpq, fmpq_mat
from scipy import sparse

from verify_rates.theory._closed_forms.field import check_time
from verify_rates.theory._lyapunov.proof.rate_inequality import _semidefinite
from verify_rates.theory._lyapunov.prove_theorem.barrier import (
    Blocks,
    Iterate,
    interior_point,
    triangle_index,
)
from verify_rates.theory._lyapunov.prove_theorem.complexity import mean_powers
from verify_rates.theory._lyapunov.prove_theorem.linear_forms import (
    UNIT,
    Entries,
    LinearForm,
    Role,
    Row,
    Solutions,
    Unknown,
    add_product,
    as_laurent,
    divides,
    from_triangle,
    invert,
    multiply,
    solve_equations,
)
from verify_rates.theory._lyapunov.prove_theorem.parametric_sdp import ParametricSDP
from verify_rates.theory._lyapunov.prove_theorem.pieces import MatrixPiece
from verify_rates.theory._lyapunov.prove_theorem.scalars import (
    Exponents,
    Laurent,
    bernstein_matrix,
    bernstein_weight,
    multi_indices,
    to_fmpq,
)
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._sdp.cones import triangle_size

# Facial reduction compares two solves with M_b + r I in place of M_b.  What shrinks with r is 0 in every solution.
RELAXATION = 1e-8  # r in the first solve
TIGHTENING = 0.03  # the fraction of it that is left in the second
SHRUNK = 0.4  # an entry or an eigenvalue that falls below this fraction of itself has shrunk
MAX_REDUCTIONS = 8
MAX_DENOMINATOR, NULL_VECTOR_TOLERANCE = 32, 2e-4  # a null vector must be this near to such simple fractions

ROUNDING_ERROR = 1e-13  # smaller coefficients count as 0
MAX_CONSTANT = 200  # times the constant's guess; without a bound, the program would have no analytic centre
DIGITS = (4, 7, 11)  # of the free coefficients; the fewest that pass the exact test are kept
MAX_ENTRIES = 10**7  # nonzero numbers in the solver's table


@dataclass
class ScaledPiece:
    """A matrix M(u, y(u)) after its division by monomials.  Its entries are polynomials in u, and linear in c.

    Attributes
    ----------
    column_factors, common_factor : the monomials by which each row and column, and then all entries, were multiplied.
    degrees : those in which its Bernstein coefficients are taken.
    dependent : by the degrees and the index of a Bernstein coefficient, its columns that are combinations of others.
    """

    piece: MatrixPiece
    column_factors: dict[int, Exponents]
    common_factor: Exponents
    entries: Entries
    degrees: Exponents = ()
    dependent: dict[tuple[Exponents, Exponents], list[int]] = field(default_factory=lambda: defaultdict(list))


class _BernsteinBlock(NamedTuple):
    """One Bernstein coefficient M_b of a matrix, and the columns of it that the solver sees."""

    matrix: ScaledPiece
    bernstein_index: Exponents
    columns: list[int]


class _Program(NamedTuple):
    """The semidefinite program in the free coefficients.  Its blocks are the M_b, and then the constants' bounds."""

    solutions: Solutions
    blocks: Blocks
    bernstein_blocks: list[_BernsteinBlock]

    def relax(self, amount: float) -> Blocks:
        """Return the blocks with ``M_b + amount * I`` in place of each M_b."""
        return self.blocks.relax(amount, len(self.bernstein_blocks))


class Ansatz:
    """Polynomials with unknown coefficients for all unknowns of a proof, and the constraints on these coefficients.

    Parameters
    ----------
    sdp : the pieces and the equations, still with the functions y as their unknowns.
    exponents : the monomial of each unknown, and then of each diagonal entry of the pieces.
    degree : that of the polynomials in each variable.
    elevation : the matrices are written in a degree that is so much higher, which makes the Bernstein test sharper.
    extra_monomials : further terms of each polynomial.
    """

    def __init__(
        self,
        sdp: ParametricSDP,
        exponents: Sequence[Exponents],
        degree: int,
        elevation: int,
        extra_monomials: Sequence[Exponents] = (),
    ) -> None:
        self.sdp = sdp
        self.elevation = elevation
        self.leading_monomials = dict(zip(sdp.unknowns, exponents, strict=False))

        powers = [e for e in multi_indices([degree] * sdp.variable_count) if sum(e) <= max(degree, 2)]
        powers += [e for e in extra_monomials if e not in powers]
        self.polynomials = {unknown: self._general_polynomial(unknown, powers) for unknown in sdp.unknowns}

        # A term of the bound without an unknown constant has a factor that could loosen it.  Here that factor is 1.
        given_terms = [unknown for unknown in sdp.unknowns if unknown.role is Role.GIVEN_TERM]
        self.equations: list[Row] = [{unknown: fmpq(1), UNIT: fmpq(-1)} for unknown in given_terms]
        for equation in self._eliminate_largest_terms():
            self._cancel_terms(self._insert_polynomials(equation))

        diagonal = iter(exponents[len(sdp.unknowns) :])
        self.matrices = [self._scale(piece, {k: next(diagonal) for k in piece.columns}) for piece in sdp.active_pieces]
        self.unknowns = list(dict.fromkeys(c for polynomial in self.polynomials.values() for c, _ in polynomial))
        self._index_of = {unknown: k for k, unknown in enumerate(self.unknowns)}

        # The statement has a guess at each constant C of its bound.  The cost is the logarithm of the iteration
        # complexity, linearised there: a factor C^w of the complexity adds w C/guess.
        self.guesses = {
            unknown: guess
            for unknown, guess in sdp.system.guesses.items()
            if unknown.role is Role.CONSTANT and unknown in self._index_of
        }
        weights = mean_powers(sdp.system.chart.statement)
        self.costs = {unknown: weights[str(unknown.key[0])] / guess for unknown, guess in self.guesses.items()}

    def solve(self) -> dict[Unknown, fmpq]:
        """Return exact coefficients that prove the bound with nearly the least constants, or raise NoProof."""
        program, centre = self._find_interior()
        basis = program.solutions.basis
        rows = [weight * basis[self._index_of[unknown], :-1] for unknown, weight in self.costs.items()]
        cost = np.sum(rows, axis=0) if np.any(rows) else None
        best = interior_point(program.blocks, cost, near=centre)
        if best is None:
            raise NoProof("the polynomials leave no room for rounding")
        for digits in DIGITS:
            numbers = program.solutions.complete([to_fmpq(Fraction(f"{x:.{digits}g}")) for x in best.y])
            if all(_is_semidefinite(matrix, numbers) for matrix in self.matrices):
                return numbers
        raise NoProof("the polynomials leave no room for rounding")

    def functions(self, numbers: Mapping[Unknown, fmpq]) -> dict[Unknown, Laurent]:
        """Return y(u) for these values of the coefficients c.

        The pieces have no mu or 1/n, since each y was split into its Bernstein coefficients in these two beforehand
        (``pieces.py``).  Here they are put together again.
        """
        padding = (0,) * len(self.sdp.system.low_degree)
        functions: dict[Unknown, LinearForm] = defaultdict(dict)
        for unknown, polynomial in self.polynomials.items():
            coefficient = {(UNIT, exponents + padding): c for exponents, c in as_laurent(polynomial, numbers).items()}
            add_product(functions[unknown.function], coefficient, self.sdp.polynomial_of(unknown))
        return {unknown: as_laurent(form) for unknown, form in functions.items()}

    # --- the polynomials and the scaled matrices ---------------------------------------------------------------------

    def _general_polynomial(self, unknown: Unknown, powers: Sequence[Exponents]) -> LinearForm:
        """Return ``u^e sum_a c_a u^a`` over these powers a.  A constant of the bound stays one number."""
        if unknown.is_constant:
            return {(unknown, self.sdp.constant_monomial): fmpq(1)}
        leading = self.leading_monomials[unknown]
        return {(unknown._replace(power=power), multiply(leading, power)): fmpq(1) for power in powers}

    def _eliminate_largest_terms(self) -> list[LinearForm]:
        """Solve each equation for its largest term where that is possible, and return the other equations.

        The eliminated unknown thus gets all monomials of the other terms, which its own polynomial might lack.
        """
        waiting = [dict(equation) for equation in self.sdp.equations]
        unsolved: list[LinearForm] = []
        solved = []
        while waiting:
            shortest = min(range(len(waiting)), key=lambda k: len(waiting[k]))
            equation = waiting.pop(shortest)
            largest = self._largest_term(equation)
            if largest is None:
                unsolved.append(equation)
                continue
            pivot, exponents = largest
            lead = equation.pop(largest)
            solution = add_product({}, equation, {invert(exponents): -1 / lead})
            solved.append((pivot, solution))
            for other in (*waiting, *unsolved):
                factor_of_pivot = {e: other.pop((unknown, e)) for unknown, e in list(other) if unknown == pivot}
                add_product(other, solution, factor_of_pivot)
        for pivot, solution in reversed(solved):  # back substitution
            self.polynomials[pivot] = self._insert_polynomials(solution)
        return unsolved

    def _largest_term(self, equation: LinearForm) -> tuple[Unknown, Exponents] | None:
        """Return a term that is the largest in the whole box, and whose unknown is a function that occurs once.

        All variables are at most 1, so the largest monomial has the least exponents: u is larger than ``u^2 v``.
        """
        occurrences = Counter(unknown for unknown, _ in equation)
        sizes = {(unknown, e): multiply(self.leading_monomials[unknown], e) for unknown, e in equation}
        largest = tuple(map(min, zip(*sizes.values(), strict=True)))
        candidates = [
            (unknown, e)
            for (unknown, e), size in sizes.items()
            if size == largest and occurrences[unknown] == 1 and not unknown.is_constant
        ]
        return candidates[-1] if candidates else None

    def _insert_polynomials(self, form: LinearForm) -> LinearForm:
        """Replace each unknown y by its polynomial, so that the form is linear in the coefficients c."""
        total: LinearForm = {}
        for (unknown, exponents), c in form.items():
            add_product(total, self.polynomials[unknown], {exponents: c})
        return total

    def _cancel_terms(self, form: LinearForm, keep_multiples_of: Exponents | None = None) -> None:
        """Remove the terms of a form, and add equations that make those of each monomial cancel.

        Terms that are multiples of the monomial ``keep_multiples_of`` stay in the form.
        """
        by_monomial: dict[Exponents, Row] = defaultdict(dict)
        for unknown, exponents in list(form):
            if keep_multiples_of is None or not divides(keep_multiples_of, exponents):
                by_monomial[exponents][unknown] = form.pop((unknown, exponents))
        self.equations += by_monomial.values()

    def _scale(self, piece: MatrixPiece, diagonal: Mapping[int, Exponents]) -> ScaledPiece:
        """Insert the polynomials into a piece, and divide it so that its diagonal entries are about 1."""
        column_factors = {k: tuple(-(power // 2) for power in exponents) for k, exponents in diagonal.items()}
        # The root of an odd power was rounded down.  If all diagonal entries keep such a factor u, it is divided out.
        are_all_odd = np.all(np.array(list(diagonal.values())) % 2, axis=0)
        common_factor = tuple(-int(is_odd) for is_odd in are_all_odd)
        entries = {}
        for (i, j), entry in piece.entries.items():
            polynomial = self._insert_polynomials(entry)
            # A semidefinite matrix has M_ij^2 <= M_ii M_jj, so all larger terms of M_ij must cancel.
            largest = tuple((power + 1) // 2 for power in multiply(diagonal[i], diagonal[j]))
            self._cancel_terms(polynomial, keep_multiples_of=largest)
            factor = multiply(common_factor, multiply(column_factors[i], column_factors[j]))
            entries[i, j] = add_product({}, polynomial, {factor: fmpq(1)})
        return ScaledPiece(piece, column_factors, common_factor, entries)

    # --- the program in floating point -------------------------------------------------------------------------------

    def _build_program(self) -> _Program:
        """Write each entry of each M_b as a row of the solver's *table*, which has a column for each free coefficient.

        That may reveal further equations, and then it begins again.
        """
        equation_count = -1
        while equation_count < len(self.equations):
            equation_count = len(self.equations)
            solutions = solve_equations(self.unknowns, self.equations)
            basis = sparse.csr_array(solutions.basis)
            bernstein_blocks, tables = [], []
            for matrix in self.matrices:
                check_time()
                blocks, table = self._tabulate_blocks(matrix, basis)
                bernstein_blocks += blocks
                tables.append(table)
                if sum(table.nnz for table in tables) > MAX_ENTRIES:
                    raise NoProof("the polynomials have too many terms")

        one = solutions.basis[self._index_of[UNIT]]
        for unknown, guess in self.guesses.items():
            below_maximum = MAX_CONSTANT * guess * one - solutions.basis[self._index_of[unknown]]
            tables.append(sparse.csr_array(below_maximum[None, :]))
        orders = [len(block.columns) for block in bernstein_blocks] + [1] * len(self.guesses)
        return _Program(solutions, Blocks(orders, sparse.vstack(tables, format="csr")), bernstein_blocks)

    def _tabulate_blocks(
        self, matrix: ScaledPiece, basis: sparse.csr_array
    ) -> tuple[list[_BernsteinBlock], sparse.csr_array]:
        """Return the Bernstein coefficients of a matrix without their zero rows, and their part of the solver's table.

        If a diagonal entry is 0 and its row is not, equations for that row are added.
        """
        active, by_monomial = self._tabulate_monomials(matrix, basis)
        table = self._to_bernstein(matrix, by_monomial)
        is_nonzero = np.abs(table).max(axis=-1, initial=0) > ROUNDING_ERROR
        is_kept = np.zeros_like(is_nonzero)
        positions = list(itertools.combinations_with_replacement(matrix.piece.columns, 2))
        blocks = []
        for index in multi_indices(matrix.degrees):
            nonzero = set(itertools.compress(positions, is_nonzero[index]))
            for column in sorted({k for position in nonzero for k in position if (k, k) not in nonzero}):
                self._require_zero_row(matrix, index, column)
            dependent = matrix.dependent.get((matrix.degrees, index), [])
            if columns := [k for k in matrix.piece.columns if (k, k) in nonzero and k not in dependent]:
                blocks.append(_BernsteinBlock(matrix, index, columns))
                is_kept[index] = [i in columns and j in columns for i, j in positions]

        rows = sparse.csr_array(table[is_kept])  # its columns are the active unknowns, and become all free ones
        return blocks, sparse.csr_array((rows.data, active[rows.indices], rows.indptr), (rows.shape[0], basis.shape[1]))

    def _tabulate_monomials(self, matrix: ScaledPiece, basis: sparse.csr_array) -> tuple[np.ndarray, np.ndarray]:
        """Return the free unknowns that a matrix has, and its array over (*exponents, entries, those unknowns)."""
        order = len(matrix.piece.columns)
        position = {column: j for j, column in enumerate(matrix.piece.columns)}
        terms = []
        for (i, j), entry in matrix.entries.items():
            in_triangle = triangle_index(position[i], position[j], order)
            for (unknown, exponents), c in entry.items():
                terms.append((*exponents, in_triangle, self._index_of[unknown], float(c)))
        table = np.array(terms).reshape(-1, self.sdp.variable_count + 3)
        where, unknowns, values = table[:, :-2].astype(int), table[:, -2].astype(int), table[:, -1]

        degrees = where[:, :-1].max(axis=0, initial=0)
        shape = (*degrees + 1, triangle_size(order))
        rows = np.ravel_multi_index(tuple(where.T), shape)
        in_free_unknowns = sparse.csr_array((values, (rows, unknowns)), (math.prod(shape), basis.shape[0])) @ basis
        in_free_unknowns.data[np.abs(in_free_unknowns.data) < ROUNDING_ERROR] = 0
        in_free_unknowns.eliminate_zeros()

        active = np.unique(in_free_unknowns.indices)
        if math.prod(shape) * len(active) > MAX_ENTRIES:
            raise NoProof("the polynomials have too many terms")
        return active, in_free_unknowns[:, active].toarray().reshape(*shape, len(active))

    def _to_bernstein(self, matrix: ScaledPiece, by_monomial: np.ndarray) -> np.ndarray:
        """Convert that array to Bernstein coefficients, one variable at a time, and set ``matrix.degrees``."""
        true_degrees = np.argwhere(by_monomial.any(axis=(-1, -2))).max(axis=0, initial=0)
        matrix.degrees = tuple(int(degree) + self.elevation if degree else 0 for degree in true_degrees)
        table = by_monomial[tuple(slice(degree + 1) for degree in true_degrees)]
        for axis, degree in enumerate(matrix.degrees):
            change = np.array(bernstein_matrix(degree), float)[:, : true_degrees[axis] + 1]
            table = np.moveaxis(np.tensordot(change, table, (1, axis)), 0, axis)
        return table

    # --- facial reduction --------------------------------------------------------------------------------------------

    def _find_interior(self) -> tuple[_Program, Iterate]:
        """Turn what vanishes in every solution into equations, and return the program and its analytic centre.

        That is the point with the largest product of the determinants of all M_b.  Rounding needs such an interior
        point, since only the equations hold exactly afterwards.  A *slack* is the value of an M_b at a solution.
        """
        for _ in range(MAX_REDUCTIONS):
            program = self._build_program()
            loose = interior_point(program.relax(RELAXATION))
            tight = loose and interior_point(program.relax(TIGHTENING * RELAXATION), near=loose)
            if not (loose and tight):
                break
            slacks = []
            for block, old, new in zip(program.bernstein_blocks, loose.slacks(), tight.slacks(), strict=False):
                order = len(block.columns)
                slacks.append((block, old[:order, :order], new[:order, :order]))

            equation_count = len(self.equations)
            for (matrix, index, columns), old, new in slacks:
                for column in np.array(columns)[np.diag(new) < SHRUNK * np.diag(old)]:
                    self._require_zero_row(matrix, index, column)
            if len(self.equations) > equation_count:
                continue

            # No single row vanishes, but a combination of rows may.
            for (matrix, index, columns), old, new in slacks:
                for pivot, vector in _find_null_vectors(old, new).items():
                    matrix.dependent[matrix.degrees, index].append(columns[pivot])
                    self._require_null_vector(matrix, index, {k: c for k, c in zip(columns, vector, strict=True) if c})
            if len(self.equations) == equation_count:
                return program, tight
        raise NoProof("all values that were tried have proofs, but no single proof was found for all of them")

    def _require_zero_row(self, matrix: ScaledPiece, index: Exponents, column: int) -> None:
        """Add the equations that make one row of a Bernstein coefficient 0."""
        for position, entry in matrix.entries.items():
            if column not in position:
                continue
            row: Row = defaultdict(fmpq)
            for (unknown, exponents), c in entry.items():
                if divides(exponents, index):  # otherwise its weight is 0
                    row[unknown] += c * bernstein_weight(exponents, matrix.degrees, index)
            self.equations.append(row)

    def _require_null_vector(self, matrix: ScaledPiece, index: Exponents, vector: Mapping[int, fmpq]) -> None:
        """Add the equations ``M_b vector = 0`` for a Bernstein coefficient M_b."""
        rows: dict[int, Row] = defaultdict(lambda: defaultdict(fmpq))
        for position, entry in matrix.entries.items():
            for (i, j), ((unknown, exponents), c) in itertools.product({position, position[::-1]}, entry.items()):
                if j in vector and divides(exponents, index):
                    rows[i][unknown] += vector[j] * c * bernstein_weight(exponents, matrix.degrees, index)
        self.equations += rows.values()


def _simple_fraction(x: float) -> Fraction:
    return Fraction(x).limit_denominator(MAX_DENOMINATOR)


def _find_null_vectors(loose: np.ndarray, tight: np.ndarray) -> dict[int, list[fmpq]]:
    """Return exact vectors v that seem to have ``M_b v = 0`` in every solution, by the columns of their pivots.

    ``loose`` and ``tight`` are the values of ``M_b + r I`` for a larger and a smaller r.  The eigenvectors whose
    eigenvalues shrink with r are brought to reduced row echelon form.  They only count if all are then simple
    fractions.  A bound that leaves no room has such vectors.
    """
    eigenvalues, eigenvectors = np.linalg.eigh(tight)
    if eigenvalues[0] >= RELAXATION:
        return {}
    rows = eigenvectors[:, (eigenvalues < RELAXATION) & (eigenvalues < SHRUNK * np.linalg.eigvalsh(loose))].T
    pivots = []
    for k in range(len(rows)):
        pivot = int(np.abs(rows[k]).argmax())
        pivots.append(pivot)
        row = rows[k] / rows[k, pivot]
        rows -= np.outer(rows[:, pivot], row)
        rows[k] = row

    rounded = [list(map(_simple_fraction, row)) for row in rows]
    if not np.allclose(np.array(rounded, float).reshape(rows.shape), rows, rtol=0, atol=NULL_VECTOR_TOLERANCE):
        return {}
    return {pivot: list(map(to_fmpq, row)) for pivot, row in zip(pivots, rounded, strict=True)}


def _is_semidefinite(matrix: ScaledPiece, numbers: Mapping[Unknown, fmpq]) -> bool:
    """Return whether all Bernstein coefficients of a matrix are semidefinite, in exact arithmetic."""
    entries = {position: as_laurent(entry, numbers) for position, entry in matrix.entries.items()}
    monomials = list({exponents for polynomial in entries.values() for exponents in polynomial})
    if not all(divides(exponents, matrix.degrees) for exponents in monomials):  # floating point took a term for 0
        return False
    table = [polynomial.get(exponents, 0) for exponents in monomials for polynomial in entries.values()]
    by_monomial = fmpq_mat(len(monomials), len(entries), table)
    for index in multi_indices(matrix.degrees):
        weights = fmpq_mat(1, len(monomials), [bernstein_weight(e, matrix.degrees, index) for e in monomials])
        upper = dict(zip(entries, (weights * by_monomial).entries(), strict=True))
        if not _semidefinite(from_triangle(upper, matrix.piece.columns)):
            return False
    return True
