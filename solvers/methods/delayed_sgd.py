from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import Shared, SharedQueue, delay, grad, mean


class State(NamedTuple):
    x: Shared  # (d,) iterate
    q: SharedQueue  # (tau, d) steps under way


class Hyper(NamedTuple):
    gamma: float  # learning rate
    tau: int = 1  # steps by which a gradient is late


@method(state=State, hyper=Hyper, title="Delayed SGD")
def delayed_sgd(s, w, h, t):
    """SGD whose mean gradient arrives tau steps late."""
    q, arrived = delay(w, s.q, h.gamma * mean(w, grad(w, s.x)))
    return State(x=s.x - arrived, q=q)
