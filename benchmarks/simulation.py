"""Error feedback with top-k on a9a: our engines, a NumPy loop over the workers and JAX, in one run.

    python benchmarks/simulation.py [--docs] [--only binary|dense] [--data FILE] [--steps 10000] [--seeds 16]
        [--threads 2] [--repeats 15]

JAX is measured if it is installed.  Three jobs on dense data follow, with error feedback and with local SGD.
"""

import argparse
import importlib.util
import itertools
import os
import time
from functools import partial
from pathlib import Path

os.environ.setdefault("OMP_NUM_THREADS", "1")  # the loop's products are too small for more

import numpy as np
from page import origin, write_section

from verify_rates.problems import get_problem
from verify_rates.solvers._engine.run import simulate

N, BATCH, K, GAMMA, LAM = 10, 32, 12, 0.05, 1e-3
H = 8  # local steps
DENSE = ((1797, 64), (20_000, 300), (20_000, 784))  # rows and columns; the first table is the data set digits
SHORTER = 5  # the slow contestants take this many times fewer steps
TEXT = """## Simulation against NumPy and JAX

{origin}
The job is `ef_sgd` with top-12 on logistic regression ({data}), with 10 workers and batches of 32.
Times are microseconds for one step of one worker, without compilation; the best of {repeats} calls counts.
The ratios vary by 20 % between runs, and a busy machine raises them.

| | seeds x steps | CPU time | times faster | wall time | times faster | final gap |
| --- | --- | --- | --- | --- | --- | --- |
{rows}

Binary data with at most 128 columns, such as a9a, have their own kernel on processors with AVX-512. \
Other processors are slower."""
DENSE_TEXT = """## Simulation on dense data

{origin}
Times are microseconds of CPU time for one step of one worker.
The jobs are logistic regressions with 10 workers and batches of 32, on the digits and on two random tables.
`ef_sgd` sends a tenth of the entries, and `local_sgd` averages after 8 steps. The best of {repeats} calls counts.

| rows x d | method | NumPy loop | compiled engine | times faster | machine's limit | engine over limit | final gaps |
| --- | --- | --- | --- | --- | --- | --- | --- |
{rows}

The machine's limit is the time in which BLAS reads 32 rows once. \
The lead shrinks if the table does not fit the cache."""


def batch_gradient(Ai, yi, gen, x):
    rows = gen.integers(len(yi), size=BATCH)
    a, b = Ai[rows], yi[rows]
    return a.T @ (-b / (1 + np.exp(b * (a @ x)))) / BATCH + LAM * x


def numpy_loop(A, y, offsets, steps, seed, k=K):
    """EF-SGD with top-k as a script of a paper has it; returns the last iterate."""
    d = A.shape[1]
    shards = [(A[a:b], y[a:b]) for a, b in itertools.pairwise(offsets)]
    gens = [np.random.default_rng((seed, i)) for i in range(N)]
    x, e = np.zeros(d), np.zeros((N, d))
    for _ in range(steps):
        total = np.zeros(d)
        for i, (Ai, yi) in enumerate(shards):
            p = e[i] + GAMMA * batch_gradient(Ai, yi, gens[i], x)
            kept = np.argpartition(np.abs(p), d - k)[d - k :]
            m = np.zeros(d)
            m[kept] = p[kept]
            e[i] = p - m
            total += m
        x = x - total / N
    return x


def local_loop(A, y, offsets, steps, seed):
    """Local SGD in the same style; returns the mean of the last models."""
    shards = [(A[a:b], y[a:b]) for a, b in itertools.pairwise(offsets)]
    gens = [np.random.default_rng((seed, i)) for i in range(N)]
    x = np.zeros((N, A.shape[1]))
    for t in range(steps):
        for i, (Ai, yi) in enumerate(shards):
            x[i] -= GAMMA * batch_gradient(Ai, yi, gens[i], x[i])
        if (t + 1) % H == 0:
            x[:] = x.mean(axis=0)
    return x.mean(axis=0)


