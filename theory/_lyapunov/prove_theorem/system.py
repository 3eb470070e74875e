"""All constraints that a proof of a statement must satisfy, on one part of the parameters' region (a ``Chart``).

The theorem bounds a *measure*, such as ``|grad f|^2``, by ``q^k start + floor`` or ``start/k + floor``.  D is the
initial error.  The proof has one or two Lyapunov functions V, and V' is the value after a round.  The inequalities of
:class:`RateProgram` are numbered in this order, with one start and one descent for each function:

    above      V >= measure
    start      V <= (multiples of D, sigma2, ...)   in the first state
    descent    E V' <= q V + (multiples of sigma2, ...)   in every round

An assumption such as ``E|noise|^2 <= sigma2`` with the multiplier lambda adds the error ``lambda sigma2`` to its
inequality.  In a descent, these errors add up to ``lambda sigma2/(1 - q)`` in the floor.  So a stated floor
``C gamma sigma2/mu`` gives the further constraint ``(1 - q) C gamma/mu - lambda >= 0``.  There is one such constraint
for each source of error (a ``Letter``: D, sigma2, ...) in the start, and one for each in the floor.

Each use of an assumption is a *condition*.  The constraints are collected here, and solved in ``parametric_sdp.py``.
"""

import itertools
from collections import defaultdict
from collections.abc import Iterator, Mapping
from fractions import Fraction
from typing import cast

import sympy as sp

from verify_rates.theory._lyapunov.proof.rate_inequality import RateInequality
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.charts import Chart
from verify_rates.theory._lyapunov.prove_theorem.linear_forms import Role, Unknown
from verify_rates.theory._lyapunov.prove_theorem.matrices import (
    ALL_FEATURES,
    POINT_CONDITIONS,
    Combination,
    Matrix,
    ParametricProgram,
    ProofForm,
    weighted_sum,
)
from verify_rates.theory._lyapunov.prove_theorem.null_vector import impose_null_vector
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

ABOVE = 0  # the number of the inequality V >= measure
MAX_GOSSIP_RATIO = Fraction(16)  # a gossip's multiplier for fresh noise, over its multiplier for the state


