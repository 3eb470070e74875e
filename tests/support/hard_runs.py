"""Runs on instances that are made to be hard: kinked functions, skewed noise,
and compressors that push their errors one way.
"""

import math

import numpy as np

from verify_rates.solvers.method import get_method
from verify_rates.solvers.words import World


class HardWorld(World):
    """Vectors have the shape (trials, 1 or n, 2).  Every coordinate of a gradient is linear on both sides of x* = 0."""

    def __init__(self, rng, n, mu, zeta, alike, compressor, mixing):
        self.rng, self.n, self.compressor = rng, n, compressor or {}
        self.slopes = rng.choice([mu, 1.0], (2, 1 if alike else n, 2))
        self.offsets = zeta * np.outer(np.resize([1, -1], n), [0, 1])
        self.skew, self.axis = rng.choice([0.05, 0.15, 0.5]), np.eye(2)[rng.integers(2)]
        self.way, self.eigenvalue = rng.integers(4), (mixing or 0) * rng.choice([1, -1])

    def full_grad(self, x):
        return np.where(x > 0, *self.slopes) * x + self.offsets

    def _coin(self, v, p):
        return ((self.rng.random((len(v), self.n, 1)) < p) - p) / math.sqrt(p * (1 - p))

    def grad(self, x):
        return self.full_grad(x) + self._coin(x, self.skew) * self.axis

    def mean(self, v):
        return v.mean(axis=1, keepdims=True)

    def spread(self, v):
        return np.repeat(v, self.n, axis=1)

    def delay(self, q, v):
        return (q, v) if not q else ((*q[1:], v), q[0])

    def gossip(self, v):
        return self.mean(v) + self.eigenvalue * (v - self.mean(v))

    def compress(self, v):
        if "omega" in self.compressor:
            return v + math.sqrt(self.compressor["omega"]) * self._coin(v, 0.5)[:, : v.shape[1]] * v
        towards = [-v, v, np.eye(2)[0] + 0 * v, np.eye(2)[0] - np.sign(self.offsets) + 0 * v][self.way]
        length = np.linalg.norm(v, axis=2, keepdims=True) / (np.linalg.norm(towards, axis=2, keepdims=True) + 1e-300)
        return v + math.sqrt(1 - self.compressor["delta"]) * length * towards


def hard_run(
    seed, method, hyper, rounds, *, n, mu, zeta2_star=0, zeta2_sup=None, compressor=None, mixing=None, trials=100
):
    """Squared distances (rounds + 1, trials) of the mean model from a start at distance 1,
    with sigma2 = 1 and L = 1.
    """
    method, rng = get_method(method), np.random.default_rng(seed)
    w, h = HardWorld(rng, n, mu, math.sqrt(zeta2_star), zeta2_sup == 0, compressor, mixing), method.hypers(**hyper)

    def zeros(kind):
        zero = np.zeros((trials, 1 if kind.name.startswith("SHARED") else n, 2))
        return (zero,) * h.tau if kind.is_queue else zero

    s, period = method.initial(w, np.tile([1.0, 0.0], (trials, 1, 1)), zeros), int(method.rounds(h))
    made = [np.ones(trials)]
    for t in range(rounds * period):
        s = method.step(s, w, h, t)
        if (t + 1) % period == 0:
            made.append((w.mean(s.x) ** 2).sum(axis=(1, 2)))
    return np.array(made)
