"""The *virtual model* in the states that runs of a round reach, and what these states hold of the gradients.

The virtual model is the combination of the fields that only gradients move.  Error feedback sends m = C(e + gamma g),
and sets x+ = x - mean m and e+ = e + gamma g - m.  The messages cancel in z = x - mean e, so z+ = z - gamma mean g.
A Lyapunov function that measures z in the place of x can follow the proof of plain SGD.

Each property of ``ReachedRound`` runs the round with simple answers for its calls, and solves a linear system.  A
*place* is one vector of the state, and a *slope* is a gradient that is the same everywhere.

    virtual    with all gradients 0: the weights of the places in a position that does not move
    speed      on a slope of length 1: how far a round moves, once momenta have settled; it is gamma for SGD
    steady     on a slope so steep that a sign or a clipped vector is negligible: the multiple of it in each place
    offsets    when each worker's gradient gains a constant: the multiple of it in each place (``offsets.py``)

They only guide the search.  The independent checker knows nothing of them.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property

from verify_rates.solvers._operators.declaration import BuiltIn
from verify_rates.theory._lyapunov.rounds.offsets import held_offsets
from verify_rates.theory._lyapunov.rounds.round_scripts import WrittenRound
from verify_rates.theory._symbolic.interpreters.operator_calls import near
from verify_rates.theory._symbolic.scripts.random_round import NOTHING, RandomRound
from verify_rates.theory._symbolic.scripts.script import (
    COMPRESSIONS,
    GRADIENTS,
    SAMPLES,
    STATING,
    Call,
    Oracle,
    Word,
    means,
)
from verify_rates.theory._symbolic.vectors.algebra import (
    ONE,
    ZERO,
    Coefficients,
    Vec,
    combination,
)


@dataclass(frozen=True)
class ReachedRound(WrittenRound):
    """A round, and what its reachable states say about it."""

    def _without_gradients(self, world: RandomRound) -> Oracle:
        def without_gradients(call: Call, v: Vec) -> Vec:
            if call.word in (*GRADIENTS, *SAMPLES, *STATING):
                return NOTHING
            if call.operator:
                return near(call.operator, v)
            link = self.setting.compressing(shared=call.word is Word.COMPRESS_SHARED)
            is_unbiased = call.word in COMPRESSIONS and link.omega is not None
            return v if is_unbiased or call.word is Word.PROX else world.answer(call, v)

        return without_gradients

    @cached_property
    def virtual(self) -> Coefficients:
        """Weights of the places' means whose sum moves by gradients alone.

        It is the mean model if there is no such sum.
        """
        world = self.world()
        before = self._moved(world, self.spans, world.unknown(deviation=False))
        total = (-1, -1)  # the key of the equation that makes the sum a position
        rows = [{total: Fraction(starts)} for starts in self.start]
        for outcome, after in enumerate(self.ends(world.origin, before, self._without_gradients(world))):
            for row, old, new in zip(rows, before, after, strict=True):
                row.update({(outcome, k): c for k, c in (new - old).mean.items()})
        return combination({total: ONE}, rows) or {self.model: ONE}

    def _gives_slope(self, call: Call) -> bool:
        return call.word in GRADIENTS

    def _has_slope(self, function: int) -> bool:
        """Whether a proximal step on this function counts for the speed."""
        return True

    @cached_property
    def speed(self) -> Fraction | None:
        """The move of a round against a constant gradient of length 1, once all fields have settled.

        For SGD it is the step size.  It only guides the search.
        """
        directions = self.spans[0]
        slope = Vec({len(directions): ONE}, shared=False)

        def answer(call: Call, v: Vec) -> Vec:
            if call.word is Word.PROX:
                return v - call.step_size * slope if self._has_slope(call.function) else v
            return slope if self._gives_slope(call) else NOTHING if call.word in SAMPLES else v

        before = [
            Vec({j: direction[k] for j, direction in enumerate(directions) if k in direction}, shared=False)
            for k in range(len(self.names))
        ]
        moves = [-1 * old for old in before]
        for (probability, _), end in zip(self.outcomes, self.ends(NOTHING, before, answer), strict=True):
            moves = [move + probability * means(new) for move, new in zip(moves, end, strict=True)]
        *rows, pull = ({k: v.mean[j] for k, v in enumerate(moves) if j in v.mean} for j in range(len(directions) + 1))
        along_start = {k: ONE for k, starts in enumerate(self.start) if starts}
        shares = combination({k: -c for k, c in pull.items()}, [*rows, along_start])
        return None if shares is None else shares.get(len(rows), ZERO)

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


def _on_a_slope(slope: Vec) -> Oracle:
    """The calls where the gradient is huge and constant, so that bounded results count as 0."""

    def answer(call: Call, v: Vec) -> Vec:
        if call.word in SAMPLES:
            return NOTHING
        return slope if call.word in GRADIENTS else near(call.operator, v) if call.operator else v

    return answer
