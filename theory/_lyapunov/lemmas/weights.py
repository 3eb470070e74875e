"""The weights with which the lemmas add up to a descent.

A lemma takes its *gap* from its own term, and lets multiples of other terms *flow* in.  The weights are solved in some
order.  Each is a *margin* times what has flowed into its term so far, over its gap.  What flows back later must fit
into the rest.  That holds for short steps, and gives the *needs* from which ``limits.py`` makes the limits.  A smaller
margin gives smaller constants and shorter steps.  Where nothing flows back, the margin 1 is enough.

The negative terms of the first lemma pay for the flows into the gradient and into the function gap.
"""

import itertools
import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from typing import NamedTuple

from verify_rates.theory._lyapunov.lemmas.descent import Lemmas
from verify_rates.theory._lyapunov.lemmas.limits import Limits, Need, order_of
from verify_rates.theory._lyapunov.lemmas.lines import Lemma, Sum, Term
from verify_rates.theory._lyapunov.lemmas.scalars import (
    ZERO,
    NoLemmas,
    Product,
    Scalar,
    above,
    down,
    is_at_least_zero,
    nice,
    summands,
    total,
    up,
)

MOST_TERMS = 9  # of a Lyapunov function, beside the first
MOST_ORDERS = 8  # that are compared
MOST_WEIGHTS = 120  # that are tried for one sum
NOT_SMALL = "a short step does not make the terms of the lemmas small enough"


class Slack(NamedTuple):
    """The margin of the weights, and the share of the descent that the bound keeps."""

    margin: Fraction
    kept: Fraction


EVEN = Slack(Fraction(2), Fraction(1, 2))


class Weighed(NamedTuple):
    """A sum of lemmas.  ``rows`` has the summands of each term's coefficient, and ``end`` what is left of them."""

    weights: dict[Term, Scalar]
    rows: list[tuple[Scalar, Term]]
    needs: list[Need]
    end: Sum


def needed_lemmas(lemmas: Lemmas, terms: Sequence[Term]) -> dict[Term, Lemma]:
    """Those that pay for these terms, and for the terms that they bring."""
    needed: dict[Term, Lemma] = {}
    waiting = list(terms)
    for term in waiting:
        if (owner := lemmas.owner(term)) and owner not in needed:
            if len(needed) == MOST_TERMS:
                raise NoLemmas(f"the Lyapunov function needs more than {MOST_TERMS} terms")
            needed[owner] = lemmas.of(owner)
            waiting += needed[owner].end
    return needed


def gap_of(c: Scalar) -> Scalar:
    """What a lemma takes from its own term, whose coefficient in its net sum is c."""
    return down(-c.for_short_steps)


def _covered(term: Term, flows: Sequence[Product], budget: Sequence[Product]) -> list[Need]:
    """Each flow is charged to a product of the budget.  Those that a short step makes small share its rest."""
    charged: dict[Product, list[tuple[Product, Product]]] = defaultdict(list)
    for flow in flows:
        ratios = ((large, ratio) for large in budget if (ratio := flow.over(large)))
        fitting = [
            (large, r) for large, r in ratios if r.powers[0] == r.powers[1] and (r.powers[0] > 0 or min(r.powers) >= 0)
        ]
        if not fitting:
            raise NoLemmas(NOT_SMALL)
        large, ratio = min(fitting, key=lambda pair: sum(order_of(pair[1])) if pair[1].powers[0] else pair[1].size - 1)
        charged[large].append((flow, ratio))
    needs = []
    for large, own in charged.items():
        small = [flow for flow, ratio in own if ratio.powers[0]]
        left = 1 - sum((ratio.size for _, ratio in own if not ratio.powers[0]), Fraction(0))
        if left < 0 or (small and not left):
            raise NoLemmas(NOT_SMALL)
        needs += [Need(term, flow, large._replace(size=large.size / nice(len(small) / left))) for flow in small]
    return needs


