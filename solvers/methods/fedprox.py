from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import Shared, mean, prox, spread


class State(NamedTuple):
    x: Shared  # (d,) the server's model


class Hyper(NamedTuple):
    gamma: float  # step size of the proximal steps: 1 over the paper's penalty


@method(state=State, hyper=Hyper, paper="li_2020b", title="FedProx")
def fedprox(s, w, h, t):
    """FedProx (Li et al. 2020) with all workers and exact local solutions:
    the server averages the workers' proximal steps.
    """
    return State(x=mean(w, prox(w, spread(w, s.x), h.gamma)))
