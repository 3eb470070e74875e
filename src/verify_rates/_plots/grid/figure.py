"""Draw a named grid: curves against a cost, or statistics against a key."""

import itertools
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import matplotlib as mpl
import numpy as np
from matplotlib.axes import Axes
from matplotlib.colors import to_hex
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from verify_rates._job.grids.histories import Histories
from verify_rates._job.grids.members import Member
from verify_rates._job.grids.records import COST_OF_WORD
from verify_rates._job.grids.scores import Asked
from verify_rates._job.race.layout import Roles
from verify_rates._plots import canvas
from verify_rates._plots.curves import panel
from verify_rates._plots.curves.colours import COLOURS
from verify_rates._plots.curves.ticks import as_percent, set_log_ticks
from verify_rates._plots.grid.roles import agrees, assign_roles, list_values, name_values
from verify_rates._plots.grid.series import COST_NAMES, Quantity, add_bounds, of_measures, of_statistic
from verify_rates._plots.history import check_format
from verify_rates._plots.race.looks import KEY_GREY, draw_legend
from verify_rates._plots.race.panels import Grid, Panel
from verify_rates._support.lazy_imports import later
from verify_rates._support.lists import grouped
from verify_rates._support.plain_data import no_formula
from verify_rates.errors import UsageError, found

with later():
    from verify_rates._job.guarantees.job import guarantee
    from verify_rates._job.guarantees.result import Guarantees

SIZE = (4.2, 3.0)  # inches of a single panel
DASHED_BOUND: dict = {"linestyle": panel.DASHES[1], "marker": "", "zorder": 1}
PALE_BOUND: dict = {"linewidth": 3, "alpha": 0.35, "marker": "", "zorder": 1}  # where a key has taken the dashes
HIGHEST_BOUND = 1e3  # multiple of the first error at which a panel with bounds ends
MARGIN = 1.5  # factor above and below the curves of a logarithmic axis whose ends are set
MOST_TICKS, LOG_SPAN = 7, 8  # of a key's values, and the ratio of its ends from which its axis is logarithmic
_ATTRIBUTE = "_drawn_grids"
DODGE = 0.3  # the width over which points stand beside each other at a name


class _Content(NamedTuple):
    """What one panel shows, and its titles."""

    quantity: Quantity
    members: Sequence[Member]
    top: str
    side: str


@dataclass
class _Drawn:
    """What all grids on one panel have drawn.  Its axes must fit them all.

    ``tops`` has the height that each curve and bound needs, and ``ticks`` the number of each value of the key.
    """

    names: dict[str, None] = field(default_factory=dict)
    curves: list[panel.Curve] = field(default_factory=list)
    tops: list[float] = field(default_factory=list)
    ticks: dict[str, float | None] = field(default_factory=dict)

    @classmethod
    def on(cls, axes: Axes) -> _Drawn:
        """A line keeps it, so that it is gone once the axes are cleared."""
        return next((vars(line)[_ATTRIBUTE] for line in axes.lines if _ATTRIBUTE in vars(line)), None) or cls()


def read_figure(
    runs: Histories, axes: Sequence[str], x: str, roles: Mapping[str, str | None], *, has_bounds: bool = False
) -> tuple[str, Roles]:
    """Return the key or the cost along the x axis, and the roles of the other ``axes``."""
    x = found(x, [*axes, *(word for word in COST_OF_WORD if word not in axes)], "x axis")
    return x if x in axes else COST_OF_WORD[x], assign_roles(runs._members, axes, x, roles, has_bounds=has_bounds)


