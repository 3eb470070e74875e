from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import Shared, compress, grad, mean


class State(NamedTuple):
    x: Shared  # (d,) iterate


class Hyper(NamedTuple):
    gamma: float  # learning rate


@method(state=State, hyper=Hyper, paper="rates", title="Compressed SGD", compressor="randk(scaled=true)")
def cgd(s, w, h, t):
    """Compressed gradient descent: every worker sends C(g) and keeps no error memory."""
    return State(x=s.x - h.gamma * mean(w, compress(w, grad(w, s.x))))
