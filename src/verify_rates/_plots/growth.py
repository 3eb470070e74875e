"""The constant that an O(...) needs along a family of cases."""

from matplotlib.figure import Figure

from verify_rates._plots.canvas import new_figure
from verify_rates._support.plain_data import no_formula
from verify_rates.checks._theorem_functions.answer import list_moving
from verify_rates.checks._theorem_functions.search.findings import Growth


def growth_figure(growth: Growth) -> Figure:
    """Draw it against the parameter that drives the family, or else the one that grows most, sizes first."""
    series: dict[str, list[float]] = {}
    for name in list_moving(growth):
        numbers = [value for case in growth.values if isinstance(value := case[name], (int, float)) and value > 0]
        if len(numbers) == len(growth.values) and "[" not in name:
            series[name] = numbers

    def rank(name: str) -> tuple[bool, bool, float]:
        first, last = series[name][0], series[name][-1]
        return name == growth.parameter, isinstance(last, int) and last > first, last / first

    driver = max(series, key=rank, default="")
    places = series.pop(driver, range(1, len(growth.constants) + 1))
    figure = new_figure(4.5, 3)
    axis = figure.add_subplot(xscale="log" if driver else "linear", yscale="log")
    axis.set(xlabel=no_formula(driver) or "case of the family", ylabel="constant hidden in O(...)")
    others = [f"{no_formula(name)} goes from {values[0]:.3g} to {values[-1]:.3g}" for name, values in series.items()]
    axis.set_title("\n".join(others), fontsize="small")
    axis.plot(places, growth.constants, "o-")
    ticks = [places[0], places[len(places) // 2], places[-1]]  # over one decade, the usual labels overlap
    axis.set_xticks(ticks, [f"{place:.4g}" for place in ticks])
    axis.set_xticks([], minor=True)
    return figure
