"""The picture of a comparison of methods on a network."""

from __future__ import annotations

import math
import textwrap
from collections.abc import Callable, Sequence
from pathlib import Path

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from verify_rates._plots import canvas
from verify_rates._plots.advice import advice_figure
from verify_rates._plots.canvas import new_figure, save
from verify_rates._support.plain_data import no_formula
from verify_rates.theory._planning.options import Decision, Option
from verify_rates.theory._planning.utilisation import Utilisation

MAX_NAMED = 5  # kinds in the legend; the others are grey
MARKERS = "os^vD"
GREY = "0.75"
SHOWN_RANGE = 8  # times the least time; slower rows would squeeze the good ones
TITLE_WIDTH = 90  # characters that fit above the panels
MARGIN = 1.15  # above and below the times
MULTIPLES = (1, 1.2, 1.5, 2, 3, 4, 6, 8)  # the ticks
TICKS_APART = 2  # the least ratio of two labelled values of H
WIDE_TICKS_APART, WIDE_FROM = 3, 100  # the same for two values with three digits
MESSAGE_COLOURS = ("0.1", "#8c510a", "#01665e", "#762a83", "#c51b7d")

Seconds = Callable[[Option], float | None]


def decision_figure(decision: Decision, path: str | Path | None = None, *, details: bool = False) -> Figure:
    """The advice for the network.  With ``details``, or if there is no advice, the methods on convex problems."""
    shares = decision.utilisation
    if shares and shares.advice and not details:
        return advice_figure(shares, path, decision.inputs)
    figure = _on_convex_problems(decision)
    save(figure, path, decision.inputs)
    return figure


def _on_convex_problems(decision: Decision) -> Figure:
    """The share of computing, guarantees and runs against H.

    A ring marks the advice for the network, and in each panel a star marks the answer for convex problems.
    """
    named = _leading_kinds(decision)
    figure = new_figure(10, 4.2)
    (panels,) = canvas.panels(figure, 1, 3 if decision.utilisation else 2)
    title = [f"\N{BLACK STAR} {decision._headline}"]
    if decision.utilisation:
        batches = decision.answer.H * decision.answer.B
        _shares(panels[0], decision.utilisation, decision._message, batches)
        _star(panels[0], batches, 100 * decision._computing(decision.answer))
        if advice := decision.utilisation.advice:
            panels[0].plot(advice.batches, 100 * advice.share, "ko", markersize=14, fillstyle="none", gid="advice")
            title.insert(0, f"\N{WHITE CIRCLE} {next(decision.utilisation._sentences())}")
        if decision.answer.B > 1:
            panels[0].set_xlabel("batches in a round, H B")
    _panel(panels[-2], decision, named, lambda option: option.guarantee, "Guarantee on convex problems")
    _panel(panels[-1], decision, named, lambda option: option.run, "Run on a small convex problem")
    handles = [Line2D([], [], color=f"C{k}", marker=MARKERS[k], label=no_formula(kind)) for k, kind in enumerate(named)]
    handles.append(Line2D([], [], color=GREY, marker=".", label="other methods"))
    canvas.legend(panels[0], handles=handles, loc="outside lower right", ncols=3, fontsize=9, frameon=False)
    figure.suptitle(no_formula("\n".join(textwrap.fill(line, TITLE_WIDTH) for line in title)), fontsize=11)
    return figure


def _leading_kinds(decision: Decision) -> list[str]:
    """The kinds to try, and then the best ones, by guarantee and by run in turn."""
    by_guarantee = sorted(decision.options, key=lambda option: option.guarantee or math.inf)
    pairs = zip(*(dict.fromkeys(o.kind for o in ranked) for ranked in (by_guarantee, decision.options)), strict=True)
    to_try = [setting.option.kind for setting in decision.to_try]
    return list(dict.fromkeys([*to_try, *(kind for pair in pairs for kind in pair)]))[:MAX_NAMED]


