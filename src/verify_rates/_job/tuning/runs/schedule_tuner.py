"""Tune a linear schedule: find the shortest one that ends at the accuracy, and its peak step size gamma.

The schedule raises the step size to gamma and then lowers it to 0.  Such a run is accurate only at its end, so it is
never cut short.  The whole schedule is stretched until a shorter and a longer one lie on both sides of the accuracy.
The steps are interpolated between these two, in the logarithm of the length.

``ScheduleSearch.search`` doubles or halves the length, and tunes gamma at each with few seeds.  ``confirm`` refines
gamma, and measures the steps with fresh seeds.  The ``settings``, such as H and delta, stay fixed here.
"""

import math
from dataclasses import dataclass

import numpy as np

from verify_rates._job.pricing.settings import Choice, Settings
from verify_rates._job.tuning.question.scope import CONSTANT
from verify_rates._job.tuning.runs.curves import resample_seeds, round_up_to_rounds
from verify_rates._job.tuning.runs.runner import DECIMALS, FRESH_SEED_OFFSET, MAX_STEPS, Convergence, Run, Runner
from verify_rates._job.tuning.runs.step_size_search import (
    BETTER,
    MAX_HALVINGS,
    MIN_STEPS_TO_STALL,
    PATIENCE,
    STALLED,
    Ending,
    Start,
    StepSizeSearch,
    Tuned,
    survey_step_sizes,
)
from verify_rates._support.line_search import climbed
from verify_rates.theory._quadratic.prediction.curve import DIVERGED

RECORDS = 16  # errors that a run with fresh seeds records
LATE_RECORDS, LATE_SHARE = 8, 0.1  # of a noisy search at a constant step size, and the share of its steps with these
LENGTH_RATIO = 1.5  # ratio of the two lengths that fresh seeds measure
# An estimate may lie outside the two lengths by this multiple of their logarithmic distance.
MAX_EXTRAPOLATION = 1
TINY = 1e-300  # stands for an error of 0 under a logarithm


