"""The second figure of a comparison: the exponents, and the gap between the bounds and the tuned runs."""

import itertools
import math
from collections.abc import Sequence
from typing import Any

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.patches import Patch
from matplotlib.ticker import FuncFormatter, NullLocator

from verify_rates._job.compare.answer.result import Basis, Exponent, Study
from verify_rates._job.compare.answer.text import bound_class, group_by_problem
from verify_rates._job.experiment.explained_times import FORCED_BY_CLASS, OPEN_TO_PROOFS
from verify_rates._job.pricing.number_formats import format_number, format_quantity
from verify_rates._plots import canvas
from verify_rates._plots.canvas import new_figure
from verify_rates._plots.curves.colours import BLACK, COLOURS
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import no_formula
from verify_rates.errors import Unsupported

with later():
    from verify_rates._job.compare.answer.comparison import Comparison

LINE_HEIGHT = 0.17  # inches of one exponent or bar
ON_HARD: dict[str, Any] = {"marker": "^", "ls": "", "mfc": "white", "mew": 0.8, "ms": 4}  # Any: properties of lines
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
CAUSES = {FORCED_BY_CLASS: "#d5d5d5", OPEN_TO_PROOFS: "#333333"}


def gap_figure(result: Comparison, width: float) -> Figure:
    """A row for each problem, with the exponents on the left and the gap on the right."""
    groups = [group for group in group_by_problem(result.studies) if any(_has_exponents(s) or s.gap for s in group)]
    if not groups:
        raise Unsupported("the figure of exponents and gap: no method has a bound that reaches the accuracy")
    has_exponents = any(map(_has_exponents, result.studies))
    has_gap = any(study.gap for study in result.studies)
    count = len(groups[0])
    height = max(1.7, 0.6 + LINE_HEIGHT * max(2.2 * count, 3.0 * count * has_exponents))
    figure = new_figure(width, 0.35 + height * len(groups))
    grid = canvas.panels(figure, len(groups), has_exponents + has_gap)
    for row, group in zip(grid, groups, strict=True):
        if has_exponents:
            _exponents(row[0], group)
            row[0].set_title(f"{bound_class(group[0])} functions", loc="left")
        if has_gap:
            _gaps(row[-1], result.axis, group)
            row[-1].set_title(no_formula(group[0].problem.replace("_", " ")), loc="left")
    marks = [
        Line2D([], [], color=BLACK, lw=1.8, label="bound"),
        Line2D([], [], color=BLACK, label="tuned runs on the hard function", **ON_HARD),
    ]
    patches = [Patch(color=shade, label=cause) for cause, shade in CAUSES.items()]
    methods = [Patch(color=colour, label=_name_of(study)) for study, colour in zip(groups[0], itertools.cycle(COLOURS))]
    handles = [*marks * has_exponents, *(patches if has_gap else methods)]
    canvas.legend(
        grid[0, 0],
        handles=handles,
        loc="outside upper center",
        ncols=min(5, len(handles)),
        handlelength=1.2,
        handletextpad=0.4,
    )
    return figure


def _has_exponents(study: Study) -> bool:
    return any(exponent.is_measured for exponent in study.exponents)


def _exponents(axes: Axes, group: Sequence[Study]) -> None:
    """A column for each letter, and in it the methods side by side."""
    names = [name for name in LETTERS if any(e.name == name and e.is_measured for s in group for e in s.exponents)]
    for column, name in enumerate(names):
        found = [(e, colour) for study, colour in zip(group, itertools.cycle(COLOURS)) for e in study.exponents]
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
    axes.plot(x, exponent.measured, color=colour, **ON_HARD)


def _gaps(axes: Axes, axis: str, group: Sequence[Study]) -> None:
    """A bar for each method.  On a logarithmic axis its parts are the factors."""
    widest = max((study.gap.total for study in group if study.gap), default=10.0)
    for row, (study, colour) in enumerate(zip(group, itertools.cycle(COLOURS))):
        total = (
            f": $\\times${format_number(float(f'{study.gap.total:.2g}'))}"
            if study.gap
            else NO_GAP.get(study.basis, ": -")
        )
        place = axes.get_yaxis_transform()
        axes.text(0.01, row - 0.24, _name_of(study) + total, color=colour, va="bottom", size=8, transform=place)
        if study.gap is None:
            continue
        left = 1.0
        for cause, shade in CAUSES.items():
            size = study.gap.factors[cause]
            if size > 1:
                axes.barh(row, left * (size - 1), 0.42, left, color=shade)
            if size > max(widest, 10) ** 0.055:
                ink = BLACK if cause == FORCED_BY_CLASS else "white"
                label = f"$\\times${format_number(float(f'{size:.2g}'))}"
                axes.text(left * math.sqrt(size), row, label, ha="center", va="center_baseline", size=7, color=ink)
            left *= size
        axes.set_xlabel(f"proved over tuned time, at {axis} {format_quantity(axis, study.gap.value)}")
    axes.set(xscale="log", ylim=(len(group) - 0.55, -0.7), yticks=[])
    axes.set_xlim(1, max(10, axes.get_xlim()[1]))
    axes.xaxis.set(major_formatter=FuncFormatter(lambda x, _: format_number(x)), minor_locator=NullLocator())
    axes.grid(False)


def _name_of(study: Study) -> str:
    return no_formula(f"{study.title}, {study.origin}" if study.is_claim else study.title)
