from typing import Annotated, NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, mean, spread, uneven_grad


class State(NamedTuple):
    x: PerWorker  # (n, d) every worker's model


class Hyper(NamedTuple):
    gamma: float  # learning rate
    H: int = 2  # local steps of a round
    slow: int = 1  # number of slow workers; they come first
    K: int = 1  # local steps of a slow worker, at most H
    scaled: Annotated[int, range(2)] = 1  # 1: slow workers take steps that are H/K times as long


@method(state=State, hyper=Hyper, rounds=lambda h: h.H, paper="slow_links")
def unequal_local_sgd(s, w, h, t):
    """Local SGD in which slow workers take fewer steps.

    With scaled=0 the data of fast workers weigh more, and the method solves another problem (Wang et al.
    2020, FedNova).
    """
    weight = 0.0
    if t % h.H < h.K:
        weight = h.H / min(h.K, h.H) if h.scaled == 1 else 1.0
    x = s.x - h.gamma * uneven_grad(w, s.x, h.slow, weight)
    return State(x=spread(w, mean(w, x)) if (t + 1) % h.H == 0 else x)
