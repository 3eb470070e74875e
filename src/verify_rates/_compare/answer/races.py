"""Arrange a comparison as its short answer and its bars show it: one race of all methods for each problem.

A ``Sweep`` has the results over one range, of latencies or of bandwidths.  In it, a ``Study`` is one method on one
problem, with a ``Point`` for each network, whose ``tuned`` is the measured seconds.  Winners are decided network by
network, so a race regroups the points that way.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import chain

from verify_rates._compare.answer.doubts import list_doubts
from verify_rates._compare.answer.old_phrases import facts_of
from verify_rates._compare.answer.result import Point, Study
from verify_rates._compare.answer.text import Sweep, group_by_problem
from verify_rates._compare.answer.winners import count_asked, points_by_network
from verify_rates._tuning.ranking import fastest, tied

_SHARDS = re.compile(r" \(shards=\w+\)$")  # it ends the name of a problem that differs from another in its split alone


class Split(StrEnum):
    """How the samples were dealt, as the problem's option ``shards`` names it."""

    AT_RANDOM = "iid"
    BY_LABEL = "label"


WORKERS = {Split.AT_RANDOM: "IID data", Split.BY_LABEL: "non-IID data"}


@dataclass(frozen=True)
class Race:
    """All methods on one problem.

    Attributes
    ----------
    studies : one for each method.
    networks : the latency, the bandwidth and delta of each, as far as they are known.
    cases : for each network, the points of all methods.  Without runs, their times are the predicted ones.
    doubts : the warnings for which it has no winner.
    """

    studies: Sequence[Study]
    networks: Sequence[Mapping[str, float]]
    cases: Sequence[Sequence[Point]]
    doubts: Sequence[str]

    @property
    def split(self) -> Split | None:
        """How its samples were dealt to the workers."""
        return next((split for split in Split if split == facts_of(self.studies[0]).split), None)

    @property
    def problem(self) -> str:
        """Its name without the split."""
        return _SHARDS.sub("", self.studies[0].problem)

    @property
    def workers(self) -> str:
        """The words "IID data" or "non-IID data" if only the split tells it from another race; else empty."""
        return WORKERS[self.split] if self.split and self.problem != self.studies[0].problem else ""

    @property
    def name(self) -> str:
        return f"{self.problem}, {self.workers}" if self.workers else self.studies[0].problem

    @property
    def as_asked(self) -> Race:
        """The race among the methods that the user has asked for.  They keep their indices."""
        count = count_asked(self.studies)
        return replace(self, studies=self.studies[:count], cases=[points[:count] for points in self.cases])

    @property
    def winner(self) -> int:
        """The fastest method on the first network, where one must arrive.  Among tied ones, it is the headline's."""
        return max(tied(self.cases[0]), key=lambda method: len(self.gains(method)))

    def gains(self, method: int) -> list[float]:
        """Return the method's speed-ups over the first one, on the networks where it is clearly faster than that."""
        pairs = ((points[0], points[method]) for points in self.cases)
        # `fastest` gives the indices of all that may be first, so (1,) excludes a tie.
        return [baseline.tuned / own.tuned for baseline, own in pairs if fastest([baseline, own]) == (1,)]


def make_races(sweeps: Sequence[Sweep]) -> list[Race]:
    """Return a race for each problem.  A network that lies in both sweeps counts once."""
    all_networks = ({**sweep.fixed, sweep.axis: value} for sweep in sweeps for value in sweep.values)
    networks = list({frozenset(network.items()): network for network in all_networks}.values())
    races = []
    for groups in zip(*(group_by_problem(sweep.studies) for sweep in sweeps), strict=True):
        cases = points_by_network(sweeps, groups)
        if not groups[0][0].is_measured:
            cases = [[_as_predicted(point) for point in points] for points in cases]
        races.append(Race(groups[0], networks, cases, list_doubts(chain(*groups))))
    return races


def _as_predicted(point: Point) -> Point:
    """Put the predicted time in place of the measured one, so that one rule of ties serves both."""
    return replace(point, tuned=point.predicted, tuned_low=point.predicted, tuned_high=point.predicted)
