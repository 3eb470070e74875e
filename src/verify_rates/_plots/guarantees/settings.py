"""The figure of several guarantees: their times to the target, or their last values, against a varied quantity."""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Mapping, Sequence
from contextlib import nullcontext
from pathlib import Path
from typing import cast

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.legend import Legend
from matplotlib.lines import Line2D
from matplotlib.ticker import PercentFormatter

from verify_rates._experiment.record import LEARNING_RATES
from verify_rates._experiment.runs import setup_of
from verify_rates._experiment.times import describe_goal
from verify_rates._guarantees.curves import with_errors
from verify_rates._guarantees.grid import AMOUNTS, Setting, format_amount, short_name
from verify_rates._guarantees.result import Guarantee, Guarantees
from verify_rates._guarantees.sweep.axes import choose_shared_error, read_axis
from verify_rates._guarantees.sweep.caption import caption_of_plot, records_for_plot
from verify_rates._guarantees.sweep.names import (
    list_last_measures,
    name_budget,
    name_curve,
    name_measure,
    name_quantity,
    name_value,
)
from verify_rates._guarantees.sweep.record import Record, has_only_given_rates
from verify_rates._guarantees.sweep.rows import learning_rate_of
from verify_rates._guarantees.timing import Timing
from verify_rates._guarantees.verdict import Verdict
from verify_rates._plots import canvas, figures, shared_axes, style_overrides
from verify_rates._plots.curves.colours import COLOURS
from verify_rates._plots.guarantees.looks import colour_curves
from verify_rates._plots.history import QUANTITIES, SIZE, X_LABELS, check_format, guarantees_figure
from verify_rates._pricing.number_formats import format_range
from verify_rates._support.plain_data import no_formula
from verify_rates.errors import UsageError
from verify_rates.solvers._losses import rises

AXES = {"delta": r"compression ratio $\delta$", "tau": r"delay $\tau$", "H": "local steps $H$", "lr": "learning rate"}
# The style and the marker of each kind of time.
LINES = {"tuned": ("-", "o"), "simulated": ("-", "o"), "proved": ("--", "^"), "claimed": (":", "s")}
UNTUNED = ("-.", "x")  # of a setting that the tuner cannot take, beside tuned ones
RUNS = ("tuned", "simulated")
SAME_TIME = 0.1  # relative; closer lines hide each other, since the axis spans several decades
MOST_TICKS = 7
TICK_WIDTH = 0.6  # inches, of a label with a unit


def choose_axis(x: str | None, settings: Collection[Setting]) -> str:
    """Return the axis of the figure, and refuse one with more curves than colours."""
    first = next(iter(settings))
    x = read_axis(x, first)
    curves = len({_typed_name(setting, "" if x in X_LABELS else x) for setting in settings})
    if curves > len(COLOURS):
        advice = f"draw the times, as by x='{list(first.labels)[-1]}'" if x in X_LABELS else "vary fewer values"
        raise UsageError(f"a figure has up to {len(COLOURS)} curves, not {curves}; {advice}.")
    return x


def _typed_name(setting: Setting, x: str) -> str:
    """Return a curve's name from the values as they were typed.  A user's labels and colours may have it as a key."""
    return ", ".join(
        shared_axes.describe_value(name, value)
        if name in ("tau", "beta", "H") and isinstance(value, int | float)
        else no_formula(short_name(setting.labels[name]))
        for name, value in setting.values.items()
        if name != x
    )


def settings_figure(answers: Guarantees, path: str | Path | None = None, *, x: str | None = None) -> Figure:
    check_format(path)
    x = choose_axis(x, answers._settings.values())
    if x in X_LABELS and len(answers) == 1:
        return guarantees_figure(list(answers._shown.values()), None, path, x, [None])
    records = records_for_plot(answers, x)
    caption = caption_of_plot(answers, records, x, canvas.style().get("labels"), setup=False)
    if x in X_LABELS:
        return _figure_of_errors(answers, records, path, x, caption)
    with nullcontext() if "ax" in canvas.style() else figures.context(canvas.settings("neurips")):
        by_name = {record.setting.name: record for record in records}
        if records[0].leads_with_last:
            figure, names = _figure_of_last_values(by_name, x)
        else:
            figure, axes = canvas.new_axes(*SIZE)
            names = _draw_times(axes, answers, by_name, x)
        timings = {name: Timing(shown) for name, shown in answers._shown.items()}
        about = {
            name: timing.answer.history.settings | timing.times | {"network": timing.clock and timing.clock.to_dict()}
            for name, timing in timings.items()
        }
        canvas.set_caption(figure, caption)
        canvas.save(figure, path, {"runs": about}, names)
    return figure


