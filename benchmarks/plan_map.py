"""The map in docs/findings/outer.md: the best guarantee over latency and bandwidth, with noise.

python benchmarks/plan_map.py
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from pathlib import Path

from verify_rates.problems import get_problem
from verify_rates.theory._planning.decision import GRID, QUADRATIC, Task
from verify_rates.theory._planning.rows import Compression, Row, built_in
from verify_rates.theory._planning.step_times import Network

PAGE = Path(__file__).parents[1] / "docs" / "findings" / "outer.md"
WORKERS = 16
PROBLEM = QUADRATIC.format(mu=0.1, sigma2=1, zeta2_star=0.1)
TARGET = 0.01
COMPUTE, SIZE = 0.05, 400e6
LATENCIES = ("10us", "100us", "1ms", "10ms", "100ms")
BANDWIDTHS = ("1Gbit/s", "10Gbit/s", "100Gbit/s", "1Tbit/s", "10Tbit/s")
# Delay, outer rate and momentum of DiLoCo, and their H.  A delay pays only in short rounds.
WITH_MOMENTUM = {(0, 1.0, 0.5): (4, 16, 64, 256), (1, 0.7, 0.9): (4, 16)}


def is_compared(row: Row) -> bool:
    """The kinds without compression whose guarantees a plan compares over H, and DiLoCo with momentum."""
    if row.is_walked:
        return not row.compression.bits
    if row.name != "diloco" or row.compression is not Compression.NONE:
        return False
    return row.H in WITH_MOMENTUM.get((row.hyper["tau"], row.hyper["alpha"], row.hyper["beta"]), ())


def guaranteed_steps() -> Iterator[tuple[Row, int]]:
    """They do not depend on the network."""
    task = Task(get_problem(PROBLEM, n=WORKERS), TARGET)
    for row in filter(is_compared, built_in(GRID["H"], GRID["tau"])):
        proved = task.guarantee(row)
        print(name(row), proved.gamma, proved.rounds and proved.rounds * row.H, proved.why, flush=True)
        if proved.rounds:
            yield row, proved.rounds * row.H


def name(row: Row) -> str:
    """Short enough for a cell."""
    outer = f" {row.hyper['alpha']:g}/{row.hyper['beta']:g}" if row.name == "diloco" else ""
    parts = [row.name + outer]
    parts += ["delay"] * bool(row.hyper.get("tau")) + [f"H {row.H}"] * (row.H > 1)
    return ", ".join(parts)


def cell(steps: dict[Row, int], latency: str, bandwidth: str) -> str:
    """The best row and its seconds."""
    network = Network(COMPUTE, latency, bandwidth, SIZE, WORKERS)
    seconds = {row: count * network.seconds_per_step(row) for row, count in steps.items()}
    best = min(seconds, key=seconds.__getitem__)
    return f"{name(best)}: {math.ceil(seconds[best])} s"


if __name__ == "__main__":
    steps = dict(guaranteed_steps())
    rows = [["latency", *BANDWIDTHS], ["---"] * (1 + len(BANDWIDTHS))]
    rows += [[latency, *(cell(steps, latency, bandwidth) for bandwidth in BANDWIDTHS)] for latency in LATENCIES]
    table = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    print(table)
    PAGE.write_text(re.sub(r"(?m)^\| latency .*\n(\|.*\n)*", table, PAGE.read_text()))
