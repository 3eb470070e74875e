"""Draw runs of delayed EF21 under their proved bound, for one column: python figure_for_a_paper.py [FILE]"""

import sys
from typing import NamedTuple

import verify_rates as vr


class State(NamedTuple):
    x: vr.Shared  # model
    g: vr.PerWorker  # estimate of the worker's gradient
    total: vr.Shared  # mean of the estimates, as far as it has arrived
    q: vr.SharedQueue  # corrections under way


class Hyper(NamedTuple):
    gamma: float
    tau: int


@vr.method(state=State, hyper=Hyper, title="Delayed EF21")
def delayed_ef21(s, w, h, t):
    correction = vr.compress(w, vr.grad(w, s.x) - s.g)
    q, arrived = vr.delay(w, s.q, vr.mean(w, correction))
    total = s.total + arrived
    return State(x=s.x - h.gamma * total, g=s.g + correction, total=total, q=q)


hyper = {"gamma": "0.05/L_max", "tau": 2}
e = vr.Experiment(
    delayed_ef21, "logistic(lam=0.1)", hyper, compressor="randk:20", steps=150, seeds=20, measure="distance"
)
path = sys.argv[1] if len(sys.argv) > 1 else "bound.pdf"
vr.guarantee(e).plot(
    path,
    venue="icml",
    width="column",
    labels=["our bound"],
    colors=["black"],
)
