"""The answer of ``Rate.formula()`` with noise: a theorem for all parameters, a conjecture, or the reason for none."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property

import sympy as sp

from verify_rates.errors import Unsupported, UsageError, real
from verify_rates.theory.formulas.formula import Standing
from verify_rates.theory.lyapunov._find_theorem.fixed_integers import integer_of, within_reach
from verify_rates.theory.lyapunov._find_theorem.order import search
from verify_rates.theory.lyapunov._find_theorem.search import Data, Finding
from verify_rates.theory.lyapunov._prove_theorem.proof import LetterProof
from verify_rates.theory.lyapunov._prove_theorem.statement import NoProof
from verify_rates.theory.lyapunov._state_theorem.bound import LetterBound, bound_of
from verify_rates.theory.lyapunov._state_theorem.integers import law_of
from verify_rates.theory.lyapunov._state_theorem.page import page
from verify_rates.theory.lyapunov._state_theorem.tightness import remarks
from verify_rates.theory.lyapunov._state_theorem.wording import Wording
from verify_rates.theory.lyapunov.proof.rate_program import Proof
from verify_rates.theory.lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory.symbolic._scripts.script import Word
from verify_rates.theory.symbolic.assumptions._sentences import listed
from verify_rates.theory.symbolic.assumptions.statement import Statement
from verify_rates.theory.typeset.text import Latex
from verify_rates.theory.worst_case.question import Question

MAX_SECONDS = 60.0  # of CPU time


@dataclass(frozen=True)
class RateFormula:
    """A rate with its floor, for all values of the parameters.

    Attributes
    ----------
    standing : "proved" if the independent checker has accepted the certificate; else "conjectured" or "no formula".
    why : what that rests on.
    several : the theorems at several values of H or tau, by the value.
    """

    standing: Standing
    why: str
    statement: Statement = field(repr=False)
    finding: Finding | None = field(default=None, repr=False)
    several: Mapping[int, RateFormula] = field(default_factory=dict, repr=False)

    @property
    def ok(self) -> bool:
        """Whether there is a formula, proved or not."""
        return self.finding is not None

    @property
    def theorem(self) -> LetterProof | None:
        """The proof, if there is one."""
        return self.finding.proof if self.finding else None

    @property
    def certificate(self) -> Data | None:
        """The proof as plain data.  ``check-certificate`` takes it as a JSON file."""
        return self.finding.certificate if self.finding else None

    @cached_property
    def _wording(self) -> Wording:
        if self.finding is None:
            raise UsageError(f"there is no formula: {self.why}.")
        return Wording(self.statement, self.finding, bound_of(self.finding))

    @property
    def expression(self) -> sp.Expr:
        """The bound after k rounds, in SymPy.  All its symbols are positive ones."""
        return self._wording.bound.expression

    @property
    def limit(self) -> sp.Expr:
        """The longest step size of the theorem, in SymPy."""
        return sp.Min(*(limit.expression for limit in self._wording.bound.limits))

    @property
    def region(self) -> list[str]:
        """The conditions on the parameters."""
        return self._wording.region() if self.ok else []

    @property
    def inequality(self) -> str:
        """The bound on the measure."""
        return self._wording.inequality

    @property
    def complexity(self) -> str:
        """The rounds to the accuracy eps with the best step size, as O(...)."""
        return self._wording.bound.complexity()

    @cached_property
    def _law(self) -> tuple[str, LetterBound] | None:
        name = integer_of(self._wording.finding.sketch.question)
        law = law_of(name, {value: one._wording.finding for value, one in self.several.items()}) if name else None
        return (name, law) if name and law else None

    def _notes(self) -> Iterator[str]:
        wording = self._wording
        name = integer_of(wording.finding.sketch.question)
        if self.certificate and "summed" not in self.certificate:
            yield from remarks(wording.finding.statement, wording.bound)
        if len(self.several) > 1:
            yield f"proved at {name} = {listed(list(map(str, self.several)))}, each with its own constants"
        if self._law:
            _, law = self._law
            yield f"conjectured for every {name}: the bound {' + '.join(law.terms())} if gamma <= {law.limit()}"
            yield f"conjectured for every {name}: {wording.complexity_of(law)}"

    def __str__(self) -> str:
        if not self.ok:
            return f"{self.standing}: {self.why}"
        wording = self._wording
        lines = [f"{self.standing} for all {', '.join(self.region)}:", wording.inequality]
        lines += filter(None, [wording.complexity_of(wording.bound)])
        return "\n  ".join([*lines, *self._notes(), *wording.assumptions(), self.why])

    def to_dict(self) -> dict[str, object]:
        """Plain data, without the certificate."""
        data: dict[str, object] = {"standing": str(self.standing), "why": self.why}
        if not self.ok:
            return data
        return data | {
            "region": self.region,
            "inequality": self.inequality,
            "expression": str(self.expression),
            "limit": str(self.limit),
            "complexity": self.complexity,
            "least accuracy": self._wording.bound.least_accuracy() or None,
            "assumptions": list(self._wording.assumptions()),
            "notes": list(self._notes()),
            "several": {str(value): one.to_dict() for value, one in self.several.items()},
        }

    def latex(self, proof: bool | None = None) -> Latex:
        """One page: the rule, the assumptions, the theorem, its complexity, V and the inequality of one round.

        ``proof=False`` leaves out the last two.  A conjecture has none.
        """
        round = self._wording.finding.sketch.round
        is_whole = not round.keeps_sums and round.setting.summed is None  # otherwise V has no page yet
        return Latex.of(page(self._wording, with_proof=proof is not False and is_whole))

    def _repr_markdown_(self) -> str | None:
        return self.latex(proof=False).markdown if self.ok else None


def _obstacles(question: Question) -> Iterator[str]:
    setting = question.setting
    if "gamma" not in question.hyper._fields:
        yield "a method without a step size gamma"
    if setting.others or setting.groups or setting.functions.name not in ("smooth", "smooth_strongly_convex"):
        yield "other problems than one smooth function for each of many like workers"
    if Word.OPERATE in ScriptedRound(question).words:
        yield "nonlinear operators"
    if ScriptedRound(question).states_conditions:
        yield "inexact or implicit steps, line searches or stated conditions"


def _formula(statement: Statement, finding: Finding) -> RateFormula:
    standing = Standing.PROVED if finding.certificate else Standing.CONJECTURED
    return RateFormula(standing, finding.why, statement, finding)


def rate_formula(statement: Statement, proof: Proof, seconds: float | None = None) -> RateFormula:
    """The theorem behind a proof at numbers.  The search ends after so many seconds of CPU time."""
    seconds = MAX_SECONDS if seconds is None else real(seconds)
    if not seconds > 0:
        raise UsageError(f"the time for a formula must be a positive number of seconds, not {seconds:g}.")
    round = proof.program.round
    for obstacle in _obstacles(within_reach(round.question)):
        raise Unsupported(f"a formula does not cover {obstacle}")
    try:
        found = search(round.question, proof.program.shape.take, round.one_matrix, seconds)
    except NoProof as why:
        return RateFormula(Standing.NONE, str(why), statement)
    several = {value: _formula(statement, finding) for value, finding in found.several.items()}
    return replace(_formula(statement, found.finding), several=several)