class Weigher:
    """Finds weights for one sum.

    Attributes
    ----------
    source : the net sum of the first lemma, which has the weight 1.
    decay : the share of itself that each term of the Lyapunov function must lose.
    least : the least weights of some terms.
    allowed : the multiples of terms that the sum may keep on its right side.
    keeps : whether a share of a negative term of the source must be left.
    """

    def __init__(
        self,
        lemmas: Lemmas,
        source: Sum,
        decay: Scalar,
        keeps: Callable[[Term], bool],
        least: Mapping[Term, Scalar] | None = None,
        allowed: Sum | None = None,
        slack: Slack = EVEN,
    ) -> None:
        self.owner = lemmas.owner
        self.step = lemmas.step
        self._tried = 0
        self.source, self.decay, self.keeps = source, decay, keeps
        self.least, self.allowed = least or {}, allowed or {}
        self.lemmas = needed_lemmas(lemmas, [*source, *self.least])
        self.slack = slack
        self.margins = dict.fromkeys(self.lemmas, slack.margin)
        self.nets = {own: lemma.net for own, lemma in self.lemmas.items()}

    def best(self, other_needs: Sequence[Need] = ()) -> Weighed:
        """That with the longest step.  Weights keep factors such as 1 - delta where they can."""
        for keeps_vanishing in (True, False):
            self._tried = 0
            if choices := list(itertools.islice(self._ways({}, keeps_vanishing), MOST_ORDERS)):
                return choices[0] if len(choices) == 1 else min(choices, key=lambda one: _cost(one, other_needs))
        raise NoLemmas(NOT_SMALL)

    def in_order_of(self, known: Weighed) -> Weighed:
        """Solve the weights again in the order of a known sum, each with the margin 1 if the sum still closes."""
        keeps_vanishing = any(any(one.vanishing) for weight in known.weights.values() for one in above(weight))

        def solve() -> Weighed:
            weights: dict[Term, Scalar] = {}
            for own in known.weights:
                weights[own] = self._weight(weights, own, keeps_vanishing)
            return self._closed(weights)

        weighed = solve()
        needy = {self.owner(need.term) for need in weighed.needs}
        for own in (own for own in known.weights if own not in needy):
            self.margins[own] = Fraction(1)
            try:
                weighed = solve()
            except NoLemmas:
                self.margins[own] = self.slack.margin
        return weighed

    def _flows(self, weights: Mapping[Term, Scalar], term: Term) -> list[Scalar]:
        return [up(weight * self.nets[own][term]) for own, weight in weights.items() if term in self.nets[own]]

    def _paid(self, own: Term) -> dict[Term, Scalar]:
        """The terms that a lemma pays for, with their gaps."""
        return {term: gap_of(c) for term, c in self.nets[own].items() if self.owner(term) == own}

    def _weight(self, weights: Mapping[Term, Scalar], own: Term, keeps_vanishing: bool) -> Scalar:
        paid = self._paid(own)
        if not all(paid.values()):
            raise NoLemmas(NOT_SMALL)
        needed = (total([self.source.get(term, ZERO), *self._flows(weights, term)]) / gap for term, gap in paid.items())
        return up(total(needed) * self.margins[own] + self.least.get(own, ZERO), keeps_vanishing)

    def _ways(self, weights: dict[Term, Scalar], keeps_vanishing: bool) -> Iterator[Weighed]:
        """The sums whose order begins with these weights."""
        left = [own for own in self.lemmas if own not in weights]
        if not left:
            with suppress(NoLemmas):
                yield self._closed(weights)
        for own in left if self._tried < MOST_WEIGHTS else ():
            self._tried += 1
            self.step.work += len(weights)
            with suppress(NoLemmas):
                if weight := self._weight(weights, own, keeps_vanishing):
                    more = weights | {own: weight}
                    self._of_owned(more)  # what flows back so far must be small
                    yield from self._ways(more, keeps_vanishing)

    def _of_owned(self, weights: Mapping[Term, Scalar]) -> tuple[list[tuple[Scalar, Term]], list[Need]]:
        rows, needs = [], []
        items = list(weights.items())
        for k, (own, weight) in enumerate(items):
            for term, gap in self._paid(own).items():
                c = self.nets[own][term]
                forward = [self.source.get(term, ZERO), *self._flows(dict(items[:k]), term)]
                decays = term == own and not self.lemmas[own].is_bound
                of_itself = [up(weight * (c - c.for_short_steps)), up(weight * self.decay * decays)]
                back = [*of_itself, *self._flows(dict(items[k + 1 :]), term)]
                rows += [(summand, term) for summand in (-weight * gap, *forward, *back) if summand]
                budget = _products(weight * gap * (1 - 1 / self.margins[own]))
                needs += _covered(term, [one for flow in back for one in above(flow)], budget)
        return rows, needs

    def _closed(self, weights: dict[Term, Scalar]) -> Weighed:
        """Add the terms that have no lemma: the negative ones of the source, and the constants."""
        owned, needs = self._of_owned(weights)
        terms = dict.fromkeys([*self.source, *(term for own in weights for term in self.nets[own])])
        rows, constants, end = [], [], {}
        for term in (term for term in terms if not self.owner(term)):
            own, flows = self.source.get(term, ZERO), self._flows(weights, term)
            own_rows = [(summand, term) for summand in (own, *flows) if summand]
            if term.is_constant:
                constants += own_rows
                end[term] = up(total([own, *flows]))
                continue
            rows += own_rows
            if term in self.allowed:
                needs += _covered(term, [one for flow in flows for one in above(flow)], _products(self.allowed[term]))
                end[term] = self.allowed[term]
            else:
                end[term] = -self._kept(term, [own, *flows], needs)
        ordered = sorted(end.items(), key=lambda item: item[0].is_constant)
        return Weighed(weights, [*rows, *owned, *constants], needs, {term: c for term, c in ordered if c})

    def _kept(self, term: Term, parts: Sequence[Scalar], needs: list[Need]) -> Scalar:
        """What is left of a negative term, once it has paid for all that is small."""
        degree = min(summand.lowest[0] for summand in parts if summand)
        lead = total(summand.part(0, degree) for summand in parts)
        small = [one for summand in parts for one in above(summand - summand.part(0, degree))]
        if not small and not self.keeps(term) and is_at_least_zero(-lead):
            return ZERO
        if not (available := down(-lead)):
            raise NoLemmas(NOT_SMALL)
        kept = available * (self.slack.kept if small else 1) * self.keeps(term)
        needs += _covered(term, small, _products(available - kept))
        return kept


def _products(c: Scalar) -> tuple[Product, ...]:
    """A budget as a sum of positive products."""
    if any(one.size < 0 for one in summands(c)):
        raise NoLemmas(NOT_SMALL)
    return summands(c)


def _cost(one: Weighed, other_needs: Sequence[Need]) -> tuple[object, ...]:
    try:
        orders, all_orders, divisor = Limits([*one.needs, *other_needs]).strictness
    except NoLemmas:
        return (math.inf,)
    return orders, all_orders, sum(len(above(weight)) for weight in one.weights.values()), divisor
