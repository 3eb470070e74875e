"""The figure of a map: the seconds of each cell in runs, by the prediction and by the proved bound, side by side."""

from __future__ import annotations

import math
import textwrap
from collections.abc import Sequence

import numpy as np
from matplotlib.axes import Axes
from matplotlib.colors import LogNorm
from matplotlib.figure import Figure
from matplotlib.patches import Patch, Rectangle

from verify_rates._compare.answer import map_text
from verify_rates._compare.answer.panels import Map, Panel, Source, format_tick, panels_of
from verify_rates._compare.answer.races import Split
from verify_rates._compare.number_formats import YEAR, format_number
from verify_rates._plots import canvas
from verify_rates._plots import figures as house
from verify_rates._plots.compare_seconds import COLOURS, LETTERS_AN_INCH, TITLE_LETTERS_AN_INCH, problem_in_words
from verify_rates._support.plain_data import no_formula
from verify_rates.errors import found

TITLES = {Source.RUNS: "Tuned runs", Source.MODEL: "Predicted without a run", Source.BOUND: "Proved for the worst case"}
AXES = {"tau": r"delay $\tau$", "delta": r"share of the entries sent, $\delta$", "H": "local steps $H$"}
UNITS = {"seconds": 1.0, "hours": 3600.0, "days": 86400.0, "years": YEAR}
LONGEST_NUMBER = 1e5  # a longer one would not fit into its cell
LEAST_RANGE = 2  # of the colours, so that ties look alike
CELL_HEIGHT, PANEL_MARGIN, LINE_HEIGHT = 0.19, 0.6, 0.17  # inches
LINES_AROUND = 6  # the height of a panel's title, ticks and label, in lines
POINTS_AN_INCH = 19  # the size of a number that fits a cell, by the cell's width
TINT = 0.4  # of a winner's colour


def map_figure(result: Map, width: float, only: str | None) -> Figure:
    """Draw a row of panels for each problem, or ``only`` the panel of that source."""
    rows = panels_of(result)
    headlines = _headlines(rows)
    if only is not None:
        only = found(only, list(dict.fromkeys(str(panel.source) for row in rows for panel in row)), "panel")
        rows = [[panel] for row in rows for panel in row if panel.source == only]
        headlines = []
    if canvas.style().get("ax") is not None and len(rows) == len(rows[0]) == 1:
        figure, axes = canvas.new_axes(width, width)
        _draw_panel(axes, result, rows[0][0], rows[0], axes.bbox.width / figure.dpi)
        _name_winners(axes, rows)
        return figure

    title = "\n".join(textwrap.fill(line, round(TITLE_LETTERS_AN_INCH * width)) for line in headlines)
    note = textwrap.fill(_note(result, rows), round(LETTERS_AN_INCH * width))
    across = max(map(len, rows)) if width > house.NARROW else 1
    down = sum(math.ceil(len(row) / across) for row in rows)
    panel_height = CELL_HEIGHT * _shape(result)[0] + LINE_HEIGHT * (LINES_AROUND + (len(rows) > 1))
    figure = canvas.new_figure(width, down * panel_height + LINE_HEIGHT * (2 + (title + note).count("\n")))
    first = 1
    for row in rows:
        for place, panel in enumerate(row, first):
            axes = figure.add_subplot(down, across, place)
            _draw_panel(axes, result, panel, row, width / across - PANEL_MARGIN)
            if (place - 1) % across:
                axes.set(ylabel="", yticks=[])
            if len(rows) > 1:
                problem = no_formula(problem_in_words(map_text.race_of(panel).name))
                axes.set_title(f"{problem}\n{axes.get_title()}", size=7)
        first += max(across, len(row))
    _name_winners(axes, rows)
    figure.suptitle(no_formula(title), size=9, weight="bold")
    figure.supxlabel(no_formula(note), size=7)
    return figure


def _headlines(rows: Sequence[Sequence[Panel]]) -> list[str]:
    """Name the best cells.  If there are several problems, each has a line with the name that its panels have."""
    if len(rows) == 1:
        return map_text.headlines(rows)
    lines = []
    for row in rows:
        lines += [f"{problem_in_words(map_text.race_of(row[0]).name)}:", *map_text.headlines([row])]
    return lines


