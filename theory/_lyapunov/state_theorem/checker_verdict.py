"""What the checker says of a certificate.  All that a theorem prints comes through this file."""

import math
import re
from collections.abc import Mapping
from fractions import Fraction
from typing import cast

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.proofs_check._checker.algebra.formulas import names_in, value_of
from verify_rates.proofs_check._checker.check import accepted, accepted_lemmas, unproved
from verify_rates.proofs_check._checker.clauses import CLAUSES, PARTS
from verify_rates.proofs_check._checker.decreasing_steps import Decreasing
from verify_rates.proofs_check._checker.formats import FORMAT, LEMMAS
from verify_rates.proofs_check._checker.lemmas.theorem import WIDER, raising_lines, subject_of_lemmas
from verify_rates.proofs_check._checker.sentence import Accepted
from verify_rates.proofs_check._checker.steps.assumption_clauses import Assumed
from verify_rates.proofs_check._checker.steps.every_h import EveryH
from verify_rates.proofs_check._writers.theorem_fields import expression, stated, statement_of
from verify_rates.proofs_check._writers.theorems import Data, Measure, Refused, require_subject, with_decreasing_steps
from verify_rates.proofs_check.checker import seal
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.prove_theorem.statement import RateStatement, symbol
from verify_rates.theory._worst_case.question import WorstCaseQuestion

__all__ = [
    "CLAUSES",
    "FORMAT",
    "LEMMAS",
    "PARTS",
    "WIDER",
    "Accepted",
    "Assumed",
    "Data",
    "Decreasing",
    "Measure",
    "Refused",
    "checked",
    "checked_lemmas",
    "conjectured",
    "evaluate",
    "names_in",
    "raising_lines",
    "read",
    "seal",
    "stated",
    "statement_of",
    "with_decreasing_steps",
]


def checked(
    certificate: Data, method: str | Method | None, measure: Measure | None
) -> tuple[Accepted, WorstCaseQuestion]:
    """What is proved, and the method at one point of the region.  Refused unless it is proved of that method."""
    said = accepted(certificate)
    if not said.in_letters:
        raise Refused("it certifies a rate for given parameter values, and not a theorem for all parameters")
    statement = statement_of(certificate, method, measure)
    require_subject(certificate, lambda: statement)
    return _with_later_switches(said, statement.question), statement.question


def _with_later_switches(said: Accepted, question: WorstCaseQuestion) -> Accepted:
    """A certificate from before a method got a switch is about its default alone, at which it was traced again."""
    missing = {name: str(getattr(question.hyper, name)) for name in question.hyper._fields if name not in said.hyper}
    return said._replace(hyper={**said.hyper, **missing})


def checked_lemmas(
    certificate: Data, method: Method | None, measure: Measure | None
) -> tuple[Accepted, WorstCaseQuestion, Data]:
    """The same for lemmas, with the fields of their method.  A first theorem must have been accepted already."""
    is_alone = "pieces" not in certificate
    said, subject = (accepted if is_alone else accepted_lemmas)(certificate), subject_of_lemmas(certificate)
    statement = statement_of(subject, method, measure)
    if is_alone or "wider" in certificate[LEMMAS]:
        require_subject(subject, lambda: statement)
    every_H = EveryH("H", "1", "0", []) if "summed" in subject else None  # its formulas have H already
    return _with_later_switches(said, statement.question)._replace(every_H=every_H), statement.question, subject


def conjectured(statement: RateStatement) -> tuple[Accepted, WorstCaseQuestion]:
    """The same without a proof, and with 1 for each unknown constant.  Unsupported if no certificate could state it."""
    fields = stated(statement.with_constants(dict.fromkeys(statement.constants, Fraction(1))))
    try:
        said = unproved(fields)
    except Refused as why:
        raise Unsupported(f"a theorem for all L, since {why}") from None
    return said, statement_of(fields, statement.question.method, statement.question.measure).question


class _Symbols(dict[str, sp.Expr]):
    def __contains__(self, name: object) -> bool:
        return True

    def __missing__(self, name: str) -> sp.Expr:
        return symbol(name)


def evaluate(formula: str, values: Mapping[str, float]) -> float:
    """The value of a formula of the checker, by the checker's own parser.  A limit of lemmas may be a root."""
    if root := re.fullmatch(r"(.+)\^\(1/(\d+)\)", formula):
        return math.pow(evaluate(root[1], values), 1 / int(root[2]))
    exact = {name: Fraction(values[name]) for name in names_in(formula) if name in values}
    return float(cast(Fraction, value_of(formula, exact)))


def read(formula: str) -> sp.Expr:
    """A formula of the checker, in SymPy."""
    return expression(formula, _Symbols())
