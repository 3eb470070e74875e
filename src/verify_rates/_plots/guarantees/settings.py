"""The figure of several guarantees: their times to the target against a latency, a bandwidth or another setting."""

from __future__ import annotations

import math
from collections.abc import Collection
from contextlib import nullcontext
from pathlib import Path
from typing import cast

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from verify_rates._guarantees.grid import Setting
from verify_rates._guarantees.result import Guarantees
from verify_rates._guarantees.timing import Timing
from verify_rates._guarantees.verdict import Verdict
from verify_rates._plots import canvas, figures, shared_axes
from verify_rates._plots.history import SIZE, X_LABELS, check_format, guarantees_figure, name_network
from verify_rates._pricing.axes import READERS
from verify_rates._pricing.number_formats import format_quantity
from verify_rates._pricing.run_seconds import charged_in_words
from verify_rates._support.plain_data import no_formula
from verify_rates.errors import UsageError, found

AXES = {"delta": r"compression ratio $\delta$", "tau": r"delay $\tau$", "H": "local steps $H$", "lr": "learning rate"}
LINES = {"simulated": ("-", "o"), "proved": ("--", "^"), "claimed": (":", "s")}  # the style and the marker
MOST_TICKS = 7


def choose_axis(x: str | None, settings: Collection[Setting]) -> str:
    """Return the axis of the figure, and refuse one with more curves than colours."""
    first = next(iter(settings))
    x = found(x or ("steps" if first.experiment.network is None else "seconds"), [*X_LABELS, *first.labels], "axis")
    curves = len({_name_of_curve(setting, "" if x in X_LABELS else x) for setting in settings})
    if curves > len(shared_axes.PALETTE):
        advice = f"draw the times, as by x='{list(first.labels)[-1]}'" if x in X_LABELS else "vary fewer values"
        raise UsageError(f"a figure has up to {len(shared_axes.PALETTE)} curves, not {curves}; {advice}.")
    return x


def _name_of_curve(setting: Setting, x: str) -> str:
    return ", ".join(
        shared_axes.describe_value(name, value)
        if name in ("tau", "beta", "H") and isinstance(value, int | float)
        else no_formula(setting.labels[name])
        for name, value in setting.values.items()
        if name != x
    )


def settings_figure(answers: Guarantees, path: str | Path | None = None, *, x: str | None = None) -> Figure:
    check_format(path)
    x = choose_axis(x, answers._settings.values())
    if x in X_LABELS:
        return guarantees_figure(list(answers._shown.values()), None, path, x, [None] * len(answers))
    with nullcontext() if "ax" in canvas.style() else figures.context(canvas.settings("neurips")):
        figure, axes = canvas.new_axes(*SIZE)
        timings = {name: Timing(shown) for name, shown in answers._shown.items()}
        names = _draw_times(axes, answers, timings, x)
        about = {
            name: timing.answer.history.settings | timing.times | {"network": timing.clock and timing.clock.to_dict()}
            for name, timing in timings.items()
        }
        canvas.save(figure, path, {"runs": about}, names)
    return figure


def _draw_times(axes: Axes, answers: Guarantees, timings: dict[str, Timing], x: str) -> list[str]:
    """Draw the curves, and return their names."""
    is_weighted = any(timing.answer._is_weighted for timing in timings.values())
    goal, *others = dict.fromkeys(timing.goal(is_weighted=is_weighted) for timing in timings.values())
    unit = "seconds" if all(timing.clock for timing in timings.values()) else "steps"
    places = _place_settings(axes, answers._settings, x)
    curves: dict[str, list[str]] = {}
    for name in sorted(answers, key=places.__getitem__):
        # Times of different errors never share a curve.
        parts = [_name_of_curve(answers._settings[name], x), timings[name].goal().lower() if others else ""]
        label = ", ".join(filter(None, parts)) or no_formula(shared_axes.method_title(answers[name].history))
        curves.setdefault(label, []).append(name)

    lines = {kind: line for kind, line in LINES.items() if any(kind in one.steps for one in timings.values())}
    has_gaps = False
    for number, (label, names) in enumerate(curves.items()):
        for kind, (style, marker) in lines.items():
            times = np.array([timings[name].times.get(f"{kind}_{unit}") for name in names], float)
            has_gaps |= not np.isfinite(times).all()
            colour = shared_axes.PALETTE[number % len(shared_axes.PALETTE)]
            entry = label if kind == "simulated" else shared_axes.HIDDEN
            axes.plot([places[name] for name in names], times, ls=style, marker=marker, ms=4, color=colour, label=entry)
    if any(np.isfinite(line.get_ydata()).any() for line in axes.lines):
        axes.set_yscale("log")
    kinds = [Line2D([], [], color=figures.GREY, ls=ls, marker=m, ms=4, label=kind) for kind, (ls, m) in lines.items()]
    # More than four lines leave no free corner.
    is_crowded = len(curves) * len(lines) > 4 and not canvas.is_narrow(axes.figure.figure)
    beside: dict = {"loc": "center left", "bbox_to_anchor": (1, 0.5)} if is_crowded else {}
    legend = axes.legend(handles=[*axes.get_legend_handles_labels()[0], *kinds], **beside)
    if has_gaps:
        legend.set_title("no point: target not reached", legend.prop)

    axes.set_ylabel("modelled seconds" if unit == "seconds" else "steps")
    failure = "\nThe check is contradicted." if answers.verdict is Verdict.CONTRADICTED else ""
    axes.set_title(no_formula("To the target" if others else goal) + failure)
    charged = {charged_in_words(one.history, one.experiment.network) for one in answers.values()}
    axes.set_xlabel(AXES.get(x, no_formula(x)) + (charged.pop() if len(charged) == 1 else ""))
    name_network(axes, [one.experiment.network for one in answers.values()])
    return list(curves)


def _place_settings(axes: Axes, settings: dict[str, Setting], x: str) -> dict[str, float]:
    """Set up the axis, and return each setting's place on it.  Values that are no numbers stand side by side."""
    texts = {name: no_formula(one.labels[x].removeprefix(f"{x}=")) for name, one in settings.items()}
    if all(isinstance(one.values[x], int | float) for one in settings.values()):
        places = {name: cast(float, one.values[x]) for name, one in settings.items()}
        texts = {name: format_quantity(x, place) for name, place in places.items()} if x in READERS else texts
        axes.set_xscale("log" if min(places.values()) > 0 else "linear")
    else:
        order = list(dict.fromkeys(texts.values()))
        places = {name: order.index(text) for name, text in texts.items()}
    ticks = sorted({(places[name], text) for name, text in texts.items()})
    axes.set_xticks(*zip(*ticks[:: math.ceil(len(ticks) / MOST_TICKS)], strict=True))
    axes.set_xticks([], minor=True)
    return places
