"""The figure that papers print: errors against a cost.  Rivals share a panel; each task and measure has one."""

import itertools
import math
from collections.abc import Callable, Collection, Hashable, Mapping, Sequence
from typing import NamedTuple, cast

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from verify_rates._job.race.axes import list_idle
from verify_rates._job.race.layout import MOST_CURVES, Layout, Roles
from verify_rates._job.race.names import name_measure
from verify_rates._job.race.record import Drawn, Record
from verify_rates._plots import canvas
from verify_rates._plots.curves.colours import GREY
from verify_rates._plots.curves.panel import (
    DASHES,
    HIGHEST,
    MARKERS,
    Curve,
    draw_curves,
    label_target,
    needs_log_axis,
    scale_costs,
    with_flat_start,
)
from verify_rates._plots.curves.ticks import as_percent, set_log_ticks
from verify_rates._plots.history import QUANTITIES
from verify_rates._plots.race.looks import KEY_GREY, Looks, draw_legend
from verify_rates._plots.race.panels import Grid, arrange
from verify_rates._support.plain_data import no_formula
from verify_rates.errors import UsageError
from verify_rates.solvers._losses import LOSSES, rises

ONE_PANEL = (3.4, 2.2)  # inches
MANY_PANELS, STRAGGLER = 6, 10
SPIKE = 1.5  # a mean that rises by this factor from one record to the next
BELOW_TARGET = 100  # unless the user has given their steps, runs are drawn down to the target over this factor
ROUNDING_LEVEL, SOLVED = 1e-26, 1e-12  # of the initial error; if a run falls to the first, a panel ends at the second
EARLY, LEAST_RANGE = 0.1, 0.02  # the share of the costs that an axis of accuracy may cut off, and its least range
RING_SIZE = 1.6  # relative to a marker


class Series(NamedTuple):
    """One measure of one setting.

    Attributes
    ----------
    curve_in, bound_in : give the runs, and the costs and values of a bound on them, in a unit such as "bits".
    target : the value that the runs are to reach; None if their time is about something else.
    is_standard : the measure is one of ours, and has a formula.
    has_own_length : the user has given the steps.
    """

    record: Record
    drawn: Drawn
    curve_in: Callable[[str], Curve]
    first_error: float
    target: float | None
    is_stable: bool = True
    is_standard: bool = False
    has_own_length: bool = False
    bound_in: Callable[[str], tuple[np.ndarray, list[float]]] | None = None

    @property
    def further_measure(self) -> str:
        return "" if self.drawn == self.record.drawn[0] else self.drawn.measure


def draw_errors(
    layout: Layout,
    series: Sequence[Series],
    units: Mapping[str, str],
    asked: Roles,
    *,
    bounds: bool = False,
    xscale: str | None = None,
) -> tuple[Figure, Looks]:
    """``units`` has the label of each axis of costs."""
    first = layout.records[0].setting
    idle = {unit: list_idle(first, unit) for unit in units}
    is_flat = "ax" in canvas.style() or (bounds and layout.count(layout.rivals) <= MOST_CURVES)  # dashes mean bounds
    looks = Looks(layout, asked, idle=set.intersection(*idle.values()), whole=layout.rivals if is_flat else ())
    untuned = {one.record.setting.name for one in series if one.drawn.is_untuned}
    looks.extend_names(lambda own: " (untuned)" if any(one.setting.name in untuned for one in own) else "")

    # Rivals must agree on their first measure.  Each further one has panels for those that record it.
    measures = dict.fromkeys(one.further_measure for one in sorted(series, key=lambda one: bool(one.further_measure)))
    by_kind = {(one.further_measure, one.record.setting.name): one for one in series}
    kinds: dict[Hashable, Roles] = {
        (measure, unit): _choose_panels(looks, asked, idle[unit], has_dashes=not bounds)
        for measure, unit in itertools.product(measures, units)
    }
    grid, has_bounds = Grid(arrange(layout, kinds), ONE_PANEL), False
    targets: dict[Axes, float] = {}
    looks.is_fine = len(grid.panels) > MANY_PANELS
    for panel, axes in grid:
        measure, unit = cast(tuple[str, str], panel.kind)
        names = ((measure, curve[0].setting.name) for curve in looks.curves(panel.records))
        if rivals := [by_kind[name] for name in names if name in by_kind]:
            lines, target = _draw_runs(axes, _Panel(unit, rivals), looks, xscale or ("symlog" if bounds else None))
            axes.set_xlabel(units[unit])
            has_bounds |= bounds and _draw_bounds(axes, _Panel(unit, rivals), lines)
            targets |= {axes: target} if target else {}
    grid.share("x", lambda panel: cast(tuple[str, str], panel.kind)[1])
    grid.share("y", lambda panel: cast(tuple[str, str], panel.kind)[0])
    grid.name_margins()
    if targets and not any(panel.side for panel in grid.panels):
        label_target(*targets.popitem())
    keys = looks.list_keys()[: len(looks.names) if bounds else None]
    drawn = {line.get_label(): line for _, axes in grid for line in axes.lines}
    keys = [drawn.get(key.get_label(), key) for key in keys]  # a curve shows its own dashes
    keys += [Line2D([], [], color=KEY_GREY, linestyle="--", label="proved bound")] if has_bounds else []
    keys += [Line2D([], [], color=GREY, linewidth=0.6, label="target")] if targets and grid.panels[0].side else []
    draw_legend(grid.first, keys)
    return grid.figure, looks


