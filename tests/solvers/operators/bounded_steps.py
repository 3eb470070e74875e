"""Methods with nonlinear words, as a user writes them."""

from typing import NamedTuple

import verify_rates as vr
from verify_rates.solvers.method import Method


class Hyper(NamedTuple):
    gamma: float
    beta: float = 0.0  # memory of the momentum
    look: float = 1.0  # the step uses look * new momentum + (1 - look) * gradient: Lion, or Nesterov's form
    rows: int = 1
    c: float = 1.0  # a threshold, a kappa or a standard deviation
    std: float = 0.0
    H: int = 1


class Model(NamedTuple):
    x: vr.Shared


class Momentum(NamedTuple):
    x: vr.Shared
    m: vr.Shared


class OwnMomentum(NamedTuple):
    x: vr.Shared
    m: vr.PerWorker


class Estimate(NamedTuple):
    x: vr.Shared
    m: vr.PerWorker
    v: vr.PerWorker


class Local(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared


def along(direction, name="along"):
    """Steps along a map of the momentum."""

    def step(s, w, h, t):
        g = vr.mean(w, vr.grad(w, s.x))
        m = h.beta * s.m + (1 - h.beta) * g
        return Momentum(x=s.x - h.gamma * direction(w, h.look * m + (1 - h.look) * g, h), m=m)

    return Method(name, step, Momentum, Hyper)


def of_gradients(direction, name="of_gradients"):
    """Steps along a shared vector that is made of the workers' gradients."""
    return Method(name, lambda s, w, h, t: Model(x=s.x - h.gamma * direction(w, vr.grad(w, s.x), h)), Model, Hyper)


def in_rounds(step, state=Local, hyper=Hyper):
    return Method(step.__name__, step, state, hyper, start=("x", "y"), rounds=lambda h: h.H)


normalised = along(lambda w, m, h: vr.rescale(w, m, 1, 1), "normalised")
signum = along(lambda w, m, h: vr.sign(w, m), "signum")
muon = along(lambda w, m, h: vr.newton_schulz(w, m, h.rows), "muon")
scion = along(lambda w, m, h: vr.orthogonalise(w, m, h.rows, 0), "scion")
soft_scion = along(lambda w, m, h: vr.orthogonalise(w, m, h.rows, 1e-6), "soft_scion")
clipped = along(lambda w, m, h: vr.rescale(w, m, 0, h.c), "clipped")
clipped_entries = along(lambda w, m, h: vr.clip(w, m, h.c), "clipped_entries")
rescaled = along(lambda w, m, h: vr.rescale(w, m, h.c / 10, h.c), "rescaled")
sign_sgd = of_gradients(lambda w, g, h: vr.sign(w, vr.mean(w, g)), "sign_sgd")
majority = of_gradients(lambda w, g, h: vr.sign(w, vr.mean(w, vr.sign(w, g))), "majority")
private_sgd = of_gradients(lambda w, g, h: vr.mean(w, vr.add_noise(w, vr.rescale(w, g, 0, h.c), h.std)), "private_sgd")


def _ef21_sign(s, w, h, t):
    m = h.beta * s.m + (1 - h.beta) * vr.grad(w, s.x)
    v = s.v + vr.compress(w, m - s.v)
    return Estimate(x=s.x - h.gamma * vr.sign(w, vr.mean(w, v)), m=m, v=v)


def _robust(s, w, h, t):
    m = h.beta * s.m + (1 - h.beta) * vr.grad(w, s.x)
    return OwnMomentum(x=s.x - h.gamma * vr.robust_mean(w, m, h.c), m=m)


ef21_sign = Method("ef21_sign", _ef21_sign, Estimate, Hyper)
robust = Method("robust", _robust, OwnMomentum, Hyper)


@in_rounds
def local_clip(s, w, h, t):
    x, y = s.x - h.gamma * vr.rescale(w, vr.grad(w, s.x), 0, h.c), s.y
    if (t + 1) % h.H == 0:
        y = vr.mean(w, x)
        x = vr.spread(w, y)
    return Local(x=x, y=y)


@in_rounds
def dp_fedavg(s, w, h, t):
    x, y = s.x - h.gamma * vr.grad(w, s.x), s.y
    if (t + 1) % h.H == 0:
        y = y - vr.add_noise(w, vr.mean(w, vr.rescale(w, vr.spread(w, y) - x, 0, h.c)), h.std)
        x = vr.spread(w, y)
    return Local(x=x, y=y)


def _adam(w, m, v, g):
    """The direction and both means, without bias correction."""
    m, v = 0.9 * m + 0.1 * g, 0.95 * v + 0.05 * vr.times(w, g, g)
    return vr.divide(w, m, vr.sqrt(w, v) + 1e-8), m, v


class LocalMoments(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    u: vr.Shared
    m: vr.PerWorker
    v: vr.PerWorker


class Ahead(NamedTuple):
    x: vr.Shared
    m: vr.Shared
    v: vr.Shared
    early: vr.Shared  # the half of the gradient that was taken at the trial point


def _diloco(s, w, h, t):
    direction, m, v = _adam(w, s.m, s.v, vr.grad(w, s.x))
    x, y, u = s.x - h.gamma * direction, s.y, s.u
    if (t + 1) % h.H == 0:
        progress = y - vr.mean(w, x)
        u = 0.9 * u + progress
        y = y - 0.7 * (0.9 * u + progress)
        x = vr.spread(w, y)
    return LocalMoments(x=x, y=y, u=u, m=m, v=v)


def _acco(s, w, h, t):
    trial = s.x - h.gamma * _adam(w, s.m, s.v, s.early)[0]
    direction, m, v = _adam(w, s.m, s.v, (s.early + vr.mean(w, vr.grad(w, s.x))) / 2)
    return Ahead(x=s.x - h.gamma * direction, m=m, v=v, early=vr.mean(w, vr.grad(w, trial)))


diloco = in_rounds(_diloco, LocalMoments)
acco = Method("acco", _acco, Ahead, Hyper)


def _inexact(w, g, h):
    g = vr.mean(w, g)
    u = vr.free(w, g)
    vr.require(w, vr.sqnorm(w, u - g), "<=", h.beta * vr.sqnorm(w, g))
    return u


inexact = of_gradients(_inexact, "inexact")
robust_sgd = of_gradients(lambda w, g, h: vr.robust_mean(w, g, h.beta), "robust_sgd")
