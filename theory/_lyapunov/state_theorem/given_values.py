"""Which of two theorems serves the values that the user has given.

A theorem that covers these values beats one that does not, first in its parameters and then in its step size.  Next
comes the lesser product of the floor and the time in which the start falls.  A shorter step trades one for the other,
so the floors are taken at a step size that both theorems allow.  Each time is taken at the longest step that its
theorem allows, up to the given one.
"""

import math
from collections.abc import Mapping

import sympy as sp

from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, substituted
from verify_rates.theory._lyapunov.state_theorem.wording import Wording
from verify_rates.theory._symbolic.assumptions.table import CONSTANTS
from verify_rates.theory._worst_case.question import WorstCaseQuestion

FEWEST_WORKERS = 2  # of a question about any number of them
RTOL = 1e-9  # of a value that is given as a decimal, and that a theorem has as a fraction


class _NoValue(Exception):
    """The theorem has a letter for which the question gives no number."""


class _AtValues:
    """A theorem with the question's number for each of its letters."""

    def __init__(self, theorem: Wording, question: WorstCaseQuestion) -> None:
        self.theorem = theorem
        pairs = _given_numbers(theorem, question)
        self.values = {"L": float(question.setting.L), "D": 1.0, "F0": 1.0}
        self.values |= {formula.name: number for formula, number in pairs if formula.is_Symbol}
        if theorem.is_weighted:
            self.values["W"] = sum(theorem.fade_at(self.values) ** j for j in range(int(self.values["H"])))
        if not {STEP_SIZE, *theorem.parameters} <= self.values.keys():
            raise _NoValue

        has_numbers = all(math.isclose(self._at(formula), number, rel_tol=RTOL) for formula, number in pairs)
        self.covers_parameters = has_numbers and all(one.covers(self.values) for one in theorem.parameters.values())
        limits = [self._at(limit.expression) for limit in theorem.bound.limits]
        self.step_size = min([self.values[STEP_SIZE], *limits])

    def rank(self, common_step_size: float) -> tuple[bool, bool, float, float]:
        """Return a key by which the better theorem is the lesser."""
        bound = self.theorem.bound
        if bound.progress:
            time = 1 / self._at(bound.progress.expression, self.step_size)
        else:
            of_start = (term for term in bound.start if term.power("D") or term.power("F0"))
            time = sum(self._at(term.expression, self.step_size) for term in of_start)
        floor = sum(self._at(term.expression, common_step_size) for term in bound.floor)
        covers_step_size = math.isclose(self.step_size, self.values[STEP_SIZE], rel_tol=RTOL)
        return not self.covers_parameters, not covers_step_size, time * floor, time

    def _at(self, formula: sp.Expr, step_size: float | None = None) -> float:
        value = substituted(formula, self.values | ({STEP_SIZE: step_size} if step_size else {}))
        if not value.is_finite or value.free_symbols:
            raise _NoValue
        return float(value)


def _given_numbers(theorem: Wording, question: WorstCaseQuestion) -> list[tuple[sp.Expr, float]]:
    """Pair the theorem's formula for each hyper-parameter and constant with the question's number."""
    setting, hyper = question.setting, question.hyper._asdict()
    pairs = [(formula, hyper[name]) for name, formula in theorem.hyper.items() if name in hyper]
    for name, formula in theorem.problem.items():
        if name == "mixing" and setting.mixing and isinstance(formula, tuple):
            pairs.append((formula[1], max(map(abs, setting.mixing))))
        elif name == "downlink" and isinstance(formula, Mapping):
            pairs += [(letter, getattr(setting.downlink, field, None)) for field, letter in formula.items()]
        elif name == "n":
            pairs.append((formula, setting.n or FEWEST_WORKERS))
        elif name in CONSTANTS:
            pairs.append((formula, CONSTANTS[name].of(setting)))
    return [(sp.sympify(formula), float(number)) for formula, number in pairs if number is not None]


def leads(theorem: Wording, other: Wording, question: WorstCaseQuestion, *, otherwise: bool) -> bool:
    """Whether the theorem beats the other one at the question's values.  ``otherwise`` decides if these do not."""
    try:
        pair = _AtValues(theorem, question), _AtValues(other, question)
        common_step_size = min(one.step_size for one in pair)
        rank, rank_of_other = (one.rank(common_step_size) for one in pair)
    except _NoValue:
        return otherwise
    return otherwise if rank == rank_of_other else rank < rank_of_other
