"""Numbers that make matrices of polynomials in one variable semidefinite on (0, 1].

The entries of a matrix M(u) are linear in unknown numbers c.  It is ``sum_k B_k(u) M_k(c)`` with the Bernstein
polynomials B_k, which are not negative.  So the program is

    minimise a cost over c,   such that the equations hold, and every M_k(c) is semidefinite.

A solver needs room, and near 0 there is none: the entries vanish at different speeds.  So each column is first divided
by the power that its diagonal has.  What would then have a pole must cancel, and so must a leading coefficient that
cannot be positive.

For example, the diagonal of ``[[1, a + u], [a + u, c u^2]]`` allows no constant beside it, so a = 0.  With the second
row and column divided by u, it is ``[[1, 1], [1, c]]``, and the least c is 1.

``PolynomialProgram`` adds such equations until no more are forced (``_reduced``), and changes the basis where the
leading coefficients are singular (``straighten``).  The *order* of an entry is its lowest power of u.  ``least`` then
solves the program in doubles, and tests the result in fractions (``is_semidefinite``).
"""

import itertools
import math
import random
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from fractions import Fraction

import numpy as np
from flint import fmpq, fmpq_poly

from verify_rates.theory._lyapunov.proof.rate_inequality import _semidefinite
from verify_rates.theory._lyapunov.prove_theorem.linear_forms import (
    UNIT,
    LinearForm,
    Row,
    Solutions,
    Unknown,
    from_triangle,
    solve_equations,
)
from verify_rates.theory._lyapunov.prove_theorem.matrices import Combination, Matrix
from verify_rates.theory._lyapunov.prove_theorem.pieces import Substitution
from verify_rates.theory._lyapunov.prove_theorem.scalars import (
    Laurent,
    bernstein_matrix,
    to_fmpq,
    to_fraction,
    to_laurent,
)
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._sdp.cones import triangle
from verify_rates.theory._sdp.interior_choice import forced_to_zero
from verify_rates.theory._sdp.precise.high_precision import Program
from verify_rates.theory._sdp.precise.in_doubles import in_doubles
from verify_rates.theory._symbolic.vectors.algebra import echelon

ACCURACY = 1e-3  # relative, of the cost
ELEVATION = 2  # of a degree above 1; the checker tries it too
MAX_PASSES = 60
SAMPLES = 2  # of the numbers; what vanishes at them vanishes for all, or the check at the end fails
SAMPLE_BITS = 40
Entry = dict[Unknown, fmpq_poly]  # what multiplies each number
Numbers = Mapping[Unknown, fmpq]
Place = tuple[int, int]


def as_polynomial(terms: Laurent, shift: int = 0) -> fmpq_poly:
    """The terms of one variable, times this power of it."""
    return fmpq_poly([terms.get((k - shift,), 0) for k in range(max(terms, default=(0,))[0] + shift + 1)])


def _value(entry: Entry, numbers: Numbers) -> fmpq_poly:
    return sum((polynomial * numbers[unknown] for unknown, polynomial in entry.items()), fmpq_poly())


def _order(polynomial: fmpq_poly) -> int:
    return next(k for k, c in enumerate(polynomial.coeffs()) if c)


def _coefficient(entry: Entry, power: int) -> Row:
    return {unknown: polynomial[power] for unknown, polynomial in entry.items() if polynomial[power]}


def _added(entry: Entry, other: Entry, factor: fmpq_poly) -> Entry:
    total = dict(entry)
    for unknown, polynomial in other.items():
        total[unknown] = total.get(unknown, 0) + factor * polynomial
    return total


def _place(i: int, j: int) -> Place:
    return min(i, j), max(i, j)


