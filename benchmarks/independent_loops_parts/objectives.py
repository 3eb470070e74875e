"""Objectives in plain NumPy.  The workers' models have the shape (grid points, seeds, n, d)."""

from functools import cached_property

import numpy as np
from scipy.optimize import minimize
from scipy.special import expit, softmax


class Objective:
    """A mean loss plus lam/2 ||x||^2.  The samples are sorted by label, and cut into n equal shards."""

    measure = "function_gap"

    def __init__(self, A, y, *, n, m, lam, batch=None):
        rows = np.random.default_rng(0).permutation(len(y))[: n * m]
        rows = rows[np.argsort(y[rows], kind="stable")]
        self.A = ((A - A.mean(axis=0)) / A.std(axis=0))[rows]
        self.y = y[rows]
        self.shards = np.arange(n * m).reshape(n, m)
        self.lam = lam
        self.batch = batch

    @property
    def start(self):
        return np.zeros(self.A.shape[1])

    @cached_property
    def minimiser(self):
        return minimize(self.value, self.start, jac="3-point", tol=1e-12).x

    @cached_property
    def floor(self):
        """The value from which the error is counted."""
        return self.value(self.minimiser)

    def value(self, x):
        return self.losses(x).mean(axis=-1) + self.lam / 2 * (x * x).sum(axis=-1)

    def relative_error(self, x):
        return (self.value(x) - self.floor) / (self.value(self.start) - self.floor)

    def gradients(self, x, rng):
        """Each worker's gradient.  Batches are drawn with replacement, and all grid points share them."""
        rows = self.shards
        if self.batch:
            n, m = rows.shape
            rows = rows[:, :1] + rng.integers(m, size=(x.shape[1], n, self.batch))
        return self.summed_gradients(x, self.A[rows], self.y[rows]) / rows.shape[-1] + self.lam * x


class Linear(Objective):
    def summed_gradients(self, x, A, y):
        margins = np.moveaxis(x, 0, -2) @ A.mT
        return np.moveaxis(self.slopes(margins, y[..., None, :]) @ A, -2, 0)


class Ridge(Linear):
    family = "ridge"

    def losses(self, x):
        return (x @ self.A.T - self.y) ** 2 / 2

    def slopes(self, margins, y):
        return margins - y


class Logistic(Linear):
    family = "logistic"

    def losses(self, x):
        margins = self.y * (x @ self.A.T)
        return np.maximum(-margins, 0) + np.log1p(np.exp(-np.abs(margins)))

    def slopes(self, margins, y):
        return -y * expit(-y * margins)


class LogisticByDistance(Logistic):
    measure = "distance"

    def relative_error(self, x):
        return ((x - self.minimiser) ** 2).sum(axis=-1) / ((self.start - self.minimiser) ** 2).sum()


class Sigmoid(Linear):
    """A smooth share of wrong answers, which is not convex."""

    family = "sigmoid"
    measure = "grad_norm"
    first_margin = -1.3

    @cached_property
    def start(self):
        """The shortest model with this mean margin, at which the toolkit starts too."""
        direction = self.y @ self.A / len(self.y)
        return self.first_margin * direction / (direction @ direction)

    def slopes(self, margins, y):
        return -y / (2 + 2 * np.cosh(margins))

    def squared_gradient(self, x):
        return ((self.slopes(x @ self.A.T, self.y) @ self.A / len(self.y) + self.lam * x) ** 2).sum(axis=-1)

    def relative_error(self, x):
        return self.squared_gradient(x) / self.squared_gradient(self.start)


class Network(Objective):
    """The cross-entropy of a network with one layer of tanh units.  A layer's last column is its bias."""

    family = "network"
    floor = 0.0  # the minimum is unknown, so the error is the loss itself
    hidden = 8
    classes = 10

    @cached_property
    def start(self):
        """The random weights at which the toolkit's network starts too."""
        inputs = np.array([self.A.shape[1], self.hidden]) + 1
        scales = np.repeat(inputs**-0.5, inputs * [self.hidden, self.classes])
        return scales * np.random.default_rng([0, 20]).standard_normal(len(scales))

    def forward(self, x, A):
        """The hidden units and the logits, with a column for each sample, and the weights between them."""
        cut = self.hidden * (A.shape[-1] + 1)
        first = x[..., :cut].reshape(*x.shape[:-1], self.hidden, -1)
        second = x[..., cut:].reshape(*x.shape[:-1], self.classes, -1)
        units = np.tanh(first[..., :-1] @ A.mT + first[..., -1:])
        return units, second[..., :-1] @ units + second[..., -1:], second[..., :-1]

    def losses(self, x):
        _, logits, _ = self.forward(x, self.A)
        return -np.log(softmax(logits, axis=-2)[..., self.y, np.arange(len(self.y))])

    def summed_gradients(self, x, A, y):
        units, logits, weights = self.forward(x, A)
        outer = softmax(logits, axis=-2) - np.eye(self.classes)[y].mT
        inner = (weights.mT @ outer) * (1 - units**2)
        layers = []
        for slopes, inputs in ((inner, A), (outer, units.mT)):
            layer = np.concatenate([slopes @ inputs, slopes.sum(axis=-1, keepdims=True)], axis=-1)
            layers.append(layer.reshape(*x.shape[:-1], -1))
        return np.concatenate(layers, axis=-1)
