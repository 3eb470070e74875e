"""Say in one headline whose tuned runs win where and what they gain, and for the details whether the proofs agree."""

import math
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from verify_rates._job.experiment.caveats import Kind
from verify_rates._job.experiment.times import name_error
from verify_rates._job.pricing.number_formats import format_range, format_ratio
from verify_rates._job.race.gains import Races, describe_gains, name_runner_up
from verify_rates._job.race.names import format_last_value
from verify_rates._job.race.position import Place, short_name
from verify_rates._job.race.record import Record, has_only_given_rates, split
from verify_rates._job.race.remarks import in_order, is_box, name_places
from verify_rates._job.race.standings import (
    LAST,
    Rank,
    Rival,
    Standing,
    group_by_case,
    rank_race,
    units_to_print,
    why_no_winner,
    without_references,
)
from verify_rates._job.tuning.ranking import TIE, fastest
from verify_rates._support.lists import either, join_with_and
from verify_rates.solvers._losses import rises

NO_RANKING = "The learning rates are not tuned by runs, so this is no ranking."
ONLY_PREDICTED = "These costs are only predicted, so this is no ranking: runs may not reach the target."
BY_DEFAULTS = "Untuned defaults can change this order. Give their values, or vary them too."
MOST_NAMED = 3  # in one clause
Result = Mapping[str, Standing]  # of one race in one unit, by the rivals' names


def name_in_race(record: Record) -> str:
    shared = dict(record.setting.case)
    return short_name(" ".join(label for name, label in record.setting.labels.items() if name not in shared))


def find_races(records: Sequence[Record]) -> Races:
    """Return those in which a winner may be named."""
    races = group_by_case(without_references(records))
    return {place: race for place, race in races.items() if len(race) > 1 and not why_no_winner(race)}


def describe_winners(records: Sequence[Record]) -> list[str]:
    """Return the sentences of the headline.  Without rivals there are none."""
    records = without_references(records)
    groups = group_by_case(records)
    if all(len(race) == 1 for race in groups.values()):
        return []
    if not any(record.was_tuned or record.leads_with_last for record in records):
        return [ONLY_PREDICTED if records[0].is_only_predicted else NO_RANKING]

    sentences, places = [], in_order(groups)
    races, units = find_races(records), units_to_print(records)
    if clauses := _on_last_values(races, places) if LAST in units else _on_runs(races, places, units):
        is_tuned = any(record.was_tuned for record in records) and not has_only_given_rates(records)
        opening = "In tuned runs" if is_tuned else "At the given learning rates"
        sentences.append(f"{opening}, {'; '.join(clauses)}.")
    unranked = {place: reason for place, race in groups.items() if (reason := why_no_winner(race))}
    for reason, where in _places_by_value(unranked).items():
        sentences.append(f"No winner is named{name_places(where, places)}, since {reason}.")
    return sentences


def warn_of_defaults(records: Sequence[Record]) -> list[str]:
    has_defaults = any("method" in one.setting.labels and one.has(Kind.UNTUNED_VALUE) for one in records)
    return [BY_DEFAULTS] if has_defaults and find_races(records) else []


def _on_runs(races: Races, places: Sequence[Place], units: Sequence[str]) -> list[str]:
    """The first unit leads.  The bits get a clause only if they have another winner."""
    results = {unit: _find_results(races, unit) for unit in units[:2]}
    leading = units[0]
    clauses = _on_gains(races, results[leading], places, leading) or list(_on_draws(results[leading], places, leading))
    for unit in units[1:2]:
        winners = _find_winners(results[leading])
        others = {place: name for place, name in _find_winners(results[unit]).items() if name != winners.get(place)}
        clauses += _on_wins({place: results[unit][place] for place in others}, places, unit)
    return clauses


def _on_gains(races: Races, results: Mapping[Place, Result], places: Sequence[Place], unit: str) -> list[str]:
    """The winners tell all about one quantity.  Several quantities, and ties among the leaders, need their gains."""
    records = [record for race in races.values() for record in race]
    if not records:
        return []
    varied = [name for name in records[0].setting.labels if name not in dict(records[0].setting.case)]
    varied = [name for name in varied if len(split(records, (name,))) > 1]
    winners = _find_winners(results)
    won = _places_by_value(winners).values()
    is_told_by_winners = varied == ["method"] or all(is_box(where, places) for where in won)
    wins = list(_on_wins(results, places, unit)) if is_told_by_winners else []
    opening = wins if len(varied) > 1 and len(wins) == 1 and len(winners) == len(races) else []
    by_quantity = {name: list(describe_gains(races, places, name, unit, with_runner_up=not opening)) for name in varied}
    gains = [clause for clauses in by_quantity.values() for clause in clauses]
    if len(varied) > 1 and gains:
        in_unit = "" if unit == "seconds" else f" in {unit}"  # it may still gain in the table's other unit
        idle = [f"the choice of {name} gains nothing clear{in_unit}" for name, own in by_quantity.items() if not own]
        return [*opening, *gains, *idle]
    if all(len(race) == 2 for race in races.values()):
        return wins or gains
    if varied == ["method"]:  # its first value need not be a baseline
        draws = {place: result for place, result in results.items() if place not in winners}
        return [*wins, *_on_draws(draws, places, unit)]
    return gains


def _on_last_values(races: Races, places: Sequence[Place]) -> list[str]:
    results, clauses = _find_results(races, LAST), []
    for name, where in _places_by_value(_find_winners(results)).items():
        winners = [record for place in where for record in races[place] if name_in_race(record) == name]
        measures = dict.fromkeys(record.last_measure for record in winners)
        best = f"{name} ends with the best {either(map(name_error, measures))}{name_places(where, places)}"
        if len(measures) == 1:
            measure, means = winners[0].last_measure, [one.last[one.last_measure].mean for one in winners]
            best += f": {format_range(means, partial(format_last_value, measure))}{' %' if rises(measure) else ''}"
        clauses.append(best)
    return clauses or list(_on_draws(results, places, LAST))