def in_jax(A, y, offsets, steps, seeds, dtype):
    """The same job as one compiled scan, vectorised over workers and seeds.

    Returns a function that gives the last iterates.
    """
    import jax
    import jax.numpy as jnp

    jax.config.update("jax_enable_x64", True)
    A, y, sizes = jnp.asarray(A, dtype), jnp.asarray(y, dtype), np.diff(offsets)[:, None]

    def step(state, key):
        x, e = state
        rows = offsets[:-1, None] + (jax.random.uniform(key, (N, BATCH), "float32") * sizes).astype("int32")
        a, b = A[rows], y[rows]
        p = e + GAMMA * (jnp.einsum("nb,nbd->nd", -b / (1 + jnp.exp(b * (a @ x))), a) / BATCH + LAM * x)
        kept = (
            jnp.arange(N)[:, None],
            jax.lax.top_k(jnp.abs(p).astype("float32"), K)[1],
        )  # only float32 has a fast top_k
        m = jnp.zeros_like(p).at[kept].set(p[kept])
        return (x - m.mean(axis=0), p - m), None

    def trial(key):
        start = jnp.zeros((N, A.shape[1]), dtype)
        return jax.lax.scan(step, (start[0], start), jax.random.split(key, steps))[0][0]

    keys = jax.random.split(jax.random.key(0), seeds)
    run = jax.jit(jax.vmap(trial)).lower(keys).compile()
    return lambda: np.asarray(run(keys))


def timed(run):
    """CPU seconds of all threads, wall seconds, and the result."""
    cpu, wall = time.process_time(), time.perf_counter()
    result = run()
    return time.process_time() - cpu, time.perf_counter() - wall, result


def fastest(run):
    return min(timed(run)[0] for _ in range(5))


