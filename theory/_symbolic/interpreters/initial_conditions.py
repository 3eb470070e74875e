"""What is known of the start: initial conditions and equalities."""

from collections.abc import Sequence
from fractions import Fraction
from typing import Any, NamedTuple, TypeGuard

from verify_rates.errors import UsageError
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.words import World
from verify_rates.theory._symbolic.interpreters.steps import at_exact
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.rationals import finite_number
from verify_rates.theory._symbolic.vectors.records import Hyper, Measure, State


class Fall(NamedTuple):
    """An initial condition: by how much a measure falls from the first state to the last.

    Write it as in ``initial=Fall("function_gap")``.
    """

    measure: str | Measure


# An item of a list is a condition, (condition, limit) or (measure, "==", value).
type Initial = str | Measure | Fall | Sequence[Any]


type Limited = tuple[Any, Fraction | float]  # a scalar of the world that read it, and its limit


def initial_values(initial: Initial, limit: object, states: list[State], world: World, hyper: Hyper) -> list[Limited]:
    """Every initial condition as its value and its limit."""
    if initial == "none":
        return []
    if _is_list(initial):
        if not initial:
            raise UsageError("an empty list of initial conditions bounds nothing; name at least one.")
        conditions = []
        for item in initial:
            if not _is_equality(item):
                condition, own_limit = item if _is_list(item) else (item, limit)
                conditions += initial_values(condition, own_limit, states, world, hyper)
        return conditions
    number = finite_number("the value of an initial condition", limit)
    if number <= 0:
        raise UsageError(f"the value of an initial condition must be positive, not {limit!r}.")
    value = _value(Fall("function_gap") if initial == "gap_to_last" else initial, states, world, at_exact(hyper, 0))
    return [(value, number if isinstance(world, PepWorld) else float(number))]


def _value(condition: Any, states: list[State], world: World, hyper: Hyper) -> object:
    if not isinstance(condition, Fall):
        return get_measure(condition)(states[0], world, hyper)
    if getattr(world, "tosses", None):
        world.refuse("chance", "the fall to the last state depends on the coins; give a condition on the first state")
    measure = get_measure(condition.measure)
    return measure(states[0], world, hyper) - measure(states[-1], world, hyper)


def _is_list(initial: object) -> TypeGuard[Sequence[Any]]:
    return isinstance(initial, (list, tuple)) and not isinstance(initial, Fall)


def _is_equality(item: object) -> bool:
    return _is_list(item) and len(item) == 3


def initial_equalities(initial: Initial, states: list[State], world: World, hyper: Hyper) -> list[Any]:
    """The left side less the right side of every initial equality, as a scalar of the world."""
    if not _is_list(initial):
        return []
    differences = []
    for measure, relation, value in filter(_is_equality, initial):
        if relation != "==":
            raise UsageError("an initial equality is written (measure, '==', value).")
        number = finite_number("the value of an initial equality", value)
        differences.append(get_measure(measure)(states[0], world, at_exact(hyper, 0)) - number)
    return differences
