"""Six methods that were made up after the search was written.  It has not been tuned to them."""

from typing import NamedTuple

import verify_rates as vr


class Step(NamedTuple):
    gamma: float


class Coin(NamedTuple):
    gamma: float
    p: float = 0.5


class Memory(NamedTuple):
    x: vr.Shared
    e: vr.PerWorker


class Trail(NamedTuple):
    x: vr.PerWorker
    y: vr.PerWorker


class Tables(NamedTuple):
    x: vr.Shared
    v: vr.PerWorker


class Models(NamedTuple):
    x: vr.PerWorker


class Server(NamedTuple):
    x: vr.Shared
    r: vr.Shared


@vr.method(state=Memory, hyper=Step)
def two_passes(s, w, h, t):
    """Error feedback that compresses the first message's error once more."""
    p = s.e + h.gamma * vr.grad(w, s.x)
    first = vr.compress(w, p)
    sent = first + vr.compress(w, p - first)
    return Memory(x=s.x - vr.mean(w, sent), e=p - sent)


@vr.method(state=Trail, hyper=Step)
def trailing_gossip(s, w, h, t):
    """Workers mix their models, and ask for the gradient halfway back to their last one."""
    return Trail(x=vr.gossip(w, s.x - h.gamma * vr.grad(w, (s.x + s.y) / 2)), y=s.x)


@vr.method(state=Tables, hyper=Coin)
def stale_table(s, w, h, t):
    """Sampled workers renew their entry of a table, and the server steps along the table's mean."""
    v = s.v + vr.sample(w, vr.grad(w, s.x) - s.v, h.p)
    return Tables(x=s.x - h.gamma * vr.mean(w, v), v=v)


@vr.method(state=Models, hyper=Coin, rounds=lambda h: 1 / h.p)
def half_meetings(s, w, h, t):
    """Local steps.  If a coin says so, every worker moves halfway to the mean model."""
    y = s.x - h.gamma * vr.grad(w, s.x)
    return Models(x=(y + vr.spread(w, vr.mean(w, y))) / 2 if vr.chance(w, h.p) else y)


@vr.method(state=Server, hyper=Step)
def thrifty_server(s, w, h, t):
    """The server compresses half of what it owes, and keeps the rest."""
    owed = s.r + h.gamma * vr.mean(w, vr.grad(w, s.x))
    sent = vr.compress(w, owed / 2)
    return Server(x=s.x - sent, r=owed - sent)


@vr.method(state=Server, hyper=Step)
def noisy_lookahead(s, w, h, t):
    """Gradients are asked one step ahead along the last direction, and are sent with an unbiased compressor."""
    r = vr.mean(w, vr.compress(w, vr.grad(w, s.x - h.gamma * s.r / 2)))
    return Server(x=s.x - h.gamma * r, r=r)


PROBLEMS = {
    "two_passes": {"delta": 0.5},
    "trailing_gossip": {"mixing": 0.5},
    "stale_table": {},
    "half_meetings": {},
    "thrifty_server": {"delta": 0.5},
    "noisy_lookahead": {"omega": 1},
}
