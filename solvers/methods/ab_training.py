from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import (
    PerWorker,
    Shared,
    cut_rank,
    factor_mean,
    factor_step,
    grad,
    group_mean,
    mean,
    spread,
)

NO_RATE = {
    "ab_training": (
        "the proofs cover neither steps on the factors of a matrix nor the cut of its rank, and a positive cutoff can "
        "drop a part of the minimiser"
    ),
}


class State(NamedTuple):
    x: PerWorker  # (n, d) every worker's product of the factors A and B
    y: Shared  # (d,) the model of full rank, or the one that was split into A and B


class Hyper(NamedTuple):
    gamma: float  # learning rate
    H: int = 5  # steps between two synchronisations
    full: int = 1  # those of them that train the whole matrix, after each synchronisation
    warmup: int = 0  # steps on the whole matrix before the first split
    cutoff: float = 0.15  # every later split drops the singular values up to this share of the largest
    group: int = 2  # workers of a group
    rows: int = 8  # the model is one matrix with at most this many rows
    rank: int = 0  # if positive, the factors that are trained and sent have at most this rank


@method(
    state=State,
    hyper=Hyper,
    start=("x", "y"),
    rounds=lambda h: h.H,
    paper="ab_training",
    title="AB-training",
    usual={"H": 1500, "full": 300, "warmup": 300},  # tuning would choose H <= full, and never split the model
    fixed=("cutoff",),
)
def ab_training(s, w, h, t):
    """AB-training with SGD: the model is split into two factors, and each group of workers trains one of them.
    A synchronisation multiplies the means of the factors over all workers ("with-stale").
    """
    x, y = s.x, s.y
    phase = (t - h.warmup) % h.H
    if t < h.warmup or phase >= h.H - h.full:
        y = y - h.gamma * mean(w, grad(w, y))
        return State(x=spread(w, y), y=y)
    if phase == 0 and t > h.warmup:
        y = cut_rank(w, y, h.rows, h.cutoff)
        x = spread(w, y)
    x = x - h.gamma * group_mean(w, factor_step(w, grad(w, x), y, h.rows, h.group, h.rank), h.group)
    if phase == h.H - h.full - 1:
        y = factor_mean(w, x, y, h.rows, h.group, h.rank)
        x = spread(w, y)
    return State(x=x, y=y)
