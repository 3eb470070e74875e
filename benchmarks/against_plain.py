"""Tuned and proved sweeps, each beside a thrifty NumPy script: python benchmarks/against_plain.py [JOB ...]

Each side runs in a new process, on one core, and its CPU seconds include the imports.  Ours has compiled kernels in its
cache, but no result, and it also makes its data frame.  A script only tunes and measures; it proves nothing, and gives
no interval.
"""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

import numpy as np

STAYS = 3  # a run has arrived once it has been at its target for the last third of its steps
SEEDS = 8
SPACING = 1.05  # the ratio between the rounds of two records


def binary_data(rows, columns):
    gen = np.random.default_rng(rows)
    X = gen.normal(size=(rows, columns)) * np.geomspace(1, 0.2, columns) * 0.3
    return X, (X @ gen.normal(size=columns) + 0.5 * gen.normal(size=rows) > 0).astype(int)


def dense_data(dtype):
    gen = np.random.default_rng(5)
    centres, scales = gen.normal(size=(8, 300)) * 0.11, np.geomspace(1, 0.04, 300)

    def part(count):
        y = np.sort(gen.integers(8, size=count))
        return ((centres[y] + gen.standard_normal((count, 300), np.float32)) * scales).astype(dtype), y

    return part(24_000), part(6000)


class Logistic:
    """Runs advance together.  A model has the axes (rate, seed, worker, feature)."""

    def __init__(self, rows, columns, workers, lam, batch):
        X, y = binary_data(rows, columns)
        self.A = (X * (2 * y - 1)[:, None]).astype(np.float32)
        self.lam, self.batch, self.workers, self.gen = lam, batch, workers, np.random.default_rng(0)
        best = np.zeros(columns, np.float32)
        for _ in range(6):
            p = 1 / (1 + np.exp(self.A @ best))
            hessian = (self.A.T * (p * (1 - p))) @ self.A / rows + lam * np.eye(columns, dtype=np.float32)
            best -= np.linalg.solve(hessian, lam * best - p @ self.A / rows)
        self.least = self.loss(best)

    def loss(self, W):
        return np.log1p(np.exp(-W @ self.A.T)).mean(axis=-1) + self.lam / 2 * (W * W).sum(axis=-1)

    def moves(self, W, workers=None):
        """Return the learning rate times a minibatch gradient of these workers, by default all."""
        shard = len(self.A) // self.workers
        workers = np.arange(self.workers)[None] if workers is None else workers
        rows = shard * workers[..., None] + self.gen.integers(shard, size=(W.shape[1], workers.shape[1], self.batch))
        batch = self.A[rows]
        slopes = -1 / (1 + np.exp(batch @ W[..., None]))
        return self.rates * ((slopes.mT @ batch)[..., 0, :] / self.batch + self.lam * W)

    def rounds_to(self, share, models):
        """Ten learning rates race on one seed, and eight other seeds measure the winner, or the next that arrives."""
        rates = 0.25 * 1.7 ** np.arange(10)
        winner, rounds = self.race(share, models, rates, seeds=1)
        for rate in rates[winner::-1]:
            if found := self.race(share, models, [rate], SEEDS, most=4 * rounds):
                return found[1]

    def race(self, share, models, rates, seeds, most=10**5):
        """Return the first learning rate whose mean gap stays at this share of the initial one, and its rounds."""
        self.rates = np.float32(rates)[:, None, None, None]
        start = np.zeros((len(rates), seeds, 1, self.A.shape[1]), np.float32)
        since, recorded = np.full(len(rates), np.inf), 0
        for rounds, W in zip(range(1, most), models(start), strict=False):
            if rounds < SPACING * recorded:
                continue
            recorded, means = rounds, W.mean(axis=2).reshape(-1, W.shape[-1])
            gaps = self.loss(means).reshape(-1, seeds).mean(axis=1) - self.least
            since = np.where(gaps <= share * (np.log(2) - self.least), np.minimum(since, rounds), np.inf)
            if STAYS * (rounds - since.min() + 1) > rounds:
                return since.argmin(), int(since.min())


def with_error_feedback(task, kept, tau, W):
    errors, queue = 0, [0] * tau
    while True:
        errors = errors + task.moves(W)
        sent = errors * (abs(errors) >= np.partition(abs(errors), -kept)[..., -kept, None])
        errors -= sent
        queue.append(sent.mean(axis=2, keepdims=True))
        W = W - queue.pop(0)
        yield W


def with_local_steps(task, H, sampled, W):
    while True:
        workers = task.gen.random((W.shape[1], task.workers)).argsort()[:, :sampled]
        for _ in range(H):
            W = W - task.moves(W, workers)
        W = W.mean(axis=2, keepdims=True)
        yield W


