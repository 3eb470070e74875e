"""The times of rates with 500 local steps, for docs/findings/benchmarks.md."""

from __future__ import annotations

import statistics
import time
from collections.abc import Callable, Mapping
from typing import NamedTuple

from page import write_section
from threadpoolctl import threadpool_limits

import verify_rates as vr
from verify_rates.theory._lyapunov.contraction import Contraction
from verify_rates.theory._lyapunov.rate_result import Rate

COMMON = {"gamma": 0.002, "H": 500}
MU = 0.1
NOISE = {"sigma2": 1, "n": 8}
HETEROGENEITY = NOISE | {"zeta2_star": 1}
MOMENTUM = {"adam": 0, "alpha": 0.7, "beta": 0.5}
DELAY = {"adam": 0, "alpha": 0.6, "beta": 0, "tau": 1}
COMPRESSED = {"adam": 0, "alpha": 1, "beta": 0, "compressed": 2}
COMPRESSOR = {"compressor": {"delta": 0.9}}


class Case(NamedTuple):
    """A question, with the default search."""

    search: Callable[..., Rate | Contraction]
    method: str
    about: str
    hyper: Mapping[str, float]
    problem: Mapping[str, object]


CASES = [
    Case(vr.rate, "local_sgd", "noise", {}, NOISE),
    Case(vr.rate, "local_sgd", "noise, heterogeneity", {}, HETEROGENEITY),
    Case(vr.rate, "scaffold", "noise, heterogeneity", {}, HETEROGENEITY),
    Case(vr.rate, "diloco", "noise, heterogeneity, outer momentum", MOMENTUM, HETEROGENEITY),
    Case(vr.rate, "diloco", "noise, a round of delay", DELAY, NOISE),
    Case(vr.rate, "diloco", "noise, error feedback", COMPRESSED, NOISE | COMPRESSOR),
    Case(vr.contraction, "scaffold", "any minimisers", {}, {"zeta2_star": None}),
    Case(vr.contraction, "diloco", "outer momentum", MOMENTUM, {}),
    Case(vr.contraction, "diloco", "a round of delay", DELAY, {}),
    Case(vr.contraction, "diloco", "error feedback", COMPRESSED, COMPRESSOR),
]
TUNED = Case(vr.rate, "local_sgd", "noise, heterogeneity, tuned", {"H": 100}, HETEROGENEITY | {"target": 0.01})


def timed(case: Case) -> tuple[str, float]:
    """The row of a case, and its CPU seconds."""
    began = time.process_time()
    answer = case.search(case.method, {**COMMON, **case.hyper}, mu=MU, **case.problem)
    seconds = time.process_time() - began
    factor = answer.factor if isinstance(answer, Rate) else answer.upper
    proved = f"{factor:.4f}" if answer.ok else answer.status
    row = f"| `{case.search.__name__} {case.method}` | {case.about} | {proved} | {seconds:.1f} |"
    print(row, flush=True)
    return row, seconds


def main() -> None:
    """Write the section."""
    vr.rate("gd", {"gamma": 1}, mu=MU)  # the first call imports the solvers
    rows, times = zip(*map(timed, CASES), strict=True)
    _, tuning_time = timed(TUNED)
    lines = [
        "## Long rounds",
        "",
        "One run of `python benchmarks/long_rounds.py`, in CPU seconds on one thread.",
        f"H is {COMMON['H']}, gamma is {COMMON['gamma']}/L and mu/L is {MU}. "
        f"The median is {statistics.median(times):.1f} s, and the longest time {max(times):.1f} s.",
        "",
        "| question | with | proved factor | seconds |",
        "| --- | --- | --- | --- |",
        *rows,
        "",
        f"Tuning the learning rate of the second row with `--target 0.01` takes {tuning_time:.0f} s at H = 100.",
    ]
    write_section("\n".join(lines))


if __name__ == "__main__":
    with threadpool_limits(1):
        main()
