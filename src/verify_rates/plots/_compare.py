"""The two figures of a comparison: the seconds, and the exponents with the gap."""

from __future__ import annotations

import math
from collections.abc import Sequence
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.patches import Patch
from matplotlib.ticker import FuncFormatter, LogLocator, NullLocator

from verify_rates._compare.result import Basis, Exponent, Growth, Study
from verify_rates._compare.text import by_problem, kind
from verify_rates._compare.words import short, value_in_words
from verify_rates.errors import Unsupported
from verify_rates.plots import figures as house
from verify_rates.plots.canvas import new_figure, save
from verify_rates.plots.history import check_format
from verify_rates.support.plain import no_formula

if TYPE_CHECKING:
    from verify_rates._compare.comparison import Comparison

COLOURS = (house.BLUE, house.ORANGE, house.TEAL, house.MAGENTA, house.CYAN, "#997700", "#663399", "#555555")
OTHERS = "#c4c4c4"
MOST_COLUMNS = 4
PAGE_WIDTH = 6  # inches; a wider figure has its legend in one row
ROW_HEIGHT = 1.85  # inches
LINE_HEIGHT = 0.17  # inches of one exponent or bar
SHADES = {"latency": 0.07, "bandwidth": 0.16}
NAMED_SHARE = 0.17  # of the axis; a narrower regime gets no name
MARKS: dict[str, dict[str, Any]] = {  # Any: properties of lines
    "at_numbers": {"marker": "D", "ls": "", "ms": 2.4, "mew": 0, "mfc": house.BLACK, "zorder": 3},
    "hard": {"marker": "^", "ls": "", "mfc": "white", "mew": 0.8, "ms": 4},
    "data": {"marker": "o", "ls": "", "mfc": "white", "mew": 0.8},
    "tuned": {"marker": "o", "ls": ":", "lw": 1.0},
}
MARK_NAMES = {
    "at_numbers": "rate at numbers",
    "hard": "hard function, same step",
    "data": "data, same step",
    "tuned": "data, tuned",
}
BOUNDS = {
    Basis.THEOREM: ("proved", "-"),
    Basis.RATE: ("proved", "-"),
    Basis.CLAIM: ("claimed", "-."),
    Basis.ORDER: ("claimed order, constants 1", "--"),
}
AXES = {"latency": "latency", "bandwidth": "bandwidth in bit/s", "delta": r"share of the entries sent, $\delta$"}
LETTERS = {
    "tau": r"$\tau$",
    "H": "$H$",
    "1/delta": r"$1/\delta$",
    "1/delta with zeta2": r"$1/\delta$, large $\zeta^2$",
    "zeta2": r"$\zeta^2$",
    "sigma2": r"$\sigma^2$",
    "n": "$n$",
    "L/mu": r"$L/\mu$",
    "1/eps": r"$1/\epsilon$",
}
NO_GAP = {Basis.ORDER: ": unknown constants", Basis.RUNS: ": runs alone"}
CAUSES = {"proof": "#333333", "short step": "#8a8a8a", "easy data": "#d5d5d5"}


def draw(result: Comparison, path: str | Path | None, *, part: str, venue: str) -> Figure:
    """``part`` is "seconds" or "gap"."""
    check_format(path)
    settings = house.style(venue, wide=part == "gap" or len(result.studies) > 1)
    with house.context(settings):
        width = settings["figure.figsize"][0]
        figure = _seconds_figure(result, width) if part == "seconds" else _gap_figure(result, width)
        save(figure, path, result.to_dict())
    return figure


def _name(study: Study) -> str:
    is_claim = study.basis in (Basis.CLAIM, Basis.ORDER)
    return no_formula(f"{study.method}, {study.origin}" if is_claim else study.method)


def _problem(study: Study) -> str:
    return no_formula(study.problem.partition(" on ")[0].replace("_", " "))


# --- the seconds ------------------------------------------------------------------------------------------------------


def _seconds_figure(result: Comparison, width: float) -> Figure:
    groups = by_problem(result.studies)
    is_one_method = len(groups[0]) == 1
    across = len(groups) if is_one_method else len(groups[0])
    columns = math.ceil(across / math.ceil(across / MOST_COLUMNS))
    rows_a_problem = math.ceil(across / columns)
    rows = rows_a_problem * (1 if is_one_method else len(groups))
    figure = new_figure(width, 0.55 + ROW_HEIGHT * rows)
    grid = figure.subplots(rows, columns, squeeze=False)
    places = grid.reshape(-1, 1) if is_one_method else grid.reshape(len(groups), -1)
    for of_problem, group in zip(places, groups, strict=False):
        for axes, study, colour in zip(of_problem, group, COLOURS, strict=False):
            _seconds(axes, result, study, group, colour)
            axes.sharey(of_problem[0])
            is_first = is_one_method or axes in grid[:, 0]
            axes.tick_params(labelleft=is_first)
            axes.set_ylabel(f"{_problem(study)}\nseconds to accuracy" if is_first else "")
            axes.set_xlabel(AXES[result.axis] if axes in grid[-1] else "")
    for axes in grid.flat:
        axes.set_visible(axes.has_data())
    handles = _legend(result.studies, others=not is_one_method)
    most = 6 if width > PAGE_WIDTH else 4 if width > house.NARROW else 2
    per_row = math.ceil(len(handles) / math.ceil(len(handles) / most))
    figure.legend(handles=handles, loc="outside upper center", ncols=per_row, columnspacing=1.1, handletextpad=0.4)
    return figure


