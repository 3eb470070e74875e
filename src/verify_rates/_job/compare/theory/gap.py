"""Explain why a bound lies so far above the tuned runs.

On one network, the gap has two factors, as in ``explain()``:

    proved/tuned = (proved/forced) * (forced/tuned).

A better proof can gain at most the first.  The second belongs to the class, whose hardest function is slower than the
user's problem.  The runs at the bound's own step size take long, so ``add_pending_gap`` adds only ``Pending`` values to
a result, which are computed when they are first read.

The details of a comparison print the factors, which tell whether a better proof could close the gap.
"""

import math
from collections.abc import Callable
from dataclasses import replace
from functools import cached_property, partial

from verify_rates._job.compare.answer.result import Basis, Exponent, Gap, Pending, Point, Study
from verify_rates._job.pricing.settings import BATCHES, without_batches
from verify_rates._job.tuning.question.task import Task
from verify_rates._support.lazy_imports import later

with later():
    from verify_rates._job.compare.theory.bounded_method import BoundedMethod
    from verify_rates._job.compare.theory.exponents import measure_exponents
    from verify_rates._job.compare.theory.hard_tasks import make_hard_twin
    from verify_rates._job.compare.theory.promises import Promise, run_at_promised_step

# The hard function stands for the class if it starts with this fraction of the data's first error.
MIN_FIRST_ERROR = 0.5


def add_pending_gap(study: Study, bounded: Callable[[], BoundedMethod]) -> Study:
    """Return the study with a gap, exponents and runs at the bound's step size that are computed on demand."""
    if study.basis is Basis.RUNS:  # the method has no bound
        return study
    explained = _Explanation(bounded)
    middle = len(study.points) // 2
    points = [
        replace(
            point,
            hard=Pending(partial(explained.seconds_on_hard, point), math.nan),
            data=Pending(partial(explained.seconds_on_data, point), math.nan),
        )
        for point in study.points
    ]

    # The gap is explained on the middle network alone.  There `rate` also proves a bound for just these values of the
    # parameters, whose seconds are `at_numbers`.  They show how much a formula loses by covering all values.
    if study.basis in (Basis.THEOREM, Basis.CLAIM) and math.isnan(study.points[middle].at_numbers):
        sharper = Pending(partial(explained.seconds_by_rate, study.points[middle]), math.nan)
        # `replace` would read the pending fields, and so start their runs.
        sharpened: dict = vars(points[middle]) | {"at_numbers": sharper}
        points[middle] = Point(**sharpened)
    has_unknown_constants = study.basis is Basis.ORDER  # a claim in O(...), whose seconds are known up to a factor
    gap = None if has_unknown_constants else _split_gap(points[middle])
    return replace(study, points=points, gap=gap, exponents=Pending(explained.exponents, ()))


def _split_gap(point: Point) -> Gap | None:
    """Return the factors at this point; None if one of the times is missing."""
    if not all(map(math.isfinite, (point.bound, point.forced, point.tuned))):
        return None
    return Gap(point.value, proof=point.bound / point.forced, easy_data=point.forced / point.tuned)


class _Explanation:
    """Makes the runs that explain a gap.  The bound itself is looked up only when the first is needed."""

    def __init__(self, bounded: Callable[[], BoundedMethod]) -> None:
        self._make_bounded = bounded

    @cached_property
    def _stated(self) -> BoundedMethod:
        return self._make_bounded()

    @cached_property
    def _bounded(self) -> BoundedMethod:
        return self._stated.for_times()

    @property
    def _task(self) -> Task:
        return self._bounded.entrant.task

    def _hard_twin(self, point: Point) -> Task | None:
        """Return the hard function with the problem's constants; None if it cannot start about as far away."""
        task, formula = self._task, self._bounded.formula
        first_error = self._bounded.tester.runner.first_error
        # The same bound must cover the twin.  So at the start, its squared distance D or its gap F0 may not exceed the
        # problem's, and neither may any other first error among the symbols of the formula.
        symbols_of_bound = formula.letters if formula else ()
        constants = self._bounded.hard_constants(point.settings | {BATCHES: point.batches})
        twin = make_hard_twin(task, constants, within={"D" if task.convex else "F0", *symbols_of_bound})
        return twin if first_error(twin) >= MIN_FIRST_ERROR * first_error(task) else None

    def seconds_on_hard(self, point: Point) -> float:
        """Return the seconds of a run on the hard function, at the bound's settings and step size."""
        twin = self._hard_twin(point)
        return self._seconds_on(twin, point) if twin else math.nan

    def seconds_on_data(self, point: Point) -> float:
        """Return the seconds of the same run on the user's problem."""
        return self._seconds_on(self._task, point)

    def seconds_by_rate(self, point: Point) -> float:
        """Return the seconds of a proof for just these settings and this step size."""
        return point.pace * self._bounded.steps_at_rate(self._settings(point, self._task), point.gamma)

    def exponents(self) -> list[Exponent]:
        """Measure the power with which the steps grow in H, tau, the noise and so on, in runs and in the formula."""
        entrant = self._stated.entrant
        if self._stated.formula is None:
            return []
        # Heterogeneity is varied only for a method that compresses, takes local steps or draws at random.
        feels_heterogeneity = bool(entrant.messages or entrant.entry.round_length or entrant.entry.tosses_coins)
        return list(measure_exponents(self._stated.tester, entrant.task.convex, feels_heterogeneity))

    def _settings(self, point: Point, task: Task) -> dict[str, float]:
        """Return the bound's settings.

        The hard function needs no batches, since its noise is already divided by them.
        """
        settings = self._bounded.complete(point.settings | {BATCHES: point.batches})
        return without_batches(settings) if task.is_hard else settings

    def _seconds_on(self, task: Task, point: Point) -> float:
        """Return the seconds of a run on this task, at the bound's settings and step size."""
        if not _has_one_step_size(point):
            return math.nan
        runner = self._bounded.tester.runner
        promise = Promise(point.gamma, round(point.bound / point.pace))
        return point.pace * run_at_promised_step(
            runner, task, self._settings(point, task), runner.eps(self._task), promise
        )


def _has_one_step_size(point: Point) -> bool:
    """Return whether the bound promises the accuracy at a step size that does not decay."""
    return math.isfinite(point.bound) and math.isfinite(point.gamma)
