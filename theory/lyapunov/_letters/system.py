"""The inequalities of :class:`RateProgram` on a chart, and those that compare its bound with the statement's."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.theory.formulas.field import check_time
from verify_rates.theory.lyapunov._letters.charts import Chart
from verify_rates.theory.lyapunov._letters.linear import UNIT, Entries, Linear, Role, Unknown
from verify_rates.theory.lyapunov._letters.scalars import (
    Laurent,
    Scalar,
    Sym,
    common_denominator,
    laurent,
    monomial,
    order_of,
    sign,
)
from verify_rates.theory.lyapunov._letters.statement import substituted
from verify_rates.theory.lyapunov.proof.rate_inequality import EVERY_BLOCK, RateInequality
from verify_rates.theory.lyapunov.proof.rate_program import RateProgram, Shape, Take
from verify_rates.theory.symbolic._scripts.random_round import Letter
from verify_rates.theory.symbolic.interpreters.blocks import ABSENT, Block, gram_blocks
from verify_rates.theory.symbolic.vectors.algebra import DEVIATION, MEAN, ONE, ZERO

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
    """

    entries: Entries
    functionals: Sequence[Functional] = ()
    name: tuple[int, int] | None = None
    columns: Sequence[tuple[int, int]] = ()
    scale: Scalar = ONE


