"""Write the inequalities of a Lyapunov proof as matrices whose entries are linear in its unknowns.

The unknowns are the weights of the Lyapunov function V, and a multiplier lambda_k for each *condition*: an inequality
that the assumptions give, such as smoothness between two points.  Their coefficients depend on the parameters.

An inequality, such as the descent ``V' - q V - sum_k lambda_k condition_k <= 0`` with V' after the round, is linear in
function values and quadratic in unknown vectors.  The values must cancel, which gives equations.  The quadratic part
gives a matrix for each block of vectors that may be correlated, and that must be semidefinite.

For example, ``w |x|^2 - 2 lambda <x, g> + lambda |g|^2 >= 0`` is the matrix ``[[w, -lambda], [-lambda, lambda]]``.

Vectors from different blocks are uncorrelated, as the state and a fresh noise are.  The *measure* is the quantity that
the theorem bounds, and a *point* is a place where a gradient or a function value is taken.

V is built from *features*: the vectors of the state, and gradients and function values at some points.  Each vector has
two *sides*, which are orthogonal: its mean over the workers, and the workers' deviations from that mean.

``ParametricProgram`` holds what ``system.py`` and ``../schedules/system.py`` have in common.
"""

import itertools
from collections import defaultdict
from collections.abc import Mapping, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.theory._closed_forms.field import check_time
from verify_rates.theory._lyapunov.proof.rate_inequality import EVERY_BLOCK, RateInequality
from verify_rates.theory._lyapunov.proof.rate_program import RateProgram, Take
from verify_rates.theory._lyapunov.prove_theorem.linear_forms import UNIT, Entries, LinearForm, Role, Unknown
from verify_rates.theory._lyapunov.prove_theorem.scalars import (
    Laurent,
    RationalFunction,
    Scalar,
    common_denominator,
    to_laurent,
)
from verify_rates.theory._symbolic.interpreters.blocks import ABSENT, Block, gram_blocks
from verify_rates.theory._symbolic.vectors.algebra import DEVIATION, MEAN, ONE, ZERO, Vec

# The kinds of conditions whose names go on with the points that they are about, as ("pair", 0, 2) does.
POINT_CONDITIONS = ("pair", "strong", "across", "strong across", "heterogeneity", "infimum", "pl")
SOME_WORKERS = 4  # it stands in for a symbolic n, since the columns of a block do not depend on n
# The features of V, from few to many: the state alone, also the gradients at x*, or all.
STATE_ONLY, GRADIENTS_AT_MINIMISER, ALL_FEATURES = range(3)
Combination = dict[Unknown, Scalar]  # a sum of unknowns, with rational functions as coefficients
Functional = dict[int, Laurent]  # a linear combination of the vectors that a matrix's columns stand for, such as x - x*


class ProofForm(NamedTuple):
    """What a proof may use.  A richer form proves more, and takes longer to search.

    Attributes
    ----------
    features : STATE_ONLY, GRADIENTS_AT_MINIMISER or ALL_FEATURES.
    functions : 2 if there is a second Lyapunov function U, which contracts faster than V.
    depends_on_n : all unknowns are affine in 1/n, and not only the multipliers of the noise.
    scales_mu : the unknowns may be of the size of any power of mu.
    without : the numbers of the features that V leaves out.
    band : each point has interpolation inequalities with this many neighbours.
    """

    features: int = STATE_ONLY
    functions: int = 1
    depends_on_n: bool = False
    scales_mu: bool = False
    without: tuple[int, ...] = ()
    band: int = 1


class Matrix(NamedTuple):
    """A symmetric matrix that must be semidefinite.

    Attributes
    ----------
    functionals : the combinations of columns that occur in the inequality.  They are candidates for a better basis.
    name : the numbers of its inequality and of its Gram block.  Matrices of multipliers count from -1 down.
    columns : for each column, the number and the side of its unknown vector.
    scale : the factor that cleared the denominators.
    null_vector : a vector that the matrix maps to 0, once the equations hold.
    """

    entries: Entries
    functionals: Sequence[Functional] = ()
    name: tuple[int, int] | None = None
    columns: Sequence[tuple[int, int]] = ()
    scale: Scalar = ONE
    null_vector: Mapping[int, Laurent] = {}


