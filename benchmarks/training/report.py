"""The figure and the two tables of docs/findings/training.md, from the stored results."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import prices
from matplotlib.figure import Figure
from network import Link
from results import Row, read_rows
from task import COMPUTE, ENTRANTS, HOSTS, LINK, TARGET

DOCS = Path(__file__).parents[2] / "docs"
PRICE_TOLERANCE = 0.15
COLOURS = ("#0072B2", "#009E73", "#CC79A7", "#333333", "#E69F00", "#D55E00")


def is_ours(run: Row) -> bool:
    return ENTRANTS[run["entrant"]].collective == "direct"


def races() -> list[tuple[Row, Row]]:
    """Each run with its tuning, the fastest first."""
    pairs = zip(read_rows("race"), read_rows("tuning"), strict=True)
    return sorted(pairs, key=lambda pair: pair[0]["seconds"] or math.inf)


def with_cpu_time(row: Row) -> Row:
    """The price if the measured CPU time is added to the gradient's.  It explains a gap, and is no prediction."""
    link = Link(row["latency"], row["bandwidth"])
    return row | prices.predict(prices.CASES[row["case"]], row["hosts"], link, prices.COMPUTE + row["cpu_seconds"])


def agreement(rows: list[Row], quantity: str) -> str:
    ratios = [row[quantity] / row[f"predicted_{quantity}"] for row in rows]
    close = sum(abs(ratio - 1) <= PRICE_TOLERANCE for ratio in ratios)
    return f"{min(ratios):.2f} to {max(ratios):.2f}; {close} of {len(ratios)} within {PRICE_TOLERANCE:.0%}"


def table_of_ratios() -> Iterator[tuple[str, ...]]:
    yield "measure", "result"
    cases = read_rows("prices")
    yield "step time / `timeline`", agreement(cases, "seconds")
    yield "with CPU time added afterwards", agreement(list(map(with_cpu_time, cases)), "seconds")
    yield "bytes / `traffic`", agreement(cases, "bytes")
    ddp, by_hand, ours, large_ddp, large = read_rows("overhead")
    yield "CPU time / hand-written loop", f"{ours['cpu_seconds'] / by_hand['cpu_seconds']:.2f}"
    yield "CPU time, 50M / 5.3M weights", f"{large['cpu_seconds'] / ours['cpu_seconds']:.1f}"
    memory, large_memory = ours["peak_mib"] / ddp["peak_mib"], large["peak_mib"] / large_ddp["peak_mib"]
    yield "peak memory / DDP with SGD", f"{memory:.2f} (50M: {large_memory:.2f})"
    gaps = [(run["seconds"] or math.inf) / tuning["seconds"] for run, tuning in races() if is_ours(run)]
    yield "time to target / `compare`", ", ".join(f"{gap:.2f}" for gap in gaps)
    loads = [row["load"] for row in cases + read_rows("race")]
    yield "load average", f"{min(loads)} to {max(loads)}"


def table_of_race() -> Iterator[tuple[str, ...]]:
    yield "method", "seconds", "`compare` said", "ratio of steps", "of step time"
    for run, tuning in races():
        expected = f"{tuning['seconds']:.1f}"
        if run["steps"] is None:
            yield run["entrant"], "not reached", expected, "", ""
            continue
        steps, seconds = (run[key] / tuning[key] for key in ("steps", "seconds"))
        yield run["entrant"], f"{run['seconds']:.1f}", expected, f"{steps:.2f}", f"{seconds / steps:.2f}"


def markdown(table: Iterator[tuple[str, ...]]) -> str:
    head, *rows = table
    return "".join(f"| {' | '.join(row)} |\n" for row in (head, ["---"] * len(head), *rows))


def curves() -> Figure:
    figure = Figure(figsize=(8, 4.4), layout="constrained")
    axes = figure.subplots()
    colours = dict(zip(ENTRANTS, COLOURS, strict=True))
    for run, _ in races():
        clock, losses, colour = np.mean(run["clock"], axis=0), np.array(run["losses"]), colours[run["entrant"]]
        source, style = ("torch_optimizer", "-") if is_ours(run) else ("PyTorch", "--")
        outcome = f"{run['seconds']:.1f} s" if run["seconds"] else "not reached"
        axes.plot(clock, losses.mean(axis=0), style, color=colour, label=f"{run['entrant']} ({source}): {outcome}")
        axes.fill_between(clock, losses.min(axis=0), losses.max(axis=0), color=colour, alpha=0.15, linewidth=0)
    axes.axhline(TARGET, color="grey", linestyle=":", linewidth=1)
    slowest = max(run["seconds"] or run["clock"][0][-1] for run, _ in races())
    axes.set(xlabel="wall-clock time (s)", ylabel="held-out loss", yscale="log", xlim=(0, 1.1 * slowest))
    ticks = (0.1, TARGET, 0.3, 0.5, 1, 2)
    axes.set_yticks(ticks, map(str, ticks))
    axes.minorticks_off()
    axes.spines[["top", "right"]].set_visible(False)
    axes.legend(title=f"Time to a loss of {TARGET}", frameon=False, alignment="left")
    figure.suptitle(
        f"A small MLP, trained over TCP at {LINK.bandwidth / 1e6:g} Mbit/s and {1000 * LINK.latency:g} ms latency"
    )
    conditions = f"{HOSTS} hosts on one machine, {1000 * COMPUTE:g} ms a batch, all tuned with Adam"
    axes.set_title(f"{conditions}; mean and range over seeds", fontsize=9, color="dimgrey")
    return figure


def write() -> None:
    tables = [markdown(table_of_ratios()), markdown(table_of_race())]
    print(*tables, sep="\n")
    page = DOCS / "findings" / "training.md"
    page.write_text(re.sub(r"(?m)(^\|.*\n)+", lambda _: tables.pop(0), page.read_text("utf-8")), "utf-8")
    curves().savefig(DOCS / "figures" / "training.png", dpi=150)
