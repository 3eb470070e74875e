"""The figure that papers print: errors against a cost.  Rivals share a panel; each task and measure has one."""

from __future__ import annotations

import itertools
import math
from collections.abc import Collection, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.ticker import PercentFormatter

from verify_rates._experiment.costs import UNITS, Meter
from verify_rates._experiment.runs import clock_of_runs, setup_of
from verify_rates._experiment.times import first_error, steps_per_round, value_at_target
from verify_rates._guarantees.grid import Setting
from verify_rates._guarantees.result import Guarantee, Guarantees
from verify_rates._guarantees.sweep.axes import Units, read_units
from verify_rates._guarantees.sweep.caption import COSTS, caption_of_errors
from verify_rates._guarantees.sweep.error_runs import Drawn, choose_drawn, find_arrival, make_runs
from verify_rates._guarantees.sweep.names import name_measure, name_place, name_rivals, read_labels
from verify_rates._guarantees.sweep.record import Record
from verify_rates._guarantees.sweep.recording import records_of
from verify_rates._guarantees.sweep.remarks import name_of_rival
from verify_rates._guarantees.sweep.rows import as_plain_rows
from verify_rates._plots import canvas, venue_styles
from verify_rates._plots.curves.colours import COLOURS, GREY
from verify_rates._plots.curves.panel import HIGHEST, Curve, draw_curves, label_target, needs_log_axis, scale_costs
from verify_rates._plots.guarantees.looks import number_rivals
from verify_rates._plots.history import QUANTITIES, check_format
from verify_rates._support.plain_data import no_formula
from verify_rates._support.progress import shown, stage
from verify_rates.errors import Unsupported, UsageError, found
from verify_rates.solvers._engine.history import History
from verify_rates.solvers._engine.run_cache import keeping_runs
from verify_rates.solvers._losses import LOSSES, rises

PAGE_WIDTH, COLUMN_WIDTH, ROW_HEIGHT, LEGEND_HEIGHT = 5.5, 3.4, 1.8, 0.4  # inches
MOST_ACROSS, MOST_PANELS = 4, 24
BELOW_TARGET = 100  # unless the user has given their steps, runs are drawn down to the target over this factor
ROUNDING_LEVEL, SOLVED = 1e-26, 1e-12  # of the initial error; if a run falls to the first, a panel ends at the second
POINTS_OF_A_BOUND = 200
QUARTILES = (0.25, 0.75)
RING_AREA = 45  # square points


class _Series(NamedTuple):
    """One setting with its runs.  ``bounded`` has the bound that its table shows."""

    record: Record
    drawn: Drawn
    runs: History
    bounded: Guarantee
    measure_number: int
    measures: Sequence[str]  # all that are drawn of this setting

    def convert(self, steps: np.ndarray, unit: str) -> np.ndarray:
        return Meter(self.runs, clock_of_runs(self.bounded.history)).convert(steps, unit)

    @property
    def first_error(self) -> float:
        return first_error(self.runs, self.drawn.measure)

    @property
    def arrival(self) -> float:
        return find_arrival(self.record, self.drawn)


class _Panel(NamedTuple):
    unit: str
    title: str
    rivals: Sequence[_Series]
    looks: Sequence[int]


def choose_units(x: Units, settings: Collection[Setting]) -> list[str]:
    """Return the axes, and refuse a figure with too many curves or panels."""
    first = next(iter(settings))
    units, settings = read_units(x, first), _as_drawn(settings)
    if (curves := _count_curves(settings)) > len(COLOURS):
        advice = "vary fewer values, or leave the figure out"
        raise UsageError(f"a panel of errors has up to {len(COLOURS)} curves, not {curves}; {advice}.")
    if (panels := len({_key_of_panel(one, unit) for unit in units for one in settings})) > MOST_PANELS:
        raise UsageError(f"a figure has up to {MOST_PANELS} panels, not {panels}; draw against rounds, or vary less.")
    return units


def _count_curves(settings: Collection[Setting]) -> int:
    return len({one.name_of_rival for one in settings})


def _as_drawn(settings: Collection[Setting]) -> list[Setting]:
    """If one panel cannot hold all methods on all graphs, each graph gets its own."""
    is_crowded = _count_curves(settings) > len(COLOURS)
    return [one.on_own_graph() if is_crowded else one for one in settings]


