from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, Shared, compress, grad, outside, spread, tree_mean

NO_RATE = {
    "gtopk": (
        "the proofs do not cover its merging along a tree, where opposite entries of two workers' top-k messages can "
        "cancel, be put back and block the others"
    ),
}
NEAREST_VARIANT = {"gtopk": "ef_sgd"}


class State(NamedTuple):
    x: Shared  # (d,) model
    e: PerWorker  # (n, d) residuals, in gradient units


class Hyper(NamedTuple):
    gamma: float  # learning rate


@method(state=State, hyper=Hyper, paper="gtopk", title="gTop-k")
def gtopk(s, w, h, t):
    """gTop-k as released: top-k messages are merged along a tree, which keeps k entries of every sum.
    A worker puts back the entries that it sent and that the result lacks; use topk.
    """
    owed = s.e + grad(w, s.x)
    m = compress(w, owed)
    merged = tree_mean(w, m)
    return State(x=s.x - h.gamma * merged, e=owed - m + outside(w, spread(w, merged), m))
