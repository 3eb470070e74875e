"""The times of a race, and the gains that follow from them."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple, cast

from verify_rates._compare.answer.comparison import Comparison
from verify_rates._compare.answer.result import Point, Study
from verify_rates._compare.answer.winners import fastest, is_undecided
from verify_rates._compare.question.axes import READERS
from verify_rates._compare.words import value_in_words
from verify_rates._pages.experiment.calls import LINK, at_best_batch, at_given_batch, method_at
from verify_rates._pages.experiment.stored import Stored
from verify_rates.errors import UsageError
from verify_rates.theory._experiment import Asked, Contender, Race, Value, Varied


class Time(NamedTuple):
    """The measurement of one contender under one condition, with the study and the comparison that hold it."""

    title: str
    point: Point
    study: Study
    comparison: Comparison

    @property
    def arrives(self) -> bool:
        return math.isfinite(self.point.tuned)

    @property
    def wants_more_batches(self) -> bool:
        """Whether it does best with the most batches that were tried."""
        tried = self.study.tuning.batches if self.study.tuning else []
        return self.arrives and len(tried) > 1 and self.point.tuned_batches == max(tried)


@dataclass(frozen=True)
class Gain:
    """The rival's time over that of the paper's method."""

    own: Time
    rival: Time

    def __post_init__(self) -> None:
        if self.own.study.accuracy != self.rival.study.accuracy:
            raise UsageError(f"{self.own.title} and {self.rival.title} have run to different targets; give them one.")

    @property
    def verdict(self) -> str:
        """By the rule with which ``compare`` names a winner."""
        arrived = [time.title for time in (self.own, self.rival) if time.arrives]
        if len(arrived) < 2:
            return f"only {arrived[0]} arrives" if arrived else "neither arrives"
        points = [self.own.point, self.rival.point]
        winners = fastest(points)
        if len(winners) == 2:
            return "undecided" if is_undecided(points) else "a tie"
        return "faster" if winners == (0,) else "slower"

    def __str__(self) -> str:
        """The interval has all ratios that the two times' own intervals allow."""
        if not (self.own.arrives and self.rival.arrives):
            return self.verdict
        own, rival = self.own.point, self.rival.point
        low, high = rough(rival.tuned_low / own.tuned_high), rough(rival.tuned_high / own.tuned_low)
        return f"{rough(rival.tuned / own.tuned)} ({low} to {high}), {self.verdict}"


@dataclass(frozen=True)
class Raced:
    """A race with its stored results."""

    race: Race
    stored: Stored

    def times(self, contender: Contender) -> list[Time]:
        """At the given batch, for each value of the condition."""
        return [self._at_given_batch(contender, value) for value in self.race.varied.values]

    @property
    def given_batch(self) -> Gain:
        return self._over(self.race.baseline)

    @property
    def best_batch(self) -> Gain | None:
        race = self.race
        if race.why_one_batch:
            return None
        return Gain(self._at_best_batch(race.method), self._at_best_batch(race.baseline))

    @property
    def own_idea(self) -> Gain | None:
        return self._over(self.race.switched_off) if self.race.switched_off else None

    def _over(self, rival: Contender) -> Gain:
        return Gain(*(self._at_given_batch(one, self.race.varied.at) for one in (self.race.method, rival)))

    def _at_given_batch(self, contender: Contender, value: Value) -> Time:
        return self._time(at_given_batch(self.race, contender, value), contender, value)

    def _at_best_batch(self, contender: Contender) -> Time:
        """The search among all batches is a local one, so it can miss what was found at the given batch."""
        value = self.race.varied.at
        searched = self._time(at_best_batch(self.race, contender), contender, value)
        arrived = [time for time in (searched, self._at_given_batch(contender, value)) if time.arrives]
        return min(arrived, key=lambda time: time.point.tuned, default=searched)

    def _time(self, call: Asked, contender: Contender, value: Value) -> Time:
        comparison, name = self.stored.comparison(call), self.race.varied.name
        studies = dict(zip(cast(Sequence[str], call["methods"]), comparison.studies, strict=True))
        study = studies[method_at(self.race, contender, value)]
        if name == comparison.axis:
            point = min(study.points, key=lambda one: abs(one.value - READERS[name](value, name)))
        else:
            (point,) = study.points
        return Time(contender.title, point, study, comparison)


def value_shown(varied: Varied, value: Value) -> str:
    name = varied.name
    return value_in_words(name, READERS[name](value, name)) if name in LINK else str(value)


def rough(factor: float) -> str:
    """Two digits.

    >>> rough(0.2468), rough(1), rough(12345), rough(3e7)
    ('0.25', '1.0', '12,000', '10^7')
    """
    if math.isinf(factor):
        return "∞"
    rounded = float(f"{factor:.2g}")
    if rounded >= 1e6:
        return f"10^{round(math.log10(rounded))}"
    return f"{rounded:,.0f}" if rounded >= 10 else f"{rounded:#.2g}"
