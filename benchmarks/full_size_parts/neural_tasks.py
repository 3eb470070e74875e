"""The models and clients that the neural jobs and their plain scripts share."""

import gzip
import json
import resource
import time
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from torch import nn

RATE = 0.05  # where it is given
SERVER_RATE = 0.01  # of FedAdam and FedYogi
PENALTY = 0.1  # of FedProx
LEVELS = 16  # of QSGD


class Task(NamedTuple):
    model: nn.Module
    clients: list
    test: tuple
    batch: int
    H: int
    drawn: int


def read(folder, part):
    images, labels = (
        np.frombuffer(gzip.decompress(Path(folder, f"{part}-{kind}-ubyte.gz").read_bytes()), np.uint8, offset=skip)
        for kind, skip in (("images-idx3", 16), ("labels-idx1", 8))
    )
    return images.reshape(-1, 784), labels.astype(np.int64)


def pair(images, labels, shape=(784,)):
    return torch.from_numpy(images.astype(np.float32)).div_(255).view(-1, *shape), torch.from_numpy(labels.copy())


def mlp(folder):
    """FedAvg's network with two hidden layers.  Each of 100 clients has two shards of one label each."""
    X, y = read(folder, "train")
    shards = np.argsort(y, kind="stable").reshape(200, 300)[np.random.default_rng(0).permutation(200)]
    model = nn.Sequential(nn.Linear(784, 200), nn.ReLU(), nn.Linear(200, 200), nn.ReLU(), nn.Linear(200, 10))
    clients = [pair(X[rows], y[rows]) for rows in shards.reshape(100, 600)]
    return Task(model, clients, pair(*read(folder, "t10k")), batch=50, H=12, drawn=10)


def network(folder):
    """The model of the built-in ``network``, whose clients each have one label."""
    X, y = read(folder, "train")
    model = nn.Sequential(nn.Linear(784, 200), nn.Tanh(), nn.Linear(200, 10))
    clients = [pair(X[rows], y[rows]) for rows in np.argsort(y, kind="stable").reshape(100, 600)]
    return Task(model, clients, pair(*read(folder, "t10k")), batch=50, H=12, drawn=10)


def cnn(folder):
    """Two convolutions, on 200 clients with IID data."""
    X, y = read(folder, "train")
    features = [nn.Conv2d(1, 8, 5), nn.ReLU(), nn.MaxPool2d(2), nn.Conv2d(8, 16, 5), nn.ReLU(), nn.MaxPool2d(2)]
    model = nn.Sequential(*features, nn.Flatten(), nn.Linear(256, 64), nn.ReLU(), nn.Linear(64, 10))
    clients = [pair(X[rows], y[rows], (1, 28, 28)) for rows in np.arange(60000).reshape(200, 300)]
    return Task(model, clients, pair(*read(folder, "t10k"), (1, 28, 28)), batch=20, H=10, drawn=8)


class BagOfTokens(nn.Module):
    def __init__(self):
        super().__init__()
        self.embedding = nn.Embedding(5000, 64)
        self.head = nn.Sequential(nn.Linear(64, 64), nn.ReLU(), nn.Linear(64, 4))

    def forward(self, tokens):
        return self.head(self.embedding(tokens).mean(1))


def tokens(folder):
    """An embedding on 500 clients with made-up texts.  The first tokens of a text tell its class."""

    def texts(count):
        labels, rows = torch.randint(4, (count,)), torch.randint(5000, (count, 16))
        rows[:, :4] = 10 * labels[:, None] + torch.randint(10, (count, 4))
        return rows, labels

    return Task(BagOfTokens(), [texts(40) for _ in range(500)], texts(2000), batch=10, H=4, drawn=20)


def make_task(name, folder):
    torch.manual_seed(0)
    return {"mlp": mlp, "network": network, "cnn": cnn, "tokens": tokens}[name](folder)


def report(began, results):
    """Print the last line, with the CPU seconds since ``began`` and the memory of the whole process."""
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024
    print(json.dumps({"cpu_seconds": time.process_time() - began, "peak_mb": peak_mb, "results": results}))
