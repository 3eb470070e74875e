"""The calls of nonlinear operators, such as clipping, on unknown vectors.  Rates and worst cases share this.

An operator is known by quadratic inequalities of one call and of two calls.  They speak of *slots*: the arguments, the
result, and any helper vectors.  ``OperatorCalls.result`` asks the *world*, which owns the unknowns, for a new result.
``inequalities`` fills the slots with the vectors of the run.  It pairs a call with its neighbours, and with the
*anchors*: the calls that are marked to be compared with all others.

An inequality holds for every worker and outcome, and so it holds in the mean and in expectation.
"""

import enum
import itertools
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from typing import NamedTuple

from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._operators.builtin_operators import OPERATORS, RobustMean
from verify_rates.solvers._operators.declaration import (
    BuiltIn,
    Operator,
    Scaled,
    built,
    near_of,
    of_noisy_call,
    of_one_call,
    of_two_calls,
    use_of,
)
from verify_rates.solvers._operators.inequalities import Inequality, Symbol
from verify_rates.solvers._operators.trials import spot_check
from verify_rates.solvers._user_errors import blamed
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.vectors.algebra import KINDS_MEET, ZERO, Vec, exact

LARGEST_NUMBER = 10**100  # of an operator; the solver works with their squares in doubles
Name = tuple[str | int, ...]


class Role(enum.IntEnum):
    """Why an operator is applied for a call.  Certificates store these numbers."""

    CALLED = 0
    COMPARED = 1  # the exact operator with which the called one is compared
    WITHOUT_NOISE = 2


class Filled(NamedTuple):
    """``constant + sum c E mean_i <u_i, v_i> >= 0``."""

    name: Name
    constant: Fraction
    terms: tuple[tuple[Fraction, Vec, Vec], ...]


class Unknown(NamedTuple):
    """A vector that a world is asked for.

    Attributes
    ----------
    after : it depends on the draws of these vectors.
    sees_all : and on every other draw so far.
    common : all workers have the same.
    is_draw : it has the mean 0, and is drawn anew.
    """

    after: Sequence[Vec]
    sees_all: bool
    common: bool
    is_draw: bool = False


class _Applied(NamedTuple):
    label: tuple[int, int]  # the number of the call, and the role
    operator: Operator
    arguments: int
    slots: list[Vec]

    @property
    def result(self) -> Vec:
        return self.slots[self.arguments]


def for_proofs(name: str, numbers: Sequence[object], vectors: Sequence[Vec], setting: Setting) -> Scaled:
    """The operator of a call in its standard size.  A user's own is tested first."""
    if any(isinstance(value, str) for value in numbers):
        raise Unsupported(f"a bound with {name}, which has a text as a field; write a class for each choice")
    operator = built(OPERATORS[name], map(exact, numbers), setting.d)
    if len({v.shared for v in vectors}) > 1:
        raise UsageError(KINDS_MEET)
    if any(isinstance(c, Fraction) and abs(c) > LARGEST_NUMBER for c in operator.numbers):
        raise Unsupported(
            f"a bound with {operator}: its numbers may be at most {LARGEST_NUMBER:.0e}; take smaller ones"
        )
    if operator.draws and setting.n is None:
        raise UsageError(f"the draws of {operator} leave a term that depends on the number n of workers; give it.")
    if isinstance(operator, BuiltIn):
        return operator.for_proofs()
    with blamed():
        spot_check(operator, len(vectors), workers=setting.n)
    return Scaled(operator)


def is_function(operator: Operator) -> bool:
    """Whether its result follows from its arguments."""
    return operator.repeats and not operator.draws


def _filled(symbol: Symbol, slots: Sequence[Vec]) -> Vec:
    parts = [Vec(slots[k].mean, shared=False) * c for k, c in symbol.of_means.items()]
    parts += [Vec({}, slots[k].dev, False) * c for k, c in symbol.of_deviations.items()]
    return sum(parts, Vec(shared=False))


def near(operator: Operator, v: Vec) -> Vec:
    """The part of a result that grows with the argument."""
    return _filled(near_of(operator), [v])


def _stated(name: Name, inequalities: Iterable[Inequality], slots: Sequence[Vec]) -> Iterator[Filled]:
    for k, inequality in enumerate(inequalities):
        terms = tuple((c, _filled(u, slots), _filled(v, slots)) for c, u, v in inequality.terms)
        yield Filled((*name, k), inequality.constant, terms)


