"""Pictures of the plan of one method."""

import math
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from matplotlib.axes import Axes
from matplotlib.colors import LogNorm, Normalize, SymLogNorm
from matplotlib.figure import Figure
from matplotlib.ticker import EngFormatter

from verify_rates._plots.canvas import colour_map, ink_on, new_axes, new_figure, panels, save
from verify_rates._support.plain_data import no_formula
from verify_rates.errors import UsageError
from verify_rates.theory._planning.choice import BEST_FOR_BOUND, UNREACHED, Choices
from verify_rates.theory._planning.ranges import GRID
from verify_rates.theory._planning.sensitivity import UNITS, Sensitivity

MOST_TICKS = 4
MOST_TOLD = 60  # a map with more cells does not print their values


def plan_figure(plan: Choices, path: str | Path | None = None) -> Figure:
    """The best time for each value of the first varied quantity, and the optimum."""
    if not plan.grid:
        raise UsageError(f"{plan.method} has nothing to choose, so there is nothing to draw.")
    name, values = next(iter(plan.grid.items()))
    least = [min(choice.seconds for choice in plan.table if choice.hyper[name] == value) for value in values]
    figure, axes = new_axes(4.5, 3)
    axes.plot(values, [v if v < UNREACHED else math.nan for v in least], marker=".", label="others at their best")
    axes.plot(plan.optimum.hyper[name], plan.optimum.seconds, "*", markersize=12, color="C3", label=BEST_FOR_BOUND)
    title = no_formula(f"{plan.method}, {plan.claim} at {plan.target:g}")
    axes.set(xlabel=name, ylabel="time to target by the bound (s)", yscale="log", title=title)
    axes.legend()
    save(figure, path, {"method": plan.method, "claim": plan.claim, **plan.network})
    return figure


def sensitivity_figure(survey: Sensitivity, path: str | Path | None = None) -> Figure:
    """Maps of the best choice and its seconds over latency and bandwidth.  A star is the plan's own network."""
    maps = {f"best {name}": np.array(values, float) for name, values in survey.best.items()}
    maps["seconds"] = np.array(survey.seconds)
    times = survey.axes["compute"]
    figure = new_figure(3.1 * len(maps), 2.6 * len(times))
    grid = panels(figure, len(times), len(maps))
    for row, time in enumerate(times):
        for axes, (name, cells) in zip(grid[row], maps.items(), strict=True):
            _map(axes, cells[row], _colour_scale(cells, starts_at_zero=name == "best tau"))
            _label(axes, survey, is_own_time=time == survey.network["compute"])
            axes.set_title(f"{name}, compute {time:.4g} s", fontsize=8)
    save(figure, path, {"method": survey.method, "claim": survey.claim, **survey.network})
    return figure


def _colour_scale(values: np.ndarray, starts_at_zero: bool) -> Normalize:
    low, high = float(values.min()), float(values.max())
    if starts_at_zero:
        return SymLogNorm(1, vmin=0, vmax=high) if high > GRID["tau"][-1] else Normalize(0, max(high, 1))
    return LogNorm(low, high if high > low else 2 * low)


def _map(axes: Axes, cells: np.ndarray, scale: Normalize) -> None:
    axes.figure.colorbar(axes.pcolormesh(cells, cmap="cividis", norm=scale), ax=axes)
    if cells.size <= MOST_TOLD:
        for (i, j), value in np.ndenumerate(cells):
            ink = ink_on(colour_map("cividis")(scale(value)))
            axes.text(j + 0.5, i + 0.5, f"{value:.3g}", ha="center", va="center", fontsize=6, color=ink)


def _label(axes: Axes, survey: Sensitivity, is_own_time: bool) -> None:
    for name, set_ticks in (("bandwidth", axes.set_xticks), ("latency", axes.set_yticks)):
        ticks = _ticks(survey.axes[name])
        with_unit = EngFormatter(unit=UNITS[name])
        set_ticks(list(ticks), [with_unit(float(f"{value:.3g}")) for value in ticks.values()], fontsize=7)
    axes.set(xlabel="bandwidth", ylabel="latency")
    x, y = (_place(survey.axes[name], survey.network[name]) for name in ("bandwidth", "latency"))
    if is_own_time and x is not None and y is not None:
        axes.plot(x, y, "*", color="white", markeredgecolor="black", markersize=9)


def _ticks(values: Sequence[float]) -> dict[float, float]:
    """Return values by their places: powers of ten on a long axis, and else some of its own values."""
    powers = [(place, 10.0**power) for power in range(-9, 15) if (place := _place(values, 10.0**power))]
    if len(values) > MOST_TICKS and len(powers) > 1:
        return dict(powers[:: math.ceil(len(powers) / MOST_TICKS)])
    return {i + 0.5: values[i] for i in np.linspace(0, len(values) - 1, MOST_TICKS).round().astype(int)}


def _place(values: Sequence[float], here: float) -> float | None:
    """Where a value lies on an axis of cells, in the logarithm; None outside of it."""
    if not values[0] <= here <= values[-1] or values[0] <= 0:
        return None
    return float(np.interp(math.log(here), np.log(values), np.arange(len(values)))) + 0.5
