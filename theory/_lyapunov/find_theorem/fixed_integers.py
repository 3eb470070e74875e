"""Where no theorem holds for every H or every tau, they stay numbers.

A round is then written out step by step, and a queue item by item.  The theorem at H = 4 is followed by those at H = 2
and 8.  If their limits are 1/16, 1/8 and 1/32, the answer may conjecture ``gamma <= c/H``.

``within_reach`` replaces a value that is too large for a proof.  ``integer_of`` names the one that is varied, and
``at_several`` proves the theorem at its other values.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace

from verify_rates.errors import Unsupported
from verify_rates.theory._formulas.field import OutOfTime
from verify_rates.theory._lyapunov.find_theorem.clock import Clock, Stage
from verify_rates.theory._lyapunov.find_theorem.search import Finding, finding_for
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._symbolic.reachable.reach import period
from verify_rates.theory._worst_case.question import Question

SEVERAL = {"H": (2, 4, 8), "tau": (1, 2, 4)}
LARGEST = {"H": 16, "tau": 4}  # at which a proof is tried
SHARE_OF_VALUE = 0.4  # of the whole time, for the theorem at one further value


def integer_of(question: Question) -> str | None:
    """The name of the one that gets a law."""
    return next((name for name, values in SEVERAL.items() if getattr(question.hyper, name, 0) >= values[0]), None)


def with_integer(question: Question, name: str, value: int) -> Question:
    """The same question at another value."""
    hyper = question.hyper._replace(**{name: value})
    steps = period(question.method, hyper) * question.setting.window
    return replace(question, hyper=hyper, steps=steps).assuming(summed=None)


def within_reach(question: Question) -> Question:
    """A value that is too large for a proof gives way to a small one."""
    for name, largest in LARGEST.items():
        if getattr(question.hyper, name, 0) > largest:
            question = with_integer(question, name, SEVERAL[name][1])
    return question


def at_several(first: Finding, name: str, clock: Clock) -> Iterator[tuple[int, Finding]]:
    """The theorems that are proved in the time that is left, with the same parameters."""
    question = first.sketch.question
    own = getattr(question.hyper, name)
    yield own, first
    for value in (value for value in SEVERAL[name] if value != own):
        with suppress(NoProof, OutOfTime, Unsupported):
            sketch = replace(first.sketch, question=with_integer(question, name, value))
            finding = finding_for(sketch, clock.during(Stage.SEVERAL).part(SHARE_OF_VALUE), first)
            if finding.certificate:
                yield value, finding
