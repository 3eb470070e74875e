"""Hold the best setting of each race against the baselines, which the user has not asked for."""

import math
from collections.abc import Iterator, Sequence

from verify_rates._job.pricing.number_formats import format_range, format_ratio
from verify_rates._job.race.position import Place
from verify_rates._job.race.record import Record
from verify_rates._job.race.remarks import in_order, name_places
from verify_rates._job.race.standings import Rival, group_by_case, units_of_costs, why_no_winner, without_references
from verify_rates._job.tuning.ranking import fastest

BEATEN = "The baseline {name} beats every setting{where}, by {factor} times."
BEATEN_SO_FAR = "The baseline {name} beats every setting with a known time{where}, by {factor} times."
AHEAD = "The best setting is {factor} times faster than the baseline {name}{where}."
LEVEL = "No setting is clearly faster than the baseline {name}{where}."
ALONE = "Only the baseline {name} reaches the target{where}."


def compare_with_baselines(records: Sequence[Record]) -> tuple[list[str], list[str]]:
    """Return the sentences on baselines that beat all settings, which must open an answer, and then the others.

    They are about the first baseline, and about the strongest one.
    """
    races = group_by_case(records)
    factors: dict[tuple[str, str], dict[Place, float]] = {}
    for place, race in races.items():
        for wording, name, factor in _list_outcomes(race):
            factors.setdefault((wording, name), {})[place] = factor
    places = in_order(races)
    warnings: list[str] = []
    others: list[str] = []
    for (wording, name), own in factors.items():
        span = format_range(list(own.values()), format_ratio)
        sentence = wording.format(name=name, where=name_places(own, places), factor=span)
        (warnings if wording in (BEATEN, BEATEN_SO_FAR, ALONE) else others).append(sentence)
    return warnings, others


def _list_outcomes(race: Sequence[Record]) -> Iterator[tuple[str, str, float]]:
    unit = units_of_costs(race)[0]
    arrived = [record for record in race if record.was_tuned and math.isfinite(record.cost.of(unit))]
    baselines, asked = [record for record in arrived if record.is_reference], without_references(arrived)
    if not baselines or why_no_winner(race):
        return
    strongest = min(baselines, key=lambda record: record.cost.of(unit))
    for baseline in [strongest] if strongest is baselines[0] else [strongest, baselines[0]]:
        first = fastest([Rival.of(record, unit) for record in (baseline, *asked)])
        ratio = min((record.cost.of(unit) for record in asked), default=math.inf) / baseline.cost.of(unit)
        if first == (0,):
            has_unknown = any(math.isnan(record.cost.size) for record in without_references(race))
            yield (BEATEN_SO_FAR if has_unknown else BEATEN) if asked else ALONE, baseline.title, ratio
        else:
            yield LEVEL if 0 in first else AHEAD, baseline.title, 1 / ratio
