"""The picture of the advice for a network.  It needs no proof and no run, and can be read without the text."""

import textwrap
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import NamedTuple

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import MaxNLocator, PercentFormatter, StrMethodFormatter

from verify_rates._plots.canvas import new_figure, panels, save
from verify_rates._support.plain_data import no_formula
from verify_rates.errors import UsageError
from verify_rates.theory._planning.advice import Advice, Way
from verify_rates.theory._planning.layout import duration, every, in_batches
from verify_rates.theory._planning.utilisation import MOSTLY, Utilisation, percent

ADVISED, OTHER, REORDERED = "#01665e", "0.7", "#dfc27d"
WIDTH, HEIGHT_OF_PANELS, HEIGHT_OF_A_LINE = 10.0, 4.2, 0.18  # inches
MARGIN = 0.12  # inches
NOTE_WIDTH = 140  # characters that fit below the panels
ROOM_FOR_SHARES, ROOM_FOR_INTERVALS = 1.25, 1.7  # times the longest bar; the rest of the axis holds its number
LEAST_ROWS = 3  # so that a single bar does not fill its panel
TERMS = (
    "Overlap means computing during an exchange. "
    f"Busy means computing all the time with overlap, or {percent(MOSTLY)} of it without."
)
CAVEAT = "The figure does not show how many steps the model needs, so test the advice in a short training run."


class _Bar(NamedTuple):
    label: str
    length: float
    number: str
    colour: str


def advice_figure(shares: Utilisation, path: str | Path | None = None, about: object = None) -> Figure:
    """What each part of the advice gains, and how rarely other numbers of bits would have to be exchanged."""
    headline, *gains = shares._sentences()
    if shares.advice is None:
        raise UsageError("no way to exchange keeps the workers busy, so there is no advice to draw.")
    gain, *reordering = gains
    remarks = () if shares.advice.keeps_ddp else (TERMS, CAVEAT)
    notes = [line for note in (shares.scope, *reordering, *remarks) for line in textwrap.wrap(note, NOTE_WIDTH)]
    figure = new_figure(WIDTH, HEIGHT_OF_PANELS + HEIGHT_OF_A_LINE * len(notes))
    figure.set_layout_engine("constrained", w_pad=MARGIN, h_pad=MARGIN)
    if shares.advice.keeps_ddp:
        ((axes,),) = panels(figure, 1, 1)
        _ddp(axes, shares.advice)
    else:
        ((left, right),) = panels(figure, 1, 2)
        _stages(left, shares)
        _intervals(right, shares, shares.advice)
    figure.suptitle(f"{headline}\n{gain}", fontsize=12)
    figure.supxlabel(no_formula("\n".join(notes)), x=0.02, ha="left", fontsize=9, color="0.25")
    save(figure, path, about or asdict(shares.advice))
    return figure


def _stages(axes: Axes, shares: Utilisation) -> None:
    bars = []
    for stage in shares.stages:
        colour = ADVISED if stage is shares.stages[-1] else OTHER
        bars.append(_Bar(f"{every(stage.way.batches)},\n{_sent(stage.way)}", stage.share, percent(stage.share), colour))
    _draw_shares(axes, bars, "What each part\nof the advice gains")


def _ddp(axes: Axes, advice: Advice) -> None:
    waiting = _Bar("a full exchange\nafter every batch", advice.plain_share, percent(advice.plain_share), OTHER)
    _draw_shares(axes, [waiting, _Bar("DDP", advice.share, percent(advice.share), ADVISED)], "What DDP gains")


def _draw_shares(axes: Axes, bars: Sequence[_Bar], title: str) -> None:
    _draw(axes, bars, title)
    axes.set(xlim=(0, ROOM_FOR_SHARES), xticks=[0, 0.25, 0.5, 0.75, 1], xlabel="share of the time spent computing")
    axes.xaxis.set_major_formatter(PercentFormatter(1, symbol=" %"))


def _intervals(axes: Axes, shares: Utilisation, advice: Advice) -> None:
    bars = []
    for way in shares.ways:
        if way.overlaps == advice.overlaps:
            is_advised = way.bits == advice.bits
            number = in_batches(way.batches)
            if is_advised:
                number += f"\n({duration(advice.seconds * way.batches / advice.batches)})"
            bars.append(_Bar(_sent(way), way.batches, number, ADVISED if is_advised else OTHER))
    if shares.reordering:
        way = shares.reordering.way
        bars.append(_Bar(f"reordered ring,\n{_sent(way)}", way.batches, in_batches(way.batches), REORDERED))
    if advice.overlaps:
        title, label = "How long an average\nof the whole model travels", "batches computed meanwhile"
    else:
        title, label = "Shortest interval\nthat keeps the workers busy", "batches between two exchanges"
    _draw(axes, bars, title)
    axes.set(xlim=(0, ROOM_FOR_INTERVALS * max(bar.length for bar in bars)), xlabel=label)
    axes.xaxis.set_major_locator(MaxNLocator(4, integer=True, steps=[1, 2, 5, 10]))
    axes.xaxis.set_major_formatter(StrMethodFormatter("{x:,.0f}"))


def _sent(way: Way) -> str:
    return f"{way.bits} bits, {'overlap' if way.overlaps else 'no overlap'}"


def _draw(axes: Axes, bars: Sequence[_Bar], title: str) -> None:
    rows = range(len(bars))
    drawn = axes.barh(rows, [bar.length for bar in bars], height=0.6, color=[bar.colour for bar in bars])
    axes.bar_label(drawn, [bar.number for bar in bars], padding=4)
    axes.set_yticks(rows, [f"Advice:\n{bar.label}" if bar.colour == ADVISED else bar.label for bar in bars])
    for label, bar in zip(axes.get_yticklabels(), bars, strict=True):
        label.set_fontweight("bold" if bar.colour == ADVISED else "normal")
    axes.set_ylim(max(len(bars), LEAST_ROWS) - 0.5, -0.5)
    axes.set_title(title, fontsize=10.5)
    axes.tick_params(axis="y", length=0)
    axes.spines[["top", "right"]].set_visible(False)