class ParametricProgram:
    """Semidefinite matrices and linear equations, whose coefficients are Laurent polynomials in some variables."""

    def __init__(self, program: RateProgram, form: ProofForm, variable_count: int) -> None:
        self.program = program
        self.form = form
        self.variable_count = variable_count
        self.matrices: list[Matrix] = []
        self.equations: list[LinearForm] = []

    def _clear_denominators(self, combination: Combination, scale: Scalar | None = None) -> LinearForm:
        """Return the combination times ``scale``, which by default is its common denominator."""
        scale = common_denominator(combination.values()) if scale is None else scale
        terms = ((unknown, to_laurent(value * scale, self.variable_count)) for unknown, value in combination.items())
        return {(unknown, exponents): c for unknown, polynomial in terms for exponents, c in polynomial.items()}

    def _allowed_vectors(self) -> set[int]:
        """Return the numbers of the feature vectors that V may use in this form."""
        round = self.program.round
        # A feature combines numbered vectors, the registers.  Number 0 is x*, and the state's vectors follow.  Then
        # come the results of calls, such as a gradient or a product with the mixing matrix.
        registers = set(range(1 + len(round.names)))
        for register, call in enumerate(round.features.calls, len(registers)):
            is_at_minimiser = set(call.argument.mean) == {0} and self.form.features == GRADIENTS_AT_MINIMISER
            mixes_the_state = not call.argument.mean and registers.issuperset(call.argument.dev)
            if is_at_minimiser or mixes_the_state:
                registers.add(register)
        allows_all = self.form.features == ALL_FEATURES
        allowed = {k for k, v in enumerate(round.features.vectors) if allows_all or registers >= _support(v)}
        return allowed.difference(self.form.without)

    def _make_weights(self) -> list[Combination]:
        """Return an unknown weight for each term of each Lyapunov function, and last the weight 1 of the measure.

        The terms are inner products of features, and then function values.  One that the form leaves out gets 0.
        """
        round = self.program.round
        vectors = self._allowed_vectors()
        is_used = [vectors.issuperset(pair) for pair in self.program.pairs]

        # Even the simplest V needs the first function value, unless it can measure progress by the distance to x*.
        is_linear_rate = self.program.shape.take is Take.LAST
        needs_value = bool(round.measure.calls) if is_linear_rate else not round.setting.minimiser
        allows_all = self.form.features == ALL_FEATURES
        is_used += [allows_all or (k == 0 and needs_value) for k in range(len(round.features.forms))]

        weights: list[Combination] = []
        for function in range(len(self.program.shape.factors)):
            weights += [{Unknown(Role.WEIGHT, (function, k)): ONE} if used else {} for k, used in enumerate(is_used)]
        return [*weights, {UNIT: ONE}]

    def _used_points(self, inequality: RateInequality, weights: Sequence[Combination]) -> set[int]:
        """Return the points whose gradient or value occurs in the step or in V.  Others need no conditions."""
        world = inequality.world  # the symbolic run of the round, which lists the points and their gradients g
        forms = [form for form, weight in zip(inequality.forms, weights, strict=True) if weight]
        vectors_in_forms = {k for form in forms for _, u, v in form.terms for k in _support(u) | _support(v)}
        used = world.asked | {point for form in forms for _, point in form.values}
        for k, point in enumerate(world.points):
            gradient = _support(point.g)
            is_proximal = not gradient.isdisjoint(_support(point.x))  # the point depends on its own gradient
            if is_proximal or not gradient.isdisjoint(vectors_in_forms):
                used.add(k)
        if world.setting.minimiser:  # the first points are x*, once for each function
            used |= set(range(len(world.curvatures)))
        return used

    def _add_inequality(self, number: int, inequality: RateInequality, factors: list[Combination]) -> None:
        """Add the equations and the matrices of one inequality.  ``factors`` are its weights, then its multipliers."""
        for values_cancel in inequality._values():
            self.equations.append(self._clear_denominators(weighted_sum(values_cancel, factors)))

        n = inequality.world.setting.n or 1
        workers = SOME_WORKERS if isinstance(n, RationalFunction) else n
        has_weights = bool(inequality.world.setting.weight_range)  # only a schedule, whose n is a number
        blocks = inequality._blocks if has_weights else gram_blocks(inequality.world.past, workers, inequality._kept)
        for index, block in enumerate(blocks):
            check_time()
            if block.weights != (1, 1) and not has_weights:  # they are 1/n and 1 - 1/n, but for SOME_WORKERS
                block = block._replace(weights=(ONE / n, 1 - ONE / n))
            self.matrices.append(self._gram_matrix(inequality, factors, (number, index), block))

        # The multiplier of a matrix inequality is itself a matrix, which must be semidefinite.
        for index, table in enumerate(inequality._matrix_conditions, 1):
            triangle = itertools.combinations_with_replacement(range(len(table)), 2)
            entries = {(i, j): self._clear_denominators(factors[table[i, j]], ONE) for i, j in triangle}
            self.matrices.append(Matrix(entries, name=(number, -index)))

    def _gram_matrix(
        self, inequality: RateInequality, factors: list[Combination], name: tuple[int, int], block: Block
    ) -> Matrix:
        """Return the matrix of the inequality's quadratic part in one block.  ``<a, b>`` adds ``(a b' + b a')/2``."""
        terms = inequality._terms
        _, block_number = name
        entries: dict[tuple[int, int], Combination] = defaultdict(lambda: defaultdict(Fraction))
        functionals: dict[tuple[int, int], dict[int, Fraction]] = {}
        labels: dict[int, tuple[int, int]] = {}
        for side in (DEVIATION, MEAN):
            unknown_vectors = inequality._kept[side]  # those that occur; ``block.places`` picks one for each column
            column_of = {unknown_vectors[k]: j for j, k in enumerate(block.places[side]) if k != ABSENT}
            labels |= {j: (vector, side) for vector, j in column_of.items()}
            vectors = [_in_columns(v.sides[side], column_of) for v in terms.vectors]

            inner_products = zip(terms.rows, terms.left, terms.right, terms.blocks, terms.factors, strict=True)
            # Each is ``coefficient <left, right>``, in the term of V or the condition with the number ``row``.
            for row, left, right, only_in, coefficient in inner_products:
                counts_here = only_in in (EVERY_BLOCK, block_number)
                if not (factors[row] and counts_here and vectors[left] and vectors[right]):
                    continue
                ((unknown, scale),) = factors[row].items()
                functionals |= {(side, k): vectors[k] for k in (left, right) if len(vectors[k]) > 1}
                for i, a in vectors[left].items():
                    half = a * (coefficient * scale * block.weights[side] / 2)
                    for j, b in vectors[right].items():
                        entries[min(i, j), max(i, j)][unknown] += half * b * (2 if i == j else 1)

        scale = common_denominator(value for entry in entries.values() for value in entry.values())
        distinct = {frozenset(v.items()): v for v in functionals.values()}
        return Matrix(
            entries={position: self._clear_denominators(entry, scale) for position, entry in entries.items()},
            functionals=[self._as_functional(v) for v in distinct.values()],
            name=name,
            columns=[labels[j] for j in range(block.order)],
            scale=scale,
        )

    def _as_functional(self, vector: Mapping[int, Scalar]) -> Functional:
        scale = common_denominator(vector.values())
        return {j: to_laurent(c * scale, self.variable_count) for j, c in vector.items()}


def _support(vector: Vec) -> set[int]:
    """Return the numbers of the basis vectors that occur on either side."""
    return {*vector.mean, *vector.dev}


def _in_columns(vector: Mapping[int, Fraction], column_of: Mapping[int, int]) -> dict[int, Fraction]:
    """Return the part of a vector that lies in a block, by the columns of its matrix."""
    return {column_of[k]: c for k, c in vector.items() if k in column_of}


def weighted_sum(coefficients: Mapping[int, Fraction], combinations: Sequence[Combination]) -> Combination:
    """Return ``sum_k coefficients[k] * combinations[k]``."""
    total: Combination = {}
    for k, c in coefficients.items():
        for unknown, scale in combinations[k].items():
            total[unknown] = total.get(unknown, ZERO) + c * scale
    return total
