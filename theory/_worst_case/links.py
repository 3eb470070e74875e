"""The steps of a method as the links of a chain of potentials, in arrays.

A *chain* bounds a measure over N steps by potentials V_k.  The *link* of step k is ``gain_k + V_(k+1) <= V_k``, where
the gain is what the step adds to the measure, V_0 is a multiple of the initial condition, and V_N is 0.  A potential is
a quadratic form in *features* (fields of the state, and gradients at them) plus weighted function gaps.

``Chain`` chooses the features and their units.  For each distinct step it runs the step function once on unknown
vectors, from an arbitrary state or, for the first step, from the start of a run.  The resulting ``Link`` holds the
conditions on the Gram matrices and values z, and the gain and both potentials as linear functions of z.
``chain_search.py`` finds the weights, and ``Chain.lyapunov`` turns them into a function of the state.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np
import scipy.sparse as sp

from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._step_inspection import reads_time
from verify_rates.solvers.measures import get_measure
from verify_rates.theory._sdp.cones import off_diagonal, smat, triangle_size
from verify_rates.theory._sdp.conic import Conic, in_basis
from verify_rates.theory._symbolic.assembly import assemble
from verify_rates.theory._symbolic.interpreters.steps import Take, at_exact, field_units
from verify_rates.theory._symbolic.interpreters.world import PepWorld, delay_of
from verify_rates.theory._symbolic.interpreters.worlds import world_of
from verify_rates.theory._symbolic.reachable.features import Features, Lyapunov, collect
from verify_rates.theory._symbolic.reachable.fixed_point import at_rest
from verify_rates.theory._symbolic.vectors.algebra import ONE, Form
from verify_rates.theory._symbolic.vectors.records import Measure, State
from verify_rates.theory._worst_case.question import WorstCaseQuestion


@dataclass(frozen=True)
class Link:
    """One step in arrays.  With the weights P, the potential before the step is ``P @ before @ z`` on an instance z."""

    conic: Conic
    before: np.ndarray | None  # (P, z); None for the first step
    after: np.ndarray | None  # (P, z); None for the last step
    initial: np.ndarray | None  # (z,) for the first step
    gain: np.ndarray  # (z,) what the step adds to the measure

    @property
    def start(self) -> np.ndarray:
        """The rows that the link starts from: the initial condition, or the terms of the potential before."""
        if self.before is not None:
            return self.before
        assert self.initial is not None
        return self.initial[None]

    def turned(self, turns: Sequence[np.ndarray], scalars: np.ndarray) -> Link:
        """The link in other bases and units.  The old Gram matrices are ``turn G turn'``."""
        conic = self.conic

        def rewritten(rows: np.ndarray) -> np.ndarray:
            on_grams = [in_basis(rows[:, columns], turn) for columns, turn in zip(conic.triangles, turns, strict=True)]
            return np.hstack([*on_grams, rows[:, conic.gram_size :] * scalars])

        A = rewritten(conic.A.toarray())
        sizes = np.abs(A).max(axis=1)
        return Link(
            conic=replace(
                conic,
                A=sp.csr_array(A / sizes[:, None]),
                E=sp.csr_array(rewritten(conic.E.toarray())),
                P=sp.csr_array(rewritten(conic.P.toarray())),
                scales=conic.scales * sizes,
            ),
            before=None if self.before is None else rewritten(self.before),
            after=None if self.after is None else rewritten(self.after),
            initial=None if self.initial is None else rewritten(self.initial[None])[0],
            gain=rewritten(self.gain[None])[0],
        )


def distinct_steps(question: WorstCaseQuestion) -> tuple[list[int], list[int]]:
    """The steps whose links differ from all earlier ones, and for every step the place of its link among them."""
    places: dict[Hashable, int] = {}
    distinct: list[int] = []
    place_of_step = []
    for t in range(question.steps):
        hyper = at_exact(question.hyper, t)
        clock = t if reads_time(question.method, hyper, t) else None
        key = (hyper, clock, t == 0, t == question.steps - 1)
        if key not in places:
            places[key] = len(distinct)
            distinct.append(t)
        place_of_step.append(places[key])
    return distinct, place_of_step