def contestants(problem, steps, seeds, threads):
    """For each name: seeds, steps, and a function that returns the last iterates."""
    A = np.ascontiguousarray(problem.A.toarray() if hasattr(problem.A, "toarray") else problem.A)
    data, short = (A, problem.y, problem.offsets), max(1, steps // SHORTER)

    def ours(seeds, steps, **how):
        run = partial(simulate, "ef_sgd", problem, {"gamma": GAMMA}, compressor=f"topk(k={K})", every=steps, **how)
        run(steps=1)
        return seeds, steps, lambda: run(steps=steps, seeds=seeds).final["x"]

    found = {
        "NumPy loop over the workers": (1, short, lambda: [numpy_loop(*data, short, 0)]),
        "**compiled engine**, 1 thread": ours(seeds, steps, jobs=1),
        f"compiled engine, {threads} threads": ours(seeds, steps, jobs=threads),
        "`auto`, the default, 1 thread": ours(seeds, steps, jobs=1, engine="auto"),
        "array engine": ours(1, short, engine="numpy"),
        "array engine, float32": ours(1, short, engine="numpy", dtype="float32"),
    }
    if importlib.util.find_spec("jax"):
        name = f"JAX {importlib.import_module('jax').__version__}"
        found[name] = 1, short, in_jax(*data, short, 1, "float64")
        found[f"{name}, float32"] = 1, short, in_jax(*data, short, 1, "float32")
        found[f"{name}, float32, seeds in one pass"] = seeds, short, in_jax(*data, short, seeds, "float32")
    return found


def table(problem, runs, repeats):
    turns = [{name: timed(run) for name, (_, _, run) in runs.items()} for _ in range(repeats)]
    rows, loop = [], None
    for name, (seeds, steps, _) in runs.items():
        cpu, wall = np.min([turn[name][:2] for turn in turns], axis=0) * 1e6 / (seeds * steps * N)
        loop = loop or (cpu, wall)
        gap = np.mean([problem.value(x) for x in turns[0][name][2]]) - problem.constants.f_star[0]
        rows.append(
            f"| {name} | {seeds} x {steps} | {cpu:.2f} | {loop[0] / cpu:.1f} | {wall:.2f} | "
            f"{loop[1] / wall:.1f} | {gap:.4f} |"
        )
    return "\n".join(rows)


def dense_problem(rows, d):
    if d == 64:
        return get_problem("logistic", data="digits", n=N, lam=LAM, batch=BATCH)
    rng = np.random.default_rng(d)
    A = rng.standard_normal((rows, d)) / np.sqrt(d)
    labels = np.sign(A @ rng.standard_normal(d) + rng.standard_normal(rows) / 2)
    return get_problem("logistic", data=(A, labels), n=N, lam=LAM, batch=BATCH)


def dense_rows(problem, steps, repeats):
    """A row for each method.  Neither contestant evaluates the objective while it is timed."""
    A, k = problem.A, problem.d // 10
    data = (A, problem.y, problem.offsets, steps, 0)
    jobs = {
        "ef_sgd": (partial(numpy_loop, *data, k), {"gamma": GAMMA}, f"topk(k={k})"),
        "local_sgd": (partial(local_loop, *data), {"gamma": GAMMA, "H": H}, None),
    }
    for name, (loop, hyper, compressor) in jobs.items():
        engine = partial(simulate, name, problem, hyper, compressor=compressor, every=steps, jobs=1, measures=())
        engine(steps=1)
        runs = (loop, partial(engine, steps=steps), partial(np.dot, A, np.ones(problem.d)))
        turns = [[timed(run) for run in runs] for _ in range(repeats)]
        seconds = np.min([[cpu for cpu, _, _ in turn] for turn in turns], axis=0)
        in_numpy, ours = seconds[:2] * 1e6 / (steps * N)
        limit = min(seconds[2], fastest(runs[2])) * 1e6 * BATCH / len(A)
        models = turns[0][0][2], turns[0][1][2].final["x"].reshape(-1, problem.d).mean(axis=0)
        gaps = ", ".join(f"{problem.value(x) - problem.constants.f_star[0]:.4f}" for x in models)
        times = f"{in_numpy:.1f} | {ours:.2f} | {in_numpy / ours:.1f} | {limit:.2f} | {ours / limit:.1f}"
        yield f"| {len(A)} x {problem.d} | `{name}` | {times} | {gaps} |"


def dense_section(given):
    steps = max(H, given.steps // SHORTER)
    rows = [row for shape in DENSE for row in dense_rows(dense_problem(*shape), steps, given.repeats)]
    return DENSE_TEXT.format(rows="\n".join(rows), repeats=given.repeats, origin=origin(__file__))


def binary_section(given):
    problem = get_problem("logistic", data=given.data, n=N, lam=LAM, batch=BATCH)
    rows = table(problem, contestants(problem, given.steps, given.seeds, given.threads), given.repeats)
    return TEXT.format(rows=rows, data=Path(given.data).stem, repeats=given.repeats, origin=origin(__file__))


def main() -> None:
    sections = {"binary": binary_section, "dense": dense_section}
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument(
        "--data", default=Path(__file__).parents[1] / "problems" / "_data" / "a9a.gz", help="LIBSVM file (default: a9a)"
    )
    parser.add_argument("--steps", type=int, default=10_000)
    parser.add_argument("--seeds", type=int, default=16)
    parser.add_argument("--threads", type=int, default=2)
    parser.add_argument("--repeats", type=int, default=15)
    parser.add_argument("--docs", action="store_true", help="write the sections of benchmarks/README.md")
    parser.add_argument("--only", choices=sections, help="measure on this kind of data alone")
    given = parser.parse_args()
    for name in [given.only] if given.only else sections:
        text = sections[name](given)
        print(text)
        if given.docs:
            write_section(text)


if __name__ == "__main__":
    main()
