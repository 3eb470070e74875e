"""A question to the prover whose constants may be measured ones, and the search for its learning rate.

Such a class need not contain the problem, and no checker sees its proofs.  So only a number of rounds leaves this file.
"""

import math
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace

from verify_rates._job.guarantees.explanation.met_constants import DIGITS
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.to_target import ToTarget
from verify_rates.theory._sdp.work_limit import at_most

HALVINGS = 10  # of a learning rate without a bound
WORK = 12  # in counted seconds, for one question


@dataclass(frozen=True)
class ProverQuestion:
    """``arguments`` describe the class, as for ``rate``.  The values in ``open_names`` may be searched."""

    method: Method
    hyper: Mapping[str, float]
    arguments: Mapping[str, object]
    measure: str
    take: Take
    target: float
    open_names: frozenset[str]
    largest_rate: float = math.inf

    def with_parts(self, parts: Mapping[str, object]) -> ProverQuestion:
        """Return it with these fields, and with the other parts as arguments.  None drops an argument."""
        fields: dict = {name: value for name, value in parts.items() if name in vars(self)}
        left_out = {*fields, *(name for name, value in parts.items() if value is None)}
        arguments = {name: value for name, value in {**self.arguments, **parts}.items() if name not in left_out}
        return replace(self, arguments=arguments, **fields)

    def scaled(self, name: str, factor: float) -> ProverQuestion:
        """Return it with a multiple of this hyper-parameter, unless the user has given that."""
        if name not in self.open_names:
            return self
        value = min(factor * self.hyper[name], self.largest_rate if name == "gamma" else math.inf)
        return replace(self, hyper={**self.hyper, name: round_to_digits(value, DIGITS)})

    def rounds(self, to_beat: float = math.inf) -> float:
        """Return inf without a bound, or if quadratics show that it cannot beat so many rounds."""
        with suppress(Unsupported, UsageError):
            asked = ToTarget.of(self.method, dict(self.hyper), self.arguments, self.measure, self.take, self.target)
            if (asked := asked.summed()).fewest_rounds < to_beat:
                return asked.estimated_rounds()
        return math.inf


class Search:
    """The fewest rounds near a question's own values, and the question that has them."""

    def __init__(self, question: ProverQuestion, *, raises_eta: bool) -> None:
        self.rounds, self.best = math.inf, question
        with at_most(WORK):
            for halvings in range(HALVINGS if "gamma" in question.open_names else 1):
                if self._improves(question.scaled("gamma", 0.5**halvings)):
                    break
            self._walk()
            # A better compressor allows a stronger consensus.
            while raises_eta and self.best.hyper.get("eta", 1) <= 0.5 and self._improves(self.best.scaled("eta", 2)):
                self._walk()
            if question.arguments.get("mu") and self._improves(replace(self.best, take=Take.LAST)):
                self._walk()

    def _walk(self) -> None:
        """Double or halve the learning rate while that gains, and then try the values in between."""
        for factor in (2, 1 / 2):
            before = self.best
            while self._improves(self.best.scaled("gamma", factor)):
                pass
            if self.best is not before:
                break
        if not self._improves(self.best.scaled("gamma", 2**0.5)):
            self._improves(self.best.scaled("gamma", 2**-0.5))

    def _improves(self, question: ProverQuestion) -> bool:
        if question == self.best and self.rounds < math.inf:
            return False
        if (rounds := question.rounds(to_beat=self.rounds)) >= self.rounds:
            return False
        self.rounds, self.best = rounds, question
        return True
