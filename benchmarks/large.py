"""Time and memory of runs on large sparse data.

Every case has its own process.  It needs Linux or macOS, and 3 GB of memory.

python benchmarks/large.py [--examples 100000 1000000]
"""

import argparse
import os
import resource
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from typing import Any

os.environ.setdefault("OMP_NUM_THREADS", "1")

import numpy as np
from page import origin
from scipy import sparse

from verify_rates.problems import get_problem
from verify_rates.solvers._engine.run import simulate

FEATURES, ENTRIES, OWN, BATCH, STEPS = 100_000, 20, 1000, 32, 10
METHODS = {
    "gd": None,
    "cgd": "topk:100",
    "ef_sgd": "topk:100",
    "ef21": "topk:100",
}  # by the size of their state, because a peak only grows
TEXT = f"""## Large problems

{{origin}}
The problem is logistic regression on random sparse data with {FEATURES:,} features.
An example has about {ENTRIES} entries, a batch has {BATCH} examples, and messages keep the top 100.
Times are CPU seconds, and the set-up proves L and finds the minimum. Memory is the peak beyond the idle process.

| examples | workers | data, MB | job | seconds | state, MB | memory, MB |
| --- | --- | --- | --- | --- | --- | --- |
{{rows}}"""


def examples(count: int) -> tuple[Any, np.ndarray]:
    """Rows and labels.  Some features are frequent and most are rare, as with words."""
    rng = np.random.default_rng(0)
    columns = (FEATURES * rng.random(count * ENTRIES) ** 3).astype(np.int32)
    starts = np.arange(count + 1, dtype=np.int32) * ENTRIES
    A = sparse.csr_array((rng.random(count * ENTRIES), columns, starts), shape=(count, FEATURES))
    return A, A @ rng.standard_normal(FEATURES) + rng.logistic(size=count) > 0


def peak() -> float:
    """Megabytes."""
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024) / 1e6


def run(method: str, problem: Any) -> tuple[float, float]:
    """Seconds of a step, and megabytes of the state."""
    began = time.process_time()
    history = simulate(
        method, problem, {"gamma": 1 / problem.constants.L_max}, steps=STEPS, every=STEPS, compressor=METHODS[method]
    )
    if history.growing.any():
        raise SystemExit(f"{method} diverged.")
    return (time.process_time() - began) / STEPS, sum(v.nbytes for v in history.final.values()) / 1e6


def row(count: int) -> str:
    small = get_problem("logistic", data=examples(OWN), n=1, batch=BATCH)
    for method in METHODS:
        run(method, small)  # loads the compiled code
    before, (A, y), began = peak(), examples(count), time.process_time()
    problem = get_problem("logistic", data=(A, y), n=count // OWN, batch=BATCH)
    low, high = problem.constants.f_star
    sizes = f"{count:,} | {problem.n:,} | {(A.data.nbytes + A.indices.nbytes) / 1e6:.0f}"
    lines = [f"| {sizes} | set-up | {time.process_time() - began:.1f} | | {peak() - before:.0f} |"]
    print(f"{count:,} examples: the minimum is known to {high - low:.0e}", file=sys.stderr)
    for method in METHODS:
        seconds, state = run(method, problem)
        lines.append(f"| | | | a step of `{method}` | {seconds:.3f} | {state:.0f} | {peak() - before:.0f} |")
    return "\n".join(lines)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--examples", type=int, nargs="+", default=[100_000, 1_000_000])
    given = parser.parse_args()
    with ProcessPoolExecutor(1, max_tasks_per_child=1) as pool:
        text = TEXT.format(rows="\n".join(pool.map(row, given.examples)), origin=origin(__file__))
    print(text)


if __name__ == "__main__":
    main()
