"""Two step functions that the catalogue has only with SGD.  Each hands its estimate of the gradient to Adam."""

from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import (
    PerWorker,
    Shared,
    SharedQueue,
    compress,
    delay,
    divide,
    grad,
    low_rank_mean,
    mean,
    spread,
    sqrt,
    times,
)

BETA_1, BETA_2, EPS = 0.9, 0.95, 1e-8  # those of diloco and co2_adam


def adam_update(s, w, h, t, g):
    m = BETA_1 * s.m + (1 - BETA_1) * g
    v = BETA_2 * s.v + (1 - BETA_2) * times(w, g, g)
    root = sqrt(w, v / (1 - BETA_2 ** (t + 1))) + EPS
    return s.x - h.gamma * divide(w, m / (1 - BETA_1 ** (t + 1)), root), m, v


class DelayedState(NamedTuple):
    x: Shared
    m: Shared
    v: Shared
    e: PerWorker  # what was not sent
    q: SharedQueue  # averages under way


class DelayedHyper(NamedTuple):
    gamma: float
    tau: int = 1


@method(state=DelayedState, hyper=DelayedHyper)
def delayed_topk_adam(s, w, h, t):
    """The exchange of dd_ef_sgd, followed by Adam."""
    owed = s.e + grad(w, s.x)
    message = compress(w, owed)
    q, g = delay(w, s.q, mean(w, message))
    x, m, v = adam_update(s, w, h, t, g)
    return DelayedState(x=x, m=m, v=v, e=owed - message, q=q)


class LowRankState(NamedTuple):
    x: Shared
    m: Shared
    v: Shared
    e: PerWorker  # what was not sent
    q: Shared  # the last right factors


class LowRankHyper(NamedTuple):
    gamma: float
    rank: int = 1
    rows: int = 8  # without effect on a model with tensors


@method(state=LowRankState, hyper=LowRankHyper)
def powersgd_adam(s, w, h, t):
    """The exchange of powersgd, followed by Adam.  It stands for PyTorch's hook during the tuning."""
    owed = s.e + grad(w, s.x)
    g, q = low_rank_mean(w, owed, s.q, h.rank, h.rows)
    x, m, v = adam_update(s, w, h, t, g)
    return LowRankState(x=x, m=m, v=v, e=owed - spread(w, g), q=q)
