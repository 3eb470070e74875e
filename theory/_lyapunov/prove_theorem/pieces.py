"""The Bernstein coefficients of a matrix in the plain variables, and the changes of their bases.

A proof is often affine in mu and 1/n, the plain variables.  ``M = (1 - v) M_0 + v M_1`` is semidefinite for all v in
[0, 1] if its pieces M_0 and M_1 are.  For v = 1/n, these are the proofs for very many workers and for one.

Each piece may have a basis of its own, since C'MC is semidefinite exactly if M is, for any invertible C.

A *functional* is a linear combination of the matrix's columns that may serve as a new column, such as x - x*.

``pieces_of`` splits a matrix, removes a known vector of its kernel (``leave_out``), and divides rows by factors such as
1 - u (``strip``).  Later ``family.py`` changes the basis (``exchange``), and removes rows that must vanish (``drop``).
A piece records its changes of basis in ``moves``, which the checker repeats.
"""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from flint import fmpq

from verify_rates.theory._lyapunov.prove_theorem.linear import (
    Entries,
    Linear,
    add_product,
    as_laurent,
    as_linear,
    divides,
    over_complement,
)
from verify_rates.theory._lyapunov.prove_theorem.reading import Functional, Matrix
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents, Laurent, bernstein_share, indices


class Exchange(NamedTuple):
    """The matrix M becomes C'MC, where C is the identity but for this row.  Its diagonal entry is a monomial."""

    column: int
    row: Functional


class Division(NamedTuple):
    """A row and its column are divided by a polynomial."""

    column: int
    factor: Laurent


@dataclass
class MatrixPiece:
    """A matrix of polynomials in the scaled variables.

    Attributes
    ----------
    source : the number of the system's matrix, which has these ``degrees`` in the plain variables.
    alive : the columns that need not vanish.
    """

    source: int
    degrees: Exponents
    index: Exponents
    alive: list[int]
    entries: Entries
    functionals: list[Functional]
    moves: list[Exchange | Division] = field(default_factory=list)

    def strip(self, i: int, direction: Exponents) -> bool:
        """Take 1 less a monomial out of row and column i, if they have that factor.  A momentum enters as beta*u."""
        diagonal = over_complement(self.entries.get((i, i), {}), direction)
        if not diagonal:
            return False
        entries = {place: entry for place, entry in self.entries.items() if i in place} | {(i, i): diagonal}
        quotients = {place: over_complement(entry, direction) or {} for place, entry in entries.items()}
        if not all(quotients.values()):
            return False
        self.entries |= quotients
        self.moves.append(Division(i, {(0,) * len(direction): fmpq(1), direction: fmpq(-1)}))
        for functional in (functional for functional in self.functionals if i in functional):
            quotient = over_complement(as_linear(functional[i]), direction)
            if quotient:
                functional[i] = as_laurent(quotient)
            else:
                functional.clear()
        return True

    def exchange(self, i: int, row: Functional) -> None:
        """Unknown i becomes ``sum_j row[j] * unknown j``."""
        self.moves.append(Exchange(i, row))
        unit = {(0,) * len(next(iter(row[i]))): fmpq(1)}
        entries: Entries = defaultdict(dict, {place: one for place, one in self.entries.items() if i not in place})
        for (a, b), entry in self.entries.items():
            if i not in (a, b):
                continue
            left, right = (row if k == i else {k: unit} for k in (a, b))
            for (c, first), (d, second) in itertools.product(left.items(), right.items()):
                times = fmpq(1 if a == b else 2, 1 if c == d else 2)
                factor = as_laurent(add_product({}, as_linear(first), {e: x * times for e, x in second.items()}))
                add_product(entries[min(c, d), max(c, d)], entry, factor)
        self.entries = {place: entry for place, entry in entries.items() if entry}
        for functional in (functional for functional in self.functionals if i in functional):
            old = as_linear(functional.pop(i))
            for j, polynomial in row.items():
                if new := add_product(as_linear(functional.pop(j, {})), old, polynomial):
                    functional[j] = as_laurent(new)

    def leave_out(self, flat: Functional) -> None:
        """Make this vector of the kernel a column, in place of the first one of which it has the share 1."""
        moved = [j for j in self.alive if j in flat]
        pivot = next((j for j in moved if flat[j] == {(0,) * len(next(iter(flat[j]))): 1}), None)
        if pivot is None:
            return
        for j in moved:
            if j != pivot:
                self.exchange(j, {j: flat[pivot], pivot: flat[j]})
        self.drop(pivot)

    def drop(self, column: int) -> list[Linear]:
        """Its diagonal entry is 0.  Returns the entries of its row, which must all vanish."""
        self.alive.remove(column)
        return [self.entries.pop(place) for place in list(self.entries) if column in place]


def _in_first_variables(functional: Mapping[int, Laurent], count: int) -> Functional:
    shortened = {}
    for column, terms in functional.items():
        shortened[column] = {exponents[:count]: c for exponents, c in terms.items()}
    return shortened


def pieces_of(source: int, matrix: Matrix, scaled: int, complements: Sequence[Exponents]) -> Iterator[MatrixPiece]:
    """The first variables are the ``scaled`` ones.  Rows lose their factors 1 - m, for m in ``complements``."""
    zero = (0,) * scaled
    entries = matrix.entries
    powers = [exponents[scaled:] for entry in entries.values() for _, exponents in entry]
    degrees = tuple(map(max, zip(*powers, strict=True)))
    for index in indices(degrees) if powers else ():
        own: Entries = defaultdict(dict)
        for place, entry in entries.items():
            for (unknown, exponents), c in entry.items():
                if divides(exponents[scaled:], index):
                    share = bernstein_share(exponents[scaled:], degrees, index)
                    add_product(own[place], {(unknown, exponents[:scaled]): c}, {zero: share})
        own = {place: entry for place, entry in own.items() if entry}
        alive = sorted({k for place in own for k in place})
        cut_short = [_in_first_variables(one, scaled) for one in matrix.functionals]
        piece = MatrixPiece(source, degrees, index, alive, own, cut_short)
        if not any(any(exponents[scaled:]) for terms in matrix.flat.values() for exponents in terms):
            piece.leave_out(_in_first_variables(matrix.flat, scaled))
        for column, direction in itertools.product(alive, complements):
            while piece.strip(column, direction):
                pass
        piece.functionals += [{j: {zero: fmpq(1)}} for j in alive]
        for (i, j), sign in itertools.product(itertools.combinations(alive, 2), (1, -1)):
            piece.functionals.append({i: {zero: fmpq(1)}, j: {zero: fmpq(sign)}})
        yield piece
