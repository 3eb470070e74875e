"""The inequalities of :class:`RateProgram` on rational functions, as matrices that are linear in its unknowns.

The unknowns are the weights of the Lyapunov function V, and a multiplier lambda_k for each *condition*: an inequality
that the assumptions give, such as smoothness between two points.

An inequality, such as the descent ``V' - q V - sum_k lambda_k condition_k <= 0`` with V' after the round, is linear in
function values and quadratic in unknown vectors.  The values must cancel, which gives equations.  The quadratic part
gives a matrix for each block of vectors that may be correlated, and that must be semidefinite.

For example, ``w |x|^2 - 2 lambda <x, g> + lambda |g|^2 >= 0`` is the matrix ``[[w, -lambda], [-lambda, lambda]]``.

A ``Form`` says which *features* V may read: the fields of the state, and gradients and values at some points.
``_weights`` makes an unknown for each product of such vectors, and for each value.  ``_read`` adds the equations of one
inequality, and its matrices by ``_gram``.  The subclasses in ``system.py`` and ``../schedules/system.py`` call them.
"""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Mapping, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.theory._formulas.field import check_time
from verify_rates.theory._lyapunov.proof.rate_inequality import EVERY_BLOCK, RateInequality
from verify_rates.theory._lyapunov.proof.rate_program import RateProgram, Take
from verify_rates.theory._lyapunov.prove_theorem.linear import UNIT, Entries, Linear, Role, Unknown
from verify_rates.theory._lyapunov.prove_theorem.scalars import (
    Laurent,
    Scalar,
    Sym,
    common_denominator,
    laurent,
)
from verify_rates.theory._symbolic.interpreters.blocks import ABSENT, Block, gram_blocks
from verify_rates.theory._symbolic.vectors.algebra import DEVIATION, MEAN, ONE, ZERO

OF_POINTS = ("pair", "strong", "across", "strong across", "heterogeneity", "infimum", "pl")  # kinds of conditions
SOME_WORKERS = 4  # the columns of a block do not depend on their number
FIELDS, GRADIENTS_AT_MINIMISER, ALL_FEATURES = range(3)  # what V may read
Combination = dict[Unknown, Scalar]
Functional = dict[int, Laurent]  # over the columns of a matrix


class Form(NamedTuple):
    """The form of a proof.

    Attributes
    ----------
    reads : V reads the fields, the gradients at x* too, or all features.  It never reads those in ``without``.
    functions : 2 with a second function U, whose factor is faster.
    depends_on_n : all numbers are affine in 1/n, and not only the multipliers of the noise.
    scales_mu : the numbers may have any power of mu as their size.
    """

    reads: int = FIELDS
    functions: int = 1
    depends_on_n: bool = False
    scales_mu: bool = False
    without: tuple[int, ...] = ()
    band: int = 1


class Matrix(NamedTuple):
    """It must be semidefinite.

    Attributes
    ----------
    functionals : vectors of the reading, which may make a better basis.
    name : the numbers of its inequality and of its Gram block.  Matrices of multipliers count from -1 down.
    columns : the number and the side of the unknown vector of each.
    scale : the factor that cleared the denominators.
    flat : a vector that the matrix maps to 0, by the equations.
    """

    entries: Entries
    functionals: Sequence[Functional] = ()
    name: tuple[int, int] | None = None
    columns: Sequence[tuple[int, int]] = ()
    scale: Scalar = ONE
    flat: Mapping[int, Laurent] = {}