class System:
    """Matrices and equations that are linear in the weights, the multipliers and the statement's constants."""

    def __init__(self, chart: Chart, form: Form) -> None:
        self.chart = chart
        self.form = form
        statement = chart.statement
        factors = cast("tuple[Fraction, ...]", chart.factors(form.functions))
        self.program = RateProgram(chart.round, Shape(statement.take, factors, statement.lag, form.band))
        self.plain = [field for field in chart.plain if not (field == "mu" and form.scales_mu)]
        self.matrices: list[Matrix] = []
        self.equations: list[Linear] = []
        self.guesses: dict[Unknown, float] = {}  # at the numbers of the bound
        self.charged: dict[tuple[int, Letter], Combination] = defaultdict(dict)  # by the inequality
        self.weights = self._weights()
        self.multipliers: list[list[Combination]] = []  # each is a multiple of one unknown, or 0
        for number, inequality in enumerate(self.program.inequalities):
            self._read(number, inequality)
        rows = [*self.weights, *itertools.chain(*self.multipliers)]
        self.equations += [self._linear(_sum(equation, rows)) for equation in self.program.equal_constants]
        self._compare()

    def degrees(self, unknown: Unknown) -> tuple[int, ...]:
        """Of an unknown in the plain variables."""
        if unknown.is_number:
            return (0,) * len(self.plain)
        reads_values = self.form.reads == ALL_FEATURES or bool(self.program.round.measure.forms[0].f)
        of_noise = any(unknown in own for (_, letter), own in self.charged.items() if letter is Letter.SIGMA2)
        degrees = {"mu": reads_values and "pair" in unknown.key, "n": self.form.depends_on_n or of_noise}
        return tuple(int(degrees[field]) for field in self.plain)

    def _linear(self, combination: Combination, scale: Scalar | None = None) -> Linear:
        scale = common_denominator(combination.values()) if scale is None else scale
        terms = ((unknown, laurent(value * scale, self.chart.count)) for unknown, value in combination.items())
        return {(unknown, exponents): c for unknown, polynomial in terms for exponents, c in polynomial.items()}

    def _at_least_zero(self, combination: Combination) -> None:
        count = self.chart.count
        orders = [order_of(value, count) for value in combination.values()]
        plain = range(count - len(self.plain), count)
        clearing = [max([0, *(-order[k] for order in orders)]) if k in plain else 0 for k in range(count)]
        scale = common_denominator(combination.values()) * monomial(tuple(clearing))
        self.matrices.append(Matrix({(0, 0): self._linear(combination, scale)}))

    # --- the program -------------------------------------------------------------------------------------------------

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

    def _used_points(self, inequality: RateInequality) -> set[int]:
        world = inequality.world
        forms = [form for form, weight in zip(inequality.forms, self.weights, strict=True) if weight]
        vectors = [v for form in forms for _, *both in form.terms for v in both]
        touched = {k for v in vectors for k in (*v.mean, *v.dev)}
        used = world.asked | {point for form in forms for _, point in form.values}
        for k, point in enumerate(world.points):
            is_proximal = not {*point.x.mean, *point.x.dev}.isdisjoint({*point.g.mean, *point.g.dev})
            if is_proximal or not touched.isdisjoint({*point.g.mean, *point.g.dev}):
                used.add(k)
        return used | set(range(len(world.curvatures) * world.setting.minimiser))

    def _multipliers(self, number: int, inequality: RateInequality) -> Iterator[Combination]:
        used = self._used_points(inequality)
        statement = self.chart.statement
        shares_of_start, _ = self._shares
        affordable = statement.start if number in shares_of_start else statement.floor
        for condition in inequality.conditions:
            kind, *points = condition.name
            is_idle = kind in OF_POINTS and not used.issuperset(points)
            if is_idle or (condition.letter and condition.letter not in affordable):
                yield {}
                continue
            unknown = Unknown(Role.MULTIPLIER, (number, *condition.name))
            scale = common_denominator(c for c, _, _ in condition.form.terms)
            if condition.signed:
                self._at_least_zero({unknown: ONE})
            if condition.letter:
                self.charged[number, condition.letter][unknown] = scale * condition.size
            yield {unknown: scale}

    def _read(self, number: int, inequality: RateInequality) -> None:
        self.multipliers.append(list(self._multipliers(number, inequality)))
        rows = [*self.weights, *self.multipliers[-1]]
        self.equations += [self._linear(_sum(equation, rows)) for equation in inequality._values()]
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
            vectors = [{columns[k]: c for k, c in v.sides[side].items() if k in columns} for v in terms.vectors]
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
        return {j: laurent(c * scale, self.chart.count) for j, c in vector.items()}

    # --- the bound ---------------------------------------------------------------------------------------------------

    @property
    def _shares(self) -> tuple[dict[int, Scalar], dict[int, Scalar]]:
        """At most so often the constant of each inequality counts in the start, and in the floor."""
        factors = self.program.shape.factors
        if self.program.shape.take is not Take.LAST:
            return {0: ONE, 1: ONE}, {2: ONE}
        of_descents: dict[int, Scalar] = {k: 1 / (1 - factor) for k, factor in enumerate(factors, 1 + len(factors))}
        return dict.fromkeys(range(1, 1 + len(factors)), ONE), {0: ONE, **of_descents}

    def _starts_below_floor(self, letter: Letter) -> bool:
        """As ``(1 - q^k) floor`` does.  Only the first value must then be paid for, since V rises in the same way."""
        statement = self.chart.statement
        if statement.take is not Take.LAST or self.form.functions > 1 or statement.constants:
            return False
        return letter in statement.floor and sign(self.chart.scalar(statement.start[letter])) == -1

    def _compare(self) -> None:
        statement = self.chart.statement
        constants = {name: Unknown(Role.CONSTANT, (name,)) for name in statement.constants}
        self.guesses |= {unknown: statement.constants[name] for name, unknown in constants.items()}
        progress = 1 - self.program.shape.factors[0] or ONE
        parts = zip(("start", "floor"), (statement.start, statement.floor), self._shares, (ONE, progress), strict=True)
        for part, terms, own_shares, unit in parts:
            for letter, stated in terms.items():
                term, shares = stated, own_shares
                if part == "start" and self._starts_below_floor(letter):
                    term, shares = stated + statement.floor[letter], own_shares | {0: ONE}
                none = dict.fromkeys(constants, 0)
                given = self.chart.scalar(substituted(term, none))
                budget = {
                    unknown: self.chart.scalar(substituted(term, none | {name: 1})) - given
                    for name, unknown in constants.items()
                }
                charges = [(share, self.charged.get((number, letter), {})) for number, share in shares.items()]
                if given:
                    budget[Unknown(Role.SHARE, (part, letter))] = given
                    self.guesses[Unknown(Role.SHARE, (part, letter))] = 1.0
                for share, charged in charges:
                    budget |= {unknown: -share * size for unknown, size in charged.items()}
                self._at_least_zero({unknown: unit * value for unknown, value in budget.items() if value})
        for unknown in constants.values():
            self._at_least_zero({unknown: ONE})


def _sum(factors: Mapping[int, Fraction], rows: Sequence[Combination]) -> Combination:
    total: Combination = {}
    for row, c in factors.items():
        for unknown, scale in rows[row].items():
            total[unknown] = total.get(unknown, ZERO) + c * scale
    return total
