"""Ten published methods, as a model recalled them before it saw the lemmas.  Each question was fixed first."""

from typing import NamedTuple

import verify_rates as vr


class Step(NamedTuple):
    gamma: float


class Model(NamedTuple):
    x: vr.Shared


class Models(NamedTuple):
    x: vr.PerWorker


class Squeezed(NamedTuple):
    x: vr.Shared
    e: vr.PerWorker
    server_error: vr.Shared


@vr.method(state=Squeezed, hyper=Step)
def double_squeeze(s, w, h, t):
    """DoubleSqueeze: error feedback on the workers and on the server."""
    p = s.e + vr.grad(w, s.x)
    up = vr.compress(w, p)
    v = s.server_error + vr.mean(w, up)
    down = vr.compress(w, v)
    return Squeezed(x=s.x - h.gamma * down, e=p - up, server_error=v - down)


class Shifted(NamedTuple):
    x: vr.Shared
    shift: vr.Shared


@vr.method(state=Shifted, hyper=Step, start=("x", "shift"))
def ef21_p(s, w, h, t):
    """EF21-P: the workers compute at a copy of the model, which compressed differences keep up to date."""
    x = s.x - h.gamma * vr.mean(w, vr.grad(w, s.shift))
    return Shifted(x=x, shift=s.shift + vr.compress(w, x - s.shift))


class Remembered(NamedTuple):
    x: vr.Shared
    memory: vr.PerWorker


class WithMemory(NamedTuple):
    gamma: float
    alpha: float = 0.25


@vr.method(state=Remembered, hyper=WithMemory)
def artemis(s, w, h, t):
    """Artemis: quantised differences to a memory on the uplink, and a quantised downlink."""
    sent = vr.compress(w, vr.grad(w, s.x) - s.memory)
    estimate = vr.compress(w, vr.mean(w, s.memory + sent))
    return Remembered(x=s.x - h.gamma * estimate, memory=s.memory + h.alpha * sent)


class Moving(NamedTuple):
    x: vr.PerWorker
    m: vr.PerWorker


class WithMomentum(NamedTuple):
    gamma: float
    beta: float = 0.5


@vr.method(state=Moving, hyper=WithMomentum)
def dm_sgd(s, w, h, t):
    """Decentralised momentum SGD: a local momentum step, and then gossip of the models."""
    m = h.beta * s.m + (1 - h.beta) * vr.grad(w, s.x)
    return Moving(x=vr.gossip(w, s.x - h.gamma * m), m=m)


@vr.method(state=Models, hyper=Step)
def near_dgd(s, w, h, t):
    """NEAR-DGD with two rounds of gossip after each gradient step."""
    return Models(x=vr.gossip(w, vr.gossip(w, s.x - h.gamma * vr.grad(w, s.x))))


class Federated(NamedTuple):
    x: vr.PerWorker
    server: vr.Shared


class Local(NamedTuple):
    gamma: float
    H: int = 4


@vr.method(state=Federated, hyper=Local, start=("x", "server"))
def fedpaq(s, w, h, t):
    """FedPAQ with all workers: local steps, whose sum is quantised."""
    x, server = s.x - h.gamma * vr.grad(w, s.x), s.server
    if (t + 1) % h.H == 0:
        server = server + vr.mean(w, vr.compress(w, x - vr.spread(w, server)))
        x = vr.spread(w, server)
    return Federated(x=x, server=server)


class Corrected(NamedTuple):
    x: vr.PerWorker
    correction: vr.PerWorker


@vr.method(state=Corrected, hyper=Local)
def vrl_sgd(s, w, h, t):
    """VRL-SGD: local steps with a correction that tracks the deviation of a worker's gradient from the mean."""
    x, correction = s.x - h.gamma * (vr.grad(w, s.x) - s.correction), s.correction
    if (t + 1) % h.H == 0:
        average = vr.spread(w, vr.mean(w, x))
        correction = correction + (average - x) / (h.gamma * h.H)
        x = average
    return Corrected(x=x, correction=correction)


class Waiting(NamedTuple):
    x: vr.Shared
    q: vr.SharedQueue


class Delayed(NamedTuple):
    gamma: float
    tau: int = 2


@vr.method(state=Waiting, hyper=Delayed)
def delayed_qsgd(s, w, h, t):
    """QSGD whose average arrives tau steps late."""
    q, arrived = vr.delay(w, s.q, vr.mean(w, vr.compress(w, vr.grad(w, s.x))))
    return Waiting(x=s.x - h.gamma * arrived, q=q)


class Sampled(NamedTuple):
    gamma: float
    p: float = 0.5


@vr.method(state=Remembered, hyper=Sampled)
def fedvarp_one_step(s, w, h, t):
    """FedVARP with one local step: the server remembers each worker's last gradient, as SAGA does."""
    news = vr.sample(w, vr.grad(w, s.x) - s.memory, h.p)
    return Remembered(x=s.x - h.gamma * vr.mean(w, s.memory + news / h.p), memory=s.memory + news)


@vr.method(state=Model, hyper=Sampled)
def sampled_qsgd(s, w, h, t):
    """QSGD in which each worker takes part with probability p."""
    sent = vr.sample(w, vr.compress(w, vr.grad(w, s.x)), h.p)
    return Model(x=s.x - h.gamma * vr.mean(w, sent) / h.p)


NONCONVEX = {"functions": "smooth", "sigma2": 1, "zeta2_sup": 1, "workers": 4}
STRONGLY_CONVEX = {"mu": 0.1, "sigma2": 1, "zeta2_star": 1, "workers": 4}
QUESTIONS = {
    "double_squeeze": ({"gamma": 0.01}, NONCONVEX | {"delta": 0.5}),
    "ef21_p": ({"gamma": 0.01}, NONCONVEX | {"delta": 0.5}),
    "artemis": ({"gamma": 0.01, "alpha": 0.25}, STRONGLY_CONVEX | {"omega": 1}),
    "dm_sgd": ({"gamma": 0.01, "beta": 0.5}, NONCONVEX | {"mixing": 0.5}),
    "near_dgd": ({"gamma": 0.01}, NONCONVEX | {"mixing": 0.5}),
    "fedpaq": ({"gamma": 0.01, "H": 4}, NONCONVEX | {"omega": 1}),
    "vrl_sgd": ({"gamma": 0.01, "H": 4}, NONCONVEX),
    "delayed_qsgd": ({"gamma": 0.01, "tau": 2}, NONCONVEX | {"omega": 1}),
    "fedvarp_one_step": ({"gamma": 0.01, "p": 0.5}, NONCONVEX),
    "sampled_qsgd": ({"gamma": 0.01, "p": 0.5}, STRONGLY_CONVEX | {"omega": 1}),
}
