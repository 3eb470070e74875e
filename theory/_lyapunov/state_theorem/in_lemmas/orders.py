"""Whether one bound is as good as another, up to constants.

A monomial is at most a constant times a sum of others if it is a geometric mean of them, times factors that are at most
1.  Such factors are the shares (delta, 1/n, mu/L), the vanishing factors (1 - delta, 1 - 1/H), and gamma over a limit.
In the logarithms that is a linear program.  If it has no solution even where the vanishing factors count as constants,
the monomial exceeds the sum by any factor somewhere in the region.

Otherwise it may still do so where some vanishing factors tend to 0.  There, their shares count as constants, and so do
the other vanishing factors.  For example, sigma2 exceeds  gamma L sigma2 + (1 - delta) sigma2  only near delta = 1.
"""

import itertools
from collections.abc import Sequence
from typing import NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE
from verify_rates.theory._lyapunov.state_theorem.bound import LetterBound
from verify_rates.theory._lyapunov.state_theorem.monomials import ONE, Monomial, factor

with later():
    from scipy import optimize


class WorseAtEnd(NamedTuple):
    """A "limit", a "term" or the "progress" that is worse by any factor as these vanishing factors tend to 0."""

    kind: str
    monomial: Monomial
    vanishing: Sequence[Monomial]


class Shortfall(NamedTuple):
    """Where a bound is worse than another.

    Attributes
    ----------
    limits, terms, progress : those that are worse by a power of a share.
    at_ends : further ones that are worse only at the ends of some ranges.
    """

    limits: list[Monomial]
    terms: list[Monomial]
    progress: list[Monomial]
    at_ends: list[WorseAtEnd]

    @property
    def worse(self) -> int:
        """The number of those that are worse by a power."""
        return len(self.limits) + len(self.terms) + len(self.progress)


def is_sharper(bound: LetterBound, other: LetterBound) -> bool:
    """Whether the bound has the terms and the limits of the other, and none of its constants is worse."""

    def are_below(lows: Sequence[Monomial], highs: Sequence[Monomial]) -> bool:
        are_paired = (
            low.powers == high.powers and low.size <= high.size for low, high in zip(lows, highs, strict=True)
        )
        return len(lows) == len(highs) and all(are_paired)

    pairs = (bound.start, other.start), (bound.floor, other.floor), (other.limits, bound.limits)
    return (bound.first, bound.progress) == (other.first, other.progress) and all(itertools.starmap(are_below, pairs))


class Orders:
    """Compares bounds with ``other``.  ``vanishing`` has 1 - u for each share u, and ``fixed`` count as constants."""

    def __init__(
        self, other: LetterBound, shares: Sequence[Monomial], vanishing: Sequence[Monomial], fixed: Sequence[Monomial]
    ) -> None:
        self.other = other
        self.small = [*shares, *vanishing, *fixed, *(ONE / one for one in fixed)]
        self.shares, self.vanishing = shares, vanishing
        self._known: dict[str, bool] = {}

    def _is_below(self, term: Monomial, others: Sequence[Monomial], small: Sequence[Monomial]) -> bool:
        columns = [*others, *small]
        key = str(len(others)) + str([sorted(one.powers.items()) for one in (term, *columns)])
        if key not in self._known:
            names = sorted({name for one in (term, *columns) for name in one.powers})
            rows = [[float(one.power(name)) for one in columns] for name in names]
            rows.append([1.0] * len(others) + [0.0] * len(small))
            sides = [*(float(term.power(name)) for name in names), 1.0]
            self._known[key] = bool(optimize.linprog([0.0] * len(columns), A_eq=rows, b_eq=sides).success)
        return self._known[key]

    def _ends(self, term: Monomial, others: Sequence[Monomial], more: Sequence[Monomial]) -> list[Monomial] | None:
        """The fewest vanishing factors that must tend to 0 for the term to outgrow the others, or None."""
        small = [*self.small, *more]
        if self._is_below(term, others, small):
            return None
        pairs = list(zip(self.shares, self.vanishing, strict=True))
        for count in range(len(pairs) + 1):
            for ends in itertools.combinations(self.vanishing, count):
                constants = (share if rest in ends else rest for share, rest in pairs)
                if not self._is_below(term, others, [*small, *(ONE / one for one in constants)]):
                    return list(ends)
        return None

    def is_slower(self, bound: LetterBound) -> bool:
        """Whether its iteration complexity, or the floor that no step size removes, is worse by a power of a share."""
        pairs = (bound.rounds, self.other.rounds), (bound.lasting, self.other.lasting)
        return any(self._ends(term, others, ()) == [] for terms, others in pairs for term in terms)

    def shortfall(self, bound: LetterBound) -> Shortfall:
        """The terms are compared where both theorems allow the step size."""
        other = self.other
        short = [factor(STEP_SIZE) / limit for limit in (*other.limits, *bound.limits)]
        worse: dict[str, list[Monomial]] = {"limit": [], "term": [], "progress": []}
        at_ends = []

        def note(kind: str, monomial: Monomial, ends: list[Monomial] | None) -> None:
            if ends:
                at_ends.append(WorseAtEnd(kind, monomial, ends))
            elif ends is not None:
                worse[kind].append(monomial)

        for limit in bound.limits:
            note("limit", limit, self._ends(ONE / limit, [ONE / one for one in other.limits], ()))
        for term in bound.start:
            printed = term if bound.progress else term / factor("k")
            note("term", printed, self._ends(term, [*other.start, *other.floor], short))
        for term in bound.floor:
            note("term", term, self._ends(term, other.floor, short))
        if bound.progress and other.progress:
            note("progress", bound.progress, self._ends(ONE / bound.progress, [ONE / other.progress], ()))
        return Shortfall(worse["limit"], worse["term"], worse["progress"], at_ends)
