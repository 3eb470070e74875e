from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, Shared, compress, divide, grad, mean, outside, spread, sqrt, times

NO_RATE = {"zero_one_adam_scheduled": "nothing bounds its root, and its rounds can change with time"}
OTHER_BOUNDS = {"zero_one_adam_scheduled": "zero_one_adam.rate bounds a variant that synchronises at every step"}


class State(NamedTuple):
    x: PerWorker  # (n, d) models
    a: Shared  # (d,) model of the last synchronisation
    m: PerWorker  # (n, d) momenta
    b: Shared  # (d,) the common momentum of the warm-up
    v: Shared  # (d,) mean of squares, frozen after the warm-up
    u: PerWorker  # (n, d) steps since the last synchronisation, not divided by the root
    c: Shared  # (d,) the sum of their step sizes, in every entry
    e: PerWorker  # (n, d) residuals of the workers
    r: Shared  # (d,) residual of the server


class Hyper(NamedTuple):
    gamma: float  # learning rate
    beta: float = 0.9  # memory of the momentum
    theta: float = 0.999  # memory of the squares
    eps: float = 1e-3  # added to the root
    warmup: int = 8  # steps before the squares are frozen; time lines and traffic describe the longest rounds
    kappa: int = 16  # in the warm-up, the gap between two refreshes of the squares doubles after so many of them
    doubling: int = 3  # later, the gap between two synchronisations doubles every doubling*warmup steps
    H: int = 1  # the longest gap between two synchronisations


def refresh_gap(h, t):
    """The squares are refreshed if this divides t + 1."""
    kappa = max(1, h.kappa)
    gap, end = 1, kappa
    while end < h.warmup and t >= end:
        gap = 2 * gap
        end = (end // gap + kappa) * gap
    return gap


def sync_gap(h, t):
    """The workers synchronise if this divides t + 1."""
    gap, end = 1, (1 + h.doubling) * h.warmup
    while gap < h.H and t >= end:
        gap = 2 * gap
        end = end + h.doubling * h.warmup
    return min(gap, h.H)


def compressed_mean(s, w, v):
    """An all-reduce with error feedback in both directions.  It returns the average and both residuals."""
    owed = v + s.e
    sent = compress(w, owed)
    total = mean(w, sent) + s.r
    average = compress(w, total)
    return average, owed - sent, total - average


def warm_up_step(s, w, h, t):
    """Adam on the average gradient, which is compressed unless the squares are refreshed."""
    g, v, e, r = grad(w, s.x), s.v, s.e, s.r
    if (t + 1) % refresh_gap(h, t) == 0:
        average = mean(w, g)
        v = h.theta * v + (1 - h.theta) * times(w, average, average)
    else:
        average, e, r = compressed_mean(s, w, g)
    b = h.beta * s.b + (1 - h.beta) * average
    a = s.a - h.gamma * divide(w, b, sqrt(w, v) + h.eps)
    if t + 1 == h.warmup:  # later residuals are steps, and no longer gradients
        e, r = 0.0 * e, 0.0 * r
    return State(x=spread(w, a), a=a, m=spread(w, b), b=b, v=v, u=s.u, c=s.c, e=e, r=r)


@method(
    state=State,
    hyper=Hyper,
    start=("x", "a"),
    rounds=lambda h: h.H,
    paper="zero_one_adam",
    title="0/1 Adam with its schedules",
    compressor="norm_sign",
    tuned={"beta": "momentum decay"},
    fixed=("theta", "eps"),
)
def zero_one_adam_scheduled(s, w, h, t):
    """0/1 Adam as released in DeepSpeed: the squares are refreshed ever more seldom and then frozen, after which the
    workers synchronise ever more seldom; use norm_sign.
    """
    if t < h.warmup:
        return warm_up_step(s, w, h, t)
    root = sqrt(w, s.v) + h.eps
    m = h.beta * s.m + (1 - h.beta) * grad(w, s.x)
    u = s.u + h.gamma * m
    c = s.c + h.gamma
    if (t + 1) % sync_gap(h, t) != 0:
        x = s.x - h.gamma * divide(w, m, spread(w, root))
        return State(x=x, a=s.a, m=m, b=s.b, v=s.v, u=u, c=c, e=s.e, r=s.r)
    average, e, r = compressed_mean(s, w, u)
    a = s.a - divide(w, average, root)
    m = spread(w, divide(w, average, c + outside(w, c, c + 1)))  # a schedule may have the step size 0
    return State(x=spread(w, a), a=a, m=m, b=s.b, v=s.v, u=0.0 * u, c=0.0 * c, e=e, r=r)
