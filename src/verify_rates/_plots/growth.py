"""The constant that an O(...) needs along a family of cases."""

from __future__ import annotations

from matplotlib.figure import Figure

from verify_rates._plots.canvas import new_figure
from verify_rates._support.plain_data import no_formula
from verify_rates.checks._theorem_functions.answer import list_moving
from verify_rates.checks._theorem_functions.search.findings import Growth


def growth_figure(growth: Growth) -> Figure:
    """Draw it against the first positive number that moves."""
    label, scale = "case of the family", "linear"
    places: list[float] = list(range(1, len(growth.constants) + 1))
    for name in list_moving(growth):
        numbers = [value for case in growth.values if isinstance(value := case[name], (int, float)) and value > 0]
        if len(numbers) == len(places):
            label, scale, places = no_formula(name), "log", numbers
            break
    figure = new_figure(4.5, 3)
    axis = figure.add_subplot(xlabel=label, xscale=scale, ylabel="constant that the bound needs", yscale="log")
    axis.plot(places, growth.constants, "o-")
    return figure
