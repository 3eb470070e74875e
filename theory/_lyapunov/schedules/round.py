"""Round k of a method, for all k at once.  Its numbers are functions of ``u = shift/(k + shift)`` in (0, 1].

The first round has u = 1, late rounds have u near 0, and the round after u has ``u/(1 + u/shift)``.  For SGD with
``gamma = 2/(t + 40)``, the shift is 40 and ``gamma = u/20``.

``scheduled_round`` first runs the step with k itself as the variable, and takes the shift from its denominators.
``ScheduledRound`` is then the round in u.  Its *speed* is how far a constant gradient of 1 moves the model in a round,
and ``slowing`` is the power of 1/k with which that falls: 1 in the example.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import cached_property
from typing import get_type_hints

from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.prove_theorem.parametric_round import ParametricRound
from verify_rates.theory._lyapunov.prove_theorem.scalars import (
    RationalFunction,
    Scalar,
    common_denominator,
    order_of,
    terms_of,
    to_fraction,
    to_laurent,
    value_at,
    variables,
)
from verify_rates.theory._lyapunov.rounds.combinations import RateKind, require_covered, require_round
from verify_rates.theory._lyapunov.rounds.scripted_round import Spans
from verify_rates.theory._lyapunov.schedules.bernstein import as_polynomial
from verify_rates.theory._lyapunov.schedules.numbers import require_divisor
from verify_rates.theory._lyapunov.schedules.steps import MAX_STEPS, Schedules, in_round, require_one_trace
from verify_rates.theory._symbolic.scripts.random_round import NOTHING, RandomRound
from verify_rates.theory._symbolic.scripts.script import GRADIENTS
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Coefficients, Vec, echelon
from verify_rates.theory._worst_case.question import WorstCaseQuestion

MAX_SHIFT = 1e10  # beyond it, a round changes V by less than the search resolves
(U,) = variables(1)


def limit(value: Scalar) -> Fraction | None:
    """As k grows; None if there is none."""
    return value_at(value, [ZERO]) if order_of(value, 1) >= (0,) else None


@dataclass(frozen=True)
class ScheduledRound(ParametricRound):
    """The question has the hyper-parameters of step 0.  Without a shift, the variable is k itself."""

    schedules: Schedules = field(default_factory=dict)
    shift: Fraction = ZERO

    @cached_property
    def method(self) -> Method:
        return in_round(self.question, self.schedules, self.shift / U - self.shift if self.shift else U)

    @cached_property
    def _first_regular(self) -> int:
        return 0

    @property
    def next_variable(self) -> Scalar:
        """u in the round after."""
        return U / (1 + U / self.shift)

    def world(self) -> RandomRound:
        world = super().world()
        world.takes_subgradients = self.takes_subgradients
        return world

    def denominators(self) -> Iterator[list[Fraction]]:
        """Of the numbers in the steps, in their order.  Each is a list of coefficients, the constant first."""
        for step in self.all_steps:
            vectors = (*(call.argument for call in step.calls), *step.vectors)
            numbers = [c for v in vectors for side in v.sides for c in side.values()]
            for number in (*numbers, *(call.step_size for call in step.calls)):
                if isinstance(number, RationalFunction) and not number.bottom.is_constant():
                    require_divisor(1 / number)
                    yield list(map(to_fraction, as_polynomial(terms_of(number.bottom)).coeffs()))

    # --- what does not depend on k ------------------------------------------------------------------------------------

    def _widened(self, spans: Spans, ends: Iterable[Sequence[Vec]]) -> Spans:
        """A state may come from any round.  So the spans hold each direction for every u."""
        wider = super()._widened(spans, ends)
        of_means, of_deviations = ([row for direction in span for row in _by_power(direction)] for span in wider)
        return list(echelon(of_means).values()), list(echelon(of_deviations).values())

    @cached_property
    def virtual(self) -> Coefficients:
        """That of late rounds.  The weights of V make up for the difference."""
        limits = {k: limit(c) for k, c in super().virtual.items()}
        return {self.model: ONE} if None in limits.values() else {k: c for k, c in limits.items() if c}

    def _coming(self, places: Sequence[Vec]) -> list[Vec]:
        return []

    # --- how far a round goes -----------------------------------------------------------------------------------------

    @property
    def slowing(self) -> int:
        """The speed falls like this power of 1/k."""
        return order_of(self.speed or ONE, 1)[0]

    @cached_property
    def gradient_places(self) -> set[int]:
        """The places that stay as large as a gradient while the steps shrink, as a momentum does."""
        slope = Vec({0: ONE}, shared=False)
        places = [NOTHING] * len(self.names)
        large: set[int] = set()
        for _ in self.names if self.slowing > 0 else ():
            ends = self.ends(NOTHING, places, lambda call, v: slope if call.word in GRADIENTS else v)
            places = [sum(outcomes, NOTHING) for outcomes in zip(*ends, strict=True)]
            large.update(k for k, v in enumerate(places) if limit(v.mean.get(0, ZERO)) != 0)
        return large


def _by_power(direction: Coefficients) -> Iterable[Coefficients]:
    scale = common_denominator(direction.values())
    rows: dict[tuple[int, ...], Coefficients] = defaultdict(dict)
    for k, c in direction.items():
        for power, coefficient in to_laurent(c * scale, 1).items():
            rows[power][k] = to_fraction(coefficient)
    return rows.values()


def _require_short_rounds(question: WorstCaseQuestion, schedules: Schedules) -> None:
    if max(question.steps, getattr(question.hyper, "tau", 0)) > MAX_STEPS:
        raise RateKind.SCHEDULE.refusal(f"more than {MAX_STEPS} steps a round, or a longer delay")
    if any(name == "tau" or get_type_hints(question.method.hyper)[name] is int for name in schedules):
        raise RateKind.SCHEDULE.refusal("a schedule of an integer")


def scheduled_round(question: WorstCaseQuestion, schedules: Schedules, shift: Fraction | None = None) -> ScheduledRound:
    """By default the shift is the mean of the poles of the first step that has any, as a is in ``c/(t + a)``."""
    _require_short_rounds(question, schedules)
    require_covered(RateKind.SCHEDULE, question)
    require_one_trace(question, schedules)
    in_k = ScheduledRound(question, item_by_item=True, schedules=schedules)
    require_round(RateKind.SCHEDULE, in_k)
    denominators = list(in_k.denominators())
    *_, second, leading = first = next(iter(denominators), [ONE, ONE])
    usual = second / leading / (len(first) - 1) or ONE
    if not 1 / MAX_SHIFT <= usual <= MAX_SHIFT:
        raise RateKind.SCHEDULE.refusal("this c/(t + a)", f"a lies between {1 / MAX_SHIFT:g} and {MAX_SHIFT:g} rounds")
    return replace(in_k, shift=shift or usual)