def grid_figure(
    runs: Histories,
    path: str | Path | None,
    *,
    x: str,
    y: Asked | Sequence[Asked] | None,
    roles: Mapping[str, str | None],
    bounds: bool | Guarantees,
) -> Figure:
    check_format(path)
    x, assigned = read_figure(runs, runs._axes, x, roles, has_bounds=bool(bounds))
    is_key = x in runs._axes
    asked = [] if y is None else [y] if isinstance(y, str) or callable(y) else list(y)
    if is_key and bounds:
        raise UsageError("bounds stand over curves; draw against a cost, such as x='round'.")
    if is_key:
        quantities = [of_statistic(runs, one) for one in asked or [runs._choice.by if runs._choice else "last"]]
    else:
        by_name = of_measures(runs, x, asked)
        if bounds:
            add_bounds(by_name, runs, x, guarantee(runs) if bounds is True else bounds)
        quantities = list(by_name.values())

    own_axes = canvas.style().get("ax")
    if own_axes and not assigned.hue:  # a further grid may differ from this one in the keys that have one value
        single = [key for key in runs._axes if key != x and len(list_values(runs._members, [key])) == 1]
        assigned = assigned._replace(hue=tuple(key for key in single if key not in itertools.chain(*assigned)))
    looks = _Looks(runs._members, assigned, {to_hex(line.get_color()) for line in own_axes.lines} if own_axes else ())
    growing = {one for one in runs._members if not is_key and runs._runs.records(one.place).history.growing.any()}
    with canvas.house_style():
        rows = _arrange(runs._members, quantities, assigned)
        grid = Grid([[Panel(one.quantity, (), one.top, one.side) for one in row] for row in rows], SIZE)
        for (quantity, members, *_), (_, axes) in zip(itertools.chain(*rows), grid, strict=True):
            drawn = _Drawn.on(axes)
            if is_key:
                _draw_against_key(axes, quantity, members, x, looks, drawn)
            else:
                _draw_curves(axes, quantity, members, looks, drawn, growing)
            vars(axes.lines[-1])[_ATTRIBUTE] = drawn
            drawn.names[quantity.name] = None
            axes.set(xlabel=no_formula(x if is_key else COST_NAMES[x]), ylabel=no_formula(" or\n".join(drawn.names)))
        grid.share("y")
        grid.share("x", lambda _: x)
        grid.name_margins()
        if keys := looks.list_keys(has_bounds=any(one.bounds for one in quantities)):
            (canvas.extend_legend if own_axes else draw_legend)(grid.first, keys)
        caption = _write_caption(runs, quantities, growing, is_statistic=is_key, has_bounds=bool(bounds))
        canvas.set_caption(grid.figure, caption)
        canvas.save(grid.figure, path, {"cells": [one.name for one in runs._members]}, list(looks.names.values()))
    return grid.figure


class _Looks:
    """The colour, the line style and the marker of each cell.  The ``taken`` colours are those of earlier curves."""

    def __init__(self, members: Sequence[Member], roles: Roles, taken: Collection[str]) -> None:
        self.roles = roles
        self.bound = PALE_BOUND if roles.style else DASHED_BOUND
        self._hues = {values: own[0] for values, own in grouped(members, lambda one: one.at(roles.hue)).items()}
        self._styles = list_values(members, roles.style)
        self.names = {values: name_values(one, roles.hue) for values, one in self._hues.items()}
        self._earlier, count = len(taken), len(taken) + len(self._hues)
        palette = COLOURS if count <= len(COLOURS) else mpl.colormaps["turbo"](np.linspace(0.03, 0.97, count))
        self._colours = [colour for colour in palette if to_hex(colour) not in taken]

    def of(self, member: Member) -> dict:
        """Markers go with the line styles, or else with the colours."""
        hue = list(self._hues).index(member.at(self.roles.hue))
        style = next(k for k, one in enumerate(self._styles.values()) if agrees(member, one, self.roles.style))
        look = {"color": self._colours[hue], "linestyle": panel.DASHES[style % len(panel.DASHES)]}
        is_idle = not member.cell.idle.isdisjoint(self.roles.style)
        shape = style if self.roles.style else self._earlier + hue
        marker = "" if is_idle else panel.MARKERS[shape % len(panel.MARKERS)]
        return look | {"marker": marker, "label": name_values(member, (*self.roles.hue, *self.roles.style))}

    def list_keys(self, *, has_bounds: bool) -> list[Line2D]:
        plain: dict = {"linestyle": "-", "marker": ""} if self.roles.style else {}
        looks: list[dict] = [
            self.of(one) | plain | {"label": self.names[values]} for values, one in self._hues.items() if values
        ]
        for values, one in self._styles.items():
            looks += [self.of(one) | {"color": KEY_GREY, "label": name_values(one, self.roles.style)}] * bool(values)
        looks += [
            self.bound | {"color": KEY_GREY if self.roles.hue else COLOURS[0], "label": "proved bound"}
        ] * has_bounds
        return [Line2D([], [], **look) for look in looks]


def _arrange(members: Sequence[Member], quantities: Sequence[Quantity], roles: Roles) -> list[list[_Content]]:
    """The quantities stand side by side if no key does, and otherwise above each other."""
    rows: dict[object, list[_Content]] = {}
    for quantity in quantities:
        for down, side in list_values(members, roles.row).items():
            for top in list_values(members, roles.col).values():
                own = [one for one in quantity.curves if agrees(one, side, roles.row) and agrees(one, top, roles.col)]
                names = name_values(top, roles.col, "\n"), name_values(side, roles.row, "\n")
                if own:
                    rows.setdefault((quantity if roles.col else None, down), []).append(_Content(quantity, own, *names))
    return list(rows.values())


