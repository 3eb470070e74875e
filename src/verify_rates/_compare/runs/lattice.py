"""All choices of the tuned settings on one network, and the search for the fastest.

A *choice* gives a value to each setting, such as H, the delay and the batch.  The choices form a grid, the ``Lattice``,
whose *mildest* one is the nearest to plain SGD.  The seconds of a step (the *pace*) on the network (the *link*) are
cheap to compute.  The number of steps is costly, and the caller supplies it.

``descend`` moves to a faster neighbour while there is one.  It also tries *leaps*, values that a setting names as worth
a try from anywhere.  It skips a choice if the known steps of others imply that it cannot win.  ``search`` first
descends on two *sides*, one that tunes the batch but not the method's own settings and one that does the reverse, and
then on all.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import cached_property

from verify_rates._compare.question.axes import Link
from verify_rates._compare.question.settings import BATCHES, Choice, Setting, Settings, batches_of
from verify_rates._compare.runs.costs import Costs
from verify_rates.errors import UsageError

GAIN = 0.97  # another choice is better if it needs less than this share of the seconds
WRONG = 1.25  # a least number of steps is wrong if it exceeds the true one by this factor

Steps = Callable[[Choice, float], float]  # of a choice; it may say inf where they exceed the second argument
Known = Mapping[Choice, float]  # the steps that are found so far


@dataclass(frozen=True)
class Lattice:
    """``reach`` is how far a search looks along one setting.  Steps that vary with the seeds need more than 1."""

    settings: tuple[Setting, ...]
    costs: Costs
    link: Link
    reach: int = 1

    def __contains__(self, choice: Choice) -> bool:
        return len(choice) == len(self.settings) and all(choice.get(one.name) in one.values for one in self.settings)

    @property
    def values(self) -> dict[str, list[float]]:
        return {setting.name: list(setting.values) for setting in self.settings}

    def pace(self, choice: Choice) -> float:
        return self.costs.pace(self.link, choice)

    def seconds(self, choice: Choice, steps: float) -> float:
        return self.costs.seconds(self.link, choice, steps)

    def fixing(self, values: Settings) -> Lattice:
        """The part in which some settings have these values."""
        settings = [one._replace(values=(values[one.name],)) if one.name in values else one for one in self.settings]
        return replace(self, settings=tuple(settings))

    @cached_property
    def mildest(self) -> Choice:
        """The first choice that the method takes.  If the time line refuses all, its reason is raised."""
        lengths = [1 if setting.name == BATCHES else len(setting.values) for setting in self.settings]
        for place in sorted(itertools.product(*map(range, lengths)), key=sum):
            if self.pace(choice := self._choice_at(place)) < math.inf:
                return choice
        raise self.costs.refusal or UsageError("a step takes no finite time on this network.")

    @property
    def sides(self) -> list[Lattice]:
        """The parts where only the batch hides the network, and where only the method's own idea does.

        Each may have a best choice from which no neighbour leads to that of the other.
        """
        own = {one.name: self.mildest[one.name] for one in self.settings if one.is_tuned and one.when_off}
        if not own or len(self.values.get(BATCHES, ())) < 2:
            return []
        return [self.fixing(own), self.fixing({BATCHES: self.mildest[BATCHES]})]

    def best_of(self, steps: Known) -> Choice | None:
        """The fastest among choices whose steps are known; None if none arrives."""
        arriving = [choice for choice in steps if steps[choice] < math.inf and choice in self]
        return min(arriving, key=lambda choice: self.seconds(choice, steps[choice]), default=None)

    def search(self, steps_of: Steps, known: Known) -> Choice:
        """A descent on each side, and then one over all choices.  ``steps_of`` adds to what is ``known``."""
        for side in self.sides:
            side.descend(steps_of, known)
        return self.descend(steps_of, known)

    def descend(self, steps_of: Steps, known: Known, starts: Iterable[Choice] = ()) -> Choice:
        """A local search, from the best of the starts and of the known choices; or else from the mildest one."""
        first = [one for one in (*starts, self.best_of(known)) if one is not None and one in self] or [self.mildest]
        best, least = first[0], math.inf
        tried = set()

        def improves(choice: Choice) -> bool:
            nonlocal best, least
            if choice in tried or math.isinf(self.pace(choice)):
                return False
            tried.add(choice)
            most = self.costs.most_steps(self.link, choice, GAIN * least)
            if choice not in known and self._fewest_steps(choice, known, best) >= most:
                return False
            seconds = self.seconds(choice, steps_of(choice, most))
            if seconds >= GAIN * least:
                return False
            best, least = choice, seconds
            return True

        for choice in first:
            improves(choice)
        has_moved = least < math.inf or any(map(improves, [self.mildest, *self._leaps(self.mildest)]))
        while has_moved:
            has_moved = any(map(improves, [*sorted(self.around(best), key=self._guess), *self._leaps(best)]))
        return best

    def around(self, choice: Choice) -> list[Choice]:
        """Its neighbours, also the diagonal ones: a shorter message and a longer delay may gain only together."""
        here = self._place_of(choice)
        ranges = [
            range(max(0, index - self.reach), min(len(setting.values), index + self.reach + 1))
            for setting, index in zip(self.settings, here, strict=True)
        ]
        places = itertools.product(*ranges)
        return [self._choice_at(there) for there in places if 0 < math.dist(here, there) <= max(self.reach, 1.5)]

    def distance(self, one: Choice, other: Choice) -> float:
        return math.dist(self._place_of(one), self._place_of(other))

    def _leaps(self, choice: Choice) -> list[Choice]:
        return [choice | {one.name: value} for one in self.settings for value in one.leaps if value in one.values]

    def _guess(self, choice: Choice) -> float:
        """Of its seconds, up to a factor.  It only orders the neighbours."""
        return self.pace(choice) / math.sqrt(batches_of(choice))

    def _fewest_steps(self, choice: Choice, known: Known, best: Choice) -> float:
        """What the steps of other choices say about this one.  One that is wrong about the best choice has no say."""
        fewest = 1.0
        for other, steps in known.items():
            implied = steps * self._least_ratio(other, choice) if fewest < steps < math.inf else 0
            if implied > fewest and steps * self._least_ratio(other, best) <= WRONG * known.get(best, math.inf):
                fewest = implied
        return fewest

    def _least_ratio(self, known: Choice, other: Choice) -> float:
        return math.prod(one.least_ratio(known[one.name], other[one.name]) for one in self.settings)

    def _place_of(self, choice: Choice) -> tuple[int, ...]:
        return tuple(setting.values.index(choice[setting.name]) for setting in self.settings)

    def _choice_at(self, place: tuple[int, ...]) -> Choice:
        return Choice({one.name: one.values[index] for one, index in zip(self.settings, place, strict=True)})
