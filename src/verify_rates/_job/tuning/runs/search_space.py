"""The grid of all settings beside the step size, and a local search on it for the fewest seconds on one network.

A choice on the grid gives a value to each setting, such as H, the delay, the compression ratio and the batch.  Its time
is about ``steps * seconds per step``.  The second factor is cheap to compute.  The steps are costly, and the caller
supplies them, from runs or from theory.

``descend`` moves to a faster neighbour while there is one.  It skips a choice if the known steps of others imply that
it cannot win.  ``search`` first descends with only the batch tuned, then with only the method's own settings, and last
with all.

The choice that it returns is the one whose seconds a comparison reports for this network (``Link``).
"""

import itertools
import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import cached_property

from verify_rates._job.pricing.axes import Link
from verify_rates._job.pricing.costs import Costs
from verify_rates._job.pricing.settings import BATCHES, Choice, Setting, Settings, batches_of
from verify_rates.errors import UsageError

BETTER = 0.97  # a choice is better if it needs less than this fraction of the seconds
LONGER_ROUNDS = (4, 16)  # values of H that are tried before local steps are given up
FEW_BATCHES = (2, 4)  # that are tried before the method's own settings are given up
TOLERANCE = 1.25  # a lower estimate of the steps is wrong if it exceeds the true number by this factor

Steps = Callable[[Choice, float], float]  # of a choice; it may say inf where they exceed the second argument
Known = Mapping[Choice, float]  # the steps that are found so far


class StepCounts:
    """The costs of a search in which all choices have one price, so that each step may count as a second."""

    refusal = None

    def seconds_per_step(self, link: Link, choice: Choice) -> float:
        return 1.0

    def seconds(self, link: Link, choice: Choice, steps: float) -> float:
        return steps

    max_steps_within = seconds


