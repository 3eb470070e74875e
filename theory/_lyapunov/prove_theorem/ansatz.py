"""Polynomials y(u) that make all matrices M(u, y(u)) semidefinite on the box.

Each unknown is its monomial times a polynomial of low degree, ``y_k = u^e_k sum_a c_ka u^a``.  Row and column i of a
matrix are divided by the root of the monomial of its diagonal entry.  What would then have a pole must cancel.  The
rest is written as ``sum_b B_b(u) M_b(c)``, with the Bernstein polynomials B_b, which are not negative.  The program is

    minimise the bound's constants over c,   such that the poles cancel, and every M_b(c) is semidefinite.

It is solved in doubles.  Then c is rounded to fractions, and tested in those.

For example, ``[[1, u], [u, y]]`` has y of the size u^2.  With ``y = c u^2`` and the second row and column divided by u,
it is ``[[1, 1], [1, c]]``, so any c >= 1 proves it.  Without the division, its second Bernstein coefficient would be
``[[1, 1/2], [1/2, 0]]``, which is indefinite for every c.

The monomials come from the slopes that ``family.py`` has measured; ``settled`` and the three functions after it are
four ways to round them.  ``Ansatz`` writes the polynomials and divides the matrices.  Its ``solve`` first turns the
rows that vanish in every solution into equations (``_interior``), then minimises, and then rounds and tests
(``_is_semidefinite``).  ``functions`` returns y(u).
"""

from __future__ import annotations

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

from verify_rates.theory._formulas.field import check_time
from verify_rates.theory._lyapunov.proof.rate_inequality import _semidefinite
from verify_rates.theory._lyapunov.prove_theorem.barrier import (
    Blocks,
    Iterate,
    interior_point,
    place_in_triangle,
    triangle_size,
)
from verify_rates.theory._lyapunov.prove_theorem.complexity import worth
from verify_rates.theory._lyapunov.prove_theorem.family import Family, Scales
from verify_rates.theory._lyapunov.prove_theorem.linear import (
    UNIT,
    Entries,
    Linear,
    Role,
    Row,
    Solutions,
    Unknown,
    add_product,
    as_laurent,
    divides,
    from_triangle,
    inverse,
    plus,
    solutions,
)
from verify_rates.theory._lyapunov.prove_theorem.pieces import MatrixPiece
from verify_rates.theory._lyapunov.prove_theorem.scalars import (
    Exponents,
    Laurent,
    bernstein_share,
    bernstein_shares,
    indices,
    rational,
)
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof

SLOPE_TOLERANCE = 0.35  # a slope so far above a whole number still counts as that number
MAX_EXPONENT = 20
RELAXED = 1e-8  # added to every diagonal while rows that must vanish are sought
TIGHTENED = 0.03  # the share of it that is left in the second solve
SHRUNK = 0.4  # a diagonal entry that falls below this share of itself then must vanish
MAX_REDUCTIONS = 8
MAX_DENOMINATOR, KERNEL_TOLERANCE = 32, 2e-4  # of a vector in a kernel
ROUNDING = 1e-13  # smaller coefficients are 0
MAX_CONSTANT = 200  # times its guess
DIGITS = (4, 7, 11)  # of the free numbers; the fewest that pass are kept
MAX_ENTRIES = 10**7  # of the program in doubles, without its zeros


def settled(scales: Scales) -> list[Exponents]:
    """One monomial for each size.  A sum of monomials gets their common divisor, and a minimum their multiple."""
    orders = []
    for slopes in np.swapaxes(scales.slopes, 0, 1):
        own = _whole(slopes)
        smallness = own @ scales.depths.T  # of each point's monomial, at each point
        is_sum = (np.diag(smallness) - smallness.mean(axis=0)).sum() < 0
        orders.append(tuple(map(int, own.min(axis=0) if is_sum else own.max(axis=0))))
    return orders


def at_the_faces(scales: Scales) -> list[Exponents]:
    """Each exponent is taken where its variable is smallest.  Near a diagonal, even a bounded quotient has slopes."""
    count = scales.depths.shape[1]
    slopes = np.diagonal(scales.slopes[-count:], axis1=0, axis2=2)
    return [tuple(map(int, row)) for row in _whole(slopes)]


