"""The times of a comparison as a paper's table, and its caption."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence

from verify_rates._compare.answer import short_answer
from verify_rates._compare.answer.caveats import list_caveats
from verify_rates._compare.answer.races import WORKERS, Race, make_races
from verify_rates._compare.answer.result import Point, Study
from verify_rates._compare.answer.text import Sweep
from verify_rates._pricing.number_formats import format_quantity
from verify_rates._support.folders import without_folders
from verify_rates._support.lists import join_with_and
from verify_rates._tuning.ranking import fastest
from verify_rates.errors import Unsupported
from verify_rates.theory._typeset.captions import Caption, format_value, symbol_of, with_symbols
from verify_rates.theory._typeset.result_table import Cell, Row, Section, format_entry, format_interval, typeset_table
from verify_rates.theory._typeset.text import Written


def _measured_races(sweeps: Sequence[Sweep]) -> list[Race]:
    if not any(study.is_measured for study in sweeps[0].studies):
        raise Unsupported("LaTeX of this comparison: it shows runs and bounds, and only the prediction was asked for")
    return make_races(sweeps)


def typeset_times(sweeps: Sequence[Sweep]) -> Written:
    races, sections = _measured_races(sweeps), []
    for race in races:
        rows = [
            Row(without_folders(study.title), [_make_cell(race, points, method) for points in race.cases])
            for method, study in enumerate(race.studies)
        ]
        title = without_folders(race.name) if len(races) > 1 else ""
        sections.append(Section(title, list(map(_name_network, race.networks)), rows))
    return typeset_table(sections)


def _name_network(network: Mapping[str, float]) -> list[str]:
    link = [format_quantity(name, network[name]) for name in ("latency", "bandwidth") if name in network]
    return [*link, *([f"{symbol_of('delta')} = {network['delta']:.3g}"] if "delta" in network else [])]


def _make_cell(race: Race, points: Sequence[Point], method: int) -> Cell:
    point, points = points[method], points[: len(race.as_asked.studies)]
    has_interval = math.isfinite(point.tuned) and point.tuned_low < point.tuned_high
    interval = format_interval(format_entry(point.tuned_low), format_entry(point.tuned_high)) if has_interval else ""
    return Cell(format_entry(point.tuned), interval, len(points) > 1 and not race.doubts and method in fastest(points))


def write_caption(sweeps: Sequence[Sweep], network: str) -> Caption:
    races, sentences = _measured_races(sweeps), []
    for race in races:
        split = f", with {WORKERS[race.split]}" if race.split and not race.workers else ""
        sentences.append(f"Simulated seconds until {race.studies[0].accuracy}, for {race.name}{split}.")
    sentences.append("Each column has one latency and one bandwidth.")
    if any(point.tuned_low < point.tuned_high for race in races for points in race.cases for point in points):
        sentences.append("The small numbers show 95 % intervals over the seeds.")
    if any(len(race.studies) > 1 and not race.doubts for race in races):
        sentences.append("Bold marks the fastest method, and those that are not clearly slower.")
    for race in races:
        where = f" ({race.name})" if len(races) > 1 else ""
        for method, study in enumerate(race.studies):
            if values := join_with_and(_list_tuned_values(study, [points[method] for points in race.cases])):
                sentences.append(f"{study.title} has the tuned {values}{where}.")
    sentences += [*short_answer.name_defaults(sweeps[0].studies), f"Wall-clock time is simulated: {network}."]
    sentences += list_caveats(sweeps, races, with_advice=False)
    return Caption.of(map(with_symbols, without_folders(sentences)))


def _list_tuned_values(study: Study, points: Sequence[Point]) -> Iterator[str]:
    """A value that differs between the networks is given for each column, in their order."""
    if not any(math.isfinite(point.tuned) for point in points):
        return
    columns = {"gamma =": [point.tuned_gamma for point in points]}
    for name in study.tuning.settings if study.tuning else ():
        columns[f"{name} ="] = [point.tuned_settings.get(name, math.nan) for point in points]
    if any(point.tuned_batches > 1 for point in points):
        columns["gradient accumulation"] = [point.tuned_batches for point in points]
    for name, values in columns.items():
        texts = [format_value(value) if math.isfinite(value) else "none" for value in values]
        yield f"{name} {texts[0]}" if len(set(texts)) == 1 else f"{name} ({', '.join(texts)})"