def _idle_quantities(setting: Setting, unit: str) -> set[str]:
    """Name the varied parts of the network that do not change this cost."""
    changes_bits = {"network", "size", "value_bits", "collective"} if unit == "bits" else set()
    return set() if unit == "seconds" else setting.of_costs - changes_bits


def _key_of_panel(setting: Setting, unit: str) -> tuple[object, ...]:
    return unit, *(pair for pair in setting.place if pair[0] not in _idle_quantities(setting, unit))


@shown("guarantee")
def errors_figure(
    answers: Guarantees, path: str | Path | None, *, x: Units, bounds: bool = False, xscale: str | None = None
) -> Figure:
    check_format(path)
    units = choose_units(x, answers._settings.values())
    xscale = xscale and found(xscale, ("linear", "log"), "scale")
    if bounds and not answers._has_proofs:
        raise UsageError("this result was made without proofs, so it has no bounds to draw.")
    of_table, style = records_of(answers), canvas.style()
    settings = _as_drawn([record.setting for record in of_table])
    records = [replace(record, setting=setting) for record, setting in zip(of_table, settings, strict=True)]
    names = name_rivals(records)
    labels = {typed: no_formula(name) for typed, name in names.items()} | read_labels(names, style.get("labels"))
    for label in labels.values():
        venue_styles.check_label(label)
    panels = _arrange(_collect_series(answers, records), units)
    for one in (one for panel in panels for one in panel.rivals if one.drawn.is_untuned):
        typed = name_of_rival(one.record)
        labels[typed] = f"{labels[typed].removesuffix(' (untuned)')} (untuned)"

    with nullcontext() if "ax" in style else venue_styles.context(canvas.settings("neurips")):
        figure, grid = _make_axes(len(panels), len({(one.unit, one.rivals[0].measure_number) for one in panels}))
        has_bounds, entries = False, {}
        *_, last_timed = (panel for panel in panels if panel.rivals[0].measure_number == 0)
        for axes, panel in zip(grid, panels, strict=True):
            scale = xscale or ("symlog" if bounds else None)
            lines = _draw_runs(axes, panel, scale, is_last=panel is last_timed)
            for line, series in zip(lines, panel.rivals, strict=True):  # after an interrupt, a panel may lack some
                entries[typed := name_of_rival(series.record)] = line
                line.set_label(labels[typed])
            has_bounds |= bounds and _draw_bounds(axes, panel, lines)
        figure.align_xlabels(grid)
        of_bounds = [Line2D([], [], color=GREY, linestyle="--", label="proved bound")] if has_bounds else []
        _draw_legend(grid[0], [*(entries[typed] for typed in labels), *of_bounds])
        caption = caption_of_errors(answers, records, units, style.get("labels"), bounds=bounds, setup=False)
        canvas.set_caption(figure, caption)
        with canvas.restyled(_remaining_style(names, labels)):
            canvas.save(figure, path, {"rows": as_plain_rows(of_table)}, list(labels.values()))
    return figure


def _remaining_style(names: Mapping[str, str], labels: Mapping[str, str]) -> dict[str, object]:
    """The rivals have their labels already, since the legend's columns must fit them.  A dict may rename more."""
    final = {key: labels[typed] for typed, name in names.items() for key in (typed, name)}
    style: dict = dict(canvas.style())
    if isinstance(given := style.pop("labels", None), Mapping):
        style["labels"] = {old: new for old, new in given.items() if old not in final}
    if isinstance(style.get("colors"), Mapping):
        style["colors"] = {final.get(name, name): colour for name, colour in style["colors"].items()}
    return style


def _collect_series(answers: Guarantees, records: Sequence[Record]) -> list[_Series]:
    """The user's own axes have room for the first measure alone."""
    runs: dict[str, list[History]] = {}
    series, total = [], len({record.setting.name_of_runs for record in records})
    for record in records:
        answer, name = answers[record.setting.name], record.setting.name_of_runs
        every = choose_drawn(answer, record)[: 1 if "ax" in canvas.style() else None]
        if name not in runs:
            with stage(f"recording {record.title}", len(runs), total), keeping_runs():
                runs[name] = [make_runs(answer, record, drawn) for drawn in every]
        shown = answers._shown[record.setting.name]
        measures = [drawn.measure for drawn in every]
        for number, drawn in enumerate(every):
            series.append(_Series(record, drawn, runs[name][number], shown, number, measures))
    return series


