"""The figures of a comparison: the seconds, the errors, and the exponents with the gap."""

from __future__ import annotations

import math
from pathlib import Path
from typing import TYPE_CHECKING

from matplotlib.figure import Figure

from verify_rates._compare.answer.comparison import without_traces
from verify_rates._compare.answer.races import make_races
from verify_rates._compare.answer.text import is_verdict_first
from verify_rates._plots import canvas
from verify_rates._plots import figures as house
from verify_rates._plots.compare_bars import MOST_NETWORKS, bars_figure
from verify_rates._plots.compare_errors import errors_figure
from verify_rates._plots.compare_gap import gap_figure
from verify_rates._plots.compare_seconds import seconds_figure
from verify_rates._plots.history import check_format
from verify_rates._plots.maps.compare_map import map_figure
from verify_rates._plots.traces.choices import choices_figure
from verify_rates.errors import Unsupported, UsageError

if TYPE_CHECKING:
    from verify_rates._compare.answer.comparison import Comparison


def draw(
    result: Comparison,
    path: str | Path | None,
    *,
    part: str,
    venue: str = canvas.VENUE,
    at: str | float | None = None,
    bits: str = "up",
    bands: bool = False,
    panel: str | None = None,
    start: int = 0,
) -> Figure:
    """``part`` is "seconds", "errors", "choices" or "gap"."""
    check_format(path)
    if part != "seconds" and not result.studies[0].is_measured:
        raise Unsupported(f"the figure of the {part}: it needs runs, and only the prediction was asked for")
    if result.over:
        if part != "seconds" or bands:
            raise Unsupported("errors, gaps and bands on a map; compare the method of one cell without over")
        return _draw_map(result, path, panel)
    if panel is not None:
        raise UsageError("only a map has panels to choose from; leave panel out, or compare with over.")
    has_strip = bands or is_verdict_first(result.studies)  # a bound that was named or contradicted is always drawn
    races = make_races(result.sweeps)
    has_bars = not has_strip and len(races[0].networks) <= MOST_NETWORKS
    settings = canvas.settings(
        venue, wide=part != "seconds" or has_bars or len(result.studies) * len(result.sweeps) > 1
    )
    with house.context(settings):
        width = settings["figure.figsize"][0]
        if part == "errors":
            figure = errors_figure(result, width, at, bits)
        elif part == "choices":
            figure = choices_figure(result, width, at, start)
        elif part == "gap":
            figure = gap_figure(result, width)
        elif has_bars:
            figure = bars_figure(races, result.network, width)
        else:
            figure = seconds_figure(result, width, has_strip and has_bands(result))
        if canvas.style().get("title") == "" and len(figure.subfigs) == 1 and "ax" not in canvas.style():
            figure.subfigs[0].suptitle("", in_layout=False)  # several problems need their headings
        data = result.to_dict() if part == "errors" else without_traces(result.to_dict())
        canvas.save(figure, path, data, [study.title for study in races[0].studies])
    return figure


def _draw_map(result: Comparison, path: str | Path | None, panel: str | None) -> Figure:
    settings = canvas.settings(wide=panel is None)
    with house.context(settings):
        figure = map_figure(result, settings["figure.figsize"][0], panel)
        canvas.save(figure, path, result.to_dict() if path else None)
    return figure


def has_bands(result: Comparison) -> bool:
    """Whether some bound promises a time."""
    return any(math.isfinite(point.bound) for study in result.studies for point in study.points)
