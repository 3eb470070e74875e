from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, gossip, grad


class State(NamedTuple):
    x: PerWorker  # (n, d) every worker's model
    v: PerWorker  # (n, d) every worker's estimate of the mean gradient, minus its own gradient; they sum to 0


class Hyper(NamedTuple):
    gamma: float  # learning rate


@method(state=State, hyper=Hyper, paper="nedic_2017", title="DIGing")
def diging(s, w, h, t):
    """DIGing (Nedic, Olshevsky, Shi 2017): x_{k+1} = W x_k - gamma y_k, y_{k+1} = W y_k + g_{k+1} - g_k,
    from y_0 = g_0.
    """
    g = grad(w, s.x)
    y = s.v + g
    return State(x=gossip(w, s.x) - h.gamma * y, v=gossip(w, y) - g)
