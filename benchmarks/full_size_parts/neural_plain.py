"""A federated experiment as a careful user of PyTorch writes it: one module, drawn clients only, updates in place.

    python neural_plain.py FOLDER TASK given|open ROUNDS METHOD ...

With open rates it tries six learning rates on one seed, and measures the best on three others.  A run is evaluated ten
times, and a trial of the grid only at its end.  The time leaves out the reading of the data, and all imports.
"""

import math
import sys
import time
from collections import defaultdict

import numpy as np
import torch
from neural_tasks import LEVELS, PENALTY, RATE, SERVER_RATE, make_task, report
from torch.nn.functional import cross_entropy

GRID = [3e-3, 1e-2, 3e-2, 1e-1, 3e-1, 1]


def sparsified(error, method, gen):
    """Take a hundredth of the entries out of the error, and return them."""
    k = math.ceil(len(error) / 100)
    if method == "topk":
        places = error.abs().topk(k, sorted=False).indices
    else:
        places = torch.from_numpy(gen.choice(len(error), k, replace=False))
    sent = torch.zeros_like(error).index_put_((places,), error[places])
    error[places] = 0
    return sent


def quantised(v):
    unit = v.norm() / LEVELS
    return v.abs().div_(unit).add_(torch.rand_like(v)).floor_().mul_(unit).copysign_(v)


def adaptive_step(progress, m, v, method):
    square = progress * progress
    m.lerp_(progress, 0.1)
    v.sub_(square * (v - square).sign() if method == "fedyogi" else v - square, alpha=0.01)
    return SERVER_RATE * m / (v.sqrt() + 1e-3)


def accuracy(model, test):
    with torch.no_grad():
        scores = torch.cat([model(part) for part in test[0].split(500)])
    return float((scores.argmax(1) == test[1]).float().mean())


def train(task, start, method, lr, rounds, seed, records=10):
    """Return the accuracies along a run."""
    model, n, gen = task.model, len(task.clients), np.random.default_rng(seed)
    weights, x, y = list(model.parameters()), start.clone(), start.clone()
    for weight, piece in zip(weights, x.split([one.numel() for one in weights]), strict=True):
        weight.data = piece.view_as(weight)
    sgd, own, curve = torch.optim.SGD(weights, lr), defaultdict(lambda: torch.zeros_like(x)), []
    control, m, v = torch.zeros_like(x), torch.zeros_like(x), torch.full_like(x, 1e-6)

    def local_steps(i):
        inputs, labels = task.clients[i]
        shift = control - own[i] if method == "scaffold" else None
        x.copy_(y)
        for _ in range(task.H):
            rows = torch.from_numpy(gen.integers(len(labels), size=task.batch))
            cross_entropy(model(inputs[rows]), labels[rows]).backward()
            if method == "fedprox":
                x.lerp_(y, lr * PENALTY)
            sgd.step()
            sgd.zero_grad()
            if shift is not None:
                x.sub_(shift, alpha=lr)
        return x - y

    for r in range(1, rounds + 1):
        progress, change = torch.zeros_like(x), torch.zeros_like(x)
        for i in gen.choice(n, task.drawn, replace=False):
            sent = local_steps(i)
            if method == "scaffold":
                renewed = -control - sent / (lr * task.H)
                own[i] += renewed
                change += renewed
            elif method in ("topk", "randk"):
                sent = sparsified(own[i].add_(sent), method, gen)
            elif method == "qsgd":
                sent = quantised(sent)
            progress.add_(sent, alpha=1 / task.drawn)
        y += adaptive_step(progress, m, v, method) if method in ("fedadam", "fedyogi") else progress
        control += change / n
        if r == rounds or r % math.ceil(rounds / records) == 0:
            x.copy_(y)
            curve.append(accuracy(model, task.test))
    return curve


def main(folder, name, rates, rounds, *methods):
    task, rounds, results = make_task(name, folder), int(rounds), {}
    torch.optim.SGD(task.model.parameters(), 1)  # its first call imports much
    start, began = torch.cat([one.detach().ravel() for one in task.model.parameters()]), time.process_time()
    for method in methods:
        lr, seeds = RATE, 1
        if rates == "open":
            trials = {lr: train(task, start, method, lr, rounds, seed=99, records=1)[-1] for lr in GRID}
            lr, seeds = max(trials, key=trials.get), 3
        last = [train(task, start, method, lr, rounds, seed)[-1] for seed in range(seeds)]
        results[method] = {"accuracy": float(np.mean(last)), "learning_rate": lr}
    report(began, results)


if __name__ == "__main__":
    main(*sys.argv[1:])
