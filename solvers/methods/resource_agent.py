from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, compress, gossip, grad

NO_RATE = {
    "resource_agent": (
        "it minimises under a constant sum of the shares, and a rate measures against the common minimiser"
    ),
}
OTHER_BOUNDS = {"resource_agent": "resource_allocation.rate bounds it through its dual"}


class State(NamedTuple):
    x: PerWorker  # (n, d) every agent's share; their sum stays what it was


class Hyper(NamedTuple):
    gamma: float  # learning rate


@method(state=State, hyper=Hyper, paper="resource_allocation", compressor="logarithmic")
def resource_agent(s, w, h, t):
    """Resource allocation, agent form: minimise sum f_i(x_i) at a constant sum;
    x_i moves by -gamma sum_j W_ij (C(f_i') - C(f_j')).
    """
    m = compress(w, grad(w, s.x))
    return State(x=s.x - h.gamma * (m - gossip(w, m)))
