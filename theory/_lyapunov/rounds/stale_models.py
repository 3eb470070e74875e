"""Stale models: each worker reads the shared model as it was at most tau rounds ago.  One proof covers every tau.

The state keeps no earlier models.  A call of stale returns its argument plus an unknown, the *lag*, which undoes some
of the last tau moves of that model.  A move has a part xi that is freshly drawn, and a rest u.  The lag splits likewise
into two *fading sums*, and

    |lag of u|^2 <= kappa tau^2 |u|^2,        |lag of xi|^2 <= kappa tau min(tau, 9) |xi|^2

hold in the weighted sum over the rounds, like the inequalities of ``queue_sums.py``.  The first is Young's inequality
for convolutions.  The 9 comes from Doob's inequality, and lets an age depend on all earlier noise.  For asynchronous
SGD, u is gamma times a gradient, so the first inequality asks for gamma L tau < 1.

``StaleRound._require_plain_read`` tests the hypotheses, and ``in_flight`` states the inequalities.  The checker has its
own derivation, in ``_checker/steps/fading_sums.py``.  The calls on a directed graph bring their fading sums with them.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from fractions import Fraction

from verify_rates.theory._lyapunov.rounds.combinations import RateKind, require_covered, require_round
from verify_rates.theory._lyapunov.rounds.queue_sums import InFlight, SummedRound
from verify_rates.theory._symbolic.scripts.random_round import NOTHING, RandomRound, square
from verify_rates.theory._symbolic.scripts.script import Script, Word, means
from verify_rates.theory._symbolic.vectors.algebra import ONE, Vec

BOTH_SIDES = 2  # in the name of a condition on means and deviations together
MAXIMAL = 9  # the largest partial sum of draws has at most so many times the mean square of the whole sum


def fading_sum(source: int, number: int, total: Vec, term: Vec, gain: Fraction) -> InFlight:
    """``|total|^2 <= gain |term|^2`` in the sum over the rounds."""
    return InFlight(("in flight", source, BOTH_SIDES, number), square(total) - gain * square(term))


@dataclass(frozen=True)
class StaleRound(SummedRound):
    """A round, and what the lag of its stale models satisfies."""

    @property
    def reads_stale(self) -> bool:
        """Whether a worker may read an earlier model."""
        return Word.STALE in self.words_of_all_rounds

    @property
    def has_storage(self) -> bool:
        return super().has_storage or self.reads_stale or self.setting.is_directed

    @property
    def least_factor(self) -> Fraction:
        return (self.setting.fade or ONE) if self.setting.is_directed else super().least_factor

    @property
    def initial(self) -> Script | None:
        """D as a form of the first state, if it is not the usual one."""
        return None

    def _require_plain_read(self) -> None:
        kind = RateKind.STALE
        if any(field.is_queue for field in self.method.kinds.values()):
            raise kind.refusal("a queue beside them", "its lemma knows one kind of delay")
        require_covered(kind, self.question)
        require_round(kind, self)
        if sum(call.word is Word.STALE for step in self.steps for call in step.calls) != 1:
            raise kind.refusal("several calls of stale in a round", "its lemma counts the ages in rounds")
        if self.initial:
            raise kind.refusal("a fixed point at an unknown distance from x*", "its lemma needs the usual start")

    def require_lemmas(self) -> None:
        """Unsupported if the round has stale models, and their lemma does not cover it."""
        if self.reads_stale:
            self._require_plain_read()

    def _move_of(self, model: Vec, before: Sequence[Vec], after: Sequence[Vec]) -> Vec:
        for starts, old, new in zip(self.start, before, after, strict=True):
            if starts and any((model - means(v)).is_zero for v in (old, new)):
                return means(new - old)
        raise RateKind.STALE.refusal("a model that changes both before and after its round calls stale")

    def in_flight(self, world: RandomRound, states: Iterable[Sequence[Vec]], kappa: Fraction) -> Iterator[InFlight]:
        if self.setting.is_directed:
            for (call, number), (total, term, gain) in world.fading.items():
                yield fading_sum(1 + call, number, total, term, gain * gain)
            return
        if not self.reads_stale:
            yield from super().in_flight(world, states, kappa)
            return
        self._require_plain_read()
        tau = self.question.hyper._asdict()["tau"]
        ((model, lag),) = world.stale_reads
        move = self._move_of(model, *states)
        xi = world.drawn_part(move)
        of_xi = NOTHING if xi.is_zero else world.unknown(lag)
        yield fading_sum(0, 0, lag - of_xi, move - xi, kappa * tau * tau)
        if not xi.is_zero:
            is_short = isinstance(tau, int) and tau < MAXIMAL
            yield fading_sum(0, 2 if is_short else 1, of_xi, xi, kappa * tau * (tau if is_short else MAXIMAL))
