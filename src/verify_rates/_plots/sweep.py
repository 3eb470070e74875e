"""The figure of a sweep: curves, or a map if two keys have many values."""

from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.typing import ColorType

from verify_rates._plots.canvas import write_figure
from verify_rates._plots.venue_styles import context, style
from verify_rates._support.plain_data import no_formula

MOST_CURVES, MOST_TICKS = 6, 7
CROSS_SPACING = 0.03  # share of the height
WIDE = 50  # values that span a larger factor get a logarithmic scale


def draw_sweep(rows: list[dict[str, Any]], varied: dict[str, list[Any]], label: str, path: str) -> None:
    """Draw the values over the one or two keys that vary.  A cross marks each point without a finite value."""
    values = np.array([row["value"] for row in rows]).reshape(len(next(iter(varied.values()))), -1)
    (name, xs), (other, ys) = [*varied.items(), ("", [""])][:2]
    if len(ys) > len(xs):
        name, xs, other, ys, values = other, ys, name, xs, values.T
    label = no_formula(label)
    shown = np.ma.masked_invalid(values)
    with context(style()):
        figure = Figure()
        axes = figure.subplots()
        axes.set_xlabel(name)
        if len(ys) > MOST_CURVES:
            figure.colorbar(
                axes.imshow(shown.T, origin="lower", aspect="auto", norm=_scale(shown.compressed())), label=label
            )
            axes.set_ylabel(other)
            axes.grid(False)
            if shown.mask.any():
                axes.plot(*np.nonzero(shown.mask), "x", color="0.3", label=_missing(rows))
                figure.legend(loc="outside upper center")
            _ticks(axes.xaxis, xs)
            _ticks(axes.yaxis, ys)
        else:
            texts = any(isinstance(x, str) for x in xs)
            lines = axes.plot(range(len(xs)) if texts else xs, shown, "o-")
            axes.set(ylabel=label, yscale=_scale(shown.compressed()), xscale="linear" if texts else _scale(xs))
            if texts:
                _ticks(axes.xaxis, xs)
            legend = {f"{other} = {_text(y)}": line for y, line in zip(ys, lines, strict=True) if other}
            for k, line in enumerate(lines):
                places = np.asarray(line.get_xdata())[np.ma.getmaskarray(shown)[:, k]]
                if len(places):
                    _mark_on_top(axes, places, k, line.get_color())
                    legend[_missing(rows)] = Line2D([], [], ls="", marker="x", color="0.3")
            if legend:
                axes.legend(legend.values(), legend)
        write_figure(figure, path, dpi=200)


def _missing(rows: list[dict[str, Any]]) -> str:
    """What a cross means."""
    statuses = {str(row["status"]).partition(":")[0] for row in rows if not np.isfinite(row["value"])}
    return no_formula(f"no finite value ({', '.join(sorted(statuses))})")


def _mark_on_top(axes: Axes, places: np.ndarray, row: int, colour: ColorType) -> None:
    """Crosses above the frame, in one row for each curve.  The axis reaches them."""
    heights = np.full(len(places), 1 + CROSS_SPACING * (row + 1))
    axes.plot(places, heights, "x", color=colour, transform=axes.get_xaxis_transform(), clip_on=False, gid="missing")


def _scale(values: Any) -> str:
    return "log" if len(values) and 0 < WIDE * min(values) < max(values) else "linear"


def _text(value: Any) -> str:
    return no_formula(value) if isinstance(value, str) else f"{value:.4g}"


def _ticks(axis: Any, values: list[Any]) -> None:
    places = range(0, len(values), -(-len(values) // MOST_TICKS))
    axis.set_ticks(places, [_text(values[k]) for k in places])
