"""CPU time and peak memory of Streaming DiLoCo in one fragment, on 25M weights."""

from collections.abc import Iterator
from statistics import median

from overhead import REPEATS, USUAL, run
from results import Row, read_rows

DELAYS = (1, 4, 24)  # the steps that an average of 8 bits takes


def measure() -> Iterator[Row]:
    for tau in REPEATS * DELAYS:
        streamed = {"H": max(16, 2 * tau), "tau": tau, "parts": 1}
        yield {"tau": tau, **run(("streaming_diloco", streamed, None), "ours in 8 bits", USUAL, n=2)}


def table() -> Iterator[tuple[str, ...]]:
    yield "Streaming DiLoCo in one fragment", "CPU time of a step, ms", "peak memory, in sizes of the model"
    for tau in DELAYS:
        runs = [row for row in read_rows("lines") if row["tau"] == tau]
        seconds, peak = (median(row[key] for row in runs) for key in ("cpu_seconds", "peak"))
        yield f"tau = {tau}", f"{1000 * seconds:.0f}", f"{peak:.1f}"
