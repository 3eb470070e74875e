"""The argument of a theorem.  It adds expectations and statements to the adversary and to chance."""

import math
import sys
from collections.abc import Iterator, Sequence

import numpy as np

from verify_rates.checks._theorem_functions.execution.chance import Chance
from verify_rates.checks._theorem_functions.execution.digits import Precise, to_double
from verify_rates.checks._theorem_functions.execution.functions import Skip, norm
from verify_rates.checks._theorem_functions.execution.suprema import Expression, find_supremum
from verify_rates.checks._theorem_functions.execution.trial import (
    EarlyEnd,
    MeanKey,
    Path,
    Sides,
    Site,
    Statement,
    Trial,
    Value,
)
from verify_rates.errors import UsageError

DEPENDS_ON_A_MEAN = "the course of the run depends on an expectation"

Terms = float | list[float] | tuple[float, ...]


class Moment(int):
    """A number of draws.  Its own type keeps a step or a sampled index from being taken for one."""


START = Moment(0)


class Let(Chance):
    """All the words in which a theorem is written."""

    def __init__(self, trial: Trial, path: Path) -> None:
        super().__init__(trial, path)
        self._calls: dict[tuple[Site, int], int] = {}

    def now(self) -> Moment:
        """Mark all chance so far, for ``E(..., given=...)``."""
        return Moment(len(self._path.draws))

    def E(self, value: Value, given: Moment = START) -> Value:
        """Return the expectation of a number, an array or an event."""
        if not isinstance(given, Moment):
            raise UsageError("`given` takes what let.now() has returned, and conditions on all draws until then")
        path = self._path
        value = (np.array(value) if isinstance(value, (list, tuple)) else value) * self._number(1)
        if not path.draws:
            return value
        self._spend(1)
        if given and path.seed is not None:
            return self._mean(None, value)
        frame = sys._getframe(1)
        site = (id(frame.f_code), frame.f_lasti)
        self._trial.codes[site] = frame.f_code
        count = self._calls[site, given] = self._calls.get((site, given), 0) + 1
        return self._mean((site, tuple(path.draws[:given]), count), value)

    def _mean(self, key: MeanKey | None, value: Value) -> Value:
        if key is None:
            return value * math.nan  # samples tell nothing about a conditional expectation
        self._path.averaged[key] = value
        if self._path.is_tuned or key in self._trial.tuned:  # another outcome may have called `exists` first
            self._path.is_tuned = True
            self._trial.tuned.add(key)
        means = self._path.means
        if means is not None and key not in means:
            raise Skip(DEPENDS_ON_A_MEAN)
        return (value if means is None else means[key]) * 1  # a copy, which the theorem may change

    def sup(self, expression: Expression, d: int) -> float:
        """Return the supremum over all x in R^d.  A case in which it is infinite is dropped."""
        before, line = self.now(), sys._getframe(1).f_lineno
        value = self._build_once(lambda: find_supremum(expression, d, self._trial, line))
        if self.now() != before:
            raise UsageError("the expression in sup may not draw; write its expectation as a sum")
        return self._show(f"the sup in line {line}", value)

    def exists(self, name: str, *, at_most: float) -> float:
        """Return a positive number, such as a step size, that is tuned in favour of each later statement."""
        if self._trial.existing not in ("", name):
            raise UsageError("only one value can be left to let.exists; take the others from the proof")
        if not at_most > 0:
            raise Skip(f"no {name} lies within its limits")
        self._trial.existing = name
        self._path.is_tuned = True
        return at_most * self._number(0.5**self._trial.halvings)

    def assume(self, condition: bool | np.ndarray) -> None:
        """Drop the whole case unless this holds for every outcome of chance."""
        if callable(condition) or isinstance(condition, (str, Iterator)):  # NumPy takes each of these for true
            raise UsageError("assume takes a condition that is true or false, such as x <= y or all(...)")
        self._trial.assumes_of_chance |= bool(self._path.draws)
        if not (condition is True or np.all(condition)):
            self._path.unmet = f"the assumption in line {sys._getframe(1).f_lineno} fails"
            if not self._path.averaged:  # otherwise it may hold once the means are known
                raise Skip(self._path.unmet)

    def claim(self, name: str, left: float, right: Terms) -> None:
        """State left <= right.  A list on the right stands for its sum, and each term gets a search."""
        self._record(self._declare(name), left, right)

    def order(self, name: str, left: float, right: Terms, *, over: str | Sequence[str]) -> None:
        """State left <= C*right, where C does not depend on the choices named in ``over`` ("*" for all)."""
        names = over.replace(",", " ").split() if isinstance(over, str) else over
        if not (isinstance(names, (list, tuple)) and names and all(isinstance(one, str) for one in names)):
            raise UsageError("`over` has the names of choices, as in 'T n' or ['T', 'x0 - x*'], or '*' for all")
        self._record(self._declare(name, over=tuple(names)), left, right)

    def equal(self, name: str, left: Value, right: Value) -> None:
        """State that two numbers or arrays are equal."""
        if np.ndim(left) and np.ndim(right) and np.shape(left) != np.shape(right):
            raise UsageError(f"the sides of {name} have the shapes {np.shape(left)} and {np.shape(right)}")
        distance = norm(np.subtract(left, right))
        self._record(self._declare(name, is_equality=True), distance, 0, scale=norm(left) + norm(right))

    def _declare(self, name: str, over: tuple[str, ...] | None = None, is_equality: bool = False) -> Statement:
        if not (isinstance(name, str) and name and name.isprintable()):
            raise UsageError("a statement begins with its name, a line of text such as 'Lemma 2'")
        statement = self._trial.statements.get(name)
        if statement is None:
            frame = sys._getframe(2)
            statement = Statement(name, over, is_equality, frame.f_code.co_filename, frame.f_lineno)
            self._trial.statements[name] = statement
        if (statement.over, statement.is_equality) != (over, is_equality):
            raise UsageError(f"two statements of different kinds are called {name!r}; rename one")
        return statement

    def _record(self, statement: Statement, left: float, right: Terms, scale: float = 0) -> None:
        self._spend(2)
        if self._path.is_tuned:
            self._trial.tuned.add(statement.name)
        given = [left, *right] if isinstance(right, (list, tuple)) else [left, right]
        numbers = [float(side) if isinstance(side, float) else _read_side(side, statement) for side in given]
        scale = to_double(scale) + sum(map(abs, numbers))
        if self._number is not float and not any(isinstance(side, (Precise, np.ndarray)) for side in given):
            scale += 1  # the sides never had more digits, so a tiny excess may be rounding
        total = sum(numbers[1:])
        found = self._path.sides.setdefault(statement.name, [])
        if math.isfinite(scale) and (statement.over is None or total > 0):
            found.append(Sides(numbers[0], total, tuple(numbers[1:]), scale))
        elif numbers[0] > max(total, 0):
            fault = "an infinite left side" if math.isinf(numbers[0]) else "a bound that is not positive"
            self._trial.omitted = f"{statement.name} has {fault}"
        if self._trial.end == (statement.name, len(found)):
            raise EarlyEnd


def _read_side(side: float | np.ndarray, statement: Statement) -> float:
    is_number = hasattr(side, "__float__") or isinstance(side, complex)  # the runner tells if rounding made it complex
    if not is_number or isinstance(side, (bool, np.bool_)) or getattr(side, "size", 1) != 1:
        raise UsageError(f"each side of {statement.name} must be one number, or on the right a list of terms")
    return to_double(side.item() if isinstance(side, (np.ndarray, np.complexfloating)) else side)
