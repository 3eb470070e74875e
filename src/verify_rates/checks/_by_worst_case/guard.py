"""Quick runs that guard a verdict.  They call the user's own Python on a few members of the class.

A verified upper bound covers every member of the class.  So a run that exceeds it shows that the analysis has misread
the step or the question, and the check is then disputed: it counts as no evidence, and the claim cannot pass.

``guarded`` runs the step on each of ``SHAPES``, from the largest start that is allowed.  Its expectation is exact, with
one run (a future) for each way in which the coins may fall.  ``guarded_contraction`` does the same for the fall of a
Lyapunov function V, and ``beside_runs`` compares worst cases with the runs that the claim lists.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

import numpy as np

from verify_rates.checks._base.records import Fields, Measure
from verify_rates.checks._base.verdicts import RTOL_SDP, WORST_CASE, Check, State, disputed
from verify_rates.checks._by_runs import runs, search
from verify_rates.checks._by_worst_case.members import SHAPES, Member, Shape
from verify_rates.checks._by_worst_case.scope import has_one_size
from verify_rates.errors import Unsupported
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import Method, at
from verify_rates.solvers.words import Kind
from verify_rates.theory._symbolic.interpreters.initial_conditions import Fall
from verify_rates.theory._worst_case.question import WorstCaseQuestion
from verify_rates.theory.claims import Claim, Point

MAX_FUTURES = 64  # ways in which the coins of one member may fall
ROUNDS = 4  # over which a contraction is followed
ROUNDING = 1e-9  # relative, of an initial measure and of V
CANCELLED = 1e-12  # what is left of a measure that is 0, over the squares at the start
UNGUARDED = "no quick run guards it"


Condition = Sequence[Any]  # (measure, limit), or (measure, "==", limit)


class Run(NamedTuple):
    """A member, with the coins as they fell, and all states on it."""

    world: Member
    states: list[Fields]


def guarded(check: Check, question: WorstCaseQuestion, hyper: Point) -> Check:
    """The check of a worst case, disputed if a run passes its upper bound."""
    return _compared(check, partial(_reached, question, question.method.hypers(**hyper)), "reaches")


def guarded_contraction(check: Check, question: WorstCaseQuestion, hyper: Point, V: Measure, skipped: int) -> Check:
    """The check of a contraction, disputed if V falls more slowly in a round after the first ``skipped`` ones."""
    return _compared(check, partial(_factor, question, question.method.hypers(**hyper), V, skipped), "has the factor")


# --- the claim's own runs ---


def beside_runs(claim: Claim, checks: list[Check]) -> list[Check]:
    """The checks, with each worst case disputed that one of the claim's own runs passes at the same letters."""
    if claim.relation != "<=" or not has_one_size(claim):
        return checks
    of_runs = [check for check in checks if check.kind in (runs.KIND, search.KIND)]
    certain = [run for run in of_runs if run.state is State.OK and not run.samples]
    return [_beside(check, certain) if check.proves and check.kind == WORST_CASE else check for check in checks]


def _beside(worst_case: Check, certain_runs: list[Check]) -> Check:
    """Both are compared as shares of their bounds, because a run starts where it likes."""
    for run in certain_runs:
        if not (_at_same_letters(worst_case, run) and run.bound and worst_case.bound):
            continue
        share = run.lower / run.bound
        most = worst_case.upper / worst_case.bound
        if min(run.bound, worst_case.bound) > 0 and share > most + RTOL_SDP:
            reason = f"a run reaches {share:.9g} times the bound, and the upper bound is {most:.9g} times the bound"
            return disputed(worst_case, reason)
    return worst_case


def _at_same_letters(worst_case: Check, run: Check) -> bool:
    letters = run.parameters.get("letters", {})
    return run.parameters.get("hyper") == worst_case.parameters["hyper"] and all(
        letters.get(name) == value
        for name, value in worst_case.parameters.items()
        if name not in ("method", "hyper", "steps") and (name, value) != ("n", "any")
    )


# --- runs on members of the class ---


def _compared(check: Check, run: Callable[[Shape], float], verb: str) -> Check:
    try:
        values = [_tried(run, shape) for shape in SHAPES]
    except (AttributeError, LookupError, TypeError) as fault:
        return replace(check, status=State.FAULT.because(f"{type(fault).__name__}: {fault}"))
    reached = max((value for value in values if not math.isnan(value)), default=None)
    if reached is None:
        return check.with_remark(UNGUARDED)
    if reached <= check.upper + RTOL_SDP * abs(check.upper):
        return check
    return disputed(
        check, f"a run of the step as written {verb} {reached:.9g}, above the upper bound {check.upper:.9g}"
    )


def _tried(run: Callable[[Shape], float], shape: Shape) -> float:
    """NaN where the step cannot run on this member, as with a word that only a worst case reads."""
    try:
        with np.errstate(all="ignore"):
            return run(shape)
    except Unsupported, ArithmeticError, ValueError:
        return math.nan


