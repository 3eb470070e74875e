"""Why a bound lies above the tuned runs: runs at its own step size, and the exponents of tuned runs.

These take long, so a study has them only when somebody asks.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import replace
from functools import cached_property, partial

from verify_rates._compare.exponents import exponents, tuned_on_hard
from verify_rates._compare.lattice import Choice
from verify_rates._compare.plan import RANDOM_WORDS, Subject
from verify_rates._compare.result import Basis, Exponent, Gap, Pending, Point, Study
from verify_rates._compare.runner import Promise
from verify_rates._compare.testbeds import Testbed
from verify_rates._compare.worst_case import WorstCase

AS_FAR = 0.5  # the hard function stands for the class if it starts with this share of the data's first error


def with_gap(study: Study, subject: Callable[[], Subject]) -> Study:
    """The same study, whose gap, exponents and runs at the bound's step size are computed when they are first read."""
    if study.basis is Basis.RUNS:
        return study
    explained = _Explanation(subject)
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
    def __init__(self, subject: Callable[[], Subject]) -> None:
        self._make_subject = subject

    @cached_property
    def _subject(self) -> Subject:
        return self._make_subject()

    @cached_property
    def _twin(self) -> Testbed | None:
        """None if no hard function of the bound's class starts about as far away as the data."""
        bed, law = self._subject.bed, self._subject.law
        first_error = self._subject.judge.runner.first_error
        twin = bed.twin(within={"D" if bed.convex else "F0", *(law.letters if law else ())})
        return twin if first_error(twin) >= AS_FAR * first_error(bed) else None

    def hard(self, point: Point) -> float:
        return self._seconds_on(self._twin, point) if self._twin else math.nan

    def data(self, point: Point) -> float:
        return self._seconds_on(self._subject.bed, point)

    def at_numbers(self, point: Point) -> float:
        """The seconds by ``rate``, which is made for the length of the run on the hard function."""
        if not _has_one_step_size(point):
            return math.nan
        steps = round(min(point.bound, self.hard(point)) / point.pace)
        sharper = WorstCase(self._subject).rate(self._settings(point), Promise(point.gamma, steps))
        return math.nan if sharper.is_unchecked else point.pace * sharper.steps

    def gap(self, point: Point) -> Gap | None:
        if self._twin is None or not all(map(math.isfinite, (point.bound, point.hard, point.tuned))):
            return None
        runner = self._subject.judge.runner
        steps = tuned_on_hard(runner, self._twin, self._settings(point), runner.eps(self._subject.bed)).steps
        tuned = min(point.hard, steps * point.pace)
        factors = (point.bound / point.hard, point.hard / tuned, tuned / point.tuned)
        return Gap(point.value, *factors, at_numbers=point.at_numbers / point.hard)

    def exponents(self) -> list[Exponent]:
        subject = self._subject
        if subject.law is None:
            return []
        drifts = bool(subject.messages or "H" in subject.entry.counts or RANDOM_WORDS & subject.entry.words)
        return list(exponents(subject.judge, subject.bed.convex, drifts))

    def _settings(self, point: Point) -> dict[str, float]:
        return self._subject.complete(Choice.of(point.settings))

    def _seconds_on(self, bed: Testbed, point: Point) -> float:
        if not _has_one_step_size(point):
            return math.nan
        runner = self._subject.judge.runner
        promise = Promise(point.gamma, round(point.bound / point.pace))
        return point.pace * runner.as_promised(bed, self._settings(point), runner.eps(self._subject.bed), promise)


def _has_one_step_size(point: Point) -> bool:
    """Whether the bound promises the accuracy at a step size that does not decay."""
    return math.isfinite(point.bound) and math.isfinite(point.gamma)