@dataclass(frozen=True)
class Schedules:
    """The runs of one choice of settings, for all lengths and peak step sizes."""

    runner: Runner
    settings: Settings

    def round_up(self, steps: float) -> int:
        """Round the steps up to whole rounds."""
        return int(round_up_to_rounds(steps, self.runner.steps_per_round(self.settings)))

    def shorten(self, steps: int, factor: float) -> int:
        """Divide the steps by the factor, and round down to whole rounds.  Less than one round gives 0."""
        period = self.runner.steps_per_round(self.settings)
        return int(steps / factor) // period * period

    def plan_run(self, gamma: float, steps: int, fresh: bool) -> Run:
        """Choose the records and the seeds.  The search needs only the last error, unless workers can drift apart."""
        runner = self.runner
        every = self.round_up(steps / RECORDS) if fresh or "topology" in runner.options else steps
        seeds = runner.count_seeds(self.settings, steps=1, fresh=fresh)  # as many for every length
        seed = runner.seed + FRESH_SEED_OFFSET if fresh else runner.seed
        run = Run(Choice(self.settings), gamma, steps, every, seeds, seed, schedule=runner.schedule)
        if every < steps or fresh or runner.schedule != CONSTANT or not runner.is_random(self.settings):
            return run
        # At a constant step size that is far too long, the error jumps about, and one record can be lucky.
        every = self.round_up(LATE_SHARE * steps / LATE_RECORDS)
        return run._replace(every=every, late_records=min(LATE_RECORDS, 1 + int(LATE_SHARE * steps) // every))

    def final_errors(self, gamma: float, steps: int, fresh: bool) -> np.ndarray:
        """Return each seed's last error, or the mean of its late ones; inf where it diverges.

        After 0 steps it is the first error.
        """
        run = self.plan_run(gamma, max(steps, 1), fresh)
        record = self.runner.record(run)
        last = record.values[:, -max(1, run.late_records) :].mean(axis=1) if steps else record.values[:, 0]
        scale = abs(record.values[0, 0])
        if self.runner.question.goal.is_loss:  # the first loss may be 0, which would leave no room
            scale = max(scale, 1)
        is_bounded = np.abs(last) < DIVERGED * scale
        return np.where(is_bounded & (not (record.drifts or record.raises_loss)), last, np.inf)

    def mean_final_error(self, gamma: float, steps: int, fresh: bool = False) -> float:
        return float(self.final_errors(gamma, steps, fresh).mean())

    def tune_gamma(self, gamma: float, steps: int, stride: float = 1) -> float:
        """Hill-climb in log2(gamma) to the least final error.  A negative stride tries shorter step sizes first."""
        first = self.runner.first_error()

        def error_at(log_gamma: float) -> float:
            return self.mean_final_error(2**log_gamma, steps)

        log_gamma = round(math.log2(gamma) / stride) * stride
        ends = log_gamma - MAX_HALVINGS, log_gamma + MAX_HALVINGS
        while error_at(log_gamma) > first and log_gamma > ends[0]:  # come down to where the error falls at all
            log_gamma -= 1
        return 2 ** climbed(lambda candidate, other: error_at(candidate) < error_at(other), log_gamma, [stride], ends)

    def tune_past_plateau(self, gamma: float, steps: int, stride: float = 1) -> float:
        """Do the same, but survey distant step sizes too if the climb leaves a loss at its start."""
        gamma = self.tune_gamma(gamma, steps, stride)
        if not self.runner.question.goal.is_loss or self.has_learnt(gamma, steps):
            return gamma
        return self.tune_gamma(self.survey(gamma, steps, enough=BETTER)[0], steps)

    def survey(self, guess: float, steps: int, enough: float) -> list[float]:
        """Return widely spaced step sizes around the best one, sorted by their final errors."""
        guess, shares = 2.0 ** round(math.log2(guess)), dict[float, float]()

        def share_at(log_factor: float) -> float:
            gamma = guess * 2**log_factor
            return shares.setdefault(gamma, self.share_of_start(gamma, steps))

        survey_step_sizes(lambda one, other: share_at(other) > share_at(one), share_at, enough=enough)
        return sorted(shares, key=shares.__getitem__)

    def has_learnt(self, gamma: float, steps: int) -> bool:
        """Return whether the final error is clearly below the first one."""
        return self.share_of_start(gamma, steps) < BETTER

    def share_of_start(self, gamma: float, steps: int) -> float:
        first = self.runner.first_error()
        return 1 + (self.mean_final_error(gamma, steps) - first) / (abs(first) or 1)  # a loss may be negative

    def interpolate_length(self, lengths: tuple[int, int], errors: tuple[float, float], eps: float) -> float:
        """Estimate the length at which the error is eps, from the final errors at a short and a long one.

        A loss is taken to be linear in the logarithm of the length, and any other error to follow a power law.  The
        length is not yet rounded to whole rounds.
        """
        short, long = lengths
        heights = np.array([*errors, eps])
        before, after, wanted = heights if self.runner.question.goal.is_loss else np.log(np.maximum(heights, TINY))
        can_interpolate = short and math.inf > before > after
        if not can_interpolate:
            return long if errors[1] <= eps else self.round_up(LENGTH_RATIO * long)
        fraction = np.clip((before - wanted) / (before - after), -MAX_EXTRAPOLATION, 1 + MAX_EXTRAPOLATION)
        return float(round(short * (long / short) ** fraction, DECIMALS))

    def report_miss(self, gamma: float, steps: int, ending: Ending, fresh: bool = False) -> Tuned:
        """Return the result of a search whose last schedule has missed the accuracy."""
        level = self.relative_error(self.mean_final_error(gamma, steps, fresh))
        convergence = Convergence(
            math.inf, level, diverged=ending is Ending.DIVERGES, draws=[], run=self.plan_run(gamma, steps, fresh)
        )
        return Tuned(gamma, convergence, steps, ending)

    def relative_error(self, error: float) -> float:
        """Return the error as a fraction of the first one."""
        offset = self.runner.error_offset()
        return (error - offset) / (self.runner.first_error() - offset)


class ScheduleSearch(StepSizeSearch):
    """The search for a schedule's peak step size, and for the shortest length that ends at the accuracy eps."""

    @property
    def _runs(self) -> Schedules:
        return Schedules(self.runner, self.settings)

    def search(self, start: Start, max_steps: float) -> Tuned:
        """Find the shortest schedule up to ``max_steps`` that reaches eps, with the step size tuned at each length."""
        runs = self._runs
        longest = runs.round_up(min(max_steps, MAX_STEPS))
        short, long = 0, min(longest, runs.round_up(start.steps))
        gamma_by_length = {0: start.gamma, long: runs.tune_past_plateau(start.gamma, long)}

        def error_at(length: int) -> float:
            return runs.mean_final_error(gamma_by_length[length], length)

        # Double the length until the schedule reaches eps.
        while (error := error_at(long)) > self.eps:
            if math.isinf(error):
                return runs.report_miss(gamma_by_length[long], long, Ending.DIVERGES)
            if long >= longest or not self.runner.allowance.allows_trial():
                return runs.report_miss(gamma_by_length[long], long, Ending.CUT)
            is_long = long >= min(MIN_STEPS_TO_STALL.values())
            if is_long and runs.relative_error(error) > STALLED * runs.relative_error(error_at(short)):
                return runs.report_miss(gamma_by_length[long], long, Ending.STALLS)
            short, long = long, min(2 * long, longest)
            gamma_by_length[long] = runs.tune_past_plateau(gamma_by_length[short], long, stride=-1)

        # If the first guess has reached it, halve the length until one fails.
        while not short and (half := runs.shorten(long, 2)):
            gamma_by_length[half] = runs.tune_gamma(gamma_by_length[long], half)
            short, long = (half, long) if error_at(half) > self.eps else (0, half)

        steps = runs.round_up(runs.interpolate_length((short, long), (error_at(short), error_at(long)), self.eps))
        run = runs.plan_run(gamma_by_length[long], long, fresh=False)
        convergence = Convergence(steps, runs.relative_error(error_at(long)), diverged=False, draws=[], run=run)
        return Tuned(run.gamma, convergence, long, Ending.REACHED)

    def confirm(self, found: Tuned) -> Tuned:
        """Refine the step size of a search to a factor of sqrt(2), and measure it with fresh seeds."""
        if found.ending is not Ending.REACHED:
            return found
        gamma = self._runs.tune_gamma(found.gamma, int(found.horizon), stride=0.5)
        return self.measure_at_or_below(gamma, found.convergence.steps)

    def expected_steps(self, steps: float, length: float) -> float:
        """Return the expected steps for which :meth:`measure` begins with a schedule of this length."""
        return (length - 1 / 2) / math.sqrt(LENGTH_RATIO)  # the half keeps a rounding error from adding a round

    def measure(self, gamma: float, expected: float) -> Tuned:
        """Find the length that fresh seeds need at this step size.  They are given up far beyond the expected one."""
        runs = self._runs

        # Begin with two lengths around the expected one, and shift them until eps lies between their errors.
        long = runs.round_up(expected * math.sqrt(LENGTH_RATIO))
        short = runs.shorten(long, LENGTH_RATIO)
        while (error := runs.mean_final_error(gamma, long, fresh=True)) > self.eps:
            if long > PATIENCE * expected or math.isinf(error):
                return runs.report_miss(gamma, long, Ending.CUT, fresh=True)
            short, long = long, runs.round_up(LENGTH_RATIO * long)
        while short and runs.mean_final_error(gamma, short, fresh=True) <= self.eps:
            short, long = runs.shorten(short, LENGTH_RATIO), short

        before, after = (runs.final_errors(gamma, length, fresh=True) for length in (short, long))

        def steps_of_seeds(seeds: np.ndarray | slice) -> float:
            return runs.interpolate_length((short, long), (before[seeds].mean(), after[seeds].mean()), self.eps)

        crossing = steps_of_seeds(slice(None))
        convergence = Convergence(
            runs.round_up(crossing),
            runs.relative_error(after.mean()),
            diverged=False,
            draws=[steps_of_seeds(seeds) for seeds in resample_seeds(len(after))],
            run=runs.plan_run(gamma, long, fresh=True),
            crossing=crossing,
            period=self.runner.steps_per_round(self.settings),
        )
        return Tuned(gamma, convergence, long, Ending.REACHED)
