from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, PerWorkerQueue, compress, delay, gossip, grad

NO_RATE = {
    "resource_delayed": (
        "it minimises under a constant sum of the shares, and a rate measures against the common minimiser"
    ),
}


class State(NamedTuple):
    x: PerWorker  # (n, d) every agent's share; their sum stays what it was
    q: PerWorkerQueue  # (tau, n, d) trades whose messages are under way


class Hyper(NamedTuple):
    gamma: float  # learning rate
    tau: int = 0  # delay of every link, in steps


@method(state=State, hyper=Hyper, paper="resource_allocation", title="Delayed allocation", compressor="logarithmic")
def resource_delayed(s, w, h, t):
    """Resource allocation with time-stamped messages that arrive tau steps late.  An agent compares each one with
    its own message of the same step, so the sum of the shares is kept.
    """
    m = compress(w, grad(w, s.x))
    q, trade = delay(w, s.q, m - gossip(w, m))
    return State(x=s.x - h.gamma * trade, q=q)
