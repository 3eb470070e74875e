"""One round of a method, and the *features*: the vectors and values that a Lyapunov function V may use.

    V = sum_ij w_ij <feature_i, feature_j> + sum_k c_k value_k

Each feature is a mean over the workers, or a deviation from that mean.  Features come from the state, and from the
gradients at x*, at the model and at the *virtual model*, which only gradients move (``states.py``).  That point gives
the speed-up with the number of workers.  For gradient descent on one worker, the features are x - x* and grad f(x),
and the value is f(x) - f*.  ``proof/rate_program.py`` chooses the weights.

``ScriptedRound.beginning`` is the first state, and ``any_state`` is one with an unknown vector for each direction in
which runs can move it.  ``_candidate_features`` collects the vectors of the state (``_fields``), the gradients and
values at ``_points``, and results of nonlinear operators (``_probes``).  ``features`` keeps the independent ones.
``round_scripts.py`` explains places, scripts, writers and worlds.
"""

import itertools
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property

from verify_rates.solvers._operators.builtin_operators import Ones
from verify_rates.solvers._operators.declaration import use_of
from verify_rates.theory._lyapunov.rounds.round_scripts import (
    MAX_OUTCOMES,
    MAX_STEPS,
    SCRIPTED,
    LongRound,
    Outcome,
    only_reads,
)
from verify_rates.theory._lyapunov.rounds.stale_models import StaleRound
from verify_rates.theory._symbolic.scripts.classes import terms_of
from verify_rates.theory._symbolic.scripts.places import Spans
from verify_rates.theory._symbolic.scripts.random_round import NOTHING, Products, RandomRound, coordinates, square
from verify_rates.theory._symbolic.scripts.script import (
    GRADIENTS,
    OWN,
    SAMPLES,
    Call,
    Script,
    Word,
    Writer,
    deviations,
    means,
    substituted,
)
from verify_rates.theory._symbolic.vectors.algebra import (
    ONE,
    Form,
    Vec,
    echelon,
    transposed,
    unshared,
)

__all__ = ["MAX_OUTCOMES", "MAX_STEPS", "SCRIPTED", "LongRound", "Outcome", "ScriptedRound", "Spans"]


