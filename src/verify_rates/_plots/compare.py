"""The figures of a comparison: the seconds, the errors, and the exponents with the gap."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from matplotlib.figure import Figure

from verify_rates._compare.answer.comparison import without_traces
from verify_rates._plots import figures as house
from verify_rates._plots.canvas import save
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
) -> Figure:
    """``part`` is "seconds", "errors" or "gap"."""
    check_format(path)
    if part != "seconds" and not result.studies[0].is_measured:
        raise Unsupported(f"the figure of the {part}: it needs runs, and only the prediction was asked for")
    settings = house.style(venue, wide=part != "seconds" or len(result.studies) * len(result.sweeps) > 1)
    with house.context(settings):
        width = settings["figure.figsize"][0]
        if part == "errors":
            figure = errors_figure(result, width, at, bits)
            save(figure, path, result.to_dict())
        else:
            figure = seconds_figure(result, width) if part == "seconds" else gap_figure(result, width)
            save(figure, path, without_traces(result.to_dict()))
    return figure
