"""The two inequalities that replace the descent  E V+ <= q V + C  of a round with a long *run* of equal local steps.

    link       E S_(k+1) <= E S_k + C_k                    for a local step of one worker, from any state
    closing    E V+ - q V <= E (S_last - S_first) + C'     for the steps around the run, which may end anywhere

Summed over the run, the links bound S_last - S_first, and the closing becomes the descent.  The *storage* S is like a
Lyapunov function of one worker inside the round.  For example, gradient steps of size 1/L on a convex function meet
the link with S = |x - x*|^2 and C_k = 0, if x* minimises that function.

S is quadratic in the worker's *places* (the vectors of its state) that move, in its gradient, and in vectors that the
run does not change: the state at the run's start, the gradient at x*, and the *pins* with their gradients.  The first
pin is the point of the run's first gradient.  Without noise, the same point of the next round is a second pin.  S is
linear in function values.  With noise it has a second, *settled* part, which reads only expectations given the start
of the round.  All draws of the run count as one draw, since no worker sees those of another before the run ends.

``Storage.forms`` lists the terms of S at a *cut*, which is a state between two local steps.  ``Storage.link`` and
``Storage.closing`` build the two inequalities.  ``long_program.py`` chooses their weights.
"""

import itertools
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple

from verify_rates.theory._lyapunov.long_rounds.long_phases import LEAD_STEPS
from verify_rates.theory._lyapunov.long_rounds.long_round import ChainedRound, power_of_two
from verify_rates.theory._lyapunov.proof.rate_inequality import RateInequality
from verify_rates.theory._symbolic.scripts.random_round import NOTHING, Condition, Products, RandomRound, product
from verify_rates.theory._symbolic.vectors.algebra import Vec

SETTLED_BLOCKS = (0, 1)  # of the means and of the deviations
BAND = 4  # a point of the head or the tail is compared with so many neighbours
Reader = Callable[[RandomRound, Sequence[Vec]], list[Products]]


class Cut(NamedTuple):
    """A state in the run, and the number of the point at which it asks."""

    places: list[Vec]
    point: int


def _earlier_draws(world: RandomRound) -> Vec:
    """One draw of the workers that stands for many.  Only its past is used."""
    with world.past.drawing(NOTHING, shared=False):
        return world.unknown()


