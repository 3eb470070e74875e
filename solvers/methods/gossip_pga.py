from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, gossip, grad, mean, spread


class State(NamedTuple):
    x: PerWorker  # (n, d) every worker's model


class Hyper(NamedTuple):
    gamma: float  # learning rate
    H: int = 2  # steps between two global averages


@method(state=State, hyper=Hyper, rounds=lambda h: h.H, paper="slow_links", title="Gossip-PGA")
def gossip_pga(s, w, h, t):
    """Gossip-PGA (Chen et al. 2021): gossip SGD with a global average in every H-th step."""
    x = s.x - h.gamma * grad(w, s.x)
    return State(x=spread(w, mean(w, x)) if (t + 1) % h.H == 0 else gossip(w, x))
