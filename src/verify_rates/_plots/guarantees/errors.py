"""The figure that papers print: errors against a cost.  Rivals share a panel, and each task has its own."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping, Sequence
from contextlib import nullcontext
from pathlib import Path
from typing import NamedTuple

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from verify_rates._experiment.costs import Meter
from verify_rates._experiment.runs import clock_of_runs, setup_of
from verify_rates._experiment.times import first_error, name_error, steps_per_round
from verify_rates._guarantees.grid import Setting
from verify_rates._guarantees.result import Guarantee, Guarantees
from verify_rates._guarantees.sweep.axes import Units, read_units
from verify_rates._guarantees.sweep.caption import COSTS, caption_of_errors
from verify_rates._guarantees.sweep.error_runs import Drawn, choose_drawn, count_band_seeds, make_runs
from verify_rates._guarantees.sweep.names import name_place, name_rivals, read_labels
from verify_rates._guarantees.sweep.record import Record
from verify_rates._guarantees.sweep.recording import records_of
from verify_rates._guarantees.sweep.remarks import name_of_rival
from verify_rates._guarantees.sweep.rows import as_plain_rows
from verify_rates._plots import canvas, venue_styles
from verify_rates._plots.curves.colours import COLOURS, GREY
from verify_rates._plots.curves.panel import HIGHEST, Curve, draw_curves, label_target, scale_costs
from verify_rates._plots.guarantees.looks import number_rivals
from verify_rates._plots.history import QUANTITIES, check_format
from verify_rates._support.plain_data import no_formula
from verify_rates._support.progress import shown, stage
from verify_rates.errors import Unsupported, UsageError, found
from verify_rates.solvers._engine.history import History
from verify_rates.solvers._losses import rises

PAGE_WIDTH, COLUMN_WIDTH, ROW_HEIGHT, LEGEND_HEIGHT = 5.5, 3.4, 1.8, 0.4  # inches
MOST_ACROSS, MOST_PANELS = 4, 24
BELOW_TARGET = 100  # unless the user has given their steps, runs are drawn down to the target over this factor
ROUNDING_LEVEL, SOLVED = 1e-26, 1e-12  # of the initial error; if a run falls to the first, a panel ends at the second
POINTS_OF_A_BOUND = 200


class _Series(NamedTuple):
    """One setting with its runs.  ``bounded`` has the bound that its table shows."""

    record: Record
    drawn: Drawn
    runs: History
    bounded: Guarantee

    def convert(self, steps: np.ndarray, unit: str) -> np.ndarray:
        return Meter(self.runs, clock_of_runs(self.bounded.history)).convert(steps, unit)

    @property
    def first_error(self) -> float:
        return first_error(self.runs, self.drawn.measure)

    @property
    def arrival(self) -> float:
        """The tuned steps, if they are for the error that is drawn."""
        tuned = self.record.tuned
        return tuned.cost.steps if tuned and self.drawn.is_tuned and tuned.measure == self.drawn.measure else math.nan


class _Panel(NamedTuple):
    unit: str
    title: str
    rivals: Sequence[_Series]
    band_seeds: int
    looks: Sequence[int]


def choose_units(x: Units, settings: Collection[Setting]) -> list[str]:
    """Return the axes, and refuse a figure with too many curves or panels."""
    first = next(iter(settings))
    units = read_units(x, first)
    if (curves := len({one.name_of_rival for one in settings})) > len(COLOURS):
        raise UsageError(f"a panel has up to {len(COLOURS)} curves, not {curves}; vary fewer values.")
    if (panels := len({_key_of_panel(one, unit) for unit in units for one in settings})) > MOST_PANELS:
        raise UsageError(f"a figure has up to {MOST_PANELS} panels, not {panels}; draw against rounds, or vary less.")
    return units


def _idle_quantities(setting: Setting, unit: str) -> set[str]:
    """Name the varied parts of the network that do not change this cost."""
    changes_bits = {"network", "size", "value_bits", "collective"} if unit == "bits" else set()
    return set() if unit == "seconds" else setting.of_network - changes_bits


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
    records, style = records_of(answers), canvas.style()
    names = name_rivals(records)
    labels = {typed: no_formula(name) for typed, name in names.items()} | read_labels(names, style.get("labels"))
    for label in labels.values():
        venue_styles.check_label(label)
    panels = _arrange(_collect_series(answers, records), units)
    for one in (one for panel in panels for one in panel.rivals if one.drawn.is_untuned):
        typed = name_of_rival(one.record)
        labels[typed] = f"{labels[typed].removesuffix(' (untuned)')} (untuned)"

    with nullcontext() if "ax" in style else venue_styles.context(canvas.settings("neurips")):
        figure, grid = _make_axes(len(panels), len(units))
        has_bounds, entries = False, {}
        for axes, panel in zip(grid, panels, strict=True):
            lines = _draw_runs(axes, panel, xscale or ("log" if bounds else None), is_last=axes is grid[-1])
            for line, series in zip(lines, panel.rivals, strict=True):  # after an interrupt, a panel may lack some
                entries[typed := name_of_rival(series.record)] = line
                line.set_label(labels[typed])
            has_bounds |= bounds and _draw_bounds(axes, panel, lines)
        figure.align_xlabels(grid)
        of_bounds = [Line2D([], [], color=GREY, linestyle="--", label="proved bound")] if has_bounds else []
        _draw_legend(grid[0], [*(entries[typed] for typed in labels), *of_bounds])
        canvas.set_caption(figure, caption_of_errors(answers, records, units, style.get("labels"), bounds=bounds))
        with canvas.restyled(_remaining_style(names, labels)):
            canvas.save(figure, path, {"rows": as_plain_rows(records)}, list(labels.values()))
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
    runs: dict[str, History] = {}
    series, total = [], len({record.setting.name_of_runs for record in records})
    for record in records:
        setting = record.setting
        drawn = choose_drawn(answers[setting.name], record)
        if setting.name_of_runs not in runs:
            with stage(f"recording {record.title}", len(runs), total):
                runs[setting.name_of_runs] = make_runs(answers[setting.name], record, drawn)
        series.append(_Series(record, drawn, runs[setting.name_of_runs], answers._shown[setting.name]))
    return series


def _arrange(series: Sequence[_Series], units: Sequence[str]) -> list[_Panel]:
    records, panels = [one.record for one in series], []
    band_seeds, numbers = count_band_seeds(one.drawn for one in series), number_rivals(records)
    for unit in units:
        groups: dict[object, dict[str, _Series]] = {}
        for one in series:
            groups.setdefault(_key_of_panel(one.record.setting, unit), {})[name_of_rival(one.record)] = one
        for group in groups.values():
            first, *others = group.values()
            if any(one.drawn.measure != first.drawn.measure for one in others):
                raise UsageError("the settings record different errors; give all of them the same measure.")
            title = ", ".join(name_place(first.record, records, _idle_quantities(first.record.setting, unit)))
            panels.append(_Panel(unit, title, [first, *others], band_seeds, [numbers[typed] for typed in group]))
    return panels


def _make_axes(panels: int, units: int) -> tuple[Figure, list[Axes]]:
    """Few panels stand in one row, and many have a row for each unit."""
    if panels == 1:
        figure, axes = canvas.new_axes(COLUMN_WIDTH, ROW_HEIGHT + LEGEND_HEIGHT)
        return figure, [axes]
    figure = canvas.new_figure(PAGE_WIDTH, ROW_HEIGHT)
    across = panels if panels < MOST_ACROSS else min(MOST_ACROSS, max(2, math.ceil(panels / units)))
    across = 1 if canvas.is_narrow(figure) else across
    down = math.ceil(panels / across)
    figure.set_figheight(down * ROW_HEIGHT + LEGEND_HEIGHT)
    return figure, [figure.add_subplot(down, across, 1 + index) for index in range(panels)]


def _make_curve(series: _Series, unit: str, band_seeds: int) -> Curve:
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
    arrival = float(np.interp(series.arrival, runs.steps[ends], costs, right=math.nan))
    has_own_length = series.record.setting.experiment.steps is not None
    band = errors[:band_seeds]
    return Curve(
        costs, errors.mean(axis=0), band.min(axis=0), band.max(axis=0), costs[-1] if has_own_length else arrival
    )


def _draw_runs(axes: Axes, panel: _Panel, scale: str | None, *, is_last: bool) -> list[Line2D]:
    first = panel.rivals[0]
    is_timed = any(one.drawn.is_tuned and one.drawn.measure == one.record.measure for one in panel.rivals)
    target = first.record.target * first.first_error if is_timed else None
    curves = [_make_curve(one, panel.unit, panel.band_seeds) for one in panel.rivals]
    lines = draw_curves(axes, curves, target, scale=scale, looks=panel.looks)

    measure = first.drawn.measure
    is_standard = measure in QUANTITIES and measure in setup_of(first.runs).standard
    error = f"${QUANTITIES[measure]}$" if is_standard else no_formula(name_error(measure).replace("_", " "))
    axes.set(xlabel=COSTS[panel.unit], ylabel=error, title=no_formula(panel.title))
    values = np.concatenate([ends for curve in curves for ends in (curve.low, curve.mean, curve.high)])
    if not rises(measure) and first.first_error > 0 and (is_standard or not (values <= 0).any()):
        has_own_length = first.record.setting.experiment.steps is not None
        low, high = _range_of_errors(curves, first.first_error, target, has_own_length=has_own_length)
        margin = max(high / low, 2) ** axes.get_ymargin()
        axes.set_ylim(low / margin, high * margin)
        axes.set_yscale("log")
    if target and is_last:
        label_target(axes, target)
    return lines


def _range_of_errors(
    curves: Sequence[Curve], initial: float, target: float | None, *, has_own_length: bool
) -> tuple[float, float]:
    """Neither a diverging run nor one that has reached the rounding errors may flatten the others."""
    values = np.concatenate([ends for curve in curves for ends in (curve.low, curve.mean, curve.high)])
    passing_peaks = [np.nanmax([curve.mean, curve.high]) for curve in curves if curve.mean[-1] < initial]
    low, high = values[values > 0].min(), min(np.nanmax(values), max([HIGHEST * initial, *passing_peaks]))
    if target and not has_own_length:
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
