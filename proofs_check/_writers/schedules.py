"""Certificates of rates whose steps change with t, as data for the independent checker.

``written_schedule`` writes the fields of any rate: the steps as *scripts* (lists of oracle calls with linear
arguments), the Lyapunov functions, and the multipliers.  Here these depend on the round, and a scheduled
hyper-parameter is a formula in t.  The *bases* are changes of coordinates in which the checker can see that its
quadratic forms are semidefinite for every round.  A hash *seals* the result.  ``confirm_schedule`` checks a
certificate, and compares it with the method.
"""

from collections.abc import Callable, Mapping
from fractions import Fraction
from typing import cast

import sympy as sp

from verify_rates.proofs_check._checker.algebra.formulas import names_in, value_of
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check._checker.formats import FORMAT
from verify_rates.proofs_check._checker.schedules import RateOfSchedule
from verify_rates.proofs_check._checker.steps.units import Units
from verify_rates.proofs_check._writers import fields as _rate_fields
from verify_rates.proofs_check._writers.fields import Data
from verify_rates.proofs_check._writers.retracing import UNREADABLE, OtherMethod, _named_as_in
from verify_rates.proofs_check._writers.theorem_fields import expression, formula
from verify_rates.proofs_check._writers.theorems import bases_of
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.proof.rate_program import RateProgram
from verify_rates.theory._lyapunov.prove_theorem.statement import symbol
from verify_rates.theory._lyapunov.schedules.answer import ScheduledRate
from verify_rates.theory._lyapunov.schedules.round import ScheduledRound, U, scheduled_round
from verify_rates.theory._lyapunov.schedules.search import Function
from verify_rates.theory._lyapunov.schedules.steps import at_step
from verify_rates.theory._symbolic.scripts.random_round import Letter, Name

MAX_DEGREE = 16  # of a schedule in t


def written_schedule(answer: ScheduledRate, as_fraction: Callable[[float], str]) -> Data:
    """The sealed certificate of an answer with a bound, whose numbers are written in this way.  It is not checked."""
    proof = answer.induction
    assert proof is not None
    program, scripted = proof.induction.program, proof.induction.round
    named = cast("list[Mapping[Name, Fraction]]", proof.multipliers)
    above, *others = (_rate_fields._multipliers(_rate_fields._as_relations(one, scripted.setting)) for one in named)
    functions = [_function(function, program) for function in proof.functions]
    certificate = {
        "format": FORMAT,
        **_stated(scripted),
        "take": "last",
        "lag": 0,
        "spans": [list(map(_rate_fields._combination, span)) for span in scripted.centred_spans],
        "features": _rate_fields._script(scripted.features),
        "functions": functions,
        "multipliers": {"above": above, "start": others[: len(functions)], "descent": others[len(functions) :]},
        "bound": {
            "constant": as_fraction(answer.constant),
            "power": answer.power,
            "terms": list(map(as_fraction, answer.terms)),
        },
    }
    certificate["bases"] = bases_of(
        RateOfSchedule(certificate).remainders, proof.evidence, has_minimiser=True, count=1, plain=0
    )
    certificate["sha256"] = seal(certificate)
    return certificate


def _stated(scripted: ScheduledRound) -> Data:
    """The fields that say what is proved, apart from the numbers of the bound."""
    fields = _rate_fields._stated(scripted)
    fields["about"]["hyper"] |= {name: formula(schedule) for name, schedule in scripted.schedules.items()}
    return fields | {"shift": str(scripted.shift)}


def _function(function: Function, program: RateProgram) -> Data:
    pairs = program.pairs
    levels = {one: sum(c * U**power for power, c in own.items()) for one, own in function.levels.items()}
    return {
        "products": [[i, j, str(c)] for (i, j), c in zip(pairs, function.weights, strict=False) if c],
        "values": list(map(str, function.weights[len(pairs) :])),
        "factors": list(map(str, function.factors)),
        "of D": str(levels.pop(Letter.D)),
        "rest": str(sum(program.letters[letter] * level for letter, level in levels.items())),
    }


def _schedule(text: str) -> sp.Expr:
    """The checker's arithmetic reads it first, since that limits its work."""
    units = Units({"t": 0})
    value = units.box.lifted(value_of(text, {"t": units.values["t"]}))
    if units.box.degree(value.top) + units.box.degree_of(value.factors) > MAX_DEGREE:
        raise Refused(f"the degrees of a schedule add up to at most {MAX_DEGREE}")
    return expression(text, {"t": symbol("t")})


def confirm_schedule(certificate: Data, method: str | Method | None = None) -> str:
    """Check a certificate, and trace the method again to see that the scripts are its steps in every round.

    Returns the proved sentence.
    """
    sentence = check_rate(certificate)
    about = certificate["about"]
    try:
        texts = about["hyper"].items()
        schedules = {name: _schedule(text) for name, text in texts if names_in(text)}
        first = about["hyper"] | {name: str(Fraction(value)) for name, value in at_step(schedules, 0).items()}
        question = _rate_fields._question(certificate | {"about": about | {"hyper": first}}, method, None)
        traced = _stated(scheduled_round(question, schedules, Fraction(certificate["shift"])))
        traced = _named_as_in(certificate, traced)
    except UNREADABLE as error:
        raise Refused(f"the method it names cannot be traced again: {error}") from None
    for name in (*traced, "coins"):
        if certificate.get(name) != traced.get(name):
            raise OtherMethod(f"its field {name!r} is not that of {traced['about']['method']}")
    return sentence
