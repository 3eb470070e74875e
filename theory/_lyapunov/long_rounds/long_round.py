"""The states that a long round can reach, and the units in which a solver sees their vectors.

The proof does not follow the *run* of equal local steps.  It lets the run end anywhere: each *place* (a vector of the
state) that a local step changes gets a new unknown vector (``ChainedRound.freed``).  In local SGD, each worker's model
is then arbitrary just before the last step averages.  ``_after_a_round`` finds the linear relations that still hold
between the rounds, such as that all models are equal.

A solver in doubles needs unknowns of about the size 1.  At the distance 1 from x*, a gradient has about the size L, and
a place has the size that it gets on quadratics (``units``).  The noise gets the unit at which that of a whole round
moves the model by about 1 (``world``).  Units are powers of two, so they cost no digits: L = 100 gives 128.  They
change no inequality.  ``ScaledRound`` applies them when it makes an unknown gradient or noise.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property

from verify_rates.theory._lyapunov.long_rounds.long_phases import PhasedRound
from verify_rates.theory._lyapunov.long_rounds.long_quadratics import place_sizes
from verify_rates.theory._lyapunov.rounds.scripted_round import Spans
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interpreters.draw_dependence import MEAN
from verify_rates.theory._symbolic.scripts.random_round import RandomRound
from verify_rates.theory._symbolic.scripts.script import Call, Word, means
from verify_rates.theory._symbolic.vectors.algebra import ONE, Coefficients, Vec, echelon, transposed


def power_of_two(size: float | Fraction) -> Fraction:
    """The nearest one, as a unit that costs no digits."""
    return Fraction(2) ** round(math.log2(size or 1))


class ScaledRound(RandomRound):
    """A world whose unknown gradients and noises have units.  A solver in doubles needs them."""

    def __init__(self, setting: Setting, noise_unit: Fraction, heterogeneity_unit: Fraction) -> None:
        super().__init__(setting)
        self.noise_unit = noise_unit
        self.heterogeneity_unit = heterogeneity_unit
        self.set_heterogeneity(self.points[0].g)

    def set_heterogeneity(self, unknown: Vec) -> None:
        """Make an unknown the gradient at x*."""
        g = self.heterogeneity_unit * unknown
        self.points[0] = self.points[0]._replace(g=g, excess=g)

    def _new_gradient(self, at: Vec, function: int) -> Vec:
        g = super()._new_gradient(at, function)
        new = {max(self.past.origins[MEAN])}
        change = Vec({k: g.mean[k] for k in new & {*g.mean}}, {k: g.dev[k] for k in new & {*g.dev}}, shared=False)
        return g + (power_of_two(self.setting.L) - 1) * change

    def _draw(self, at: Vec, shared: bool) -> Vec:
        return self.unit_of_draw * super()._draw(at, shared)

    def answer(self, call: Call, v: Vec) -> Vec:
        self.unit_of_draw = self.noise_unit if call.word is Word.GRAD else ONE
        return super().answer(call, v)


@dataclass(frozen=True)
class ChainedRound(PhasedRound):
    """A long round whose run may end anywhere."""

    def freed(self, world: RandomRound, places: Sequence[Vec], *seen: Vec) -> list[Vec]:
        """A state after any number of local steps, which depends on the draws that these vectors have seen."""
        return [v + self.units[k] * world.unknown(*seen) if k in self.moving else v for k, v in enumerate(places)]

    def _after_a_round(self, spans: Spans) -> Spans:
        """The directions have the units of their places."""
        world = self.world()
        places = self._moved(world, spans, world.unknown(deviation=False))
        for step in self.phases.head:
            places = world.run(step, places)
        places = self.freed(world, places)
        for step in self.phases.tail:
            places = world.run(step, places)
        moves = self._less_start(places, means(places[self.model]))
        of_means = echelon([*spans[0], *transposed([v.mean for v in moves])])
        of_deviations = echelon([*spans[1], *transposed([v.dev for v in moves])])
        return self._in_units(of_means), self._in_units(of_deviations)

    def _in_units(self, span: dict[int, Coefficients]) -> list[Coefficients]:
        return [{k: self.units[pivot] * c for k, c in direction.items()} for pivot, direction in span.items()]

    # --- units -------------------------------------------------------------------------------------------------------

    def _pull(self, register: int) -> Fraction:
        """How strongly a register moves the model in a local step."""
        return abs(self.phases.local.vectors[self.model].mean.get(register, Fraction(0)))

    @property
    def _step_size(self) -> Fraction:
        return self._pull(len(self.names) + 1) or 1 / self.setting.L

    @cached_property
    def units(self) -> list[Fraction]:
        """The size of each place, at the distance 1 from x*.

        A place that acts like a gradient, such as a control variate, gets a unit between its size and that of L.
        """
        units = []
        for k, size in enumerate(place_sizes(self)):
            if k in self.still and self._pull(k + 1):
                as_gradient = float(self.setting.L * self._step_size / self._pull(k + 1))
                size = math.sqrt((size or as_gradient) * as_gradient)
            units.append(ONE if self.start[k] else power_of_two(size))
        return units

    @cached_property
    def heterogeneity_unit(self) -> Fraction:
        """Of the gradient at x*."""
        return power_of_two(self.setting.L)

    def world(self, setting: Setting | None = None) -> ScaledRound:
        """A new world.  The noise of a round, at its unit, moves the model by about 1."""
        remembered_steps = max(1, min(self.period, 1 / float(self._step_size * self.setting.mu)))
        noise_unit = power_of_two(1 / (self._step_size * math.sqrt(remembered_steps)))
        return ScaledRound(setting or self.setting, noise_unit, self.heterogeneity_unit)
