"""A reading holds for a number of workers only if the code takes its steps with so many."""

from dataclasses import dataclass, field

from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._conformance.adapters import MOST_PROCESSES, Code, averages_first, in_processes
from verify_rates.solvers._conformance.linear.recurrence import Recurrence
from verify_rates.solvers._conformance.runs import random_answers, runs_of

MANY = 20  # workers; among them a ring is no average, and trimming 5 % drops one
_MANY_PROCESSES = 4
_MOST_WORKERS = 256  # that are run; they stand for any larger number
_MOST_GRADIENTS = 4000  # of all workers in a run, unless it would have fewer than three rounds
_LEAST_ROUNDS = 3


@dataclass
class Witness:
    """The code of a reading.  ``differences`` has, for each number of workers that was run, what went wrong or ""."""

    code: Code
    recurrence: Recurrence
    steps: int
    differences: dict[int, str] = field(default_factory=dict)

    @property
    def most(self) -> int:
        return MOST_PROCESSES if isinstance(self.code, in_processes) else _MOST_WORKERS

    def difference(self, n: int) -> str:
        if n not in self.differences:
            self.differences[n] = self._run(n)
        return self.differences[n]

    def _run(self, n: int) -> str:
        least = len(self.recurrence.first) + _LEAST_ROUNDS * len(self.recurrence.cycle)
        steps = min(self.steps, max(least, _MOST_GRADIENTS // n))
        try:
            [run] = runs_of(self.code, [random_answers(steps, n)])
        except (UsageError, Unsupported) as error:
            return str(error).removeprefix("the reading of this code: ").rstrip(".")
        departure = self.recurrence.departure(run)
        return "" if departure is None else f"the code leaves the steps that were read after {departure} gradients"

    def require(self, name: str, n: int | None) -> None:
        """Raise Unsupported unless the code takes the steps with n workers, or with all that stand for any number."""
        if averages_first(self.code):
            return
        usual = (2, _MANY_PROCESSES) if isinstance(self.code, in_processes) else (2, 3, MANY)
        for count in usual if n is None else (min(n, self.most),):
            if difference := self.difference(count):
                held = ", ".join(str(own) for own, wrong in sorted(self.differences.items()) if not wrong)
                raise Unsupported(
                    f"{name} for {n or 'any number of'} workers: with {count}, {difference}. "
                    f"The reading holds for n = {held}; read the code with your n, or compare it with a method"
                )
