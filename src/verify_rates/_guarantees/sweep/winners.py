"""Say whose tuned runs win where, and whether the proofs agree.

Settings are rivals if they have the same network and the same task.  On a network they are ranked by their seconds.
Without one, they are ranked by their communication: in rounds and in bits, and then in steps.  Ties and doubts follow
the rules of ``compare``.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple, TypeVar

from verify_rates._experiment.caveats import Kind
from verify_rates._guarantees.grid import Place
from verify_rates._guarantees.sweep.record import Record, has_only_given_rates
from verify_rates._guarantees.sweep.remarks import name_of_rival
from verify_rates._guarantees.tuned_bound import RATE_SPACING
from verify_rates._guarantees.verdict import Verdict
from verify_rates._pricing.number_formats import format_range, format_ratio
from verify_rates._support.lists import join_with_and
from verify_rates._tuning.ranking import TIE, fastest, is_undecided

NO_RANKING = "The learning rates are not tuned by runs, so this is no ranking."
BY_DEFAULTS = "Untuned defaults can change this order. Give their values, or vary them too."
WITHOUT_NETWORK = ("rounds", "bits", "steps")
Value = TypeVar("Value")


class Rival(NamedTuple):
    """The costs of one setting in one unit.  ``given_up`` is when its runs were cut."""

    name: str
    tuned: float
    tuned_low: float
    tuned_high: float
    tuned_by_start: Sequence[float]
    given_up: float
    proved: float


Races = Mapping[Place, Sequence[Record]]


def units_of(records: Sequence[Record]) -> Sequence[str]:
    """Return the units by which these settings are ranked, the most important one first."""
    return ("seconds",) if all(record.network for record in records) else WITHOUT_NETWORK


def units_to_print(records: Sequence[Record]) -> Sequence[str]:
    return [unit for unit in units_of(records) if unit != "steps" or any(one.has_local_steps for one in records)]


def group_by_place(records: Sequence[Record]) -> dict[Place, list[Record]]:
    groups: dict[Place, list[Record]] = {}
    for record in records:
        groups.setdefault(record.setting.place, []).append(record)
    return groups


def _as_rivals(race: Sequence[Record], unit: str) -> list[Rival]:
    rivals = []
    for record in race:
        tuned = record.tuned
        assert tuned is not None
        cost, low, high, cut_at = (one.of(unit) for one in (tuned.cost, tuned.low, tuned.high, tuned.cut_at))
        if math.isnan(cost) and not math.isfinite(cut_at):  # its bits could not be counted, so it has not lost
            cut_at = 0
        by_start = tuned.seconds_by_start if unit == "seconds" else ()
        proved = record.checked.costs["proved"].of(unit) if record.has_comparable_bound else math.inf
        rivals.append(Rival(name_of_rival(record), cost, low, high, by_start, cut_at, proved))
    return rivals


def list_leaders(race: Sequence[Record], unit: str) -> list[Record]:
    """Return the best setting, and those that are not clearly worse; none if no winner may be named."""
    if len(race) < 2 or _why_no_winner(race):
        return []
    rivals = _as_rivals(race, unit)
    first = fastest(rivals)
    return [race[index] for index in first] if first and not _given_up_early(rivals) else []


def list_leaders_by_momentum(records: Sequence[Record]) -> set[str]:
    """Name the runs that lead a race in which all leaders have momentum, while another setting lacks it."""
    names = set()
    for race in group_by_place(records).values():
        leaders = {record.setting.name_of_runs for record in list_leaders(race, units_of(records)[0])}
        with_momentum = {record.setting.name_of_runs for record in race if record.tuned and record.tuned.has_momentum}
        methods = {record.setting.experiment._method.name for record in race}
        lacks_baseline = len(methods) > 1 and "sgd_momentum" not in methods
        if lacks_baseline and leaders <= with_momentum and len(with_momentum) < len(race):
            names |= leaders
    return names


def describe_winners(records: Sequence[Record], *, has_proofs: bool) -> list[str]:
    """Return the sentences on the tuned runs, and then those on the proofs.  Without rivals there are none."""
    groups = group_by_place(records)
    if all(len(race) == 1 for race in groups.values()):
        return []
    if not any(record.was_tuned for record in records):
        return [NO_RANKING]

    unranked = {place: reason for place, race in groups.items() if (reason := _why_no_winner(race))}
    races = {place: race for place, race in groups.items() if place not in unranked and len(race) > 1}
    places, units = _in_order(groups), units_of(records)
    opening = "At the given learning rates" if has_only_given_rates(records) else "In tuned runs"
    sentences = [f"{opening}, {outcome}." for outcome in _on_runs(races, places, units)]
    for reason, where in _places_by_value(unranked).items():
        sentences.append(f"No winner is named{_where(where, places, everywhere='')}, since {reason}.")
    if has_proofs and all(record.verdict is not Verdict.CONTRADICTED for record in records):
        sentences += _on_proofs(races, places, units[0])
    if races and any("method" in one.setting.labels and _has(one, Kind.UNTUNED_VALUE) for one in records):
        sentences.append(BY_DEFAULTS)
    return sentences


def _has(record: Record, kind: Kind) -> bool:
    return any(caveat.kind is kind for caveat in record.caveats)


def _why_no_winner(race: Sequence[Record]) -> str:
    if len({record.measure for record in race if record.was_tuned}) > 1:
        return "the settings are timed by different errors"
    if any(_has(record, Kind.DOUBTFUL_ORDER) for record in race):
        return "a warning below puts the order in doubt"
    if not any(record.tuned and math.isfinite(record.tuned.cost.steps) for record in race):
        return "no tuned run reaches the target"
    return ""


def _on_runs(races: Races, places: Sequence[Place], units: Sequence[str]) -> Iterator[str]:
    """Units with the same outcome and the same lead share a sentence."""
    units_by_result: dict[tuple[_Outcome, str], list[str]] = {}
    for unit in units:
        rivals = {place: _as_rivals(race, unit) for place, race in races.items()}
        outcomes = {place: _outcome(race) for place, race in rivals.items() if fastest(race)}
        for outcome, where in _places_by_value(outcomes).items():
            leads = [_lead(rivals[place]) for place in where]
            lead = f", by a factor of {format_range(leads, format_ratio)}" if all(map(math.isfinite, leads)) else ""
            units_by_result.setdefault((outcome, _where(where, places) + lead), []).append(unit)
    for (outcome, ending), shared in units_by_result.items():
        yield outcome.in_words(shared) + ending


class _Outcome(NamedTuple):
    """The name of a sole winner, or else a clause on the first place."""

    text: str
    is_won: bool = False

    def in_words(self, units: Sequence[str]) -> str:
        if "seconds" in units:
            return f"{self.text} is the fastest" if self.is_won else self.text
        return f"{self.text} {'needs the fewest' if self.is_won else 'in'} {join_with_and(units)}"


def _outcome(rivals: Sequence[Rival]) -> _Outcome:
    names = [rivals[index].name for index in fastest(rivals)]
    if unknown := _given_up_early(rivals):
        return _Outcome(f"the first place is open between {join_with_and([*names, *unknown])}")
    if is_undecided(rivals):
        return _Outcome(f"the seeds do not decide between {join_with_and(names)}")
    if len(names) > 1:
        return _Outcome(f"{join_with_and(names)} tie{'' if len(names) == len(rivals) else ' for first place'}")
    return _Outcome(names[0], is_won=True)


def _given_up_early(rivals: Sequence[Rival]) -> list[str]:
    """Name those whose runs were cut before any other had arrived.  They have not lost."""
    least = min(rival.tuned for rival in rivals if math.isfinite(rival.tuned))
    return [rival.name for rival in rivals if rival.given_up < TIE * least]


def _lead(rivals: Sequence[Rival]) -> float:
    """Return the runner-up's time over the winner's; NaN without a single winner, or if a time is unknown."""
    if len(fastest(rivals)) > 1 or any(math.isnan(rival.tuned) for rival in rivals):
        return math.nan
    first, second, *_ = sorted(rival.tuned for rival in rivals)
    return second / first if first else math.nan


def _on_proofs(races: Races, places: Sequence[Place], unit: str) -> Iterator[str]:
    """Compare the first places of runs and proofs, among the settings that have both costs.

    No cause of a disagreement is named.  It may be the worst problem of a class or a loose proof, and nothing here
    tells these apart.
    """
    favoured, is_same, best_bounds, too_close, is_partial = {}, {}, {}, [], False
    for place, race in races.items():
        rivals = [one for one in _as_rivals(race, unit) if math.isfinite(one.tuned + one.proved)]
        is_partial |= len(rivals) < len(race)
        if len(rivals) > 1:
            by_runs = [rivals[index] for index in fastest(rivals)]
            least = min(rival.proved for rival in rivals)
            by_proofs = [rival for rival in rivals if rival.proved <= TIE * least]
            behind = min(rival.proved for rival in by_runs)
            is_on_grid = any(one.setting.experiment._open_rate for one in race)
            if behind > (RATE_SPACING if is_on_grid else TIE) * least:
                favoured[place] = join_with_and(rival.name for rival in by_proofs)
            elif behind <= TIE * least:
                is_same[place] = by_runs == by_proofs
                best_bounds[place] = join_with_and(rival.name for rival in rivals if rival.proved == least)
            else:
                too_close.append(place)

    limits = [] if unit == "seconds" else [f"in {unit}"]
    limits += ["among the settings with both times"] if is_partial else []
    subject = ", ".join([*limits, "the proofs"]).capitalize()
    if favoured:
        yield f"{subject} disagree, and favour {_name_with_places(favoured, places)}."
    elif too_close:
        where = _where(too_close, places, everywhere="")
        yield f"{subject} are too close to give an order{where}, since their learning rates lie on a coarse grid."
    elif not all(is_same.values()):
        best = _name_with_places(best_bounds, places)
        yield f"{subject} agree on the first place only up to ties. The best bound is that of {best}."
    elif is_same:
        yield f"{subject} agree on the first place."
    elif races:
        yield "The proofs give no ranking, since too few settings have both a tuned and a proved time."


def _name_with_places(names: Mapping[Place, str], places: Sequence[Place]) -> str:
    return " and ".join(f"{name}{_where(where, places)}" for name, where in _places_by_value(names).items())


def _places_by_value(values: Mapping[Place, Value]) -> dict[Value, list[Place]]:
    return {value: [place for place in values if values[place] == value] for value in values.values()}


def _in_order(groups: Mapping[Place, Sequence[Record]]) -> list[Place]:
    """Sort the places by their numbers, so that a range of them means what it says."""

    def numbers(place: Place) -> list[float]:
        return [groups[place][0].setting.number(name) or 0 for name, _ in place]

    return sorted(groups, key=numbers)


def _where(some: Collection[Place], places: Sequence[Place], everywhere: str = " throughout") -> str:
    """Name some of the places, as " at latency=10ms to 1s".  Neighbours in the last quantity form a range."""
    if len(some) == len(places):
        return everywhere if len(places) > 1 else ""
    spans = []
    for (fixed, is_meant), stretch in itertools.groupby(places, lambda place: (place[:-1], place in some)):
        if is_meant:
            values = [place[-1][1] for place in stretch]
            is_range = len(values) > 2 and all(value[0].isdigit() for value in values)
            span = f"{values[0]} to {values[-1]}" if is_range else join_with_and(values)
            spans.append(" ".join(f"{name}={value}" for name, value in (*fixed, (places[0][-1][0], span))))
    return f" at {', and at '.join(spans)}"