def _legend(studies: Sequence[Study], others: bool) -> list[Line2D]:
    bounds = dict(BOUNDS[study.basis] for study in studies if study.basis in BOUNDS)
    handles = [Line2D([], [], color=house.BLACK, label=name, ls=style, lw=1.5) for name, style in bounds.items()]
    for key, style in MARKS.items():
        if any(math.isfinite(getattr(point, key)) for study in studies for point in study.points):
            handles.append(Line2D([], [], color=house.BLACK, label=MARK_NAMES[key], **style))
    return handles + [Line2D([], [], color=OTHERS, lw=0.8, label="other methods")] * others


def _finite(seconds: Sequence[float]) -> np.ndarray:
    return np.where(np.isfinite(seconds), seconds, np.nan)


def _column(study: Study, key: str) -> np.ndarray:
    return _finite([getattr(point, key) for point in study.points])


def _seconds(axes: Axes, result: Comparison, study: Study, group: Sequence[Study], colour: str) -> None:
    axes.set(xscale="log", yscale="log")
    for other in group:
        values, bounds, _ = zip(*other.line, strict=True)
        if other is not study:
            axes.plot(values, _finite(bounds), color=OTHERS, lw=0.6, zorder=1)
            axes.plot(result.values, _column(other, "tuned"), color=OTHERS, lw=0.6, zorder=1)
        elif study.basis in BOUNDS:
            alone = "_" if len(values) == 1 else ""
            axes.plot(
                values, _finite(bounds), color=colour, lw=1.5, ls=BOUNDS[study.basis][1], marker=alone, ms=20, mew=1.5
            )
    for key, style in MARKS.items():
        axes.plot(result.values, _column(study, key), color=colour, **style)
    low, high = _column(study, "tuned_low"), _column(study, "tuned_high")
    axes.fill_between(result.values, low, high, color=colour, alpha=0.25, lw=0)
    _regimes(axes, study, colour)
    remark = ": disagrees" if study.objections else ": runs alone" if study.basis is Basis.RUNS else ""
    if study.statement and any(other.accuracy != study.accuracy for other in group):
        remark += f"\n{study.accuracy.partition(' is ')[0]}"
    axes.set_title(_name(study) + remark, color=house.RED if study.objections else colour)
    axes.margins(0.05, 0.12)
    axes.grid(False)
    if np.isnan(_column(study, "tuned")).all():
        axes.text(0.5, 0.1, "no run reaches the accuracy", transform=axes.transAxes, ha="center", size="small")
        axes.update_datalim([(value, 1.0) for value in result.values])
    _ticks(axes, result.axis, result.values)


