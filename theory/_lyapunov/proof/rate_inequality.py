"""One inequality of the proof of a rate: in doubles for the search, and in fractions for the check.

A *form* is a sum of inner products of unknown vectors, and of function values.  A *condition* says that a form is at
most 0, or at most a constant such as sigma2; the interpolation inequalities are conditions.  If all values cancel in

    sum_k u_k form_k + sum_j multiplier_j condition_j,      multiplier_j >= 0 unless the condition is an equation,

and its Gram matrices are positive semidefinite, then sum_k u_k form_k is at least minus the weighted constants.  For
example, let x* = 0 and L = 1.  A convex function has |g|^2 - <g, x> <= 0.  Twice this, added to |x|^2 - |x - g|^2,
leaves |g|^2.  So a gradient step does not lead away from x*.

A vector has two *sides*: its mean over the workers, and the deviations from that mean.  There is one Gram *block* for
each side of what is *settled* before the round draws, and one for each draw.  A direction is *flat* if its square
cancels for all u.  Its products must then cancel too, which is imposed by equations and not left to the solver.

``RateInequality.rows`` lists the forms and the conditions.  ``arrays`` and ``equations`` give them to the search.
``holds`` tests the signs, the equations and the matrices exactly.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple

import numpy as np
import scipy.sparse as sp
from flint import fmpq, fmpq_mat, fmpz_mat

from verify_rates.theory._lyapunov.rounds.copies import ORIGIN_MATTERS, OriginMatters
from verify_rates.theory._sdp.cones import products, smat, triangle
from verify_rates.theory._sdp.conic import Conic
from verify_rates.theory._sdp.search import Inequality
from verify_rates.theory._symbolic.interpreters.blocks import ABSENT, Block, at_both_ends, gram_blocks, with_twins
from verify_rates.theory._symbolic.scripts.classes import linear_map_of
from verify_rates.theory._symbolic.scripts.random_round import SETTLED_DEVIATIONS, Condition, Products, RandomRound
from verify_rates.theory._symbolic.vectors.algebra import ONE, Coefficients, Vec, echelon

EVERY_BLOCK = -1
LEADING_BITS = 80  # of the least diagonal entry, which a first look at a matrix keeps
SETTLED_MEANS = 0  # the number of their Gram block


class _Terms(NamedTuple):
    """All products: their row, the numbers of their two vectors, the block in which they count, and their factor."""

    vectors: list[Vec]
    rows: np.ndarray
    left: np.ndarray
    right: np.ndarray
    blocks: np.ndarray
    factors: list[Fraction]


class _Side(NamedTuple):
    """The means or the deviations in a block.  A pair of vectors has left entries, terms, and a row on the right."""

    weight: fmpq
    pairs: list[tuple[list[tuple[int, fmpq]], list[int]]]
    right: fmpq_mat


class _Triangle(NamedTuple):
    """A matrix that must be semidefinite: its order, and what each row adds to its upper triangle."""

    order: int
    rows: np.ndarray


@dataclass(frozen=True)
class RateInequality:
    """``sum_k u_k forms[k] >= 0`` under the conditions, where u are the numbers to choose.

    Its rows are the forms, and then the conditions.  Conditions whose multipliers have a sign must come first.

    Attributes
    ----------
    flat : an unknown mean whose square cancels for all u, so that all its products must cancel too.
    blocks : for each form, the one Gram block in which it counts, or None for all.  By default all count in all.
    outcomes_apart : no product joins two outcomes of the coins, and no condition belongs to one block.
    flats : more flat directions.  Each is a combination of settled means, or of settled deviations.
    """

    world: RandomRound
    forms: Sequence[Products]
    conditions: Sequence[Condition]
    flat: int | None = None
    blocks: Sequence[int | None] = ()
    outcomes_apart: bool = False
    flats: Sequence[Vec] = ()

    @cached_property
    def rows(self) -> list[Products]:
        """Everything that gets a weight."""
        return [*self.forms, *(condition.form for condition in self.conditions)]

    @cached_property
    def _flats(self) -> list[dict[int, Coefficients]]:
        """For each side, the flat directions by the unknown that each replaces.

        In a sum nothing bounds the slopes at x*, so they are flat too.
        """
        directions = [*self.world.slopes, *self.flats]
        if self.flat is not None:
            directions.append(Vec({self.flat: ONE}))
        sides = []
        for side, kept in enumerate(self._kept):
            sides.append(echelon([{k: v.sides[side][k] for k in kept if k in v.sides[side]} for v in directions]))
        return sides

    @cached_property
    def _terms(self) -> _Terms:
        blocks = [*(self.blocks or [None] * len(self.forms)), *(condition.block for condition in self.conditions)]
        numbers: dict[int, int] = {}  # of the vectors, by their identity
        vectors: list[Vec] = []

        def number_of(vector: Vec) -> int:
            if id(vector) not in numbers:
                numbers[id(vector)] = len(vectors)
                vectors.append(vector)
            return numbers[id(vector)]

        table = []
        factors = []
        for row, (form, block) in enumerate(zip(self.rows, blocks, strict=True)):
            for c, u, v in form.terms:
                if (u.mean and v.mean) or (u.dev and v.dev):
                    table.append((row, number_of(u), number_of(v), EVERY_BLOCK if block is None else block))
                    factors.append(c)
        if any(self.world.origin.mean.keys() & v.mean.keys() for v in vectors):
            raise OriginMatters(ORIGIN_MATTERS)
        rows, left, right, counted_in = np.array(table, int).reshape(-1, 4).T
        return _Terms(vectors, rows, left, right, counted_in, factors)

    @cached_property
    def _kept(self) -> list[list[int]]:
        """The unknown means and the unknown deviations that occur."""
        vectors = self._terms.vectors
        used = [{k for v in vectors for k in v.mean}, {k for v in vectors for k in v.dev}]
        return [sorted(side) for side in with_twins(self.world.past, used)]

    @cached_property
    def _blocks(self) -> list[Block]:
        """No condition of a rate with weights belongs to the block of one draw, so the copies need no numbers."""
        setting = self.world.setting
        blocks = gram_blocks(self.world.past, setting.n or 1, self._kept)
        return at_both_ends(blocks, setting.weight_range) if setting.weight_range else blocks

    def _counted(self, block: int, present: np.ndarray) -> np.ndarray:
        """The terms that count in a block, where only some vectors are present."""
        terms = self._terms
        return np.flatnonzero(np.isin(terms.blocks, (EVERY_BLOCK, block)) & present[terms.left] & present[terms.right])

    @cached_property
    def _matrix_conditions(self) -> list[np.ndarray]:
        """For each matrix condition, the symmetric table of the rows of its entries."""
        by_block: dict[object, dict[tuple[int, int], int]] = defaultdict(dict)
        for row, condition in enumerate(self.conditions, len(self.forms)):
            if condition.entry:
                by_block[condition.matrix, condition.block][condition.entry] = row
        tables = []
        for entries in by_block.values():
            order = 1 + max(j for _, j in entries)
            table = np.zeros((order, order), int)
            for (i, j), row in entries.items():
                table[i, j] = table[j, i] = row
            tables.append(table)
        return tables

    # --- for the search ----------------------------------------------------------------------------------------------

    def _over_kept(self, side: int) -> np.ndarray:
        """(vectors, kept unknowns): the means or the deviations of the vectors."""
        columns = {k: column for column, k in enumerate(self._kept[side])}
        coordinates = np.zeros((len(self._terms.vectors), len(columns)))
        for row, v in enumerate(self._terms.vectors):
            for k, c in (v.dev if side else v.mean).items():
                coordinates[row, columns[k]] = c.numerator / c.denominator
        return coordinates

    def _gram_triangles(self) -> Iterator[_Triangle]:
        """One for each block.  Columns that no row uses are left out, and so are the flat ones."""
        terms = self._terms
        factors = np.array([float(c) for c in terms.factors])
        over_kept = [self._over_kept(side) for side in range(2)]
        for number, block in enumerate(self._blocks):
            i, j = triangle(block.order)
            rows = np.zeros((len(self.rows), len(i)))
            for weight, X in zip(block.weights, block.coordinates(over_kept), strict=True):
                counted = self._counted(number, X.any(axis=1))
                entries = (float(weight) * factors[counted], (terms.rows[counted], np.arange(len(counted))))
                summing = sp.csr_array(entries, shape=(len(self.rows), len(counted)))
                rows += summing @ products(X[terms.left[counted]], X[terms.right[counted]])
            used = np.asarray(rows.any(axis=0))
            columns = np.union1d(i[used], j[used])
            if number in (SETTLED_MEANS, SETTLED_DEVIATIONS):  # these two blocks have the numbers of their sides
                flat_places = [place for place, k in enumerate(self._kept[number]) if k in self._flats[number]]
                columns = columns[~np.isin(block.places[number][columns], flat_places)]
            if number > SETTLED_DEVIATIONS and self.outcomes_apart:
                columns = np.intersect1d(columns, self._joined_to_draw(block, smat(used, block.order)))
            if columns.size:
                yield _Triangle(columns.size, rows[:, np.isin(i, columns) & np.isin(j, columns)])

    def _joined_to_draw(self, block: Block, meets: np.ndarray) -> np.ndarray:
        """The columns that products join to the draw, or to a column of both sides.

        The others are those of later outcomes.  Their form is a part of the settled ones, so the search needs no copy.
        """
        origins = self.world.past.origins
        is_joined = (block.places != ABSENT).all(axis=0)
        for side, places in enumerate(block.places):
            is_joined |= [k != ABSENT and origins[side][self._kept[side][k]].draw is not None for k in places]
        for _ in range(block.order):
            is_joined |= meets[is_joined].any(axis=0)
        return np.flatnonzero(is_joined)

    def _multiplier_triangles(self) -> Iterator[_Triangle]:
        """One for each matrix condition."""
        for table in self._matrix_conditions:
            i, j = triangle(len(table))
            rows = np.zeros((len(self.rows), len(i)))
            rows[table[i, j], np.arange(len(i))] = np.where(i == j, 1, 2)
            yield _Triangle(len(table), rows)

    @cached_property
    def arrays(self) -> Inequality:
        """The matrices that must be semidefinite.  What must cancel exactly is in :attr:`equations`."""
        triangles = [*self._gram_triangles(), *self._multiplier_triangles()]
        rows = np.hstack([np.zeros((len(self.rows), 0)), *(one.rows for one in triangles)])
        width = rows.shape[1]
        signed = [condition for condition in self.conditions if condition.signed]
        of_forms, of_signed, of_free = np.split(rows, [len(self.forms), len(self.forms) + len(signed)])
        conic = Conic(
            c=np.zeros(width),
            A=sp.csr_array(of_signed),
            b=np.zeros(len(signed)),
            E=sp.csr_array(of_free),
            P=sp.csr_array((0, width)),
            orders=tuple(one.order for one in triangles),
            mixed=0,
            unit=1.0,
            offset=0.0,
            radius2=1.0,
            names=tuple(" ".join(map(str, condition.name)) for condition in signed),
            positions=(None,) * len(triangles),
            scales=np.ones(len(signed)),
        )
        return Inequality(conic, of_forms, np.zeros(width))

    @cached_property
    def equations(self) -> list[Coefficients]:
        """Over the rows: function values cancel, and so do the products with flat unknowns."""
        equations = self._values()
        for side, directions in enumerate(self._flats):
            for direction in directions.values():
                equations += self._products_with(side, direction).values()
        return [*equations, *self._blind_to_flat()]

    def _blind_to_flat(self) -> Iterator[Coefficients]:
        """A flat unknown moves all points alike, so the norm of a linear map must read differences alone."""
        for table in self._matrix_conditions if self.flat is not None else ():
            kind, *function = self.conditions[table[0, 0] - len(self.forms)].matrix
            linear = linear_map_of(self.world.terms[int(function[0])]) if kind == "spectrum" else None
            if linear and linear.low < 0:
                yield from (dict.fromkeys(map(int, rows), ONE) for rows in table)

    def squares(self) -> Iterator[tuple[Vec, Coefficients]]:
        """The settled unknowns that are not flat yet, each with the factor of its square in every row."""
        for side, kept in enumerate(self._kept):
            for k in kept:
                square = self._products_with(side, {k: ONE}).get(k)
                if square and k not in self._flats[side]:
                    yield Vec(dev={k: ONE}, shared=False) if side else Vec({k: ONE}, shared=False), square

    def _values(self) -> list[Coefficients]:
        """For each point, its value in every row.  The values at x* are 0."""
        by_point: dict[int, Coefficients] = defaultdict(lambda: defaultdict(Fraction))
        for row, form in enumerate(self.rows):
            for c, point in form.values:
                by_point[point][row] += c
        at_minimiser = len(self.world.curvatures) if self.world.setting.minimiser else 0
        return [equation for point, equation in by_point.items() if point >= at_minimiser]

    def _products_with(self, side: int, direction: Coefficients) -> dict[int, Coefficients]:
        """For each unknown of a side, its product with a flat direction in every row.  A draw has none anyway."""
        terms = self._terms
        parts = [v.sides[side] for v in terms.vectors]
        along = [sum(c * part[k] for k, c in direction.items() if k in part) for part in parts]
        by_unknown: dict[int, Coefficients] = defaultdict(lambda: defaultdict(Fraction))
        for term in self._counted(side, np.array([bool(part) for part in parts], bool)):
            row, left, right = int(terms.rows[term]), terms.left[term], terms.right[term]
            for u, v in ((left, right), (right, left)):
                if along[u]:
                    factor = terms.factors[term] * along[u]
                    for k, share in parts[v].items():
                        by_unknown[k][row] += factor * share
        origins = self.world.past.origins[side]
        return {k: equation for k, equation in by_unknown.items() if origins[k].draw is None}

    # --- the check ---------------------------------------------------------------------------------------------------

    def holds(self, u: Sequence[Fraction], multipliers: Sequence[Fraction]) -> bool:
        """Whether these numbers prove the inequality, in fractions."""
        weights = [*u, *multipliers]
        if any(c < 0 and condition.signed for c, condition in zip(multipliers, self.conditions, strict=True)):
            return False
        if any(sum(c * weights[row] for row, c in equation.items()) for equation in self.equations):
            return False
        for table in self._matrix_conditions:
            if not _semidefinite([[_exact(weights[row]) for row in rows] for rows in table]):
                return False
        terms = self._terms
        of_rows = list(map(_exact, weights))
        factors = [of_rows[row] * _exact(c) for row, c in zip(terms.rows.tolist(), terms.factors, strict=True)]
        matrices = (self._matrix(number, factors) for number in range(len(self._blocks)))
        return all(_definite(matrix) or _semidefinite(matrix.tolist()) for matrix in matrices)

    def _matrix(self, number: int, factors: Sequence[fmpq]) -> fmpq_mat:
        """Twice the Gram form of a block, where the terms have these factors."""
        order = self._blocks[number].order
        total = fmpq_mat(order, order)
        for weight, pairs, right in self._sides[number]:
            left = fmpq_mat(order, len(pairs))
            for k, (entries, counted) in enumerate(pairs):
                if factor := sum(factors[term] for term in counted):
                    for j, c in entries:
                        left[j, k] = factor * c
            total += left * right * weight
        return total + total.transpose()

    @cached_property
    def _sides(self) -> list[list[_Side]]:
        """Of each block.  A long round checks one inequality with dozens of weights."""
        return [[self._side(number, side) for side in range(2)] for number in range(len(self._blocks))]

    def _side(self, number: int, side: int) -> _Side:
        terms = self._terms
        block = self._blocks[number]
        columns = {self._kept[side][place]: j for j, place in enumerate(block.places[side]) if place != ABSENT}
        parts = (v.dev if side else v.mean for v in terms.vectors)
        entries = [[(columns[k], _exact(c)) for k, c in part.items() if k in columns] for part in parts]
        pairs: dict[tuple[int, int], list[int]] = defaultdict(list)
        for k in self._counted(number, np.array([bool(v) for v in entries], bool)).tolist():
            pairs[terms.left[k], terms.right[k]].append(k)
        right = fmpq_mat(len(pairs), block.order)
        for k, (_, v) in enumerate(pairs):
            for j, c in entries[v]:
                right[k, j] = c
        return _Side(_exact(block.weights[side]), [(entries[u], counted) for (u, _), counted in pairs.items()], right)


def _exact(number: Fraction) -> fmpq:
    return fmpq(number.numerator, number.denominator)


def _definite(matrix: fmpq_mat) -> bool:
    """Whether it is clearly positive definite, apart from its rows of zeros: by leading minors, in short integers.

    Cutting the last bits changes every entry by less than 1, and so every eigenvalue by less than the order.
    """
    entries = matrix.numer_denom()[0].tolist()
    used = [k for k, row in enumerate(entries) if any(row)]
    if not used:
        return True
    cut = max(0, min(entries[k][k].bit_length() for k in used) - LEADING_BITS)
    lowered = len(used) if cut else 0
    short = [[(entries[i][j] >> cut) - lowered * (i == j) for j in used] for i in used]
    exchanges, _, _, upper = fmpz_mat(short).fflu()
    return exchanges.is_one() and all(upper[k, k] > 0 for k in range(len(used)))


def _semidefinite(matrix: list[list[fmpq]]) -> bool:
    """By Schur complements."""
    while matrix:
        pivot, *first_row = matrix[0]
        if pivot < 0 or (pivot == 0 and any(first_row)):
            return False
        complement = []
        for first, *rest in matrix[1:]:
            ratio = first / pivot if pivot else first
            complement.append([a - ratio * b for a, b in zip(rest, first_row, strict=True)])
        matrix = complement
    return True
