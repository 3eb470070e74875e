"""The figures of a comparison: the seconds, the errors, and the exponents with the gap."""

from __future__ import annotations

import math
from pathlib import Path
from typing import TYPE_CHECKING

from matplotlib.figure import Figure

from verify_rates._compare.answer.comparison import without_traces
from verify_rates._compare.answer.races import races_of
from verify_rates._compare.answer.text import is_verdict_first
from verify_rates._plots import figures as house
from verify_rates._plots.canvas import save
from verify_rates._plots.compare_bars import MOST_NETWORKS, bars_figure
from verify_rates._plots.compare_errors import errors_figure
from verify_rates._plots.compare_gap import gap_figure
from verify_rates._plots.compare_seconds import seconds_figure
from verify_rates._plots.history import check_format
from verify_rates.errors import Unsupported

if TYPE_CHECKING:
    from verify_rates._compare.answer.comparison import Comparison


def draw(
    result: Comparison,
    path: str | Path | None,
    *,
    part: str,
    venue: str,
    at: str | float | None = None,
    bits: str = "up",
    bands: bool = False,
) -> Figure:
    """``part`` is "seconds", "errors" or "gap"."""
    check_format(path)
    if part != "seconds" and not result.studies[0].is_measured:
        raise Unsupported(f"the figure of the {part}: it needs runs, and only the prediction was asked for")
    has_strip = bands or is_verdict_first(result.studies)  # a bound that was named or contradicted is always drawn
    races = races_of(result.sweeps)
    has_bars = not has_strip and len(races[0].networks) <= MOST_NETWORKS
    settings = house.style(venue, wide=part != "seconds" or has_bars or len(result.studies) * len(result.sweeps) > 1)
    with house.context(settings):
        width = settings["figure.figsize"][0]
        if part == "errors":
            figure = errors_figure(result, width, at, bits)
        elif part == "gap":
            figure = gap_figure(result, width)
        elif has_bars:
            figure = bars_figure(races, result.network, width)
        else:
            figure = seconds_figure(result, width, has_strip and has_bands(result))
        save(figure, path, result.to_dict() if part == "errors" else without_traces(result.to_dict()))
    return figure


def has_bands(result: Comparison) -> bool:
    """Whether some bound promises a time."""
    return any(math.isfinite(point.bound) for study in result.studies for point in study.points)
