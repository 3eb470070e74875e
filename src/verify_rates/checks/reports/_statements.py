"""The results of a theorem that is written as a function: one for each statement."""

import math
from collections.abc import Iterable
from dataclasses import dataclass, field

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import plain
from verify_rates.checks._base.records import Json
from verify_rates.checks._base.verdicts import Check, State, Verdict
from verify_rates.checks.reports.result import Result
from verify_rates.errors import UsageError
from verify_rates.theory.claims import Claim

with later():
    from matplotlib.figure import Figure

    from verify_rates.checks._theorem_functions import answer as wording
    from verify_rates.checks._theorem_functions.script import write_script
    from verify_rates.checks._theorem_functions.search import findings
    from verify_rates.checks._theorem_functions.witness import to_witness
    from verify_rates.checks.reports.witness import Replay, replay, stored


@dataclass(frozen=True, kw_only=True)
class StatementResult(Result):
    """The verdict on a lemma or theorem.  Its ``claim`` only names it, as in "theorem_1.Lemma 2"."""

    _answer: wording.Answer = field(repr=False)
    _finding: findings.Finding = field(repr=False)

    @property
    def looks_false(self) -> bool:
        """Whether it is refuted, has a violation without a proof, or needs a growing constant.

        A corollary that does not follow from its theorem counts too, although another proof may save it.
        """
        return self._finding.is_flagged

    @property
    def tightness(self) -> float | None:
        """The largest left/right.  For an order, this is the constant that it needs."""
        if self._finding.statement.is_equality:
            return None
        if self._finding.violation:
            return self._finding.violation.sides.ratio
        return self._finding.growth.constants[-1] if self._finding.growth else self._finding.reach(findings.WHOLE)

    @property
    def counterexample(self) -> str:
        """The whole case in words; empty unless the statement is refuted."""
        return wording.write_evidence(self._finding) if self.witness else ""

    def replay(self) -> Replay:
        """Run the witness again.  Raises UsageError if there is none."""
        return replay(stored(self.claim.id, self._required_witness("replay")), self._answer.theorem)

    def script(self) -> str:
        """Return a program that runs the counterexample with NumPy alone.  Raises UsageError if there is none."""
        self._required_witness("write a script for")
        assert self._finding.violation is not None
        return write_script(self._answer.theorem, self._finding.statement.name, self._finding.violation)

    def plot(self) -> Figure:
        """Draw how the hidden constant grows.  Raises UsageError if no growth was found."""
        if self._finding.growth is None:
            raise UsageError(f"only a growing constant has a plot, and {self.claim.id} has none.")
        return views.figure(self._finding.growth)

    def to_json(self) -> Json:
        finding, answer = self._finding, self._answer
        name, larger = finding.statement.name, finding.larger_violation
        search = {
            "theorem": answer.theorem.name,
            "line": finding.statement.line,
            "looks_false": self.looks_false,
            "cases": finding.cases,
            "largest_sizes": finding.largest,
            "idle_terms": [] if self.looks_false else [term + 1 for term in wording.list_idle_terms(finding)],
            "assumptions": answer.assumptions,
            "dropped": dict(answer.dropped),
            "growth": finding.growth._asdict() if finding.growth else None,
            "unsettled_case": finding.suspicion._asdict() if finding.suspicion and not self.looks_false else None,
            "untested_powers": wording.list_untested_powers(finding),
            "compares_formulas": finding.is_formula,
            "larger_witness": stored(self.claim.id, to_witness(answer, name, larger)) if larger else None,
        }
        return super().to_json() | {"function": plain(search)}

    to_dict = to_json

    def _repr_markdown_(self) -> str:
        verdict = f"{self.claim.id} is {self.verdict.value}: {self.message}."
        return views.preformatted(f"{verdict} {wording.write_evidence(self._finding)}")


def make_result(answer: wording.Answer, finding: findings.Finding, seconds: float) -> StatementResult:
    theorem, name = answer.theorem, finding.statement.name
    verdict, message = wording.judge(finding), wording.explain(finding)
    claim = Claim(
        f"{theorem.name}.{name}",
        answer.state(finding),
        kind="identity" if finding.statement.is_equality else "bound",
        check=theorem.name,
        source=theorem.source or theorem.name,
    )
    status = State.FAILED.because(message) if verdict is Verdict.INCONCLUSIVE else State.OK
    check = Check("search", dict(theorem.fixed), None, finding.reach(findings.WHOLE), math.inf, status=status)
    if violation := finding.violation:
        witness = to_witness(answer, name, violation) if finding.is_refuted else None
        sides = violation.sides
        check = Check("search", violation.values, sides.right, sides.left, math.inf, status=status, witness=witness)
    return StatementResult(claim, verdict, [check], message, seconds, _answer=answer, _finding=finding)


def group_by_theorem(results: Iterable[Result]) -> dict[wording.Answer, list[StatementResult]]:
    """Return the theorems among the results, those that fail first."""
    groups: dict[wording.Answer, list[StatementResult]] = {}
    for result in results:
        if isinstance(result, StatementResult):
            groups.setdefault(result._answer, []).append(result)
    urgency = [Verdict.REFUTED, Verdict.INCONCLUSIVE, Verdict.CONSISTENT]
    return dict(sorted(groups.items(), key=lambda group: urgency.index(wording.judge(group[0].focus))))