class Chain:
    """All steps of a method as links, in one normalisation.

    Attributes
    ----------
    units : the sizes of the fields.
    sizes : those of the features, of the means and of the deviations.
    weights : how many numbers describe one potential.
    unit, start_unit : the sizes of the measure and of the initial condition.
    """

    def __init__(self, question: WorstCaseQuestion) -> None:
        self.question = question
        self.method = question.method
        self.hyper = question.hyper
        self.setting = question.setting
        self.measure = get_measure(question.measure)
        self.initial = initial_measure(question)
        until_all_fields_move = 1 + delay_of(self.hyper) + int(self.method.rounds(at_exact(self.hyper, 0)))
        self.units = field_units(self.method, self.hyper, self.setting, min(question.steps, until_all_fields_move))
        self.features = self._features()

        world, state = self._begin(anywhere=True)
        collected = collect(self.features, state, world)
        self.mean_names, self.deviation_names = collected.names
        self.sizes = [np.array([world.size(v) for v in side]) for side in collected.vectors]
        self.weights = sum(triangle_size(len(side)) for side in self.sizes) + len(collected.gaps)

        self.unit = self._size_of(self.measure, anywhere=True)
        self.start_unit = self._size_of(self.initial, anywhere=False)
        if not self.unit or not self.start_unit:
            raise UsageError(
                "the measure and the initial condition must say something of a state; one of them is constant."
            )

    def _begin(self, anywhere: bool) -> tuple[PepWorld, State]:
        """A new world, with an arbitrary state or with the start of a run."""
        world = world_of(self.setting)
        if anywhere:
            return world, world.free_start(self.method, self.hyper, self.units)
        return world, world.start(self.method, self.hyper)

    def _size_of(self, measure: Measure, anywhere: bool) -> float:
        world, state = self._begin(anywhere)
        return world.form_size(self._form(measure, state, world, 0))

    def _form(self, measure: Measure, state: State, world: PepWorld, t: int) -> Form:
        form = measure(state, world, at_exact(self.hyper, t))
        if not isinstance(form, Form) or form.const:
            raise UsageError(
                "a measure or initial condition here must be made of gap and sqnorm alone, without constants."
            )
        return form

    def _features(self) -> Features:
        setting = self.setting
        resting = at_rest(self.method, at_exact(self.hyper, 0), setting, 1, list(self.method.kinds))
        rest = resting.rest if resting and resting.rests else {}
        return Features(
            fields=self.method.kinds,
            iterates=dict.fromkeys(self.method.start, ONE),
            evaluated=self._evaluated(),
            limits={name: of_gradient for name, (_, of_gradient) in rest.items() if of_gradient},
            star=setting.n != 1 and setting.zeta2_star is None and bool(setting.width),
            deviations=setting.n != 1,
            values=setting.functions.values,
        )

    def _evaluated(self) -> tuple[str, ...]:
        """The iterates at which the step or the measure takes gradients.  Other iterates would add unused unknowns."""
        if not self.setting.width or self.setting.functions.indicator:  # a normal vector would put it into the set
            return ()
        world, state = self._begin(anywhere=True)
        self.method.step(state, world, at_exact(self.hyper, 0), 0)
        self._form(self.measure, state, world, 0)
        return tuple(name for name in self.method.start if getattr(state, name).key in world.own.known)

    @cached_property
    def links(self) -> list[Link]:
        """One for every step.  Equal steps share theirs."""
        distinct, place_of_step = distinct_steps(self.question)
        links = [self._link(t) for t in distinct]
        return [links[place] for place in place_of_step]

    def _link(self, t: int) -> Link:
        steps = self.question.steps
        is_last = t == steps - 1
        world, state = self._begin(anywhere=t > 0)
        before = collect(self.features, state, world) if t else None
        initial = None if t else self._form(self.initial, state, world, 0)
        in_their_sets = list(world.valued)  # the link before has shown that
        gain = self._form(self.measure, state, world, t) / steps if self.question.take == Take.MEAN else Form()

        state = self.method.step(state, world, at_exact(self.hyper, t), t)
        if world.tosses:
            raise Unsupported("potentials of 'chance': both branches of a coin are read for contractions only")
        after = None if is_last else collect(self.features, state, world)
        if is_last and self.question.take == Take.LAST:
            gain = self._form(self.measure, state, world, t)
        world.check_sets(world.valued, in_their_sets)

        everything = gain if initial is None else gain + initial
        for potential in filter(None, (before, after)):
            everything += potential.everything
        conic, builder = assemble(world, everything)
        gap_size = float(self.setting.L)
        return Link(
            conic=conic,
            before=None if before is None else before.rows(builder, self.sizes, gap_size),
            after=None if after is None else after.rows(builder, self.sizes, gap_size),
            initial=None if initial is None else builder.form(initial) / self.start_unit,
            gain=builder.form(gain) / self.unit,
        )

    def lyapunov(self, weights: np.ndarray) -> Lyapunov:
        """A potential as data, in own units."""
        *triangles, of_gaps = np.split(weights, np.cumsum([triangle_size(len(side)) for side in self.sizes]))
        P_mean, P_dev = (
            smat(entries / off_diagonal(len(sizes), 2.0), len(sizes)) / np.outer(sizes, sizes) * self.unit
            for entries, sizes in zip(triangles, self.sizes, strict=True)
        )
        valued = self.features.evaluated if self.features.values else ()
        gaps = dict(zip(valued, (of_gaps * self.unit / float(self.setting.L)).tolist(), strict=True))
        return Lyapunov(self.features, self.mean_names, self.deviation_names, P_mean, P_dev, gaps)


def initial_measure(question: WorstCaseQuestion) -> Measure:
    """The one measure that the start of a chain is bounded by."""
    if not (isinstance(question.initial, str) or callable(question.initial)):
        raise UsageError("a chain starts from one initial condition: a measure of the first state, or its name.")
    return get_measure(question.initial)
