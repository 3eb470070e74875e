"""Two runs of gradient descent approach each other."""

import verify_rates as vr
from from_pepit.registry import TWO_RUNS, XY, family

example = family("tutorials")


@example(XY, {"gamma": 1}, steps=1, mu=0.1, **TWO_RUNS)
def gradient_descent_contraction(s, w, h, t):
    return XY(*(x - h.gamma * vr.grad(w, x, "f") for x in s))
