"""The figure of an experiment: one panel for each race, and then the runs under their bounds."""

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

from verify_rates._job.compare.answer.result import Point
from verify_rates._job.pricing.number_formats import format_quantity
from verify_rates._pages.experiment.bounds import label_of, on_hard_functions, papers_claim, study_of
from verify_rates._pages.experiment.calls import with_bound
from verify_rates._pages.experiment.gains import Gain, Raced, value_shown
from verify_rates._pages.experiment.opening_race import in_order
from verify_rates._pages.experiment.stored_results import BoundCurve, Stored
from verify_rates._plots.canvas import new_figure, write_figure
from verify_rates.theory._experiment import Contender, PaperExperiment

DPI = 110
WIDTH, HEIGHT = 4.4, 4.3  # of a panel, in inches
MOST_COLUMNS = 3
LINE = 44  # characters of a title
COLOURS = ("#D55E00", "#0072B2", "#009E73", "#CC79A7", "#E69F00", "#56B4E9", "#666666")  # Okabe and Ito's
MARKERS = "osD^vP<"
APART = 0.04  # the marks of two methods are shifted by this much, so that equal times stay visible
STAR, STARS_APART = "*", 0.3  # the marks of the best batch
SHADE = "#EEEEEE"  # of their column
MARGIN = 0.3  # before the first tick
FEW_DECADES = 100  # an axis whose ends have a smaller ratio is also labelled between the powers of 10

Look = tuple[str, str]  # a colour and a marker


def draw_experiment(slug: str, experiment: PaperExperiment, path: Path) -> None:
    write_figure(figure_of(slug, experiment), path, dpi=DPI)


def figure_of(slug: str, experiment: PaperExperiment) -> Figure:
    stored = Stored(slug)
    races = in_order(experiment)
    titles = dict.fromkeys(one.title for race in races for one in race.contenders)
    looks = dict(zip(titles, itertools.cycle(zip(COLOURS, MARKERS, strict=True))))
    panels: list[Callable[[Axes], None]] = [partial(_race, Raced(race, stored), looks) for race in races]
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
    drawn = []
    for contender, shift in zip(race.contenders, _shifts(len(race.contenders), APART), strict=True):
        times = raced.times(contender)
        _runs(axes, places + shift, [time.point for time in times], looks[contender.title], contender.title)
        drawn += times
    labels = [value_shown(varied, value) for value in varied.values]
    if best := raced.best_batch:
        _best_batch(axes, best, len(places), looks)
        drawn += [best.own, best.rival]
        labels.append(f"{value_shown(varied, varied.at)},\nbest batch")
    if not all(time.arrives for time in drawn):
        axes.plot([], [], "x", color="grey", label="target not reached")
    axes.set_xticks(range(len(labels)), labels)
    axes.set(xlabel=varied.label or varied.name, ylabel="simulated time to target (s)", title=f"On {race.task}")


def _best_batch(axes: Axes, gain: Gain, place: int, looks: Mapping[str, Look]) -> None:
    """In a shaded column of its own, so that no mark seems to belong to another condition."""
    axes.axvspan(place - 0.5, place + 0.5, color=SHADE, linewidth=0, zorder=0)
    for time, shift in zip((gain.own, gain.rival), _shifts(2, STARS_APART), strict=True):
        _runs(axes, np.array([place + shift]), [time.point], (looks[time.title][0], STAR), label="")
    axes.set_xlim(-MARGIN, place + 0.5)


def _shifts(count: int, apart: float) -> np.ndarray:
    """Centred on their tick."""
    return apart * (np.arange(count) - (count - 1) / 2)


def _runs(axes: Axes, places: np.ndarray, points: Sequence[Point], look: Look, label: str) -> None:
    """With their intervals.  On the upper edge, a cross stands for no arrival, and an arrow for an open interval."""
    colour, marker = look
    seconds, low, high = np.array([(point.tuned, point.tuned_low, point.tuned_high) for point in points]).T
    axes.plot(places, seconds, color=colour, marker=marker, markersize=7 if marker == STAR else 4, label=label)
    arrived, is_closed = np.isfinite(seconds), np.isfinite(high)
    axes.vlines(places[arrived], low[arrived], np.where(is_closed, high, seconds)[arrived], color=colour)
    for ends in (low, high):
        axes.plot(places[arrived], ends[arrived], "_", color=colour, markersize=10 if marker == STAR else 5)
    for chosen, sign in ((~arrived, "x"), (arrived & ~is_closed, r"$\uparrow$")):
        for place in places[chosen]:
            axes.plot(place, 1, marker=sign, color=colour, transform=axes.get_xaxis_transform(), clip_on=False)


def _over_steps(curve: BoundCurve, axes: Axes) -> None:
    axes.plot(curve.steps, curve.bound, color="black", label="our bound")
    axes.plot(curve.steps, curve.error, color=COLOURS[0], label=curve.title)
    axes.fill_between(curve.steps, curve.low, curve.high, color=COLOURS[0], alpha=0.25, linewidth=0)
    axes.set(xscale="log", xlabel="steps", ylabel=curve.measure, title="Runs on a task with known constants")


def _bounds_by_runs(experiment: PaperExperiment) -> list[list[Contender]]:
    """Two bounds share a panel if they are about the same runs."""
    groups: dict[str, list[Contender]] = {}
    for contender in filter(None, (experiment.our_bound, experiment.papers_bound)):
        runs = sorted((name, str(given)) for name, given in with_bound(contender).items() if name != "claim")
        groups.setdefault(str(runs), []).append(contender)
    return list(groups.values())


def _bounds(group: Sequence[Contender], experiment: PaperExperiment, stored: Stored, axes: Axes) -> None:
    result = stored.comparison(with_bound(group[0]))
    places = np.arange(len(result.values))[:: 1 if result.axis == "latency" else -1]
    for contender in group:
        seconds = [point.upper_edge for point in study_of(contender, stored).points]
        if contender is experiment.papers_bound:
            axes.plot(places, seconds, "--", color="grey", label=label_of(papers_claim(contender)))
        else:
            axes.plot(places, seconds, color="black", label="our bound")
    (study,) = result.studies
    if hard := on_hard_functions(study):
        axes.plot(places, hard, color=COLOURS[1], marker=MARKERS[1], markersize=4, label="on hard functions, tuned")
    _runs(axes, places, study.points, (COLOURS[0], MARKERS[0]), "on the data, tuned")
    axes.set_xticks(places, [format_quantity(result.axis, value) for value in result.values])
    axes.set(xlabel=result.axis, ylabel="simulated time to target (s)", title=f"The worst case of {group[0].title}")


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
    axes.legend(loc="upper center", bbox_to_anchor=(0.5, -0.27), frameon=False, fontsize=8)
