"""Tune the learning rate together with a method's declared values, such as a momentum, by the Nelder-Mead method.

The search moves among ``Points``, which have one coordinate for the length of a step and one for each value.  It keeps
shares, such as a consensus step size, off the edge of stability.  If runs are cheap, it also tries distant points.

H, the delay, the compressor and the batch stay fixed here.  All trials share a few seeds, which do not measure the
result.
"""

import math
from dataclasses import replace
from functools import partial

import numpy as np

from verify_rates._job.pricing.settings import Choice
from verify_rates._job.tuning.question.scope import CONSTANT
from verify_rates._job.tuning.runs.coordinates import Points
from verify_rates._job.tuning.runs.divergence import LONG_ENOUGH
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.measured_runs import Found
from verify_rates._job.tuning.runs.runner import MAX_STABILITY_STEPS, SEARCH_SEEDS, Convergence, Runner
from verify_rates._job.tuning.runs.schedule_tuner import Schedules
from verify_rates._job.tuning.runs.seed_counts import FEWEST_RECORDS, TRIAL_SECONDS
from verify_rates._job.tuning.runs.stability_edge import largest_safe_shares
from verify_rates._job.tuning.runs.step_size_search import (
    BETTER,
    HORIZON_GROWTH,
    MAX_HALVINGS,
    PATIENCE,
    UNMOVED,
    Ending,
    Start,
    Tuned,
    tune_coarsely,
)
from verify_rates._support.lazy_imports import later
from verify_rates._support.line_search import climbed
from verify_rates.solvers._engine.arrival import STAYS

with later():
    from scipy.optimize import minimize

TRIALS = 8  # of one descent, for each coordinate
FUTILE_TRIALS = 4  # for each coordinate; a descent ends after so many without a clear gain
DESCENTS = 3  # once a run has arrived; each begins at the best point so far
GAIN = 0.9  # another descent follows if one has cut the steps to this fraction
CHEAP_RUN = 200  # steps; on small data, such runs get distant points, and always two whole descents
WIDE_POINTS, WIDE_LENGTHS = 16, (-2, 6)  # for each value; and the doublings of the best step's length that they cover
RATE_STRIDE = 2  # in log2 of a second learning rate
RESOLUTION = 0.3  # a descent ends with a simplex of this size
SEEDS, MOST_SEEDS = 4, 16  # with few seeds, the many trials fit their luck
SHORT_HORIZON = 1600  # steps; longer runs vary all values only once some run has arrived
MARGIN_PRICE = 1.5  # the factor on the steps that a margin from the edge of stability may cost
SAFER = (0.9, 1.9)  # halvings, less the rounding of a value
NEARLY = 2  # times the target
SLACK = 1.15  # the trials of a descent are cut at this multiple of the fewest steps before it

Point = tuple[float, ...]


