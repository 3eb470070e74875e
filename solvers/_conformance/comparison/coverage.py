"""Whether a comparison of code with a method would have seen a difference.

Agreement says nothing about a hyper-parameter whose effect lies below the tolerance.  So ``changes`` moves each one a
little (a real number by about a tenth, a whole one by 1), and replaces gossip by an exact average.  A change "shows" if
it moves the method's points by more than the comparison resolves.  For those that do not, ``cover`` tries further runs,
and reports what stays hidden.  The ``Bench`` holds the code and the method, and runs both.

``lengths`` chooses enough steps to get past every delay and warm-up.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple, get_type_hints

import numpy as np

from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._conformance.comparison.bench import Bench, Case
from verify_rates.solvers._conformance.comparison.comparison import DOUBLE, Comparison
from verify_rates.solvers._conformance.loops import Record
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers.method import Method, at, is_schedule

ILLEGAL = (UsageError, Unsupported, ArithmeticError, ValueError, IndexError)  # the method does not take some values
TOPOLOGY = "the topology"
MOST_STEPS = 5000  # of a default run, unless four rounds are more
_LEAST_STEPS, _ROUNDS = 12, 4
_SHARE = 0.1  # by which a number is changed, or its distance from 1 if that is less
_FOR_ZERO = 0.01  # PyTorch's default decay
_NO_EFFECT = 1e-13  # the rounding of two runs in doubles
_SCHEDULE_STEPS = 1000  # that are searched for the end of a warm-up
_SCHEDULE_TURNS = 2  # a warm-up ends, and a decay begins


class Lengths(NamedTuple):
    """``needed`` steps reach past every delay and warm-up of a method, and ``usual`` ones show it at work after."""

    needed: int
    usual: int


def lengths(method: Method, h: NamedTuple) -> Lengths:
    """The steps of a comparison."""
    first = at(h, 0)
    clock, rounds = clock_of(method.program, first), int(method.rounds(first))
    has_queue = any(kind.is_queue for kind in method.kinds.values())
    delay = getattr(first, "tau", 0) if has_queue else 0
    turn = max(clock.turns, default=0)
    plain = max(_LEAST_STEPS, _ROUNDS * rounds)
    counts = [value for value in h if isinstance(value, int) and plain <= value <= _SCHEDULE_STEPS]  # of a warm-up
    phases = [turn, *counts, *(_last_turn(value) for value in h if is_schedule(value))]
    waiting = max(phases) if max(phases) > rounds else 0
    usual = max(plain, _ROUNDS * min(clock.period, MOST_STEPS)) + waiting + 2 * delay * rounds
    usual = min([usual, max(plain, MOST_STEPS), *(len(value) for value in h if isinstance(value, list))])
    return Lengths(max(turn, delay) + 1, usual)


def _last_turn(schedule: Any) -> int:
    """The later one of the first two steps at which a schedule begins to rise, to fall or to stay."""
    values = schedule[:_SCHEDULE_STEPS] if isinstance(schedule, list) else []
    with suppress(*ILLEGAL, LookupError, TypeError):  # a schedule may end
        for t in range(_SCHEDULE_STEPS if callable(schedule) else 0):
            values.append(float(schedule(t)))
    turns = np.flatnonzero(np.diff(np.sign(np.diff(values)))) + 2
    return int(turns[:_SCHEDULE_TURNS].max(initial=0))


class Change(NamedTuple):
    """The method with one thing changed.  For the topology, gossip becomes an exact average."""

    name: str
    h: NamedTuple

    def effect(self, comparison: Comparison) -> float:
        """How far the changed method is from the method, at the points of a comparison."""
        trial = comparison.trial
        if self.name == TOPOLOGY and trial.mixing is not None:
            trial = replace(trial, mixing=np.full_like(trial.mixing, 1 / trial.mixing.shape[-1]))
        try:
            return comparison.effect(trial, self.h)
        except ILLEGAL:
            return 0.0

    def shows(self, comparisons: Sequence[Comparison]) -> bool:
        """Whether code with this change would have differed.  Its own error may hide a part of the change."""
        return any(self.effect(own) > own.resolution + own.error for own in comparisons)


def _nearby(value: float) -> float:
    if value == 0:
        return _FOR_ZERO
    return 1 - (1 + _SHARE) * (1 - value) if 0.5 < value < 1 else (1 - _SHARE) * value


def _nearby_schedule(schedule: Any, t: int) -> float:
    return _nearby(float(schedule(t)))


def _neighbours(value: Any, is_whole: bool) -> list[Any]:
    if isinstance(value, list):
        return [] if is_whole else [list(map(_nearby, value))]
    if callable(value):
        return [] if is_whole else [partial(_nearby_schedule, value)]
    return [value - 1, value + 1] if is_whole else [_nearby(value)]


def changes(bench: Bench, steps: int) -> Iterator[Change]:
    """Small changes that the method takes."""
    method, h = bench.method, bench.h
    hints = get_type_hints(method.hyper)
    for name, value in h._asdict().items():
        for other in _neighbours(value, hints[name] is int):
            with suppress(*ILLEGAL):
                changed = method.hypers(**h._asdict() | {name: other})
                bench.words(changed, steps)
                yield Change(name, changed)
    if bench.words(h, steps) & {"gossip", "push"}:
        yield Change(TOPOLOGY, h)


class Option(NamedTuple):
    """A further run.  It has ``advice`` if the user's own steps or n keep it from being made."""

    case: Case
    advice: str = ""


class Coverage(NamedTuple):
    """What the comparisons would have seen.

    Attributes
    ----------
    blind : the hyper-parameters whose change has an effect that they would miss, each with advice or "".
    idle : those whose change has no effect in any run that was considered.
    """

    comparisons: list[Comparison]
    blind: dict[str, str]
    idle: list[str]


def cover(bench: Bench, comparisons: Sequence[Comparison], options: Sequence[Option]) -> Coverage:
    """Run the code again, until every change shows or no run is left that would show one."""
    comparisons = list(comparisons)
    tried = dict(enumerate(changes(bench, len(comparisons[0].trial.script.gradients))))
    hidden = {k for k, change in tried.items() if not change.shows(comparisons)}
    advice = {k: "" for k in hidden if max(map(tried[k].effect, comparisons)) > _NO_EFFECT}
    for option in options:
        if not hidden or not (ideal := _of_the_method_alone(bench, option.case)):
            continue
        effects = {k: tried[k].effect(ideal) for k in hidden}
        showing = [k for k in hidden if effects[k] > ideal.resolution]
        advice |= {k: advice.get(k) or option.advice for k in showing}
        if showing and not option.advice:
            with suppress(UsageError):  # the code may be written for one number of workers
                comparisons += bench.compare([option.case])
                hidden -= {k for k in showing if tried[k].shows(comparisons[-1:])}
    blind = {tried[k].name: advice[k] for k in sorted(hidden & advice.keys())}
    effective = {change.name for k, change in tried.items() if k not in hidden} | blind.keys()
    idle = dict.fromkeys(change.name for change in tried.values() if change.name not in effective)
    return Coverage(comparisons, blind, list(idle))


def _of_the_method_alone(bench: Bench, case: Case) -> Comparison | None:
    try:
        trial = bench.trial(case)
    except ILLEGAL:
        return None
    return Comparison(trial, bench.h, Record(trial.play(bench.h)[0], DOUBLE), DOUBLE)