@dataclass(frozen=True)
class Storage:
    """The form of S.  Its vectors are the places now, the gradient now, the places at the start of the run, the
    gradient at x*, and each pin with its gradient.  Positions are counted from x*.
    """

    round: ChainedRound

    @property
    def pins_next(self) -> bool:
        """Whether the start of the next round is pinned too.  It depends on the noise that is still to come."""
        return not self.round.noisy

    @property
    def start_is_random(self) -> bool:
        """Whether the head may have drawn."""
        return self.round.noisy and bool(self.round.phases.head)

    @cached_property
    def units(self) -> dict[int, Fraction]:
        """The vectors in use, by their numbers.  Those that change in the run come first."""
        scripted, setting = self.round, self.round.setting
        size, gradient = len(scripted.names), power_of_two(setting.L)
        units = {k: scripted.units[k] for k in scripted.moving} | {size: gradient}
        units |= {size + 1 + k: scripted.units[k] for k in scripted.moving + scripted.still}
        if RandomRound(setting).points[0].g.dev:
            units[2 * size + 1] = scripted.heterogeneity_unit
        units[2 * size + 3] = gradient  # the first pin is a combination of the places
        if self.pins_next:
            units |= {2 * size + 4: Fraction(1), 2 * size + 5: gradient}
        return units

    @cached_property
    def pairs(self) -> list[tuple[int, int]]:
        """The products in S."""
        return list(itertools.combinations_with_replacement(self.units, 2))

    @cached_property
    def settled_pairs(self) -> list[tuple[int, int]]:
        """The products in its second part.  Those with a settled vector would add nothing."""
        if not self.round.noisy:
            return []
        changing = list(self.units)[: len(self.round.moving) + 1]
        return list(itertools.combinations_with_replacement(changing, 2))

    @property
    def values(self) -> int:
        """The number of function values: now, and at the pins."""
        return 2 + self.pins_next

    @property
    def size(self) -> int:
        """The number of weights: of the products, the values and the settled products."""
        return len(self.pairs) + self.values + len(self.settled_pairs)

    @cached_property
    def weight_units(self) -> list[Fraction]:
        """The size of each weight."""
        of_pairs, of_settled = (
            [1 / (self.units[i] * self.units[j]) for i, j in pairs] for pairs in (self.pairs, self.settled_pairs)
        )
        return [*of_pairs, *[1 / power_of_two(self.round.setting.L)] * self.values, *of_settled]

    @property
    def rows(self) -> list[tuple[int, int | None]]:
        """For each form of S, the number of its weight and the Gram block in which it counts."""
        first = len(self.pairs) + self.values
        everywhere = [(k, None) for k in range(first)]
        return [*everywhere, *((k, block) for k in range(first, self.size) for block in SETTLED_BLOCKS)]

    def forms(self, world: RandomRound, cut: Cut, start: Sequence[Vec], pins: Sequence[int]) -> list[Products]:
        """The forms of S at a cut."""
        rest = self.round.first_state(world.origin)
        vectors = [v - at for v, at in zip(cut.places, rest, strict=True)] + [world.points[cut.point].g]
        vectors += [v - at for v, at in zip(start, rest, strict=True)] + [world.points[0].g]
        for pin in pins:
            vectors += [world.points[pin].x - world.origin, world.points[pin].g]
        forms = [product(vectors[i], vectors[j]) for i, j in self.pairs]
        forms += [world.value(point) for point in (cut.point, *pins)]
        return forms + [product(vectors[i], vectors[j]) for i, j in self.settled_pairs for _ in SETTLED_BLOCKS]

    def _cut(self, world: RandomRound, places: list[Vec]) -> Cut:
        return Cut(places, world.point(self.round.asked(world.origin, places)))

    def link(self) -> RateInequality:
        """Its forms are S before a local step of one worker, and S after it."""
        scripted = self.round
        world = scripted.world(replace(scripted.setting, n=1, zeta2_sup=None, dissimilarity=None))
        if 2 * len(scripted.names) + 1 in self.units:  # one of many workers has a gradient at x*
            world.set_heterogeneity(world.unknown())
        earlier = _earlier_draws(world) if scripted.noisy else NOTHING
        seen = earlier if self.start_is_random else NOTHING
        rest = zip(scripted.first_state(world.origin), scripted.units, strict=True)
        start = [at + unit * world.unknown(seen) for at, unit in rest]
        pins = [self._cut(world, start).point]
        if self.pins_next:
            pins.append(world.point(world.points[pins[0]].x + world.unknown()))
        before = self._cut(world, scripted.freed(world, start, earlier))
        after = self._cut(world, world.run(scripted.phases.local, before.places))

        def is_used(condition: Condition) -> bool:
            _, i, j = condition.name
            return j == 0 or before.point in (i, j)

        conditions = [*world.conditions, *filter(is_used, world.interpolation(len(world.points)))]
        forms = [form for cut in (before, after) for form in self.forms(world, cut, start, pins)]
        return RateInequality(world, forms, conditions, blocks=[block for _, block in self.rows] * 2)

    def closing(self, parts: Reader) -> RateInequality:
        """Its forms are S at the first and the last cut, and the parts of V before and after the round."""
        scripted, world = self.round, self.round.world()
        head, local, _, tail = scripted.phases
        places, _ = scripted.any_state(world)
        before = parts(world, places)
        for step in head:
            places = world.run(step, places)
        start = places
        pins = [self._cut(world, start).point]
        for _ in range(LEAD_STEPS):
            places = world.run(local, places)
        first = self._cut(world, places)
        seen = [*places, world.points[first.point].g]
        if scripted.noisy:
            seen.append(_earlier_draws(world))
        last = self._cut(world, scripted.freed(world, places, *seen))
        places = last.places
        for step in tail:
            places = world.run(step, places)
        after = parts(world, places)
        if self.pins_next:
            pins.append(self._cut(world, places).point)
        world.anchors.update(pins)
        conditions = [*world.conditions, *world.gradient_bounds(), *world.interpolation(BAND), *world.matrix_conditions]
        forms = [form for cut in (first, last) for form in self.forms(world, cut, start, pins)]
        blocks = [block for _, block in self.rows] * 2 + [None] * (len(before) + len(after))
        return RateInequality(world, [*forms, *before, *after], conditions, blocks=blocks)