class ProgramInLetters:
    """Matrices and equations in so many variables.  They are linear in the weights and the multipliers."""

    def __init__(self, program: RateProgram, form: Form, count: int) -> None:
        self.program = program
        self.form = form
        self.count = count
        self.matrices: list[Matrix] = []
        self.equations: list[Linear] = []

    def _linear(self, combination: Combination, scale: Scalar | None = None) -> Linear:
        scale = common_denominator(combination.values()) if scale is None else scale
        terms = ((unknown, laurent(value * scale, self.count)) for unknown, value in combination.items())
        return {(unknown, exponents): c for unknown, polynomial in terms for exponents, c in polynomial.items()}

    def _weights(self) -> list[Combination]:
        """For each form of the program, and last for the measure."""
        round = self.program.round
        reads_all = self.form.reads == ALL_FEATURES
        registers = set(range(1 + len(round.names)))
        for register, call in enumerate(round.features.calls, len(registers)):
            is_at_minimiser = set(call.argument.mean) == {0} and self.form.reads == GRADIENTS_AT_MINIMISER
            is_mixed = not call.argument.mean and registers.issuperset(call.argument.dev)
            if is_at_minimiser or is_mixed:
                registers.add(register)
        vectors = enumerate(round.features.vectors)
        read = {k for k, v in vectors if reads_all or registers >= {*v.mean, *v.dev}}.difference(self.form.without)
        kept = [read.issuperset(pair) for pair in self.program.pairs]
        is_last = self.program.shape.take is Take.LAST
        needs_value = bool(round.measure.calls) if is_last else not round.setting.minimiser
        kept += [reads_all or (k == 0 and needs_value) for k in range(len(round.features.forms))]
        numbered = itertools.product(range(len(self.program.shape.factors)), enumerate(kept))
        weights: list[Combination] = [{Unknown(Role.WEIGHT, (f, k)): ONE} if keep else {} for f, (k, keep) in numbered]
        return [*weights, {UNIT: ONE}]

    def _used_points(self, inequality: RateInequality, weights: Sequence[Combination]) -> set[int]:
        world = inequality.world
        forms = [form for form, weight in zip(inequality.forms, weights, strict=True) if weight]
        terms = [term for form in forms for term in form.terms]
        vectors = [v for _, *both in terms for v in both]
        touched = {k for v in vectors for k in (*v.mean, *v.dev)}
        used = world.asked | {point for form in forms for _, point in form.values}
        for k, point in enumerate(world.points):
            is_proximal = not {*point.x.mean, *point.x.dev}.isdisjoint({*point.g.mean, *point.g.dev})
            if is_proximal or not touched.isdisjoint({*point.g.mean, *point.g.dev}):
                used.add(k)
        return used | set(range(len(world.curvatures) * world.setting.minimiser))

    def _read(self, number: int, inequality: RateInequality, rows: list[Combination]) -> None:
        """Add an inequality whose forms and conditions have these factors."""
        self.equations += [self._linear(weighted_sum(equation, rows)) for equation in inequality._values()]
        n = inequality.world.setting.n or 1
        blocks = gram_blocks(inequality.world.past, SOME_WORKERS if isinstance(n, Sym) else n, inequality._kept)
        for place, block in enumerate(blocks):
            check_time()
            shares = block.weights if block.weights == (1, 1) else (ONE / n, 1 - ONE / n)
            self.matrices.append(self._gram(inequality, rows, (number, place), block._replace(weights=shares)))
        for place, table in enumerate(inequality._matrix_conditions, 1):
            triangle = itertools.combinations_with_replacement(range(len(table)), 2)
            entries = {(i, j): self._linear(rows[table[i, j]], ONE) for i, j in triangle}
            self.matrices.append(Matrix(entries, name=(number, -place)))

    def _gram(self, inequality: RateInequality, rows: list[Combination], name: tuple[int, int], block: Block) -> Matrix:
        terms = inequality._terms
        entries: dict[tuple[int, int], Combination] = defaultdict(lambda: defaultdict(Fraction))
        functionals: dict[tuple[int, int], dict[int, Fraction]] = {}
        labels: dict[int, tuple[int, int]] = {}
        for side in (DEVIATION, MEAN):
            places = enumerate(block.places[side])
            columns = {inequality._kept[side][place]: j for j, place in places if place != ABSENT}
            labels |= {j: (k, side) for k, j in columns.items()}
            vectors = [_in_columns(v.sides[side], columns) for v in terms.vectors]
            products = zip(terms.rows, terms.left, terms.right, terms.blocks, terms.factors, strict=True)
            for row, left, right, only, factor in products:
                if not (rows[row] and only in (EVERY_BLOCK, name[1]) and vectors[left] and vectors[right]):
                    continue
                ((unknown, scale),) = rows[row].items()
                functionals |= {(side, k): vectors[k] for k in (left, right) if len(vectors[k]) > 1}
                for i, c in vectors[left].items():
                    half = c * (factor * scale * block.weights[side] / 2)
                    for j, d in vectors[right].items():
                        entries[min(i, j), max(i, j)][unknown] += half * d * (1 + (i == j))
        scale = common_denominator(value for entry in entries.values() for value in entry.values())
        distinct = {frozenset(v.items()): v for v in functionals.values()}
        return Matrix(
            entries={place: self._linear(entry, scale) for place, entry in entries.items()},
            functionals=[self._functional(v) for v in distinct.values()],
            name=name,
            columns=[labels[j] for j in range(block.order)],
            scale=scale,
        )

    def _functional(self, vector: Mapping[int, Scalar]) -> Functional:
        scale = common_denominator(vector.values())
        return {j: laurent(c * scale, self.count) for j, c in vector.items()}


def _in_columns(row: Mapping[int, Fraction], columns: Mapping[int, int]) -> dict[int, Fraction]:
    return {columns[k]: c for k, c in row.items() if k in columns}


def weighted_sum(factors: Mapping[int, Fraction], rows: Sequence[Combination]) -> Combination:
    """Of some rows."""
    total: Combination = {}
    for row, c in factors.items():
        for unknown, scale in rows[row].items():
            total[unknown] = total.get(unknown, ZERO) + c * scale
    return total
