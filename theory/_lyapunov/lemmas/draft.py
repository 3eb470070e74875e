"""A whole proof for one candidate: its lemmas, their sums, the limits and the bound.  ``drafts`` tries the candidates.

For a mean, the sum is  V+ <= V - P M + C,  and the bound is  V_0/(P k) + C/P.  For the last state it is
V+ <= (1 - rho) V + C.  If the measure also reads norms, these settle faster than V falls.  A second sum
Y+ <= (1 - r) Y + C'  then bounds them, and is paid for by what the first has left.
"""

import math
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from fractions import Fraction

from verify_rates.theory._lyapunov.lemmas.candidates import candidates, queues_of
from verify_rates.theory._lyapunov.lemmas.data import Statement
from verify_rates.theory._lyapunov.lemmas.descent import Lemmas
from verify_rates.theory._lyapunov.lemmas.limits import Limits, Need
from verify_rates.theory._lyapunov.lemmas.lines import Lemma, Line, Sum, Term, Use, collected
from verify_rates.theory._lyapunov.lemmas.round import round_of
from verify_rates.theory._lyapunov.lemmas.scalars import (
    ONE,
    ZERO,
    NoLemmas,
    Product,
    Scalar,
    above,
    down,
    is_at_least_zero,
    summands,
    total,
    up,
)
from verify_rates.theory._lyapunov.lemmas.weights import EVEN, Slack, Weighed, Weigher, gap_of, needed_lemmas

MOST_CANDIDATES = 40
MOST_WORK = 2500  # after which no further one is tried; about three seconds
SLACKS = [Slack(Fraction(margin), Fraction(kept)) for margin in ("2", "3/2", "5/4") for kept in ("1/2", "3/4")]
BY_DISTANCE = {  # for a measure and a take, whether V begins with |z - x*|^2; in the order in which that is tried
    ("grad_norm", "mean"): (False,),
    ("function_gap", "mean"): (True,),
    ("distance", "last"): (True,),
    ("function_gap", "last"): (False, True),
}


def constants_of(terms: Sum) -> dict[str, Scalar]:
    """The multiples of the sources of error."""
    return {term.kind: c for term, c in terms.items() if term.is_constant}


