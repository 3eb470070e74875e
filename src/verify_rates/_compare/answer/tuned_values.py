"""Put what tuning has chosen into words: the settings of a winner, and the method that it has become."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence

from verify_rates._compare.answer.old_phrases import reduction_of
from verify_rates._compare.answer.result import Point, Study
from verify_rates._compare.answer.tables import format_setting
from verify_rates._pricing.number_formats import format_range


def tuned_values(study: Study, point: Point) -> tuple[dict[str, float], int, float]:
    """Return the settings, the accumulated batches and the learning rate: of the runs, or else of the prediction."""
    if study.is_measured:
        return point.tuned_settings, point.tuned_batches, point.tuned_gamma
    return point.predicted_settings, point.predicted_batches, point.predicted_gamma


def describe_settings(study: Study, points: Sequence[Point], known: Collection[str] = ()) -> str:
    """Write the range of each tuned setting, as ``H = 4 to 16, accumulation 2``, except the ``known`` ones."""
    settings, batches, _ = zip(*(tuned_values(study, point) for point in points), strict=True)
    shared = [name for name in settings[0] if all(name in values for values in settings)]
    names = [name for name in shared if name not in known and study.tuning and name in study.tuning.settings]
    parts = [f"{name} = {format_range([values[name] for values in settings], format_setting)}" for name in names]
    if max(batches) > 1:
        parts.append(f"accumulation {format_range(batches, format_setting)}")
    return ", ".join(parts)


def name_values_at_edges(study: Study, point: Point) -> Iterator[str]:
    """Name the tuned values at an end of their range.  A point stores them in words, as "H = 4 and B = 16"."""
    for value in filter(None, re.split(", | and ", point.at_ends)):
        batches = value.removeprefix("B = ")
        yield f"{value} of {study.title}" if batches == value else f"{study.title}'s accumulation of {batches} batches"


def reduced_method(point: Point) -> str:
    """Return the simpler method whose steps the tuned one takes, such as "plain SGD"; empty if there is none."""
    return reduction_of(point)[1]


def name_as_tuned(study: Study, points: Sequence[Point], opens_sentence: bool = True) -> str:
    """Return the method's title, or what it has become if tuning has turned the same ideas off at all these points."""
    turned_off = [reduction_of(point)[0] for point in points]
    if len(set(turned_off)) > 1 or not turned_off[0]:
        return study.title
    name = f"{study.title} at {turned_off[0]}"
    simpler, *others = {reduced_method(point) for point in points}
    if others or not simpler:
        return name
    return f"{simpler[0].upper()}{simpler[1:]} ({name})" if opens_sentence else f"{simpler} ({name})"
