"""Split a matrix into its Bernstein coefficients in mu and 1/n, and change the bases of these *pieces*.

Each inequality of a Lyapunov proof is a matrix M that must be semidefinite for all values of the parameters.  The
pieces are free of the strong convexity mu and of the number n of workers, so the search has up to two variables fewer.

A proof is often affine in mu and 1/n.  ``M = (1 - v) M_0 + v M_1`` is semidefinite for all v in [0, 1] if its pieces
M_0 and M_1 are.  For v = 1/n, these are the proofs for very many workers and for one.  A piece still depends on the
other variables, such as the step size.

Each piece may have a basis of its own, since C'MC is semidefinite exactly if M is, for any invertible C.  The solver
needs a basis in which the piece is positive definite and well conditioned.  A piece records its changes of basis, and
the independent checker repeats them.

An entry is stored as ``{(unknown, exponents): number}``.  The first ``scaled_count`` exponents are those of the other
variables, and those of mu and 1/n follow.
"""

import itertools
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from flint import fmpq

from verify_rates.theory._lyapunov.prove_theorem.linear_forms import (
    Entries,
    LinearForm,
    add_product,
    as_form,
    as_laurent,
    divide_by_one_minus,
    divides,
)
from verify_rates.theory._lyapunov.prove_theorem.matrices import Functional, Matrix
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents, Laurent, bernstein_weight, multi_indices


class Substitution(NamedTuple):
    """A change of basis: in the quadratic form x'Mx, ``x[column]`` is replaced by ``sum_j row[j] x[j]``.

    ``row[column]`` is a monomial, so the change is invertible in the whole box.
    """

    column: int
    row: Functional


class Division(NamedTuple):
    """A change of basis: a row and its column are divided by a polynomial."""

    column: int
    factor: Laurent


@dataclass
class MatrixPiece:
    """One Bernstein coefficient of a matrix, in its current basis.

    Attributes
    ----------
    matrix_number : the position of that matrix in the system.
    degrees, index : the matrix's degrees in mu and 1/n, and which of its coefficients this is.
    columns : those that are not known to vanish.
    functionals : combinations of the columns, such as x - x*, that may become a column of a better basis.
    """

    matrix_number: int
    degrees: Exponents
    index: Exponents
    columns: list[int]
    entries: Entries
    functionals: list[Functional]
    basis_changes: list[Substitution | Division] = field(default_factory=list)

    def divide_out(self, i: int, monomial: Exponents) -> bool:
        """Divide row and column i by ``1 - monomial`` if they have that factor, and return whether they had.

        A momentum m enters as ``beta m`` with beta = 1 - u.  With that factor, the piece is singular at u = 1.
        """
        diagonal = divide_by_one_minus(self.entries.get((i, i), {}), monomial)
        if not diagonal:
            return False
        # The diagonal entry lies in both the row and the column, so it is divided twice.
        row = {position: entry for position, entry in self.entries.items() if i in position} | {(i, i): diagonal}
        quotients = {position: divide_by_one_minus(entry, monomial) or {} for position, entry in row.items()}
        if not all(quotients.values()):
            return False
        self.entries |= quotients
        self.basis_changes.append(Division(i, {(0,) * len(monomial): fmpq(1), monomial: fmpq(-1)}))

        for functional in self.functionals:
            if i not in functional:
                continue
            if quotient := divide_by_one_minus(as_form(functional[i]), monomial):
                functional[i] = as_laurent(quotient)
            else:
                functional.clear()  # it has no polynomial coefficients in the new basis
        return True

    def substitute(self, i: int, row: Functional) -> None:
        """Replace ``x[i]`` by ``sum_j row[j] x[j]``, in the quadratic form x'Mx and in the functionals."""
        self.basis_changes.append(Substitution(i, row))
        one = _one_like(row[i])
        untouched = {position: entry for position, entry in self.entries.items() if i not in position}
        entries: Entries = defaultdict(dict, untouched)
        for (a, b), entry in self.entries.items():
            if i not in (a, b):
                continue
            left, right = (row if k == i else {k: one} for k in (a, b))
            for (c, first), (d, second) in itertools.product(left.items(), right.items()):
                # An entry off the diagonal counts twice in x'Mx: the old one (a, b), and the new one (c, d).
                weight = fmpq(1 if a == b else 2, 1 if c == d else 2)
                factor = as_laurent(add_product({}, as_form(first), {e: x * weight for e, x in second.items()}))
                add_product(entries[min(c, d), max(c, d)], entry, factor)
        self.entries = {position: entry for position, entry in entries.items() if entry}

        for functional in self.functionals:
            if i not in functional:
                continue
            old = as_form(functional.pop(i))
            for j, polynomial in row.items():
                if new := add_product(as_form(functional.pop(j, {})), old, polynomial):
                    functional[j] = as_laurent(new)

    def remove_null_vector(self, v: Functional) -> None:
        """Make a vector with ``M v = 0`` a basis vector, and drop its column.  That needs an entry of v that is 1."""
        support = [j for j in self.columns if j in v]
        pivot = next((j for j in support if v[j] == _one_like(v[j])), None)
        if pivot is None:
            return
        for j in support:
            if j != pivot:
                self.substitute(j, {j: v[pivot], pivot: v[j]})
        self.drop(pivot)

    def drop(self, column: int) -> list[LinearForm]:
        """Remove a column whose diagonal entry is 0, and return its entries.  In a semidefinite matrix, all are 0."""
        self.columns.remove(column)
        return [self.entries.pop(position) for position in list(self.entries) if column in position]


