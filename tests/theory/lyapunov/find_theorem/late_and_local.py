"""Methods with local steps or delays that the catalogue lacks, and the questions of the theorems for every H and tau.

Run this file with the names of rows to find their theorems again, and to store the certificates.
"""

import json
import sys
from pathlib import Path
from typing import NamedTuple

import verify_rates as vr
from verify_rates.theory._lyapunov import stored

FOLDER = Path(__file__).parents[3] / "data" / "every_h_and_tau"


class Local(NamedTuple):
    gamma: float
    H: int = 1
    beta: float = 0.5


class Pulled(NamedTuple):
    gamma: float
    H: int = 1
    rho: float = 0.1  # gamma times FedProx's penalty


class Late(NamedTuple):
    gamma: float
    tau: int = 1
    beta: float = 0.5


class Both(NamedTuple):
    gamma: float
    H: int = 1
    tau: int = 1


class Round(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared  # the model at the start of the round


@vr.method(state=Round, hyper=Pulled, start=("x", "y"), rounds=lambda h: h.H)
def local_pull(s, w, h, t):
    """FedProx with H steps of SGD on each proximal problem."""
    x, y = s.x - h.gamma * vr.grad(w, s.x) - h.rho * (s.x - vr.spread(w, s.y)), s.y
    if (t + 1) % h.H == 0:
        y = vr.mean(w, x)
        x = vr.spread(w, y)
    return Round(x=x, y=y)


class WithError(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    e: vr.PerWorker


@vr.method(state=WithError, hyper=Local, start=("x", "y"), rounds=lambda h: h.H)
def local_feedback(s, w, h, t):
    """Local steps, and error feedback on the outer message."""
    x, y, e = s.x - h.gamma * vr.grad(w, s.x), s.y, s.e
    if (t + 1) % h.H == 0:
        owed = e + vr.spread(w, y) - x
        sent = vr.compress(w, owed)
        y, e = y - vr.mean(w, sent), owed - sent
        x = vr.spread(w, y)
    return WithError(x=x, y=y, e=e)


class Pushed(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    u: vr.Shared  # the mean direction of the last round


@vr.method(state=Pushed, hyper=Local, start=("x", "y"), rounds=lambda h: h.H)
def server_direction(s, w, h, t):
    """Every local step mixes its gradient with the server's direction of the last round."""
    x, y, u = s.x - h.gamma * ((1 - h.beta) * vr.grad(w, s.x) + h.beta * vr.spread(w, s.u)), s.y, s.u
    if (t + 1) % h.H == 0:
        y = vr.mean(w, x)
        u = (s.y - y) / (h.gamma * h.H)
        x = vr.spread(w, y)
    return Pushed(x=x, y=y, u=u)


class Tracked(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    c: vr.PerWorker  # the correction


@vr.method(state=Tracked, hyper=Local, start=("x", "y"), rounds=lambda h: h.H)
def compressed_tracking(s, w, h, t):
    """Corrected local steps.  One compressed message moves both the model and the correction."""
    x, y, c = s.x - h.gamma * (vr.grad(w, s.x) - s.c), s.y, s.c
    if (t + 1) % h.H == 0:
        sent = vr.compress(w, (vr.spread(w, y) - x) / (h.gamma * h.H))
        c = c + (sent - vr.spread(w, vr.mean(w, sent))) / 2
        y = y - h.gamma * h.H * vr.mean(w, sent)
        x = vr.spread(w, y)
    return Tracked(x=x, y=y, c=c)


class Gossiping(NamedTuple):
    x: vr.PerWorker
    m: vr.PerWorker


@vr.method(state=Gossiping, hyper=Local, start=("x",), rounds=lambda h: h.H)
def nesterov_then_gossip(s, w, h, t):
    """Local Nesterov steps with the momentum 1/2, and one step of gossip a round."""
    g = vr.grad(w, s.x)
    m = s.m / 2 + g
    x = s.x - h.gamma * (g + m / 2)
    if (t + 1) % h.H == 0:
        x = vr.gossip(w, x)
    return Gossiping(x=x, m=m)


class Momentum(NamedTuple):
    x: vr.Shared
    u: vr.Shared
    q: vr.SharedQueue


@vr.method(state=Momentum, hyper=Late)
def momentum_before_delay(s, w, h, t):
    """The momentum is formed first, and arrives late."""
    u = h.beta * s.u + vr.mean(w, vr.grad(w, s.x))
    q, arrived = vr.delay(w, s.q, u)
    return Momentum(x=s.x - h.gamma * arrived, u=u, q=q)


@vr.method(state=Momentum, hyper=Late)
def momentum_after_delay(s, w, h, t):
    """The server forms a momentum of late gradients."""
    q, arrived = vr.delay(w, s.q, vr.mean(w, vr.grad(w, s.x)))
    u = h.beta * s.u + arrived
    return Momentum(x=s.x - h.gamma * u, u=u, q=q)


class Own(NamedTuple):
    x: vr.PerWorker
    q: vr.PerWorkerQueue


@vr.method(state=Own, hyper=Late)
def own_gradient_first(s, w, h, t):
    """A worker steps along its own gradient at once, and swaps it for the average when that arrives."""
    g = vr.grad(w, s.x)
    q, correction = vr.delay(w, s.q, vr.spread(w, vr.mean(w, g)) - g)
    return Own(x=s.x - h.gamma * (g + correction), q=q)


class Waiting(NamedTuple):
    x: vr.Shared
    e: vr.PerWorker
    q: vr.PerWorkerQueue


@vr.method(state=Waiting, hyper=Late)
def feedback_after_delay(s, w, h, t):
    """Each worker's gradient waits first, and is then compressed with error feedback."""
    q, g = vr.delay(w, s.q, vr.grad(w, s.x))
    sent = vr.compress(w, s.e + g)
    return Waiting(x=s.x - h.gamma * vr.mean(w, sent), e=s.e + g - sent, q=q)


class Trip(NamedTuple):
    x: vr.Shared
    y: vr.Shared
    up: vr.SharedQueue
    down: vr.SharedQueue


@vr.method(state=Trip, hyper=Late, start=("x", "y"))
def two_queues(s, w, h, t):
    """Both links are slow.  Compressed gradients at the workers' copy y go up, and the server's moves go down."""
    up, arrived = vr.delay(w, s.up, vr.mean(w, vr.compress(w, vr.grad(w, s.y))))
    down, move = vr.delay(w, s.down, h.gamma * arrived)
    return Trip(x=s.x - h.gamma * arrived, y=s.y - move, up=up, down=down)


class LateRound(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    q: vr.SharedQueue


@vr.method(state=LateRound, hyper=Both, start=("x", "y"), rounds=lambda h: h.H)
def late_rounds(s, w, h, t):
    """Local steps whose mean progress arrives tau rounds late."""
    x, y, q = s.x - h.gamma * vr.grad(w, s.x), s.y, s.q
    if (t + 1) % h.H == 0:
        q, arrived = vr.delay(w, q, y - vr.mean(w, x))
        y = y - arrived
        x = vr.spread(w, y)
    return LateRound(x=x, y=y, q=q)


class LateWithError(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    e: vr.PerWorker
    q: vr.SharedQueue


@vr.method(state=LateWithError, hyper=Both, start=("x", "y"), rounds=lambda h: h.H)
def late_compressed_rounds(s, w, h, t):
    """The same, compressed with error feedback."""
    x, y, e, q = s.x - h.gamma * vr.grad(w, s.x), s.y, s.e, s.q
    if (t + 1) % h.H == 0:
        owed = e + vr.spread(w, y) - x
        sent = vr.compress(w, owed)
        q, arrived = vr.delay(w, q, vr.mean(w, sent))
        y, e = y - arrived, owed - sent
        x = vr.spread(w, y)
    return LateWithError(x=x, y=y, e=e, q=q)


# --- six that were made up after the search was written ---------------------------------------------------------------


class Shifted(NamedTuple):
    x: vr.Shared
    shift: vr.PerWorker
    q: vr.SharedQueue


@vr.method(state=Shifted, hyper=Late)
def late_shifts(s, w, h, t):
    """DIANA, whose estimate of the gradient arrives late."""
    sent = vr.compress(w, vr.grad(w, s.x) - s.shift)
    q, arrived = vr.delay(w, s.q, vr.mean(w, s.shift + sent))
    return Shifted(x=s.x - h.gamma * arrived, shift=s.shift + h.beta * sent, q=q)


@vr.method(state=Shifted, hyper=Late)
def late_increments(s, w, h, t):
    """EF21, whose estimate of the gradient arrives late."""
    shift = s.shift + vr.compress(w, vr.grad(w, s.x) - s.shift)
    q, arrived = vr.delay(w, s.q, vr.mean(w, shift))
    return Shifted(x=s.x - h.gamma * arrived, shift=shift, q=q)


@vr.method(state=Own, hyper=Late)
def late_gossip(s, w, h, t):
    """Gossip SGD, in which each worker's gradient is late."""
    q, g = vr.delay(w, s.q, vr.grad(w, s.x))
    return Own(x=vr.gossip(w, s.x - h.gamma * g), q=q)


class Models(NamedTuple):
    x: vr.PerWorker


@vr.method(state=Models, hyper=Local, rounds=lambda h: h.H)
def elastic_rounds(s, w, h, t):
    """After its local steps, a worker goes only a share of the way to the average."""
    x = s.x - h.gamma * vr.grad(w, s.x)
    if (t + 1) % h.H == 0:
        x = x + h.beta * (vr.spread(w, vr.mean(w, x)) - x)
    return Models(x=x)


@vr.method(state=Round, hyper=Local, start=("x", "y"), rounds=lambda h: h.H)
def quantised_rounds(s, w, h, t):
    """The progress of a round is compressed without bias, and without a memory."""
    x, y = s.x - h.gamma * vr.grad(w, s.x), s.y
    if (t + 1) % h.H == 0:
        y = y - vr.mean(w, vr.compress(w, vr.spread(w, y) - x))
        x = vr.spread(w, y)
    return Round(x=x, y=y)


class Corrected(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    c: vr.PerWorker
    q: vr.SharedQueue


@vr.method(state=Corrected, hyper=Both, start=("x", "y"), rounds=lambda h: h.H)
def late_corrections(s, w, h, t):
    """Local steps with SCAFFOLD's corrections, whose mean progress moves the model tau rounds late."""
    x, y, c, q = s.x - h.gamma * (vr.grad(w, s.x) - s.c), s.y, s.c, s.q
    if (t + 1) % h.H == 0:
        average = vr.mean(w, x)
        c = c + (vr.spread(w, average) - x) / (h.gamma * h.H)
        q, arrived = vr.delay(w, q, y - average)
        y = y - arrived
        x = vr.spread(w, y)
    return Corrected(x=x, y=y, c=c, q=q)


# --- the questions ----------------------------------------------------------------------------------------------------

H, TAU, OUTER = {"H": 2}, {"tau": 2}, {"alpha": 1, "beta": 0.5}
DELTA, OMEGA, NETWORK, SAMPLE, VARYING = (
    {"delta": 0.5},
    {"omega": 1},
    {"mixing": 0.5},
    {"sampled": 2},
    {"delays": "any"},
)
QUESTIONS = {  # the hyper-parameters besides gamma, and the assumptions besides those of the class
    "local_sgd": (H, {}),
    "scaffold": (H, {}),
    "scaffold_sampled": (H | {"p": 0.5}, SAMPLE),
    "fedavg": (H | {"p": 0.5}, SAMPLE),
    "slowmo": (H | OUTER, {}),
    "diloco": (H | OUTER | {"adam": 0}, {}),
    "local_momentum": (H | {"beta": 0.5}, {}),
    "local_feedback": (H, DELTA),
    "local_pull": (H, {}),
    "server_direction": (H, {}),
    "nesterov_then_gossip": (H, NETWORK),
    "compressed_tracking": (H, DELTA),
    "delayed_sgd": (TAU, {}),
    "delayed_sgd.varying": (TAU, VARYING),
    "lasgd_grouped": (TAU, {}),
    "dd_ef_sgd": (TAU, DELTA),
    "dd_ef_sgd.varying": (TAU, DELTA | VARYING),
    "momentum_before_delay": (TAU, {}),
    "momentum_after_delay": (TAU, {}),
    "own_gradient_first": (TAU, {}),
    "feedback_after_delay": (TAU, DELTA),
    "two_queues": (TAU, OMEGA),
    "late_rounds": (H | TAU, {}),
    "late_rounds.varying": (H | TAU, VARYING),
    "late_compressed_rounds": (H | TAU, DELTA),
    "co2": (H | TAU | OUTER, {}),
    "diloco.late": (H | TAU | OUTER | {"adam": 0}, {}),
    "diloco.late_compressed": (H | TAU | OUTER | {"adam": 0, "compressed": 2}, DELTA),
    "late_shifts": (TAU, OMEGA),
    "late_increments": (TAU, DELTA),
    "late_gossip": (TAU, NETWORK),
    "elastic_rounds": (H, {}),
    "quantised_rounds": (H, OMEGA),
    "late_corrections": (H | TAU, {}),
}


def found(row):
    """The answer of ``formula()`` for a row such as "slowmo.strong"."""
    question, _, kind = row.rpartition(".")
    hyper, more = QUESTIONS[question]
    method = question.partition(".")[0]
    return vr.rate(method, {"gamma": 0.005} | hyper, sigma2=1, n=4, **stored.CLASSES[kind], **more).formula()


def file_of(row):
    """The package's own certificate, where it has one."""
    return (stored.FOLDER if row in stored.stored_names() else FOLDER) / f"{row}.json"


if __name__ == "__main__":
    for name in sys.argv[1:]:
        file_of(name).write_text(json.dumps(found(name).certificate, separators=(",", ":")) + "\n")
