"""Cover the region of a theorem with boxes (0, 1]^m, in which the step size and the parameters are rational functions.

The prover can show that a polynomial matrix is semidefinite on a box.  But a region such as ``gamma <= min(delta, p)``
is no box, and a minimum is no polynomial.  So the region is split into parts, the *charts*, with a proof for each.

The first variable is t, with ``gamma = t * limit``, where the limit is the theorem's largest step size.  Each parameter
has one more, as in ``delta = u`` or ``beta = 1 - u``.  A *cut* (i, j) keeps the part of the box where ``u_i <= u_j``,
and stretches it to a whole box again, by ``u_i = u_i' u_j``.  The limit ``min(delta, p)`` needs two charts:

    delta <= p:    p = v,        delta = u v,    gamma = t u v
    p <= delta:    delta = u,    p = u v,        gamma = t u v

After enough cuts, a minimum or a sum of monomials is one *leading* monomial times a function that stays away from 0.
In the first chart, ``delta + p = v (1 + u)``.

The strong convexity mu and the number n of workers are *low-degree* parameters if nothing else depends on them.  The
proof is then a polynomial of low degree in mu and 1/n, which is much cheaper to find.  To keep that, a limit such as
``gamma <= p^2/mu`` may be read as one on mu: ``mu <= min(1, p^2/gamma)``.  The cuts then compare gamma with p^2.  Where
gamma is the larger, the limit *binds*, and ``mu = w p^2/gamma`` for a variable w.  Elsewhere ``mu = w``.  On both sides
a proof is often affine in w.

A ``Scalar`` is a rational function of a chart's variables.  V is the Lyapunov function.
"""

import itertools
from collections.abc import Iterable
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property

import numpy as np
import sympy as sp

from verify_rates.theory._lyapunov.proof.rate_program import RateProgram, Shape, Take
from verify_rates.theory._lyapunov.prove_theorem.branches import branch_conditions
from verify_rates.theory._lyapunov.prove_theorem.linear_forms import divides
from verify_rates.theory._lyapunov.prove_theorem.parametric_round import ParametricRound
from verify_rates.theory._lyapunov.prove_theorem.sample import ParametricSample, SampleWithAbsentWorkers
from verify_rates.theory._lyapunov.prove_theorem.scalars import (
    Exponents,
    RationalFunction,
    Scalar,
    monomial,
    order_of,
    scalar_of,
    sign,
    terms_of,
    value_at,
)
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, Parameter, RateStatement, with_values
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO
from verify_rates.theory._worst_case.question import WorstCaseQuestion

LOW_DEGREE_FIELDS = ("mu", "n")
MIN_FAST_PROGRESS = Fraction(1, 4)  # 1 - r for the second Lyapunov function's factor r, where all variables are 1
ROUNDINGS = (1, Fraction(5, 4), Fraction(3, 2), 2)  # factors on a rounded limit; the first that is large enough wins
NEAR_ZERO = Fraction(1, 2**10)  # limits are compared where all variables have this value, so that orders decide
Cut = tuple[int, int]


def _names_in(*expressions: sp.Expr | tuple[sp.Expr, ...]) -> set[str]:
    return {s.name for s in sp.Tuple(*expressions).free_symbols}


def _is_at_least(first: Scalar, second: Scalar) -> bool:
    """Return whether the sign test shows ``first >= second`` on the whole box."""
    return sign(first - second) in (0, 1)


