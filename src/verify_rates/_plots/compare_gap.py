"""The second figure of a comparison: the gap between the bounds and the tuned runs."""

import itertools
import math
from collections.abc import Sequence

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import Patch
from matplotlib.ticker import FuncFormatter, NullLocator

from verify_rates._job.compare.answer.result import Basis, Study
from verify_rates._job.compare.answer.text import group_by_problem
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

LINE_HEIGHT = 0.37  # inches of one bar
NO_GAP = {Basis.ORDER: ": unknown constants", Basis.RUNS: ": runs alone"}
CAUSES = {FORCED_BY_CLASS: "#d5d5d5", OPEN_TO_PROOFS: "#333333"}


def gap_figure(result: Comparison, width: float) -> Figure:
    """A panel for each problem."""
    groups = [group for group in group_by_problem(result.studies) if any(study.gap for study in group)]
    if not groups:
        raise Unsupported("the figure of the gap: no method has a proved, a forced and a tuned time")
    height = max(1.7, 0.6 + LINE_HEIGHT * len(groups[0]))
    grid = canvas.panels(figure := new_figure(width, 0.35 + height * len(groups)), len(groups), 1)
    for (axes,), group in zip(grid, groups, strict=True):
        _gaps(axes, result.axis, group)
        axes.set_title(no_formula(group[0].problem.replace("_", " ")), loc="left")
    handles = [Patch(color=shade, label=cause) for cause, shade in CAUSES.items()]
    canvas.legend(grid[0, 0], handles=handles, loc="outside upper center", ncols=2, handlelength=1.2, handletextpad=0.4)
    return figure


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