def _shares(axes: Axes, utilisation: Utilisation, chosen: str, answer: int) -> None:
    """Lines meet at 100 %, where that of the chosen message lies on top."""
    colours = dict(zip(dict.fromkeys(e.message for e in utilisation.exchanges), MESSAGE_COLOURS, strict=False))
    for exchange in utilisation.exchanges:
        shares = dict(zip(utilisation.lengths, exchange.shares, strict=True))
        if exchange.hidden_from and min(shares) < exchange.hidden_from <= max(*shares, answer):
            shares[exchange.hidden_from] = 1.0
        axes.plot(
            sorted(shares),
            [100 * shares[H] for H in sorted(shares)],
            ".-" if exchange.overlaps else ".--",
            color=colours[exchange.message],
            label=exchange.message if exchange.overlaps else None,
            zorder=2.5 if exchange.message == chosen else 2,
        )
    axes.set(ylim=(0, 107), ylabel="% of the time")
    axes.set_title("Time spent computing:\nsolid with overlap, dashed without", fontsize=10)
    axes.legend(fontsize=9, frameon=False)
    _over_lengths(axes, [answer, *utilisation.lengths])


def _over_lengths(axes: Axes, lengths: Sequence[int]) -> None:
    """A length gets a tick unless it lies close to an earlier one of the list."""
    ticks: list[int] = []
    for H in lengths:
        if all(_are_apart(*sorted((H, other))) for other in ticks):
            ticks.append(H)
    axes.set(xscale="log", xlabel="local steps H")
    axes.set_xticks(ticks, [str(H) for H in ticks])
    axes.set_xticks([], minor=True)


def _are_apart(low: int, high: int) -> bool:
    return high >= low * (WIDE_TICKS_APART if low >= WIDE_FROM else TICKS_APART)


def _panel(axes: Axes, decision: Decision, named: Sequence[str], seconds: Seconds, title: str) -> None:
    """Times as multiples of the least one."""
    ranked = sorted(filter(seconds, decision.options), key=lambda option: seconds(option) or 0)
    if not ranked:
        axes.set_title(f"{title}: none", fontsize=10)
        axes.set_axis_off()
        return
    least, of_answer = seconds(ranked[0]) or 0, seconds(decision.answer)
    shown = [option for option in ranked if (seconds(option) or 0) <= max(SHOWN_RANGE * least, of_answer or 0)]
    for kind in dict.fromkeys(option.kind for option in shown):
        by_length = {option.H: seconds(option) or 0 for option in reversed(shown) if option.kind == kind}
        if of_answer and kind == decision.answer.kind:  # its line goes through the star
            by_length[decision.answer.H] = of_answer
        lengths = sorted(by_length)
        times = [by_length[H] for H in lengths]
        if kind in named:
            axes.plot(lengths, times, color=f"C{named.index(kind)}", marker=MARKERS[named.index(kind)])
        else:
            axes.plot(lengths, times, color=GREY, marker=".", zorder=1)
    if gd := next((option for option in shown if option.method == "gd"), None):
        axes.annotate("gd", (1, seconds(gd) or 0), xytext=(5, 3), textcoords="offset points", fontsize=9)
    if of_answer:
        _star(axes, decision.answer.H, of_answer)
    drawn = sorted({option.H for option in shown})
    first = [H for H in (decision.answer.H, *decision.inputs.get("H", ())) if H in drawn]
    _over_lengths(axes, [*first, *drawn])
    axes.set(yscale="log", ylim=(least / MARGIN, MARGIN * (seconds(shown[-1]) or 0)), ylabel="time over the least one")
    axes.set_yticks([multiple * least for multiple in MULTIPLES if multiple * least < axes.get_ylim()[1]])
    axes.yaxis.set_major_formatter(lambda time, _: f"{time / least:.3g}x")
    axes.set_yticks([], minor=True)
    axes.set_title(title if of_answer else f"{title}:\nthat of the answer did not reach the target", fontsize=10)


def _star(axes: Axes, H: int, height: float) -> None:
    axes.plot(H, height, "*", markersize=17, color="gold", markeredgecolor="black", gid="answer", zorder=3)