@dataclass(frozen=True)
class SearchSpace:
    """All choices of the settings, with their costs on one network.

    ``reach`` is how many grid points a search looks along one setting.  Steps that vary with the seeds need more than
    1.
    """

    settings: tuple[Setting, ...]
    costs: Costs | StepCounts
    link: Link
    reach: int = 1

    def __contains__(self, choice: Choice) -> bool:
        return len(choice) == len(self.settings) and all(
            choice.get(setting.name) in setting.values for setting in self.settings
        )

    @property
    def values(self) -> dict[str, list[float]]:
        return {setting.name: list(setting.values) for setting in self.settings}

    def seconds_per_step(self, choice: Choice) -> float:
        return self.costs.seconds_per_step(self.link, choice)

    def seconds(self, choice: Choice, steps: float) -> float:
        return self.costs.seconds(self.link, choice, steps)

    def restrict(self, values: Settings) -> SearchSpace:
        """Return the part of the grid in which some settings have these values."""
        settings = [
            setting._replace(values=(values[setting.name],)) if setting.name in values else setting
            for setting in self.settings
        ]
        return replace(self, settings=tuple(settings))

    @cached_property
    def mildest(self) -> Choice:
        """The choice nearest to plain SGD that the method accepts.

        That is H = 1, no delay and no compression, unless the method needs more.  If no choice can be timed, the
        reason is raised.
        """
        lengths = [1 if setting.name == BATCHES else len(setting.values) for setting in self.settings]
        for indices in sorted(itertools.product(*map(range, lengths)), key=sum):
            choice = self._choice_at(indices)
            if self.seconds_per_step(choice) < math.inf:
                return choice
        raise self.costs.refusal or UsageError("a step takes no finite time on this network.")

    @property
    def subspaces(self) -> list[SearchSpace]:
        """Two parts of the grid: one that tunes only the batch, and one that tunes only the method's own settings.

        Both are ways to hide the network.  Each part may have a best choice from which no neighbour leads to that of
        the other.
        """
        # A setting with `when_off` is an idea of the method that can be turned off, as local steps are by H = 1.
        turned_off = {
            setting.name: self.mildest[setting.name]
            for setting in self.settings
            if setting.is_tuned and setting.when_off
        }
        tunes_batch = len(self.values.get(BATCHES, ())) > 1
        if not (turned_off and tunes_batch):
            return []
        return [self.restrict(turned_off), self.restrict({BATCHES: self.mildest[BATCHES]})]

    def pick_fastest(self, steps: Known) -> Choice | None:
        """Return the fastest among the choices whose steps are known; None if none converges."""
        converging = [choice for choice in steps if steps[choice] < math.inf and choice in self]
        return min(converging, key=lambda choice: self.seconds(choice, steps[choice]), default=None)

    def search(self, steps_of: Steps, known: Known, local_steps: str | None = None) -> Choice:
        """Descend in each subspace, and then on the whole grid.  ``steps_of`` adds its results to ``known``.

        If the setting called ``local_steps`` ends at 1, longer rounds are tried too.  A second local step may gain
        nothing where more do, since from then on the steepest worker limits the step size.
        """
        leaders = [subspace.descend(steps_of, known) for subspace in self.subspaces]
        best = self.descend(steps_of, known)
        if leaders and best in self.subspaces[0] and leaders[1] not in self.subspaces[0]:
            # Accumulation alone leads.  The method's own settings have had one batch so far, and may win with a few.
            best = self.descend(steps_of, known, [best, *(leaders[1] | {BATCHES: count} for count in FEW_BATCHES)])
        if local_steps and best.get(local_steps) == 1 and known.get(best, math.inf) < math.inf:
            return self.descend(steps_of, known, [best, *(best | {local_steps: H} for H in LONGER_ROUNDS)])
        return best

    def descend(self, steps_of: Steps, known: Known, starts: Iterable[Choice] = ()) -> Choice:
        """Return a locally fastest choice.  The search begins at the starts and at the best known choice."""
        first_choices = [start for start in (*starts, self.pick_fastest(known)) if start is not None and start in self]
        first_choices = first_choices or [self.mildest]
        best, best_seconds = first_choices[0], math.inf
        tried = set()

        def move_if_faster(choice: Choice) -> bool:
            nonlocal best, best_seconds
            if choice in tried or math.isinf(self.seconds_per_step(choice)):
                return False
            tried.add(choice)
            steps_to_beat = self.costs.max_steps_within(self.link, choice, BETTER * best_seconds)
            if choice not in known and self._implied_min_steps(choice, known, best) >= steps_to_beat:
                return False
            seconds = self.seconds(choice, steps_of(choice, steps_to_beat))
            if seconds >= BETTER * best_seconds:
                return False
            best, best_seconds = choice, seconds
            return True

        def move_to_first_faster(candidates: Iterable[Choice]) -> bool:
            return any(move_if_faster(candidate) for candidate in candidates)

        for choice in first_choices:
            move_if_faster(choice)
        if math.isinf(best_seconds) and not move_to_first_faster([self.mildest, *self._jumps(self.mildest)]):
            return best  # nothing converges

        while move_to_first_faster([*sorted(self.neighbours(best), key=self._guess_seconds), *self._jumps(best)]):
            pass
        return best

    def neighbours(self, choice: Choice) -> list[Choice]:
        """Return the neighbours.  Diagonal ones count, since a shorter message and a longer delay may gain together."""
        here = self._indices_of(choice)
        ranges = [
            range(max(0, index - self.reach), min(len(setting.values), index + self.reach + 1))
            for setting, index in zip(self.settings, here, strict=True)
        ]
        candidates = itertools.product(*ranges)
        radius = max(self.reach, 1.5)  # 1.5 is above sqrt(2), so that two settings may move at once
        near = (self._reset_idle(self._choice_at(there)) for there in candidates if math.dist(here, there) <= radius)
        return [other for other in dict.fromkeys(near) if other != choice]

    def distance(self, first: Choice, second: Choice) -> float:
        return math.dist(self._indices_of(first), self._indices_of(second))

    def _jumps(self, choice: Choice) -> list[Choice]:
        """Return the choices that differ in one setting, by a value that is worth a try from anywhere.

        A batch of 256 is an example: noise may keep all its smaller neighbours from converging.
        """
        return [
            self._reset_idle(choice | {setting.name: value})
            for setting in self.settings
            for value in setting.jumps
            if value in setting.values
        ]

    def _reset_idle(self, choice: Choice) -> Choice:
        """Give each setting its mildest value where it is not tuned, as the outer learning rate without a delay."""
        idle = (setting for setting in self.settings if choice.get(setting.only_with) == 0)
        return choice | {setting.name: setting.values[0] for setting in idle}

    def _guess_seconds(self, choice: Choice) -> float:
        """Guess the seconds up to a factor, as if the steps fell like 1/sqrt(B).  This only orders the neighbours."""
        return self.seconds_per_step(choice) / math.sqrt(batches_of(choice))

    def _implied_min_steps(self, choice: Choice, known: Known, best: Choice) -> float:
        """Estimate the steps of a choice from below, by those of the known ones.

        For example, H = 8 is taken to need no fewer steps than H = 4.  Such rules can fail, so a known choice has no
        say if it overestimates the best one.
        """
        fewest = 1.0
        for other, steps in known.items():
            if not fewest < steps < math.inf:
                continue
            implied = steps * self._min_step_ratio(other, choice)
            if implied > fewest and steps * self._min_step_ratio(other, best) <= TOLERANCE * known.get(best, math.inf):
                fewest = implied
        return fewest

    def _min_step_ratio(self, known: Choice, other: Choice) -> float:
        """Return the least multiple of the known choice's steps that the other is taken to need; 0 if unknown."""
        return math.prod(setting.least_ratio(known[setting.name], other[setting.name]) for setting in self.settings)

    def _indices_of(self, choice: Choice) -> tuple[int, ...]:
        return tuple(setting.values.index(choice[setting.name]) for setting in self.settings)

    def _choice_at(self, indices: tuple[int, ...]) -> Choice:
        return Choice(
            {setting.name: setting.values[index] for setting, index in zip(self.settings, indices, strict=True)}
        )