@dataclass(frozen=True)
class ScriptedRound(StaleRound):
    """A round as the search for V asks it."""

    def beginning(self, world: RandomRound) -> tuple[list[Vec], Products]:
        """The first state, and D without the gap of a nonconvex function.  Copies start ``||x_0||`` from the model."""
        distance = world.unknown(deviation=False) if self.setting.minimiser else NOTHING
        x = world.origin + distance
        if not self.copies:
            return self.begun(x), square(distance)
        behind = world.unknown(deviation=False)
        weight = ONE if self.setting.minimiser else self.setting.L / 2
        return self.begun(x, x - behind), square(distance) + weight * square(behind)

    def flats(self, world: RandomRound, at_start: bool = False) -> list[Vec]:
        """Directions of the unknowns that must cancel in every inequality, beside the slopes of a sum.

        The later gradients count from the first one, so its deviation stands for the workers' offsets.
        """
        return [deviations(world.points[0].g)] if self._counts_from_offsets else []

    @property
    def _counts_from_offsets(self) -> bool:
        """Whether the unknowns of a state leave out the multiples of a worker's own gradient that it holds."""
        return self._cancels_offsets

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

    def any_state(self, world: RandomRound) -> tuple[list[Vec], Vec]:
        """Any state that runs reach, and the unknown that leads from x* to its virtual model."""
        distance = world.unknown(deviation=False) if self.setting.minimiser else NOTHING
        places = self._moved(world, self._directions, NOTHING)
        if self.steady is not None:  # later gradients are written as changes from this first one
            slope = means(world.points[world.point(world.origin)].g)
            places = [v + self.steady[k] * slope for k, v in enumerate(places)]
        if self._counts_from_offsets:
            offset = deviations(world.points[world.point(world.origin)].g)
            places = [v + self.offsets.get(k, 0) * offset for k, v in enumerate(places)]
        shifts = self.first_state(world.origin + distance - self._centre(places))
        return [v + shift for v, shift in zip(places, shifts, strict=True)], distance

    # --- features ----------------------------------------------------------------------------------------------------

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
        looks_ahead = self.ahead and Word.HAS_GRADIENT not in self.words  # no sum gives the end of an implicit step
        for t in range(self.ahead + 1 if looks_ahead else 0):
            places = steps[t % self.period].run(NOTHING, places, at_rest)
        return points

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
        if self.hides_sums:
            emptied = [
                NOTHING if self.method.kinds[name].is_queue else v for name, v in zip(self.names, places, strict=True)
            ]
            moves = self._less_start(emptied, self._centre(emptied))
        if self._cancels_offsets:
            offset = deviations(writer.full_grad(centre))
            moves = [v - self.offsets.get(k, 0) * offset for k, v in enumerate(moves)]
        fields = [v for k, v in enumerate(moves) if k in single]
        return [*fields, centre - unshared(writer.optimum())] if self.setting.minimiser else fields

    def _points(self, writer: Writer) -> list[Vec]:
        """Where V reads the workers' gradients and values.  The first two points are shared."""
        places = [unshared(v) for v in writer.places]
        x = places[self.model]
        (centre,) = self._perron_mean(writer) or [self._centre(places)]
        return [] if self._may_be_infinite(OWN) else [centre, means(x), x, *self._coming(places)]

    def _perron_mean(self, writer: Writer) -> list[Vec]:
        """The weighted mean of the last gossiped models on a directed graph, if that is not the plain mean."""
        pull = self.setting.directed and self.setting.directed.pull
        if not (pull and pull[1]):
            return []
        lasts = (v for step in self.steps for call in step.calls if call.word is Word.PULL for v in call.more)
        models = [writer.places[k] for k in sorted(self.places_in(lasts)) if self.start[k]]
        return [means(writer._result(Call(Word.PERRON_MEAN, x))) for x in models[:1]]

    def _further_features(self, writer: Writer) -> tuple[list[Vec], list[Form]]:
        """More vectors and values."""
        return [], []

    def _candidate_features(self) -> Script:
        writer = self._writer()
        fields = self._fields(writer, [unshared(v) for v in writer.places])
        fields += [centre - means(writer.places[self.model]) for centre in self._perron_mean(writer)]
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
            vectors += [writer.gossip(deviations(v)) for v in self._to_mix(writer, [*fields, *at_minimiser]) if v.dev]
        return writer.script(vectors, values)

    def _to_mix(self, writer: Writer, vectors: list[Vec]) -> list[Vec]:
        """Those whose products with the one mixing matrix V may read."""
        return vectors

    @property
    def mixed_by_step(self) -> list[Vec]:
        """The arguments of gossip in the first step that read nothing but the state."""
        arguments = (call.argument for call in self.all_steps[0].calls if call.word is Word.GOSSIP)
        return [v for v in arguments if max([0, *v.mean, *v.dev]) <= len(self.names)]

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
        constants = (call for step in self.all_steps for call in step.calls if isinstance(call.operator, Ones))
        for call in itertools.islice(constants, 1):
            answer(call, call.argument)
        first_step = self.all_steps[0]
        steady = self.steady or {}
        for call in first_step.calls if steady else ():
            if call.operator and only_reads(call) and not call.more and not use_of(call.operator, 1).hidden:
                held = substituted(call.argument, [NOTHING, *places, *[NOTHING] * len(first_step.calls)])
                slope = sum((c * steady[k - 1] for k, c in held.mean.items()), 0 * ONE)
                fresh = sum(c for k, c in call.argument.mean.items() if self._is_gradient(first_step, k))
                if slope:
                    answer(call, (1 + fresh / slope) * held)
        return results

    def _is_gradient(self, step: Script, register: int) -> bool:
        return register > len(self.names) and step.calls[register - 1 - len(self.names)].word in GRADIENTS
