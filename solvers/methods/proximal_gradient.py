from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import Shared, grad, mean, prox


class State(NamedTuple):
    x: Shared  # (d,) model


class Hyper(NamedTuple):
    gamma: float  # learning rate


@method(state=State, hyper=Hyper, start=("x",), paper="splitting")
def proximal_gradient(s, w, h, t):
    """Proximal gradient (forward-backward splitting) for f + h: a gradient step on f, then a proximal step on h."""
    return State(x=prox(w, s.x - h.gamma * mean(w, grad(w, s.x)), h.gamma, of="h"))
