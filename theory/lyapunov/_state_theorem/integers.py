"""H and tau stay numbers in a proof.  Theorems at several values suggest a law, which is a conjecture."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction

from verify_rates.errors import Unsupported
from verify_rates.theory.formulas.field import OutOfTime
from verify_rates.theory.lyapunov._find_theorem.floor_law import conjecture
from verify_rates.theory.lyapunov._find_theorem.search import Clock, Finding, finding_for
from verify_rates.theory.lyapunov._prove_theorem.statement import NoProof
from verify_rates.theory.lyapunov._state_theorem.bound import LetterBound, bound_of
from verify_rates.theory.lyapunov._state_theorem.monomials import Monomial, factor
from verify_rates.theory.symbolic.reachable.reach import period
from verify_rates.theory.worst_case.question import Question

SEVERAL = {"H": (2, 4, 8), "tau": (1, 2, 4)}
LARGEST = {"H": 16, "tau": 4}  # at which a proof is tried
SHARE_OF_VALUE = 0.4  # of the whole time, for the theorem at one further value
STEP_TOLERANCE = 0.3  # a slope of the longest step so far above a whole number still counts as that number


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
            finding = finding_for(sketch, clock.part(SHARE_OF_VALUE), first)
            if finding.certificate:
                yield value, finding


def _slope(values: Sequence[int], sizes: Sequence[Fraction]) -> float:
    return math.log(sizes[-1] / sizes[-2]) / math.log(values[-1] / values[-2])


def _for_short_steps(finding: Finding) -> LetterBound:
    """The constants of a proof depend too much on how near its limit is to the longest step."""
    terms = [term._replace(guess=term.for_short_steps) for term in finding.terms]
    statement = conjecture(finding.sketch, finding.statement.limits, terms)
    numbers = {name: Fraction(guess) for name, guess in statement.constants.items()}
    return bound_of(finding._replace(statement=statement.with_constants(numbers)))


def law_of(name: str, findings: Mapping[int, Finding]) -> LetterBound | None:
    """From the slopes between the two largest values.  None unless the theorems have the same terms.

    The delay, or the steps of a round, always count for a limit of their own.
    """
    values = sorted(findings)[-2:]
    if len(findings) < 2:
        return None
    small, large = (_for_short_steps(findings[value]) for value in values)
    shapes = [[term**1 for term in (*one.limits, *one.start, *one.floor)] for one in (small, large)]
    if shapes[0] != shapes[1]:
        return None
    less = name == "H"  # with one step a round, local steps leave no trace

    def grown(first: Monomial, second: Monomial) -> Monomial:
        power = max(0, round(_slope([value - less for value in values], [first.size, second.size])))
        return second * factor(f"{name} - 1" if less else name, power)

    paces = [Fraction(str(findings[value].sketch.pace.as_coeff_Mul()[0])) for value in values]
    pace = factor(name, round(_slope(values, paces)))
    tails = [Fraction(2 ** -findings[value].law.tail) for value in values]
    (limit,) = large.limits
    limit /= factor(name, max(0, math.ceil(_slope(values, tails) - STEP_TOLERANCE)))
    alone = factor("L", -1) / factor(name)
    limits = [limit] if limit.power(name) else [limit, alone] if len(limit.powers) > 1 else [alone]
    first, *others = large.start
    law = LetterBound(
        limits=limits,
        progress=large.progress and large.progress**1 * pace * factor("c"),
        first=0,
        start=[first if large.progress else first / pace, *map(grown, small.start[1:], others)],
        floor=list(map(grown, small.floor, large.floor)),
    )
    return law.without_numbers()
