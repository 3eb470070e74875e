"""A conjecture for every number H of local steps, or every delay tau, from theorems at a few values.

Each constant is taken to grow like a whole power of H or of H - 1, or else of 1 + tau or of tau.  The power is the
slope of its logarithm between the two largest values.  A constant that is 3 at H = 4 and 7 at H = 8 gives the factor
H - 1.

``laws_of`` takes the bounds at these two values (``_for_short_steps``).  It yields the *law*, or conjectured bound,
that fits best, and then one whose powers are rounded up.  Neither is proved, and ``attack.py`` tests them before one is
shown.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction

from verify_rates.theory._lyapunov.find_theorem.floor_fit import make_statement
from verify_rates.theory._lyapunov.find_theorem.search import Finding
from verify_rates.theory._lyapunov.state_theorem.bound import LetterBound, bound_of
from verify_rates.theory._lyapunov.state_theorem.checker_verdict import conjectured
from verify_rates.theory._lyapunov.state_theorem.monomials import Monomial, factor
from verify_rates.theory._lyapunov.state_theorem.region import Region

TOLERANCE = 0.3  # a slope so far above a whole number still counts as that number
# Each factor with the number that it adds to the letter.  The first is never 0, and the second is 0 for a plain step.
FACTORS = {"H": {"H": 0, "H - 1": -1}, "tau": {"1 + tau": 1, "tau": 0}}


def _slope(values: Sequence[int], sizes: Sequence[Fraction]) -> float:
    return math.log(sizes[-1] / sizes[-2]) / math.log(values[-1] / values[-2])


def _rounded_up(slope: float) -> int:
    return max(0, math.ceil(slope - TOLERANCE))


def _for_short_steps(finding: Finding) -> LetterBound:
    """The constants of a proof depend too much on how near its limit is to the longest step."""
    terms = [term._replace(guess=term.guess_for_short_steps) for term in finding.terms]
    statement = make_statement(finding.template, finding.statement.limits, terms)
    numbers = {name: Fraction(guess) for name, guess in statement.constants.items()}
    said, _ = conjectured(statement.with_constants(numbers))
    return bound_of(Region(said))


def laws_of(name: str, findings: Mapping[int, Finding]) -> Iterator[LetterBound]:
    """From the slopes between the two largest values: the law that fits best, and then a more cautious one.

    There is none unless the theorems have the same terms, and no second scale.  The delay, or the steps of a round,
    always limit the step.
    """
    if len(findings) < 2 or any(finding.template.scale for finding in findings.values()):
        return
    values = sorted(findings)[-2:]
    small, large = (_for_short_steps(findings[value]) for value in values)
    shapes = [[term**1 for term in (*one.limits, *one.start, *one.floor)] for one in (small, large)]
    if shapes[0] != shapes[1] or len(large.limits) > 1:
        return
    positive = next(iter(FACTORS[name]))

    def slopes(first: Monomial, second: Monomial) -> dict[str, float]:
        sizes = [first.size, second.size]
        return {own: _slope([value + shift for value in values], sizes) for own, shift in FACTORS[name].items()}

    def fitted(first: Monomial, second: Monomial) -> Monomial:
        own, slope = min(slopes(first, second).items(), key=lambda pair: abs(pair[1] - round(pair[1])))
        return second * factor(own, max(0, round(slope)))

    def cautious(first: Monomial, second: Monomial) -> Monomial:
        return second * factor(positive, _rounded_up(slopes(first, second)[positive]))

    paces = [Fraction(str(findings[value].template.effective_step.as_coeff_Mul()[0])) for value in values]
    pace = factor(positive, round(_slope(values, paces)))
    tails = [Fraction(2 ** -findings[value].step_limit.far_log_constant) for value in values]
    limit = large.limits[0] / factor(positive, _rounded_up(_slope(values, tails)))
    alone = factor("L", -1) / factor(positive)
    limits = [limit] if limit.power(positive) else [limit, alone] if len(limit.powers) > 1 else [alone]
    first, *others = large.start
    for grown in (fitted, cautious):
        law = LetterBound(
            limits=limits,
            progress=large.progress and large.progress**1 * pace * factor("c"),
            first=0,
            start=[first if large.progress else first / pace, *map(grown, small.start[1:], others)],
            floor=list(map(grown, small.floor, large.floor)),
        )
        yield law.without_numbers()