def _figure_of_errors(
    answers: Guarantees, records: Sequence[Record], path: str | Path | None, x: str, caption: str
) -> Figure:
    """Draw the runs that test the bounds, all in one error."""
    shared = choose_shared_error(records)
    like = shared and answers._shown[shared.setting.name]
    shown = [_with_curve(answer, like or answer) for answer in answers._shown.values()]

    def name_runs(axes: Axes) -> None:
        runs = shared_axes.runs_on(axes)
        if len(runs) == len(records) and all(run._is_reduced for run in runs):
            for run, record, drawn in zip(runs, records, shown, strict=True):
                if record.checked.has_bound and not drawn.ok:
                    run.remark = " (bound on another error)"
            _give_looks(axes, runs, records)
        if legend := axes.get_legend():
            legend.set_title("\n".join(filter(None, ["untuned runs", legend.get_title().get_text()])), legend.prop)

    return guarantees_figure(shown, None, path, x, [None] * len(shown), caption, name_runs)


def _give_looks(axes: Axes, runs: Sequence[shared_axes.DrawnRun], records: Sequence[Record]) -> None:
    """Give each run the name and the colour that it has in the other figures."""
    for run, record in zip(runs, records, strict=True):
        if "method" in record.setting.labels:
            name = record.setting.typed("method")
            run.settings["method"] = no_formula(name)
            run.settings |= {f"hyper {typed}": "" for typed in re.findall(r"(\w+) ?=", name)}
    typed_names = [(name, name + run.remark) for name, run in zip(shared_axes.names_of(runs), runs, strict=True)]

    colours = colour_curves({record.setting.name: [record] for record in records}, records)
    for run, record in zip(runs, records, strict=True):
        rates = [f"hyper {name}" for name in LEARNING_RATES if name not in record.given]  # the tool has chosen them
        kept = {key: text for key, text in run.settings.items() if key in ("quantity", *rates)}
        run.settings = {"name": no_formula(name_curve(record, records)), **kept}
        run.remark = run.remark if record.checked.has_proofs else ""  # no bound was looked for
        run.paint(colours[record.setting.name])
    shared_axes.name_by_differences(axes)

    for spellings, name, run in zip(typed_names, shared_axes.names_of(runs), runs, strict=True):
        canvas.set_spellings(axes.figure.figure, dict.fromkeys(spellings, name + run.remark))


def _with_curve(answer: Guarantee, like: Guarantee) -> Guarantee:
    """Give the runs the error of the others.  Those without a bound are then drawn like these, as their mean."""
    if (answer._timed_measure, answer.running_mean) != (like._timed_measure, like.running_mean):
        return with_errors(Guarantee(answer.history), like._timed_measure, like.rate or like._like)
    is_standard = answer._timed_measure in QUANTITIES.keys() & setup_of(answer.history).standard
    has_several = len(answer.history.values) > 1 and "measure" not in answer.experiment._chosen
    if answer.measure or has_several or not is_standard:
        return answer
    return with_errors(answer, answer._timed_measure)


