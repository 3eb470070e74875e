"""A method that is not in the catalogue, for ``prediction.py``."""

from typing import NamedTuple

import verify_rates as vr


class State(NamedTuple):
    x: vr.PerWorker  # (n, d) each worker's model
    y: vr.Shared  # (d,) the server's model
    e: vr.PerWorker  # (n, d) the progress that was not sent yet


class Hyper(NamedTuple):
    gamma: float  # step size
    H: int = 1  # local steps of a round


@vr.method(state=State, hyper=Hyper, start=("x", "y"), rounds=lambda h: h.H)
def sparse_local_sgd(s, w, h, t):
    """Local steps, whose progress is compressed with error feedback."""
    x, y, e = s.x - h.gamma * vr.grad(w, s.x), s.y, s.e
    if (t + 1) % h.H == 0:
        progress = e + x - vr.spread(w, y)
        message = vr.compress(w, progress)
        y, e = y + vr.mean(w, message), progress - message
        x = vr.spread(w, y)
    return State(x=x, y=y, e=e)
