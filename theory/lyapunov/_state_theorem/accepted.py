"""What the checker says of a certificate.  All that a theorem prints comes through this file."""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction
from typing import Any, NamedTuple

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.proofs_check._checker.algebra.region import Parameter, parameters_of
from verify_rates.proofs_check._checker.theorems import _check_units, check_every_H, check_theorem
from verify_rates.proofs_check._writers.stating import expression, stated, statement_of
from verify_rates.proofs_check._writers.theorems import Data, Measure, Refused, require_subject
from verify_rates.solvers.method import Method
from verify_rates.theory.lyapunov._prove_theorem.statement import RateStatement, symbol
from verify_rates.theory.worst_case.question import Question

__all__ = ["Accepted", "Data", "Measure", "checked", "conjectured", "read"]


class EveryH(NamedTuple):
    count: str
    share: str
    fade: str


class Accepted(NamedTuple):
    hyper: Mapping[str, str]
    parameters: tuple[Parameter, ...]
    problem: Mapping[str, Any]
    take: str
    first: str
    factor: str
    start: Mapping[str, str]
    floor: Mapping[str, str]
    every_H: EveryH | None


def _accepted(fields: Data) -> Accepted:
    parameters = parameters_of(fields["parameters"])
    given = {name: value for name, value in fields["problem"].items() if value is not None}
    problem = {name: name if value == "any" else value for name, value in given.items()} | {"L": "L"}
    if downlink := {name: problem.pop(f"{name}_down") for name in ("delta", "omega") if f"{name}_down" in problem}:
        problem["downlink"] = downlink
    if "consensus" in problem:
        problem["consensus"] = [problem["consensus"], "1"]
    every_H = None
    if "summed" in fields:
        is_weighted = check_every_H(fields, list(parameters))
        own = [dict(map(tuple, v[0])).get(k, "0") for k, v in enumerate(fields["steps"][0]["vectors"], 1)]
        every_H = EveryH("W" if is_weighted else "H", fields["summed"], next((r for r in own if r != "1"), "0"))
    lag, bound = fields["lag"], fields["bound"]
    first = lag if isinstance(lag, str) else lag + bool(fields.get("first"))
    first = str(first) if fields["take"] == "last" else "1"
    parts = (bound[part] for part in ("factor", "start", "floor"))
    hyper = fields["about"]["hyper"]
    return Accepted(hyper, tuple(parameters.values()), problem, fields["take"], first, *parts, every_H)


def checked(certificate: Data, method: str | Method | None, measure: Measure | None) -> tuple[Accepted, Question]:
    """What is proved, and the method at one point of the region.  Refused unless it is proved of that method."""
    check_theorem(certificate)
    statement = statement_of(certificate, method, measure)
    require_subject(certificate, lambda: statement)
    return _accepted(certificate), statement.question


def conjectured(statement: RateStatement) -> tuple[Accepted, Question]:
    """The same without a proof, and with 1 for each unknown constant.  Unsupported if no certificate could state it."""
    fields = stated(statement.with_constants(dict.fromkeys(statement.constants, Fraction(1))))
    try:
        _check_units(fields, parameters_of(fields["parameters"]))
        said = _accepted(fields)
    except Refused as why:
        raise Unsupported(f"a theorem for all L, since {why}") from None
    return said, statement_of(fields, statement.question.method, statement.question.measure).question


class _Symbols(dict[str, sp.Expr]):
    def __contains__(self, name: object) -> bool:
        return True

    def __missing__(self, name: str) -> sp.Expr:
        return symbol(name)


def read(formula: str) -> sp.Expr:
    """A formula of the checker, in SymPy."""
    return expression(formula, _Symbols())
