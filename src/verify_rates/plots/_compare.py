"""The two figures of a comparison: the seconds, and the exponents with the gap."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from matplotlib.figure import Figure

from verify_rates.plots import figures as house
from verify_rates.plots._compare_gap import gap_figure
from verify_rates.plots._compare_seconds import seconds_figure
from verify_rates.plots.canvas import save
from verify_rates.plots.history import check_format

if TYPE_CHECKING:
    from verify_rates._compare.answer.comparison import Comparison


def draw(result: Comparison, path: str | Path | None, *, part: str, venue: str) -> Figure:
    """``part`` is "seconds" or "gap"."""
    check_format(path)
    settings = house.style(venue, wide=part == "gap" or len(result.studies) * len(result.sweeps) > 1)
    with house.context(settings):
        width = settings["figure.figsize"][0]
        figure = seconds_figure(result, width) if part == "seconds" else gap_figure(result, width)
        save(figure, path, result.to_dict())
    return figure