class _Panel(NamedTuple):
    unit: str
    rivals: Sequence[Series]


def _choose_panels(looks: Looks, asked: Roles, idle: Collection[str], *, has_dashes: bool) -> Roles:
    """A network that does not change this cost gets no panels."""
    roles = looks.layout.assign_roles(asked, idle=idle, whole=looks.whole)
    return roles if has_dashes else roles._replace(row=(*roles.style, *roles.row))


def _has_straggler(curves: Sequence[Curve]) -> bool:
    """Return whether one setting reaches the target so late that a linear axis would squeeze most of the others."""
    arrivals = [curve.arrival for curve in curves if math.isfinite(curve.arrival)]
    return bool(arrivals) and max(arrivals) > STRAGGLER * float(np.median(arrivals)) > 0


def _evenly_recorded(curve: Curve) -> Curve:
    """Early records are denser.  On a linear axis, spikes that only these can show would seem to end."""
    gaps = np.diff(curve.cost)
    is_dense = gaps < np.max(gaps, initial=0) / 2
    if not (curve.mean[1:] > SPIKE * curve.mean[:-1])[is_dense].any():
        return curve
    places = np.arange(curve.cost[0], curve.cost[-1], gaps.max())
    kept = np.unique([*np.searchsorted(curve.cost, places - gaps.min() / 2), len(gaps)])
    return Curve(curve.cost[kept], curve.mean[kept], curve.low[kept], curve.high[kept], curve.arrival)


def _draw_runs(axes: Axes, panel: _Panel, looks: Looks, scale: str | None) -> tuple[list[Line2D], float | None]:
    """Return the curves, and the height of the target."""
    first, measure = panel.rivals[0], panel.rivals[0].drawn.measure
    if any(one.drawn.measure != measure for one in panel.rivals):
        raise UsageError("the settings record different errors; give all of them the same measure.")
    target = next((one.target for one in panel.rivals if one.target is not None), None)
    curves = [one.curve_in(panel.unit) for one in panel.rivals]
    rings = [curve.arrival for curve in curves]
    curves = [
        curve._replace(arrival=curve.cost[-1]) if one.has_own_length else curve
        for one, curve in zip(panel.rivals, curves, strict=True)
    ]
    scale = scale or ("symlog" if needs_log_axis(curves) or _has_straggler(curves) else "linear")
    curves = list(map(_evenly_recorded, curves)) if scale == "linear" else curves
    own = [looks.of(one.record) for one in panel.rivals]
    # Without noise, dashes show curves that coincide.  Noise would turn them into dots.
    if not (looks.roles.style or any((curve.high > curve.low).any() for curve in curves)):
        own = [look | {"linestyle": DASHES[MARKERS.index(look["marker"])]} for look in own]
    lines = draw_curves(axes, curves, target, scale=scale, looks=own)
    for cost, line in zip(rings, lines, strict=True):
        if target and math.isfinite(cost):
            ring: dict = {"facecolors": "white", "edgecolors": line.get_color(), "linewidths": 1, "zorder": 3}
            axes.scatter(cost, target, (RING_SIZE * line.get_markersize()) ** 2, clip_on=False, **ring)

    name = name_measure(measure, among=[drawn.measure for drawn in first.record.drawn])
    is_standard = measure in QUANTITIES and first.is_standard
    error = f"${QUANTITIES[measure]}$" if is_standard else no_formula(name.replace("_", " "))
    axes.set_ylabel(error)
    _scale_values(axes, panel, curves, target, is_standard=is_standard)
    return lines, target