class JointSearch:
    """One search.  ``choice`` has the settings, and the values at which it begins."""

    def __init__(self, entrant: Entrant, choice: Choice, max_steps: float) -> None:
        self._entrant = entrant
        self._choice = choice
        self._max_steps = max_steps
        self._runner = replace(entrant.runner, search_seeds=SEEDS, search_records=FEWEST_RECORDS)
        self._eps = entrant.runner.eps()
        self._target = entrant.runner.relative_target()

        self._points = Points(choice, entrant.open_values)
        self._highest = self._points.highest  # lower, once the edge of the shares is known

        self._horizon = math.inf
        self._scores: dict[Point, float] = {}
        self._arrivals: dict[Point, Convergence] = {}
        self._all_arrivals: dict[Point, Convergence] = {}  # also those of earlier descents
        self._scores_last_error = False  # in place of the steps to the target
        self._rejected: dict[Point, float] = {}  # the steps of runs that have arrived, and then left the target
        self._has_surveyed = False
        self._may_gain = False  # by a further descent

    def search(self, start: Start) -> Found:
        """Return the fastest values, or else those that come nearest to the target."""
        if self._entrant.scope.schedule != CONSTANT:
            return self._search_with_schedule(start)

        point = self._points.of(start.gamma, self._choice)
        horizon = min(start.steps, self._max_steps)
        self._runner = replace(self._runner, search_seeds=self._count_seeds(horizon))
        while True:
            point = self._begin(point, horizon)
            is_last = horizon >= min(self._max_steps, SHORT_HORIZON)
            if self._arrivals or is_last:
                break
            horizon = min(HORIZON_GROWTH * horizon, SHORT_HORIZON, self._max_steps)

        if self._rejected and not self._arrivals:
            point = self._begin_at_lowest_floor()
        if not self._arrivals:
            found = self._search_learning_rate(point, start)
            if found.tuned.ending is Ending.REACHED:
                horizon = min(PATIENCE * found.tuned.convergence.steps, self._max_steps)
                self._runner = replace(self._runner, search_seeds=self._count_seeds(horizon))
                point = self._begin(self._points.of(found.tuned.gamma, found.choice), horizon)
            if not self._arrivals:
                return found

        point = self._keep_margin(self._look_widely(point))
        for turn in range(1, DESCENTS):
            if not (self._may_gain or (turn == 1 and self._is_cheap)):
                break
            point = self._descend(point, direction=(-1) ** turn)
        point = self._keep_margin(point)
        choice, gamma = self._points.read(point)
        return Found(choice, Tuned(gamma, self._arrivals[tuple(point)], self._horizon, Ending.REACHED))

    def list_stand_ins(self, found: Found) -> list[tuple[Choice, Start]]:
        """Return safer values with their expected steps, in case that fresh seeds overturn those found.

        The fastest of many trials lies where rare seeds fail.  So these are the fastest trials with at most a half or a
        quarter of its step or of a share, and the points at which all of them have retreated together.
        """
        points, steps = self._points, found.tuned.convergence.steps
        best = points.of(found.tuned.gamma, found.choice)
        stable = {point: run for point, run in self._all_arrivals.items() if point not in self._rejected}
        by_speed = sorted(stable, key=lambda point: stable[point].crossing)
        halving = points.along_length + points.along_shares
        limits = [(axis, best[axis] - halvings) for axis in np.flatnonzero(halving) for halvings in SAFER]
        fastest = (next((point for point in by_speed if point[axis] <= limit), None) for axis, limit in limits)
        expected = {point: stable[point].steps for point in filter(None, fastest)}
        if points.along_shares.any():  # a measurement lowers the learning rate by itself
            expected |= {tuple(best - halvings * halving): 2**halvings * steps for halvings in (1, 2)}
        read = ((*points.read(point), its_steps) for point, its_steps in expected.items())
        return [(choice, Start(gamma, its_steps, is_close=True)) for choice, gamma, its_steps in read]

    def lower_last_error(self, runner: Runner, gamma: float, steps: int) -> tuple[Choice, float]:
        """Return the values and the learning rate with the least error after so many steps."""
        self._runner, self._horizon, self._scores_last_error = runner, steps, True
        return self._points.read(self._descend(self._scan(self._points.of(gamma, self._choice)), direction=1))

    def _count_seeds(self, horizon: float) -> int:
        """Return the seeds of a trial.  It gets no more than those that the user has asked to measure the result."""
        entrant = self._entrant
        affordable = self._runner.affordable_seeds(entrant.complete(self._choice), horizon, TRIAL_SECONDS)
        return max(SEEDS, min(affordable, MOST_SEEDS, entrant.most_seeds or entrant.seeds))

    def _search_learning_rate(self, point: np.ndarray, start: Start) -> Found:
        """Go on with longer runs at the best values so far.  These mean nothing if no run has lowered the error."""
        choice, gamma = self._choice, start.gamma
        if self._score(point) <= self._score_of_miss(UNMOVED):
            self._limit_shares(point, min(HORIZON_GROWTH**2 * self._horizon, self._max_steps))
            choice, gamma = self._points.read(self._clipped(point))
        longer = Start(gamma, 2 * self._horizon, is_close=False)
        return Found(choice, self._entrant.runs_at(choice).search(longer, self._max_steps))

    def _search_with_schedule(self, start: Start) -> Found:
        """Lower the last error of a schedule of this length, and then find the shortest one at these values."""
        entrant = self._entrant
        runs = Schedules(entrant.runner, entrant.complete(self._choice))
        choice, gamma = self.lower_last_error(entrant.runner, start.gamma, runs.round_up(start.steps))
        return Found(choice, entrant.runs_at(choice).search(Start(gamma, start.steps, is_close=True), self._max_steps))

    # --- moves ---

    def _begin(self, point: np.ndarray, horizon: float) -> np.ndarray:
        """Start afresh with runs of this length: make them stable, tune the learning rate alone, and then all."""
        self._horizon = horizon
        self._runner = self._runner.fit_to_cost(self._entrant.complete(self._choice), STAYS * horizon)
        self._scores.clear()
        halving = self._points.along_length + self._points.along_shares
        safer = (point - count * halving for count in range(MAX_HALVINGS))
        point = next((one for one in safer if self._score(one) < self._score_of_miss(1)), point)
        point = self._tune_length(point)
        if self._runner.is_dear and not self._arrivals:  # its values wait for runs that arrive
            return point
        if (scanned := self._scan(point)) is not point:
            point = self._tune_length(scanned)
        is_nearly_there = self._score(point) < self._score_of_miss(NEARLY * self._target)
        if is_nearly_there and not self._arrivals and horizon < min(self._max_steps, SHORT_HORIZON):
            return point  # the next horizon lets runs arrive, and their steps are the better score
        return self._descend(self._trade_rates(point), direction=1)

    def _begin_at_lowest_floor(self) -> np.ndarray:
        """Find the values with the lowest error after a long run, and begin again there.

        A descent sees only the first arrival.  Among runs that all leave the target, it drifts to values that merely
        leave it later, and would miss those that stay.
        """
        choice, gamma = self._points.read(min(self._rejected, key=self._rejected.__getitem__))
        steps = int(min(MAX_STABILITY_STEPS, self._max_steps))
        choice, gamma = JointSearch(self._entrant, choice, steps).lower_last_error(self._entrant.runner, gamma, steps)
        return self._begin(self._points.of(gamma, choice), steps)

    def _look_widely(self, point: np.ndarray) -> np.ndarray:
        """Try points all over the ranges with few seeds, and descend from the best if it is faster."""
        if not self._is_cheap or self._runner.is_dear or not self._runner.allowance.allows_trial():
            return point
        runner, steps = replace(self._runner, search_seeds=SEARCH_SEEDS), self._fewest_steps
        lengths = point[0] + WIDE_LENGTHS[0], point[0] + WIDE_LENGTHS[1]
        spread = self._clipped(self._points.spread(WIDE_POINTS * (len(point) - 1), lengths))
        crossings = [self._run(runner, other, steps).crossing for other in spread]
        faster = [spread[index] for index in np.argsort(crossings)[:SEEDS] if crossings[index] < steps]
        if min(map(self._score, faster), default=math.inf) >= steps:
            return point
        best = self._fastest_stable()
        return point if best in (None, tuple(point)) else self._descend(np.array(best), direction=1)

    def _keep_margin(self, point: np.ndarray) -> np.ndarray:
        """Move the best point away from the edge of its shares, unless it is far slower there."""
        steps = self._arrivals[tuple(point)].steps
        earlier = self._horizon, self._scores, self._arrivals, self._highest
        if self._runner.is_dear or not self._limit_shares(point, max(LONG_ENOUGH * steps, MAX_STABILITY_STEPS)):
            return point
        self._horizon, self._scores, self._arrivals = min(MARGIN_PRICE * steps, self._max_steps), {}, {}
        self._tune_length(self._clipped(point))
        if best := self._fastest_stable():
            return np.array(best)
        self._horizon, self._scores, self._arrivals, self._highest = earlier
        self._runner.at_edge.append(self._entrant.complete(self._points.read(point)[0]))
        return point

    def _limit_shares(self, point: np.ndarray, steps: float) -> bool:
        """End the ranges of the shares below their edge, and return whether the point was too near to it."""
        if not self._runner.allowance.allows_trial():
            return False
        safe = largest_safe_shares(self._entrant, self._points, point, steps)
        if safe is not None:
            self._highest = np.where(self._points.along_shares, self._clipped(safe), self._highest)
        return safe is not None

    def _tune_length(self, point: np.ndarray) -> np.ndarray:
        """Tune the length of a step alone."""
        along = self._points.along_length

        def error_of_miss(move: float) -> float:
            return self._target * (self._score(point + move * along) / self._horizon - 1)

        again, self._has_surveyed = self._has_surveyed and self._runner.is_dear, True
        move = tune_coarsely(self._entrant.question, partial(self._is_better, point, along), error_of_miss, again=again)
        return self._clipped(point + move * along)

    def _trade_rates(self, point: np.ndarray) -> np.ndarray:
        """Move each second learning rate in long strides, and tune the length of a step anew after each.

        Two rates that multiply have a long and flat valley, which bends: a smaller outer one allows a longer step.
        Noise hides its slope from the short moves of a descent.
        """
        for axis, coordinate in enumerate(self._points.coordinates.values(), start=1):
            start = point
            for stride in (-RATE_STRIDE, RATE_STRIDE) if coordinate.is_rate else ():
                move = stride * np.eye(len(point))[axis]
                while self._score(other := self._climb(self._clipped(point + move), 0)) < BETTER * self._score(point):
                    point = other
                if point is not start:
                    break
        return point

    def _climb(self, point: np.ndarray, axis: int) -> np.ndarray:
        """Double or halve one coordinate while that helps."""
        along = np.eye(len(point))[axis]
        move = climbed(partial(self._is_better, point, along), 0, [1], (-MAX_HALVINGS, MAX_HALVINGS))
        return self._clipped(point + move * along)

    def _is_better(self, point: np.ndarray, along: np.ndarray, move: float, other: float) -> bool:
        return self._score(point + move * along) < self._score(point + other * along)

    def _scan(self, point: np.ndarray) -> np.ndarray:
        """Try each value across its range, and move it to its best place.  Return ``point`` itself if none moves."""
        for axis, coordinate in enumerate(self._points.coordinates.values(), start=1):
            is_moved = np.arange(len(point)) == axis
            if trials := [np.where(is_moved, place, point) for place in coordinate.scanned_places]:
                point = min([point, *trials], key=self._score)
        return point

    def _descend(self, point: np.ndarray, direction: int) -> np.ndarray:
        """Return the best stable point after one descent.  Its first simplex lies in this direction, 1 or -1."""
        before, rejected = self._fewest_steps, len(self._rejected)
        earlier = self._horizon, self._scores, self._arrivals
        # Only runs of one length record the same steps.  Among others, a record at a lucky step would decide.
        if SLACK * self._fewest_steps < GAIN * self._horizon:
            self._horizon, self._scores, self._arrivals = SLACK * self._fewest_steps, {}, {}
        self._score(point)
        if self._runner.is_dear:  # a simplex takes too many trials
            for axis in range(1, len(point)):
                point = self._climb(point, axis)
        else:
            self._run_nelder_mead(point, direction)
        if self._fastest_stable() is None:
            self._horizon, self._scores, self._arrivals = earlier
        best = self._fastest_stable() or min(self._scores, key=self._scores.__getitem__)
        # Runs that leave the target have drawn this descent away from those that stay.  The next one tests each leader.
        was_misled = not rejected and bool(self._rejected)
        self._may_gain = self._scores[best] < GAIN * before or was_misled
        return np.array(best)

    def _run_nelder_mead(self, point: np.ndarray, direction: int) -> None:
        signs = (-1 if one.is_share or one.is_decay else 1 for one in self._points.coordinates.values())
        moves = direction * np.array([0.5, *signs])
        halfway = point + moves / 2
        moves[halfway != self._clipped(halfway)] *= -1
        options = {
            "initial_simplex": np.vstack([point, point + np.diag(moves)]),
            "maxfev": TRIALS * len(point),
            "xatol": RESOLUTION,
            "fatol": math.inf,
        }
        known = len(self._scores)

        def stop_if_futile(_: np.ndarray) -> None:
            scores = list(self._scores.values())
            earlier = len(scores) - FUTILE_TRIALS * len(point)
            if not self._is_cheap and earlier >= known and min(scores) > BETTER * min(scores[:earlier]):
                raise StopIteration

        with np.errstate(invalid="ignore"):  # it subtracts the scores of diverged runs
            minimize(self._score, point, method="Nelder-Mead", options=options, callback=stop_if_futile)

    def _fastest_stable(self) -> Point | None:
        """The test for a late divergence takes a long run, so only a leader gets it."""
        by_speed = sorted(self._arrivals, key=self._scores.__getitem__)
        return next((point for point in by_speed if not self._diverges_later(point)), None)

    def _clipped(self, point: np.ndarray) -> np.ndarray:
        return point.clip(self._points.lowest, self._highest)

    # --- trials ---

    @property
    def _fewest_steps(self) -> float:
        return min((max(run.crossing, run.period) for run in self._arrivals.values()), default=math.inf)

    @property
    def _is_cheap(self) -> bool:
        return self._fewest_steps <= CHEAP_RUN and not self._entrant.question.has_costly_errors

    def _score(self, point: np.ndarray) -> float:
        """Return the number that is minimised; inf if the runs diverge, or if no work is left."""
        key = tuple(self._clipped(point))
        if key not in self._scores:
            trial = self._try_to_end if self._scores_last_error else self._try_to_target
            self._scores[key] = trial(key) if self._runner.allowance.allows_trial() else math.inf
        return self._scores[key]

    def _try_to_target(self, point: Point) -> float:
        """Score a run by its steps to the target."""
        run = self._run(self._runner, point, self._horizon)
        if run.diverged:
            return math.inf
        if math.isinf(run.steps):
            return self._score_of_miss(run.relative_error)
        steps = max(run.crossing, run.period)  # within the first round, no run is faster than another
        leads = steps < self._fewest_steps
        self._arrivals[point] = self._all_arrivals[point] = run
        # Where unstable runs arrive first, they would draw the whole descent towards them.
        return math.inf if leads and self._rejected and self._diverges_later(point) else steps

    def _run(self, runner: Runner, point: np.ndarray | Point, horizon: float) -> Convergence:
        choice, gamma = self._points.read(point)
        settings = self._entrant.complete(choice)
        return runner.run_to_accuracy(settings, gamma, self._eps, horizon, fresh=False)

    def _try_to_end(self, point: Point) -> float:
        """Score a run by its last error."""
        choice, gamma = self._points.read(point)
        runs = Schedules(self._runner, self._entrant.complete(choice))
        return runs.mean_final_error(gamma, int(self._horizon))

    def _score_of_miss(self, relative_error: float) -> float:
        """A run that misses the target is worse than those that arrive within the horizon."""
        return self._horizon * (1 + relative_error / self._target)

    def _diverges_later(self, point: Point) -> bool:
        """Test a run that has arrived, and reject it if it is unstable.  Without work, fresh seeds will test it."""
        if not self._runner.allowance.allows_trial():
            return False
        choice, gamma = self._points.read(point)
        settings, steps = self._entrant.complete(choice), self._arrivals[point].steps
        if not self._runner.diverges_later(settings, gamma, self._eps, steps):
            return False
        del self._arrivals[point]
        self._scores[point] = math.inf
        self._rejected[point] = steps
        return True