class Draft:
    """NoLemmas if the candidate gives no proof.  It may take the order of its weights from an ``earlier`` draft.

    Attributes
    ----------
    decay, rate, times : rho, r and K of a bound on the last state.
    level, of_level : what the last state settles at, and a line that shortens it.
    start, floor : the multiples of D and of the sources of error in the bound.
    """

    def __init__(self, lemmas: Lemmas, slack: Slack = EVEN, earlier: Draft | None = None) -> None:
        self.slack, self.earlier = slack, earlier
        self.lemmas = lemmas
        self.candidate = 0  # its number, in ``drafts``
        self.measure: Lemma | None = None
        self.second: Weighed | None = None
        self.decay, self.rate, self.times = ZERO, ONE, ONE
        self.needs: list[Need] = []
        self.first: Weighed = self._of_the_last() if lemmas.is_last else self._of_a_mean()
        self.limits: Limits = Limits([*self.first.needs, *self.needs])
        if earlier:
            self._rebalance()
        self.absorbed = self._absorbed(self.first.end)
        self.end = collected(self.absorbed[-1].terms) if self.absorbed else self.first.end
        self.functions = [[(ONE, lemmas.own), *self._function(self.first)], self._function(self.second)]
        self.at_start, D = lemmas.of_start([one for function in self.functions for one in function])
        self.at_start += self._absorbed(collected(self.at_start[-1].terms))
        self.start = {"D" if term == D else term.kind: c * self._scale for c, term in self.at_start[-1].terms}
        self.floor = self._floor()

    def reweighed(self) -> Iterator[Draft]:
        """The same lemmas with other weights, which trade the length of the step against the constants."""
        for slack in SLACKS:
            with suppress(NoLemmas):
                yield Draft(self.lemmas, slack, earlier=self)

    def _rebalance(self) -> None:
        """Split the budgets of the first sum unevenly, for as long as that lengthens the step."""
        while True:
            needs = self.limits.rebalanced(self.first.needs)
            limits = Limits([*needs, *self.needs])
            if math.prod(limits.divisors) >= math.prod(self.limits.divisors):
                return
            self.first, self.limits = self.first._replace(needs=needs), limits

    def _first_sum(self, source: Sum, keeps: Callable[[Term], bool]) -> Weighed:
        weigher = Weigher(self.lemmas, source, self.decay, keeps, slack=self.slack)
        return weigher.in_order_of(self.earlier.first) if self.earlier else weigher.best()

    def _function(self, weighed: Weighed | None) -> list[tuple[Scalar, Term]]:
        weights = weighed.weights if weighed else {}
        return [(weight, term) for term, weight in weights.items() if not self.lemmas.of(term).is_bound]

    def _of_a_mean(self) -> Weighed:
        measure = self.lemmas.progress
        weighed = self._first_sum(self.lemmas.descent.net, keeps=lambda term: term == measure)
        if measure not in weighed.end:
            raise NoLemmas("the descent leaves nothing of the measure")
        self.progress = -weighed.end[measure]
        return weighed

    def _of_the_last(self) -> Weighed:
        lemmas = self.lemmas
        source = lemmas.descent.net
        self.decay = down(-source.pop(lemmas.own, ZERO))
        if not self.decay:
            raise NoLemmas("a bound on the last state needs strong convexity or the PL inequality")
        self.measure = lemmas.of_measure()
        self.times = self.measure.end[lemmas.own]
        least = {term: c / self.times for term, c in self.measure.end.items() if lemmas.owner(term)}
        weighed = self._first_sum(source, keeps=lambda _: bool(least))
        if least:
            settling = {own: lemma for own, lemma in needed_lemmas(lemmas, list(least)).items() if not lemma.is_bound}
            self.rate = _common_rate(settling)
            allowed = {term: -c for term, c in weighed.end.items() if not term.is_constant}
            weigher = Weigher(lemmas, {}, self.rate, lambda _: False, least, allowed)
            known = self.earlier and self.earlier.second
            self.second = weigher.in_order_of(known) if known else weigher.best(weighed.needs)
            self.needs += self.second.needs
        self.slower = Need(lemmas.own, *summands(self.decay), *summands(self.rate))
        self.needs.append(self.slower)
        return weighed

    @property
    def _scale(self) -> Scalar:
        """The factor of V_0 in the bound."""
        return self.times if self.lemmas.is_last else self.progress**-1

    def _absorbed(self, end: Sum) -> list[Line]:
        """One more line, if the limits let a product of a coefficient take up one with a higher power of gamma."""
        terms, needs = [], []
        for term, c in end.items():
            if not is_at_least_zero(c):
                terms.append((c, term))
                continue
            kept: list[Product] = []
            for one in above(c):
                ratios = ((k, one.over(low._replace(size=Fraction(1)))) for k, low in reversed(list(enumerate(kept))))
                sizes = ((k, self.limits.largest(r)) for k, r in ratios if r and r.powers[0] == r.powers[1] > 0)
                k, size = next(((k, size) for k, size in sizes if size), (0, None))
                if size is None:
                    kept.append(one)
                    continue
                needs.append(Need(term, one, kept[k]._replace(size=size)))
                kept[k] = kept[k]._replace(size=kept[k].size + size)
            terms.append((up(total(one.value for one in kept)), term))
        return [Line("step size", [Use("short_step", (need,)) for need in needs], terms)] if needs else []

    def _floor(self) -> dict[str, Scalar]:
        if self.measure is None:
            return {name: c / self.progress for name, c in constants_of(self.end).items()}
        sums = [(self.times / self.decay, self.end), (ONE, self.measure.end)]
        sums += [(self.times / self.rate, self.second.end)] if self.second else []
        floor = collected((factor * c, term) for factor, terms in sums for term, c in terms.items() if term.is_constant)
        self.level = [(up(c), term) for term, c in floor.items()]
        self.of_level = self._absorbed(collected(self.level))
        return constants_of(collected(self.of_level[-1].terms if self.of_level else self.level))

    @property
    def needed(self) -> list[Term]:
        """The terms that have a lemma."""
        return list(dict.fromkeys([*self.first.weights, *(self.second.weights if self.second else ())]))

    @property
    def length(self) -> int:
        """About the number of its lines."""
        return len(self.lemmas.descent.lines) + sum(2 + len(self.lemmas.of(term).lines) for term in self.needed)


def _common_rate(lemmas: Mapping[Term, Lemma]) -> Scalar:
    """A monomial that is at most a quarter of each gap."""
    gaps = [one for own, lemma in lemmas.items() for one in summands(gap_of(lemma.net[own]))]
    powers = tuple(map(max, zip(*(gap.powers for gap in gaps), strict=True)))
    return down(Product(min(gap.size for gap in gaps) / 4, powers).value)


def drafts(fields: Statement, only: int | None = None) -> Iterator[Draft]:
    """The proofs that the candidates give for the method of a certificate, or ``only`` one.  NoLemmas if none does."""
    take = "mean" if fields["take"] == "mean_of_steps" and len(fields["steps"]) == 1 else fields["take"]
    is_convex = fields["problem"]["functions"] != "smooth"
    ways = [one for one in BY_DISTANCE.get((str(fields["about"]["measure"]), take), ()) if is_convex or not one]
    if not ways:
        raise NoLemmas("the moves do not cover this measure")
    step = round_of(fields)
    queues = queues_of(step)
    reasons, has_found = [], False
    choices = list(enumerate((one, way) for one in candidates(step, queues) for way in ways))
    for number, (candidate, by_distance) in choices[:MOST_CANDIDATES] if only is None else choices[only : only + 1]:
        if step.work > MOST_WORK:
            break
        try:
            draft = Draft(Lemmas(step, candidate, queues, by_distance))
        except NoLemmas as why:
            reasons.append(str(why))
            continue
        has_found, draft.candidate = True, number
        yield draft
    if not has_found:
        raise NoLemmas(max(reasons, key=reasons.count, default="there is no such candidate"))
