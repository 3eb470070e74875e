"""Minibatch SGD on softmax regression: our engines against a plain NumPy loop over the workers.

    python benchmarks/softmax.py [--steps 2000] [--repeats 5]

It prints the CPU microseconds for one step of one worker, without compilation.  The best of the repeats counts.
"""

import argparse
import os
import time
from functools import partial
from itertools import pairwise

os.environ.setdefault("OMP_NUM_THREADS", "1")  # the loop's products are too small for more

import numpy as np
from scipy import sparse

from verify_rates.problems import get_problem
from verify_rates.solvers._engine.run import simulate

WORKERS, GAMMA = 10, 0.1


def tasks():
    rng = np.random.default_rng(0)
    yield "digits10, batch 8", {"batch": 8}
    yield "digits10, batch 16", {"batch": 16}
    yield "digits10, batch 32", {"batch": 32}
    yield "dense, 784 features, batch 32", {"data": (rng.random((2000, 784)) / 28, np.arange(2000) % 10), "batch": 32}
    words = sparse.random_array((5000, 1000), density=0.02, rng=rng)
    yield "sparse, 1000 features, batch 16", {"data": (words, np.arange(5000) % 10), "batch": 16}


def plain_loop(problem, steps):
    shards = [(problem.A[a:b], problem.y[a:b].astype(int)) for a, b in pairwise(problem.offsets)]
    rng, W = np.random.default_rng(0), np.zeros((problem.A.shape[1], problem.classes))
    for _ in range(steps):
        total = np.zeros_like(W)
        for A, y in shards:
            rows = rng.integers(len(y), size=problem.batch)
            batch = A[rows]
            scores = batch @ W
            shares = np.exp(scores - scores.max(axis=1, keepdims=True))
            shares /= shares.sum(axis=1, keepdims=True)
            shares[np.arange(len(rows)), y[rows]] -= 1
            total += batch.T @ shares / len(rows) + problem.lam * W
        W -= GAMMA * total / len(shards)
    return problem.value(W.ravel())


def ours(engine, problem, steps):
    runs = simulate("sgd", problem, {"gamma": GAMMA}, steps=steps, every=steps, measures=[], engine=engine, jobs=1)
    return problem.value(runs.final["x"][0])


def microseconds(job, steps, repeats):
    times = []
    for _ in range(repeats):
        began = time.process_time()
        job(steps)
        times.append(time.process_time() - began)
    return 1e6 * min(times) / (steps * WORKERS)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--steps", type=int, default=2000)
    parser.add_argument("--repeats", type=int, default=5)
    asked = parser.parse_args()
    print("| task | loop | arrays | compiled | times faster than the loop | losses after 100 steps |")
    print("| --- | --- | --- | --- | --- | --- |")
    for name, options in tasks():
        problem = get_problem("softmax", n=WORKERS, **options)
        jobs = [partial(plain_loop, problem), partial(ours, "numpy", problem), partial(ours, "numba", problem)]
        losses = ", ".join(f"{job(100):.3f}" for job in jobs)
        steps = (asked.steps // 10, asked.steps // 10, asked.steps)
        loop, arrays, compiled = map(partial(microseconds, repeats=asked.repeats), jobs, steps)
        print(f"| {name} | {loop:.1f} | {arrays:.1f} | {compiled:.2f} | {loop / compiled:.1f} | {losses} |")


if __name__ == "__main__":
    main()
