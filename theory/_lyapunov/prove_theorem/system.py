"""The inequalities of :class:`RateProgram` on a chart, and those that compare its bound with the statement's.

The first say that the Lyapunov function V lies above the measure, is bounded at the start, and descends in each round.
A chart is a part of the parameters' region (``charts.py``).

An assumption such as ``E|noise|^2 <= sigma2`` with the multiplier lambda adds ``lambda sigma2`` to its inequality: it
*charges* lambda to the *letter* sigma2.  In a descent with the factor q, that adds up to ``lambda sigma2/(1 - q)`` in
the floor.  So a stated floor ``C gamma sigma2/mu`` gives the further inequality ``(1 - q) C gamma/mu - lambda >= 0``.

``System`` makes the unknown weights of V, then the multipliers of each inequality (``_multipliers``), and its matrices
(``reading.py``).  It removes a direction in which they must vanish (``flat.py``).  Last, ``_compare`` adds one such
further inequality for each letter of the start and of the floor.
"""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterator
from fractions import Fraction
from typing import cast

from verify_rates.theory._lyapunov.proof.rate_inequality import RateInequality
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.charts import Chart
from verify_rates.theory._lyapunov.prove_theorem.flat import take_out_slopes
from verify_rates.theory._lyapunov.prove_theorem.linear import Role, Unknown
from verify_rates.theory._lyapunov.prove_theorem.reading import (
    ALL_FEATURES,
    OF_POINTS,
    Combination,
    Form,
    Matrix,
    ProgramInLetters,
    weighted_sum,
)
from verify_rates.theory._lyapunov.prove_theorem.scalars import (
    Scalar,
    common_denominator,
    monomial,
    order_of,
    sign,
)
from verify_rates.theory._lyapunov.prove_theorem.statement import substituted
from verify_rates.theory._symbolic.scripts.random_round import SETTLED_DEVIATIONS, Letter
from verify_rates.theory._symbolic.vectors.algebra import ONE

MOST_FOR_DRAWS = Fraction(16)  # a multiplier of one mixing matrix in the block of a draw, over that of the state


class System(ProgramInLetters):
    """Matrices and equations that are linear in the weights, the multipliers and the statement's constants."""

    def __init__(self, chart: Chart, form: Form) -> None:
        self.chart = chart
        factors = cast("tuple[Fraction, ...]", chart.factors(form.functions))
        super().__init__(chart.program(factors, form.band), form, chart.count)
        self.plain = [field for field in chart.plain if not (field == "mu" and form.scales_mu)]
        self.guesses: dict[Unknown, float] = {}  # at the numbers of the bound
        self.charged: dict[tuple[int, Letter], Combination] = defaultdict(dict)  # by the inequality
        self.weights = self._weights()
        self.multipliers: list[list[Combination]] = []  # each is a multiple of one unknown, or 0
        for number, inequality in enumerate(self.program.inequalities):
            self.multipliers.append(list(self._multipliers(number, inequality)))
            self._read(number, inequality, [*self.weights, *self.multipliers[-1]])
        take_out_slopes(self)
        self._bound_mixed_draws()
        rows = [*self.weights, *itertools.chain(*self.multipliers)]
        self.equations += [self._linear(weighted_sum(equation, rows)) for equation in self.program.equal_constants]
        self._compare()

    def degrees(self, unknown: Unknown) -> tuple[int, ...]:
        """Of an unknown in the plain variables."""
        if unknown.is_number:
            return (0,) * len(self.plain)
        reads_values = self.form.reads == ALL_FEATURES or bool(self.program.round.measure.forms[0].f)
        letters = {letter for (_, letter), own in self.charged.items() if unknown in own}
        depends_on_n = self.form.depends_on_n or Letter.SIGMA2 in letters
        if self.chart.statement.counts_absent_workers:  # the others would take up room that is gone at m = n
            depends_on_n = bool(letters - {Letter.D}) and "drift" not in unknown.key
        degrees = {"mu": reads_values and "pair" in unknown.key, "n": depends_on_n}
        return tuple(degrees[field] * (1 + self.chart.plain[field].root) for field in self.plain)

    def _at_least_zero(self, combination: Combination) -> None:
        count = self.chart.count
        orders = [order_of(value, count) for value in combination.values()]
        clearing = [0] * count  # the plain variables must stand in no denominator
        for k in range(count - len(self.plain), count):
            clearing[k] = max([0, *(-order[k] for order in orders)])
        scale = common_denominator(combination.values()) * monomial(tuple(clearing))
        self.matrices.append(Matrix({(0, 0): self._linear(combination, scale)}))

    # --- the program -------------------------------------------------------------------------------------------------

    def _multipliers(self, number: int, inequality: RateInequality) -> Iterator[Combination]:
        used = self._used_points(inequality, self.weights)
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

    def _bound_mixed_draws(self) -> None:
        """Two calls may mix the same noise.  Their multipliers in its block could then grow without limit."""
        for inequality, rows in zip(self.program.inequalities, self.multipliers, strict=True):
            pairs = zip(inequality.conditions, rows, strict=True)
            own = {one.name: row for one, row in pairs if one.entry and one.entry[0] == one.entry[1]}
            for (*call, block), row in own.items() if self.chart.statement.one_matrix else ():
                if block != SETTLED_DEVIATIONS and (settled := own.get((*call, SETTLED_DEVIATIONS))):
                    self._at_least_zero(weighted_sum({0: MOST_FOR_DRAWS, 1: -ONE}, [settled, row]))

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
