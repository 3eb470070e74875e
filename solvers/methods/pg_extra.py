from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, gossip, grad, prox


class State(NamedTuple):
    x: PerWorker  # (n, d) the workers' models
    u: PerWorker  # (n, d) half the sum of the past disagreements with the neighbours


class Hyper(NamedTuple):
    gamma: float  # learning rate


@method(state=State, hyper=Hyper, start=("x",), paper="splitting")
def pg_extra(s, w, h, t):
    """PG-EXTRA (Shi, Ling, Wu, Yin 2015) on a graph. Every worker has its own smooth f and its own
    proximal term r_i.
    """
    mixed = gossip(w, s.x)
    return State(x=prox(w, mixed - s.u - h.gamma * grad(w, s.x), h.gamma, of="r_i"), u=s.u + (s.x - mixed) / 2)
