"""Say what each varied quantity of the rivals gains, and where.

A quantity has a baseline: no compression, its least number, or else its first value.  In one race, its gain is the
least cost with the baseline over the least cost without it, so all other quantities take their best values.  A gain
counts only if the better side has all leaders of that race.  A method that ignores the quantity takes no part.
The winner is also held against the runner-up among all values, so that a large gain hides no close rival.
"""

import math
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from verify_rates._job.pricing.number_formats import format_range, format_ratio
from verify_rates._job.race.position import Place
from verify_rates._job.race.record import Record, split
from verify_rates._job.race.remarks import name_as_typed, name_places
from verify_rates._job.race.standings import Rival, list_leaders
from verify_rates._support.lists import either

Races = Mapping[Place, Sequence[Record]]
FROM_THE_LEAST = ("tau", "H", "workers", "accumulate", "batch")


class Gain(NamedTuple):
    """The ``factor`` is inf if the other side has no known cost.  A gain ``is_clear`` if that side has no leader."""

    factor: float
    winner: str
    loser: str
    is_clear: bool


def choose_baseline(records: Sequence[Record], quantity: str) -> str:
    examples = [own[0] for own in split(records, (quantity,)).values()]
    if quantity in ("compressor", "delta"):
        examples.sort(key=lambda record: bool(record.compressor_name))
    elif quantity in FROM_THE_LEAST:
        examples.sort(key=lambda record: record.setting.number(quantity) or 0)
    return name_as_typed(examples[0], (quantity,))


def describe_gains(
    races: Races, places: Sequence[Place], quantity: str, unit: str, *, with_runner_up: bool
) -> Iterator[str]:
    """Yield a clause on the gain over the baseline, and one on the places at which the baseline is better."""
    races = {place: [one for one in race if quantity not in one.idle] for place, race in races.items()}
    if not (records := [record for race in races.values() for record in race]):
        return
    values = {name_as_typed(record, (quantity,)) for record in records}
    baseline, in_unit = choose_baseline(records, quantity), "" if unit == "seconds" else f" in {unit}"
    for side in (values - {baseline}, {baseline}):
        found = {place: _find_gain(race, quantity, side, unit) for place, race in races.items()}
        if not (gains := _keep_largest({place: one for place, one in found.items() if one and one.is_clear}, places)):
            continue
        (factor, winner, loser, _), *_ = gains.values()
        leads = list(filter(None, (_find_gain(races[place], quantity, {winner}, unit) for place in gains)))
        ending = name_places(gains, places) + (_on_runner_up(leads, loser) if with_runner_up else "")
        if math.isinf(factor):
            yield f"{winner} beats {loser}{in_unit}{ending}"
        else:
            yield f"{winner} gains {_times(gains.values())}{in_unit} over {loser}{ending}"


def _find_gain(race: Sequence[Record], quantity: str, side: Collection[str], unit: str) -> Gain | None:
    """Hold the best leader with one of these values against the best setting with another."""

    def value_of(record: Record) -> str:
        return name_as_typed(record, (quantity,))

    def least_cost(record: Record) -> float:
        runs = Rival.of(record, unit)
        return runs.given_up if math.isnan(runs.tuned) else runs.tuned

    leaders, others = list_leaders(race, unit), [record for record in race if value_of(record) not in side]
    own, close = ([one for one in leaders if (value_of(one) in side) == is_own] for is_own in (True, False))
    if not (own and others):
        return None
    winner, loser = min(own, key=least_cost), min(close or others, key=least_cost)
    is_known = math.isfinite(Rival.of(loser, unit).tuned) and least_cost(winner) > 0
    factor = least_cost(loser) / least_cost(winner) if is_known else math.inf
    return Gain(factor, value_of(winner), value_of(loser), not close)


def _keep_largest(gains: Mapping[Place, Gain], places: Sequence[Place]) -> dict[Place, Gain]:
    """Keep the places around the largest gain that have at least half of it, on a logarithmic scale."""
    if not gains:
        return {}
    peak = max(gains, key=gains.__getitem__)
    alike = {place: gain.factor for place, gain in gains.items() if gain[1:] == gains[peak][1:]}
    large = {place for place, factor in alike.items() if factor >= math.sqrt(alike[peak])}
    return {place: gains[place] for place in _grow_box(peak, large, places)}


def _times(gains: Iterable[Gain]) -> str:
    return f"{format_range([gain.factor for gain in gains], format_ratio)} times"


def _on_runner_up(leads: Sequence[Gain], named: str) -> str:
    """Return the end of a clause; nothing if it has ``named`` the runner-up already."""
    if close := sorted({lead.loser for lead in leads if not lead.is_clear}):
        is_everywhere = len(close) == 1 and not any(lead.is_clear for lead in leads)
        return f", but {'not' if is_everywhere else 'not always'} clearly over {either(close)}"
    rivals = {lead.loser for lead in leads}
    if rivals == {named} or any(math.isinf(lead.factor) for lead in leads):
        return ""
    return f", and {_times(leads)} over {name_runner_up(rivals)}"


def name_runner_up(names: AbstractSet[str]) -> str:
    """Several may tie for the second place, or have it at different places."""
    return f"the runner-up {either(names)}" if len(names) == 1 else "the next"


def _grow_box(start: Place, allowed: AbstractSet[Place], places: Sequence[Place]) -> set[Place]:
    """Return all combinations of some values of each quantity, since these have a short name."""
    box = {start}
    for index in range(len(start)):
        for value in dict.fromkeys(place[index] for place in places):
            moved = {(*place[:index], value, *place[index + 1 :]) for place in box}
            box |= moved if moved <= allowed else set()
    return box
