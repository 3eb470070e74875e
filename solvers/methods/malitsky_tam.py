from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import Shared, grad, mean, prox


class State(NamedTuple):
    x: Shared  # (d,) model
    y: Shared  # (d,) the model before


class Hyper(NamedTuple):
    gamma: float  # learning rate


@method(state=State, hyper=Hyper, start=("x", "y"), paper="splitting")
def malitsky_tam(s, w, h, t):
    """Forward-reflected-backward splitting (Malitsky, Tam 2020) for a Lipschitz monotone f and a monotone h.

    An implementation keeps the value of f at y from the step before.
    This step evaluates it again, and time lines count that.
    """
    reflected = mean(w, 2 * grad(w, s.x) - grad(w, s.y))
    return State(x=prox(w, s.x - h.gamma * reflected, h.gamma, of="h"), y=s.x)
