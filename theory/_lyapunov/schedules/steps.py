"""A step whose numbers are rational functions of t, read at an unknown round.

A *schedule* is a hyper-parameter that is a formula in t, such as ``2/(t + 40)``.  A step may also use t itself.  One
proof covers all rounds only if they all do the same operations, with numbers that are rational in the round's number k.
With H steps a round, step j has ``t = H k + j``.  So ``t % H`` is j and ``t // H`` is k, which are allowed.  A test
such as ``t < 100``, or ``sqrt(t)``, is not.

``schedules_in`` finds the schedules.  ``require_one_trace`` follows how each number of the step's recorded operations,
its *trace*, changes from round to round (``_laws``), and refuses any other change.  ``in_round`` returns the method
whose first round is round k.
"""

import enum
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import Protocol, runtime_checkable

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.solvers._tracing.graph import COMPARISONS, NUMBER, Path, interpret
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.rounds.combinations import RateKind
from verify_rates.theory._symbolic.interpreters.steps import at_exact
from verify_rates.theory._symbolic.vectors.records import Hyper, State
from verify_rates.theory._worst_case.question import WorstCaseQuestion

with later():
    import sympy as sp

    from verify_rates.theory._lyapunov.prove_theorem.scalars import Scalar, scalar_of, variables
    from verify_rates.theory._lyapunov.schedules.numbers import require_divisor, require_numbers

LATER_ROUNDS = (1, 2, 3, 10**6)  # in which a user's function is compared with its trace too
MAX_STEPS = 8  # of a round, and items of a queue; the time grows like the fifth power
ARITHMETIC = ("add", "sub", "mul", "truediv", "neg")
DOES = dict.fromkeys(COMPARISONS, "compares it") | {
    "test": "tests it",
    "pin": "hands it to code that cannot be traced",
    "pow": "takes a power that is not whole, or too high",
    "mod": "takes a remainder that does not repeat with the rounds",
    "floordiv": "rounds a quotient whose remainder does not repeat with the rounds",
}
MAX_DEGREE = 8  # of a schedule, and of a power in a step
Schedules = Mapping[str, "sp.Expr"]  # formulas in t, by the name of their hyper-parameter


@runtime_checkable
class Formula(Protocol):
    """A schedule that was given as a text."""

    @property
    def _expression(self) -> sp.Expr: ...


def schedules_in(hyper: Mapping[str, object]) -> dict[str, sp.Expr]:
    """The hyper-parameters that are formulas in t.  Other schedules are refused."""
    schedules = {}
    for name, value in hyper.items():
        if isinstance(value, Formula):
            schedules[name] = _rational(name, value)
        elif callable(value) or isinstance(value, (list, tuple)):
            kind = "a Python function cannot be read for all t" if callable(value) else "a list ends"
            raise UsageError(
                f"{name} must be constant, or a text such as '2/(mu*(t + 40))', since {kind}; "
                "worst_case takes any schedule, and rate with rounds=k tunes a constant step size to k rounds."
            )
    return schedules


def _rational(name: str, schedule: Formula) -> sp.Expr:
    expression = schedule._expression
    if _degree(expression) > MAX_DEGREE:
        raise RateKind.SCHEDULE.refusal(f"{name}={schedule}", f"its powers of t may add up to {MAX_DEGREE} at most")
    powers = expression.atoms(sp.Pow)
    if expression.atoms(sp.Function, sp.Max, sp.Min, sp.NumberSymbol) or not all(one.exp.is_Integer for one in powers):
        raise RateKind.SCHEDULE.refusal(
            f"{name}={schedule}",
            "a schedule must be a quotient of polynomials in t with rational coefficients, as c/(t + a) is",
        )
    for power in powers:
        if power.exp < 0:
            require_divisor(scalar_of(power.base, {"t": variables(1)[0]}))
    return expression


def _degree(expression: sp.Expr) -> int:
    if expression.is_Pow and expression.exp.is_Integer:
        return abs(int(expression.exp)) * _degree(expression.base)
    return 1 if expression.is_Symbol else sum(map(_degree, expression.args))


class _Law(enum.Enum):
    """How a number changes from one round to the next."""

    FIXED = enum.auto()
    COUNTER = enum.auto()  # t plus a whole number
    RATIONAL = enum.auto()


