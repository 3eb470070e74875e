"""The induction that proves a bound for all rounds, as matrices of polynomials in ``u = shift/(k + shift)``.

The Lyapunov function V has weights that are polynomials in u.  The bound has one *level* for the initial error D and
for each constant of noise and heterogeneity, a polynomial too.  A *charge* is what the assumptions add in one round,
such as ``gamma^2 sigma2/n`` for SGD.  With u' for the next round:

    above      V(u) >= the measure
    start      V(1) <= the levels at 1
    descent    E V(u') <= factor(u) V(u) + charges(u),   where   factor(u) level(u) + charge(u) <= level(u')

So E V stays below the levels.  For example, the factor ``1 - 2/k`` and a charge ``c/k^2`` allow the level ``c/k``.
A second function W, with levels of its own, may take V's place above the measure:

    descent    E W(u') <= factor(u) (settling V(u) + (1 - settling) W(u)) + charges(u)

W then forgets the noise in fields that settle quickly, such as an error memory, and follows V.

A ``BoundForm`` fixes the factor and the powers of u in the levels.  ``Induction`` poses the inequalities in the order
above (``_add``), and compares the charges with the levels (``_compare``).
"""

import enum
import itertools
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.theory._lyapunov.proof.rate_inequality import RateInequality
from verify_rates.theory._lyapunov.proof.rate_program import RateProgram, _Traced
from verify_rates.theory._lyapunov.prove_theorem.linear_forms import UNIT, Role, Unknown
from verify_rates.theory._lyapunov.prove_theorem.matrices import (
    GRADIENTS_AT_MINIMISER,
    POINT_CONDITIONS,
    Combination,
    Matrix,
    ParametricProgram,
    ProofForm,
)
from verify_rates.theory._lyapunov.prove_theorem.scalars import Scalar, common_denominator
from verify_rates.theory._lyapunov.schedules.round import ScheduledRound, U, limit
from verify_rates.theory._symbolic.scripts.random_round import Letter, Name
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec

OF_TWO_POINTS = ("pair", "across", "relation", "relation across")  # kinds of conditions
OF_LINEAR_MAPS = ("spectrum", "adjoint", "trapezoid")
DEGREE = 2  # of the weights, at least; the multipliers have one more
Mixture = Mapping[int, Fraction]  # the share of each function
Charges = dict[Letter, Combination]


class Costly(enum.Enum):
    """The inequalities of two points whose multipliers need not shrink with u.  V must fall fast to pay for them."""

    NONE = enum.auto()
    CLOSE = enum.auto()  # of two points that meet as k grows
    OF_THE_RUN = enum.auto()  # of any two points but x*
    ALL = enum.auto()


class BoundForm(NamedTuple):
    """The form of a bound and of its proof.

    Attributes
    ----------
    decay : V forgets its past like ``k^-decay``.
    powers : of u, in the level of each letter.
    settling : it is 0 if there is no second function.
    small_draws : kinds of draws whose multipliers shrink like u^2, as their variance does.  A positive sigma2 forces
        that by itself.
    """

    decay: Fraction
    powers: Mapping[Letter, Sequence[int]]
    costly: Costly
    settling: Fraction = ZERO
    small_draws: tuple[str, ...] = ()

    @property
    def mixtures(self) -> list[Mixture]:
        """For each function, what bounds it after a round."""
        return [{0: ONE}, {0: self.settling, 1: 1 - self.settling}] if self.settling else [{0: ONE}]


@dataclass(frozen=True)
class ScheduleProgram(RateProgram):
    """V has other weights after a round, so the descent lists its parts twice."""

    def _descents(self, traced: _Traced) -> list[RateInequality]:
        return [replace(traced.descent, forms=[*traced.before, *traced.after])]


def weight(function: int, part: int, power: int) -> Unknown:
    """The multiple of ``u^power`` in the weight of one part."""
    return Unknown(Role.WEIGHT, (function, part), power=(power,))


def level(function: int, letter: Letter, power: int) -> Unknown:
    """The multiple of ``letter * u^power`` in the bound of a function."""
    return Unknown(Role.CONSTANT, (function, letter), power=(power,))


