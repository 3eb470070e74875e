"""The experiment of ``softmax_job.py`` in plain NumPy, with six learning rates and three seeds, and without proofs.

    python benchmarks/full_size_parts/softmax_plain.py [FOLDER]

The rule of arrival is that of the package: the seeds' mean accuracy is at the target, and stays there on average for
half as many further steps.  A learning rate runs only as long as it can still be the first to arrive.
"""

import gzip
import json
import resource
import sys
import time

import numpy as np

FOLDER = "/usr/share/datasets/fashion-mnist"
CLIENTS, CLASSES, PIXELS, BATCH, H = 100, 10, 784, 10, 4
LAM, TARGET = 1e-4, 0.76
RATES, SEEDS, MOST_ROUNDS = (0.03, 0.06, 0.12, 0.25, 0.5, 1.0), range(3), 1000
GROUPS = [slice(first, first + 5) for first in range(0, CLIENTS, 5)]  # of clients whose arrays stay in the cache


def read(folder, part):
    def entries(name, start):
        with gzip.open(f"{folder}/{part}-{name}-ubyte.gz") as file:
            return np.frombuffer(file.read(), np.uint8, offset=start)

    return entries("images-idx3", 16).reshape(-1, PIXELS), entries("labels-idx1", 8)


class Task:
    """The data, sorted by label and cut into clients.  A model is (classes, pixels)."""

    def __init__(self, folder):
        (images, labels), (test_images, self.test_labels) = read(folder, "train"), read(folder, "t10k")
        self.images, self.test_images = images / 255, test_images.astype(np.float32) / 255
        self.one_hot = np.eye(CLASSES)[labels]
        self.shards = np.argsort(labels, kind="stable").reshape(CLIENTS, -1)
        self.models = np.empty((CLIENTS, CLASSES, PIXELS))  # all runs share this room, since a round overwrites it

    def pull(self, W, rows, rate):
        """Return the learning rate times the gradient of these rows' mean loss, for one model or a stack of them."""
        A = self.images[rows]
        scores = A @ W.mT
        shares = np.exp(scores - scores.max(axis=-1, keepdims=True))
        slopes = shares / shares.sum(axis=-1, keepdims=True) - self.one_hot[rows]
        return (rate / rows.shape[-1] * slopes).mT @ A

    def local_round(self, W, drawn, rate, corrections):
        self.models[:] = W
        for group in GROUPS:
            own = self.models[group]
            for rows in drawn[:, group]:
                step = self.pull(own, rows, rate)
                own *= 1 - rate * LAM
                own -= step
                if corrections is not None:
                    own += corrections[group]
        W = self.models.mean(axis=0)
        if corrections is not None:
            corrections += (W - self.models) / H
        return W

    def rounds(self, method, rate, seed):
        """Yield the model after every H steps."""
        gen, W = np.random.default_rng(seed), np.zeros((CLASSES, PIXELS))
        corrections = np.zeros_like(self.models) if method == "scaffold" else None  # times the learning rate
        while True:
            places = gen.integers(self.shards.shape[1], size=(H, CLIENTS, BATCH))
            drawn = self.shards[np.arange(CLIENTS)[:, None], places]
            if method == "sgd":
                for rows in drawn:
                    step = sum(self.pull(W, rows[group].ravel(), rate / len(GROUPS)) for group in GROUPS)
                    W = (1 - rate * LAM) * W - step
            else:
                W = self.local_round(W, drawn, rate, corrections)
            yield W

    def mean_accuracy(self, models):
        scores = self.test_images @ np.concatenate(models).T.astype(np.float32)
        return np.mean(scores.reshape(-1, len(models), CLASSES).argmax(axis=2) == self.test_labels[:, None])


def earliest(curve, target=TARGET):
    """Return the first round that has not failed the rule, and whether it has passed."""
    for k, accuracy in enumerate(curve):
        further = (k + 1) // 2
        window = curve[k : k + further + 1]
        if accuracy >= target and (len(window) <= further or np.mean(window) >= target):
            return k, len(window) > further
    return len(curve), False


def tune(task, method):
    runs = {rate: [task.rounds(method, rate, seed) for seed in SEEDS] for rate in RATES}
    curves = {rate: [0.0] for rate in RATES}
    while True:
        (k, has_arrived), rate = min((earliest(curves[rate]), rate) for rate in RATES)
        if has_arrived or k > MOST_ROUNDS:
            return {"steps": k * H if has_arrived else None, "learning_rate": rate}
        curves[rate].append(task.mean_accuracy([next(run) for run in runs[rate]]))


def main(folder=FOLDER):
    task = Task(folder)
    results = {method: tune(task, method) for method in ("sgd", "local_sgd", "scaffold")}
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024
    print(json.dumps({"cpu_seconds": time.process_time(), "peak_mb": peak_mb, "results": results}))


if __name__ == "__main__":
    main(*sys.argv[1:])
