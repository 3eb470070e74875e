"""A step of equal workers as a table: each call of a function, and the new state, are linear in what came before.

The step function gets an array of times, so one reading serves many steps.  Where it branches, the times are split.
"""

import enum
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers.words import World
from verify_rates.theory._quadratic.forms import Form
from verify_rates.theory._quadratic.parabolas import Fields, Run

MOST_BRANCHES, MOST_ROWS = 16, 40


class Oracle(enum.IntEnum):
    GRADIENT = 0
    PROX = 1
    VERTEX = 2
    NOISE = 3


class Table(NamedTuple):
    """The first axis of ``rows`` and ``gammas`` is the time.  It has the length 1 if all steps are equal.

    Attributes
    ----------
    rows : the argument of each call, and then the new state.  The columns are the state, and then the calls' results.
    oracles, terms, gammas : for each call its kind, the number of its function, and its proximal step size.
    """

    rows: np.ndarray
    oracles: np.ndarray
    terms: np.ndarray
    gammas: np.ndarray


class EqualWorkers(World):
    """One vector stands for all workers, so that communication changes nothing."""

    reading = "a run of equal workers"

    def mean[Vector](self, v: Vector) -> Vector:
        return v

    spread = gossip = compress = mean

    def consensus[Vector](self, x: Vector) -> Vector:
        return x

    def delay[Vector](self, q: tuple[Vector, ...], v: Vector) -> tuple[tuple[Vector, ...], Vector]:
        return ((*q[1:], v), q[0]) if q else (q, v)

    def chance(self, p: float) -> bool:
        if p != 1:
            raise Unsupported("a run of equal workers tosses no coins")
        return True

    def sample[Vector](self, v: Vector, p: float) -> Vector:
        self.chance(p)
        return v

    def each[Vector](self, p: float, a: Vector, b: Vector) -> Vector:
        return self.sample(a, p)


class _Call(NamedTuple):
    oracle: Oracle
    term: int
    argument: Form
    gamma: float


class _Recorder(EqualWorkers):
    """The coordinates of its forms are the numbers of columns."""

    def __init__(self, run: Run, names: Sequence[str], first_column: int) -> None:
        self.delta = run.delta
        self.is_noisy = bool(run.problem.sigma2)
        self.names = names
        self.first_column = first_column
        self.calls: list[_Call] = []

    def _call(self, oracle: Oracle, of: str, argument: Form, gamma: float = 0.0) -> Form:
        if of and of not in self.names:
            raise Unsupported(f"the setting has no function {of}")
        self.calls.append(_Call(oracle, self.names.index(of) if of else 0, argument, gamma))
        return _column(self.first_column + len(self.calls) - 1)

    def _noise(self) -> Form:
        return self._call(Oracle.NOISE, "", Form({})) if self.is_noisy else Form({})

    def grad_of(self, x: Form, of: str) -> Form:
        return self._call(Oracle.GRADIENT, of, x)

    def require_in(self, x: Form, of: str) -> None:
        self.grad_of(x, of)

    def full_grad(self, x: Form) -> Form:
        return self.grad_of(x, "")

    def grad(self, x: Form) -> Form:
        return self.full_grad(x) + self._noise()

    def grad_pair(self, x: Form, y: Form) -> tuple[Form, Form]:
        noise = self._noise()
        return self.full_grad(x) + noise, self.full_grad(y) + noise

    def prox(self, v: Form, gamma: float) -> Form:
        return self._call(Oracle.PROX, "", v, gamma)

    def prox_of(self, v: Form, gamma: float, of: str, error: float) -> Form:
        return self._call(Oracle.PROX, of, v, gamma)

    def implicit(self, v: Form, a: float, weights: Mapping[str, float]) -> Form:
        if a or list(weights.values()) != [1]:
            self.refuse("implicit")
        return self._call(Oracle.VERTEX, next(iter(weights)), v)


class _Branches(Exception):
    def __init__(self, taken: np.ndarray) -> None:
        self.taken = taken


class _OverTime(np.ndarray):
    """A number for each of several times."""

    def __bool__(self) -> bool:
        taken = np.asarray(self, bool)
        if taken.any() and not taken.all():
            raise _Branches(taken)
        return bool(taken.all())


def _column(number: int) -> Form:
    return Form({str(number): 1.0})


def places_of(run: Run) -> list[str]:
    """The field of each vector of the state.  A queue has several."""
    return [name for name, kind in run.method.kinds.items() for _ in range(run.hyper.tau if kind.is_queue else 1)]


def state_from[Vector](run: Run, vectors: Iterator[Vector]) -> Fields:
    fields = [
        tuple(next(vectors) for _ in range(run.hyper.tau)) if kind.is_queue else next(vectors)
        for kind in run.method.kinds.values()
    ]
    return run.method.state(*fields)


def _after_a_step(run: Run, world: _Recorder, times: np.ndarray) -> list[Form]:
    """For an average, the sums of the earlier states follow the new state."""
    count = len(places_of(run))
    hyper = type(run.hyper)(*(value(times).view(_OverTime) if callable(value) else value for value in run.hyper))
    try:
        after = run.step(state_from(run, map(_column, range(count))), world, hyper, times.copy().view(_OverTime))
    except (TypeError, AttributeError, IndexError) as error:
        raise Unsupported(f"the step of {run.method.name} does not take many times at once: {error}") from None
    forms = [form for field in after for form in (field if isinstance(field, tuple) else (field,))]
    sums = [_column(place) + _column(count + place) for place in range(count)]
    return forms + sums * (run.take == "average_iterate")


def table_of(run: Run, names: Sequence[str], size: int, times: np.ndarray) -> Table:
    """The steps at these times.  Each branch has calls of its own, whose arguments are 0 at the other times."""
    waiting = [np.arange(len(times))]
    calls: list[tuple[np.ndarray | slice, _Call]] = []
    states: list[tuple[np.ndarray | slice, list[Form]]] = []
    while waiting:
        some = waiting.pop()
        when = slice(None) if len(some) == len(times) else some
        world = _Recorder(run, names, size + len(calls))
        try:
            states.append((when, _after_a_step(run, world, times[when])))
            calls += [(when, call) for call in world.calls]
        except _Branches as split:
            waiting += [some[split.taken], some[~split.taken]]
        if len(waiting) + len(states) > MOST_BRANCHES or size + len(calls) > MOST_ROWS:
            raise Unsupported(f"the step of {run.method.name} is too large for a long run")

    forms = [(when, row, call.argument) for row, (when, call) in enumerate(calls)]
    forms += [(when, row, form) for when, state in states for row, form in enumerate(state, len(calls))]
    numbers = [number for _, _, form in forms for number in form.mean.values()] + [call.gamma for _, call in calls]
    varies = len(states) > 1 or any(isinstance(number, np.ndarray) for number in numbers)
    rows = np.zeros((len(times) if varies else 1, size + len(calls), size + len(calls)))
    for when, row, form in forms:
        for column, coefficient in form.mean.items():
            rows[when, row, int(column)] = coefficient
    gammas = np.zeros((len(rows), len(calls)))
    for row, (when, call) in enumerate(calls):
        gammas[when, row] = call.gamma
    oracles = np.array([call.oracle for _, call in calls], np.int64)
    return Table(rows, oracles, np.array([call.term for _, call in calls], np.int64), gammas)
