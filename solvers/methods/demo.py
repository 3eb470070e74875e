from typing import NamedTuple

from verify_rates.solvers._tunable import Tunable
from verify_rates.solvers.method import method
from verify_rates.solvers.words import (
    PerWorker,
    Shared,
    compress,
    dct,
    grad,
    idct,
    mean,
    mean_sent,
    orthogonalise,
    sign,
)

NO_RATE = {
    "demo_sign": "a contractive compressor need not keep the directions that the sign then sees",
    "demo_muon": "a contractive compressor need not keep the directions that the orthogonalisation then sees",
    "demo_v1": "the proofs cover neither its cosine basis nor a mean over the workers that sent an entry",
}
OTHER_BOUNDS = {"demo_sign": "an absolute one gives the bound demo.rate"}
SUBTRACTED = Tunable("subtracted share", 0.01, 1)


class State(NamedTuple):
    x: Shared  # (d,) weights
    m: PerWorker  # (n, d) momenta, each worker's own


class Hyper(NamedTuple):
    gamma: float  # learning rate
    beta: float  # momentum
    alpha: float = 1.0  # share of the message that is taken out of the momentum
    wd: float = 0.0  # weight decay


class Orthogonal(NamedTuple):
    gamma: float
    beta: float
    alpha: float = 1.0
    wd: float = 0.0
    rows: int = 8  # the most rows of the weight matrix; the number of rows divides d
    eps: float = 1e-6  # added to M'M


class Released(NamedTuple):
    gamma: float
    beta: float
    chunk: int = 64  # length of a piece, as the compressor's
    wd: float = 0.0


def exchanged(s, w, h):
    """Return the average message and the new momenta.
    The compressor decodes its message, so both are in model coordinates.
    """
    m = h.beta * s.m + (1 - h.beta) * grad(w, s.x)
    c = compress(w, m)
    return mean(w, c), m - h.alpha * c


@method(
    state=State,
    hyper=Hyper,
    paper="demo",
    title="DeMo",
    compressor="dct_topk",
    usual={"beta": 0.9},
    tuned={"beta": "momentum decay", "alpha": SUBTRACTED},
    fixed=("wd",),
)
def demo(s, w, h, t):
    """DeMo (second version) with SGD: the fast components of local momenta are exchanged, the slow ones stay;
    use dct_topk.
    """
    q, m = exchanged(s, w, h)
    return State(x=s.x - h.gamma * (q + h.wd * s.x), m=m)


@method(
    state=State,
    hyper=Hyper,
    paper="demo",
    title="DeMo with signs",
    compressor="dct_topk",
    usual={"beta": 0.999, "alpha": 0.2},
    tuned={"beta": "momentum decay", "alpha": SUBTRACTED},
    fixed=("wd",),
)
def demo_sign(s, w, h, t):
    """DeMo (second version) with Signum: the sign of the average message."""
    q, m = exchanged(s, w, h)
    return State(x=s.x - h.gamma * (sign(w, q) + h.wd * s.x), m=m)


@method(
    state=State,
    hyper=Orthogonal,
    paper="demo",
    title="DeMo with Muon",
    compressor="dct_topk",
    usual={"beta": 0.9},
    tuned={"beta": "momentum decay", "alpha": SUBTRACTED},
    fixed=("wd", "eps"),
)
def demo_muon(s, w, h, t):
    """DeMo (second version) with Muon: the average message as a matrix M is replaced by M (M'M + eps I)^(-1/2)."""
    q, m = exchanged(s, w, h)
    return State(x=s.x - h.gamma * (orthogonalise(w, q, h.rows, h.eps) + h.wd * s.x), m=m)


@method(
    state=State,
    hyper=Released,
    paper="demo",
    title="DeMo v1",
    compressor="block_topk",
    usual={"beta": 0.9},
    tuned={"beta": "momentum decay"},
    fixed=("wd",),
)
def demo_v1(s, w, h, t):
    """DeMo as released (first version): cosine coefficients are averaged over the workers that sent them,
    then the sign; use block_topk.

    If the problem has tensors, every matrix is cut into tiles of chunk by chunk entries, as the released code does.
    A plain vector is cut into pieces of chunk entries, so the same k keeps chunk times as much of it.
    """
    x = (1 - h.gamma * h.wd) * s.x
    c = dct(w, h.beta * s.m + h.gamma * grad(w, s.x), h.chunk)
    q = compress(w, c)
    return State(x=x - h.gamma * sign(w, idct(w, mean_sent(w, q), h.chunk)), m=idct(w, c - q, h.chunk))