def with_gossip(task, shape, W):
    axes = range(2, 2 + len(shape))
    while True:
        V = (W - task.moves(W)).reshape(*W.shape[:2], *shape, -1)
        V = V + sum(np.roll(V, side, axis) for axis in axes for side in (1, -1))
        W = V.reshape(*W.shape[:2], task.workers, -1) / (1 + 2 * len(shape))
        yield W


def table_plain():
    task = Logistic(12_000, 100, workers=8, lam=0.003, batch=8)
    return {tau: task.rounds_to(0.1, partial(with_error_feedback, task, 25, tau)) for tau in (0, 2, 6)}


def table_ours(vr):
    problem = "logistic(lam=0.003, batch=8)"
    data = binary_data(12_000, 100)
    e = vr.Experiment("dd_ef_sgd", problem, data=data, workers=8, compressor="topk:25%", target=0.1)
    return vr.guarantee(e, over={"tau": [0, 2, 6]})


def dense_plain():
    """Six learning rates race on one seed, and three other seeds measure the winner."""
    (X, y), (X_test, y_test) = dense_data(np.float32)
    marks = np.eye(8, dtype=np.float32)[y]

    def accuracies(method, rate, seed):
        gen = np.random.default_rng(seed)
        W, own = np.zeros((300, 8), np.float32), np.zeros((24, 300, 8), np.float32)
        while True:
            V, shift = W, own.mean(axis=0) - own
            for rows in 1000 * np.arange(24)[:, None] + gen.integers(1000, size=(5, 24, 20)):
                batch = X[rows]
                shares = np.exp(batch @ V)
                slopes = (shares / shares.sum(axis=2, keepdims=True) - marks[rows]) / 20
                V = V - rate * (batch.mT @ slopes + 1e-4 * V + shift)
            if method == "scaffold":
                own = (W - V) / (5 * rate) - shift
            W = V.mean(axis=0)
            yield np.mean((X_test @ W).argmax(axis=1) == y_test)

    def race(method, rates, seeds):
        runs = {rate: [accuracies(method, rate, seed) for seed in seeds] for rate in rates}
        stayed = dict.fromkeys(rates, 0)
        for rounds in range(1, 300):
            for rate in rates:
                stayed[rate] = (stayed[rate] + 1) * (np.mean([next(run) for run in runs[rate]]) >= 0.6)
                if STAYS * stayed[rate] > rounds:
                    return rate, int(rounds - stayed[rate] + 1)

    best = {method: race(method, [0.5, 1, 2, 4, 8, 16], [0])[0] for method in ("local", "scaffold")}
    return {method: race(method, [rate], [1, 2, 3])[1] for method, rate in best.items()}


def dense_ours(vr):
    data, test = dense_data(float)
    problem = vr.get_problem("softmax", data=data, held_out=test, lam=1e-4, batch=20, n=24, shards="ordered")
    e = vr.Experiment("sgd", problem, measure="held_out_accuracy", target=0.6)
    return vr.guarantee(e, over={"method": ["local_sgd(H=5)", "scaffold(H=5, alpha=1)"]})


def local_plain():
    task = Logistic(20_000, 60, workers=16, lam=0.002, batch=4)
    return {H: task.rounds_to(0.03, partial(with_local_steps, task, H, 16)) for H in (1, 4, 16)}


def local_ours(vr):
    problem = "logistic(lam=0.002, batch=4)"
    e = vr.Experiment("local_sgd", problem, data=binary_data(20_000, 60), workers=16, target=0.03)
    return vr.guarantee(e, over={"H": [1, 4, 16]})


def gossip_plain():
    task = Logistic(8000, 150, workers=16, lam=0.005, batch=8)
    shapes = {"ring": (16,), "torus": (4, 4)}
    return {name: task.rounds_to(0.05, partial(with_gossip, task, shape)) for name, shape in shapes.items()}


def gossip_ours(vr):
    problem = "logistic(lam=0.005, batch=8)"
    e = vr.Experiment("gossip_sgd", problem, data=binary_data(8000, 150), workers=16, topology="ring", target=0.05)
    return vr.guarantee(e, over={"topology": ["ring", "torus"]})


def quorum_plain():
    """Among equally distributed speeds, the first to finish are a uniform sample.  The seconds are left out."""
    task = Logistic(10_000, 40, workers=50, lam=0.003, batch=4)
    return {quorum: task.rounds_to(0.01, partial(with_local_steps, task, 5, quorum)) for quorum in (10, 40)}


