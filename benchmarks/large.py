"""Time and memory of runs, and of a comparison, on large sparse data.

Every case has its own process.  It needs Linux or macOS, and 3 GB of memory.

python benchmarks/large.py [--docs] [--examples 100000 1000000]
python benchmarks/large.py [--docs] --compare gd delayed_sgd
"""

from __future__ import annotations

import argparse
import os
import resource
import shlex
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any

os.environ.setdefault("OMP_NUM_THREADS", "1")

import numpy as np
from page import processor, write_section
from scipy import sparse

import verify_rates as vr
from verify_rates.problems import get_problem
from verify_rates.problems._default_tasks import default_tasks
from verify_rates.solvers._engine.run import simulate

FEATURES, ENTRIES, OWN, BATCH, STEPS = 100_000, 20, 1000, 32, 10
METHODS = {
    "gd": None,
    "cgd": "topk:100",
    "ef_sgd": "topk:100",
    "ef21": "topk:100",
}  # by the size of their state, because a peak only grows
TEXT = f"""## Large problems

`python benchmarks/large.py --docs` wrote this section. \
The problem is logistic regression on random sparse data with {FEATURES:,} features.
An example has about {ENTRIES} entries, a batch has {BATCH} examples, and messages keep the top 100.
Times are CPU seconds, and the set-up proves L and finds the minimum. Memory is the peak beyond the idle process.

| examples | workers | data, MB | job | seconds | state, MB | memory, MB |
| --- | --- | --- | --- | --- | --- | --- |
{{rows}}"""

DOCUMENTS, WORDS, TOPICS = 20_000, 47_000, 50
LENGTH = 82  # words of a document, on average
ON_TOPIC, MISLABELLED = 1 / 3, 0.05  # shares of the words, and of the documents
LATENCY = "100ms"
COMPARISON = f"""## A comparison on large data

`python benchmarks/large.py --docs --compare {{methods}}` wrote this section, on one core of a {{processor}} processor.
The data are synthetic documents of rcv1's shape, in a file with {DOCUMENTS:,} rows, {WORDS:,} features \
and {{entries:.0f}} entries a row.
The problem is `{{problem}}`, and each call starts with an empty cache.

| call of `compare` | CPU seconds | peak memory, MB |
| --- | --- | --- |
| `--predict-only`, on all default networks | {{alone}} |
| `--latency {LATENCY}`, with runs and the worst case | {{whole}} |

| method | predicted seconds | simulated seconds | ratio |
| --- | --- | --- | --- |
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


def documents() -> tuple[sparse.csr_array, np.ndarray]:
    """Rows of length 1, and labels by topic.  Words follow Zipf's law, and each topic has frequent ones of its own."""
    rng = np.random.default_rng(0)
    frequencies = 1 / (np.arange(WORDS) + 10)
    owners = np.repeat(np.arange(DOCUMENTS), 1 + rng.gamma(2, LENGTH / 2, DOCUMENTS).astype(int))
    topics = rng.integers(TOPICS, size=DOCUMENTS)
    ranks = rng.choice(WORDS, len(owners), p=frequencies / frequencies.sum())
    shifts = rng.integers(WORDS, size=TOPICS)[topics[owners]] * (rng.random(len(owners)) < ON_TOPIC)
    A = sparse.csr_array((np.ones(len(owners)), (owners, (ranks + shifts) % WORDS)), shape=(DOCUMENTS, WORDS))
    A.data = (1 + np.log(A.data)) * np.log(DOCUMENTS / np.bincount(A.indices)[A.indices])
    is_positive = (topics % 2 == 0) ^ (rng.random(DOCUMENTS) < MISLABELLED)
    return sparse.csr_array(A / np.sqrt(A.power(2).sum(axis=1))[:, None]), np.where(is_positive, 1, -1)


def write_libsvm(A: sparse.csr_array, y: np.ndarray, path: Path) -> None:
    with path.open("w") as file:
        for label, first, last in zip(y, A.indptr[:-1], A.indptr[1:], strict=True):
            entries = zip(A.indices[first:last], A.data[first:last], strict=True)
            print(label, *(f"{column + 1}:{value:.6g}" for column, value in entries), file=file)


def compared(methods: list[str], problem: str, path: Path, predict_only: bool) -> tuple[str, str]:
    """The cells with the time and the memory of this process, and a row for each method."""
    latency = None if predict_only else LATENCY
    result = vr.compare(methods, problem=problem, data=path, latency=latency, predict_only=predict_only, jobs=1)
    cost = f"{time.process_time():.0f} | {peak():.0f}"
    print(result, cost, sep="\n", file=sys.stderr)
    points = {study.title: study.points[0] for study in result.studies}
    rows = (
        f"| {name} | {p.predicted:.0f} | {p.tuned:.0f} | {p.predicted / p.tuned:.2f} |" for name, p in points.items()
    )
    return cost, "\n".join(rows)


def comparison(methods: list[str]) -> str:
    A, y = documents()
    task = default_tasks((A, y))[0]
    problem = f"logistic(lam={task.lam}, batch={task.batch}, shards={task.shards})"
    costs = {}
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "documents.txt")
        write_libsvm(A, y, path)
        for call in "alone", "whole":
            os.environ["VERIFY_RATES_CACHE"] = str(Path(folder, call))
            with ProcessPoolExecutor(1, max_tasks_per_child=1) as pool:
                costs[call], rows = pool.submit(compared, methods, problem, path, call == "alone").result()
    return COMPARISON.format(
        methods=shlex.join(methods), processor=processor(), entries=A.nnz / len(y), problem=problem, rows=rows, **costs
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--examples", type=int, nargs="+", default=[100_000, 1_000_000])
    parser.add_argument("--docs", action="store_true", help="write the section of docs/findings/benchmarks.md")
    parser.add_argument("--compare", nargs="+", metavar="METHOD", help="time a comparison of these methods instead")
    given = parser.parse_args()
    if given.compare:
        text = comparison(given.compare)
    else:
        with ProcessPoolExecutor(1, max_tasks_per_child=1) as pool:
            text = TEXT.format(rows="\n".join(pool.map(row, given.examples)))
    print(text)
    if given.docs:
        write_section(text)


if __name__ == "__main__":
    main()
