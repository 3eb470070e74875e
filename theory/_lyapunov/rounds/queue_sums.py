"""A queue of any length as one vector, the sum of its items.  So one proof covers every delay tau.

In each round an *item* is sent, and the one of tau rounds before *arrives*.  The state keeps only the sum S of the
items *in flight*, with S+ = S + item - arrival, and the arrival is an unknown vector.  Inequalities such as

    |arrival|^2 <= kappa |item|^2,        |S|^2 <= kappa tau^2 |item|^2

are false in a single round.  They hold in the sum over the rounds t with the weights q^-t, where q is the factor of
the rate, and that is enough for a descent.  Here kappa = 4/3 needs tau (1 - q) <= 1/4; for tau = 100, q >= 0.9975.
For a mean without weights, q and kappa are 1.  ``_checker/steps/queues.py`` has all five inequalities, as lemmas.

``SummedRound._require_plain_queues`` tests their hypotheses.  ``potentials`` finds a vector p of the state, such as
the error memory, with which item + next p - p holds only gradients.  ``in_flight`` splits S + p into gradients, noises
and an old p, and states the inequalities.  ``drained`` gives the model once all items have arrived.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple, cast

from verify_rates.solvers._tracing.graph import Graph
from verify_rates.solvers._tracing.messages import _delays
from verify_rates.theory._lyapunov.rounds.combinations import RateKind, in_line, require_covered, require_round
from verify_rates.theory._lyapunov.rounds.queues import QueuedRound
from verify_rates.theory._lyapunov.rounds.summed_round import two_paths
from verify_rates.theory._symbolic.interpreters.steps import at_exact
from verify_rates.theory._symbolic.scripts.places import Spans
from verify_rates.theory._symbolic.scripts.random_round import NOTHING, Name, Products, RandomRound, square
from verify_rates.theory._symbolic.scripts.script import Call, Script, Word, combined, deviations, means
from verify_rates.theory._symbolic.vectors.algebra import ONE, Vec, combination

DISCOUNT = Fraction(4, 3)  # at least q^-tau, for a factor with tau (1 - q) <= 1/4
OF_THE_MEAN = ("distance", "function_gap", "grad_norm")  # these measures read the mean model alone


def _line_of_queue(graphs: Sequence[Graph]) -> str:
    """The line in which a step first reads an item of a queue, or else last calls delay."""
    for graph in graphs:
        for i, node in enumerate(graph.nodes):
            if node.op == "item" and graph.is_vector(node.args[0]):
                return in_line(graph, i)
    delays = [(graph, i) for graph in graphs for i, node in enumerate(graph.nodes) if node.op == "delay"]
    return in_line(*delays[-1]) if delays else ""


class InFlight(NamedTuple):
    """``form <= q * before``, where q is the factor of V."""

    name: Name
    form: Products
    before: Products = Products()


@dataclass(frozen=True)
class SummedRound(QueuedRound):
    """A round, and what its sums of items in flight satisfy."""

    @property
    def may_keep_sums(self) -> bool:
        return self.may_sum

    @property
    def has_storage(self) -> bool:
        """Whether a descent has conditions that hold only in the sum over the rounds."""
        return self.keeps_sums

    @property
    def least_factor(self) -> Fraction:
        """The conditions hold for no faster one."""
        return 1 - ONE / (4 * self.question.hyper._asdict()["tau"]) if self.has_storage else 0 * ONE

    def _require_plain_queues(self) -> None:
        program, hyper = self.method.program, at_exact(self.question.hyper, 0)
        paths = (path for t in range(self.period) for path in program.exact_paths(hyper, t))
        graphs = [graph for graph, _ in (paths if self.setting.summed is None else two_paths(self.question))]
        for k in (k for k, name in enumerate(self.names) if self.method.kinds[name].is_queue):
            calls = [_delays(graph, self.names[k], graph.results[k]) for graph in graphs]
            vectors = [*(call.argument for call in self.measure.calls), *(v for _, v in self.measure.forms[0].squares)]
            if None in calls or sum(map(len, filter(None, calls))) != 1 or k in self.places_in(vectors):
                what = f"the queue {self.names[k]}{_line_of_queue(graphs)}"
                raise RateKind.EVERY_TAU.refusal(what, "a round must call delay once on it, and read no item")
        require_covered(RateKind.EVERY_TAU, self.question)
        require_round(RateKind.EVERY_TAU, self)
        if self.measure_needs_a_step:
            raise RateKind.EVERY_TAU.refusal("a measure that may be infinite")

    @cached_property
    def potentials(self) -> Script:
        """For each queue a combination p of the places, such that ``item + next p - p`` holds only gradients.

        For error feedback it is the error memory.  It is 0 where there is none, and where delays vary.
        """
        self._require_plain_queues()
        world = self.world()
        before = self._moved(world, self.spans, world.unknown(deviation=False))
        after = self.run(world.origin, before, self._without_gradients(world))
        of_means = [(new - old).mean | {-1: ONE * at} for old, new, at in zip(before, after, self.start, strict=True)]
        rows = of_means, [(new - old).dev for old, new in zip(before, after, strict=True)]
        vectors = []
        for _, item, _ in world.queues:
            sides = (
                None if self.setting.any_delays else combination(*one) for one in zip(item.sides, rows, strict=True)
            )
            mean, deviation = ({k + 1: -c for k, c in (side or {}).items()} for side in sides)
            vectors.append(Vec(mean, deviation, False))
        return Script((), tuple(vectors))

    @cached_property
    def _directions(self) -> Spans:
        """A sum plus its potential has an unknown of its own, since the two nearly cancel."""
        if not self.keeps_sums:
            return super()._directions
        (of_means, of_deviations), sums = (
            self.spans,
            self.places_in(v for call in self.calls_of_delay for v in call.more),
        )
        for call, p in zip(self.calls_of_delay, self.potentials.vectors, strict=True):
            (k,) = self.places_in(call.more)
            if {k: ONE} in of_means and not sums & self.places_in([p]):
                of_means = [
                    combined([(ONE, d), *((-c * d.get(j - 1, 0), {k: ONE}) for j, c in p.mean.items())])
                    for d in of_means
                ]
        return of_means, of_deviations

    @property
    def calls_of_delay(self) -> list[Call]:
        """One for each queue."""
        return [call for step in self.steps for call in step.calls if call.word is Word.DELAY]

    def in_flight(self, world: RandomRound, states: Iterable[Sequence[Vec]], kappa: Fraction) -> Iterator[InFlight]:
        """From the states before and after a round.  They hold in the sum over the rounds, and so in a descent."""
        tau = self.question.hyper._asdict()["tau"]
        potentials = (self.potentials.run(NOTHING, places, world.answer) for places in states)
        for k, ((total, item, arrived), p, next_p) in enumerate(zip(world.queues, *potentials, strict=True)):
            for side, part in enumerate((means, deviations)):
                if part(arrived).is_zero:
                    continue
                w, held = part(item + next_p - p), part(total + p)
                noise = world.drawn_part(w)
                parts = [one for one in ((tau, tau, w - noise), (tau, 1, noise), (1, 1, part(p))) if not one[2].is_zero]
                free = [world.unknown(mean=not side, deviation=bool(side)) for _ in parts[1:]]
                sums = [part(arrived), held - sum(free, NOTHING), *free]
                late = (1, tau + 1 if self.setting.any_delays else 1, part(item))
                (place,) = self.places_in(self.calls_of_delay[k].more)
                is_idle = self.hides_sums and side and {place: ONE} in self.spans[side]  # nothing reads that deviation
                for j, (left, (rounds, c, v)) in enumerate(zip(sums, [late, *parts * (not is_idle)], strict=False)):
                    yield InFlight(("in flight", k, side, j), square(left) - kappa * rounds * c * square(v))
                paid = sum((kappa * len(parts) * c * square(v) for _, c, v in parts), Products())
                yield InFlight(("in flight", k, side, 4), square(held + w - part(arrived)) - paid, square(held))

    @cached_property
    def hides_sums(self) -> bool:
        """Whether V can do without the sums: the measure needs none, and no momentum gathers arrivals."""
        if isinstance(getattr(self.question.hyper, "tau", 0), int) or not self.keeps_sums:
            return False  # the search at numbers needs them, to stay inside its cone
        if self.setting.minimiser and not self.delay:
            return False
        return not self.gathers_arrivals

    @cached_property
    def gathers_arrivals(self) -> bool:
        """Whether a field that is no model, such as a momentum, takes up what arrives."""
        fields = [k for k in self.heard if not (self.start[k] or self.method.kinds[self.names[k]].is_queue)]
        calls = ((step, j, call) for step in self.steps for j, call in enumerate(step.calls, 1 + len(self.names)))
        return any(call.word is Word.DELAY and j in step.vectors[k].mean for step, j, call in calls for k in fields)

    def drained(self, places: Sequence[Vec]) -> list[Vec]:
        """The model once all items have arrived.  The other places are of no use."""
        return self.run(NOTHING, places, lambda call, v: call.more[0] if call.word is Word.DELAY else NOTHING)

    @cached_property
    def delay(self) -> int:
        """If only arrivals move the model, a state fixes it tau rounds ahead."""
        if not self.keeps_sums:
            return super().delay
        world = self.world()
        before = self._moved(world, self.spans, world.unknown(deviation=False))
        move = self.run(world.origin, before, world.answer)[self.model] - before[self.model]
        only_arrivals = move.mean.keys() <= {k for _, _, arrived in world.queues for k in arrived.mean}
        if not (only_arrivals and self.question.measure in OF_THE_MEAN) or self.setting.any_delays:
            return 0
        tau = self.question.hyper._asdict()["tau"]
        return tau if isinstance(tau, int) else cast(int, "tau")  # a certificate in letters has this word as its lag
