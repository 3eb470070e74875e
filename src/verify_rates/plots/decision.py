"""The picture of a comparison of methods on a network."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from pathlib import Path

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from verify_rates.plots.canvas import new_figure, save
from verify_rates.support.plain import no_formula
from verify_rates.theory.choose.options import Decision, Option

MAX_NAMED = 5  # kinds in the legend; the others are grey
MARKERS = "os^vD"
GREY = "0.8"

Seconds = Callable[[Option], float | None]


def decision_figure(decision: Decision, path: str | Path | None = None) -> Figure:
    """Guarantees and runs against H.  A star marks the winner of each."""
    named = _leading_kinds(decision)
    figure = new_figure(8.5, 4.6)
    left, right = figure.subplots(1, 2, sharex=True)
    _panel(left, decision, named, lambda option: option.guarantee, "Best guarantee")
    _panel(right, decision, named, lambda option: option.run, "Fastest run")
    left.set_ylabel("seconds to the target of the small problem")
    handles = [Line2D([], [], color=f"C{k}", marker=MARKERS[k], label=no_formula(kind)) for k, kind in enumerate(named)]
    handles.append(Line2D([], [], color=GREY, marker=".", label="other methods"))
    figure.legend(handles=handles, loc="outside lower center", ncols=3, fontsize=9, frameon=False)
    save(figure, path, decision.inputs)
    return figure


def _leading_kinds(decision: Decision) -> list[str]:
    """The best kinds, by guarantee and by run in turn."""
    by_guarantee = sorted(decision.options, key=lambda option: option.guarantee or math.inf)
    pairs = zip(*(dict.fromkeys(o.kind for o in ranked) for ranked in (by_guarantee, decision.options)), strict=True)
    return list(dict.fromkeys(kind for pair in pairs for kind in pair))[:MAX_NAMED]


def _panel(axes: Axes, decision: Decision, named: Sequence[str], seconds: Seconds, title: str) -> None:
    ranked = sorted(filter(seconds, decision.options), key=lambda option: seconds(option) or 0)
    for kind in dict.fromkeys(option.kind for option in ranked):
        least = {option.H: seconds(option) or 0 for option in reversed(ranked) if option.kind == kind}
        lengths = sorted(least)
        times = [least[H] for H in lengths]
        if kind in named:
            axes.plot(lengths, times, color=f"C{named.index(kind)}", marker=MARKERS[named.index(kind)])
        else:
            axes.plot(lengths, times, color=GREY, marker=".", zorder=1)
    for option in ranked:
        if option.method == "gd":
            axes.annotate("gd", (1, seconds(option) or 0), xytext=(5, 3), textcoords="offset points", fontsize=9)
    axes.set(xscale="log", xlabel="local steps H")
    lengths = sorted({1, *decision.inputs["H"]})
    axes.set_xticks(lengths, [str(H) for H in lengths])
    axes.set_xticks([], minor=True)
    if not ranked:
        axes.set_title(f"{title}: none", fontsize=10)
        return
    winner = ranked[0]
    axes.set_yscale("log")
    axes.plot(winner.H, seconds(winner) or 0, "*", markersize=20, color="gold", markeredgecolor="black", gid="winner")
    axes.set_title(f"\N{BLACK STAR} {title}:\n{no_formula(winner.label)}", fontsize=10)