def quorum_ours(vr):
    network = {"compute": "lognormal(mean=20ms, sigma=1, per=round)", "latency": "30ms", "size": "1MB"}
    problem, data = "logistic(lam=0.003, batch=4)", binary_data(10_000, 40)
    e = vr.Experiment("local_sgd(H=5)", problem, data=data, workers=50, network=network, target=0.01)
    return vr.guarantee(e, over={"quorum": [10, 40]})


def late_plain():
    task = Logistic(32_000, 160, workers=32, lam=0.001, batch=8)

    def models(tau, W):
        queue = [0] * tau
        while True:
            queue.append(task.moves(W).mean(axis=2, keepdims=True))
            W = W - queue.pop(0)
            yield W

    return {tau: task.rounds_to(0.01, partial(models, tau)) for tau in (1, 4, 12)}


def late_ours(vr):
    problem = "logistic(lam=0.001, batch=8)"
    e = vr.Experiment("delayed_sgd", problem, data=binary_data(32_000, 160), workers=32, target=0.01)
    return vr.guarantee(e, over={"tau": [1, 4, 12]})


def sparse_plain():
    task = Logistic(24_000, 200, workers=24, lam=0.001, batch=8)
    return {kept: task.rounds_to(0.02, partial(with_error_feedback, task, kept, 0)) for kept in (50, 20, 5)}


def sparse_ours(vr):
    problem = "logistic(lam=0.001, batch=8)"
    e = vr.Experiment("ef_sgd", problem, data=binary_data(24_000, 200), workers=24, compressor="topk:50", target=0.02)
    return vr.guarantee(e, over={"compressor": ["topk:50", "topk:20", "topk:5"]})


def sampled_plain():
    task = Logistic(32_000, 160, workers=64, lam=0.001, batch=8)
    return {count: task.rounds_to(0.005, partial(with_local_steps, task, 8, count)) for count in (16, 32, 64)}


def sampled_ours(vr):
    problem = "logistic(lam=0.001, batch=8)"
    e = vr.Experiment("local_sgd(H=8)", problem, data=binary_data(32_000, 160), workers=64, target=0.005)
    return vr.guarantee(e, over={"sampled": [16, 32, 64]})


def periods_plain():
    task = Logistic(30_000, 180, workers=20, lam=0.001, batch=16)
    return {H: task.rounds_to(0.01, partial(with_local_steps, task, H, 20)) for H in (2, 6, 24)}


def periods_ours(vr):
    problem = "logistic(lam=0.001, batch=16)"
    e = vr.Experiment("local_sgd", problem, data=binary_data(30_000, 180), workers=20, target=0.01)
    return vr.guarantee(e, over={"H": [2, 6, 24]})


def graphs_plain():
    task = Logistic(28_800, 140, workers=36, lam=0.001, batch=8)
    shapes = {"ring": (36,), "torus": (6, 6)}
    return {name: task.rounds_to(0.005, partial(with_gossip, task, shape)) for name, shape in shapes.items()}


def graphs_ours(vr):
    problem, data = "logistic(lam=0.001, batch=8)", binary_data(28_800, 140)
    e = vr.Experiment("gossip_sgd", problem, data=data, workers=36, topology="ring", target=0.005)
    return vr.guarantee(e, over={"topology": ["ring", "torus"]})


def stale_plain():
    task = Logistic(20_000, 240, workers=16, lam=0.001, batch=16)
    return {tau: task.rounds_to(0.02, partial(with_error_feedback, task, 24, tau)) for tau in (1, 3, 8)}


def stale_ours(vr):
    problem, data = "logistic(lam=0.001, batch=16)", binary_data(20_000, 240)
    e = vr.Experiment("dd_ef_sgd", problem, data=data, workers=16, compressor="topk:24", target=0.02)
    return vr.guarantee(e, over={"tau": [1, 3, 8]})


def variates_plain():
    task = Logistic(27_000, 150, workers=30, lam=0.001, batch=8)

    def models(H, W):
        shifts = 0  # the control variates, times the learning rate
        while True:
            for _ in range(H):
                W = W - task.moves(W) + shifts
            mean = W.mean(axis=2, keepdims=True)
            shifts, W = shifts + (mean - W) / H, mean
            yield W

    return {H: task.rounds_to(0.01, partial(models, H)) for H in (4, 16)}


def variates_ours(vr):
    problem, data = "logistic(lam=0.001, batch=8)", binary_data(27_000, 150)
    e = vr.Experiment("scaffold(alpha=1)", problem, data=data, workers=30, target=0.01)
    return vr.guarantee(e, over={"H": [4, 16]})


