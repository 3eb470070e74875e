"""One round of a method as scripts: the states that runs reach, and the features that a Lyapunov function V may use.

V is quadratic in the state and in gradients, and linear in function values.  It reads them at the model and at the
*virtual model*: the combination of the fields that only gradients move, such as ``x - mean e`` for error feedback.
That point gives the speed-up with the number of workers.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from typing import ClassVar, NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.solvers._operators.declared import BuiltIn, Operator, use_of
from verify_rates.solvers.kinds import instead_of_repeating, repeats
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import Method
from verify_rates.solvers.traced.clock import clock_of
from verify_rates.solvers.words import Kind
from verify_rates.theory.lyapunov._adam.moments import with_moments
from verify_rates.theory.lyapunov.rounds._classes import is_smooth, terms_of, why_not_covered
from verify_rates.theory.lyapunov.rounds._nonlinear_writer import NonlinearWriter
from verify_rates.theory.lyapunov.rounds._offsets import held_offsets
from verify_rates.theory.lyapunov.rounds.random_round import NOTHING, Products, RandomRound, coordinates, square
from verify_rates.theory.lyapunov.rounds.script import (
    COMPRESSIONS,
    GRADIENTS,
    OWN,
    SAMPLES,
    Call,
    Oracle,
    Script,
    Word,
    Writer,
    curvatures_of,
    deviations,
    means,
    substituted,
)
from verify_rates.theory.symbolic.assumptions.setting import Setting
from verify_rates.theory.symbolic.interpreters._operator_calls import is_function, near
from verify_rates.theory.symbolic.interpreters.steps import at_exact
from verify_rates.theory.symbolic.reachable.reach import period, vectors_of
from verify_rates.theory.symbolic.vectors.algebra import (
    ONE,
    Coefficients,
    Form,
    Vec,
    combination,
    echelon,
    transposed,
    unshared,
)
from verify_rates.theory.symbolic.vectors.records import State
from verify_rates.theory.worst_case.question import Question

MAX_STEPS = 32  # of a round, and of a queue whose items V reads in pairs; the time grows like the fourth power
MAX_DELAY = 64  # the checker takes no longer lag
SUMS_FROM = 9  # items of a queue from which V reads one square for each, and no products
PIECES = 4  # of such a queue; on each the weights of V are affine in the item's place
APART_FROM = 3  # outcomes from which each has its own inequalities alone
MAX_OUTCOMES = 8  # of the coins of a step
MAX_CHOICES = 17  # of an adversary in a round; each has an inequality of its own
SCRIPTED = "a rate with noise or a certificate"
AS_CALLED = {
    Word.SAME_GRAD: "'grad_pair'",
    Word.NEW_GOSSIP: "changing matrices",
    Word.SAMPLE: "sampled workers",
    Word.SAME_SAMPLE: "sampled workers",
    Word.OPERATE: "signs, clipping or other operators",
}
Spans = tuple[list[Coefficients], list[Coefficients]]  # directions of the means and of the deviations, over the places


class LongRound(Unsupported):
    """The round or the delay is too long for any search."""


class Outcome(NamedTuple):
    """The steps of a round, for one way in which its coins fall."""

    probability: Fraction
    steps: list[Script]


class _Branch(NamedTuple):
    """One step for one way in which its coins fall, and how often it uses a queue."""

    script: Script
    delays: int
    probability: Fraction


@dataclass(frozen=True)
class ScriptedRound:
    """A method on its problems.  A state is a list of places: the fields in order, and one for each item of a queue.

    Attributes
    ----------
    ahead : V may read the gradients where so many further steps would ask if no gradient moved them.
    one_matrix : V may read the mixed state too.  Methods that correct the bias of gossip, such as NIDS, need this.
    item_by_item : V may multiply any two items of a long queue, and points of all outcomes are compared.
    """

    question: Question
    ahead: int = 0
    one_matrix: bool = False
    item_by_item: bool = False
    max_steps: ClassVar[int] = MAX_STEPS  # of a round
    max_delay: ClassVar[int] = MAX_DELAY
    may_sum: ClassVar[bool] = True

    def __post_init__(self) -> None:
        method = self.question.method
        if self.period > self.max_steps or self.tau > self.max_delay:
            raise LongRound(
                f"a rate takes at most {self.max_steps} steps a round, and a delay of at most {self.max_delay}; "
                "simulate takes more"
            )
        _check_setting(self.setting)
        if "x" not in method.kinds:
            raise method.lacks("x")

    @property
    def setting(self) -> Setting:
        """What is assumed."""
        return self.question.setting

    @cached_property
    def method(self) -> Method:
        """The method as the proof reads it.  Its state differs from the user's where it holds Adam's squares."""
        written = self.question.method

        def scratch() -> tuple[Writer, State]:
            places = [name for name, kind in written.kinds.items() for _ in range(self.tau if kind.is_queue else 1)]
            writer = _writer_of(written, places, self.setting)
            return writer, _state_of(written, places, writer.places)

        return with_moments(written, at_exact(self.question.hyper, 0), self.period, scratch)

    @cached_property
    def period(self) -> int:
        """The steps of a round."""
        return period(self.question.method, self.question.hyper) * self.setting.window

    @property
    def tau(self) -> int:
        """The length of every queue."""
        return int(getattr(self.question.hyper, "tau", 0))

    @cached_property
    def names(self) -> list[str]:
        """The field of each place."""
        names = []
        for name, kind in self.method.kinds.items():
            names += [name] * (self.tau if kind.is_queue else 1)
        return names

    @cached_property
    def start(self) -> list[int]:
        """1 for the places that start at x_0, and 0 for those that start at 0."""
        return [int(name in self.method.start) for name in self.names]

    @property
    def model(self) -> int:
        """The place of x."""
        return self.names.index("x")

    @property
    def workers_differ_freely(self) -> bool:
        """Whether nothing bounds the heterogeneity."""
        return self.setting.n != 1 and self.setting.zeta2_star is None and self.setting.zeta2_sup is None

    @property
    def is_plain(self) -> bool:
        """Whether the round has one smooth function, no proximal step and no coin, and V does not read the matrix."""
        if self.setting.others or Word.PROX in self.words or self.has_coins or self.one_matrix:
            return False
        return is_smooth(self.setting) and not (self.setting.consensus or self.first_steps)

    @property
    def changes(self) -> bool:
        """Whether the workers, the matrices or the delays change from round to round, or the first round differs."""
        return bool(self.participation < 1 or self.setting.consensus or self.setting.adversary or self.first_steps)

    def world(self) -> RandomRound:
        """A new world in which the scripts can run."""
        world = RandomRound(self.setting, self.one_matrix)
        world.takes_subgradients = self.takes_subgradients
        return world

    @cached_property
    def takes_subgradients(self) -> bool:
        """Whether the workers' functions may have corners, and a step asks for a subgradient."""
        if curvatures_of(self.setting)[OWN].L is not None:
            return False
        words = {call.word for step in (*self.first_steps, *self.all_steps) for call in step.calls if not call.function}
        is_asked = not words.isdisjoint(GRADIENTS)
        if is_asked and (Word.PROX in words or self.setting.functions.indicator):
            raise Unsupported(f"{SCRIPTED} takes subgradients of a finite function, or proximal steps, and not both")
        return is_asked

    # --- scripts -----------------------------------------------------------------------------------------------------

    def _writer(self, noisy: bool = False, tosses: Sequence[bool] = ()) -> Writer:
        return _writer_of(self.method, self.names, self.setting, noisy, tosses)

    def _state(self, places: Sequence[Vec]) -> State:
        return _state_of(self.method, self.names, places)

    def _branches(self, t: int) -> list[_Branch]:
        """Step t, for every way in which its coins can fall."""
        branches = []
        waiting: list[list[bool]] = [[]]
        while waiting:
            fixed = waiting.pop()
            writer = self._writer(bool(self.setting.sigma2), fixed)
            writer.in_a_step = True
            state = self.method.step(self._state(writer.places), writer, at_exact(self.question.hyper, 0), t)
            branches.append(_Branch(writer.script(vectors_of(state)), writer.delays, writer.probability))
            waiting += [[*writer.tosses[:k], False] for k in range(len(fixed), len(writer.tosses))]
            self._check_outcomes(len(branches) + len(waiting))
        return branches

    def _check_outcomes(self, count: int) -> None:
        if self.setting.adversary and count > MAX_CHOICES:
            raise Unsupported(f"{SCRIPTED} takes at most {MAX_CHOICES} choices of delays and coins in a round")
        if not self.setting.adversary and count > MAX_OUTCOMES:
            raise Unsupported(f"{SCRIPTED} takes coins that can fall in at most {MAX_OUTCOMES} ways")

    def _written(self, t: int) -> _Branch:
        """Step t of a method without coins."""
        return self._branches(t)[0]

    def _repeats_from(self, first: int) -> bool:
        """Whether all rounds are equal from this step on, which starts a round."""

        def key(t: int) -> object:
            step = t if t >= first else first + t % self.period
            return [(branch.probability, branch.script.key) for branch in self._branches(step)]

        return repeats(self.method, self.question.hyper, key, self.period)

    @cached_property
    def _first_regular(self) -> int:
        """The first step of the rounds that are equal.  The first ones may differ, as after ``if t == 0``."""
        method, hyper = self.method, self.question.hyper
        self._branches(0)  # a word that is refused is named first
        last_turn = max(clock_of(method.program, hyper).turns, default=-self.period)
        for first in range(0, min(last_turn + 2 * self.period, MAX_STEPS + 1), self.period):
            if self._repeats_from(first):
                return first
        raise Unsupported(
            f"the rate of {method.name}: its step depends on t beyond one round, "
            f"and beyond the first {MAX_STEPS} steps; {instead_of_repeating(method, hyper, self.period)}"
        )

    @property
    def first_rounds(self) -> int:
        """The number of rounds before those that are equal."""
        return self._first_regular // self.period

    @cached_property
    def first_outcomes(self) -> list[Outcome]:
        """The steps of those rounds, for every way in which their coins can fall."""
        by_step = [self._branches(t) for t in range(self._first_regular)]
        count = math.prod(map(len, by_step))
        if count > 1 and self.setting.adversary:
            raise Unsupported("a rate with any delays or coins in first rounds that differ from the later ones")
        if self.first_rounds > 1 and self.setting.consensus:
            raise Unsupported("a rate with changing matrices, if more than the first round differs from the others")
        self._check_outcomes(count)
        return [
            Outcome(math.prod((branch.probability for branch in path), start=ONE), [branch.script for branch in path])
            for path in itertools.product(*by_step)
        ]

    @property
    def first_steps(self) -> list[Script]:
        """The steps of all first outcomes.  There are none if all rounds are equal."""
        return [step for outcome in self.first_outcomes for step in outcome.steps]

    @cached_property
    def has_coins(self) -> bool:
        """Whether a coin or an adversary decides what a later step does.  With a coin, a round is one step."""
        steps = range(self.period if self.setting.any_delays else 1)
        return any(len(self._branches(self._first_regular + t)) > 1 for t in steps)

    @cached_property
    def steps(self) -> list[Script]:
        """The steps of a round without coins.  Their vectors are the next places."""
        by_step = [self._branches(t) for t in range(self.period)]  # a word that is refused is named first
        if first := self._first_regular:
            by_step = [self._branches(first + t) for t in range(self.period)]
        if any(len(branches) > 1 for branches in by_step):
            raise Unsupported("this analysis takes no coins")
        return [branches[0].script for branches in by_step]

    @cached_property
    def outcomes(self) -> list[Outcome]:
        """The round, for every way in which its coins can fall."""
        if not self.has_coins:
            return [Outcome(ONE, self.steps)]
        by_step = [self._branches(self._first_regular + t) for t in range(self.period)]
        if not self.setting.adversary:
            return [Outcome(branch.probability, [branch.script]) for branch in by_step[0]]
        count = math.prod(map(len, by_step))
        self._check_outcomes(count)
        paths = itertools.product(*by_step)  # these probabilities serve only for guesses
        return [Outcome(Fraction(1, count), [branch.script for branch in path]) for path in paths]

    @property
    def choices(self) -> list[list[Outcome]]:
        """The laws of a round among which an adversary picks.  V must fall under each."""
        return [[Outcome(ONE, steps)] for _, steps in self.outcomes] if self.setting.adversary else [self.outcomes]

    @cached_property
    def participation(self) -> Fraction:
        """The least probability with which a worker is sampled."""
        return min((call.p for step in self.all_steps for call in step.calls if call.word in SAMPLES), default=ONE)

    @cached_property
    def least_renewal(self) -> Fraction:
        """The least probability with which a round changes a place that matters, such as a reference point."""

        def keeps(steps: Sequence[Script], k: int) -> bool:
            return all(step.vectors[k].mean == {k + 1: ONE} for step in steps)

        renewals = (sum((p for p, steps in self.outcomes if not keeps(steps, k)), Fraction(0)) for k in self.heard)
        return min(filter(None, renewals), default=ONE)

    @property
    def matrices(self) -> int:
        """The number of changing matrices in a round."""
        return sum(call.word is Word.NEW_GOSSIP for step in self.outcomes[0].steps for call in step.calls)

    @property
    def keeps_outcomes_apart(self) -> bool:
        """Whether points of different outcomes are not compared.  With noise, no two outcomes share a new point."""
        if self.item_by_item or self.setting.adversary:
            return False
        is_linear = any(term.functions.linear for term in terms_of(self.setting))
        return len(self.outcomes) >= APART_FROM and Word.GRAD in self.words and not is_linear

    @property
    def all_steps(self) -> list[Script]:
        """The steps of all outcomes."""
        return [step for outcome in self.outcomes for step in outcome.steps]

    @cached_property
    def words(self) -> set[Word]:
        """The words that a round uses."""
        return {call.word for step in self.all_steps for call in step.calls}

    def require_words(self, taken: Collection[Word], analysis: str) -> None:
        """Every analysis of scripts lists the words that it takes, so that it inherits no new one."""
        of_first_rounds = {call.word for step in self.first_steps for call in step.calls}
        for word in sorted((self.words | of_first_rounds).difference(taken)):
            raise Unsupported(f"{analysis} takes no {AS_CALLED.get(word, repr(str(word)))}")

    @property
    def escapes_noise(self) -> bool:
        """Whether there is noise, and yet a step asks for an exact gradient or an exact proximal point."""
        return bool(self.setting.sigma2) and not self.words.isdisjoint((Word.FULL_GRAD, Word.PROX))

    @cached_property
    def measure(self) -> Script:
        """The measure of a state."""
        writer = self._writer()
        form = get_measure(self.question.measure)(self._state(writer.places), writer, at_exact(self.question.hyper, 0))
        only_reads = not writer.tosses and all(map(_only_reads, writer.calls))
        if not (isinstance(form, Form) and only_reads) or form.const:
            raise Unsupported("the rate of this measure: it must be a sum of gaps and products, without a constant")
        if any(call.word is Word.FULL_GRAD and self._may_be_infinite(call.function) for call in writer.calls):
            raise Unsupported("the rate of a measure that reads a subgradient, where the steps take none")
        return writer.script(forms=[form])

    def _may_be_infinite(self, function: int) -> bool:
        return curvatures_of(self.setting)[function].L is None and not (function == OWN and self.takes_subgradients)

    @property
    def measures_moves(self) -> bool:
        """Whether the measure is that of a round's move, and not of a state."""
        return False

    @property
    def measure_needs_a_step(self) -> bool:
        """Whether the measure may be infinite before a proximal step has led into the domain."""
        return any(self._may_be_infinite(call.function) for call in self.measure.calls)

    @cached_property
    def delay(self) -> int:
        """The rounds that an item spends in a queue; 0 where a coin may leave that open."""
        if not self.tau or self.has_coins:
            return 0
        queues = sum(kind.is_queue for kind in self.method.kinds.values())
        uses = sum(self._written(self._first_regular + t).delays for t in range(self.period))
        return math.ceil(self.tau * queues / uses) if uses else 0

    def run(self, origin: Vec, places: Sequence[Vec], answer: Oracle) -> list[Vec]:
        """The places after a round without coins."""
        for step in self.steps:
            places = step.run(origin, places, answer)
        return list(places)

    def ends(self, origin: Vec, places: Sequence[Vec], answer: Oracle) -> list[list[Vec]]:
        """The places after a round, for each outcome."""
        if not self.has_coins:
            return [self.run(origin, places, answer)]
        ends = []
        for _, steps in self.outcomes:
            ends.append(list(places))
            for step in steps:
                ends[-1] = step.run(origin, ends[-1], answer)
        return ends

    # --- states ------------------------------------------------------------------------------------------------------

    def first_state(self, x: Vec) -> list[Vec]:
        """The state of a run that starts at x."""
        return [x if starts else NOTHING for starts in self.start]

    def beginning(self, world: RandomRound) -> tuple[list[Vec], Products]:
        """The first state, and D if there is a minimiser."""
        distance = world.unknown(deviation=False) if self.setting.minimiser else NOTHING
        return self.first_state(world.origin + distance), square(distance)

    @property
    def initial(self) -> Script | None:
        """D as a form of the first state, if it is not the usual one."""
        return None

    def flats(self, world: RandomRound, at_start: bool = False) -> list[Vec]:
        """Directions of the unknowns that must cancel in every inequality, beside the slopes of a sum.

        The later gradients count from the first one, so its deviation stands for the workers' offsets.
        """
        return [deviations(world.points[0].g)] if self._cancels_offsets else []

    def other_fixed_points(self, world: RandomRound, moves: Iterable[Vec], gain: Products) -> list[Vec]:
        """Directions along which a round with these moves does nothing, so that a mean's descent is flat."""
        return []

    @property
    def is_shifted(self) -> bool:
        """Whether the workers' gradients at x* differ, and cancel."""
        return False

    @property
    def is_thorough(self) -> bool:
        """Whether the search should spend more inequalities and more solves on the least factor."""
        return False

    def _moved(self, world: RandomRound, spans: Spans, x: Vec) -> list[Vec]:
        """The first state at x, moved by any combination of the directions."""
        places = self.first_state(x)
        for of_means, span in zip((True, False), spans, strict=True):
            for direction in span:
                move = world.unknown(mean=of_means, deviation=not of_means)
                for k, c in direction.items():
                    places[k] += c * move
        return places

    def _less_start(self, places: Sequence[Vec], x: Vec) -> list[Vec]:
        return [v - at_start for v, at_start in zip(places, self.first_state(x), strict=True)]

    @cached_property
    def spans(self) -> Spans:
        """The directions in which a state of a run can differ from a first state at its own mean model."""
        spans: Spans = ([], [])
        for _, steps in self.first_outcomes:
            world = self.world()
            places = self.first_state(world.unknown(deviation=False))
            for step in steps:
                places = world.run(step, places)
            spans = self._widened(spans, [places])
        while True:
            wider = self._after_a_round(spans)
            if wider == spans:
                return spans
            spans = wider

    def _after_a_round(self, spans: Spans) -> Spans:
        world = self.world()
        places = self._moved(world, spans, world.unknown(deviation=False))
        return self._widened(spans, self.ends(world.origin, places, world.answer))

    def _widened(self, spans: Spans, ends: Iterable[Sequence[Vec]]) -> Spans:
        of_means, of_deviations = map(list, spans)
        for end in ends:
            moves = self._less_start(end, means(end[self.model]))
            of_means += transposed([v.mean for v in moves])
            of_deviations += transposed([v.dev for v in moves])
        return list(echelon(of_means).values()), list(echelon(of_deviations).values())

    @cached_property
    def virtual(self) -> Coefficients:
        """Weights of the places' means whose sum moves by gradients alone.

        It is the mean model if there is no such sum.
        """
        world = self.world()

        def without_gradients(call: Call, v: Vec) -> Vec:
            if call.word in (*GRADIENTS, *SAMPLES):
                return NOTHING
            if call.operator:
                return near(call.operator, v)
            link = self.setting.compressing(shared=call.word is Word.COMPRESS_SHARED)
            is_unbiased = call.word in COMPRESSIONS and link.omega is not None
            return v if is_unbiased or call.word is Word.PROX else world.answer(call, v)

        before = self._moved(world, self.spans, world.unknown(deviation=False))
        total = (-1, -1)  # the key of the equation that makes the sum a position
        rows = [{total: Fraction(starts)} for starts in self.start]
        for outcome, after in enumerate(self.ends(world.origin, before, without_gradients)):
            for row, old, new in zip(rows, before, after, strict=True):
                row.update({(outcome, k): c for k, c in (new - old).mean.items()})
        return combination({total: ONE}, rows) or {self.model: ONE}

    @cached_property
    def operators(self) -> list[tuple[Operator, int]]:
        """Those of all rounds and of the measure, with their numbers of arguments."""
        calls = (call for script in (*self.first_steps, *self.all_steps, self.measure) for call in script.calls)
        return list(dict.fromkeys((call.operator, 1 + len(call.more)) for call in calls if call.operator))

    @cached_property
    def steady(self) -> Coefficients | None:
        """The multiple of a huge, constant gradient that each place holds, if operators keep it from moving the model.

        The descent is then linear in that gradient, so all products with it must cancel.  It only guides the search.
        """
        if Word.OPERATE not in self.words or self.setting.minimiser or self.setting.G2 is not None:
            return None
        return self._held_on_a_slope

    @cached_property
    def suited_measure(self) -> str:
        """The size of the gradient that the round's last word of bounded length makes small; empty without one."""
        slope = Vec({0: ONE}, shared=False)
        measures = [""]

        def answer(call: Call, v: Vec) -> Vec:
            if isinstance(call.operator, BuiltIn):
                measures.append(call.operator.measure(float(abs(v.mean.get(0, 0)) or 1)) or measures[-1])
            return _on_a_slope(slope)(call, v)

        held = self._held_on_a_slope or {}
        self.ends(NOTHING, [held.get(k, 0) * slope for k in range(len(self.names))], answer)
        return measures[-1]

    @cached_property
    def _held_on_a_slope(self) -> Coefficients | None:
        directions = self.spans[0]
        before = [
            Vec({j: direction[k] for j, direction in enumerate(directions) if k in direction}, shared=False)
            for k in range(len(self.names))
        ]
        ends = self.ends(NOTHING, before, _on_a_slope(Vec({len(directions): ONE}, shared=False)))
        moves = [new - old for end in ends for old, new in zip(before, end, strict=True)]
        *rows, pull = ({k: v.mean[j] for k, v in enumerate(moves) if j in v.mean} for j in range(len(directions) + 1))
        shares = combination({k: -c for k, c in pull.items()}, rows)
        if shares is None:
            return None
        return {k: sum((c * v.mean.get(j, 0) for j, c in shares.items()), 0 * ONE) for k, v in enumerate(before)}

    @cached_property
    def offsets(self) -> Coefficients:
        """The multiple of a worker's own gradient that each place holds, where nothing bounds how the gradients differ.

        A first step that fills these places makes the bound free of the heterogeneity.  It only guides the search.
        """
        if not self.workers_differ_freely or self.setting.minimiser or self.setting.G2 is not None:
            return {}
        held = held_offsets(self.spans[1], len(self.names), self.ends)
        return {k: c for k, c in held.items() if k in self.heard}

    @property
    def _cancels_offsets(self) -> bool:
        return bool(self.first_steps and self.offsets)

    def _centre(self, places: Sequence[Vec]) -> Vec:
        return sum((c * means(places[k]) for k, c in self.virtual.items()), NOTHING)

    def any_state(self, world: RandomRound) -> tuple[list[Vec], Vec]:
        """Any state that runs reach, and the unknown that leads from x* to its virtual model."""
        distance = world.unknown(deviation=False) if self.setting.minimiser else NOTHING
        places = self._moved(world, self._directions, NOTHING)
        if self.steady is not None:  # later gradients are written as changes from this first one
            slope = means(world.points[world.point(world.origin)].g)
            places = [v + self.steady[k] * slope for k, v in enumerate(places)]
        if self._cancels_offsets:
            offset = deviations(world.points[world.point(world.origin)].g)
            places = [v + self.offsets.get(k, 0) * offset for k, v in enumerate(places)]
        shifts = self.first_state(world.origin + distance - self._centre(places))
        return [v + shift for v, shift in zip(places, shifts, strict=True)], distance

    # --- features ----------------------------------------------------------------------------------------------------

    def places_in(self, vectors: Iterable[Vec]) -> set[int]:
        """The places that these vectors of a script read."""
        registers = {k for v in vectors for k in (*v.mean, *v.dev)}
        return {k - 1 for k in registers if 1 <= k <= len(self.names)}

    @cached_property
    def heard(self) -> set[int]:
        """The places on which the model, a call or the measure depends.  V cannot pay for the others."""
        steps = self.all_steps
        measures = [] if self.measures_moves else [self.measure]
        calls = [call for script in (*steps, *measures) for call in script.calls]
        heard = {self.model} | self.places_in(v for call in calls for v in (call.argument, *call.more))
        heard |= self.places_in(v for measure in measures for _, v in measure.forms[0].squares)
        while True:
            sources = self.places_in(step.vectors[k] for step in steps for k in heard)
            if sources <= heard:
                return heard
            heard |= sources

    def _coming(self, places: Sequence[Vec]) -> list[Vec]:
        """Where the next steps would ask for gradients if all gradients were 0."""
        points = []

        def at_rest(call: Call, v: Vec) -> Vec:
            if call.word not in GRADIENTS:
                return NOTHING if call.word in SAMPLES else v
            if call.function == OWN:
                points.append(v)
            return NOTHING

        if Word.SAME_GRAD in self.words or self._cancels_offsets:  # a field estimates the gradient at such a point
            self.ends(NOTHING, places, at_rest)
        steps = self.outcomes[0].steps
        for t in range(self.ahead + 1 if self.ahead else 0):
            places = steps[t % self.period].run(NOTHING, places, at_rest)
        return points

    @property
    def sums_queues(self) -> bool:
        """Whether V has the form of Lyapunov and Krasovskii: a weighted sum of squares along the queue."""
        return self.may_sum and self.tau >= SUMS_FROM and not self.item_by_item

    @cached_property
    def _summed_queues(self) -> list[list[int]]:
        """The places of each queue that V sums."""
        names = [name for name, kind in self.method.kinds.items() if kind.is_queue and self.sums_queues]
        queues = [[k for k, field in enumerate(self.names) if field == name] for name in names]
        return [queue for queue in queues if self.heard.issuperset(queue)]

    @cached_property
    def _items(self) -> list[list[Vec]]:
        """For each summed queue and each side, the vectors whose squares V reads.

        Where the virtual model holds the queue, they lead to it from the coming models.  The errors of a compressor
        cancel in these sums, whereas the items themselves are as large as the error memory.
        """
        places = [unshared(v) for v in self._writer().places]
        moves = self._less_start(places, self._centre(places))
        lists = []
        for queue, (side, span) in itertools.product(
            self._summed_queues, zip((means, deviations), self.spans, strict=True)
        ):
            if not all(any(k in direction for direction in span) for k in queue):
                continue
            items = [side(moves[k]) for k in queue]
            weight, *others = {self.virtual.get(k, 0) for k in queue}
            if side is means and weight and not others:
                items = list(itertools.accumulate(items[:-1], initial=means(moves[self.model]) / weight))
            lists.append(items)
        return lists

    @cached_property
    def _directions(self) -> Spans:
        """Another basis of the spans, in which each square of a queue has an unknown of its own."""
        if not self._items:
            return self.spans
        bases: Spans = ([], [])
        for side, (span, basis) in enumerate(zip(self.spans, bases, strict=True)):
            items = [v.sides[side] for v in itertools.chain(*self._items)]
            rows = []
            for direction in span:
                moved = (sum(v.get(k + 1, 0) * c for k, c in direction.items()) for v in items)
                rows.append({j - len(items): c for j, c in enumerate(moved) if c} | direction)
            basis += [{k: c for k, c in row.items() if k >= 0} for row in echelon(rows).values()]
        return bases

    @property
    def knots(self) -> list[int]:
        """The ends of a queue's pieces.  These are shorter towards the newest item, where the weights bend most."""
        last = self.tau - 1
        return sorted({last - round(last * (k / PIECES) ** 2) for k in range(PIECES + 1)})

    @cached_property
    def sums(self) -> list[Vec]:
        """Of the squared vectors, with the weights of a hat around each knot.  V multiplies them by other features."""
        sums = []
        knots = self.knots
        for items, (k, knot) in itertools.product(self._items, enumerate(knots)):
            hat = {knot: ONE}
            for end in knots[max(0, k - 1) : k + 2]:
                hat |= {j: Fraction(j - end, knot - end) for j in range(min(end, knot) + 1, max(end, knot))}
            sums.append(sum((c * items[j] for j, c in hat.items()), NOTHING))
        return sums

    @property
    def squared(self) -> list[range]:
        """The last features are items.  V takes their squares alone."""
        first = len(self.features.vectors) - self.tau * len(self._items)
        return [range(first + k * self.tau, first + (k + 1) * self.tau) for k in range(len(self._items))]

    @cached_property
    def features(self) -> Script:
        """The independent vectors and values of V, and then the sums and the items of long queues.

        Each vector is a mean or a deviation.
        """
        candidates = self._candidate_features()
        world = self.world()
        places, _ = self.any_state(world)
        generic_vectors, generic_values = world.read(candidates, places)
        columns = [coordinates(v) for v in generic_vectors]
        independent = [candidates.vectors[k] for k in echelon(transposed(columns))]
        distinct = [candidates.forms[k] for k, value in enumerate(generic_values) if generic_values.index(value) == k]
        return Script(candidates.calls, (*independent, *self.sums, *itertools.chain(*self._items)), tuple(distinct))

    def _fields(self, writer: Writer, places: Sequence[Vec]) -> list[Vec]:
        """The places that V reads one by one, from the virtual model; and that model from x*."""
        centre = self._centre(places)
        single = self.heard.difference(*self._summed_queues)
        moves = self._less_start(places, centre)
        if self._cancels_offsets:
            offset = deviations(writer.full_grad(centre))
            moves = [v - self.offsets.get(k, 0) * offset for k, v in enumerate(moves)]
        fields = [v for k, v in enumerate(moves) if k in single]
        return [*fields, centre - unshared(writer.optimum())] if self.setting.minimiser else fields

    def _points(self, writer: Writer) -> list[Vec]:
        """Where V reads the workers' gradients and values.  The first two points are shared."""
        places = [unshared(v) for v in writer.places]
        x = places[self.model]
        return [] if self._may_be_infinite(OWN) else [self._centre(places), means(x), x, *self._coming(places)]

    def _further_features(self, writer: Writer) -> tuple[list[Vec], list[Form]]:
        """More vectors and values."""
        return [], []

    def _candidate_features(self) -> Script:
        writer = self._writer()
        fields = self._fields(writer, [unshared(v) for v in writer.places])
        points = self._points(writer)
        gradients = [writer.full_grad(point) for point in points]
        values = [Form(f=g.mean) for g in gradients if terms_of(self.setting)[OWN].functions.values]
        at_minimiser = [writer.full_grad(writer.optimum())] if self.setting.minimiser else []
        gradients += at_minimiser
        if self.is_shifted:
            at_minimiser = []
        elif self.workers_differ_freely:  # nothing could pay for one worker's gradient or value
            gradients = [g - deviations(gradients[0] if self._cancels_offsets else g) for g in gradients]
            values = [value for k, value in enumerate(values) if k < 2 or (k > 2 and not points[k].dev)]
            at_minimiser = []
        further, further_values = self._further_features(writer)
        values += further_values
        whole = (*fields, *gradients, *self._probes(writer), *further)
        vectors = [side(v) for side in (means, deviations) for v in whole]
        if self.one_matrix:
            vectors += [writer.gossip(deviations(v)) for v in (*fields, *at_minimiser) if v.dev]
        return writer.script(vectors, values)

    def _probes(self, writer: Writer) -> list[Vec]:
        """Results of operators that V may read: those of the measure, and each operator at the fields that it gets."""
        results: list[Vec] = []

        def answer(call: Call, v: Vec) -> Vec:
            result = unshared(writer._result(call._replace(argument=v)))
            results.extend([result] if call.operator else [])
            return result

        places = [unshared(v) for v in writer.places]
        if any(call.operator for call in self.measure.calls):
            self.measure.run(Vec({0: ONE}, shared=False), places, answer)
        first_step = self.all_steps[0]
        steady = self.steady or {}
        for call in first_step.calls if steady else ():
            if call.operator and _only_reads(call) and not call.more and not use_of(call.operator, 1).hidden:
                held = substituted(call.argument, [NOTHING, *places, *[NOTHING] * len(first_step.calls)])
                slope = sum((c * steady[k - 1] for k, c in held.mean.items()), 0 * ONE)
                fresh = sum(c for k, c in call.argument.mean.items() if self._is_gradient(first_step, k))
                if slope:
                    answer(call, (1 + fresh / slope) * held)
        return results

    def _is_gradient(self, step: Script, register: int) -> bool:
        return register > len(self.names) and step.calls[register - 1 - len(self.names)].word in GRADIENTS