def _ticks(axes: Axes, axis: str, values: Sequence[float]) -> None:
    marked = values[:: math.ceil(len(values) / 4)] if len(values) % 2 == 0 else values[:: max(1, len(values) // 2)]
    axes.set_xticks(marked, [value_in_words(axis, value).removesuffix("bit/s") for value in marked])
    if len(values) == 1:
        axes.set_xlim(values[0] / 3, values[0] * 3)
    axes.xaxis.set_minor_locator(NullLocator())
    axes.yaxis.set(major_locator=LogLocator(numticks=9), minor_locator=NullLocator())


def _regimes(axes: Axes, study: Study, colour: str) -> None:
    """Shade and name what limits the bound's seconds."""
    values = np.array([value for value, _, _ in study.line])
    edges = [values[0], *np.sqrt(values[1:] * values[:-1]), values[-1]]
    first = 0
    for regime, stretch in groupby(regime for _, _, regime in study.line):
        last = first + len(list(stretch))
        low, high = edges[first], edges[last]
        if regime in SHADES:
            axes.axvspan(low, high, color=colour, alpha=SHADES[regime], lw=0)
        if math.log(high / low) >= NAMED_SHARE * math.log(values[-1] / values[0]):
            place = axes.get_xaxis_transform()
            axes.text(
                math.sqrt(low * high), 0.99, regime, transform=place, ha="center", va="top", size=7, style="italic"
            )
        first = last


# --- the exponents and the gap ----------------------------------------------------------------------------------------


def _gap_figure(result: Comparison, width: float) -> Figure:
    groups = [group for group in by_problem(result.studies) if any(_has_exponents(s) or s.gap for s in group)]
    if not groups:
        raise Unsupported("the figure of exponents and gap: no method has a bound that reaches the accuracy")
    has_exponents = any(map(_has_exponents, result.studies))
    has_gap = any(study.gap for study in result.studies)
    count = len(groups[0])
    height = max(1.7, 0.6 + LINE_HEIGHT * max(2.2 * count, 3.0 * count * has_exponents))
    figure = new_figure(width, 0.35 + height * len(groups))
    grid = figure.subplots(len(groups), has_exponents + has_gap, squeeze=False)
    for row, group in zip(grid, groups, strict=True):
        if has_exponents:
            _exponents(row[0], group)
            row[0].set_title(f"{kind(group[0])} functions", loc="left")
        if has_gap:
            _gaps(row[-1], result.axis, group)
            row[-1].set_title(no_formula(group[0].problem.replace("_", " ")), loc="left")
    marks = [
        Line2D([], [], color=house.BLACK, lw=1.8, label="bound"),
        Line2D([], [], color=house.BLACK, label="tuned runs on the hard function", **MARKS["hard"]),
    ]
    patches = [Patch(color=shade, label=cause) for cause, shade in CAUSES.items()]
    methods = [Patch(color=colour, label=_name(study)) for study, colour in zip(groups[0], COLOURS, strict=False)]
    handles = [*marks * has_exponents, *(patches if has_gap else methods)]
    figure.legend(
        handles=handles, loc="outside upper center", ncols=min(5, len(handles)), handlelength=1.2, handletextpad=0.4
    )
    return figure


def _has_exponents(study: Study) -> bool:
    return any(exponent.is_measured for exponent in study.exponents)


def _exponents(axes: Axes, group: Sequence[Study]) -> None:
    """A column for each letter, and in it the methods side by side."""
    names = [name for name in LETTERS if any(e.name == name and e.is_measured for s in group for e in s.exponents)]
    for column, name in enumerate(names):
        found = [(e, colour) for study, colour in zip(group, COLOURS, strict=False) for e in study.exponents]
        found = [(exponent, colour) for exponent, colour in found if exponent.name == name and exponent.is_measured]
        step = 0.8 / max(3, len(group))
        for place, (exponent, colour) in enumerate(found):
            _exponent(axes, column + step * (place - (len(found) - 1) / 2), 0.45 * step, exponent, colour)
    axes.set_xticks(range(len(names)), [LETTERS[name].replace(", ", ",\n") for name in names])
    axes.set(xlim=(-0.6, len(names) - 0.4), ylabel="exponent of the steps")
    axes.set_ylim(min(-1.3, axes.get_ylim()[0]), max(1.3, axes.get_ylim()[1]))
    axes.grid(axis="x", visible=False)
    axes.tick_params(axis="x", length=0)


def _exponent(axes: Axes, x: float, half_width: float, exponent: Exponent, colour: str) -> None:
    axes.plot([x - half_width, x + half_width], [exponent.bound] * 2, color=colour, lw=1.8, solid_capstyle="butt")
    axes.plot([x, x], [exponent.low, exponent.high], color=colour, lw=0.7)
    is_steeper = exponent.growth is Growth.STEEPER
    axes.plot(x, exponent.measured, color=colour, **MARKS["hard"] | {"mfc": house.RED if is_steeper else "white"})
    if is_steeper:
        axes.annotate("steeper", (x, exponent.high), (0, 4), textcoords="offset points", ha="center", color=house.RED)


def _gaps(axes: Axes, axis: str, group: Sequence[Study]) -> None:
    """A bar for each method.  On a logarithmic axis its parts are the factors."""
    widest = max((study.gap.total for study in group if study.gap), default=10.0)
    for row, (study, colour) in enumerate(zip(group, COLOURS, strict=False)):
        total = f": $\\times${short(float(f'{study.gap.total:.2g}'))}" if study.gap else NO_GAP.get(study.basis, ": -")
        place = axes.get_yaxis_transform()
        axes.text(0.01, row - 0.24, _name(study) + total, color=colour, va="bottom", size=8, transform=place)
        if study.gap is None:
            continue
        left = 1.0
        sizes = (study.gap.proof, study.gap.short_step, study.gap.easy_data)
        for (cause, shade), size in zip(CAUSES.items(), sizes, strict=True):
            if size > 1:
                axes.barh(row, left * (size - 1), 0.42, left, color=shade)
            if size > max(widest, 10) ** 0.055:
                ink = house.BLACK if cause == "easy data" else "white"
                label = f"$\\times${short(float(f'{size:.2g}'))}"
                axes.text(left * math.sqrt(size), row, label, ha="center", va="center_baseline", size=7, color=ink)
            left *= size
        axes.set_xlabel(f"bound over tuned runs, at {axis} {value_in_words(axis, study.gap.value)}")
    axes.set(xscale="log", ylim=(len(group) - 0.55, -0.7), yticks=[])
    axes.set_xlim(1, max(10, axes.get_xlim()[1]))
    axes.xaxis.set(major_formatter=FuncFormatter(lambda x, _: short(x)), minor_locator=NullLocator())
    axes.grid(False)
