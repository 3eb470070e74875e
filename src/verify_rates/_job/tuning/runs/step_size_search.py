"""Tune the constant step size at which runs reach an accuracy soonest.

``StepSizeSearch.search`` hill-climbs in log2(gamma), with runs of one length, the horizon.  If two runs both miss the
accuracy, the one with the lower final error is better.  If the best one misses it too, the horizon grows fourfold,
until the runs get there or an ``Ending`` says why they do not.

The search has few seeds, and favours lucky runs.  So ``confirm`` measures its result with fresh seeds, and tries
shorter step sizes if these need clearly more steps.  No theorem is read, so a wrong one cannot mislead the search.

``runner`` simulates the method of a question.  The ``settings``, such as H and delta, stay fixed here.  A
run's ``Convergence`` has its steps to the accuracy eps, and its final error as a fraction of the first.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import partial
from typing import NamedTuple, Self, cast

from verify_rates._job.experiment.question import Question
from verify_rates._job.pricing.settings import DELTA, Settings
from verify_rates._job.tuning.question.timed_errors import require_gradient
from verify_rates._job.tuning.runs.divergence import has_spikes, has_stopped_falling
from verify_rates._job.tuning.runs.minimiser import error_at_minimiser
from verify_rates._job.tuning.runs.race import Race
from verify_rates._job.tuning.runs.runner import (
    LONG_RUN,
    MAX_STABILITY_STEPS,
    MAX_STEPS,
    NOISY_RECORDS,
    Convergence,
    Runner,
)
from verify_rates._support.line_search import climbed, surveyed
from verify_rates.solvers._engine.arrival import STAYS

FIRST_HORIZON_IN_LAGS = 100  # a lag is the steps until a gradient has reached every worker
ACCURACY_HORIZON_IN_LAGS = 10  # the same for an accuracy, which rises long before the error is small
FIRST_RATE = 2.0**-6  # of an expensive model without constants; between the usual ones of SGD and of Adam
FIRST_FLOOR = 0.5  # of the target, at the first learning rate; once that run has arrived, it cuts the others short
MAX_FIRST_HORIZON = 3200  # steps, unless a gradient is under way for longer
HORIZON_GROWTH = 4  # factor between two horizons
NEARLY_ALL = 0.6  # a horizon with this fraction of the allowed steps gets them all, which saves one climb
BETTER = 0.97  # a step size is better if it has less than this fraction of the steps, or of the error
MAX_HALVINGS = 24  # of the step size, in either direction
PLATEAU_HALVINGS = (2, 4, 6, 8)  # halvings of the step size, which are tried before runs are given up
SURVEY_STRIDE, SURVEY_REACH = 2, 3  # in log2(gamma); and the strides that a survey looks beyond the best step size
RACED = (0, -1, -2, 1)  # in log2(gamma), from the best of a shorter horizon; longer runs favour shorter steps
PLATEAU = 1.5  # a shorter step with this many times the error is too short, so no shorter one is tried
STALLED = 0.8  # longer runs have not helped if they keep this fraction of the error
SLOWING = 2 / 3  # of its gap to the target; if a horizon leaves more, two more at that pace would not close it
SETTLED = 10  # times the steps of exact gradient descent; after them, slowness no longer explains an error
# The steps before stalled runs are given up, with and without strong convexity.
MIN_STEPS_TO_STALL = {True: 80_000, False: 20_000}
UNMOVED = 0.5  # a run above this fraction of its first error says nothing about the best step size
SHORT_RUN = 500  # steps; a longer run is too noisy and too costly for the fine strides
FINE_STRIDES = (1 / 4, 1 / 8)  # in log2(gamma)
STABILITY_HALVINGS = (0, 1 / 8, 1 / 4, 1 / 2, 1, 2, 4)  # of a step size that diverges late; each is twice the last
LUCKY = 1.25  # if fresh seeds need this many times the steps of the search, shorter step sizes are measured too
NEARBY_HALVINGS = (0, 1 / 2, 1, 3 / 2)  # of a step size that was lucky, or whose runs have spikes
FALLBACK_FACTORS = (2, 4, 8, 16)  # if none of these converges, the step size shrinks and the run grows by each
PATIENCE = 3  # times the expected steps that fresh seeds get


class Ending(StrEnum):
    """How a search has ended.  Only divergence and a floor mean that the accuracy is never reached."""

    REACHED = "reached"
    CUT = "cut"  # the run has used up its steps
    STALLS = "stalls"  # longer runs have not helped, but the error may still fall much later
    FLOOR = "floor"  # neither other learning rates nor longer runs lower the error
    DIVERGES = "diverges"


class Start(NamedTuple):
    """Where a search begins.  ``is_close``: the step size is probably within a factor of 2 of the best."""

    gamma: float
    steps: float
    is_close: bool


class Tuned(NamedTuple):
    """The best step size and its run, which was given ``horizon`` steps.  ``is_unfinished``: work was lacking."""

    gamma: float
    convergence: Convergence
    horizon: float
    ending: Ending
    is_unfinished: bool = False

    def as_unfinished(self) -> Tuned:
        """A time that has been measured stands, but a miss no longer shows that the target is never reached."""
        return self._replace(ending=self.ending if self.ending is Ending.REACHED else Ending.CUT, is_unfinished=True)


def guess_start(runner: Runner, settings: Settings) -> Start:
    """Guess a step size and a length without a prediction.  Long steps fail quickly, so the guess is rather long."""
    lag = runner.lag(settings)
    question = runner.question
    lags = ACCURACY_HORIZON_IN_LAGS if question.goal.is_accuracy else FIRST_HORIZON_IN_LAGS
    steps = min(lags * lag, max(MAX_FIRST_HORIZON, 2 * lag))
    if runner.is_dear and question.smoothness is None:  # its exact gradient costs as much as a whole run
        return Start(FIRST_RATE, steps, is_close=False)
    require_gradient(question)
    # The natural step size moves as far as gradient descent does at 1/L.  A delay of tau rounds divides it by 1 + tau.
    share = min(runner.steps_per_round(settings) / lag, _share_below_floor(runner, settings))
    return Start(share * runner.natural_step_size(settings), steps, is_close=False)


def _share_below_floor(runner: Runner, settings: Settings) -> float:
    """Return the gamma L at which noise leaves SGD below the target; inf if unknown, or if wrong guesses are cheap.

    Near the minimiser, its gap rests at ``gamma sigma2/(4 m)`` if m workers take part.  Longer steps do not diverge, so
    each would take its whole horizon to fail.
    """
    question = runner.question
    if not (
        question.has_costly_errors and question.is_convex and question.smoothness and runner.measure == "function_gap"
    ):
        return math.inf
    variance = (question.problem.constants.sigma2_star or 0) / runner.noise_divisor(settings)
    workers = cast(int, runner.options.get("sampled") or question.problem.n)
    return FIRST_FLOOR * runner.eps() * 4 * workers / variance * question.smoothness if variance else math.inf


def survey_step_sizes(
    is_better: Callable[[float, float], bool],
    relative_error: Callable[[float], float],
    log_factor: float = 0.0,
    enough: float = STALLED,
) -> float:
    """Return the best of widely spaced step sizes, as log2 of a factor.

    An accuracy does not change with the length of the weights.  So it is alike at all step sizes that are far too
    short, and at all that are far too long, and a climb would stay there.  So is the loss of a network that has not
    left its first plateau.  If no near step size lowers the error to the share ``enough`` of its start, the survey goes
    on until one does.
    """
    ends = (-MAX_HALVINGS, MAX_HALVINGS)
    best = surveyed(is_better, log_factor, SURVEY_STRIDE, SURVEY_REACH, ends)
    for stride in (SURVEY_STRIDE, -SURVEY_STRIDE):
        place = best + stride
        while not relative_error(best) < enough and abs(place) <= MAX_HALVINGS:
            if relative_error(place) < enough:
                return surveyed(is_better, place, SURVEY_STRIDE, SURVEY_REACH, ends)
            if stride > 0 and relative_error(place) > PLATEAU:  # longer steps only raise it further
                break
            best, place = place if is_better(place, best) else best, place + stride
    return best


def tune_coarsely(
    question: Question,
    is_better: Callable[[float, float], bool],
    relative_error: Callable[[float], float],
    log_factor: float = 0.0,
    again: bool = False,
) -> float:
    """Return the best step size to a factor of 2, as log2 of a factor.

    Expensive runs that are surveyed ``again`` try only shorter step sizes, which gain most from a longer horizon.
    """
    ends = (-MAX_HALVINGS, MAX_HALVINGS)
    if not question.goal.is_accuracy:
        log_factor = climbed(is_better, log_factor, [1], ends)
        if not question.goal.is_loss or relative_error(log_factor) < STALLED:
            return log_factor
    if not (again and relative_error(log_factor) < STALLED):
        log_factor = survey_step_sizes(is_better, relative_error, log_factor)
    elif relative_error(log_factor) > 0:  # once a run has arrived, far shorter steps would only be slower
        log_factor = surveyed(is_better, log_factor, SURVEY_STRIDE, SURVEY_REACH - 1, (-MAX_HALVINGS, log_factor))
    return climbed(is_better, log_factor, [1], ends)


@dataclass(frozen=True)
class StepSizeSearch:
    """The runs of one choice of settings to the accuracy eps, at all constant step sizes."""

    runner: Runner
    settings: Settings
    eps: float

    def search(self, start: Start, max_steps: float) -> Tuned:
        """Find the best step size to a factor of sqrt(2), among runs of at most ``max_steps`` steps."""
        max_steps, is_convex = min(max_steps, MAX_STEPS), self.question.is_convex
        gamma = start.gamma
        horizon = min(max_steps, 2 * start.steps)
        final_errors: list[float] = []  # the best one at each horizon so far
        race = None
        while True:
            search = self.fit_to_cost(horizon)
            if not race and (race := Race.of(search.runner, self.settings, self.eps, horizon)):
                max_steps = min(STAYS * max_steps, MAX_STEPS)  # a plain run that misses the target is as long
            climb = _StepSizeClimb(search, gamma, horizon, race)
            best_gamma, run = climb.best(is_close=start.is_close and not final_errors, again=bool(final_errors))
            if math.isinf(run.steps) and self._rests_at_minimiser([*final_errors, run.relative_error]):
                return Tuned(best_gamma, run, horizon, Ending.STALLS)
            if math.isinf(run.steps) and (climb.looks_far_below or _has_stalled([*final_errors, run.relative_error])):
                best_gamma, run = climb.search_below_plateau(best_gamma)
            final_errors.append(run.relative_error)

            if run.diverged or run.steps < math.inf:
                return Tuned(best_gamma, run, horizon, Ending.DIVERGES if run.diverged else Ending.REACHED)
            has_stalled = _has_stalled(final_errors)
            if has_stalled and is_convex and (self._has_settled(best_gamma, horizon) or self._is_at_floor(run)):
                return Tuned(best_gamma, run, horizon, Ending.FLOOR)
            is_hopeless = _gains_nothing(final_errors) if is_convex else has_stalled
            if is_hopeless and horizon >= MIN_STEPS_TO_STALL[is_convex]:
                return Tuned(best_gamma, run, horizon, Ending.STALLS)
            if horizon >= max_steps or not self.runner.allowance.allows_trial():
                return Tuned(best_gamma, run, horizon, Ending.CUT)

            gamma = best_gamma if run.relative_error < (STALLED if climb.is_dear else UNMOVED) else start.gamma
            longer = max_steps if NEARLY_ALL * max_steps < HORIZON_GROWTH * horizon else HORIZON_GROWTH * horizon
            is_worth_saving = longer == max_steps and climb.is_dear and self.question.goal.is_loss
            if is_worth_saving and self._falls_too_slowly(final_errors, growth=longer / horizon):
                return Tuned(best_gamma, run, horizon, Ending.CUT)
            horizon = longer

    def look_below(self, found: Tuned) -> Tuned | None:
        """Search again if half the step size is faster.  A climb in small strides stops on a shoulder of long steps."""
        steps = found.convergence.steps
        if math.isinf(steps) or (search := self.fit_to_cost(steps)).runner.is_dear:
            return None
        if not self.runner.allowance.allows_trial():
            return None
        half = search.run(found.gamma / 2, steps, fresh=False)
        if not half.crossing < BETTER * found.convergence.crossing:
            return None
        other = self.search(Start(found.gamma / 2, half.steps, is_close=False), found.horizon)
        return other if other.convergence.steps < steps else None

    def confirm(self, found: Tuned) -> Tuned:
        """Refine the step size of a search, shorten it if it is unstable, and measure it with fresh seeds."""
        if found.ending not in (Ending.REACHED, Ending.DIVERGES):
            found = self._without_spikes(found)
        has_converged, steps = found.ending is Ending.REACHED, found.convergence.steps
        if has_converged and (steps <= SHORT_RUN or not self.is_random):
            found = self._refine(found)
            steps = found.convergence.steps

        divisor = 1.0 if found.convergence.diverged else 2 ** self._halvings_to_stable(found)
        gamma = found.gamma / divisor
        return self.measure_at_or_below(gamma, divisor * steps) if has_converged else found._replace(gamma=gamma)

    def measure(self, gamma: float, expected: float) -> Tuned:
        """Run fresh seeds at this step size.  They are given up long after the ``expected`` steps."""
        horizon = min(PATIENCE * expected, MAX_STEPS)
        convergence = self.fit_to_cost(expected).run(gamma, horizon, fresh=True)
        return Tuned(gamma, convergence, horizon, Ending.REACHED if convergence.steps < math.inf else Ending.CUT)

    def time_given_step_size(self, start: Start, max_steps: float) -> Tuned:
        """Time a given step size by the same rule as a tuned one, in runs that grow until they tell."""
        expected, final_errors = min(start.steps, max_steps), []
        while True:
            tuned = self.measure(start.gamma, expected)
            if tuned.convergence.diverged or self._is_at_floor(tuned.convergence):
                return tuned._replace(ending=Ending.DIVERGES if tuned.convergence.diverged else Ending.FLOOR)
            if tuned.ending is Ending.REACHED or tuned.horizon >= max_steps:
                return tuned
            final_errors.append(tuned.convergence.relative_error)
            if self.question.is_convex and _has_stalled(final_errors) and self._has_settled(start.gamma, tuned.horizon):
                return tuned._replace(ending=Ending.FLOOR)  # noise keeps it there
            expected = min(HORIZON_GROWTH * expected, max_steps)

    def measure_at_or_below(self, gamma: float, expected: float) -> Tuned:
        """Run fresh seeds at this step size, and at shorter ones if the ``expected`` steps turn out to be luck."""
        runs = []
        for halvings in NEARBY_HALVINGS:
            runs.append(self.measure(gamma * 2**-halvings, expected))
            fewest = min(run.convergence.steps for run in runs)
            is_confirmed = fewest <= LUCKY * expected
            has_become_slower = runs[-1].convergence.steps > fewest
            if is_confirmed or has_become_slower or not self._can_measure(expected):
                break

        best = min(runs, key=lambda run: (run.convergence.steps, run.convergence.relative_error))
        for factor in FALLBACK_FACTORS:
            if best.ending is Ending.REACHED or best.horizon >= MAX_STEPS or not self._can_measure(factor * expected):
                return best
            best = self.measure(gamma / factor, factor * expected)
        return best._replace(ending=Ending.DIVERGES) if best.convergence.diverged else best

    def _can_measure(self, expected: float) -> bool:
        return self.runner.allowance.allows(self.price_of_measuring(expected))

    def price_of_measuring(self, expected: float) -> float:
        """Return the estimated seconds of fresh seeds that miss the target."""
        runner, steps = self.fit_to_cost(expected).runner, STAYS * min(PATIENCE * expected, MAX_STEPS)
        seeds = runner.count_seeds(self.settings, steps, fresh=True)
        return seeds * runner.price(self.settings).of(steps)

    def expected_steps(self, steps: float, length: float) -> float:
        """Return where a measurement begins, if a run of this length has needed so many steps."""
        return steps

    def run(self, gamma: float, horizon: float, *, fresh: bool) -> Convergence:
        return self.runner.run_to_accuracy(self.settings, gamma, self.eps, horizon, fresh)

    def fit_to_cost(self, steps: float) -> Self:
        """Return the search with the seeds that runs can afford if they arrive after so many steps."""
        return replace(self, runner=self.runner.fit_to_cost(self.settings, STAYS * steps))

    def with_seeds(self, seeds: int) -> Self:
        return replace(self, runner=replace(self.runner, seeds=seeds))

    @property
    def question(self) -> Question:
        return self.runner.question

    @property
    def is_random(self) -> bool:
        return self.runner.is_random(self.settings)

    def _refine(self, found: Tuned) -> Tuned:
        """Climb on with the fine strides, within a factor of 2 of the step size.

        With little noise, the best step size lies just below those that diverge.  A coarse grid would miss it.
        """
        climb = _StepSizeClimb(self.fit_to_cost(found.horizon), found.gamma, found.horizon)
        climb.runs[0] = found.convergence
        is_costly = climb.is_dear or self.question.has_costly_errors
        strides = FINE_STRIDES[:1] if is_costly and self.is_random else FINE_STRIDES
        log_factor = climbed(climb.is_better, 0, strides, ends=(-1, 1))
        return found._replace(gamma=found.gamma * 2**log_factor, convergence=climb.runs[log_factor])

    def _without_spikes(self, missed: Tuned) -> Tuned:
        """Shorten the step size of runs that miss the accuracy, if spikes lie between the search's few records."""
        dense = self.fit_to_cost(missed.horizon)
        if self.question.goal.is_accuracy and dense.runner.is_dear:  # too rare to repeat such a run
            return missed
        # A record costs about as much as a step with exact gradients, and far more than one with a batch.
        if not (self.is_random and dense.runner.is_dear):
            records = NOISY_RECORDS if self.is_random else MAX_STABILITY_STEPS
            dense = replace(dense, runner=replace(dense.runner, search_records=records))
        for halvings in NEARBY_HALVINGS:
            if not self.runner.allowance.allows_trial():
                break
            gamma = missed.gamma * 2**-halvings
            record = dense.runner.record(dense.run(gamma, missed.horizon, fresh=False).run)
            if not has_spikes(record.values.mean(axis=0)):
                if not halvings:
                    break
                run = self.fit_to_cost(missed.horizon).run(gamma, missed.horizon, fresh=False)
                return Tuned(gamma, run, missed.horizon, Ending.REACHED if run.steps < math.inf else missed.ending)
        return missed

    def _halvings_to_stable(self, found: Tuned) -> float:
        """Return how many halvings the longest stable step size lies below the one found; 0 if none is near.

        A search has short runs, and these may reach the accuracy before they diverge.
        """

        def is_stable(halvings: float) -> bool:
            if not self.runner.allowance.allows_trial():
                return False
            gamma, steps = found.gamma / 2**halvings, 2**halvings * found.convergence.steps
            return not self.runner.diverges_later(self.settings, gamma, self.eps, steps)

        stable = next(filter(is_stable, STABILITY_HALVINGS), 0.0)
        unstable = stable / 2  # the entry before it, which has failed
        while stable - unstable > min(FINE_STRIDES):
            middle = (stable + unstable) / 2
            stable, unstable = (middle, unstable) if is_stable(middle) else (stable, middle)
        return stable

    def _has_settled(self, gamma: float, horizon: float) -> bool:
        """Return whether gradient descent with an equally long step would have converged long before the horizon."""
        contraction = 2 * self._as_gradient_step(gamma) * self.question.problem.constants.mu_min  # in each step
        return horizon >= SETTLED * math.log(1 / self.question.goal.target) / contraction

    def _rests_at_minimiser(self, final_errors: list[float]) -> bool:
        """Return whether the runs near a minimiser that misses the target, and too slowly to pass the target first.

        They have come near if the minimiser's error is twice as far from the target as from theirs.
        """
        *earlier, gap = (error - self.runner.relative_target() for error in final_errors)
        if not earlier or gap < SLOWING * earlier[-1] or not (least := error_at_minimiser(self.question)) > self.eps:
            return False
        near = max(least / BETTER, least + (least - self.eps) / 2)
        return self.runner.absolute_error(final_errors[-1]) < near

    def _falls_too_slowly(self, final_errors: list[float], growth: float) -> bool:
        """Return whether runs that are ``growth`` times as long would miss the target even at the latest pace.

        A loss falls ever more slowly, but only once it has left its first plateau.
        """
        if len(final_errors) < 2 or final_errors[-2] >= STALLED:
            return False
        before, now = final_errors[-2:]
        fall_in_a_horizon = (before - now) / (1 - 1 / HORIZON_GROWTH)
        return now - (growth - 1) * fall_in_a_horizon > self.runner.relative_target()

    def _is_at_floor(self, missed: Convergence) -> bool:
        """Return whether a deterministic run on a strongly convex problem has stopped falling above the accuracy.

        Gradient descent with the step size gamma lowers the logarithm of its error by gamma mu in every step, and one
        that keeps the fraction delta of the entries by delta times as much.
        """
        mu = self.question.is_convex and self.question.problem.constants.mu_min
        if missed.steps < math.inf or missed.relative_error <= self.runner.relative_target() or not mu:
            return False
        if self.is_random:
            return False
        steps, (errors,), *_ = self.runner.record(missed.run)
        rate = self._as_gradient_step(missed.run.gamma) * mu * self.settings.get(DELTA, 1)
        return has_stopped_falling(errors, expected_fall=rate * steps[-1] / 4)

    def _as_gradient_step(self, gamma: float) -> float:
        """Return the step size at which gradient descent moves as far as the method does at gamma."""
        return gamma / self.runner.natural_step_size(self.settings) / (self.question.smoothness or 1.0)


