from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, gossip, grad, push


class State(NamedTuple):
    x: PerWorker  # (n, d) every worker's model
    v: PerWorker  # (n, d) the pushed tracker, less the worker's last gradient


class Hyper(NamedTuple):
    gamma: float  # learning rate


@method(state=State, hyper=Hyper, title="Push-Pull")
def push_pull(s, w, h, t):
    """Push-Pull (Pu et al. 2021): on a directed graph, workers pull the models and push a tracker of the gradient."""
    g = grad(w, s.x)
    tracker = s.v + g
    return State(x=gossip(w, s.x - h.gamma * tracker), v=push(w, tracker) - g)