def _first_state(method: Method, hyper: Fields, world: Member) -> Fields:
    def zeros(kind: Kind) -> np.ndarray:
        return np.zeros(kind.shape(world.n, world.shape.d, getattr(hyper, "tau", 0)))

    return method.initial(world, world.x0, zeros)


def _futures(question: WorstCaseQuestion, hyper: Fields, shape: Shape, size: float, steps: int) -> list[Run]:
    """One run for each way in which the coins may fall.  Every step gets arrays of its own."""
    if question.setting.sampled:
        raise Unsupported("a run on a member of the class with sampled workers")
    method = question.method
    step = getattr(method.step, "source", method.step)
    step = getattr(step, "py_func", step)
    scripts: list[tuple[bool, ...]] = [()]
    futures = []
    for script in scripts:
        world = Member(question.setting, shape, size, script)
        states = [_first_state(method, hyper, world)]
        for t in range(steps):
            copy = method.state(*map(np.array, states[-1]))
            states.append(step(copy, world, at(hyper, t), t))
        futures.append(Run(world, states))
        scripts += world.other_scripts()
        if len(scripts) > MAX_FUTURES:
            raise Unsupported("too many coins for a quick run")
    return futures


def _as_written(measure: str | Measure) -> Measure:
    return get_measure(measure) if isinstance(measure, str) else measure


def _conditions(question: WorstCaseQuestion, hyper: Fields, run: Run) -> Iterator[tuple[float, bool]]:
    """Each initial measure over its limit, and whether it has to equal that limit."""
    initial = question.initial
    conditions: list[Condition] = initial if isinstance(initial, list) else [(initial, question.initial_value)]
    for measure, *relation, limit in conditions:
        yield _initial_value(measure, at(hyper, 0), run) / float(limit), bool(relation)


def _initial_value(measure: str | Measure | Fall, hyper: Fields, run: Run) -> float:
    if measure == "gap_to_last":
        measure = Fall("function_gap")
    if not isinstance(measure, Fall):
        return _as_written(measure)(run.states[0], run.world, hyper)
    falling = _as_written(measure.measure)
    return falling(run.states[0], run.world, hyper) - falling(run.states[-1], run.world, hyper)


def _measured(question: WorstCaseQuestion, hyper: Fields, run: Run) -> list[float]:
    """The candidates for the observed value: one, or for the best step one for each step."""
    world, states = run
    measure = _as_written(question.measure)
    last = question.steps - 1
    if question.take == "run":
        return [measure(states, world, at(hyper, last))]
    if question.take == "average_iterate":
        average = question.method.state(*(np.mean(field, axis=0) for field in zip(*states[:-1], strict=True)))
        return [measure(average, world, at(hyper, last))]
    times = {"last": [question.steps], "mean": range(question.steps), "best": range(question.steps + 1)}[question.take]
    values = [measure(states[t], world, at(hyper, min(t, last))) for t in times]
    return values if question.take == "best" else [float(np.mean(values))]


def _expected(futures: Sequence[Run], values: Callable[[Run], Sequence[float]]) -> np.ndarray:
    return np.sum([run.world.probability * np.array(values(run), float) for run in futures], axis=0)


def _reached(question: WorstCaseQuestion, hyper: Fields, shape: Shape) -> float:
    """The measure on a member whose start is as large as the conditions allow, less its rounding."""
    of_size_one = _futures(question, hyper, shape, 1.0, question.steps)[0]
    filled = max(share for share, _ in _conditions(question, hyper, of_size_one))
    size = 1 / math.sqrt(filled) if filled > 0 else 1.0
    futures = _futures(question, hyper, shape, size, question.steps)
    for share, must_equal in _conditions(question, hyper, futures[0]):
        least = 1 - ROUNDING if must_equal else -math.inf
        if not least <= share <= 1 + ROUNDING:
            return math.nan
    value = float(_expected(futures, partial(_measured, question, hyper)).min())
    G2 = question.setting.G2
    if G2 is not None and max(run.world.steepest for run in futures) > G2:
        return math.nan
    squared_gradient = (size * float(question.setting.L)) ** 2
    return value - CANCELLED * max(size**2, squared_gradient)


def _factor(question: WorstCaseQuestion, hyper: Fields, V: Measure, skipped: int, shape: Shape) -> float:
    """The largest factor by which the expectation of V changes in one round, less its rounding."""
    times = [question.steps * rounds for rounds in range(skipped, skipped + ROUNDS + 1)]
    futures = _futures(question, hyper, shape, 1.0, times[-1])
    values = _expected(futures, lambda run: [V(run.states[t], run.world, hyper) for t in (0, *times)])
    rounding = ROUNDING * np.abs(values).max()
    before, after = values[1:-1], values[2:]
    return float(np.max((after - rounding) / (np.abs(before) + rounding)))
