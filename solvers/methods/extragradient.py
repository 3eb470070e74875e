from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import Shared, grad, mean, prox


class State(NamedTuple):
    x: Shared  # (d,) model


class Hyper(NamedTuple):
    gamma: float  # learning rate


@method(state=State, hyper=Hyper, start=("x",), paper="splitting")
def extragradient(s, w, h, t):
    """Extragradient (Korpelevich 1976) for a Lipschitz monotone f and a convex h:
    a trial step gives the direction of the step.
    """
    y = prox(w, s.x - h.gamma * mean(w, grad(w, s.x)), h.gamma, of="h")
    return State(x=prox(w, s.x - h.gamma * mean(w, grad(w, y)), h.gamma, of="h"))
