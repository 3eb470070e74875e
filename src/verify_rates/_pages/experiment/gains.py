"""The times of a race, and the gains that follow from them."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple, cast

from verify_rates._job.compare.answer.comparison import Comparison
from verify_rates._job.compare.answer.old_phrases import ends_of
from verify_rates._job.compare.answer.result import Point, Study
from verify_rates._job.pricing.axes import READERS
from verify_rates._job.pricing.number_formats import format_quantity
from verify_rates._job.tuning.ranking import fastest, is_undecided
from verify_rates._pages.experiment.calls import LINK, at_best_batch, at_given_batch, method_at
from verify_rates._pages.experiment.stored_results import Stored
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.errors import UsageError
from verify_rates.theory._experiment import Asked, Contender, Race, Value, Varied

LEAST_DIGITS, MOST_DIGITS = 2, 8  # of a gain
ADVICE = "; take a wider one"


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
        """Whether it does best with the most batches that were tried, and these are less than a pass over all rows."""
        tried = self.study.tuning.batches if self.study.tuning else []
        is_most = len(tried) > 1 and self.point.tuned_batches == max(tried)
        return self.arrives and is_most and "accumulate" in ends_of(self.point)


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
            return f"only {arrived[0]} reaches the target" if arrived else "neither reaches the target"
        return _verdict(self.own.point, self.rival.point)

    def __str__(self) -> str:
        """The interval has all ratios that the two times' own intervals allow.

        The numbers get further digits until the rule, applied to them as they are printed, gives the same verdict.
        """
        if not (self.own.arrives and self.rival.arrives):
            return self.verdict
        own, rival = self.own.point, self.rival.point
        ratios = (rival.tuned / own.tuned, rival.tuned_low / own.tuned_high, rival.tuned_high / own.tuned_low)
        unit = replace(own, tuned=1, tuned_low=1, tuned_high=1)
        for digits in range(LEAST_DIGITS, MOST_DIGITS + 1):
            gain, low, high = (round_to_digits(ratio, digits) for ratio in ratios)
            if _verdict(unit, replace(rival, tuned=gain, tuned_low=low, tuned_high=high)) == self.verdict:
                break
        return f"{rough(gain, digits)} ({rough(low, digits)} to {rough(high, digits)}), {self.verdict}"


def _verdict(own: Point, rival: Point) -> str:
    winners = fastest([own, rival])
    if len(winners) == 2:
        return "undecided" if is_undecided([own, rival]) else "a tie"
    return "faster" if winners == (0,) else "slower"


@dataclass(frozen=True)
class Raced:
    """A race with its stored results."""

    race: Race
    stored: Stored

    def times(self, contender: Contender) -> list[Time]:
        """At the given batch, for each value of the condition."""
        return [self._at_given_batch(contender, value) for value in self.race.varied.values]

    @property
    def batches(self) -> list[int]:
        """The numbers of batches that the baseline could choose from."""
        race = self.race
        tuning = self._time(at_best_batch(race, race.baseline), race.baseline, race.varied.at).study.tuning
        return tuning.batches if tuning else []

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

    @property
    def over_rivals(self) -> list[Gain]:
        return [self._over(rival) for rival in self.race.rivals]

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
        named = cast(Sequence[str], call["methods"])  # the rivals that a controller brings come after them
        studies = dict(zip(named, comparison.studies[: len(named)], strict=True))
        study = studies[method_at(self.race, contender, value)]
        if name == comparison.axis:
            point = min(study.points, key=lambda one: abs(one.value - READERS[name](value, name)))
        else:
            (point,) = study.points
        return Time(contender.title, point, study, comparison)


def value_shown(varied: Varied, value: Value) -> str:
    name = varied.name
    return format_quantity(name, READERS[name](value, name)) if name in LINK else str(value)


def remarks_of(study: Study) -> list[str]:
    """Without their advice to a user of ``compare``."""
    return [remark.partition(ADVICE)[0] for remark in study.remarks]


def rough(factor: float, digits: int = LEAST_DIGITS) -> str:
    """With so many significant digits.

    >>> rough(0.2468), rough(1), rough(12345), rough(3.04e7), rough(12.34, 3)
    ('0.25', '1.0', '12,000', '30,000,000', '12.3')
    """
    if math.isinf(factor):
        return "∞"
    rounded = round_to_digits(factor, digits)
    return f"{rounded:,.0f}" if rounded >= 10 ** (digits - 1) else f"{rounded:#.{digits}g}"
