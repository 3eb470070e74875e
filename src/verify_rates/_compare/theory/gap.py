"""Why a bound lies above the tuned runs: runs at its own step size, and the exponents of tuned runs.

The *twin* is our own hard function with the constants of the user's problem.  Let *hard* be the seconds of a run on it
at the bound's step size, and *best* those at a tuned one.  On one network (a *point*), the gap then has three factors:

    bound/measured = (bound/hard) * (hard/best) * (best/measured).

They are due to the proof, the short step, and the easier data.  The runs take long, so ``with_gap`` gives the results
of a method (its *study*) only ``Pending`` values, which are computed when they are first read.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import replace
from functools import cached_property, partial

from verify_rates._compare.answer.result import Basis, Exponent, Gap, Pending, Point, Study
from verify_rates._compare.question.settings import (
    BATCHES,
    without_batches,
)
from verify_rates._compare.question.task import Task
from verify_rates._support.later import later

with later():
    from verify_rates._compare.theory.bounded import Bounded
    from verify_rates._compare.theory.exponents import exponents, tuned_on_hard
    from verify_rates._compare.theory.hard import twin_of
    from verify_rates._compare.theory.promises import Promise, as_promised
    from verify_rates._compare.theory.worst_case import WorstCase

AS_FAR = 0.5  # the hard function stands for the class if it starts with this share of the data's first error


def with_gap(study: Study, bounded: Callable[[], Bounded]) -> Study:
    """The same study, whose gap, exponents and runs at the bound's step size are computed when they are first read."""
    if study.basis is Basis.RUNS:
        return study
    explained = _Explanation(bounded)
    middle = len(study.points) // 2
    points = [
        replace(
            point,
            hard=Pending(partial(explained.hard, point), math.nan),
            data=Pending(partial(explained.data, point), math.nan),
        )
        for point in study.points
    ]
    if study.basis in (Basis.THEOREM, Basis.CLAIM) and math.isnan(study.points[middle].at_numbers):
        sharper = Pending(partial(explained.at_numbers, study.points[middle]), math.nan)
        points[middle] = Point(**vars(points[middle]) | {"at_numbers": sharper})
    gap = None if study.basis is Basis.ORDER else Pending(partial(explained.gap, points[middle]), None)
    return replace(study, points=points, gap=gap, exponents=Pending(explained.exponents, ()))


class _Explanation:
    def __init__(self, bounded: Callable[[], Bounded]) -> None:
        self._make_bounded = bounded

    @cached_property
    def _bounded(self) -> Bounded:
        return self._make_bounded()

    @property
    def _task(self) -> Task:
        return self._bounded.subject.task

    def _twin(self, point: Point) -> Task | None:
        """None if no hard function of the bound's class starts about as far away as the data."""
        task, law = self._task, self._bounded.law
        first_error = self._bounded.judge.runner.first_error
        twin = twin_of(task, point.batches, within={"D" if task.convex else "F0", *(law.letters if law else ())})
        return twin if first_error(twin) >= AS_FAR * first_error(task) else None

    def hard(self, point: Point) -> float:
        twin = self._twin(point)
        return self._seconds_on(twin, point) if twin else math.nan

    def data(self, point: Point) -> float:
        return self._seconds_on(self._task, point)

    def at_numbers(self, point: Point) -> float:
        """The seconds by ``rate``, which is made for the length of the run on the hard function."""
        if not _has_one_step_size(point):
            return math.nan
        steps = round(min(point.bound, self.hard(point)) / point.pace)
        sharper = WorstCase(self._bounded).rate(self._settings(point, self._task), Promise(point.gamma, steps))
        return math.nan if sharper.is_unchecked else point.pace * sharper.steps

    def gap(self, point: Point) -> Gap | None:
        twin = self._twin(point)
        if twin is None or not all(map(math.isfinite, (point.bound, point.hard, point.tuned))):
            return None
        runner = self._bounded.judge.runner
        steps = tuned_on_hard(runner, twin, self._settings(point, twin), runner.eps(self._task)).steps
        tuned = min(point.hard, steps * point.pace)
        factors = (point.bound / point.hard, point.hard / tuned, tuned / point.tuned)
        return Gap(point.value, *factors, at_numbers=point.at_numbers / point.hard)

    def exponents(self) -> list[Exponent]:
        subject = self._bounded.subject
        if self._bounded.law is None:
            return []
        drifts = bool(subject.messages or subject.entry.round_length or subject.entry.tosses_coins)
        return list(exponents(self._bounded.judge, subject.task.convex, drifts))

    def _settings(self, point: Point, task: Task) -> dict[str, float]:
        """The hard function has the noise of all batches together."""
        settings = self._bounded.complete(point.settings | {BATCHES: point.batches})
        return without_batches(settings) if task.is_hard else settings

    def _seconds_on(self, task: Task, point: Point) -> float:
        if not _has_one_step_size(point):
            return math.nan
        runner = self._bounded.judge.runner
        promise = Promise(point.gamma, round(point.bound / point.pace))
        return point.pace * as_promised(runner, task, self._settings(point, task), runner.eps(self._task), promise)


def _has_one_step_size(point: Point) -> bool:
    """Whether the bound promises the accuracy at a step size that does not decay."""
    return math.isfinite(point.bound) and math.isfinite(point.gamma)
