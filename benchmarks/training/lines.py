"""CPU time and peak memory of plan's line against that of 1.5.0 for the same link, on 25M weights."""

from __future__ import annotations

from collections.abc import Iterator
from statistics import median

from overhead import REPEATS, USUAL, cells, run
from results import Row, read_rows

LATE = {"tau": 1, "alpha": 0.3, "beta": 0.5}
# DiLoCo's settings in 1.5.0, by the steps that an average of 8 bits takes on a link without latency.
FORMER = {1: ({"H": 32}, "ours"), 4: ({"H": 16} | LATE, "ours"), 24: ({"H": 24} | LATE, "ours in 8 bits")}


def measure() -> Iterator[Row]:
    for tau, (hyper, loop) in REPEATS * list(FORMER.items()):
        streamed = {"H": max(16, 2 * tau), "tau": tau, "parts": 1}
        new = run(("streaming_diloco", streamed, None), "ours in 8 bits", USUAL, n=2)
        yield {"tau": tau, "new": new, "old": run(("diloco", hyper, None), loop, USUAL, n=2)}


def medians(tau: int, line: str) -> dict[str, float]:
    runs = [row[line] for row in read_rows("lines") if row["tau"] == tau]
    return {key: median(one[key] for one in runs) for key in runs[0]}


def table() -> Iterator[tuple[str, ...]]:
    yield "`plan`'s line / that of 1.5.0", "CPU time of a step, ms", "peak memory"
    for tau in FORMER:
        yield f"tau = {tau}", *cells(medians(tau, "new"), medians(tau, "old"))
