"""The figure and the tables of docs/findings/training.md, from the stored results."""

import re
from collections.abc import Iterable, Iterator
from pathlib import Path

import lines
import numpy as np
import overhead
import prices
from entrants import ALONE, DDP, FREE_DDP, PLAN
from matplotlib.figure import Figure
from network import Link
from race import TIMES
from results import Row, read_rows
from task import BUDGET, HOSTS, LINK, RACE_SEEDS, WEIGHTS

DOCS = Path(__file__).parents[2] / "docs"
PRICE_TOLERANCE = 0.15
COLOURS = ("#0072B2", "#D55E00", "#333333", "#999999", "#009E73")
SHOWN_TIMES = (4, 9, 14)  # the places of the thirds of the budget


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
    loads = [row["load"] for row in cases + read_rows("race")]
    yield "load average", f"{min(loads)} to {max(loads)}"


def raced_entrants() -> list[str]:
    return list(dict.fromkeys(row["entrant"] for row in read_rows("race")))


def runs_of(entrant: str) -> list[Row]:
    return [row for row in read_rows("race") if row["entrant"] == entrant]


def describe(run: Row) -> str:
    if run["entrant"] in (DDP, FREE_DDP, ALONE):
        return "1 batch a step" if run["batches"] == 1 else f"{run['batches']} batches a step"
    return f"H = {run['H']}"


def table_of_race() -> Iterator[tuple[str, ...]]:
    times = [f"loss at {TIMES[k]:g} s" for k in SHOWN_TIMES]
    yield "entrant", "settings", *times, "its range over seeds", "batches", "time of a round / its price"
    for entrant in raced_entrants():
        runs = runs_of(entrant)
        first, losses = runs[0], np.array([run["losses"] for run in runs])
        rounds = np.mean([run["rounds"] for run in runs])
        yield (
            entrant,
            f"{describe(first)}, lr = {first['lr']:g}",
            *(f"{losses[:, k].mean():.3f}" for k in SHOWN_TIMES),
            f"{losses[:, -1].min():.3f} to {losses[:, -1].max():.3f}",
            f"{rounds * first['H'] * first['batches']:.0f}",
            f"{BUDGET / rounds / first['round_seconds']:.2f}",
        )


def markdown(table: Iterable[tuple[str, ...]]) -> str:
    head, *rows = table
    return "".join(f"| {' | '.join(row)} |\n" for row in (head, ["---"] * len(head), *rows))


def curves() -> Figure:
    figure = Figure(figsize=(8, 4.4), layout="constrained")
    axes = figure.subplots()
    for entrant, colour in zip(raced_entrants(), COLOURS, strict=False):
        runs = runs_of(entrant)
        losses = np.array([run["losses"] for run in runs])
        label = f"{losses[:, -1].mean():.2f}  {entrant} ({describe(runs[0])})"
        axes.plot(TIMES, losses.mean(axis=0), "-" if entrant == PLAN else "--", color=colour, label=label)
        axes.fill_between(TIMES, losses.min(axis=0), losses.max(axis=0), color=colour, alpha=0.2, linewidth=0)
    axes.set(xlabel="wall-clock time (s)", ylabel="held-out loss (nats per character)", xlim=(0, BUDGET))
    axes.spines[["top", "right"]].set_visible(False)
    axes.legend(title=f"Loss after {BUDGET} s", frameon=False, alignment="left")
    link = f"{LINK.bandwidth / 1e6:g} Mbit/s and {1000 * LINK.latency:g} ms latency"
    figure.suptitle(f"A transformer with {WEIGHTS:,} weights, trained over TCP at {link}")
    conditions = f"{HOSTS} hosts on one machine, all with Adam at a tuned learning rate"
    axes.set_title(f"{conditions}; mean and range over {len(RACE_SEEDS)} seeds", fontsize=9, color="dimgrey")
    return figure


def write() -> None:
    """Each table replaces the one that begins with the same cell."""
    curves().savefig(DOCS / "figures" / "training.png", dpi=150)
    page = DOCS / "findings" / "training.md"
    for table in (table_of_race, table_of_ratios, overhead.table, lines.table):
        rows = list(table())
        print(markdown(rows))
        former = rf"(?m)^\| {re.escape(rows[0][0])} \|.*\n(\|.*\n)+"
        page.write_text(re.sub(former, markdown(rows), page.read_text("utf-8")), "utf-8")