def _arrange(series: Sequence[_Series], units: Sequence[str]) -> list[_Panel]:
    """Rivals must agree on their first measure.  Each further one has a panel for those that record it."""
    records = [one.record for one in series]
    groups: dict[tuple[str, str, object], dict[str, _Series]] = {}
    for number, unit in itertools.product(sorted({one.measure_number for one in series}), units):
        for one in (one for one in series if one.measure_number == number):
            key = unit, one.drawn.measure if number else "", _key_of_panel(one.record.setting, unit)
            groups.setdefault(key, {})[name_of_rival(one.record)] = one

    numbers, panels = number_rivals(records), []
    for (unit, *_), group in groups.items():
        first, *others = group.values()
        if any(one.drawn.measure != first.drawn.measure for one in others):
            raise UsageError("the settings record different errors; give all of them the same measure.")
        title = ", ".join(name_place(first.record, records, _idle_quantities(first.record.setting, unit)))
        panels.append(_Panel(unit, title, [first, *others], [numbers[typed] for typed in group]))
    return panels


def _make_axes(panels: int, kinds: int) -> tuple[Figure, list[Axes]]:
    """Few panels stand in one row, and many have a row for each kind, which is a measure against a unit."""
    if panels == 1:
        figure, axes = canvas.new_axes(COLUMN_WIDTH, ROW_HEIGHT + LEGEND_HEIGHT)
        return figure, [axes]
    figure = canvas.new_figure(PAGE_WIDTH, ROW_HEIGHT)
    across = panels if panels < MOST_ACROSS else min(MOST_ACROSS, max(2, math.ceil(panels / kinds)))
    across = 1 if canvas.is_narrow(figure) else across
    down = math.ceil(panels / across)
    figure.set_figheight(down * ROW_HEIGHT + LEGEND_HEIGHT)
    return figure, [figure.add_subplot(down, across, 1 + index) for index in range(panels)]


def _make_curve(series: _Series, unit: str) -> Curve:
    """Within a round the workers' models are apart, so only the ends of rounds count, if enough are recorded."""
    runs = series.runs
    ends = runs.steps % steps_per_round(setup_of(runs)) == 0
    ends |= ends.sum() < 2
    if unit == "rounds":  # coins or growing rounds may put records before the end of the first one
        ends &= (runs.steps == 0) | ~(series.convert(runs.steps, unit) < 1)
    costs, errors = series.convert(runs.steps[ends], unit), runs.values[series.drawn.measure][:, ends]
    if np.isnan(costs).any():
        raise Unsupported(f"the {unit} of {series.record.title}, which cannot be counted; choose another axis")
    errors = np.where(np.isfinite(errors), errors, math.nan)
    has_own_length = series.record.setting.experiment.steps is not None
    low, high = np.quantile(errors, QUARTILES, axis=0)
    return Curve(costs, errors.mean(axis=0), low, high, costs[-1] if has_own_length else _cost_of_arrival(series, unit))


def _cost_of_arrival(series: _Series, unit: str) -> float:
    if not math.isfinite(series.arrival):
        return math.nan
    return series.record.cost.of(unit) if unit in UNITS else float(series.convert(np.array([series.arrival]), unit)[0])


def _draw_runs(axes: Axes, panel: _Panel, scale: str | None, *, is_last: bool) -> list[Line2D]:
    first, measure = panel.rivals[0], panel.rivals[0].drawn.measure
    has_times = not first.record.leads_with_last and measure == first.record.measure
    is_timed = has_times and (rises(measure) or any(one.drawn.is_tuned for one in panel.rivals))
    target = value_at_target(first.runs, measure, first.record.target) if is_timed else None
    curves = [_make_curve(one, panel.unit) for one in panel.rivals]
    scale = scale or ("symlog" if needs_log_axis(curves) else "linear")
    lines = draw_curves(axes, curves, target, scale=scale, looks=panel.looks)
    is_noisy = any((curve.high > curve.low).any() for curve in curves)
    for series, line in zip(panel.rivals, lines, strict=True):
        if is_noisy:  # noise would turn dashes into dots, and a single dashed line would seem to mean something
            line.set_linestyle("-")
        if target and math.isfinite(cost := _cost_of_arrival(series, panel.unit)):
            axes.scatter(cost, target, RING_AREA, facecolors="white", edgecolors=line.get_color(), zorder=3)

    name = name_measure(measure, among=first.measures)
    is_standard = measure in QUANTITIES and measure in setup_of(first.runs).standard
    error = f"${QUANTITIES[measure]}$" if is_standard else no_formula(name.replace("_", " "))
    axes.set(xlabel=COSTS[panel.unit], ylabel=error, title=no_formula(panel.title))
    _scale_values(axes, panel, curves, target, is_standard=is_standard)
    if target and is_last:
        label_target(axes, target)
    return lines


