"""An inequality as weighted conditions plus squares, and the check of exactly these numbers."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property

from verify_rates.compat.retired.ledger import Column, Ledger, Side, Term, stage_of
from verify_rates.theory._symbolic.scripts.random_round import Condition, Products
from verify_rates.theory._symbolic.scripts.script import combined
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec
from verify_rates.theory._typeset.numbers import rounded

SHORT_FRACTION = 10**6  # numerators and denominators below this are printed as they are
DIGITS = range(3, 13)  # tried in turn for squares that are not so short
Matrix = dict[tuple[Column, Column], Fraction]  # the coefficients of a quadratic form


@dataclass(frozen=True)
class Identity:
    """``claim = sum of weight * (letter - condition) + squares + rest``, less the multiples of the letters.

    The rest is 0, or it is what the rounding of the squares leaves.  Its matrix is then diagonally dominant.
    """

    ledger: Ledger
    claim: Products
    conditions: Sequence[tuple[Fraction, Condition]]
    squares: Sequence[Term] = ()

    @cached_property
    def rest(self) -> dict[int, Matrix]:
        """What is left of the products, by stage."""
        terms = self.ledger.terms(self.claim) + [square._replace(weight=-square.weight) for square in self.squares]
        for weight, condition in self.conditions:
            terms += self.ledger.terms(weight * condition.form, stage_of(condition))
        stages: dict[int, Matrix] = defaultdict(dict)
        for (stage, first, second), c in self.ledger.expanded(terms).items():
            stages[stage][first, second] = c
        return dict(stages)

    @property
    def holds(self) -> bool:
        """Whether these numbers show that the claim is not negative."""
        forms = [(ONE, self.claim), *((weight, condition.form) for weight, condition in self.conditions)]
        values_cancel = not combined((weight, self.ledger.values(form)) for weight, form in forms)
        weights = [weight for weight, _ in self.conditions] + [square.weight for square in self.squares]
        are_squares = all(square.left.key == square.right.key for square in self.squares)
        signs_hold = are_squares and min(weights, default=0) >= 0
        return values_cancel and signs_hold and all(map(is_dominant, self.rest.values()))

    def with_squares(self) -> Identity | None:
        """The same with its rest turned into squares; None if the rest can be negative."""
        squares = []
        for stage, matrix in sorted(self.rest.items()):
            of_stage = next(_candidates(self.ledger, stage, matrix), None)
            if of_stage is None:
                return None
            squares += of_stage
        return replace(self, squares=[*self.squares, *squares])


def is_dominant(matrix: Matrix) -> bool:
    """Whether each diagonal entry of the symmetric matrix is at least the sum of the sizes of the others in its row."""
    room: dict[Column, Fraction] = defaultdict(Fraction)
    for (first, second), c in matrix.items():
        for column in (first, second):
            room[column] += c / 2 if first == second else -abs(c) / 2
    return min(room.values(), default=0) >= 0


def _completed(matrix: Matrix) -> list[tuple[Fraction, dict[Column, Fraction]]] | None:
    """Weights and vectors whose squares add up to the form; None if it can be negative.

    Means and deviations go first, since they meet only through whole vectors.  The largest weight leads.
    """
    matrix = defaultdict(Fraction, matrix)
    columns = {column for pair in matrix for column in pair}
    squares = []
    while columns:
        pivot = min(columns, key=lambda column: (column.side, -matrix[column, column], column.atom))
        columns.remove(pivot)
        weight = matrix[pivot, pivot]
        row = {other: matrix[min(pivot, other), max(pivot, other)] / 2 for other in sorted(columns)}
        row = {other: c for other, c in row.items() if c}
        if weight < 0 or (row and not weight):
            return None
        for first, second in itertools.combinations_with_replacement(row, 2):
            matrix[first, second] -= row[first] * row[second] / weight * (1 if first == second else 2)
        if weight:
            squares.append((weight, {pivot: ONE} | {other: c / weight for other, c in row.items()}))
    return squares


def _squares(ledger: Ledger, stage: int, matrix: Matrix, digits: int | None = None) -> list[Term] | None:
    def written(number: Fraction) -> Fraction:
        return number if digits is None else rounded(number, digits)

    completed = _completed(matrix)
    if completed is None:
        return None
    squares = []
    for weight, row in completed:
        side = next(iter(row)).side
        shares = {column.atom: written(c) for column, c in row.items()}
        v = Vec(shares if side is not Side.DEVIATION else {}, shares if side is not Side.MEAN else {}, False)
        squares.append(Term(written(weight / ledger.share(side, stage)), v, v, stage))
    return squares


def _is_short(squares: Sequence[Term]) -> bool:
    numbers = [c for square in squares for c in (square.weight, *square.left.mean.values(), *square.left.dev.values())]
    return all(max(abs(c.numerator), c.denominator) < SHORT_FRACTION for c in numbers)


def _candidates(ledger: Ledger, stage: int, matrix: Matrix) -> Iterator[list[Term]]:
    """Squares that leave nothing or a dominant rest, the most readable first."""
    exact = _squares(ledger, stage, matrix)
    if exact is None:
        return
    if _is_short(exact):
        yield exact
    for digits, room in ((digits, Fraction(10, 10**digits) * k) for digits in DIGITS for k in (1, Fraction(1, 5))):
        shrunk = {pair: c * (1 - room) if pair[0] == pair[1] else c for pair, c in matrix.items()}
        squares = _squares(ledger, stage, shrunk, digits)
        if squares is not None:
            taken = {key[1:]: c for key, c in ledger.expanded(squares).items()}
            if is_dominant({pair: matrix.get(pair, ZERO) - taken.get(pair, ZERO) for pair in {*matrix, *taken}}):
                yield squares
    yield exact