def at_the_corner(scales: Scales) -> list[Exponents]:
    """Where all variables are small.  A further term of a sum may be room that no proof needs."""
    return [tuple(map(int, row)) for row in _whole(scales.slopes[0])]


def for_short_steps(scales: Scales) -> list[Exponents]:
    """Where the step size is the smallest variable.  Every size is then one monomial, as in a paper's proof."""
    count = scales.depths.shape[1]
    return [tuple(map(int, row)) for row in _whole(scales.slopes[-count])]


def _whole(slopes: np.ndarray) -> np.ndarray:
    return np.clip(np.ceil(slopes - SLOPE_TOLERANCE), -MAX_EXPONENT, MAX_EXPONENT)


def _root(order: Exponents) -> Exponents:
    """Of a monomial, rounded down."""
    return tuple(power // 2 for power in order)


@dataclass
class Scaled:
    """A piece whose rows and columns are multiplied by monomials, and then all entries by a common one."""

    piece: MatrixPiece
    of_columns: dict[int, Exponents]
    common: Exponents
    entries: Entries
    degrees: Exponents = ()
    # By the degrees and the place of a coefficient: its columns that are combinations of the others.
    dependent: dict[tuple[Exponents, Exponents], list[int]] = field(default_factory=lambda: defaultdict(list))


class _Coefficient(NamedTuple):
    """A Bernstein coefficient, and its columns that are not zero."""

    matrix: Scaled
    place: Exponents
    columns: list[int]


class _Program(NamedTuple):
    solutions: Solutions
    blocks: Blocks
    coefficients: list[_Coefficient]  # of the first blocks; limits of the constants may follow them

    def relaxed(self, amount: float) -> Blocks:
        return self.blocks.relaxed(amount, len(self.coefficients))


class Ansatz:
    """The polynomials have this degree, and their matrices are written in a degree that is ``elevation`` higher.

    They also have the ``further`` monomials.
    """

    def __init__(
        self,
        family: Family,
        orders: Sequence[Exponents],
        degree: int,
        elevation: int,
        further: Sequence[Exponents] = (),
    ) -> None:
        self.family = family
        self.elevation = elevation
        self.orders = dict(zip(family.unknowns, orders, strict=False))
        extras = [e for e in indices([degree] * family.count) if sum(e) <= max(degree, 2)]
        extras += [e for e in further if e not in extras]
        self.polynomials: dict[Unknown, Linear] = {}
        for unknown, order in self.orders.items():
            terms = [(unknown._replace(power=e), plus(order, e)) for e in extras]
            self.polynomials[unknown] = dict.fromkeys([(unknown, family.zero)] if unknown.is_number else terms, fmpq(1))
        self.equations: list[Row] = [{u: fmpq(1), UNIT: fmpq(-1)} for u in self.orders if u.role is Role.SHARE]
        for equation in self._without_largest_terms():
            self._vanish(self._written(equation))
        diagonal = iter(orders[len(family.unknowns) :])
        self.matrices = []
        for piece in family.live:
            of_diagonal = {k: next(diagonal) for k in piece.alive}
            self.matrices.append(self._scaled(piece, of_diagonal))
        self.unknowns = list(dict.fromkeys(term for linear in self.polynomials.values() for term, _ in linear))
        self._numbers = {unknown: k for k, unknown in enumerate(self.unknowns)}
        self.guesses = {u: guess for u, guess in family.system.guesses.items() if u.role is Role.CONSTANT}
        self.guesses = {u: guess for u, guess in self.guesses.items() if u in self._numbers}
        powers = worth(family.system.chart.statement)
        self.prices = {u: powers[str(u.key[0])] / guess for u, guess in self.guesses.items()}

    def _without_largest_terms(self) -> list[Linear]:
        """Solve equations for their largest term, which thus gets the monomials of the others.  Returns the rest."""
        waiting = [dict(equation) for equation in self.family.equations]
        left: list[Linear] = []
        solved = []
        while waiting:
            equation = waiting.pop(min(range(len(waiting)), key=lambda k: len(waiting[k])))
            counts = Counter(unknown for unknown, _ in equation)
            sizes = {(unknown, e): plus(self.orders[unknown], e) for unknown, e in equation}
            largest = tuple(map(min, zip(*sizes.values(), strict=True)))
            pivots = [(u, e) for (u, e), size in sizes.items() if size == largest and counts[u] == 1]
            pivots = [(unknown, e) for unknown, e in pivots if not unknown.is_number]
            if not pivots:
                left.append(equation)
                continue
            pivot, exponents = pivots[-1]
            lead = equation.pop((pivot, exponents))
            solution = add_product({}, equation, {inverse(exponents): -1 / lead})
            solved.append((pivot, solution))
            for other in (*waiting, *left):
                add_product(other, solution, {e: other.pop((u, e)) for u, e in list(other) if u == pivot})
        for pivot, solution in reversed(solved):
            self.polynomials[pivot] = self._written(solution)
        return left

    def _written(self, linear: Linear) -> Linear:
        total: Linear = {}
        for (unknown, exponents), c in linear.items():
            add_product(total, self.polynomials[unknown], {exponents: c})
        return total

    def _vanish(self, linear: Linear, least: Exponents | None = None) -> None:
        """Take out the terms that this monomial does not divide, or all.  They must cancel."""
        rows: dict[Exponents, Row] = defaultdict(dict)
        for unknown, exponents in [key for key in linear if least is None or not divides(least, key[1])]:
            rows[exponents][unknown] = linear.pop((unknown, exponents))
        self.equations += rows.values()

    def _scaled(self, piece: MatrixPiece, orders: Mapping[int, Exponents]) -> Scaled:
        of_columns = {k: inverse(_root(order)) for k, order in orders.items()}
        are_all_odd = np.all(np.array(list(orders.values())) % 2, axis=0)
        common = tuple(-int(is_odd) for is_odd in are_all_odd)
        entries = {}
        for (i, j), entry in piece.entries.items():
            written = self._written(entry)
            self._vanish(written, tuple((power + 1) // 2 for power in plus(orders[i], orders[j])))
            entries[i, j] = add_product({}, written, {plus(common, plus(of_columns[i], of_columns[j])): fmpq(1)})
        return Scaled(piece, of_columns, common, entries)

    # --- in doubles --------------------------------------------------------------------------------------------------

    def _in_powers(self, matrix: Scaled, basis: sparse.csr_array) -> tuple[np.ndarray, np.ndarray]:
        """The free unknowns that a matrix has, and its table: (*exponents, entries of the triangle, those unknowns)."""
        order = len(matrix.piece.alive)
        column = {k: j for j, k in enumerate(matrix.piece.alive)}
        terms = []
        for (i, j), entry in matrix.entries.items():
            place = place_in_triangle(column[i], column[j], order)
            terms += [
                (*exponents, place, self._numbers[unknown], float(c)) for (unknown, exponents), c in entry.items()
            ]
        table = np.array(terms).reshape(-1, self.family.count + 3)
        places, unknowns = table[:, :-2].astype(int), table[:, -2].astype(int)
        shape = (*places[:, :-1].max(axis=0, initial=0) + 1, triangle_size(order))
        rows = np.ravel_multi_index(tuple(places.T), shape)
        powers = sparse.csr_array((table[:, -1], (rows, unknowns)), (math.prod(shape), basis.shape[0])) @ basis
        powers.data[np.abs(powers.data) < ROUNDING] = 0
        powers.eliminate_zeros()
        active = np.unique(powers.indices)
        if math.prod(shape) * len(active) > MAX_ENTRIES:
            raise NoProof("the polynomials have too many terms")
        return active, powers[:, active].toarray().reshape(*shape, len(active))

    def _bernstein(self, matrix: Scaled, powers: np.ndarray) -> np.ndarray:
        """The same table in Bernstein coefficients.  It sets the degrees of the matrix."""
        used = np.argwhere(powers.any(axis=(-1, -2))).max(axis=0, initial=0)
        matrix.degrees = tuple(int(degree + self.elevation * (degree > 0)) for degree in used)
        coefficients = powers[tuple(slice(degree + 1) for degree in used)]
        for axis, degree in enumerate(matrix.degrees):
            change = np.array(bernstein_shares(degree), float)[:, : used[axis] + 1]
            coefficients = np.moveaxis(np.tensordot(change, coefficients, (1, axis)), 0, axis)
        return coefficients

    def _row_vanishes(self, matrix: Scaled, place: Exponents, column: int) -> None:
        for entry in (entry for where, entry in matrix.entries.items() if column in where):
            row: Row = defaultdict(fmpq)
            for (unknown, exponents), c in entry.items():
                if divides(exponents, place):
                    row[unknown] += c * bernstein_share(exponents, matrix.degrees, place)
            self.equations.append(row)

    def _vector_vanishes(self, matrix: Scaled, place: Exponents, vector: Mapping[int, fmpq]) -> None:
        """The coefficient maps this vector to 0."""
        rows: dict[int, Row] = defaultdict(lambda: defaultdict(fmpq))
        for where, entry in matrix.entries.items():
            for (i, j), ((unknown, exponents), c) in itertools.product({where, where[::-1]}, entry.items()):
                if j in vector and divides(exponents, place):
                    rows[i][unknown] += vector[j] * c * bernstein_share(exponents, matrix.degrees, place)
        self.equations += rows.values()

    def _coefficients(self, matrix: Scaled, basis: sparse.csr_array) -> tuple[list[_Coefficient], sparse.csr_array]:
        """Its blocks without their rows of zeros.  Where only the diagonal is 0, the row gets equations."""
        active, powers = self._in_powers(matrix, basis)
        coefficients = self._bernstein(matrix, powers)
        is_present = np.abs(coefficients).max(axis=-1, initial=0) > ROUNDING
        is_kept = np.zeros_like(is_present)
        alive = matrix.piece.alive
        entries = list(itertools.combinations_with_replacement(alive, 2))
        labels = []
        for place in indices(matrix.degrees):
            present = set(itertools.compress(entries, is_present[place]))
            for column in sorted({k for entry in present for k in entry if (k, k) not in present}):
                self._row_vanishes(matrix, place, column)
            dependent = matrix.dependent.get((matrix.degrees, place), [])
            if kept := [k for k in alive if (k, k) in present and k not in dependent]:
                labels.append(_Coefficient(matrix, place, kept))
                is_kept[place] = [i in kept and j in kept for i, j in entries]
        own = sparse.csr_array(coefficients[is_kept])
        return labels, sparse.csr_array((own.data, active[own.indices], own.indptr), (own.shape[0], basis.shape[1]))

    def _program(self) -> _Program:
        known = -1
        while known < len(self.equations):
            known = len(self.equations)
            solved = solutions(self.unknowns, self.equations)
            basis = sparse.csr_array(solved.basis)
            labels, tables = [], []
            for matrix in self.matrices:
                check_time()
                own_labels, table = self._coefficients(matrix, basis)
                labels += own_labels
                tables.append(table)
                if sum(table.nnz for table in tables) > MAX_ENTRIES:
                    raise NoProof("the polynomials have too many terms")
        for unknown, guess in self.guesses.items():
            limit = MAX_CONSTANT * guess * solved.basis[self._numbers[UNIT]] - solved.basis[self._numbers[unknown]]
            tables.append(sparse.csr_array(limit[None, :]))
        orders = [len(label.columns) for label in labels] + [1] * len(self.guesses)
        return _Program(solved, Blocks(orders, sparse.vstack(tables, format="csr")), labels)

    def _interior(self) -> tuple[_Program, Iterate]:
        """Rows that vanish in every proof become equations."""
        for _ in range(MAX_REDUCTIONS):
            program = self._program()
            first = interior_point(program.relaxed(RELAXED))
            second = first and interior_point(program.relaxed(TIGHTENED * RELAXED), near=first)
            if not (first and second):
                break
            known = len(self.equations)
            compared = []
            for label, old, new in zip(program.coefficients, first.slacks(), second.slacks(), strict=False):
                order = len(label.columns)
                compared.append((label, old[:order, :order], new[:order, :order]))
            for (matrix, place, columns), old, new in compared:
                for column in np.array(columns)[np.diag(new) < SHRUNK * np.diag(old)]:
                    self._row_vanishes(matrix, place, column)
            for (matrix, place, columns), old, new in compared if len(self.equations) == known else ():
                for pivot, vector in _kernel(old, new).items():
                    matrix.dependent[matrix.degrees, place].append(columns[pivot])
                    self._vector_vanishes(matrix, place, {k: c for k, c in zip(columns, vector, strict=True) if c})
            if len(self.equations) == known:
                return program, second
        raise NoProof("all values that were tried have proofs, but no single proof was found for all of them")

    def solve(self) -> dict[Unknown, fmpq]:
        """The exact coefficients, with nearly the least constants."""
        program, centre = self._interior()
        basis = program.solutions.basis
        rows = [price * basis[self._numbers[unknown], :-1] for unknown, price in self.prices.items()]
        cost = np.sum(rows, axis=0) if np.any(rows) else None
        best = interior_point(program.blocks, cost, near=centre)
        if best is None:
            raise NoProof("the polynomials leave no room for rounding")
        for digits in DIGITS:
            numbers = program.solutions.completed([rational(Fraction(f"{x:.{digits}g}")) for x in best.y])
            if all(_is_semidefinite(matrix, numbers) for matrix in self.matrices):
                return numbers
        raise NoProof("the polynomials leave no room for rounding")

    def functions(self, numbers: Mapping[Unknown, fmpq]) -> dict[Unknown, Laurent]:
        """The unknowns of the system, in all variables."""
        padding = (0,) * len(self.family.system.plain)
        functions: dict[Unknown, Linear] = defaultdict(dict)
        for unknown, linear in self.polynomials.items():
            own = {(UNIT, exponents + padding): c for exponents, c in as_laurent(linear, numbers).items()}
            add_product(functions[unknown.whole], own, self.family.basis_of(unknown))
        return {unknown: as_laurent(linear) for unknown, linear in functions.items()}


def _simple_fraction(x: float) -> Fraction:
    return Fraction(x).limit_denominator(MAX_DENOMINATOR)


def _kernel(old: np.ndarray, new: np.ndarray) -> dict[int, list[fmpq]]:
    """Simple vectors along which a slack shrinks with the relaxation, by their pivots.  A tight bound leaves them."""
    values, vectors = np.linalg.eigh(new)
    if values[0] >= RELAXED:
        return {}
    rows = vectors[:, (values < RELAXED) & (values < SHRUNK * np.linalg.eigvalsh(old))].T
    pivots = []
    for k in range(len(rows)):
        pivot = int(np.abs(rows[k]).argmax())
        pivots.append(pivot)
        row = rows[k] / rows[k, pivot]
        rows -= np.outer(rows[:, pivot], row)
        rows[k] = row
    simple = [list(map(_simple_fraction, row)) for row in rows]
    is_simple = np.allclose(np.array(simple, float).reshape(rows.shape), rows, rtol=0, atol=KERNEL_TOLERANCE)
    return {pivot: list(map(rational, row)) for pivot, row in zip(pivots, simple, strict=True) if is_simple}


def _is_semidefinite(matrix: Scaled, numbers: Mapping[Unknown, fmpq]) -> bool:
    """Whether all its Bernstein coefficients are, in fractions."""
    polynomials = {place: as_laurent(entry, numbers) for place, entry in matrix.entries.items()}
    monomials = list({exponents for one in polynomials.values() for exponents in one})
    if not all(divides(exponents, matrix.degrees) for exponents in monomials):
        return False
    table = [one.get(exponents, 0) for exponents in monomials for one in polynomials.values()]
    powers = fmpq_mat(len(monomials), len(polynomials), table)
    for place in indices(matrix.degrees):
        shares = fmpq_mat(1, len(monomials), [bernstein_share(one, matrix.degrees, place) for one in monomials])
        upper = dict(zip(polynomials, (shares * powers).entries(), strict=True))
        if not _semidefinite(from_triangle(upper, matrix.piece.alive)):
            return False
    return True
