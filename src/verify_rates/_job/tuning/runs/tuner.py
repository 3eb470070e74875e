"""Tune one method by real runs: find its fastest settings on each network, and measure them.

``Tuner.tune`` searches the choices of H, delay, compression and batch for the fewest seconds.  It tunes the step
size of each choice with few seeds.  That favours lucky runs, so fresh seeds, which had no part in the search, then
measure the winner.  All such runs are kept in ``measured``.  ``leader_on`` returns the fastest one on the grid, and
``measure_closely`` the time that is reported.

The prediction on the problem's quadratic model says where the tuning starts.  Once runs have confirmed it, it also
rules out choices that lie far behind.  Where the method is plain SGD, as local SGD is at H = 1, ``adopt`` takes over
SGD's runs.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from verify_rates._job.pricing.settings import Choice, batches_of
from verify_rates._job.tuning.question.scope import CONSTANT
from verify_rates._job.tuning.runs.divergence import extrapolate_arrival
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.measured_runs import MeasuredRuns
from verify_rates._job.tuning.runs.runner import FEW_STEPS, MAX_STEPS, ROUNDING, Record
from verify_rates._job.tuning.runs.schedule_tuner import Schedules
from verify_rates._job.tuning.runs.search_space import SearchSpace
from verify_rates._job.tuning.runs.seed_counts import (
    COSTLY_FACTOR,
    FINE_PRECISION,
    FREE_SECONDS,
    MEASURING_SECONDS,
    TRIAL_SECONDS,
    factor_on_seeds,
)
from verify_rates._job.tuning.runs.special_case import SpecialCase
from verify_rates._job.tuning.runs.step_size_search import (
    HORIZON_GROWTH,
    LUCKY,
    PATIENCE,
    Ending,
    Start,
    StepSizeSearch,
    Tuned,
    guess_start,
)
from verify_rates.solvers._engine.arrival import STAYS
from verify_rates.theory._quadratic.prediction import Prediction

MAX_DISAGREEMENT = 1.5  # a prediction has failed if the run at its choice differs by a larger factor
NEAR_BEST = 1.2  # where the model agrees with runs, a choice is tried if it comes this close to the best one
RETRY_FACTOR = 1.5  # a choice that was cut short is searched again if this many times the steps could win
FEW_ROUNDS = 12  # a run with at most so many counts as brief
MAX_BUDGETS = 16  # a run that needs more than this multiple of the budget is cut
NO_PREDICTION = Prediction(math.nan, math.inf)


def _agrees(steps: float, predicted: float) -> bool:
    return 1 / MAX_DISAGREEMENT <= steps / predicted <= MAX_DISAGREEMENT


class Tuner:
    """Tunes one entrant on all networks.  A search with few seeds picks the choices, and fresh seeds measure them.

    A given step size is not searched.  Nor are the settings of the ``special_case``, at which the method is SGD, since
    :meth:`adopt` brings their results.

    A ``SearchSpace`` has all choices with their seconds on one network.  A ``Tuned`` is the best step size of one
    choice, with its steps to the accuracy and the ``horizon`` after which its run would have been cut.
    """

    def __init__(
        self,
        entrant: Entrant,
        predicted: Callable[[Choice], Prediction] = lambda _: NO_PREDICTION,
        special_case: SpecialCase | None = None,
    ) -> None:
        self._entrant = entrant
        self._predicted = predicted
        self._special_case = special_case
        self._searched: dict[Choice, Tuned] = {}  # with the few seeds of the search
        self._search_steps: dict[Choice, float] = {}  # the steps of these searches
        self._adopted: dict[Choice, Tuned] = {}  # the searches of SGD
        self.measured = MeasuredRuns()

    @property
    def has_searched(self) -> bool:
        return bool(self._searched)

    @property
    def has_run_out(self) -> bool:
        """Whether work was lacking, also for the runs that are taken over from SGD."""
        entrants = [self._entrant, self._entrant.sgd] if self._special_case else [self._entrant]
        return any(one.runner.allowance.has_run_out for one in entrants)

    def adopt(self, sgd: Tuner) -> None:
        """Take over what the tuning of SGD has found so far.

        Its steps join the search only when that comes to them.  They would rule out a compressed choice that needs
        fewer steps than SGD, as top-k can.
        """
        assert self._special_case is not None
        values = self._special_case.values
        for choice, tuned in sgd._searched.items():
            self._adopted[values | choice] = tuned
        for choice, tuned in sgd.measured.list_confirmed():
            self._store_measured(values | choice, tuned)

    def measure_again(self, choice: Choice, gamma: float, steps: float, length: float) -> None:
        """Measure a tuned choice with this plan's seeds.  It has needed so many steps, in a run of this length."""
        runs = self.runs_at(choice)
        self._store_measured(choice, runs.measure_at_or_below(gamma, runs.expected_steps(steps, length)))

    def confirm_miss(self, choice: Choice, missed: Tuned) -> None:
        """Keep the run of another search that has not reached the target."""
        self._store_measured(choice, self.runs_at(choice).confirm(missed))

    def measure_closely(self, choice: Choice, confirmed: Tuned) -> Tuned:
        """Return the time that is reported.  It depends on no rival, and it stands even if it is longer."""
        key, reported = (choice, confirmed.gamma), self.measured.reported
        if key not in reported:
            reported[key] = self._measure_with_more_seeds(choice, confirmed, may_shrink=not self._entrant.given_rate)
        return reported[key]

    def _measure_with_more_seeds(self, choice: Choice, confirmed: Tuned, *, may_shrink: bool) -> Tuned:
        runs, known = self.runs_at(choice), confirmed.convergence
        affordable = runs.runner.affordable_seeds(runs.settings, STAYS * known.steps, MEASURING_SECONDS)
        fullest = runs.with_seeds(self._entrant.most_seeds).fit_to_cost(known.steps).runner
        most = min(max(COSTLY_FACTOR, affordable / known.run.seeds), fullest.seeds / runs.runner.seeds)
        seconds = known.run.seeds * runs.runner.price(runs.settings).of(STAYS * known.steps)
        most = min(most, runs.runner.allowance.left / seconds)  # fewer seeds only widen the interval
        free = min(most, affordable * FREE_SECONDS / MEASURING_SECONDS / known.run.seeds)
        to_reach = partial(factor_on_seeds, known.span, known.run.seeds)
        factor = max(to_reach(most), to_reach(free, FINE_PRECISION))
        if factor == 1:
            return confirmed

        runs = runs.with_seeds(factor * runs.runner.seeds)
        # If the few seeds were lucky, a learning rate that nobody has given may still shrink.
        measure = runs.measure_at_or_below if may_shrink else runs.measure
        tuned = measure(confirmed.gamma, runs.expected_steps(known.steps, known.run.steps))
        return tuned._replace(ending=Ending.DIVERGES) if tuned.convergence.diverged else tuned

    def ends_at_target(self, choice: Choice, gamma: float, length: int) -> bool:
        """Return whether fresh seeds reach the target with this one schedule, up to rounding."""
        runs = self.runs_at(choice)
        schedules = Schedules(runs.runner, runs.settings)
        error = schedules.mean_final_error(gamma, schedules.round_up(length), fresh=True)
        return error <= runs.eps or math.isclose(error, runs.eps, rel_tol=ROUNDING)

    def record(self, choice: Choice, tuned: Tuned) -> Record:
        """Return the errors along the tuned run."""
        runs, run = self.runs_at(choice), tuned.convergence.run
        if runs.runner is not self._entrant.runner:  # a joint search makes its own runs, also where they are SGD's
            run = run._replace(settings=Choice(runs.settings))
        return runs.runner.record(run)

    def describe_run(self, choice: Choice, tuned: Tuned) -> dict[str, object]:
        """Return the arguments with which ``simulate`` makes the same records, up to where these have stopped."""
        run = tuned.convergence.run
        # A run that misses the target goes on to its end.  If it was part of a race, its records would be made anew.
        steps = int(self.record(choice, tuned).steps[-1]) if tuned.ending is Ending.REACHED else run.steps
        return {"steps": steps, "every": run.every}

    def measure_prediction(self, choice: Choice) -> float:
        """Return the steps of fresh seeds at the predicted step size; NaN if they need far more than predicted."""
        gamma, expected = self._predicted(choice)
        if not self._may_follow_prediction(choice) or self._is_far_behind_prediction(choice):
            return math.nan
        convergence = self.runs_at(choice).run(gamma, PATIENCE * expected, fresh=True)
        if math.isinf(convergence.steps):
            return math.nan
        confirmed = self._store_measured(choice, Tuned(gamma, convergence, PATIENCE * expected, Ending.REACHED))
        if (choice, gamma) in self.measured.reported:  # many seeds have run, and they overrule the few
            convergence = self._measure_with_more_seeds(choice, confirmed, may_shrink=False).convergence
        return convergence.steps if convergence.steps < math.inf else math.nan

    def _may_follow_prediction(self, choice: Choice) -> bool:
        """Return whether the predicted run leaves half of the work to the search, and is known or may still begin."""
        expected, allowance = self._predicted(choice).steps, self._entrant.runner.allowance
        if expected > MAX_STEPS or self.runs_at(choice).price_of_measuring(expected) > allowance.total / 2:
            return False
        return choice in self.measured or allowance.allows_trial()

    def _is_far_behind_prediction(self, choice: Choice) -> bool:
        """Return whether a short run falls too slowly to arrive within the patience of a long one.

        The model only approximates a biased compressor, and so can miss its floor.  A very short run says nothing.
        """
        (gamma, expected), runs = self._predicted(choice), self.runs_at(choice)
        if runs.runner.messages is None or runs.is_random or expected <= HORIZON_GROWTH * FEW_STEPS:
            return False
        if not self._may_follow_prediction(choice):
            return False
        run = runs.run(gamma, expected / HORIZON_GROWTH, fresh=False).run
        steps, (errors,), *_ = runs.runner.record(run)
        return extrapolate_arrival(steps, errors, runs.eps) > PATIENCE * expected

    def contradicts_prediction(self, choice: Choice) -> bool:
        """Return whether the run at the model's choice is far from the prediction.

        A run that is too long says nothing.
        """
        expected = self._predicted(choice).steps
        return self._may_follow_prediction(choice) and not _agrees(self.measure_prediction(choice), expected)

    def tune(self, space: SearchSpace, expected: Sequence[Choice] = ()) -> None:
        """Search for the fastest choice, and measure it.

        ``expected`` has the predicted best one, and its runners-up.
        """
        is_predicted = bool(expected) and not self.contradicts_prediction(expected[0])
        if is_predicted and not self._is_brief(expected[0], self.measured):
            best = self._search_near_prediction(space, expected)
        else:
            best = self._search_widely(space, expected)

        self._measure(best)
        if self._is_brief(best, self._searched) and self.measured[best].convergence.run.seeds > 1:
            self._measure_close_neighbours(space, best)

        if is_predicted:  # fresh seeds have measured the predicted choice, which owes nothing to luck
            return
        # If fresh seeds need clearly more steps than the search did, the winner has won by luck.
        confirmed = self.measured.get(best)
        if confirmed and confirmed.convergence.steps > LUCKY * self._search_steps.get(best, math.inf):
            self._search_again_after_luck(space, best)

    def _search_near_prediction(self, space: SearchSpace, expected: Sequence[Choice]) -> Choice:
        """Descend from the predicted choices, and skip those that the prediction rules out."""

        def steps_if_promising(choice: Choice, max_steps: float) -> float:
            is_known = choice in expected or choice in self._search_steps
            if is_known or self._may_win(space, choice, expected[0], max_steps):
                return self._tune_gamma(space, choice, max_steps)
            return math.inf

        return space.descend(steps_if_promising, self._search_steps, expected)

    def _search_widely(self, space: SearchSpace, expected: Sequence[Choice]) -> Choice:
        """Search without trust in the prediction.  Choices that have runs come first, and limit the later runs."""
        predicted_and_measured = self.measured.keys() & expected[:1]
        for choice in (*self._adopted, *predicted_and_measured):
            self._tune_gamma(space, choice, math.inf)
        # Steps vary with the seeds, so the search looks two grid points far.
        steps_of = partial(self._tune_gamma, space)
        return replace(space, reach=2).search(steps_of, self._search_steps, self._entrant.round_length)

    def _measure_close_neighbours(self, space: SearchSpace, best: Choice) -> None:
        """Give fresh seeds to the neighbours whose search comes close to the best time."""
        for choice in space.neighbours(best):
            seconds = NEAR_BEST * space.seconds(best, self._search_steps[best])
            max_steps = space.costs.max_steps_within(space.link, choice, seconds)
            if self._tune_gamma(space, choice, max_steps) <= max_steps:
                self._measure(choice)

    def _search_again_after_luck(self, space: SearchSpace, lucky: Choice) -> None:
        """Descend again from a choice whose time fresh seeds do not confirm.

        Its neighbours have lost against the lucky time.  Now they face the measured one.
        """
        centre: Choice | None = lucky
        visited = set()
        while centre is not None and centre not in visited:
            visited.add(centre)
            for choice in space.neighbours(centre):
                leader = self._fastest_confirmed(space) or lucky
                tuned = self.measured[leader]
                seconds = space.seconds(leader, min(tuned.convergence.steps, tuned.horizon))
                max_steps = space.costs.max_steps_within(space.link, choice, seconds)
                if choice not in self.measured and self._tune_gamma(space, choice, max_steps) <= max_steps:
                    self._measure(choice)
            centre = self._fastest_confirmed(space)

    def _fastest_confirmed(self, space: SearchSpace) -> Choice | None:
        return space.pick_fastest({choice: tuned.convergence.steps for choice, tuned in self.measured.items()})

    def _is_brief(self, choice: Choice, known: Mapping[Choice, Tuned]) -> bool:
        """Return whether the choice is known to converge within a few rounds.

        Such a run ends before the quadratic model describes it, and one lucky round moves it much.  So the prediction
        rules nothing out there, and fresh seeds measure the close neighbours too.
        """
        if self._entrant.scope.schedule != CONSTANT or choice not in known:
            return False
        return known[choice].convergence.steps <= FEW_ROUNDS * known[choice].convergence.period

    def _measure(self, choice: Choice) -> None:
        """Measure a searched choice with fresh seeds, and store the result."""
        tuned = self._searched.get(choice) or self._adopted.get(choice)
        if tuned is None:
            return
        if self._entrant.given_rate:
            self._store_measured(choice, tuned)
            return
        self._store_measured(choice, self._confirm(choice, tuned))
        runs = self.runs_at(choice)
        if self._entrant.scope.schedule == CONSTANT and (rival := runs.look_below(tuned)):
            self._store_measured(choice, runs.confirm(rival))

    def _confirm(self, choice: Choice, found: Tuned) -> Tuned:
        """Return what fresh seeds measure at the step size of the search, or at a refined one."""
        runs, steps = self.runs_at(choice), found.convergence.steps
        gamma, expected = self._predicted(choice)

        # Gossip may diverge late, and without noise a finer grid finds a better step size.
        agrees = found.gamma == gamma and _agrees(steps, expected)
        is_brief = self._is_brief(choice, {choice: found})
        if not agrees or is_brief or "topology" in runs.runner.options or not runs.is_random:
            return runs.confirm(found)

        # The search has ended at the predicted step size and steps, so it needs no refinement.
        known = self.measured.get(choice)
        if known and known.convergence.steps <= LUCKY * steps:
            return known
        return runs.measure_at_or_below(gamma, steps)

    def leader_on(self, space: SearchSpace) -> tuple[Choice, Tuned]:
        """Return the fastest measured choice on this network, or else the one that came nearest to the accuracy."""
        best = self._fastest_confirmed(space)
        if best is not None:
            return best, self.measured[best]
        found = {**self._adopted, **self._searched, **self.measured}
        tried = {choice: tuned for choice, tuned in found.items() if choice in space}
        nearest = min(tried, key=lambda choice: tried[choice].convergence.relative_error)
        if nearest not in self.measured:
            self._measure(nearest)
            return self.leader_on(space)
        return nearest, tried[nearest]

    def _as_choice_of_sgd(self, choice: Choice) -> Choice | None:
        if self._special_case is None:
            return None
        # A choice may spell out the usual values, at which the special case was found.
        on_grid = Choice({name: value for name, value in choice.items() if name in self._entrant.mildest})
        is_usual = self._entrant.open_values_at(choice) == self._entrant.open_values_at(on_grid)
        return self._special_case.to_sgd_choice(on_grid) if is_usual else None

    def runs_at(self, choice: Choice) -> StepSizeSearch:
        """Return the runs of the choice.  Where the method is SGD, SGD's runner has them in its cache."""
        sgd_choice = self._as_choice_of_sgd(choice)
        return self._entrant.runs_at(choice) if sgd_choice is None else self._entrant.sgd.runs_at(sgd_choice)

    def _store_measured(self, choice: Choice, tuned: Tuned) -> Tuned:
        kept = self.measured.add(choice, tuned)
        if self.measured[choice] is tuned:
            self._count_bits(choice, tuned)
        return kept

    def _count_bits(self, choice: Choice, tuned: Tuned) -> None:
        """Tell the cost model what the runs have sent, if the length of a message depends on the data."""
        entrant = self._entrant
        if entrant.scope.axes and entrant.messages and entrant.messages.is_counted and not tuned.convergence.diverged:
            steps = tuned.convergence.steps if tuned.ending is Ending.REACHED else tuned.horizon
            delta = entrant.runner.equivalent_delta(entrant.complete(choice), tuned.gamma, steps)
            entrant.costs.measured_deltas[choice] = delta

    def _may_win(self, space: SearchSpace, choice: Choice, best: Choice, max_steps: float) -> bool:
        """Return whether a choice is worth a search: it is predicted near the best, and a trial run converges."""
        gamma, expected = self._predicted(choice)
        if expected > MAX_STEPS:
            return True
        if space.seconds(choice, expected) > NEAR_BEST * space.seconds(best, self._predicted(best).steps):
            return False
        if self._as_choice_of_sgd(choice) is not None:
            return True
        if not (runs := self.runs_at(choice)).runner.allowance.allows_trial():
            return False
        horizon = min(max_steps, 2 * expected, self.step_limit(choice, has_rival=True))
        return runs.run(gamma, horizon, fresh=False).steps < math.inf

    def _tune_gamma(self, space: SearchSpace, choice: Choice, max_steps: float) -> float:
        """Return the steps of the choice at its best step size; inf if it needs more than ``max_steps``."""
        if self._as_choice_of_sgd(choice) is not None:
            return self._store_search(choice, self._adopted[choice]) if choice in self._adopted else math.inf

        runs = self.runs_at(choice)
        if max_steps < runs.runner.steps_per_round(runs.settings):  # not even one round fits
            return math.inf
        max_steps = min(max_steps, self.step_limit(choice, has_rival=max_steps < math.inf))

        if known := self._searched.get(choice):
            deserves_retry = known.ending is Ending.CUT and RETRY_FACTOR * known.horizon < max_steps
            if not deserves_retry:
                return known.convergence.steps
        if any(other in space for other in self._searched) and not runs.runner.allowance.allows_trial():
            return known.convergence.steps if known else math.inf

        if self._entrant.given_rate:
            return self._store_search(choice, runs.time_given_step_size(self.guess_start(choice), max_steps))
        return self._store_search(choice, runs.search(self._choose_start(space, choice), max_steps))

    def _store_search(self, choice: Choice, tuned: Tuned) -> float:
        """Store a finished search, and return its steps."""
        self._searched[choice] = tuned
        self._search_steps[choice] = tuned.convergence.steps
        if choice not in self.measured:
            self._count_bits(choice, tuned)
        return tuned.convergence.steps

    def step_limit(self, choice: Choice, has_rival: bool) -> float:
        """Return the steps after which a run is cut."""
        entrant = self._entrant
        steps: float = MAX_BUDGETS * entrant.scope.budget if entrant.scope.budget else MAX_STEPS
        # While no choice has converged and none is predicted to, a larger batch gets no more work than the smallest.
        if not has_rival and self._predicted(choice).steps > MAX_STEPS:
            steps /= batches_of(choice) / batches_of(entrant.mildest)
        period = entrant.runner.steps_per_round(entrant.complete(choice))
        affordable = math.inf if entrant.scope.budget else entrant.affordable_steps(choice)
        return min(steps, MAX_STEPS, affordable, entrant.scope.most_rounds * period)

    def _choose_start(self, space: SearchSpace, choice: Choice) -> Start:
        """Start at the prediction, or else at the nearest choice that has converged, or else at a guess."""
        if (prediction := self._predicted(choice)).steps <= MAX_STEPS and not self._is_far_behind_prediction(choice):
            return Start(*prediction, is_close=True)
        reached = [other for other, steps in self._search_steps.items() if steps < math.inf and other in space]
        if reached:
            nearest = self._searched[min(reached, key=lambda other: space.distance(other, choice))]
            return Start(nearest.gamma, nearest.convergence.steps, is_close=False)
        # The first learning rates mostly miss the target, and so take all their steps.  Short runs find the way too.
        start, runs = self.guess_start(choice), self.runs_at(choice)
        if (
            not self._entrant.question.is_convex
            or self._entrant.question.goal.is_loss
            or self._entrant.scope.schedule != CONSTANT
        ):
            return start
        is_costly = runs.runner.seconds_of_seed(runs.settings, start.steps) > TRIAL_SECONDS
        return start._replace(steps=start.steps / HORIZON_GROWTH) if is_costly else start

    def guess_start(self, choice: Choice) -> Start:
        """Return where a search begins without a prediction."""
        entrant = self._entrant
        start = guess_start(entrant.runner, entrant.complete(choice))
        return Start(entrant.given_rate or start.gamma, entrant.scope.budget or start.steps, is_close=False)
