"""The complexity of a mean where a hyper-parameter between 0 and 1 follows the accuracy, as the step size does.

A momentum with the weight a may need ``L F0/(a eps^2)`` steps, and leave the floor ``(a sigma2/n)^0.5``.  The largest a
with which that is a share of eps is about ``min(1, n eps^2/sigma2)``.  So ``L F0/eps^2 + L sigma2 F0/(n eps^4)`` steps
reach every eps.

``tuned`` finds the terms of the floor that fall with the hyper-parameter, and solves each for the value at which it is
eps.  It puts these values, and 1, into the terms of the complexity.
"""

from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

from verify_rates.theory._lyapunov.state_theorem.bound import LetterBound
from verify_rates.theory._lyapunov.state_theorem.monomials import ONE, Monomial, factor


class Tuned(NamedTuple):
    """The hyper-parameter, the terms of the complexity, and the bound without the floor that has gone."""

    name: str
    rounds: list[Monomial]
    bound: LetterBound

    def complexity(self, latex: bool = False) -> str:
        """The rounds to the accuracy eps, as O(...)."""
        total = " + ".join(term.latex() if latex else term.text() for term in self.rounds)
        return rf"O\Bigl({total}\Bigr)" if latex else f"O({total})"


def tuned(bound: LetterBound, name: str) -> Tuned | None:
    """None unless the letter, or 1 less it, trades rounds for a lower floor."""
    terms = [*bound.rounds, *bound.lasting]
    shares = {share for term in terms for share in term.powers if name in share.split()}
    if bound.progress or len(shares) != 1 or not shares <= {name, f"1 - {name}"}:
        return None
    (share,) = shares
    falling = [term for term in bound.lasting if term.power(share)]
    is_paid = any(term.power(share) < 0 for term in bound.rounds)
    if bound.unknown or not (falling and is_paid) or any(term.power(share) < 0 for term in falling):
        return None
    values = [ONE, *(factor(share) * (factor("eps") / term) ** (1 / Fraction(term.power(share))) for term in falling)]
    rounds: list[Monomial] = []
    for value in values:
        for term in bound.rounds:
            largest = term * ((value if term.power(share) < 0 else ONE) / factor(share)) ** term.power(share)
            rounds += [largest] * (largest not in rounds)
    return Tuned(name, rounds, replace(bound, floor=[term for term in bound.floor if term not in falling]))