def random_plain():
    task = Logistic(24_000, 200, workers=20, lam=0.001, batch=16)

    def models(kept, W):
        errors = 0
        while True:
            errors = errors + task.moves(W)
            draws = task.gen.random(errors.shape[1:], np.float32)
            sent = errors * (draws <= np.partition(draws, kept - 1)[..., kept - 1, None])
            errors -= sent
            W = W - sent.mean(axis=2, keepdims=True)
            yield W

    return {kept: task.rounds_to(0.02, partial(models, kept)) for kept in (50, 20, 10)}


def random_ours(vr):
    problem, data = "logistic(lam=0.001, batch=16)", binary_data(24_000, 200)
    e = vr.Experiment("ef_sgd", problem, data=data, workers=20, compressor="randk:50", target=0.02)
    return vr.guarantee(e, over={"compressor": ["randk:50", "randk:20", "randk:10"]})


def momenta_plain():
    """Each of three momenta gets a race of its own."""

    def models(task, beta, W):
        velocity = 0
        while True:
            velocity = beta * velocity + (1 - beta) * task.moves(W).mean(axis=2, keepdims=True)
            W = W - velocity
            yield W

    def fewest_rounds(workers):
        task = Logistic(28_800, 170, workers, lam=0.001, batch=8)
        return min(filter(None, (task.rounds_to(0.005, partial(models, task, beta)) for beta in (0, 0.7, 0.9))))

    return {workers: fewest_rounds(workers) for workers in (16, 48)}


def momenta_ours(vr):
    problem, data = "logistic(lam=0.001, batch=8)", binary_data(28_800, 170)
    e = vr.Experiment("sgd_momentum", problem, data=data, workers=16, target=0.005)
    return vr.guarantee(e, over={"workers": [16, 48]})


JOBS = {
    "table": (table_plain, table_ours),
    "dense": (dense_plain, dense_ours),
    "local": (local_plain, local_ours),
    "gossip": (gossip_plain, gossip_ours),
    "quorum": (quorum_plain, quorum_ours),
    "late": (late_plain, late_ours),
    "sparse": (sparse_plain, sparse_ours),
    "sampled": (sampled_plain, sampled_ours),
    "periods": (periods_plain, periods_ours),
    "graphs": (graphs_plain, graphs_ours),
    "stale": (stale_plain, stale_ours),
    # These three were chosen before our side of them was first run, and no code was profiled on them.
    "variates": (variates_plain, variates_ours),
    "random": (random_plain, random_ours),
    "momenta": (momenta_plain, momenta_ours),
}


def run_side(job, side):
    """Print the answer, and then the CPU seconds of this process."""
    plain, ours = JOBS[job]
    if side == "plain":
        with np.errstate(all="ignore"):
            print("rounds of the script:", plain())
    else:
        import verify_rates as vr

        print(answer := ours(vr))
        answer.to_frame()
    print(time.process_time())


def measure(job, side, cache):
    settings = {"OMP_NUM_THREADS": "1", "LOKY_MAX_CPU_COUNT": "1", "VERIFY_RATES_PROGRESS": "0"}
    environment = os.environ | settings | {"VERIFY_RATES_CACHE": str(cache)}
    printed = subprocess.check_output([sys.executable, __file__, job, "--side", side], env=environment, text=True)
    answer, _, seconds = printed.rstrip().rpartition("\n")
    return answer, float(seconds)


def compare(job):
    with tempfile.TemporaryDirectory() as cache:
        rounds, plain = measure(job, "plain", cache)
        answer, first = measure(job, "ours", cache)
        ours = first
        if any(Path(cache, "kernels").glob("*")):
            for folder in Path(cache).iterdir():
                if folder.is_dir() and folder.name != "kernels":
                    shutil.rmtree(folder)
            _, ours = measure(job, "ours", cache)
    print(answer, rounds, sep="\n")
    print(f"{job}: {ours:.1f} / {plain:.1f} CPU s = {ours / plain:.1f}; {first:.1f} s with compiling\n", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("jobs", nargs="*", metavar="JOB", help=f"of {', '.join(JOBS)}; by default all")
    parser.add_argument("--side", choices=["plain", "ours"], help="run only this side, in this process")
    options = parser.parse_args()
    if unknown := [name for name in options.jobs if name not in JOBS]:
        parser.error(f"unknown job {unknown[0]}; the jobs are {', '.join(JOBS)}")
    for job in options.jobs or JOBS:
        if options.side:
            run_side(job, options.side)
        else:
            compare(job)


if __name__ == "__main__":
    main()
