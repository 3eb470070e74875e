"""Tune a method's declared values, such as its momentum, on the grid of H, delay, compression and batch.

``Tuner`` first searches the grid at the usual values, which the prediction and the bounds describe.  ``ValueTuner``
then tunes the values at its winner, and descends once more, since another momentum may favour another batch.  A
neighbour inherits the values, and gets a search of its own if it comes close.  It also does if it is the first with
its delay and compression, or the first with or without exact gradients.

If the grid is one choice, as in a sweep, a single joint search is all that runs, unless fresh seeds reject its result.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial

from verify_rates._job.pricing.settings import DELTA, Choice, batches_of
from verify_rates._job.tuning.question.open_question import DELAY
from verify_rates._job.tuning.question.scope import CONSTANT
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.joint_search import JointSearch
from verify_rates._job.tuning.runs.measured_runs import Found
from verify_rates._job.tuning.runs.search_space import BETTER, SearchSpace
from verify_rates._job.tuning.runs.step_size_search import LUCKY, Ending, Start, Tuned
from verify_rates._job.tuning.runs.tuner import NEAR_BEST, RETRY_FACTOR, Tuner

MAX_SEARCHES = 3  # of neighbours, on one network


class ValueTuner:
    """All the tuning of one entrant, whose only exit is ``best_on``.  Without open values, ``tuner`` does the work."""

    def __init__(self, entrant: Entrant, tuner: Tuner) -> None:
        self._entrant = entrant
        self._tuner = tuner
        # A given learning rate was chosen for the values that stand beside it.
        self._has_open_values = bool(entrant.open_values) and not entrant.given_rate
        # The keys are choices on the grid, without the values.
        self._searched: dict[Choice, Found] = {}
        self._search_steps: dict[Choice, float] = {}
        self._has_own_values: set[Choice] = set()
        self._stand_ins: dict[Choice, list[tuple[Choice, Start]]] = {}  # by the choice with its tuned values
        self._searches_left = 0

    def needs_grid(self, space: SearchSpace) -> bool:
        """Return whether the search begins with runs at the usual values."""
        has_choices = any(setting.is_tuned for setting in without_values(space).settings)
        return has_choices or not self._has_open_values or self._entrant.scope.schedule != CONSTANT

    def tune(self, space: SearchSpace, expected: Sequence[Choice] = ()) -> None:
        """Search for the fastest choice and values, and measure them.  ``expected`` has the predicted choices."""
        if self.needs_grid(space):
            self._tuner.tune(space, expected)
        if not self._has_open_values:
            return
        grid = without_values(space)
        choice, start = self._choose_start(space)
        leader = Choice({name: choice[name] for name in grid.values})
        if leader not in self._has_own_values or self._was_cut_early(leader, self._limit(leader)):
            self._search_values(leader, choice, start, self._limit(leader))
        self._measure(leader)
        if self._search_steps[leader] < math.inf:
            # The runs of a model are too costly for further searches.
            self._searches_left = 0 if self._entrant.question.goal.is_loss else MAX_SEARCHES
            self._measure(grid.descend(partial(self._steps_of, grid), self._search_steps, [leader]))

    def best_on(self, space: SearchSpace) -> tuple[Choice, Tuned]:
        """Return the fastest choice with the time that is reported, or else the one that came nearest to the target."""
        self.measure_leaders(space)
        reported = self._rank(space, self._tuner.measured.list_reported())
        choice, tuned = self._with_values(reported[0]) if reported else self.leader_on(space)
        return Found(choice, tuned.as_unfinished() if self._tuner.has_run_out else tuned)

    def measure_leaders(self, space: SearchSpace) -> None:
        """Give many seeds to the leader, and to each further run that is clearly faster than all their times.

        Their runs serve other networks too.  So a caller with several networks does this for all before it reads any.
        """
        self._measure_closely(space)
        if self._confirm_stand_ins(space):
            self._measure_closely(space)
        if self._was_overturned(space):  # the tuned values have fitted the luck of their seeds
            self._tuner.tune(space)
            self._measure_closely(space)

    def _measure_closely(self, space: SearchSpace) -> None:
        fastest = math.inf
        for choice, tuned in self._rank_confirmed(space):
            if LUCKY * space.seconds(choice, tuned.convergence.steps) >= fastest:
                return
            fastest = min(fastest, space.seconds(choice, self._tuner.measure_closely(choice, tuned).convergence.steps))

    def _confirm_stand_ins(self, space: SearchSpace) -> bool:
        """Give fresh seeds to the leader's safer values, if they should be clearly faster than the time it now has."""
        if not self._stand_ins:
            return False
        (leader, tuned), *_ = self._rank(space, self._tuner.measured.list_reported()) or self._rank_confirmed(space)
        stand_ins = self._stand_ins.pop(leader, [])
        faster = [(choice, start) for choice, start in stand_ins if LUCKY * start.steps < tuned.convergence.steps]
        for choice, start in faster:
            self._tuner.measure_again(choice, start.gamma, start.steps, length=start.steps)
        return bool(faster)

    def _was_overturned(self, space: SearchSpace) -> bool:
        """Return whether only the joint search has run, and fresh seeds miss the target that its seeds have reached."""
        if self.needs_grid(space) or self._tuner.has_searched or min(self._search_steps.values()) == math.inf:
            return False
        reported = self._rank(space, self._tuner.measured.list_reported())
        return all(found.tuned.ending is not Ending.REACHED for found in reported)

    def leader_on(self, space: SearchSpace) -> tuple[Choice, Tuned]:
        """Return the fastest confirmed choice with its values, or else the one that came nearest to the target."""
        return self._with_values(self._rank_confirmed(space)[0])

    def _rank_confirmed(self, space: SearchSpace) -> list[Found]:
        if self.needs_grid(space):
            self._tuner.leader_on(space)  # if no run has reached the target, this confirms the nearest
        # Among many trials, tuned values win by luck unless they are clearly better than the usual ones.
        return self._rank(space, self._tuner.measured.list_confirmed(), factor_of_usual=BETTER)

    def _rank(self, space: SearchSpace, runs: Iterable[Found], factor_of_usual: float = 1) -> list[Found]:
        """Sort the runs that this network offers by their seconds, and those that miss the target by their errors."""
        grid = without_values(space) if self._has_open_values else space

        def is_offered(choice: Choice) -> bool:
            return Choice({name: choice[name] for name in grid.values if name in choice}) in grid

        def cost(found: Found) -> tuple[float, float]:
            run, factor = found.tuned.convergence, factor_of_usual if found.choice in space else 1
            return factor * space.seconds(found.choice, run.steps), run.relative_error if math.isinf(run.steps) else 0

        return sorted((found for found in runs if is_offered(found.choice)), key=cost)

    def _with_values(self, found: Found) -> Found:
        choice, tuned = found
        return Found(choice | self._entrant.open_values_at(choice) if self._has_open_values else choice, tuned)

    def _choose_start(self, space: SearchSpace) -> tuple[Choice, Start]:
        """Start at the grid's winner, or else at the values that theory suggests."""
        entrant, choice = self._entrant, space.mildest
        if self.needs_grid(space):
            choice, tuned = self._with_values(Found(*self._tuner.leader_on(space)))
            if tuned.ending is Ending.REACHED:
                return choice, self._start_after(tuned)
        choice |= entrant.first_values_at(choice)
        return choice, self._tuner.guess_start(choice)

    def _start_after(self, tuned: Tuned) -> Start:
        room = 2 if self._entrant.scope.schedule == CONSTANT else 1  # a schedule is never cut short
        return Start(tuned.gamma, room * tuned.convergence.steps, is_close=False)

    def _steps_of(self, grid: SearchSpace, choice: Choice, to_beat: float) -> float:
        """Return the steps of a neighbour; inf if it is clearly slower than ``to_beat``."""
        entrant = self._entrant
        max_steps = min(NEAR_BEST * to_beat, self._limit(choice))
        if choice in self._searched and not self._was_cut_early(choice, max_steps):
            return self._search_steps[choice]
        if to_beat < entrant.runner.lag(entrant.complete(choice)):  # no gradient arrives in time
            return math.inf
        if not entrant.runner.allowance.allows_trial():
            return self._search_steps.get(choice, math.inf)

        arrived = [other for other, steps in self._search_steps.items() if steps < math.inf and other in grid]
        nearest = min(arrived, key=lambda other: (not self._are_alike(other, choice), grid.distance(other, choice)))
        inherited = self._searched[nearest].choice | choice
        start = self._start_after(self._searched[nearest].tuned)
        tuned = self._tuner.runs_at(inherited).search(start, max_steps)
        self._store(choice, Found(inherited, tuned))

        has_arrived = tuned.ending is Ending.REACHED
        is_new = not any(self._are_alike(other, choice) for other in self._has_own_values)
        if self._searches_left and (has_arrived or is_new):
            self._searches_left -= 1
            self._search_values(choice, inherited, self._start_after(tuned) if has_arrived else start, max_steps)
        return self._search_steps[choice]

    def _are_alike(self, first: Choice, second: Choice) -> bool:
        """Return whether the values of one choice should suit the other.

        The delay and the compression decide which values are stable.  Without noise, the learning rate can be many
        times larger, and so the best momentum is far lower.
        """
        full_pass = self._entrant.full_pass
        has_same_noise = (batches_of(first) >= full_pass) == (batches_of(second) >= full_pass)
        return has_same_noise and all(first.get(name) == second.get(name) for name in (DELAY, DELTA))

    def _search_values(self, choice: Choice, with_values: Choice, start: Start, max_steps: float) -> None:
        self._has_own_values.add(choice)
        search = JointSearch(self._entrant, with_values, max_steps)
        self._store(choice, found := search.search(start))
        if self._entrant.scope.schedule == CONSTANT:
            self._stand_ins[found.choice] = search.list_stand_ins(found)

    def _store(self, choice: Choice, found: Found) -> None:
        self._searched[choice] = found
        self._search_steps[choice] = found.tuned.convergence.steps

    def _was_cut_early(self, choice: Choice, max_steps: float) -> bool:
        tuned = self._searched[choice].tuned
        return tuned.ending is Ending.CUT and RETRY_FACTOR * tuned.horizon < max_steps

    def _limit(self, choice: Choice) -> float:
        return self._tuner.step_limit(choice, has_rival=True)

    def _measure(self, choice: Choice) -> None:
        """Measure a searched choice with fresh seeds."""
        with_values, tuned = self._searched[choice]
        if tuned.ending is Ending.REACHED:
            self._tuner.measure_again(with_values, tuned.gamma, tuned.convergence.steps, tuned.horizon)
        else:
            self._tuner.confirm_miss(with_values, tuned)


def without_values(space: SearchSpace) -> SearchSpace:
    """Leave out the coarse grid of an outer learning rate, which the joint search refines."""
    return replace(space, settings=tuple(setting for setting in space.settings if not setting.only_with))