def _values_of(curves: Sequence[Curve]) -> np.ndarray:
    return np.concatenate([ends for curve in curves for ends in (curve.low, curve.mean, curve.high)])


def _scale_values(
    axes: Axes, panel: _Panel, curves: Sequence[Curve], target: float | None, *, is_standard: bool
) -> None:
    """Errors have a logarithmic axis.  An accuracy has a linear one, and so has a user's measure that only rises."""
    first = panel.rivals[0]
    stable = [curve for curve, one in zip(curves, panel.rivals, strict=True) if one.is_stable]
    is_known = is_standard or first.drawn.measure in LOSSES
    if rises(first.drawn.measure):
        axes.yaxis.set_major_formatter(as_percent)
        if stable:
            axes.set_ylim(*_range_of_accuracies(stable, curves, target))
    elif not is_known and stable and all(curve.mean[-1] > curve.mean[0] for curve in stable):
        low, high = np.nanmin(_values_of(stable)), np.nanmax(_values_of(stable))
        margin = (high - low) * axes.get_ymargin()
        axes.set_ylim(low - margin, high + margin)
    elif first.first_error > 0 and (is_standard or not (_values_of(curves) <= 0).any()):
        low, high = _range_of_errors(curves, stable, first, target)
        margin = max(high / low, 2) ** axes.get_ymargin()
        axes.set_ylim(low / margin, high * margin)
        axes.set_yscale("log")
        set_log_ticks(axes.yaxis)


def _range_of_accuracies(stable: Sequence[Curve], curves: Sequence[Curve], target: float | None) -> tuple[float, float]:
    """The climb from chance would squeeze the differences that decide, so the axis leaves out its beginning."""
    late = [curve.low[curve.cost >= EARLY * curve.cost[-1]] for curve in stable]
    low, high = np.nanmin([*np.concatenate(late), target or math.inf]), np.nanmax([*_values_of(curves), target or 0])
    margin = max(high - low, LEAST_RANGE) / 10
    return max(0, low - 3 * margin), high + margin


def _range_of_errors(
    curves: Sequence[Curve], stable: Sequence[Curve], first: Series, target: float | None
) -> tuple[float, float]:
    """Neither a diverging run nor one that has reached the rounding errors may flatten the others."""
    values, initial = _values_of(curves), first.first_error
    peaks = [np.nanmax([curve.mean, curve.high]) for curve in curves if curve.mean[-1] < initial]
    ends = [curve.mean[-1] for curve in stable]
    low, high = values[values > 0].min(), min(np.nanmax(values), np.nanmax([HIGHEST * initial, *peaks, *ends]))
    if target and not first.has_own_length:
        low = max(low, target / BELOW_TARGET)
    elif low < ROUNDING_LEVEL * initial:
        low = SOLVED * initial
    return min(low, target or low), high


def _draw_bounds(axes: Axes, panel: _Panel, lines: Sequence[Line2D]) -> bool:
    """Draw each bound on the panel's error until it reaches the target.  Return whether there is one."""
    (left, right), is_any_drawn = axes.get_xlim(), False
    for series, line in zip(panel.rivals, lines, strict=True):
        line.set_linestyle("-")
        if series.bound_in is None:
            continue
        costs, values = series.bound_in(panel.unit)
        rows = np.array([costs, values])
        axes.plot(
            *(with_flat_start(rows) if axes.get_xscale() == "symlog" else rows),
            "--",
            color=line.get_color(),
            linewidth=0.9,
        )
        right, is_any_drawn = np.nanmax([right, *costs]), True
        low, high = axes.get_ylim()
        axes.set_ylim(low, max(high, HIGHEST * max(series.first_error, min(values))))
    axes.set_xlim(left, right)
    if axes.get_xscale() != "symlog":
        scale_costs(axes, axes.get_xscale())
    return is_any_drawn
