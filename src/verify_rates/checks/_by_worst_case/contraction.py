"""Evidence for a claim with ``measure="contraction"``: squared distances fall by the bound in every round.

If a coin ends the rounds, the bound is the factor of one step, in expectation.
A Lyapunov function proves such a claim. Only a quadratic on which the method is slower refutes it.
"""

import math
from dataclasses import replace
from fractions import Fraction
from typing import Any

from verify_rates.checks._base.records import Arguments, Values
from verify_rates.checks._base.verdicts import PASSES, Check, Verdict, outcome
from verify_rates.checks._by_worst_case.guard import guarded_contraction
from verify_rates.errors import Unsupported, UsageError
from verify_rates.proofs_check._writers.certificates import certify
from verify_rates.proofs_check._writers.lyapunov import Stated
from verify_rates.proofs_check.checker import Refused
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.contraction import contraction
from verify_rates.theory._lyapunov.numerical.lower_bounds import on_quadratics
from verify_rates.theory._lyapunov.numerical.programs import round_of
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.statement import Statement


def slowest_quadratic(method: Method, hyper: Values, problem: Arguments) -> float:
    """A factor that the method does not beat on some quadratic of the class; -inf where none is known."""
    return on_quadratics(round_of(method, hyper, **problem))


def with_contraction(
    check: Check, method: Method, hyper: Values, problem: Arguments, inflate: Fraction, *, guard: bool = False
) -> Check:
    """The check with both ends of the factor, and with a certificate where one is found.

    ``guard`` also follows V along runs.
    """
    proved = contraction(method, hyper, **problem)
    lower = slowest_quadratic(method, hyper, problem)
    stated = Statement(proved.statement)
    ends = f"the factor {stated.period} lies in [{lower:.9g}, {proved.upper:.9g}]"
    message = ", ".join(filter(None, (ends, stated.expectation, f"the claim says {check.bound:.9g}")))
    check = replace(
        check, lower=lower, upper=proved.upper, seconds=proved.seconds, message=message, assumes=stated._of_calls
    )
    if not proved.statement.get(Key.BOUNDS_X, True):
        message = f"a Lyapunov function falls by {proved.upper:.9g}, but it does not show that x nears x*"
        return replace(check, upper=math.inf, message=message)
    if not proved.ok:
        check = check.with_remark(str(proved))
    if proved.lyapunov is None:
        return check
    if guard and proved.ok and outcome(check) in PASSES:
        one_round = round_of(method, hyper, **problem)
        check = guarded_contraction(check, one_round.question, hyper, proved.lyapunov, one_round.reached.rounds)
    if outcome(check) is not Verdict.HOLDS or check.relation != "<=":
        return check
    V = Stated.of(proved.lyapunov, method)
    falls: dict[str, Any] = {
        "steps": Statement(proved.statement).steps_per_round,
        "start": "reachable",
        "measure": V,
        "initial": V,
    }
    try:
        certify(method, hyper, bound=check.bound, inflate=inflate, **falls, **problem)
    except Refused, UsageError, Unsupported:
        return check
    return check.as_certified(inflate)
