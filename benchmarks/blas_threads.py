"""What the limit of one BLAS thread costs a large dense problem, for docs/findings/benchmarks.md.

These are times on the clock, so the cores must be idle.  Do not set OMP_NUM_THREADS or OPENBLAS_NUM_THREADS.
"""

from __future__ import annotations

import statistics
import time
from collections.abc import Callable
from contextlib import nullcontext
from unittest import mock

import numpy as np
from joblib import cpu_count
from page import processor, write_section
from threadpoolctl import threadpool_limits

import verify_rates as vr
from verify_rates._support import threads

SAMPLES, FEATURES, WORKERS = 20_000, 1000, 4
STEPS = 50
REPEATS = 3


def seconds(job: Callable[[], object], is_limited: bool) -> float:
    """Without the limit, the package finds no library to set."""
    lifted = nullcontext() if is_limited else mock.patch.object(threads, "_libraries", return_value=[])
    with threadpool_limits(cpu_count(), "blas"), lifted:
        began = time.perf_counter()
        job()
        return time.perf_counter() - began


def main() -> None:
    rng = np.random.default_rng(0)
    A = rng.standard_normal((SAMPLES, FEATURES)) / np.sqrt(FEATURES)
    data = A, A @ rng.standard_normal(FEATURES) + rng.standard_normal(SAMPLES) > 0
    problem = vr.get_problem("logistic", data=data, n=WORKERS)
    jobs: dict[str, Callable[[], object]] = {
        "the constants and the minimiser": lambda: vr.get_problem("logistic", data=data, n=WORKERS).constants,
        f"{STEPS} steps of `gd` on NumPy": lambda: vr.simulate(
            "gd", problem, {"gamma": 1.0}, steps=STEPS, every=STEPS, engine="numpy", measures=["loss"]
        ),
    }
    rows = []
    for name, job in jobs.items():
        job()
        pairs = [(seconds(job, is_limited=True), seconds(job, is_limited=False)) for _ in range(REPEATS)]
        limited, free = (statistics.median(times) for times in zip(*pairs, strict=True))
        rows.append(f"| {name} | {limited:.2f} | {free:.2f} | {limited / free:.2f} |")
    lines = [
        "## One thread of linear algebra",
        "",
        "The package limits BLAS to one thread, so that no answer depends on the number of cores. "
        f"This is its cost for logistic regression on {SAMPLES:,} dense samples with {FEATURES:,} features and "
        f"{WORKERS} workers, in wall-clock seconds. Each time is the median of {REPEATS}, on {cpu_count()} cores of "
        f"{processor()}; the command is `python benchmarks/blas_threads.py`.",
        "",
        f"| job | one thread | {cpu_count()} threads | ratio |",
        "| --- | --- | --- | --- |",
        *rows,
    ]
    print(*lines, sep="\n")
    write_section("\n".join(lines))


if __name__ == "__main__":
    main()