def _law_of(op: str, operands: Sequence[_Law], whole: Sequence[int | None], period: int) -> _Law | None:
    """Of a result; None if it has none.  ``whole`` has the operands that are fixed whole numbers."""
    if set(operands) <= {_Law.FIXED} or op == "prox":
        return _Law.FIXED
    last = whole[-1]
    if operands[0] is _Law.COUNTER and last is not None:
        if op in ("add", "sub"):
            return _Law.COUNTER
        if op in ("mod", "floordiv") and period % last == 0:
            return _Law.FIXED if op == "mod" else _Law.RATIONAL
    if op == "add" and whole[0] is not None and operands[1] is _Law.COUNTER:
        return _Law.COUNTER
    if op == "pow":
        return _Law.RATIONAL if last is not None and abs(last) <= MAX_DEGREE else None
    return _Law.RATIONAL if op in ARITHMETIC else None


def _laws(path: Path, scheduled: Collection[str], period: int) -> list[_Law]:
    """Of the nodes, up to the first that has none."""
    graph, numbers = path
    laws: list[_Law] = []
    for op, args, kind, attribute in graph.nodes:
        whole = [int(numbers[k]) if laws[k] is _Law.FIXED and _is_whole(numbers[k]) else None for k in args]
        law = _law_of(op, [laws[k] for k in args], whole, period)
        if law is None:
            break
        if op == "t":
            law = _Law.COUNTER
        elif op == "h" and attribute in scheduled:
            law = _Law.RATIONAL
        laws.append(law if kind is NUMBER else _Law.FIXED)
    return laws


def _is_whole(number: object) -> bool:
    return isinstance(number, (int, float)) and number % 1 == 0


def _obstacle(question: WorstCaseQuestion, scheduled: Collection[str]) -> str:
    """What keeps the first round from standing for all rounds; empty if nothing does."""
    program, first = question.method.program, at_exact(question.hyper, 0)
    for t in range(question.steps):
        for path in program.exact_paths(first, t):
            for node in path.graph.nodes[len(_laws(path, scheduled, question.steps)) :]:
                return node.op
    return ""


@dataclass(frozen=True)
class _StepInRound:
    """Step j of the round with this number.  Its tests go as in the first round."""

    question: WorstCaseQuestion
    schedules: Schedules
    number: Scalar

    def __call__(self, s: State, w: object, first: Hyper, j: int) -> State:
        paths, h, t = self.read(first, j)
        return self.question.method.state(*interpret(paths, s, w, h, t))  # type: ignore[arg-type]  # t is a function

    def read(self, first: Hyper, j: int) -> tuple[list[Path], Hyper, Scalar]:
        """Its paths, its hyper-parameters and its t."""
        t = self.question.steps * self.number + j
        h = first._replace(**{name: scalar_of(formula, {"t": t}) for name, formula in self.schedules.items()})
        return list(map(self._with_quotients, self.question.method.program.exact_paths(first, j))), h, t

    def _with_quotients(self, path: Path) -> Path:
        """``t // H`` grows by a whole number in every round."""
        period = self.question.steps
        numbers = list(path.numbers)
        for k, (node, law) in enumerate(zip(path.graph.nodes, _laws(path, self.schedules, period), strict=True)):
            if node.op == "floordiv" and law is _Law.RATIONAL:
                numbers[k] = int(numbers[k]) + period // int(numbers[node.args[1]]) * self.number
        return path._replace(numbers=numbers)


def in_round(question: WorstCaseQuestion, schedules: Schedules, number: Scalar) -> Method:
    """The method whose first round is the round with this number.  See :func:`require_one_trace`."""
    method = question.method
    return replace(method, step=_StepInRound(question, schedules, number), start=method.start)


def at_step(schedules: Schedules, t: int) -> dict[str, float]:
    """Their values, as in a run."""
    return {name: float(scalar_of(formula, {"t": Fraction(t)})) for name, formula in schedules.items()}


def changes_with_time(question: WorstCaseQuestion, schedules: Schedules) -> bool:
    """Whether there is a schedule, or the step itself is a rational function of t."""
    if schedules:
        return True
    drifts = clock_of(question.method.program, question.hyper).drifts
    return drifts and question.steps <= MAX_STEPS and not _obstacle(question, ())


def require_one_trace(question: WorstCaseQuestion, schedules: Schedules) -> None:
    """Unsupported unless the graphs of the first round are those of all rounds, and all their numbers exist."""
    program, first = question.method.program, at_exact(question.hyper, 0)
    if op := _obstacle(question, schedules):
        does = DOES.get(op, f"hands it to {op!r}")
        raise RateKind.SCHEDULE.refusal(
            question.method.name,
            f"a step may add, multiply and divide by t or a schedule, and take t % H and t // H; this one {does}",
        )
    step = _StepInRound(question, schedules, variables(1)[0])
    require_numbers(step.read(first, j) for j in range(question.steps))
    for t in (question.steps * k + j for k in LATER_ROUNDS for j in range(question.steps)):
        program.exact_paths(first._replace(**at_step(schedules, t)), t)  # a user's function may hide a test
