from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import Shared, grad, mean, prox


class State(NamedTuple):
    x: Shared  # (d,) model


class Hyper(NamedTuple):
    gamma: float  # learning rate


@method(state=State, hyper=Hyper, start=("x",), paper="splitting")
def tseng(s, w, h, t):
    """Forward-backward-forward splitting (Tseng 2000) for a Lipschitz monotone f and a monotone h."""
    g = mean(w, grad(w, s.x))
    y = prox(w, s.x - h.gamma * g, h.gamma, of="h")
    return State(x=y - h.gamma * (mean(w, grad(w, y)) - g))