def _figure_of_last_values(records: Mapping[str, Record], x: str) -> tuple[Figure, list[str]]:
    """Give each measure a panel, and return the names of the curves.  The user's own axes have the first measure."""
    every = list(records.values())
    measures = list_last_measures(every)[: 1 if "ax" in canvas.style() else None]
    if len(measures) == 1:
        figure, axes = canvas.new_axes(*SIZE)
        grid = [axes]
    else:
        figure = canvas.new_figure(*SIZE)
        figure.set_figheight(figure.get_figheight() * (1 + len(measures)) / 2)
        grid = list(figure.subplots(len(measures)))

    curves: dict[str, list[Record]] = {}
    for record in every:
        label = no_formula(name_curve(record, every, along=x) or record.title)
        curves.setdefault(label, []).append(record)
        canvas.set_spellings(figure, {_typed_name(record.setting, x) or label: label})
    for axes, measure in zip(grid, measures, strict=True):
        places = _place_settings(axes, records, x)
        for label, colour in colour_curves(curves, every).items():
            values = {places[one.setting.name]: one.last[measure] for one in curves[label] if measure in one.last}
            along = sorted(values)
            axes.plot(along, [values[place].mean for place in along], "o-", ms=4, color=colour, label=label)
            for place in (place for place in along if values[place].has_interval):
                axes.vlines(place, values[place].low, values[place].high, color=colour, linewidth=1)
        if rises(measure):
            axes.yaxis.set_major_formatter(PercentFormatter(1))
        axes.set(xlabel=_name_axis(x, every), ylabel=no_formula(name_measure(measure, among=measures)))
    failure = "\nThe check is contradicted." if any(one.verdict is Verdict.CONTRADICTED for one in every) else ""
    grid[0].set_title(f"After {name_budget(every)}{failure}")
    _draw_legend(grid[0], {}, has_gaps=False)
    return figure, list(curves)


def _draw_times(axes: Axes, answers: Guarantees, records: Mapping[str, Record], x: str) -> list[str]:
    """Draw the curves, and return their names."""
    is_tuned = any(record.was_tuned for record in records.values())
    goals = {
        name: describe_goal(record.measure, record.target) if is_tuned else Timing(answers._shown[name]).goal()
        for name, record in records.items()
    }
    goal, *others = dict.fromkeys(goals.values())
    unit = "seconds" if all(record.network for record in records.values()) else "steps"
    places, every = _place_settings(axes, records, x), list(records.values())
    curves: dict[str, list[str]] = {}
    typed_labels: dict[str, str] = {}
    for name, record in records.items():
        own_goal = goals[name].lower() if others and x != "target" else ""  # different errors never share a curve
        label, typed = (
            ", ".join(filter(None, [text, own_goal])) or no_formula(record.title)
            for text in (no_formula(name_curve(record, every, along=x)), _typed_name(record.setting, x))
        )
        curves.setdefault(label, []).append(name)
        typed_labels[label] = typed
    curves = {label: sorted(names, key=places.__getitem__) for label, names in curves.items()}
    colours = colour_curves({label: [records[name] for name in names] for label, names in curves.items()}, every)

    times = {name: _times_to_draw(record, unit) for name, record in records.items()}
    styles = LINES | {"simulated": UNTUNED} if is_tuned else LINES
    lines = {kind: line for kind, line in styles.items() if any(kind in one for one in times.values())}
    has_gaps, earlier, intervals = False, len(axes.lines), []
    for label, names in curves.items():
        rates = "" if is_tuned else _name_rates([records[name] for name in names])
        entry, colour = label + rates, colours[label]
        canvas.set_spellings(axes.figure.figure, {typed_labels[label] + rates: entry})
        for kind, (style, marker) in lines.items():
            values = np.array([times[name].get(kind) for name in names], float)
            has_gaps |= kind in RUNS and not np.isfinite(values[[kind in times[name] for name in names]]).all()
            look: dict = {"ls": style, "marker": marker, "ms": 4, "color": colour, "label": entry}
            axes.plot([places[name] for name in names], values, **look)
            entry = shared_axes.HIDDEN
        intervals += [
            (places[name], timed.low.of(unit), timed.high.of(unit), colour)
            for name in names
            if (timed := records[name].timed).has_interval
        ]
    if len(set(places.values())) * len(curves) == len(places):  # all curves have the same places
        shared_axes.uncover(axes.lines[earlier:], within=SAME_TIME)
    if any(np.isfinite(line.get_ydata()).any() for line in axes.lines):
        axes.set_yscale("log")
    else:
        axes.set_yticks([])
    for place, low, high, colour in intervals:  # one without an upper end reaches the top
        axes.vlines(place, low, high if math.isfinite(high) else axes.get_ylim()[1], color=colour, linewidth=1)
    titles = {"tuned": "runs" if has_only_given_rates(records.values()) else "tuned runs", "simulated": "untuned runs"}

    axes.set_ylabel(X_LABELS["seconds"] if unit == "seconds" else "steps")
    failure = "\nThe check is contradicted." if answers.verdict is Verdict.CONTRADICTED else ""
    axes.set_title(no_formula("To the target" if others else goal) + failure)
    axes.set_xlabel(_name_axis(x, every))
    _draw_legend(axes, {titles.get(kind, kind) if is_tuned else kind: lines[kind] for kind in lines}, has_gaps=has_gaps)
    return list(curves)


