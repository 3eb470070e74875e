"""Do the 95 % intervals of times at given learning rates cover?  python benchmarks/given_rates.py [--base-seeds N]

True steps come from plain loops with 2,048 seeds, which share no code with the toolkit.  The tasks are those of
intervals.py, each method at the best learning rate of its grid and at half of it, and FedAvg to a held-out accuracy.
It fails unless 90 % of the intervals cover.
"""

import argparse
import math
import sys

import numpy as np
from independent_loops import method_text, print_row
from independent_loops_parts.grid_search import steps_to_target
from intervals import GRID_SEEDS, LEAST_SHARE, TASKS, TRUE_SEEDS, count, problem_of
from sklearn import datasets

import verify_rates as vr
from verify_rates.problems import get_problem

SEED_COUNTS = (None, 3)  # the usual number, and that of runs that are barely cheap
LONGER = 3  # the runs last so many times the true steps
COLUMNS = ("seeds", "task", "intervals that cover", "too early", "without an upper end", "no time", "median span")
CLIENTS, BATCH, LOCAL_STEPS, RATE, LAM, ACCURACY, MOST_ROUNDS = 10, 10, 5, 0.1, 1e-3, 0.8, 120


def on_errors(name):
    """Yield experiments with their true steps."""
    task, _ = TASKS[name]
    for rival in task.rivals:
        others = {"beta": 0.8} if "beta" in rival.grid else {}
        points = [{"gamma": gamma, **others} for gamma in rival.grid["gamma"]]
        best = points[steps_to_target(task, rival, points, GRID_SEEDS, stream=1).argmin()]
        for values in (best, best | {"gamma": best["gamma"] / 2}):
            (true,) = steps_to_target(task, rival, [values], TRUE_SEEDS, stream=3)
            if math.isfinite(true):
                options = {"target": task.target, "measure": task.objective.measure, "steps": LONGER * int(true)}
                yield vr.Experiment(method_text(rival), problem_of(task), values, engine="numpy", **options), true


def fedavg_steps(A, y, test, sampled):
    """The steps after which the mean accuracy is at the target.  ``A`` has the axes client, sample and feature."""
    rng, x, accuracies = np.random.default_rng(3), np.zeros((TRUE_SEEDS, 1, A.shape[2])), [0]
    for rounds in range(1, MOST_ROUNDS):
        drawn = rng.random((TRUE_SEEDS, CLIENTS)).argsort()[:, :sampled, None]
        for _ in range(LOCAL_STEPS):
            rows = rng.integers(A.shape[1], size=(TRUE_SEEDS, sampled, BATCH))
            signed = y[drawn, rows, None] * A[drawn, rows]
            slopes = 1 / (1 + np.exp(signed @ x[..., None]))
            x = x - RATE * (LAM * x - (slopes * signed).mean(axis=2))
        x = x.mean(axis=1, keepdims=True)
        accuracies.append(np.mean(x[:, 0] @ test[0].T * test[1] > 0))
        arrival = 2 * rounds // 3
        if min(accuracies[arrival], np.mean(accuracies[arrival:])) >= ACCURACY:
            return arrival * LOCAL_STEPS
    return math.inf


def on_accuracy():
    """Tell odd digits from even ones.  The clients get blocks of partly sorted samples, so their classes differ."""
    A, digits = datasets.load_digits(return_X_y=True)
    A, y = A / 16, 2.0 * (digits % 2) - 1
    order = np.argsort(digits[:1400] + np.random.default_rng(0).normal(0, 2, 1400)).reshape(CLIENTS, -1)
    test = A[1400:], y[1400:]
    problem = get_problem("logistic", data=[(A[rows], y[rows]) for rows in order], held_out=test, lam=LAM, batch=BATCH)
    for sampled in (1, 2, 5):
        true = fedavg_steps(A[order], y[order], test, sampled)
        options = {"measure": "held_out_accuracy", "target": ACCURACY, "steps": LONGER * true, "engine": "numpy"}
        yield vr.Experiment(f"local_sgd(H={LOCAL_STEPS}, lr={RATE})", problem, sampled=sampled, **options), true


def interval_of(experiment):
    (row,) = vr.guarantee(experiment, over={"seed": [experiment.seed]}, prove=False).to_dict()["rows"]
    return float(row["simulated_steps_low"]), float(row["simulated_steps_high"])


def cells(low, high, true):
    has_time = np.isfinite(low)
    return [
        count(((low <= true) & (true <= high))[has_time]),
        *(str(flags.sum()) for flags in (high < true, np.isinf(high), ~has_time)),
        f"{np.median((high / low)[has_time]):.2f}",
    ]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--base-seeds", type=int, default=8, metavar="N", help="repetitions of each task")
    base_seeds = range(parser.parse_args().base_seeds)
    cases = {name: list(on_errors(name)) for name in TASKS} | {"accuracy": list(on_accuracy())}

    print_row(COLUMNS)
    print_row(["---"] * len(COLUMNS))
    passes = True
    for seeds in SEED_COUNTS:
        results = {
            name: [
                (*interval_of(one.replace(seeds=seeds, seed=seed)), true) for one, true in own for seed in base_seeds
            ]
            for name, own in cases.items()
        }
        results["all"] = [one for own in results.values() for one in own]
        for name, own in results.items():
            print_row([str(seeds or "usual"), name, *cells(*np.transpose(own))])
        passes &= np.mean([low <= true <= high for low, high, true in results["all"] if low > 0]) >= LEAST_SHARE
    return 0 if passes else 1


if __name__ == "__main__":
    sys.exit(main())