def _draw_curves(
    axes: Axes, quantity: Quantity, members: Sequence[Member], looks: _Looks, drawn: _Drawn, growing: Collection[Member]
) -> None:
    curves = [quantity.curves[one] for one in members]
    drawn.curves += curves
    scale = "symlog" if panel.needs_log_axis(drawn.curves, is_whole=True) else "linear"
    panel.draw_curves(axes, curves, None, scale=scale, looks=[looks.of(one) for one in members], is_whole=True)
    panel.fit_costs(axes, drawn.curves, scale, is_whole=True)
    bounds = {one: quantity.bounds[one] for one in members if one in quantity.bounds}
    for member, bound in bounds.items():
        rows = np.array([bound.cost, bound.mean])
        axes.plot(*(panel.with_flat_start(rows) if scale == "symlog" else rows), **looks.of(member) | looks.bound)
    _scale_values(axes, quantity, curves)
    if axes.get_yscale() == "log":  # a run that diverges, or a loose bound, must not squeeze the others
        first = max(curve.mean[0] for curve in curves)
        drawn.tops += [min(np.nanmax(bound.mean), HIGHEST_BOUND * first) for bound in bounds.values()]
        for member, curve in zip(members, curves, strict=True):
            drawn.tops.append(min(np.nanmax(curve.high), panel.HIGHEST * first))
            if member not in growing and np.isfinite(curve.mean).all():  # its second half shows where it ends
                drawn.tops.append(curve.high[len(curve.high) // 2 :].max())
        top = max(drawn.tops)
        lowest = min(curve.low[curve.low > 0].min(initial=top) for curve in drawn.curves)
        margin = min(MARGIN, (top / lowest) ** 0.05)
        if top > lowest:
            axes.set_ylim(lowest / margin, top * margin)


def _draw_against_key(
    axes: Axes, quantity: Quantity, members: Sequence[Member], x: str, looks: _Looks, drawn: _Drawn
) -> None:
    """Names have no order, so no line joins them.  A cell that lacks the key has the same value everywhere."""
    values = list_values(list(quantity.curves), [x])
    drawn.ticks |= {one.text(x): one.number(x) for one in values.values()}
    is_named = None in drawn.ticks.values()
    places = dict(zip(drawn.ticks, range(len(drawn.ticks)) if is_named else drawn.ticks.values(), strict=True))
    lines = grouped(members, lambda one: one.at((*looks.roles.hue, *looks.roles.style))).values()
    for number, own in enumerate(lines):
        points = [
            (places[other.text(x)], quantity.curves[one])
            for one in own
            for other in values.values()
            if agrees(one, other, [x])
        ]
        rows = np.array([[place, curve.mean[0], curve.low[0], curve.high[0]] for place, curve in points], float)
        at, mean, low, high = rows[rows[:, 0].argsort()].T
        look = looks.of(own[0])
        if is_named:
            at = at + DODGE * ((number + 0.5) / len(lines) - 0.5)
            axes.vlines(at, low, high, color=look["color"])
            look |= {"linestyle": "", "marker": look["marker"] or "_"}
            axes.plot(at, mean, **look)
        else:
            axes.plot(at, mean, **look)
            axes.fill_between(at, low, high, color=look["color"], alpha=panel.BAND_ALPHA, linewidth=0)

    ticks = sorted(zip(np.array(list(places.values()), float), map(no_formula, places), strict=True))
    if is_named:
        axes.set_xlim(-0.5, len(ticks) - 0.5)
    elif 0 < LOG_SPAN * ticks[0][0] <= ticks[-1][0]:
        axes.set_xscale("log")
    axes.set_xticks(*zip(*(ticks if is_named else ticks[:: -(-len(ticks) // MOST_TICKS)]), strict=True))
    axes.set_xticks([], minor=True)
    _scale_values(axes, quantity, [quantity.curves[one] for one in members])


def _scale_values(axes: Axes, quantity: Quantity, curves: Sequence[panel.Curve]) -> None:
    """An error is drawn on a logarithmic axis, although rounding may take it to 0 or below in the end."""
    firsts = np.array([curve.mean[0] for curve in quantity.curves.values()])
    if quantity.is_accuracy:
        axes.yaxis.set_major_formatter(as_percent)
    elif not (firsts <= 0).any() and any((curve.mean > 0).any() for curve in curves):
        axes.set_yscale("log", nonpositive="mask")
        set_log_ticks(axes.yaxis)


def _write_caption(
    runs: Histories,
    quantities: Sequence[Quantity],
    growing: Collection[Member],
    *,
    is_statistic: bool,
    has_bounds: bool,
) -> str:
    seeds = sorted({runs._runs.records(one.place).shape[0] for one in runs._members})
    sentences = []
    if seeds[-1] > 1:
        count = seeds[0] if len(seeds) == 1 else f"{seeds[0]} to {seeds[-1]}"
        sentences.append(f"Mean of {count} seeds, with one standard deviation.")
    lost = {
        member
        for member in runs._members
        if member in growing or any(np.isnan(one.curves[member].mean[-1]) for one in quantities if member in one.curves)
    }
    if lost:
        sentences.append(f"{len(lost)} of {len(runs)} cells diverge{' or miss their target' * is_statistic}.")
    if has_bounds and (lacking := len(runs) - len({member for one in quantities for member in one.bounds})):
        sentences.append(f"No bound is proved for {lacking} of {len(runs)} cells.")
    return " ".join(sentences)
