"""Decide where each setting stands among its rivals.  The text, the rows and the LaTeX table only mark that.

Settings are rivals if they have the same network and the same task.  On a network they are ranked by their seconds.
Without one, they are ranked by their communication: in rounds and in bits, and then in steps.  Ties and doubts follow
the rules of ``compare``.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from enum import StrEnum
from typing import NamedTuple

from verify_rates._experiment.caveats import Kind
from verify_rates._guarantees.grid import Place
from verify_rates._guarantees.sweep.record import Record
from verify_rates._tuning.ranking import TIE, fastest, tied

WITHOUT_NETWORK = ("rounds", "bits", "steps")


class Rank(StrEnum):
    """The values are stored in the rows, so they cannot change."""

    FIRST = "first"
    TIED = "tied"
    UNDECIDED = "undecided"
    BEHIND = "behind"
    UNRANKED = "unranked"


class Standing(NamedTuple):
    """The ``ratio`` is a setting's cost over the least one of its race."""

    rank: Rank = Rank.UNRANKED
    ratio: float = math.nan


class Rival(NamedTuple):
    """The costs of one setting in one unit.  ``given_up`` is when its runs were cut."""

    tuned: float
    tuned_low: float
    tuned_high: float
    tuned_by_start: Sequence[float]
    given_up: float

    @classmethod
    def of(cls, record: Record, unit: str) -> Rival:
        tuned = record.tuned
        assert tuned is not None
        cost, low, high, cut_at = (one.of(unit) for one in (tuned.cost, tuned.low, tuned.high, tuned.cut_at))
        if math.isnan(cost) and not math.isfinite(cut_at):  # its bits could not be counted, so it has not lost
            cut_at = 0
        return cls(cost, low, high, tuned.seconds_by_start if unit == "seconds" else (), cut_at)


def units_of(records: Sequence[Record]) -> Sequence[str]:
    """Return the units by which these settings are ranked, the most important one first."""
    return ("seconds",) if all(record.network for record in records) else WITHOUT_NETWORK


def units_to_print(records: Sequence[Record]) -> Sequence[str]:
    return [unit for unit in units_of(records) if unit != "steps" or any(one.has_local_steps for one in records)]


def case_of(record: Record) -> Place:
    """Return what the rivals of one race share.  Several methods are compared on each graph, and not across them."""
    setting = record.setting
    has_graphs = {"method", "topology"} <= setting.labels.keys()
    return (*setting.place, ("topology", setting.typed("topology"))) if has_graphs else setting.place


def group_by_case(records: Sequence[Record]) -> dict[Place, list[Record]]:
    return _grouped(records, case_of)


def group_by_place(records: Sequence[Record]) -> dict[Place, list[Record]]:
    return _grouped(records, lambda record: record.setting.place)


def _grouped(records: Sequence[Record], key: Callable[[Record], Place]) -> dict[Place, list[Record]]:
    groups: dict[Place, list[Record]] = {}
    for record in records:
        groups.setdefault(key(record), []).append(record)
    return groups


def why_no_winner(race: Sequence[Record]) -> str:
    if len({record.measure for record in race if record.was_tuned}) > 1:
        return "the settings are timed by different errors"
    if any(record.has(Kind.DOUBTFUL_ORDER) for record in race):
        return "a warning below puts the order in doubt"
    if not any(record.tuned and math.isfinite(record.tuned.cost.steps) for record in race):
        return "no tuned run reaches the target"
    return ""


def rank_race(race: Sequence[Record], unit: str) -> list[Standing]:
    if len(race) < 2 or why_no_winner(race):
        return [Standing()] * len(race)
    return rank_costs([Rival.of(record, unit) for record in race])


def rank_costs(rivals: Sequence[Rival]) -> list[Standing]:
    """Runs that were cut before any other had arrived have not lost."""
    close = tied(rivals)
    if not close:
        return [Standing()] * len(rivals)
    least = min(rivals[index].tuned for index in close)
    cut_early = {index for index, rival in enumerate(rivals) if rival.given_up < TIE * least}
    contenders = {*fastest(rivals), *cut_early}

    def rank(index: int) -> Rank:
        if index not in contenders:
            return Rank.BEHIND
        if len(contenders) == 1:
            return Rank.FIRST
        return Rank.TIED if index in close and len(close) > 1 else Rank.UNDECIDED

    return [Standing(rank(index), rival.tuned / least if least else math.nan) for index, rival in enumerate(rivals)]


def find_standings(records: Sequence[Record], unit: str) -> dict[str, Standing]:
    """Return those of all settings, by their names."""
    return {
        record.setting.name: standing
        for race in group_by_case(records).values()
        for record, standing in zip(race, rank_race(race, unit), strict=True)
    }


def list_leaders(race: Sequence[Record], unit: str) -> list[Record]:
    """Return the best setting, and those that are not clearly worse; none if no winner may be named."""
    ranks = [standing.rank for standing in rank_race(race, unit)]
    leaders = [record for record, rank in zip(race, ranks, strict=True) if rank not in (Rank.BEHIND, Rank.UNRANKED)]
    return [] if any(math.isnan(Rival.of(record, unit).tuned) for record in leaders) else leaders


def list_leaders_by_momentum(records: Sequence[Record]) -> set[str]:
    """Name the runs that lead a race in which all leaders have momentum, while another setting lacks it."""
    names = set()
    for race in group_by_case(records).values():
        leaders = {record.setting.name_of_runs for record in list_leaders(race, units_of(records)[0])}
        with_momentum = {record.setting.name_of_runs for record in race if record.tuned and record.tuned.has_momentum}
        methods = {record.setting.experiment._method.name for record in race}
        lacks_baseline = len(methods) > 1 and "sgd_momentum" not in methods
        if lacks_baseline and leaders <= with_momentum and len(with_momentum) < len(race):
            names |= leaders
    return names