def _values_of(curves: Sequence[Curve]) -> np.ndarray:
    return np.concatenate([ends for curve in curves for ends in (curve.low, curve.mean, curve.high)])


def _scale_values(
    axes: Axes, panel: _Panel, curves: Sequence[Curve], target: float | None, *, is_standard: bool
) -> None:
    """Errors have a logarithmic axis.  An accuracy has a linear one, and so has a user's measure that only rises."""
    first = panel.rivals[0]
    stable = [curve for curve, one in zip(curves, panel.rivals, strict=True) if not one.runs.growing.any()]
    is_known = is_standard or first.drawn.measure in LOSSES
    if rises(first.drawn.measure):
        axes.yaxis.set_major_formatter(PercentFormatter(1))
    elif not is_known and stable and all(curve.mean[-1] > curve.mean[0] for curve in stable):
        low, high = np.nanmin(_values_of(stable)), np.nanmax(_values_of(stable))
        margin = (high - low) * axes.get_ymargin()
        axes.set_ylim(low - margin, high + margin)
    elif first.first_error > 0 and (is_standard or not (_values_of(curves) <= 0).any()):
        low, high = _range_of_errors(curves, stable, first, target)
        margin = max(high / low, 2) ** axes.get_ymargin()
        axes.set_ylim(low / margin, high * margin)
        axes.set_yscale("log")


def _range_of_errors(
    curves: Sequence[Curve], stable: Sequence[Curve], first: _Series, target: float | None
) -> tuple[float, float]:
    """Neither a diverging run nor one that has reached the rounding errors may flatten the others."""
    values, initial = _values_of(curves), first.first_error
    peaks = [np.nanmax([curve.mean, curve.high]) for curve in curves if curve.mean[-1] < initial]
    ends = [curve.mean[-1] for curve in stable]
    low, high = values[values > 0].min(), min(np.nanmax(values), np.nanmax([HIGHEST * initial, *peaks, *ends]))
    if target and first.record.setting.experiment.steps is None:
        low = max(low, target / BELOW_TARGET)
    elif low < ROUNDING_LEVEL * initial:
        low = SOLVED * initial
    return min(low, target or low), high


def _draw_bounds(axes: Axes, panel: _Panel, lines: Sequence[Line2D]) -> bool:
    """Draw each bound on the panel's error until it reaches the target.  Return whether there is one."""
    (left, right), is_any_drawn = axes.get_xlim(), False
    for series, line in zip(panel.rivals, lines, strict=True):
        line.set_linestyle("-")
        rate, checked = series.bounded.rate, series.record.checked
        if rate is None or checked.measure != series.drawn.measure:
            continue
        proved = checked.costs["proved"].steps
        last = max(checked.steps, proved if math.isfinite(proved) else 0) // rate.steps_per_round
        rounds = np.unique(np.geomspace(max(1, rate.first_round), last, POINTS_OF_A_BOUND).round())
        meter = Meter(series.bounded.history, clock_of_runs(series.bounded.history))
        costs = meter.convert(rounds * rate.steps_per_round, panel.unit)
        values = [rate.bound(int(count), series.bounded.start) for count in rounds]
        axes.plot(costs, values, "--", color=line.get_color(), linewidth=0.9)
        right, is_any_drawn = np.nanmax([right, *costs]), True
        low, high = axes.get_ylim()
        axes.set_ylim(low, max(high, HIGHEST * max(series.first_error, min(values))))
    axes.set_xlim(left, right)
    if axes.get_xscale() != "symlog":
        scale_costs(axes, axes.get_xscale())
    return is_any_drawn


def _draw_legend(axes: Axes, lines: Sequence[Line2D]) -> None:
    if "ax" in canvas.style():
        axes.legend(handles=lines)
        return
    figure = axes.figure.figure
    for rows in range(1, len(lines) + 1):
        legend = figure.legend(handles=lines, loc="outside upper center", ncols=math.ceil(len(lines) / rows))
        if legend.get_window_extent().width <= figure.bbox.width or rows == len(lines):
            return
        legend.remove()