def _name_axis(x: str, records: Sequence[Record]) -> str:
    return AXES.get(x) or no_formula(name_quantity(x, records[0]))


def _times_to_draw(record: Record, unit: str) -> dict[str, float]:
    """A run at the learning rate of a proof mostly repeats that proof, so a tuned one takes its place."""
    is_comparable = record.checked.measure == record.measure
    times = {kind: cost.of(unit) if is_comparable else math.nan for kind, cost in record.checked.costs.items()}
    if not record.checked.has_proofs:
        del times["proved"]
    if record.tuned and record.was_tuned:
        del times["simulated"]
        times["tuned"] = record.tuned.cost.of(unit)
    return times


def _name_rates(records: Sequence[Record]) -> str:
    """Return the end of an untuned curve's label, since its learning rate may decide its time."""
    rates = [float(rate) for record in records for one in learning_rate_of(record).values() for rate in np.ravel(one)]
    if not rates or records[0].setting.labels.keys() & LEARNING_RATES:
        return ""
    return rf", $\gamma$ = {format_range(rates, '{:.3g}'.format)}"


def _draw_legend(axes: Axes, lines: dict[str, tuple[str, str]], *, has_gaps: bool) -> None:
    kinds = [
        Line2D([], [], color=figures.GREY, ls=style, marker=marker, ms=4, label=kind)
        for kind, (style, marker) in lines.items()
    ]
    curves, _ = axes.get_legend_handles_labels()
    handles, figure = [*curves, *kinds], axes.figure.figure
    legend = axes.legend(handles=handles) if "ax" in canvas.style() else _draw_legend_above(axes, handles)
    if has_gaps:
        legend.set_title("no point: target not reached", legend.prop)
    if "ax" not in canvas.style():
        figure.set_figheight(figure.get_figheight() + legend.get_window_extent().height / figure.dpi)


def _draw_legend_above(axes: Axes, handles: Sequence[Artist]) -> Legend:
    """It stands over the title, where no curve or interval can cross it, in as few rows as fit the panel."""
    for rows in range(1, len(handles) + 1):
        legend = axes.legend(handles=handles, ncols=math.ceil(len(handles) / rows), loc="lower center")
        if legend.get_window_extent().width <= axes.bbox.width:
            break
    legend.set_gid(style_overrides.OVER_TITLE)
    style_overrides.lift_legend_over_title(axes)
    return legend


def _place_settings(axes: Axes, records: Mapping[str, Record], x: str) -> dict[str, float]:
    """Set up the axis, and return each setting's place on it.  Values that are no numbers stand side by side."""
    settings = {name: record.setting for name, record in records.items()}
    texts = {name: no_formula(one.typed(x)) for name, one in settings.items()}
    if x in ("method", "compressor"):
        titles = {name: no_formula(name_value(x, record, list(records.values()))) for name, record in records.items()}
        canvas.set_spellings(axes.figure.figure, {texts[name]: title for name, title in titles.items()})
        texts = titles
    if is_number := all(one.number(x) is not None for one in settings.values()):
        places = {name: cast(float, one.number(x)) for name, one in settings.items()}
        texts = {name: format_amount(x, place) for name, place in places.items()} if x in AMOUNTS else texts
        axes.set_xscale("log" if min(places.values()) > 0 else "linear")
    else:
        order = list(dict.fromkeys(texts.values()))
        axes.set_xlim(-0.5, len(order) - 0.5)
        places = {name: order.index(text) for name, text in texts.items()}
    ticks = sorted({(places[name], text) for name, text in texts.items()})
    room = max(3, int(axes.bbox.width / axes.figure.dpi / TICK_WIDTH))
    if is_number:
        ticks = ticks[:: math.ceil(len(ticks) / (room if x in AMOUNTS and x != "delta" else MOST_TICKS))]
    slanted: dict = {"rotation": 25, "ha": "right"} if not is_number and len(ticks) >= room else {}
    axes.set_xticks(*zip(*ticks, strict=True), **slanted)
    axes.set_xticks([], minor=True)
    return places
