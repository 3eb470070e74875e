"""The tuned runs of a job as plain NumPy loops: python tuned_by_hand.py JOB FILE RUNS

RUNS is the JSON of each method's values, steps, records and seeds, so nothing is proved or tuned here.  The draws are
the script's own.  It prints its time, and the first record at which each method's mean gap is at the target.
"""

import json
import sys
import time
from functools import partial

import numpy as np
from scipy import sparse
from scipy.optimize import minimize
from scipy.special import expit
from sklearn.datasets import load_svmlight_file

# workers, batch, lam and target; without a batch, the data are split by label
TASKS = {"mushrooms": (10, None, 1e-3, 1e-4), "w8a": (8, 16, 1e-4, 0.1), "a9a": (100, 8, 1e-3, 0.1)}
DELTA = 0.1

n, batch, lam, target = TASKS[sys.argv[1]]
generator = np.random.default_rng([0, 2])  # it first deals the same shards as the package
rows, labels = load_svmlight_file(sys.argv[2])
order = generator.permutation(len(labels))
if batch is None:
    order = order[np.argsort(labels[order], kind="stable")]
A = sparse.csr_array(sparse.diags(np.where(labels > labels.min(), 1.0, -1.0)) @ rows)[order]  # signed rows
dense, d = A.toarray(), A.shape[1]
sizes = np.array([len(shard) for shard in np.array_split(order, n)])
firsts, weights = np.cumsum(sizes) - sizes, np.repeat(1 / (n * sizes), sizes)
blocks = sparse.block_diag([A[first : first + size] for first, size in zip(firsts, sizes, strict=True)], format="csr")


def value(x):
    return weights @ np.logaddexp(0, -(A @ x)) + lam / 2 * x @ x


def gradients(x):
    """One for each worker, at a shared point or at the worker's own."""
    x = np.broadcast_to(x, (n, d))
    if batch is None:
        return lam * x - (blocks.T @ (n * weights * expit(-(blocks @ x.ravel())))).reshape(n, d)
    drawn = dense[firsts[:, None] + generator.integers(sizes[:, None], size=(n, batch))]
    return lam * x - (expit(-drawn @ x[:, :, None]).mT @ drawn)[:, 0] / batch


def local_steps(gamma, H=1, alpha=1.0, *, corrects=False, **_):
    """SGD, local SGD and FedAvg; with corrections, SCAFFOLD."""
    y, c = np.zeros(d), np.zeros((n, d))
    while True:
        x = y
        for step in range(1, H + 1):
            x = x - gamma * (gradients(x) - c)
            if step < H:
                yield x
        if corrects:
            c += (x.mean(axis=0) - x) / (gamma * H)
        y = y + alpha * (x.mean(axis=0) - y)
        yield y


def scaffnew(gamma, p):
    x, c = np.zeros((n, d)), np.zeros((n, d))
    while True:
        x = x - gamma * (gradients(x) - c)
        if generator.random() < p:
            c += p / gamma * (x.mean(axis=0) - x)
            x = x.mean(axis=0)
        yield x


def dd_ef_sgd(gamma, tau):
    x, errors, queue, dropped = np.zeros(d), np.zeros((n, d)), [0.0] * tau, d - round(DELTA * d)
    while True:
        wanted = errors + gradients(x)
        sizes = np.abs(wanted)
        sent = np.where(sizes >= np.partition(sizes, dropped, axis=1)[:, dropped, None], wanted, 0)
        errors = wanted - sent
        queue.append(sent.mean(axis=0))
        x = x - gamma * queue.pop(0)
        yield x


METHODS = {"scaffold": partial(local_steps, corrects=True), "scaffnew": scaffnew, "dd_ef_sgd": dd_ef_sgd}


def recorded_values(method, runs):
    for step, x in zip(range(1, runs["steps"] + 1), method(**runs["hyper"]), strict=False):
        if step % runs["every"] == 0:
            yield value(np.atleast_2d(x).mean(axis=0))


least = minimize(
    value,
    np.zeros(d),
    jac=lambda x: lam * x - (weights * expit(-(A @ x))) @ A,
    method="L-BFGS-B",
    options={"ftol": 0, "gtol": 1e-8},
).fun
arrivals = {}
for name, runs in json.loads(sys.argv[3]).items():
    method = METHODS.get(name.removeprefix("method=").split("(")[0], local_steps)
    gaps = np.mean([list(recorded_values(method, runs)) for _ in range(runs["seeds"])], axis=0) - least
    (records,) = np.nonzero(gaps <= target * (value(np.zeros(d)) - least))
    arrivals[name] = runs["every"] * (1 + int(records[0])) if len(records) else None
print(json.dumps({"seconds": time.process_time(), "arrivals": arrivals}))
