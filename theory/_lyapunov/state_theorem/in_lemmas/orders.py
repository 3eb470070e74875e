"""Whether one bound is as good as another, up to constants.

A monomial is at most a constant times a sum of others if it is a geometric mean of them, times factors that are at most
1.  Such factors are the shares (delta, 1/n, mu/L), the vanishing factors (1 - delta, 1 - 1/H), and gamma over a limit.
In the logarithms that is a linear program.  If it has no solution even where the vanishing factors count as constants,
the monomial exceeds the sum by any factor somewhere in the region.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from verify_rates._support.later import later
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE
from verify_rates.theory._lyapunov.state_theorem.bound import LetterBound
from verify_rates.theory._lyapunov.state_theorem.monomials import ONE, Monomial, factor

with later():
    from scipy import optimize


class Shortfall(NamedTuple):
    """Where a bound is worse than another.

    Attributes
    ----------
    limits, terms, progress : those that are worse by a power of a share.
    lacking : the number of further ones that are as good only if vanishing factors count as constants.
    """

    limits: list[Monomial]
    terms: list[Monomial]
    progress: list[Monomial]
    lacking: int

    @property
    def worse(self) -> int:
        """The number of those that are worse by a power."""
        return len(self.limits) + len(self.terms) + len(self.progress)


class Orders:
    """Compares bounds with ``other``.  ``shares`` and ``vanishing`` are at most 1, and ``fixed`` count as constants."""

    def __init__(
        self, other: LetterBound, shares: Sequence[Monomial], vanishing: Sequence[Monomial], fixed: Sequence[Monomial]
    ) -> None:
        self.other = other
        self.small = [*shares, *vanishing, *fixed, *(ONE / one for one in fixed)]
        self.vanishing = vanishing
        self._known: dict[str, bool] = {}

    def _is_below(self, term: Monomial, others: Sequence[Monomial], small: Sequence[Monomial]) -> bool:
        columns = [*others, *small]
        key = str([sorted(one.powers.items()) for one in (term, *columns)])
        if key not in self._known:
            names = sorted({name for one in (term, *columns) for name in one.powers})
            rows = [[float(one.power(name)) for one in columns] for name in names]
            rows.append([1.0] * len(others) + [0.0] * len(small))
            sides = [*(float(term.power(name)) for name in names), 1.0]
            self._known[key] = bool(optimize.linprog([0.0] * len(columns), A_eq=rows, b_eq=sides).success)
        return self._known[key]

    def shortfall(self, bound: LetterBound) -> Shortfall:
        """The terms are compared where both theorems allow the step size."""
        other = self.other
        short = [factor(STEP_SIZE) / limit for limit in (*other.limits, *bound.limits)]
        lacking = 0

        def is_worse(term: Monomial, others: Sequence[Monomial], more: Sequence[Monomial] = ()) -> bool:
            nonlocal lacking
            if self._is_below(term, others, [*self.small, *more]):
                return False
            is_as_good = self._is_below(term, others, [*self.small, *more, *(ONE / one for one in self.vanishing)])
            lacking += is_as_good
            return not is_as_good

        limits = [one for one in bound.limits if is_worse(ONE / one, [ONE / limit for limit in other.limits])]
        terms = [one for one in bound.start if is_worse(one, [*other.start, *other.floor], short)]
        terms += [one for one in bound.floor if is_worse(one, other.floor, short)]
        own, best = bound.progress, other.progress
        return Shortfall(limits, terms, [own] if own and best and is_worse(ONE / own, [ONE / best]) else [], lacking)
