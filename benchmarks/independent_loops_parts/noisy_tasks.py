"""Tasks whose times the noise decides.  They were fixed before the toolkit ran on them, with the loops alone."""

import numpy as np
from sklearn import datasets

from . import loops
from .objectives import LogisticByDistance, Ridge, Sigmoid
from .tasks import Rival, Task, powers


def wine():
    """Logistic regression that tells the third kind of wine from the others."""
    A, y = datasets.load_wine(return_X_y=True)
    grid = {"gamma": powers(-5, 0, 0.5)}
    rivals = [
        Rival(loops.gd, {}, grid),
        Rival(loops.local_sgd, {"H": 3}, grid),
        Rival(loops.ef_sgd, {"top_k": 2}, grid),
    ]
    objective = LogisticByDistance(A, np.where(y == 2, 1.0, -1.0), n=3, m=55, lam=0.05, batch=2)
    return Task(objective, 0.02, rivals, most_steps=600)


def tumours():
    """The sigmoid loss on the first eight features of the breast cancer data."""
    A, y = datasets.load_breast_cancer(return_X_y=True)
    grid = {"gamma": powers(-4, 2, 0.5)}
    rivals = [
        Rival(loops.gd, {}, grid),
        Rival(loops.local_sgd, {"H": 2}, grid),
        Rival(loops.delayed_sgd, {"tau": 4}, grid),
    ]
    return Task(Sigmoid(A[:, :8], 2.0 * y - 1, n=4, m=30, lam=0.01, batch=1), 0.003, rivals, most_steps=600)


def friedman():
    """Least squares on Friedman's third function, whose residuals have a heavy tail."""
    A, y = datasets.make_friedman3(120, noise=0.1, random_state=0)
    grid = {"gamma": powers(-8, -3, 0.5)}
    rivals = [
        Rival(loops.sgd_momentum, {}, {"gamma": powers(-10, -3, 0.5), "beta": (0, 0.6, 0.8, 0.9, 0.95)}),
        Rival(loops.delayed_sgd, {"tau": 2}, grid),
        Rival(loops.ef_sgd, {"top_k": 1}, grid),
    ]
    return Task(Ridge(A, (y - y.mean()) / y.std(), n=2, m=60, lam=0.01, batch=1), 0.04, rivals, most_steps=600)
