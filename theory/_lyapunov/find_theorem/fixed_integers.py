"""Theorems at a few numbers H of local steps, or a few delays tau, where none is found for all of them.

The proof then writes out every local step, and every message that is under way.  The theorem at H = 4 is followed by
those at H = 2 and 8.  If their largest step sizes are 1/16, 1/8 and 1/32, the answer may conjecture ``gamma <= c/H``.

A ``WorstCaseQuestion`` is the method with its hyper-parameters and its class of problems.  A ``Finding`` is a theorem
if it has a certificate, and else a conjecture.
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace

from verify_rates.errors import Unsupported
from verify_rates.theory._closed_forms.field import OutOfTime
from verify_rates.theory._lyapunov.find_theorem.search import Finding, conjecture_and_prove
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock, Stage
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._symbolic.reachable.invariants import period
from verify_rates.theory._worst_case.question import WorstCaseQuestion

VALUES = {"H": (2, 4, 8), "tau": (1, 2, 4)}
LARGEST = {"H": 16, "tau": 4}  # beyond these, a proof that writes out every step is too costly
TIME_PER_VALUE = 0.4  # of the total time


def varied_integer(question: WorstCaseQuestion) -> str | None:
    """Return "H" if the method has local steps, else "tau" if it has a delay, and else None."""
    return next((name for name, values in VALUES.items() if getattr(question.hyper, name, 0) >= values[0]), None)


def _with_integer(question: WorstCaseQuestion, name: str, value: int) -> WorstCaseQuestion:
    """Return the question for another H or tau.  The number of steps that a proof covers changes with it."""
    hyper = question.hyper._replace(**{name: value})
    # If the graph changes, its assumption is about a window of several rounds.
    steps = period(question.method, hyper) * question.setting.window
    return replace(question, hyper=hyper, steps=steps).assuming(summed=None)  # H steps no longer count as one


def shrink_large_integers(question: WorstCaseQuestion) -> WorstCaseQuestion:
    """Return the question with H = 4 or tau = 2 in place of a value that is too large for a proof."""
    for name, largest in LARGEST.items():
        if getattr(question.hyper, name, 0) > largest:
            _, middle, _ = VALUES[name]
            question = _with_integer(question, name, middle)
    return question


def prove_at_several_values(first: Finding, name: str, clock: Clock) -> Iterator[tuple[int, Finding]]:
    """Yield each value of H or tau with its theorem: the given one, and those that are proved in time."""
    question = first.template.question
    given = getattr(question.hyper, name)
    yield given, first
    for value in VALUES[name]:
        if value == given:
            continue
        with suppress(NoProof, OutOfTime, Unsupported):
            template = replace(first.template, question=_with_integer(question, name, value))
            time = clock.during(Stage.SEVERAL).fraction_of_total(TIME_PER_VALUE)
            finding = conjecture_and_prove(template, time, like=first)
            if finding.certificate:
                yield value, finding