class System(ParametricProgram):
    """Matrices and equations that are linear in the weights, the multipliers and the statement's constants.

    Attributes
    ----------
    low_degree : those of "mu" and "n" in which the unknowns are polynomials of a fixed low degree.
    guesses : a guess at each number of the bound.
    errors : by the number of an inequality and a source of error, the multiple of that source that it adds.
    multipliers : for each inequality and each of its conditions, a multiple of one unknown, or 0.
    """

    def __init__(self, chart: Chart, form: ProofForm) -> None:
        self.chart = chart
        factors = cast("tuple[Fraction, ...]", chart.contraction_factors(form.functions))
        super().__init__(chart.program(factors, form.band), form, chart.variable_count)
        self.low_degree = [field for field in chart.low_degree if not (field == "mu" and form.scales_mu)]
        self.guesses: dict[Unknown, float] = {}
        self.errors: dict[tuple[int, Letter], Combination] = defaultdict(dict)

        self.weights = self._make_weights()
        self.multipliers: list[list[Combination]] = []
        for number, inequality in enumerate(self.program.inequalities):
            self.multipliers.append(list(self._make_multipliers(number, inequality)))
            self._add_inequality(number, inequality, [*self.weights, *self.multipliers[-1]])
        impose_null_vector(self)
        self._bound_gossip_multipliers()

        all_factors = [*self.weights, *itertools.chain(*self.multipliers)]
        for equation in self.program.equal_constants:  # multipliers that several descents must have in common
            self.equations.append(self._clear_denominators(weighted_sum(equation, all_factors)))
        self._require_stated_bound()

    def degrees(self, unknown: Unknown) -> tuple[int, ...]:
        """Return the degree of an unknown function in each low-degree variable.  It is affine in mu or 1/n at most."""
        if unknown.is_constant:
            return (0,) * len(self.low_degree)
        has_values = self.form.features == ALL_FEATURES or bool(self.program.round.measure.forms[0].f)
        sources = {source for (_, source), multipliers in self.errors.items() if unknown in multipliers}
        depends_on_n = self.form.depends_on_n or Letter.SIGMA2 in sources
        if self.chart.statement.counts_absent_workers:  # the others would take up room that is gone at m = n
            depends_on_n = bool(sources - {Letter.D}) and "drift" not in unknown.key
        # The key of a multiplier names its condition: "pair" is smooth convex interpolation between two points.
        is_affine = {"mu": has_values and "pair" in unknown.key, "n": depends_on_n}

        def degree(field: str) -> int:
            if not is_affine[field]:
                return 0
            return 2 if self.chart.low_degree[field].root else 1  # 1/n is the square of the variable 1/sqrt(n)

        return tuple(map(degree, self.low_degree))

    def _require_nonnegative(self, combination: Combination) -> None:
        """Add ``combination >= 0`` as a 1 x 1 matrix, multiplied so that it is a polynomial in mu and 1/n."""
        count = self.chart.variable_count
        orders = [order_of(value, count) for value in combination.values()]
        poles = [0] * count
        for k in range(count - len(self.low_degree), count):
            poles[k] = max([0, *(-order[k] for order in orders)])
        scale = common_denominator(combination.values()) * monomial(tuple(poles))
        self.matrices.append(Matrix({(0, 0): self._clear_denominators(combination, scale)}))

    # --- the multipliers ---------------------------------------------------------------------------------------------

    def _make_multipliers(self, number: int, inequality: RateInequality) -> Iterator[Combination]:
        """Yield the multiplier of each condition, and record the errors that they add."""
        used_points = self._used_points(inequality, self.weights)
        statement = self.chart.statement
        in_start, _ = self._accumulation()
        stated_sources = statement.start if number in in_start else statement.floor
        for condition in inequality.conditions:
            kind, *points = condition.name
            is_useless = kind in POINT_CONDITIONS and not used_points.issuperset(points)
            adds_unstated_error = condition.letter and condition.letter not in stated_sources
            if is_useless or adds_unstated_error:
                yield {}
                continue
            unknown = Unknown(Role.MULTIPLIER, (number, *condition.name))
            scale = common_denominator(c for c, _, _ in condition.form.terms)
            if condition.signed:  # the multiplier of an equation may have any sign
                self._require_nonnegative({unknown: ONE})
            if condition.letter:
                self.errors[number, condition.letter][unknown] = scale * condition.size
            yield {unknown: scale}

    def _bound_gossip_multipliers(self) -> None:
        """Bound a gossip's multiplier in the block of each random draw by a multiple of that in the state's block.

        The condition on the mixing matrix holds apart for the state and for each fresh noise, with a multiplier each.
        Two calls may mix the same noise by the same matrix.  Their multipliers could then grow without limit.
        """
        if not self.chart.statement.one_matrix:
            return
        for inequality, multipliers in zip(self.program.inequalities, self.multipliers, strict=True):
            diagonal = {
                condition.name: multiplier
                for condition, multiplier in zip(inequality.conditions, multipliers, strict=True)
                if condition.entry and condition.entry[0] == condition.entry[1]
            }
            for (*call, block), for_draw in diagonal.items():
                if block != SETTLED_DEVIATIONS and (for_state := diagonal.get((*call, SETTLED_DEVIATIONS))):
                    self._require_nonnegative(weighted_sum({0: MAX_GOSSIP_RATIO, 1: -ONE}, [for_state, for_draw]))

    # --- the bound ---------------------------------------------------------------------------------------------------

    def _accumulation(self) -> tuple[dict[int, Scalar], dict[int, Scalar]]:
        """Return how often at most the error of each inequality counts in the bound's start, and in its floor."""
        factors = self.program.shape.factors
        starts = range(1, 1 + len(factors))
        if self.program.shape.take is not Take.LAST:  # the descents telescope, and are divided by k
            return {ABOVE: ONE, 1: ONE}, {2: ONE}
        geometric_sums: dict[int, Scalar] = {k: 1 / (1 - q) for k, q in enumerate(factors, starts.stop)}
        return dict.fromkeys(starts, ONE), {ABOVE: ONE, **geometric_sums}

    def _rises_to_floor(self, source: Letter) -> bool:
        """Return whether a source has a negative start, as in ``(1 - q^k) floor``."""
        statement = self.chart.statement
        if statement.take is not Take.LAST or self.form.functions > 1 or statement.constants:
            return False
        return source in statement.floor and sign(self.chart.evaluate(statement.start[source])) == -1

    def _require_stated_bound(self) -> None:
        """Require that each term of the stated bound covers the errors that the proof makes."""
        statement = self.chart.statement
        constants = {_constant(name): guess for name, guess in statement.constants.items()}
        self.guesses |= constants
        in_start, in_floor = self._accumulation()

        for source, term in statement.start.items():
            if self._rises_to_floor(source):  # V rises in the same way, so only the bound at k = 0 must be covered
                self._require_term("start", source, term + statement.floor[source], in_start | {ABOVE: ONE}, ONE)
            else:
                self._require_term("start", source, term, in_start, ONE)
        progress = 1 - self.program.shape.factors[0] or ONE  # it cancels the denominator 1 - q
        for source, term in statement.floor.items():
            self._require_term("floor", source, term, in_floor, progress)

        for unknown in constants:
            self._require_nonnegative({unknown: ONE})

    def _require_term(
        self, part: str, source: Letter, term: sp.Expr, accumulation: Mapping[int, Scalar], scale: Scalar
    ) -> None:
        """Require ``scale * (term - accumulated errors) >= 0``, for one source in the start or in the floor."""
        # The term is affine in the unknown constants, so its values at 0 and at the unit vectors determine it.
        all_zero = dict.fromkeys(self.chart.statement.constants, 0)
        given = self.chart.evaluate(substituted(term, all_zero))
        surplus = {
            _constant(name): self.chart.evaluate(substituted(term, all_zero | {name: 1})) - given for name in all_zero
        }
        if given:
            factor = Unknown(Role.GIVEN_TERM, (part, source))
            surplus[factor] = given
            self.guesses[factor] = 1.0
        for number, times in accumulation.items():
            surplus |= {unknown: -times * size for unknown, size in self.errors.get((number, source), {}).items()}
        self._require_nonnegative({unknown: scale * value for unknown, value in surplus.items() if value})


def _constant(name: str) -> Unknown:
    return Unknown(Role.CONSTANT, (name,))