@dataclass
class PolynomialMatrix:
    """A matrix of a reading, with the polynomials in place of its unknown functions.

    Attributes
    ----------
    orders : of the diagonal entries that do not vanish.
    values : the entries at each sample of the numbers.
    """

    source: Matrix
    entries: dict[Place, Entry]
    exchanges: list[Substitution] = field(default_factory=list)
    orders: dict[int, int] = field(default_factory=dict)
    values: list[dict[Place, fmpq_poly]] = field(default_factory=list)

    def _at(self, numbers: Numbers) -> dict[Place, fmpq_poly]:
        return {place: _value(entry, numbers) for place, entry in self.entries.items()}

    def look_at(self, samples: Sequence[Numbers]) -> None:
        """Find the orders."""
        self.values = list(map(self._at, samples))
        self.orders = {i: _order(value) for (i, j), value in sorted(self.values[0].items()) if i == j and value}

    def too_large(self) -> Iterator[Row]:
        """The terms that the diagonal does not allow."""
        for (i, j), value in self.values[0].items():
            least = (self.orders.get(i, math.inf) + self.orders.get(j, math.inf)) / 2
            yield from (_coefficient(self.entries[i, j], k) for k, c in enumerate(value.coeffs()) if c and k < least)

    def leading(self) -> list[Row]:
        """The first coefficient of each diagonal entry."""
        return [_coefficient(self.entries[i, i], order) for i, order in self.orders.items()]

    def straighten(self) -> bool:
        """Where the leading coefficients have a kernel, its vectors become columns.  Returns whether they had."""
        has_changed = False
        for parity in range(2):
            columns = sorted((i for i in self.orders if self.orders[i] % 2 == parity), key=self.orders.__getitem__)
            reduced = echelon(self._leading_row(values, i, columns) for values in self.values for i in columns)
            for k in set(range(len(columns))) - reduced.keys():
                has_changed = True
                for pivot in (pivot for pivot, row in reduced.items() if k in row):
                    power = (self.orders[columns[k]] - self.orders[columns[pivot]]) // 2
                    self._add_column(columns[k], columns[pivot], -to_fmpq(reduced[pivot][k]), power)
        return has_changed

    def _leading_row(self, values: Mapping[Place, fmpq_poly], i: int, columns: Sequence[int]) -> dict[int, Fraction]:
        present = ((k, j) for k, j in enumerate(columns) if _place(i, j) in values)
        return {k: to_fraction(values[_place(i, j)][(self.orders[i] + self.orders[j]) // 2]) for k, j in present}

    def _add_column(self, i: int, j: int, c: fmpq, power: int) -> None:
        """Add ``c u^power`` times column j to column i, and the same for the rows."""
        factor = fmpq_poly([c]).left_shift(power)
        old = defaultdict(dict, self.entries)
        for k in {k for place in self.entries for k in place}:
            self.entries[_place(i, k)] = _added(old[_place(i, k)], old[_place(j, k)], factor)
        self.entries[i, i] = _added(self.entries[i, i], self.entries[_place(i, j)], factor)
        self.exchanges.append(Substitution(j, {j: {(0,): fmpq(1)}, i: {(power,): c}}))

    @property
    def moves(self) -> list[Substitution]:
        """The changes of basis, and then the division of each column by its power."""
        scalings = (Substitution(i, {i: {(-(order // 2),): fmpq(1)}}) for i, order in self.orders.items())
        return [*self.exchanges, *scalings]

    def _scaled(self) -> Iterator[tuple[Place, int]]:
        """The upper triangle, with the power by which each entry is divided."""
        columns = list(self.orders)
        common = min(order % 2 for order in self.orders.values())
        for row, column in zip(*triangle(len(columns)), strict=True):
            i, j = columns[row], columns[column]
            yield (i, j), self.orders[i] // 2 + self.orders[j] // 2 + common

    @property
    def degree(self) -> int:
        """Of the Bernstein coefficients."""
        values = self.values[0]
        natural = max(values[place].degree() - power for place, power in self._scaled() if place in values)
        return int(natural + ELEVATION * (natural > 1))

    def rows(self, solved: Solutions, numbers: Mapping[Unknown, int]) -> np.ndarray:
        """(Bernstein coefficients, upper triangle, free numbers)."""
        shares = np.array(bernstein_matrix(self.degree), float)
        scaled = list(self._scaled())
        powers = np.zeros((len(shares), len(scaled), len(solved.free)))
        for k, (place, least) in enumerate(scaled):
            value = self.values[0].get(place, fmpq_poly())
            present = [j for j in range(len(shares)) if value[least + j]]
            if present:
                entry = self.entries[place]
                table = [[float(polynomial[least + j]) for polynomial in entry.values()] for j in present]
                powers[present, k] = np.array(table) @ solved.basis[[numbers[unknown] for unknown in entry]]
        return np.tensordot(shares, powers, 1)

    def is_semidefinite(self, numbers: Numbers) -> bool:
        """Whether it is so at these numbers, by its Bernstein coefficients in fractions."""
        values = self._at(numbers)
        scaled = {}
        for place, least in self._scaled() if self.orders else ():
            scaled[place], rest = divmod(values.pop(place, fmpq_poly()), fmpq_poly([1]).left_shift(least))
            if rest or scaled[place].degree() > self.degree:
                return False
        for shares in bernstein_matrix(self.degree) if scaled else ():
            upper = {at: sum(map(fmpq.__mul__, one.coeffs(), shares), fmpq(0)) for at, one in scaled.items()}
            if not _semidefinite(from_triangle({_place(*at): c for at, c in upper.items()}, list(self.orders))):
                return False
        return not any(values.values())


class PolynomialProgram:
    """Matrices and equations whose unknown functions are these combinations of polynomials."""

    def __init__(
        self, matrices: Sequence[Matrix], equations: Sequence[LinearForm], polynomials: Mapping[Unknown, Combination]
    ) -> None:
        self.polynomials: dict[Unknown, Entry] = {}
        for function, terms in polynomials.items():
            self.polynomials[function] = {
                unknown: as_polynomial(to_laurent(value, 1)) for unknown, value in terms.items()
            }
        self.unknowns = list(dict.fromkeys(itertools.chain(*self.polynomials.values())))
        self.numbers = {unknown: k for k, unknown in enumerate(self.unknowns)}
        self.matrices = [PolynomialMatrix(matrix, self._written(matrix.entries)) for matrix in matrices]
        self.equations: list[Row] = []
        for equation in equations:
            (entry,) = self._written({(0, 0): equation}).values()
            powers = range(max((polynomial.length() for polynomial in entry.values()), default=0))
            self.equations += [_coefficient(entry, power) for power in powers]
        self.solved = self._reduced()

    def _written(self, linears: Mapping[Place, LinearForm]) -> dict[Place, Entry]:
        shift = -min((0, *(power for linear in linears.values() for _, (power,) in linear)))
        entries = {}
        for place, linear in linears.items():
            by_function: dict[Unknown, Laurent] = defaultdict(dict)
            for (function, power), c in linear.items():
                by_function[function][power] = c
            entry: Entry = {}
            for function, terms in by_function.items():
                entry = _added(entry, self.polynomials[function], as_polynomial(terms, shift))
            entries[place] = entry
        return entries

    def _reduced(self) -> Solutions:
        """Add the equations that every solution satisfies."""
        generator = random.Random(0)
        for _ in range(MAX_PASSES):
            solved = solve_equations(self.unknowns, self.equations)
            samples = []
            for _ in range(SAMPLES):
                draws = [fmpq(generator.getrandbits(SAMPLE_BITS)) for _ in solved.free[:-1]]
                samples.append(solved.complete(draws))
            for matrix in self.matrices:
                matrix.look_at(samples)
            if too_large := [row for matrix in self.matrices for row in matrix.too_large()]:
                self.equations += too_large
            elif not any([matrix.straighten() for matrix in self.matrices]):  # all of them
                if not (vanishing := self._vanishing()):
                    return solved
                self.equations += vanishing
        raise NoProof("the terms that must cancel were not all found")

    def _vanishing(self) -> list[Row]:
        """The leading coefficients that cannot be positive, as long as none is negative."""

        def numbered(row: Row) -> dict[int, Fraction]:
            last = len(self.unknowns) - 1
            return {last - self.numbers[unknown]: to_fraction(c) for unknown, c in row.items()}

        rows = [{UNIT: fmpq(1)}, *(row for matrix in self.matrices for row in matrix.leading())]
        equations = list(map(numbered, self.equations))
        are_forced = forced_to_zero(list(map(numbered, rows)), equations, len(self.unknowns))
        return list(itertools.compress(rows, are_forced))

    def least(self, cost: Mapping[Unknown, float]) -> dict[Unknown, fmpq]:
        """Numbers with nearly the least cost.  They pass the check in fractions."""
        live = sorted((matrix for matrix in self.matrices if matrix.orders), key=lambda matrix: len(matrix.orders))
        blocks = [matrix.rows(self.solved, self.numbers) for matrix in live]
        orders = [len(matrix.orders) for matrix, block in zip(live, blocks, strict=True) for _ in block]
        rows = np.vstack([block.reshape(-1, block.shape[-1]) for block in blocks])
        gain = -sum(price * self.solved.basis[self.numbers[unknown]] for unknown, price in cost.items())
        no_equations = np.zeros((0, rows.shape[1]))
        program = Program(np.asarray(gain), rows, no_equations, [k for k in orders if k > 1])
        solution = in_doubles(program, ACCURACY)
        if solution.z is None:
            raise NoProof(f"the solver ended as {solution.status}")
        numbers = self.solved.complete([to_fmpq(Fraction(x)) for x in solution.z])
        if not all(matrix.is_semidefinite(numbers) for matrix in self.matrices):
            raise NoProof("the solver's numbers fail the check in fractions")
        return numbers
