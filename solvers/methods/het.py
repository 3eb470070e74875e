from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import (
    PerWorker,
    Shared,
    clip,
    gathered,
    grad,
    outside,
    seldom,
    sign,
    spread,
    times,
    total,
)

NO_RATE = {
    "het": (
        "the proofs do not cover the counters that decide when an entry is fetched or pushed, and with push > 0 an "
        "update can stay pending for ever"
    ),
}
OTHER_BOUNDS = {"het": "het.rate has a bound for bounded gradients"}


class State(NamedTuple):
    x: Shared  # (d,) the server's table
    y: PerWorker  # (n, d) the workers' caches
    u: PerWorker  # (n, d) updates that are not pushed yet
    c: PerWorker  # (n, d) their number
    b: PerWorker  # (n, d) updates by which the cached version is behind the server's


class Hyper(NamedTuple):
    gamma: float  # learning rate of one worker; the server adds the updates of all
    pull: int = 5  # a cached entry is fetched again if it is behind by more updates than this
    push: int = 5  # an entry is pushed once it has more pending updates than this


def where(w, marks, v):
    """The entries of v at which marks is not 0."""
    return v - outside(w, marks, v)


def nonzero(w, v):
    """1 at the entries that are not 0."""
    signs = sign(w, v)
    return times(w, signs, signs)


@method(state=State, hyper=Hyper, start=("x", "y"), paper="het", title="HET")
def het(s, w, h, t):
    """HET's released cache: a worker computes on cached entries, and fetches or pushes one only past a bound.

    A batch needs the entries at which its gradient is not 0.  All workers read, and then all write.
    """
    stale = s.b - clip(w, s.b, h.pull)
    read = outside(w, stale, s.y) + where(w, stale, spread(w, s.x) + s.u)
    g = grad(w, read)
    y = outside(w, g, s.y) + where(w, g, read - h.gamma * g)
    b = s.b - where(w, g, where(w, stale, s.b))
    u = s.u - h.gamma * g
    c = s.c + nonzero(w, g)
    due = c - clip(w, c, h.push)
    pushed = gathered(w, seldom(w, where(w, due, u), h.push + 1))
    updates = (h.push + 1) * nonzero(w, pushed)
    b = b + spread(w, total(w, updates)) - updates
    return State(x=s.x + total(w, pushed), y=y, u=outside(w, due, u), c=outside(w, due, c), b=b)
