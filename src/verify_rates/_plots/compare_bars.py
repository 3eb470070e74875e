"""The figure of a comparison on few networks: a labelled bar for each method, and a tick at its predicted time."""

from __future__ import annotations

import math
import re
import textwrap
from collections.abc import Iterator, Mapping, Sequence

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.patches import Patch

from verify_rates._compare.answer.figure_warnings import list_figure_warnings
from verify_rates._compare.answer.headline import Finish
from verify_rates._compare.answer.races import Race, Split
from verify_rates._compare.answer.result import Point
from verify_rates._plots import canvas
from verify_rates._plots import figures as house
from verify_rates._plots.canvas import new_figure
from verify_rates._plots.compare_seconds import (
    LETTERS_AN_INCH,
    TITLE_LETTERS_AN_INCH,
    problem_in_words,
    tuned_and_modelled,
    warn_below,
)
from verify_rates._pricing.number_formats import format_number, format_quantity
from verify_rates._support.plain_data import no_formula

MOST_NETWORKS = 3  # they stand side by side
BAR_HEIGHT, LINE_HEIGHT, ROW_MARGIN, MARGIN = 0.2, 0.16, 0.42, 0.35  # inches
NUMBERS = 0.11  # the room for the numbers left of the bars, as a share of a row
FARTHEST = 1.5  # multiple of the longest bar; a prediction beyond it is drawn as an arrow
LABEL_LETTERS = 30
NO_BREAK = "\N{NO-BREAK SPACE}"
FIRST, UNDECIDED, OTHER = house.ORANGE, "#f7c4a8", "#c8c8c8"
FIRST_IN_TEXT = "#c24e08"
MEANINGS = {FIRST: "fastest, or tied for first", UNDECIDED: "first place undecided"}
DEALT = {Split.AT_RANDOM: "split at random", Split.BY_LABEL: "sorted by label"}


def bars_figure(races: Sequence[Race], network: str, width: float) -> Figure:
    """A row for each problem, and in it a panel for each network.  Every panel has its own linear scale."""
    studies = races[0].studies
    tasks = [f"{problem_in_words(race.problem)}: simulated seconds until {race.studies[0].accuracy}" for race in races]
    is_one_task = len(set(tasks)) == 1 and all(race.workers for race in races)
    headings = [_heading(race, "" if is_one_task else task, width) for race, task in zip(races, tasks, strict=True)]
    sentences = [f"{tasks[0]}."] if is_one_task else []
    sentences += [*_on_the_panels(races), tuned_and_modelled(studies, network)]
    warnings = list_figure_warnings(races)
    caption = "\n".join(_filled(" ".join(part), LETTERS_AN_INCH * width) for part in (warnings, sentences) if part)
    labels = [_filled(study.title, LABEL_LETTERS) for study in studies]
    if "ax" in canvas.style() and len(races) == len(races[0].cases) == 1:
        figure, axes = canvas.new_axes(width, width)
        _row([axes], races[0], labels, room=2 * NUMBERS)
        canvas.legend(axes, handles=_keys(races))
        warn_below(axes, warnings)
        return figure
    networks = len(races[0].cases)
    down, across = (1, networks) if width > house.NARROW else (networks, 1)
    bars_height = BAR_HEIGHT * len(labels) * max(map(_lines, labels))
    row_height = ROW_MARGIN + LINE_HEIGHT * max(map(_lines, headings)) + bars_height
    row_height += (down - 1) * (LINE_HEIGHT + bars_height)
    figure = new_figure(width, MARGIN + LINE_HEIGHT * _lines(caption) + len(races) * row_height)
    parts = np.ravel(figure.subfigures(len(races), 1, squeeze=False))
    for part, race, heading in zip(parts, races, headings, strict=True):
        row = list(part.subplots(down, across, sharey=True, squeeze=False).flat)
        _row(row, race, labels, room=NUMBERS * (across if width > house.NARROW else MOST_NETWORKS))
        part.suptitle(heading, x=0.01, ha="left", size=9.5, weight="bold")
    figure.supxlabel(caption, size=7)
    keys = _keys(races)
    canvas.legend(
        row[0], handles=keys, loc="outside upper right", ncols=len(keys) or 1, handlelength=1.2, columnspacing=1.2
    )
    return figure


def _on_the_panels(races: Sequence[Race]) -> Iterator[str]:
    if len(races) * len(races[0].cases) > 1:
        yield "Each panel has its own scale."
    cases = [points for race in races for points in race.cases]
    is_beyond = any(point.predicted > _right_end(points) for points in cases for point in points)
    if is_beyond and races[0].studies[0].is_measured:
        yield "An arrow marks a prediction beyond the panel."
    missing = dict.fromkeys(study.title for race in races for study in race.studies if study.why_no_prediction)
    if missing and not races[0].studies[0].is_measured:
        yield f"With no prediction: {', '.join(missing)}."