def _writer_of(
    method: Method, names: Sequence[str], setting: Setting, noisy: bool = False, tosses: Sequence[bool] = ()
) -> Writer:
    shared = [method.kinds[name] in (Kind.SHARED, Kind.SHARED_QUEUE) for name in names]
    return NonlinearWriter(setting, shared, noisy, tosses)


def _state_of(method: Method, names: Sequence[str], places: Sequence[Vec]) -> State:
    fields = {}
    for name, kind in method.kinds.items():
        own = tuple(v for field, v in zip(names, places, strict=True) if field == name)
        fields[name] = own if kind.is_queue else own[0]
    return method.state(**fields)


def _on_a_slope(slope: Vec) -> Oracle:
    """The calls where the gradient is huge and constant, so that bounded results count as 0."""

    def answer(call: Call, v: Vec) -> Vec:
        if call.word in SAMPLES:
            return NOTHING
        return slope if call.word in GRADIENTS else near(call.operator, v) if call.operator else v

    return answer


def _only_reads(call: Call) -> bool:
    """Whether the result is a function of the arguments."""
    if call.operator:
        return is_function(call.operator)
    return call.word in (Word.FULL_GRAD, Word.VALUE)


def _check_setting(setting: Setting) -> None:
    """Raise Unsupported for problems that scripts do not cover."""
    if setting.functions.minimiser and not setting.objective:
        raise Unsupported("a rate with an empty objective: nothing defines x*; leave objective out")
    if why := why_not_covered(setting):
        raise Unsupported(f"{SCRIPTED} {why}")