def _note(result: Map, rows: Sequence[Sequence[Panel]]) -> str:
    sentences = []
    for row in rows:
        race = map_text.race_of(row[0])
        # The split can move the best cell, and a figure is handed on without the text that says so.
        split = ", with the samples sorted by label" if race.split is Split.BY_LABEL else ""
        sentences.append(f"{problem_in_words(race.name)}{split}, until {row[0].sgd.accuracy}.")
        sentences += map_text.describe_other_accuracies(row)
    if rows[0][0].marked:
        sentences.append("The fastest cell of a network has a frame, and bold ones are not clearly slower.")
    return " ".join([*sentences, "Each panel has its own step sizes.", map_text.describe_modelling(result)])


def _shape(result: Map) -> tuple[int, int]:
    *down, across = map(len, result.over.values())
    return math.prod(down), across


def _draw_panel(axes: Axes, result: Map, panel: Panel, row: Sequence[Panel], inches: float) -> None:
    """The runs and the prediction share their unit and their colours.  The bound lies far above, and has its own."""
    alike = [other for other in row if (other.source is Source.BOUND) == (panel.source is Source.BOUND)]
    times = [other.points[place].tuned for other in alike for place in other.cells_with_time] or [1.0]
    unit = next((name for name in UNITS if max(times) < LONGEST_NUMBER * UNITS[name]), "years")
    seconds = np.reshape([point.tuned for point in panel.points], _shape(result))
    size = min(7.5, POINTS_AN_INCH * inches / seconds.shape[1])
    scale = LogNorm(min(times), max(*times, LEAST_RANGE * min(times)))
    colours = canvas.colour_map("YlGnBu")
    if len(panel.studies) == 1:
        axes.pcolormesh(np.ma.masked_invalid(seconds), cmap=colours, norm=scale)
    for place, ((y, x), time) in enumerate(np.ndenumerate(seconds)):
        _fill_with_winners(axes, panel, place, (x, y))
        ink = canvas.ink_on(colours(scale(time))) if len(panel.studies) == 1 and math.isfinite(time) else "black"
        font = {"size": size, "color": ink, "weight": "bold" if place in panel.marked else "normal"}
        axes.text(
            x + 0.5,
            y + 0.5,
            format_number(time / UNITS[unit]),
            font,
            ha="center",
            va="center_baseline",
            in_layout=False,
        )
        if place in panel.marked and place == panel.best_on_same_network(place):
            axes.add_patch(Rectangle((x, y), 1, 1, fill=False, edgecolor=house.RED, lw=1.2, zorder=3, clip_on=False))
    axes.set(xlim=(0, seconds.shape[1]), ylim=(0, seconds.shape[0]), yticks=[], frame_on=False)
    for axis, (name, values) in zip((axes.xaxis, axes.yaxis), reversed(list(result.over.items())), strict=False):
        ticks = [f"{100 * value:.3g} %" if name == "delta" else format_tick(name, value) for value in values]
        if axis is axes.xaxis and name == "bandwidth":
            ticks = [one.replace(" ", "\n") for one in ticks]
        axis.set_ticks(np.arange(len(values)) + 0.5, ticks, size=size)
        axis.set_label_text(AXES.get(name, name))
    axes.tick_params(length=0)
    axes.grid(False)
    of_sgd = {panel.point_at(panel.sgd, place).tuned for place in range(seconds.size)}
    has_baseline = len(of_sgd) == 1 and panel.source is not Source.BOUND
    baseline = f" (SGD: {format_number(min(of_sgd) / UNITS[unit])})" if has_baseline else ""
    axes.set_title(f"{TITLES[panel.source]}\n{unit}{baseline}", size=8)


def _fill_with_winners(axes: Axes, panel: Panel, place: int, corner: tuple[int, int]) -> None:
    """Methods that tie share the cell in stripes."""
    winners = panel.winners(place)
    for stripe, method in enumerate(winners):
        start = corner[0] + stripe / len(winners), corner[1]
        axes.add_patch(Rectangle(start, 1 / len(winners), 1, color=COLOURS[method], alpha=TINT, lw=0))
    if winners:
        axes.add_patch(Rectangle(corner, 1, 1, fill=False, edgecolor="white", lw=1.5, zorder=2))


def _name_winners(axes: Axes, rows: Sequence[Sequence[Panel]]) -> None:
    pairs = list(zip(rows[0][0].studies, COLOURS, strict=False))
    if len(pairs) > 1:
        keys = [Patch(color=colour, alpha=TINT, lw=0, label=no_formula(study.title)) for study, colour in pairs]
        canvas.legend(axes, handles=keys, loc="outside right center", title="fastest", title_fontsize=7, handlelength=1)
