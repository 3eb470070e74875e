"""Linear models on Fashion-MNIST, for ``dense_job.py`` and ``dense_plain.py``."""

import json
import resource
import time
from typing import NamedTuple

import numpy as np
from softmax_plain import read


class Task(NamedTuple):
    """The clients get the samples sorted by label if only some are drawn, and else at random."""

    clients: int
    drawn: int
    batch: int
    H: int
    lam: float
    target: float
    methods: tuple[str, ...]
    rates: tuple[float, ...]  # that the plain script races


TASKS = {
    "column": Task(100, 20, 120, 5, 1e-3, 0.75, ("gd", "fedavg", "scaffold"), (0.015, 0.03, 0.06, 0.12, 0.25, 0.5)),
    "binary": Task(50, 50, 32, 8, 1e-4, 0.91, ("sgd", "local_sgd"), (0.03, 0.06, 0.12, 0.25, 0.5, 1.0)),
    "features": Task(40, 10, 50, 10, 1e-3, 0.78, ("fedavg", "scaffold"), (0.001, 0.002, 0.004, 0.008, 0.016, 0.03)),
}


def make_data(name, folder, dtype):
    """Return the training samples with their labels, and the test samples with theirs."""
    (X, y), (X_test, y_test) = read(folder, "train"), read(folder, "t10k")
    if name == "features":  # 512 random ReLU features of 40,000 images, standardised
        R = np.random.default_rng(0).standard_normal((784, 512), np.float32)
        X, X_test = (np.maximum((images / np.float32(255) - 0.3) @ R, 0) for images in (X[:40000], X_test))
        X, X_test = (((rows - X.mean(axis=0)) / X.std(axis=0)).astype(dtype, copy=False) for rows in (X, X_test))
        return (X, y[:40000]), (X_test, y_test)
    if name == "binary":
        y, y_test = y // 5, y_test // 5
    return (X / dtype(255), y), (X_test / dtype(255), y_test)


def report(results, **times):
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024
    print(json.dumps({"cpu_seconds": time.process_time(), **times, "peak_mb": peak_mb, "results": results}))