@dataclass
class OperatorCalls:
    """The calls of one world.  While ``anchoring`` is set, a call is marked to be compared with all others."""

    anchoring: bool = False
    _applied: dict[Hashable, _Applied] = field(default_factory=dict)
    _classes: dict[str, type[Operator]] = field(default_factory=dict)
    _anchors: set[tuple[int, int]] = field(default_factory=set)
    _of_single_calls: list[Filled] = field(default_factory=list)

    @property
    def operators(self) -> list[tuple[Operator, int]]:
        """Those that were applied, with their numbers of arguments."""
        return list(dict.fromkeys((one.operator, one.arguments) for one in self._applied.values()))

    @property
    def whole_results(self) -> list[Vec]:
        """The results that the checker takes as one unknown each.

        The search writes such a result as its ``near`` part plus a new unknown, which has the highest number in it.
        """
        calls = self._applied.values()
        return [one.result for one in calls if not (one.operator.draws or isinstance(one.operator, RobustMean))]

    def result(
        self,
        unknown: Callable[[Unknown], Vec],
        call: int,
        operator: Operator,
        vectors: Sequence[Vec],
        shared: bool = False,
        role: Role = Role.CALLED,
    ) -> Vec:
        """A new vector, unless the same function has met these arguments before."""
        is_one_function = is_function(operator) and not (isinstance(operator, BuiltIn) and operator.varies)
        key = (operator, *(v.key for v in vectors)) if is_one_function else call
        if key not in self._applied:
            if self._classes.setdefault(operator.name, type(operator)) is not type(operator):
                raise UsageError(f"two operators of this step are called {operator.name}; give each its own name.")
            self._apply(unknown, key, _Applied((call, int(role)), operator, len(vectors), [*vectors]), shared)
        if self.anchoring:
            self._anchors.add(self._applied[key].label)
        return self._applied[key].result

    def _apply(self, unknown: Callable[[Unknown], Vec], key: Hashable, applied: _Applied, shared: bool) -> None:
        (call, _), operator, arguments, slots = self._applied[key] = applied
        common = shared or operator.pools or (is_function(operator) and not any(v.dev for v in slots))
        base = near(operator, slots[0])
        base = Vec(base.mean, shared=False) if common else base
        wanted = Unknown([*slots, base], not operator.repeats and not operator.draws, common)
        slots.append(base + unknown(wanted._replace(is_draw=operator.draws)))
        if isinstance(operator, BuiltIn):
            slots += [unknown(wanted) for _ in range(operator.hidden)]
            if compared := operator.compared_with(use_of(operator, arguments)):
                other, argument = compared
                slots.append(self.result(unknown, call, other, [_filled(argument, slots)], role=Role.COMPARED))
        slots += [Vec(shared=False)] * (use_of(operator, arguments).slots - len(slots))
        self._of_single_calls += _stated(("one call", *applied.label), of_one_call(operator, arguments), slots)

    def earlier(self, operator: Operator, v: Vec) -> Vec | None:
        """The result of a function that has met this argument."""
        applied = self._applied.get((operator, v.key))
        return applied.result if applied else None

    def add_noisy(
        self, unknown: Callable[[Unknown], Vec], call: int, operator: Operator, u: Vec, centre: Vec, variance: Fraction
    ) -> None:
        """What holds on average, if the argument of a call was the centre plus a noise that was drawn after it."""
        if inequalities := of_noisy_call(operator, variance):
            image = self.result(unknown, call, operator, [centre], role=Role.WITHOUT_NOISE)
            self._of_single_calls += _stated(("noisy call", call), inequalities, [u, centre, image])

    def inequalities(self, band: float) -> Iterator[Filled]:
        """A call meets the anchors of its operator, and so many neighbours on each side."""
        for operator, arguments in self.operators:
            calls = [one for one in self._applied.values() if (one.operator, one.arguments) == (operator, arguments)]
            ranks = itertools.accumulate(one.label not in self._anchors for one in calls)
            of_pairs = of_two_calls(operator, arguments)
            for (i, a), (j, b) in itertools.permutations(zip(ranks, calls, strict=True), 2):
                if abs(i - j) <= band or not self._anchors.isdisjoint((a.label, b.label)):
                    yield from _stated(("two calls", *a.label, *b.label), of_pairs, a.slots + b.slots)
        yield from self._of_single_calls

    def length_in(self, norm: str, move: Vec) -> Fraction | None:
        """A bound on that norm of every worker's vector, if it is a combination of results that are bounded in it."""
        length = ZERO
        for applied in self._applied.values():
            operator, u = applied.operator, applied.result
            if not (isinstance(operator, BuiltIn) and operator.norm == norm):
                continue
            (k,) = u.mean
            of_mean = move.mean.get(k, ZERO)
            of_own = move.dev.get(min(u.dev), ZERO) if u.dev else ZERO
            length += exact(operator.radius) * (abs(of_own) + abs(of_mean - of_own))
            move = move - Vec(u.mean, shared=False) * of_mean - Vec({}, u.dev, False) * of_own
        return length if move.is_zero else None