@dataclass(frozen=True)
class Chart:
    """A part of a statement's region, as a box.

    Attributes
    ----------
    statement : the theorem.  Its ``values`` give the numbers of the method and the problem, as formulas in parameters.
    cuts : those that lead from the whole box to this chart, in their order.
    rounds_limit : the limit on the step size is rounded up to a monomial, so the chart may cover longer steps too.
    divides_features : V uses a momentum m in place of ``beta m``, whose weight may need a pole at beta = 0.
    solves_limits_for : those of "mu" and "n" for which a limit on the step size is solved, where that is possible.
    """

    statement: RateStatement
    cuts: tuple[Cut, ...] = ()
    rounds_limit: bool = False
    divides_features: bool = False
    solves_limits_for: tuple[str, ...] = ()

    # --- the variables -----------------------------------------------------------------------------------------------

    @cached_property
    def low_degree(self) -> dict[str, Parameter]:
        """The low-degree parameters, under the keys "mu" and "n".  No other number of the problem may depend on them.

        If m of n workers are sampled, the parameter under "n" is m, and n is m over the sampled fraction.
        """
        values = self.statement.values
        found: dict[str, Parameter] = {}
        for field, parameter in itertools.product(LOW_DEGREE_FIELDS, self.statement.parameters):
            value = values.get("sampled" if field == "n" and "sampled" in values else field)
            stands_for_field = getattr(value, "name", None) == parameter.name
            other_values = [other for name, other in values.items() if name not in (field, "sampled")]
            occurs_elsewhere = parameter.name in _names_in(*other_values)
            if stands_for_field and not occurs_elsewhere and self._limits_allow(field, parameter, found.values()):
                found[field] = parameter
        return found

    def _limits_allow(self, field: str, parameter: Parameter, earlier: Iterable[Parameter]) -> bool:
        """Return whether a parameter can be low-degree: no limit has it, or all that do can be solved for it."""
        limits = self.statement.limits
        with_parameter = [limit for limit in limits if parameter.name in _names_in(limit)]
        if not with_parameter:
            return True
        low_degree = {parameter.name, *(other.name for other in earlier)}
        has_other_limit = any(low_degree.isdisjoint(_names_in(limit)) for limit in limits)
        numerators = (limit * parameter.variable for limit in with_parameter)  # p^2, for the limit p^2/mu
        return field in self.solves_limits_for and has_other_limit and low_degree.isdisjoint(_names_in(*numerators))

    @cached_property
    def parameters(self) -> list[Parameter]:
        """The parameters in the order of their variables, which follow t.  The low-degree ones come last."""
        last = list(self.low_degree.values())
        return [*(parameter for parameter in self.statement.parameters if parameter not in last), *last]

    @property
    def variable_count(self) -> int:
        """The dimension of the box."""
        return 1 + len(self.parameters)

    @cached_property
    def uncut_variables(self) -> list[Exponents]:
        """The variables of the uncut box, as monomials in those of the chart.  After the cut (1, 2), u is u' v."""
        monomials = np.eye(self.variable_count, dtype=int).tolist()
        for (i, j), exponents in itertools.product(self.cuts, monomials):
            exponents[j] += exponents[i]
        return list(map(tuple, monomials))

    @cached_property
    def _parameter_values(self) -> dict[str, Scalar]:
        """The parameters as functions on the chart, as if no limit were binding."""
        pairs = zip(self.parameters, self.uncut_variables[1:], strict=True)
        return {parameter.name: parameter.value(monomial(exponents)) for parameter, exponents in pairs}

    # --- the step size -----------------------------------------------------------------------------------------------

    @cached_property
    def _limits(self) -> list[Scalar]:
        """The limits on the step size that have no low-degree parameter."""
        low_degree = {parameter.name for parameter in self.low_degree.values()}
        limits = (limit for limit in self.statement.limits if low_degree.isdisjoint(_names_in(limit)))
        return [scalar_of(limit, self._parameter_values) for limit in limits]

    def _limits_with(self, parameter: Parameter) -> dict[int, Scalar]:
        """Return the limits that have a low-degree parameter, by their indices, at mu = 1 or n = 1: p^2 for p^2/mu."""
        values = self._parameter_values | {parameter.name: parameter.value(ONE)}
        numbered = enumerate(self.statement.limits)
        return {k: scalar_of(limit, values) for k, limit in numbered if parameter.name in _names_in(limit)}

    def _smallest(self, limits: Iterable[Scalar]) -> Scalar:
        return min(limits, key=lambda limit: value_at(limit, [NEAR_ZERO] * self.variable_count))

    @cached_property
    def limit(self) -> Scalar:
        """The largest step size on this chart.  It is at least one of the statement's limits."""
        if not self._limits:
            fixed = self.statement.values.get(STEP_SIZE, getattr(self.statement.question.hyper, STEP_SIZE, ONE))
            return scalar_of(fixed, self._parameter_values)
        smallest = self._smallest(self._limits)
        return self._round_up_to_monomial(smallest) if self.rounds_limit else smallest

    def _round_up_to_monomial(self, limit: Scalar) -> Scalar:
        """Return a multiple of the leading monomial that is at least the limit, such as u for ``u/(1 + v)``.

        If none is found, return the limit itself.
        """
        leading = monomial(order_of(limit, self.variable_count))
        corners = itertools.product((ZERO, ONE), repeat=self.variable_count)
        try:
            coefficient = max(value_at(limit / leading, corner) for corner in corners)
        except ZeroDivisionError:
            return limit
        candidates = (rounding * coefficient * leading for rounding in ROUNDINGS)
        return next((candidate for candidate in candidates if _is_at_least(candidate, limit)), limit)

    @cached_property
    def _step_size(self) -> Scalar:
        t = monomial(self.uncut_variables[0])
        return t * self.limit if self._limits else self.limit

    @cached_property
    def binding_limits(self) -> dict[Parameter, int]:
        """For each low-degree parameter that a limit binds on this chart, the index of that limit."""
        binding = {}
        for parameter in self.low_degree.values():
            limits = self._limits_with(parameter)
            smallest = self._smallest([self._step_size, *limits.values()])
            if sign(self._step_size - smallest) == 1:
                binding[parameter] = next(k for k, limit in limits.items() if limit == smallest)
        return binding

    @property
    def respects_limits(self) -> bool:
        """Whether the step size stays within all limits that were solved for mu or n."""
        indices = [index for parameter in self.low_degree.values() for index in self._limits_with(parameter)]
        return all(_is_at_least(self.evaluate(self.statement.limits[index]), self._step_size) for index in indices)

    # --- the method on the chart -------------------------------------------------------------------------------------

    @cached_property
    def values(self) -> dict[str, Scalar]:
        """The parameters and the step size, as functions on the chart."""
        values = {"L": ONE, **self._parameter_values, STEP_SIZE: self._step_size}
        for parameter, index in self.binding_limits.items():
            w = monomial(self.uncut_variables[1 + self.parameters.index(parameter)])
            values[parameter.name] = parameter.value(w * self._limits_with(parameter)[index] / self._step_size)
        return values

    def evaluate(self, expression: sp.Expr) -> Scalar:
        """Return an expression of the statement as a function on the chart."""
        return scalar_of(expression, self.values)

    @cached_property
    def _fields(self) -> dict[str, object]:
        """The hyper-parameters and the problem's constants that depend on the parameters."""
        return {
            name: tuple(map(self.evaluate, value)) if isinstance(value, tuple) else self.evaluate(value)
            for name, value in self.statement.values.items()
        }

    @cached_property
    def question(self) -> WorstCaseQuestion:
        """The method and its class of problems, with functions on the chart in place of their numbers."""
        question = self.statement.question
        step_size = {STEP_SIZE: self.values[STEP_SIZE]} if STEP_SIZE in question.hyper._fields else {}
        return with_values(question, self._fields | step_size)

    @cached_property
    def round(self) -> ParametricRound:
        """One round of the method, with these functions as its numbers."""
        statement = self.statement
        return ParametricRound(
            self.question.assuming(mu=ZERO),
            ahead=statement.ahead,
            one_matrix=statement.one_matrix,
            item_by_item=True,
            strong_convexity=self.question.setting.mu,
            divides_features=self.divides_features,
            sample_type=SampleWithAbsentWorkers if statement.counts_absent_workers else ParametricSample,
        )

    def branch_conditions(self) -> list[Scalar]:
        """Return the functions at whose zeros the step may take another branch.  A proof does not hold there."""
        return branch_conditions(self.round, self.variable_count)

    @cached_property
    def _programs(self) -> dict[Shape, RateProgram]:
        return {}

    def program(self, factors: tuple[Fraction, ...], band: int) -> RateProgram:
        """Return the inequalities that Lyapunov functions with these contraction factors must satisfy.

        Each point has interpolation inequalities with ``band`` neighbours.  The result is cached, since it is the same
        for every choice of the terms of V.
        """
        shape = Shape(self.statement.take, factors, self.statement.lag, band, self._has_momentum_after_delay)
        return self._programs.setdefault(shape, RateProgram(self.round, shape))

    # --- the contraction factors -------------------------------------------------------------------------------------

    @property
    def _has_momentum_after_delay(self) -> bool:
        """Whether delayed messages enter a momentum.  The second function can only cover that if it is slow too."""
        return "tau" in self.statement.values and self.round.gathers_arrivals

    def contraction_factors(self, count: int) -> tuple[Scalar, ...]:
        """Return q in ``E V(next state) <= q V + errors``, for each of one or two Lyapunov functions.

        The first is the factor of the statement's linear rate.  A bound on the mean over k rounds has q = 1.
        """
        if self.statement.take is not Take.LAST:
            return (ONE,)
        q = self.evaluate(self.statement.factor)
        return (q,) if count == 1 else (q, self._fast_factor(q))

    def _fast_factor(self, q: Scalar) -> Scalar:
        """Return the factor r of the second function, which covers what settles quickly, such as an error memory.

        It is about the q of the longest step at mu = L.  For error feedback, that is ``1 - delta/4``.
        """
        count = self.variable_count
        progress = self._largest_progress()
        order = order_of(progress, count)
        if self._has_momentum_after_delay:  # each parameter slows it by one power at most
            product = self.evaluate(sp.Mul(*(parameter.normalised for parameter in self.statement.parameters)))
            return 1 - MIN_FAST_PROGRESS * monomial(tuple(map(min, order, order_of(product, count))))

        leading = monomial(order)
        coefficient = value_at(progress / leading, [ZERO] * count)
        rounded = min(ONE, max(MIN_FAST_PROGRESS, coefficient)) * leading
        is_faster_than_q = sign(q - 1 + rounded) == 1
        return 1 - (rounded if is_faster_than_q else progress)

    def _largest_progress(self) -> Scalar:
        """Return the *progress* 1 - q of a round, for the longest step and at mu = L."""
        statement = self.statement
        limits = [self.limit]
        if "mu" in self.low_degree:
            limits += self._limits_with(self.low_degree["mu"]).values()
        longest = self._smallest(limits)
        if "tau" in statement.values and not self._has_momentum_after_delay:  # a memory settles as without the delay
            at_one = {parameter.name: parameter.value(ONE) for parameter in self.low_degree.values()}
            values = self._parameter_values | at_one | {"tau": ONE}
            longest = self._smallest(scalar_of(limit, values) for limit in statement.limits)

        curvatures = _names_in(*(statement.values.get(name, sp.S.One) for name in ("mu", "pl")))
        return 1 - scalar_of(statement.factor, self.values | dict.fromkeys(curvatures, ONE) | {STEP_SIZE: longest})

    # --- cuts --------------------------------------------------------------------------------------------------------

    def split(self, cut: Cut) -> list[Chart]:
        """Return the two charts on both sides of the diagonal ``u_i = u_j``."""
        return [replace(self, cuts=(*self.cuts, side)) for side in (cut, cut[::-1])]

    @property
    def needed_cut(self) -> Cut | None:
        """A cut towards charts in which the step size and all denominators have one leading monomial, or None."""
        for terms in self._sums_of_monomials():
            if not terms:
                continue
            leading, *others = sorted(terms, key=sum)
            for other in others:
                if not divides(leading, other):  # each is the larger one somewhere, as u and v are
                    differences = [a - b for a, b in zip(leading, other, strict=True)]
                    return differences.index(max(differences)), differences.index(min(differences))
        return None

    def _sums_of_monomials(self) -> list[list[Exponents]]:
        """Return the terms of each sum that needs a leading one.

        These are the denominators, the limits, and their minimum.  That counts as the sum of the reciprocals, since
        ``1/min(u, v)`` is about ``1/u + 1/v``.
        """
        fields = [value for value in self._fields.values() if isinstance(value, RationalFunction)]
        limits = [limit for limit in self._limits if isinstance(limit, RationalFunction)]
        polynomials = [*(value.bottom for value in (*fields, *limits)), *(limit.top for limit in limits)]
        sums = [list(terms_of(polynomial)) for polynomial in polynomials]

        minima = [self._limits]
        minima += [[self._step_size, *self._limits_with(parameter).values()] for parameter in self.low_degree.values()]
        return sums + [self._reciprocal_terms(minimum) for minimum in minima]

    def _reciprocal_terms(self, limits: Iterable[Scalar]) -> list[Exponents]:
        return [order_of(1 / limit, self.variable_count) for limit in limits]