def _filled(text: str, letters: float) -> str:
    """A number stays on the line of its unit."""
    joined = re.sub(r"(?<=\d) (?=m?s\b|[kMGT]?B\b|%)", NO_BREAK, text)
    return no_formula(textwrap.fill(joined, round(letters)).replace(NO_BREAK, " "))


def _lines(text: str) -> int:
    return len(text.splitlines())


def _heading(race: Race, task: str, width: float) -> str:
    dealt = f"{race.workers[0].upper()}{race.workers[1:]} ({DEALT[race.split]})" if race.workers and race.split else ""
    return _filled(". ".join(filter(None, [dealt, task])), TITLE_LETTERS_AN_INCH * width)


def _row(row: Sequence[Axes], race: Race, labels: Sequence[str], room: float) -> None:
    for axes, network, points in zip(row, race.networks, race.cases, strict=True):
        _panel(axes, points, race, room)
        axes.set_title(_network_in_words(network), size=8.5, style="italic", pad=3)
    row[0].set_yticks(range(len(labels)), labels)
    row[0].set_ylim(len(race.studies) - 0.5, -0.5)


def _network_in_words(network: Mapping[str, float]) -> str:
    names = (name for name in ("latency", "bandwidth", "delta") if name in network)
    return ", ".join(f"{name} " * (name != "bandwidth") + format_quantity(name, network[name]) for name in names)


def _right_end(points: Sequence[Point]) -> float:
    longest = max((point.tuned for point in points if math.isfinite(point.tuned)), default=1.0)
    ends = [point.tuned_high for point in points if math.isfinite(point.tuned) and math.isfinite(point.tuned_high)]
    ticks = [min(point.predicted, FARTHEST * longest) for point in points if not math.isnan(point.predicted)]
    return max([longest, *ends, *ticks])


def _panel(axes: Axes, points: Sequence[Point], race: Race, room: float) -> None:
    studies, right = race.studies, _right_end(points)
    for place, (point, colour) in enumerate(zip(points, _colours(race, points), strict=True)):
        font = {"weight": "bold", "color": FIRST_IN_TEXT} if colour == FIRST else {}
        axes.text(-0.1 * room * right, place, _seconds(point.tuned), font, ha="right", va="center_baseline", size=8.5)
        if math.isfinite(point.tuned):
            axes.barh(place, point.tuned, height=0.72, color=colour, gid=studies[place].title)
        if math.isfinite(point.tuned) and point.tuned_low < point.tuned_high:
            axes.hlines(place, point.tuned_low, min(point.tuned_high, right), color=house.BLACK, lw=0.7)
        if studies[0].is_measured and not math.isnan(point.predicted):
            marker, size = (">", 3.5) if point.predicted > right else ("|", 10)
            axes.plot(min(point.predicted, right), place, marker, color=house.BLUE, ms=size, mew=1.0)
    axes.set(xlim=(-room * right, 1.06 * right), xticks=[], frame_on=False)
    axes.tick_params(axis="y", length=0, labelsize=8.5)
    axes.grid(False)


def _seconds(seconds: float) -> str:
    return format_number(seconds) + " s" * math.isfinite(seconds)


def _colours(race: Race, points: Sequence[Point]) -> list[str]:
    if race.doubts or len(points) == 1:
        return [OTHER] * len(points)
    finish = Finish.of(points[: len(race.as_asked.studies)])
    leading = UNDECIDED if finish.is_undecided else FIRST
    return [leading if place in finish.first else OTHER for place in range(len(points))]


def _keys(races: Sequence[Race]) -> list[Artist]:
    """Of the marks that the figure has."""
    cases = [points for race in races for points in race.cases]
    every = [point for points in cases for point in points]
    colours = {colour for race in races for points in race.cases for colour in _colours(race, points)}
    is_measured = races[0].studies[0].is_measured
    meanings = {OTHER: "tuned runs" if is_measured else "predicted time", **MEANINGS}
    keys: list[Artist] = [Patch(color=colour, label=words) for colour, words in meanings.items() if colour in colours]
    if "colors" in canvas.style():  # the bars then show the methods, and only the bold numbers the winners
        keys = []
    if any(point.tuned_low < point.tuned_high for point in every):
        keys.append(Line2D([], [], color=house.BLACK, lw=0.7, label="95 % interval"))
    if is_measured and not all(math.isnan(point.predicted) for point in every):
        keys.append(Line2D([], [], color=house.BLUE, marker="|", ms=9, mew=1.0, ls="", label="predicted"))
    return keys