class Induction(ParametricProgram):
    """Every unknown function is a combination of polynomials, whose coefficients are the numbers to find.

    The inequalities are *above*, the start of each function, and the descent of each.
    """

    def __init__(self, program: ScheduleProgram, plan: BoundForm) -> None:
        super().__init__(program, ProofForm(GRADIENTS_AT_MINIMISER), variable_count=1)
        self.round = cast(ScheduledRound, program.round)
        self.plan = plan
        (power,) = plan.powers[Letter.D]
        self.factor = (self.round.next_variable / U) ** power / (1 + (plan.decay - power) * U / self.round.shift)
        self.polynomials: dict[Unknown, Combination] = {UNIT: {UNIT: ONE}}
        self.multipliers: list[dict[Name, Combination]] = []
        self.least_powers = self._least_powers()
        self.degree = max(DEGREE, 1 + max(self.least_powers.values()))
        self.reads_values = any(k >= len(program.pairs) for k in self.least_powers)
        above, start, descent = program.inequalities
        functions = range(len(plan.mixtures))
        self._add(above, [*self._weights_at({functions[-1]: ONE}, U), {UNIT: ONE}], paid=())
        starts = [self._add(start, [*self._weights_at({k: ONE}, ONE), {}], plan.powers) for k in functions]
        for k, mixture in enumerate(plan.mixtures):
            before = self._weights_at(mixture, U, self.factor)
            after = self._weights_at({k: ONE}, self.round.next_variable, -ONE)
            charges = self._add(descent, [*before, *after], plan.powers)
            for letter in plan.powers:
                self._compare(k, letter, starts[k][letter], charges[letter])

    def _at_least_zero(self, combination: Combination) -> None:
        self.matrices.append(Matrix({(0, 0): self._clear_denominators(combination)}))

    def _least_powers(self) -> dict[int, int]:
        """Of u, in the weight of each part that V reads.  A gradient counts once a step size has made it a length.

        With costly inequalities V reads the value at the mean model.
        """
        features, pairs = self.round.features, self.program.pairs
        first_call = 1 + len(self.round.names)
        of_lengths = set(range(first_call)) - {1 + k for k in self.round.gradient_places}
        is_gradient = [not of_lengths.issuperset((*v.mean, *v.dev)) for v in features.vectors]
        read = self._make_weights()
        powers = {k: is_gradient[i] + is_gradient[j] for k, (i, j) in enumerate(pairs) if read[k]}
        if self.plan.costly is Costly.NONE:
            return powers
        model = Vec({1 + self.round.model: ONE}).sides
        for k, form in enumerate(features.forms, len(pairs)):
            (register,) = form.f
            if features.calls[register - first_call].argument.sides == model:
                powers[k] = 0
        return powers

    def _weights_at(self, mixture: Mixture, u: Scalar, factor: Scalar = ONE) -> list[Combination]:
        scale = common_denominator([u**self.degree])
        rows: list[Combination] = [{} for _ in (*self.program.pairs, *self.round.features.forms)]
        for part, least in self.least_powers.items():
            function = Unknown(Role.WEIGHT, (len(self.polynomials),))
            rows[part][function] = factor / scale
            terms = itertools.product(mixture.items(), range(least, self.degree + 1))
            self.polynomials[function] = {weight(k, part, j): share * scale * u**j for (k, share), j in terms}
        return rows

    def _add(self, inequality: RateInequality, weights: Sequence[Combination], paid: Collection[Letter]) -> Charges:
        """Function values must cancel.  Where V has any, the multipliers get the denominators of its weights."""
        number = len(self.multipliers)
        _, start, descent = self.program.inequalities
        used = self._used_points(inequality, weights)
        shared = common_denominator(c for row in weights for c in row.values()) if self.reads_values else ONE
        most = 0 if inequality is start else self.degree + 1 + _degree(shared)
        multipliers: dict[Name, Combination] = {}
        charges: Charges = defaultdict(dict)
        for condition in inequality.conditions:
            kind, *points = condition.name
            is_idle = kind in POINT_CONDITIONS and not used.issuperset(points)
            if is_idle or (condition.letter and condition.letter not in paid):
                continue
            unknown = Unknown(Role.MULTIPLIER, (number, *condition.name))
            least = int(inequality is descent and _must_shrink(inequality, condition.name, self.plan.costly))
            if inequality is descent and str(kind).startswith(self.plan.small_draws):
                least = 2
            self.polynomials[unknown] = {unknown._replace(power=(j,)): U**j for j in range(least, most + 1)}
            multipliers[condition.name] = {unknown: 1 / shared}
            if condition.signed:
                self._at_least_zero({unknown: ONE})
            if condition.letter:
                charges[condition.letter][unknown] = condition.size / shared
        self.multipliers.append(multipliers)
        self._add_inequality(
            number, inequality, [*weights, *(multipliers.get(one.name, {}) for one in inequality.conditions)]
        )
        return charges

    def _compare(self, function: int, letter: Letter, at_start: Combination, in_a_round: Combination) -> None:
        """The level starts above its function, and a round keeps it there."""
        start = {unknown: -size for unknown, size in at_start.items()}
        descent = {unknown: -size for unknown, size in in_a_round.items()}
        for power in self.plan.powers[letter]:
            own = level(function, letter, power)
            self.polynomials[own] = {own: ONE}
            self._at_least_zero({own: ONE})
            start[own] = ONE
            for k, share in self.plan.mixtures[function].items():
                descent[level(k, letter, power)] = -share * self.factor * U**power
            descent[own] += self.round.next_variable**power
        self._at_least_zero(start)
        self._at_least_zero(descent)


def _degree(polynomial: Scalar) -> int:
    return 0 if isinstance(polynomial, Fraction) else int(polynomial.top.total_degree())


def _must_shrink(inequality: RateInequality, name: Name, costly: Costly) -> bool:
    kind, *numbers = name
    if costly is Costly.ALL or kind not in OF_TWO_POINTS:
        return costly is not Costly.ALL and kind in OF_LINEAR_MAPS
    i, j = map(int, numbers[:2])
    if costly is Costly.CLOSE:
        move = inequality.world.points[i].x - inequality.world.points[j].x
        return any(limit(c) != 0 for side in move.sides for c in side.values())
    return costly is Costly.NONE or 0 in (i, j)