def _has_stalled(final_errors: list[float]) -> bool:
    """Return whether the last horizon has gained nothing, or the last two have gained little."""
    return _gains_nothing(final_errors) or (len(final_errors) > 2 and final_errors[-1] > STALLED * final_errors[-3])


def _gains_nothing(final_errors: list[float]) -> bool:
    """Return whether the error has fallen from its start, but the last horizon has not lowered it further."""
    return len(final_errors) > 1 and BETTER * final_errors[-2] < final_errors[-1] < UNMOVED


class _StepSizeClimb:
    """A local search over the step sizes ``gamma * 2**log_factor``, with runs of one length."""

    def __init__(self, search: StepSizeSearch, gamma: float, horizon: float, race: Race | None = None) -> None:
        self.search = search
        self.race = race
        self.is_dear = search.runner.is_dear
        # Without convexity, higher errors can lie between a plateau of long steps and the step sizes that arrive.
        self.looks_far_below = not (search.question.is_convex or self.is_dear)
        self.gamma = gamma
        self.horizon = horizon
        self.runs: dict[float, Convergence] = {}

    def search_below_plateau(self, gamma: float) -> tuple[float, Convergence]:
        """Try much shorter step sizes than gamma, and climb from the first that is clearly better.

        A clipped step does not diverge if it is far too long.  Its error is then alike over many step sizes, which
        would pass for a floor.
        """
        start = round(2 * math.log2(gamma / self.gamma)) / 2  # the climb has moved in halves
        known = self._run(start)
        for halvings in PLATEAU_HALVINGS:
            if not self._may_run(log_factor := start - halvings):
                break
            run = self._run(log_factor)
            if run.steps < math.inf or run.relative_error < STALLED * known.relative_error:
                return self.best(is_close=False, log_factor=log_factor)
            has_risen = run.relative_error > 1  # so this step is unstable, although a longer one is not
            if run.relative_error > PLATEAU * known.relative_error and not (has_risen or self.looks_far_below):
                break
        return gamma, known

    def best(self, is_close: bool, log_factor: float = 0.0, again: bool = False) -> tuple[float, Convergence]:
        """Return the best step size and its run.  The climb moves by factors of 2, and then of sqrt(2)."""
        ends = (-MAX_HALVINGS, MAX_HALVINGS)
        if again and self.race and (first := self.race.winner([self.gamma * 2**k for k in RACED], self.horizon)):
            log_factor, is_close = climbed(self.is_better, RACED[first[0]], [1], ends), True
        while self._run(log_factor).diverged and log_factor > -MAX_HALVINGS:
            log_factor -= 1
        is_worth_refining = True
        if not is_close:
            again = again and self.is_dear
            log_factor = tune_coarsely(self.search.question, self.is_better, self._error_of_miss, log_factor, again)
            is_cheap = self.horizon <= LONG_RUN and not self.is_dear
            is_worth_refining = is_cheap or self._run(log_factor).steps < math.inf
        if is_worth_refining:  # long runs that fail are not
            log_factor = climbed(self.is_better, log_factor, [0.5], ends)
        return self.gamma * 2**log_factor, self._run(log_factor)

    def is_better(self, log_factor: float, other: float) -> bool:
        """Return whether the first step size is clearly faster, or has a clearly lower error if neither converges."""
        known = self._run(other)
        if known.steps <= known.period or not self._may_run(log_factor):  # no run is shorter than a round
            return False
        run = self._run(log_factor)
        if min(run.steps, known.steps) < math.inf:
            return run.crossing < BETTER * known.crossing  # the steps before they are rounded up to whole rounds
        return run.relative_error < BETTER * known.relative_error

    def _error_of_miss(self, log_factor: float) -> float:
        if not self._may_run(log_factor):
            return math.inf
        run = self._run(log_factor)
        return 0.0 if run.steps < math.inf else run.relative_error

    def _may_run(self, log_factor: float) -> bool:
        return log_factor in self.runs or self.search.runner.allowance.allows_trial()

    def _run(self, log_factor: float) -> Convergence:
        """Return the run at this step size.  It is given up once it is slower than the best one so far."""
        if log_factor not in self.runs:
            horizon = min([self.horizon, *(run.steps for run in self.runs.values())])
            run = self.race.run if self.race else partial(self.search.run, fresh=False)
            self.runs[log_factor] = run(self.gamma * 2**log_factor, horizon)
        return self.runs[log_factor]
