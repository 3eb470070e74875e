from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, Shared, SharedQueue, delay, grad, mean, spread


class State(NamedTuple):
    x: PerWorker  # (n, d) every machine's copy
    y: Shared  # (d,) the master's model
    q: SharedQueue  # (tau, d) mean progress under way


class Hyper(NamedTuple):
    gamma: float  # learning rate
    H: int = 1  # updates of a copy between a pull and a push
    tau: int = 1  # rounds by which a push is late


@method(state=State, hyper=Hyper, start=("x", "y"), rounds=lambda h: h.H, paper="dpsgd", title="DPSGD")
def dpsgd(s, w, h, t):
    """DPSGD with one thread: machines pull the model, take H steps, and push their progress, which arrives late."""
    x, y, q = s.x - h.gamma * grad(w, s.x), s.y, s.q
    if (t + 1) % h.H == 0:
        q, progress = delay(w, q, mean(w, x - spread(w, y)))
        y = y + progress
        x = spread(w, y)
    return State(x=x, y=y, q=q)
