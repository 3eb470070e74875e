"""Where H or tau stays a number, theorems at several values suggest a law, which is a conjecture."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from fractions import Fraction

from verify_rates.theory.lyapunov._find_theorem.floor_law import conjecture
from verify_rates.theory.lyapunov._find_theorem.search import Finding
from verify_rates.theory.lyapunov._state_theorem.bound import LetterBound, bound_of
from verify_rates.theory.lyapunov._state_theorem.monomials import Monomial, factor

STEP_TOLERANCE = 0.3  # a slope of the longest step so far above a whole number still counts as that number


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
