"""The figure of an experiment: one panel for each race, and then the runs under their bounds."""

from __future__ import annotations

import itertools
import math
import textwrap
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import FuncFormatter, LogLocator, NullFormatter

from verify_rates._compare.answer.result import Point
from verify_rates._compare.answer.text import upper_edge
from verify_rates._compare.words import value_in_words
from verify_rates._pages.experiment.bounds import OWN_BOUNDS, papers_claim, study_of
from verify_rates._pages.experiment.calls import with_bound
from verify_rates._pages.experiment.gains import Raced, value_shown
from verify_rates._pages.experiment.stored import BoundCurve, Stored
from verify_rates._plots.canvas import new_figure
from verify_rates.theory._experiment import Contender, Experiment

DPI = 110
WIDTH, HEIGHT = 3.9, 4.1  # of a panel, in inches
MOST_COLUMNS = 3
LINE = 44  # characters of a title
COLOURS = ("#D55E00", "#0072B2", "#009E73", "#CC79A7", "#E69F00", "#56B4E9", "#666666")  # Okabe and Ito's
MARKERS = "osD^vP<"
APART = 0.04  # the marks of two methods are shifted by this much, so that equal times stay visible
FEW_DECADES = 100  # an axis whose ends have a smaller ratio is also labelled between the powers of 10

Look = tuple[str, str]  # a colour and a marker


def draw_experiment(slug: str, experiment: Experiment, path: Path) -> None:
    figure_of(slug, experiment).savefig(path, dpi=DPI)


def figure_of(slug: str, experiment: Experiment) -> Figure:
    stored = Stored(slug)
    titles = dict.fromkeys(one.title for race in experiment.races for one in race.contenders)
    looks = dict(zip(titles, itertools.cycle(zip(COLOURS, MARKERS, strict=True))))
    panels: list[Callable[[Axes], None]] = [partial(_race, Raced(race, stored), looks) for race in experiment.races]
    panels += [partial(_over_steps, stored.curve)] if stored.curve else []
    panels += [partial(_bounds, group, experiment, stored) for group in _bounds_by_runs(experiment)]
    rows = math.ceil(len(panels) / MOST_COLUMNS)
    columns = math.ceil(len(panels) / rows)
    figure = new_figure(WIDTH * columns, HEIGHT * rows)
    for number, panel in enumerate(panels, 1):
        axes = figure.add_subplot(rows, columns, number, yscale="log")
        panel(axes)
        _finish(axes)
    return figure


def _race(raced: Raced, looks: Mapping[str, Look], axes: Axes) -> None:
    race, varied = raced.race, raced.race.varied
    places = np.arange(len(varied.values))
    has_gaps = False
    for number, contender in enumerate(race.contenders):
        times = raced.times(contender)
        _runs(axes, places + APART * number, [time.point for time in times], looks[contender.title], contender.title)
        has_gaps = has_gaps or not all(time.arrives for time in times)
    if best := raced.best_batch:
        for number, time in enumerate((best.own, best.rival)):
            place = varied.values.index(varied.at) + APART * (len(race.contenders) + 2 * number + 1)
            axes.plot(place, time.point.tuned, "*", color=looks[time.title][0], markersize=9)
        axes.plot([], [], "*", color="grey", markersize=9, label="with the best batch")
    if has_gaps:
        axes.plot([], [], "x", color="grey", label="target not reached")
    axes.set_xticks(places, [value_shown(varied, value) for value in varied.values])
    axes.set(xlabel=varied.label or varied.name, ylabel="seconds to the target", title=f"On {race.task}")


def _runs(axes: Axes, places: np.ndarray, points: Sequence[Point], look: Look, label: str) -> None:
    """With their intervals.  A cross on the upper edge stands for runs that have not arrived."""
    colour, marker = look
    seconds, low, high = np.array([(point.tuned, point.tuned_low, point.tuned_high) for point in points]).T
    axes.plot(places, seconds, color=colour, marker=marker, markersize=4, label=label)
    arrived = np.isfinite(seconds)
    axes.vlines(places[arrived], low[arrived], np.where(np.isfinite(high), high, seconds)[arrived], color=colour)
    for place in places[~arrived]:
        axes.plot(place, 1, "x", color=colour, transform=axes.get_xaxis_transform(), clip_on=False)


def _over_steps(curve: BoundCurve, axes: Axes) -> None:
    axes.plot(curve.steps, curve.bound, color="black", label="our bound")
    axes.plot(curve.steps, curve.error, color=COLOURS[0], label=curve.title)
    axes.fill_between(curve.steps, curve.low, curve.high, color=COLOURS[0], alpha=0.25, linewidth=0)
    axes.set(xscale="log", xlabel="steps", ylabel=curve.measure, title="Runs on a task with known constants")


def _bounds_by_runs(experiment: Experiment) -> list[list[Contender]]:
    """Two bounds share a panel if they are about the same runs."""
    groups: dict[str, list[Contender]] = {}
    for contender in filter(None, (experiment.our_bound, experiment.papers_bound)):
        runs = sorted((name, str(given)) for name, given in with_bound(contender).items() if name != "claim")
        groups.setdefault(str(runs), []).append(contender)
    return list(groups.values())


def _bounds(group: Sequence[Contender], experiment: Experiment, stored: Stored, axes: Axes) -> None:
    result = stored.comparison(with_bound(group[0]))
    places = np.arange(len(result.values))[:: 1 if result.axis == "latency" else -1]
    for contender in group:
        seconds = [upper_edge(point) for point in study_of(contender, stored).points]
        if contender is experiment.papers_bound:
            label, _ = OWN_BOUNDS[papers_claim(contender).cited.read]
            axes.plot(places, seconds, "--", color="black", label=label)
        else:
            axes.plot(places, seconds, color="black", label="our bound")
    _runs(axes, places, result.studies[0].points, (COLOURS[0], MARKERS[0]), group[0].title)
    axes.set_xticks(places, [value_in_words(result.axis, value) for value in result.values])
    axes.set(xlabel=result.axis, ylabel="seconds to the target", title="Tuned runs and the worst case")


def _finish(axes: Axes) -> None:
    low, high = axes.get_ylim()
    if high / low < FEW_DECADES:
        axes.set_ylim(low / 1.3, high * 1.3)
        axes.yaxis.set_major_locator(LogLocator(subs=(1, 2, 3, 5)))
        axes.yaxis.set_major_formatter(FuncFormatter(lambda value, _: f"{value:,g}"))
    axes.yaxis.set_minor_formatter(NullFormatter())
    axes.set_title(textwrap.fill(axes.get_title(), LINE), fontsize=9.5, pad=9)
    axes.set_xlabel(textwrap.fill(axes.get_xlabel(), LINE), fontsize=9)
    axes.set_ylabel(textwrap.fill(axes.get_ylabel(), LINE - 8), fontsize=9)
    axes.tick_params(labelsize=8)
    axes.grid(alpha=0.25)
    axes.spines[["top", "right"]].set_visible(False)
    axes.legend(loc="upper center", bbox_to_anchor=(0.5, -0.23), frameon=False, fontsize=8)