def _find_results(races: Races, unit: str) -> dict[Place, Result]:
    return {
        place: dict(zip(map(name_in_race, race), rank_race(race, unit), strict=True)) for place, race in races.items()
    }


def _find_winners(results: Mapping[Place, Result]) -> dict[Place, str]:
    return {place: name for place, own in results.items() for name in own if own[name].rank is Rank.FIRST}


def _on_wins(results: Mapping[Place, Result], places: Sequence[Place], unit: str) -> Iterator[str]:
    """Where nobody wins, the marks of the table say why."""
    for name, where in _places_by_value(_find_winners(results)).items():
        leads = {place: _lead(results[place]) for place in where}
        if all(map(math.isfinite, leads.values())):
            factor = format_range(list(leads.values()), format_ratio)
            rivals = {key for place in where for key, one in results[place].items() if one.ratio <= TIE * leads[place]}
            gain = f"is {factor} times faster" if unit == "seconds" else f"needs {factor} times fewer {unit}"
            if any(len(results[place]) > 2 for place in where):
                gain += f" than {name_runner_up(rivals - {name})}"
        else:
            gain = "is the fastest" if unit == "seconds" else f"needs the fewest {unit}"
        yield f"{name} {gain}{name_places(where, places)}"


def _lead(result: Result) -> float:
    """Return the runner-up's cost over the winner's; NaN if a cost is unknown."""
    ratios = [standing.ratio for standing in result.values()]
    return math.nan if any(map(math.isnan, ratios)) else sorted(ratios)[1]


def _on_draws(results: Mapping[Place, Result], places: Sequence[Place], unit: str) -> Iterator[str]:
    outcomes = {_describe_draw(result, unit) for result in results.values()}
    in_unit = "" if unit in ("seconds", LAST) else f" in {unit}"
    if outcomes:
        outcome = outcomes.pop() if len(outcomes) == 1 else "no setting is clearly first"
        yield f"{outcome}{in_unit}{name_places(results, places)}"
    behind: dict[str, list[float]] = {}
    for name, standing in (pair for result in results.values() for pair in result.items()):
        if standing.rank is Rank.BEHIND and standing.ratio < math.inf:
            behind.setdefault(name, []).append(standing.ratio)
    if len(always := [name for name, ratios in behind.items() if len(ratios) == len(places)]) == 1:
        factor = format_range(behind[always[0]], format_ratio)
        yield f"{always[0]} needs {factor} times as {'long' if unit == 'seconds' else 'many'} as the best"


def _describe_draw(result: Result, unit: str) -> str:
    contenders = {name: standing for name, standing in result.items() if standing.rank is not Rank.BEHIND}
    names = join_with_and(contenders) if len(contenders) <= MOST_NAMED else f"{len(contenders)} settings"
    if all(standing.rank is Rank.TIED for standing in contenders.values()):
        return f"{names} tie"
    if unit != LAST and any(math.isnan(standing.ratio) for standing in contenders.values()):
        return f"the first place is open between {names}"
    return f"the seeds do not decide between {names}"


class _Bounded(NamedTuple):
    name: str
    runs: Rival
    proved: float


def _list_bounded(race: Sequence[Record], unit: str) -> list[_Bounded]:
    """Return the settings that have both a tuned and a proved cost."""
    rivals = [
        _Bounded(name_in_race(record), Rival.of(record, unit), record.checked.costs["proved"].of(unit))
        for record in race
        if record.has_comparable_bound
    ]
    return [rival for rival in rivals if math.isfinite(rival.runs.tuned + rival.proved)]


def compare_with_proofs(records: Sequence[Record]) -> Iterator[str]:
    """Compare the first places of runs and proofs, among the settings that have both costs.

    No cause of a disagreement is named.  It may be the worst problem of a class or a loose proof, and nothing here
    tells these apart.
    """
    are_valid = all(record.checked.has_proofs and not record.is_contradicted for record in records)
    if records[0].leads_with_last or not are_valid:
        return
    races, places, unit = find_races(records), in_order(group_by_case(records)), units_to_print(records)[0]
    favoured, is_same, best_bounds, too_close, is_partial = {}, {}, {}, [], False
    for place, race in races.items():
        rivals = _list_bounded(race, unit)
        is_partial |= len(rivals) < len(race)
        if len(rivals) > 1:
            by_runs = [rivals[index] for index in fastest([rival.runs for rival in rivals])]
            least = min(rival.proved for rival in rivals)
            by_proofs = [rival for rival in rivals if rival.proved <= TIE * least]
            behind = min(rival.proved for rival in by_runs)
            if behind > max(TIE, *(one.checked.rate_spacing for one in race)) * least:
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
        where = name_places(too_close, places)
        yield f"{subject} are too close to give an order{where}, since their learning rates lie on a coarse grid."
    elif not all(is_same.values()):
        best = _name_with_places(best_bounds, places)
        yield f"{subject} partly agree: a leader of the runs has the best bound, or ties for it."
        yield f"The best bound is that of {best}."
    elif is_same:
        yield f"{subject} agree on the first place."
    elif races:
        yield "The proofs give no ranking, since too few settings have both a tuned and a proved time."


def _name_with_places(names: Mapping[Place, str], places: Sequence[Place]) -> str:
    return " and ".join(f"{name}{name_places(where, places)}" for name, where in _places_by_value(names).items())


def _places_by_value[Value](values: Mapping[Place, Value]) -> dict[Value, list[Place]]:
    return {value: [place for place in values if values[place] == value] for value in values.values()}
