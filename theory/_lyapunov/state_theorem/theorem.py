"""A theorem for all parameters, from its certificate and with no search: :func:`theorem_of`."""

from collections.abc import Iterable
from dataclasses import dataclass

import sympy as sp

from verify_rates._support.threads import one_thread
from verify_rates.errors import Unsupported
from verify_rates.solvers.method import Method
from verify_rates.theory._closed_forms.formula import Standing
from verify_rates.theory._lyapunov.prove_theorem.statement import DOWNLINK_CONSTANTS, RateStatement
from verify_rates.theory._lyapunov.state_theorem.agreement import require_agreement
from verify_rates.theory._lyapunov.state_theorem.attack import KNOWN, Attack, Trial
from verify_rates.theory._lyapunov.state_theorem.checker_verdict import Data, Measure, checked, conjectured
from verify_rates.theory._lyapunov.state_theorem.page import statement_of_page
from verify_rates.theory._lyapunov.state_theorem.text_parser import printed_in
from verify_rates.theory._lyapunov.state_theorem.wording import Wording
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._typeset.columns import at_width
from verify_rates.theory._typeset.text import Latex


@dataclass(frozen=True)
class Theorem(Wording):
    """For all parameters of a region, a measure after k rounds is at most a sum of monomials."""

    @property
    def standing(self) -> Standing:
        """Proved, or conjectured."""
        return Standing.PROVED if self.certificate else Standing.CONJECTURED

    @property
    def method(self) -> Method:
        """The method of which it speaks."""
        return self.question.method

    @property
    def measure(self) -> str:
        """The name of what is bounded."""
        return str(self.statement.data["measure"])

    @property
    def take(self) -> str:
        """The last state, the mean over the starts of the rounds, or that over all steps."""
        return self.said.take

    @property
    def given_constants(self) -> list[str]:
        """Those of the compressors that have stayed numbers."""
        values = ((name, str(self.problem.get(name))) for name in ("delta", "omega", *DOWNLINK_CONSTANTS))
        return [f"{name} = {value}" for name, value in values if value.replace("/", "").isdigit()]

    @property
    def region(self) -> list[str]:
        """The conditions on the parameters: their ranges, the values that are prescribed, and last the step size."""
        *ranges, step_size = self.conditions()
        return [*ranges, *self.given_constants, *self.given_hypers, step_size]

    @property
    def expression(self) -> sp.Expr:
        """The bound after k rounds, in SymPy.  All its symbols are positive ones."""
        return self.bound.expression

    @property
    def limit(self) -> sp.Expr:
        """The longest step size, in SymPy."""
        return sp.Min(*(limit.expression for limit in self.bound.limits))

    @property
    def complexity(self) -> str:
        """The rounds to the accuracy eps with the best step size, as O(...)."""
        return self.bound.complexity()

    def _with(self, lines: Iterable[str]) -> str:
        """The region, the inequality, these lines, and the assumptions."""
        head = f"{self.standing} for all {', '.join(self.conditions())}:"
        return "\n  ".join(filter(None, [head, self.inequality, *lines, *self.assumptions]))

    @property
    def statement_text(self) -> str:
        """The theorem without its complexity, as ``check-certificate`` prints it."""
        return self._with(self.with_decreasing_steps)

    def text(self, notes: Iterable[str] = ()) -> str:
        """The theorem with its complexity.  The notes stand before the assumptions."""
        complexities = [self.complexity_of(self.bound), self.with_long_server_step, self.with_tuned_share]
        return self._with([*complexities, *self.with_decreasing_steps, *notes])

    def _attacks(self, notes: Iterable[str]) -> list[Attack]:
        """There are none if parabolas may not meet the assumptions, or lack the measure."""
        if not KNOWN.issuperset({assumption.name for assumption in self.statement.assumptions} - {Key.UNUSED}):
            return []
        try:
            theorem, *laws = printed_in(self.text(notes), self.statement.data["method"])
        except Unsupported:
            return []
        return [Attack(printed, self.method) for printed in laws or [theorem]]

    def counterexample(self, notes: Iterable[str] = ()) -> Trial | None:
        """Parabolas on which the text is false as it is printed.  With notes, only the laws among them are tried."""
        with one_thread():
            return next(filter(None, map(Attack.counterexample, self._attacks(notes))), None)

    def objection(self, notes: Iterable[str] = ()) -> str:
        """Why this conjecture, or one among the notes, is not shown: it fails, or it could not have failed."""
        attacks = self._attacks(notes)
        if not attacks:
            return "cannot be tested: parabolas do not cover these assumptions or this measure"
        if instance := self.counterexample(notes):
            return f"fails on {instance}"
        with one_thread():
            blind_spot = next(filter(None, map(Attack.blind_spot, attacks)), "")
        return blind_spot and f"cannot be tested: {blind_spot}"

    def __str__(self) -> str:
        return self.text()

    def to_dict(self) -> dict[str, object]:
        """Plain data, without the certificate."""
        return {
            "standing": str(self.standing),
            "region": self.region,
            "inequality": self.inequality,
            "expression": str(self.expression),
            "limit": str(self.limit),
            "complexity": self.complexity,
            "least accuracy": self.bound.least_accuracy() or None,
            "assumptions": self.assumptions,
            **({"decreasing steps": self.decreasing.to_dict()} if self.decreasing else {}),
        }

    def latex(self, proof: bool | None = None, width: str = "page") -> Latex:
        """The rule, the assumptions, the theorem and its complexity.  The proof is its certificate."""
        if proof:
            raise Unsupported("a stored theorem has no written proof; formula() of a rate writes one")
        return at_width(statement_of_page(self), width)

    def _repr_markdown_(self) -> str:
        return self.latex(proof=False).markdown


def theorem_of(certificate: Data, method: str | Method | None = None, measure: Measure | None = None) -> Theorem:
    """What a certificate proves.  Give the method or the measure if it is not one of ours.

    Errors: Refused unless the checker accepts it for that method.  Unsupported if its terms are no monomials, or
    if its text, read back, is not the accepted statement.
    """
    theorem = Theorem(*checked(certificate, method, measure), certificate)
    require_agreement(theorem.statement_text, theorem)
    return theorem


def conjecture_of(statement: RateStatement) -> Theorem:
    """A statement without a proof, in the same words.  Unsupported if no certificate could state it."""
    return Theorem(*conjectured(statement))