def split_into_pieces(
    number: int, matrix: Matrix, scaled_count: int, monomials: Sequence[Exponents]
) -> Iterator[MatrixPiece]:
    """Yield the Bernstein coefficients of a matrix in all variables but the first ``scaled_count``.

    Each loses the matrix's null vector, and its rows lose their factors 1 - m, for m in ``monomials``.
    """
    powers = [exponents[scaled_count:] for entry in matrix.entries.values() for _, exponents in entry]
    if not powers:
        return
    degrees = tuple(map(max, zip(*powers, strict=True)))
    # A null vector that depends on mu or 1/n need not be one of each piece.
    null_exponents = [exponents for polynomial in matrix.null_vector.values() for exponents in polynomial]
    shares_null_vector = not any(any(exponents[scaled_count:]) for exponents in null_exponents)

    for index in multi_indices(degrees):
        entries = _bernstein_coefficient(matrix.entries, scaled_count, degrees, index)
        columns = sorted({k for position in entries for k in position})
        functionals = [_in_first_variables(functional, scaled_count) for functional in matrix.functionals]
        piece = MatrixPiece(number, degrees, index, columns, entries, functionals)
        if shares_null_vector:
            piece.remove_null_vector(_in_first_variables(matrix.null_vector, scaled_count))
        for column, monomial in itertools.product(piece.columns, monomials):
            while piece.divide_out(column, monomial):
                pass
        piece.functionals += _simple_functionals(piece.columns, scaled_count)
        yield piece


def _bernstein_coefficient(entries: Entries, scaled_count: int, degrees: Exponents, index: Exponents) -> Entries:
    constant = (0,) * scaled_count
    coefficient: Entries = defaultdict(dict)
    for position, entry in entries.items():
        for (unknown, exponents), c in entry.items():
            scaled, low_degree = exponents[:scaled_count], exponents[scaled_count:]
            if divides(low_degree, index):  # otherwise its weight is 0
                weight = bernstein_weight(low_degree, degrees, index)
                add_product(coefficient[position], {(unknown, scaled): c}, {constant: weight})
    return {position: entry for position, entry in coefficient.items() if entry}


def _simple_functionals(columns: Sequence[int], variable_count: int) -> Iterator[Functional]:
    """Yield each column, and the sum and the difference of any two."""
    constant = (0,) * variable_count
    for j in columns:
        yield {j: {constant: fmpq(1)}}
    for (i, j), sign in itertools.product(itertools.combinations(columns, 2), (1, -1)):
        yield {i: {constant: fmpq(1)}, j: {constant: fmpq(sign)}}


def _in_first_variables(functional: Mapping[int, Laurent], count: int) -> Functional:
    """Drop the exponents of all variables but the first ``count``."""
    return {j: {exponents[:count]: c for exponents, c in terms.items()} for j, terms in functional.items()}


def _one_like(polynomial: Laurent) -> Laurent:
    """Return the polynomial 1, in as many variables as the given one has."""
    return {(0,) * len(next(iter(polynomial))): fmpq(1)}
