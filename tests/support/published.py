"""Published methods as their papers write them, each with a question that its paper answers.

The rules are recalled.  ``benchmarks/formulas.py`` counts how many of them get a theorem for all parameters.
"""

from typing import NamedTuple

import verify_rates as vr


class Asked(NamedTuple):
    """A method, its numbers and its problem.  ``differs`` says why it only stands in for the paper's method."""

    method: object
    hyper: dict
    problem: dict
    differs: str = ""

    def rate(self):
        return vr.rate(self.method, self.hyper, **{"workers": 8} | self.problem)


def hypers(**defaults):
    """The step size gamma, and these."""
    fields = [("gamma", float), *((name, type(value)) for name, value in defaults.items())]
    hyper = NamedTuple("Hyper", fields)
    hyper.__new__.__defaults__ = tuple(defaults.values())
    hyper._field_defaults = defaults
    return hyper


def published(state, start=None, **defaults):
    return vr.method(state=state, hyper=hypers(**defaults), start=start)


class Local(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared


class Table(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    v: vr.PerWorker
    b: vr.Shared


class Estimates(NamedTuple):
    x: vr.Shared
    v: vr.PerWorker


class TwoModels(NamedTuple):
    x: vr.Shared
    z: vr.Shared
    v: vr.PerWorker


class Memories(NamedTuple):
    x: vr.Shared
    z: vr.Shared
    y: vr.Shared
    v: vr.PerWorker


class Tracked(NamedTuple):
    x: vr.PerWorker
    x_seen: vr.PerWorker
    v: vr.PerWorker
    v_seen: vr.PerWorker
    old: vr.PerWorker


class Recursive(NamedTuple):
    x: vr.Shared
    z: vr.Shared
    v: vr.Shared


class OwnMomenta(NamedTuple):
    x: vr.PerWorker
    m: vr.PerWorker


class Momentum(NamedTuple):
    x: vr.Shared
    m: vr.Shared


class Averaged(NamedTuple):
    x: vr.Shared
    z: vr.Shared


class Sparse(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    m: vr.PerWorker
    v: vr.PerWorker
    e: vr.PerWorker


@published(Local, H=4)
def sampled_fedavg(s, w, h, t):
    """McMahan et al. 2017."""
    x, y = s.x - h.gamma * vr.grad(w, s.x), s.y
    if (t + 1) % h.H == 0:
        y = vr.mean(w, x)  # over the sampled workers
        x = vr.spread(w, y)
    return Local(x=x, y=y)


@published(Table, ("x", "y"), H=2, p=0.5)
def fedvarp(s, w, h, t):
    """Jhunjhunwala et al. 2022."""
    x, y, v, b = s.x - h.gamma * vr.grad(w, s.x), s.y, s.v, s.b
    if (t + 1) % h.H == 0:
        change = vr.sample(w, (vr.spread(w, y) - x) / (h.gamma * h.H) - v, h.p)
        average = vr.mean(w, change)
        y = y - h.gamma * h.H * (average / h.p + b)
        v, b, x = v + change, b + average, vr.spread(w, y)
    return Table(x=x, y=y, v=v, b=b)


@published(TwoModels, ("x", "z"), a=1 / 3)
def dasha(s, w, h, t):
    """Tyurin and Richtarik 2023."""
    v = vr.grad(w, s.x)
    if t > 0:
        old = vr.grad(w, s.z)
        v = s.v + vr.compress(w, v - old - h.a * (s.v - old))
    return TwoModels(x=s.x - h.gamma * vr.mean(w, v), z=s.x, v=v)


@published(TwoModels, beta=0.5)
def ef21_p_diana(s, w, h, t):
    """Gruntkowska, Tyurin and Richtarik 2023."""
    sent = vr.compress(w, vr.grad(w, s.z) - s.v, "uplink")
    x = s.x - h.gamma * vr.mean(w, s.v + sent)
    return TwoModels(x=x, z=s.z + vr.compress(w, x - s.z, "downlink"), v=s.v + h.beta * sent)


@published(Memories, up=0.25, down=0.125)
def mcm(s, w, h, t):
    """Philippenko and Dieuleveut 2021; y is the memory of the downlink."""
    sent = vr.compress(w, vr.grad(w, s.z) - s.v, "uplink")
    x = s.x - h.gamma * vr.mean(w, s.v + sent)
    back = vr.compress(w, x - s.y, "downlink")
    return Memories(x=x, z=s.y + back, y=s.y + h.down * back, v=s.v + h.up * sent)


@published(Memories, theta=0.11, long=0.136, beta=0.9864, alpha=0.5, p=0.25)
def adiana(s, w, h, t):
    """Li, Kovalev, Qian and Richtarik 2020; x is their z, and z their anchor."""
    point = h.theta * s.x + 0.5 * s.z + (0.5 - h.theta) * s.y
    g = vr.mean(w, s.v + vr.compress(w, vr.grad(w, point) - s.v))
    v = s.v + h.alpha * vr.compress(w, vr.grad(w, s.z) - s.v)
    x = h.beta * s.x + (1 - h.beta) * point - h.long * g
    return Memories(x=x, y=point - h.gamma * g, z=s.y if vr.chance(w, h.p) else s.z, v=v)


@published(Tracked, ("x", "x_seen"), eta=0.1)
def beer(s, w, h, t):
    """Zhao, Li, Li, Richtarik and Chi 2022."""
    g = vr.grad(w, s.x)
    v = s.v + h.eta * (vr.gossip(w, s.v_seen) - s.v_seen) + g - s.old
    v_seen = s.v_seen + vr.compress(w, v - s.v_seen)
    x = s.x + h.eta * (vr.gossip(w, s.x_seen) - s.x_seen) - h.gamma * v
    return Tracked(x=x, x_seen=s.x_seen + vr.compress(w, x - s.x_seen), v=v, v_seen=v_seen, old=g)


@published(Recursive, ("x", "z"), p=0.2)
def page(s, w, h, t):
    """Li, Bao, Zhang and Richtarik 2021."""
    if t == 0 or vr.chance(w, h.p):
        v = vr.mean(w, vr.full_grad(w, s.x))
    else:
        new, old = vr.grad_pair(w, s.x, s.z)
        v = s.v + vr.mean(w, new - old)
    return Recursive(x=s.x - h.gamma * v, z=s.x, v=v)


@published(Recursive, ("x", "z"), a=0.01)
def storm(s, w, h, t):
    """Cutkosky and Orabona 2019, with constant parameters."""
    new, old = vr.grad_pair(w, s.x, s.z)
    v = vr.mean(w, new) if t == 0 else vr.mean(w, new) + (1 - h.a) * (s.v - vr.mean(w, old))
    return Recursive(x=s.x - h.gamma * v, z=s.x, v=v)


@published(OwnMomenta, beta=0.5)
def qg_momentum(s, w, h, t):
    """Lin, Karimireddy, Stich and Jaggi 2021."""
    x = vr.gossip(w, s.x - h.gamma * (h.beta * s.m + vr.grad(w, s.x)))
    return OwnMomenta(x=x, m=h.beta * s.m + (1 - h.beta) * (s.x - x) / h.gamma)


@published(Estimates, c=1.0)
def clip21(s, w, h, t):
    """Khirirat et al. 2023."""
    v = s.v + vr.rescale(w, vr.grad(w, s.x) - s.v, 0, h.c)
    return Estimates(x=s.x - h.gamma * vr.mean(w, v), v=v)


@published(Momentum, a=0.1)
def normalised_momentum(s, w, h, t):
    """Cutkosky and Mehta 2020."""
    m = (1 - h.a) * s.m + h.a * vr.mean(w, vr.grad(w, s.x))
    return Momentum(x=s.x - h.gamma * vr.rescale(w, m, 1, 1), m=m)


@published(Estimates, beta_1=0.9, beta_2=0.99)
def distributed_lion(s, w, h, t):
    """Liu et al. 2024, with a majority vote."""
    g = vr.grad(w, s.x)
    vote = vr.sign(w, h.beta_1 * s.v + (1 - h.beta_1) * g)
    return Estimates(x=s.x - h.gamma * vr.sign(w, vr.mean(w, vote)), v=h.beta_2 * s.v + (1 - h.beta_2) * g)


@published(Sparse, H=2, alpha=1.0, beta=0.95, beta_1=0.9, beta_2=0.99, eps=0.1)
def sparse_loco(s, w, h, t):
    """Sarfi, Therien, Lidin and Belilovsky 2025."""
    g = vr.grad(w, s.x)
    m = h.beta_1 * s.m + (1 - h.beta_1) * g
    v = h.beta_2 * s.v + (1 - h.beta_2) * vr.times(w, g, g)
    x, y, e = s.x - h.gamma * vr.divide(w, m, vr.sqrt(w, v) + h.eps), s.y, s.e
    if (t + 1) % h.H == 0:
        e = h.beta * e + vr.spread(w, y) - x
        sent = vr.compress(w, e)
        e, y = e - sent, y - h.alpha * vr.mean(w, sent)
        x = vr.spread(w, y)
    return Sparse(x=x, y=y, m=m, v=v, e=e)


@published(Averaged, ("x", "z"), beta=0.9)
def schedule_free_sgd(s, w, h, t):
    """Defazio et al. 2024."""
    z = s.z - h.gamma * vr.mean(w, vr.grad(w, (1 - h.beta) * s.z + h.beta * s.x))
    return Averaged(x=s.x + (z - s.x) / (t + 1), z=z)


@published(Estimates, beta=0.9, kappa=0.1)
def robust_momentum(s, w, h, t):
    """Allouah et al. 2023."""
    v = h.beta * s.v + (1 - h.beta) * vr.grad(w, s.x)
    return Estimates(x=s.x - h.gamma * vr.robust_mean(w, v, h.kappa), v=v)


class BothLinks(NamedTuple):
    x: vr.Shared
    g: vr.Shared
    v: vr.PerWorker


@published(BothLinks)
def ef21_bc(s, w, h, t):
    """Fatkhullin et al. 2021."""
    new = vr.grad(w, s.x)
    v = new if t == 0 else s.v + vr.compress(w, new - s.v, "uplink")
    g = vr.mean(w, v) if t == 0 else s.g + vr.compress(w, vr.mean(w, v) - s.g, "downlink")
    return BothLinks(x=s.x - h.gamma * g, g=g, v=v)


class TwoMemories(NamedTuple):
    x: vr.Shared
    m: vr.PerWorker
    v: vr.PerWorker


@published(TwoMemories, eta=0.1)
def econtrol(s, w, h, t):
    """Gao, Islamov and Stich 2024; m is the error."""
    g = vr.grad(w, s.x)
    known = g if t == 0 else s.v
    v = known + vr.compress(w, h.eta * s.m + g - known)
    return TwoMemories(x=s.x - h.gamma * vr.mean(w, v), m=s.m + g - v, v=v)


class Partial(NamedTuple):
    x: vr.Shared
    z: vr.Shared
    m: vr.PerWorker
    v: vr.PerWorker


@published(Partial, ("x", "z"), p=0.5, a=1 / 6, b=1 / 3)
def dasha_pp(s, w, h, t):
    """Tyurin and Richtarik 2023; m is their h."""
    m = v = vr.grad(w, s.x)
    if t > 0:
        old = vr.grad(w, s.z)
        change = m - old - h.b * (s.m - old)
        v = s.v + vr.sample(w, vr.compress(w, change - h.a * (s.v - s.m)), h.p) / h.p
        m = s.m + vr.sample(w, change, h.p) / h.p
    return Partial(x=s.x - h.gamma * vr.mean(w, v), z=s.x, m=m, v=v)


@published(Local, ("x", "y"), H=4, lam=1.0)
def local_fedprox(s, w, h, t):
    """Li et al. 2020, with steps of SGD on the local problem."""
    x, y = s.x - h.gamma * (vr.grad(w, s.x) + h.lam * (s.x - vr.spread(w, s.y))), s.y
    if (t + 1) % h.H == 0:
        y = vr.mean(w, x)  # over the sampled workers
        x = vr.spread(w, y)
    return Local(x=x, y=y)


@published(Averaged, ("x", "z"), p=0.1)
def l_svrg(s, w, h, t):
    """Kovalev, Horvath and Richtarik 2020."""
    new, old = vr.grad_pair(w, s.x, s.z)
    x = s.x - h.gamma * vr.mean(w, new - old + vr.full_grad(w, s.z))
    return Averaged(x=x, z=s.x if vr.chance(w, h.p) else s.z)


class ServerMomentum(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    m: vr.Shared


class Mime(NamedTuple):
    eta: float
    H: int = 4
    beta: float = 0.9


@vr.method(state=ServerMomentum, hyper=Mime, start=("x", "y"))
def mime_lite(s, w, h, t):
    """Karimireddy et al. 2021, with momentum."""
    x, y, m = s.x - h.eta * ((1 - h.beta) * vr.grad(w, s.x) + h.beta * vr.spread(w, s.m)), s.y, s.m
    if (t + 1) % h.H == 0:
        m = h.beta * m + (1 - h.beta) * vr.mean(w, vr.full_grad(w, vr.spread(w, y)))
        y = vr.mean(w, x)
        x = vr.spread(w, y)
    return ServerMomentum(x=x, y=y, m=m)


def _ahead(s, w, h, eta, theta, is_first=False):
    """No published method: EF21 with momentum, whose server steps along v + theta c."""
    g = vr.grad(w, s.x)
    m = g if is_first else (1 - eta) * s.m + eta * g
    c = 0 * g if is_first else vr.compress(w, m - s.v)
    v = g if is_first else s.v + c
    return TwoMemories(x=s.x - h.gamma * vr.mean(w, v + theta * c), m=m, v=v)


@published(TwoMemories, eta=0.25, theta=0.5)
def ef21_ahead(s, w, h, t):
    return _ahead(s, w, h, h.eta, h.theta)


@published(TwoMemories)
def ef21_ahead_fixed(s, w, h, t):
    return _ahead(s, w, h, 0.25, 0.5)


@published(TwoMemories, eta=0.25, theta=0.5)
def ef21_ahead_warm(s, w, h, t):
    return _ahead(s, w, h, h.eta, h.theta, t == 0)


STRONG = {"mu": 0.1, "zeta2_star": 1}
SMOOTH = {"functions": "smooth"}
NOISY = SMOOTH | {"sigma2": 1}
UNLIKE = NOISY | {"zeta2_sup": 1}
TWENTY = {
    "sampled_fedavg": Asked(sampled_fedavg, {"gamma": 0.025}, STRONG | {"sigma2": 1, "sampled": 4}),
    "feddyn": Asked("feddyn", {"gamma": "1/30", "p": 0.5}, STRONG),
    "fedvarp": Asked(fedvarp, {"gamma": 0.025}, UNLIKE),
    "dasha": Asked(dasha, {"gamma": 0.289}, SMOOTH | {"omega": 1}),
    "ef21_p_diana": Asked(
        ef21_p_diana, {"gamma": 0.005}, STRONG | {"compressor": "uplink: omega=1 + downlink: delta=0.5"}
    ),
    "mcm": Asked(mcm, {"gamma": 0.03}, STRONG | {"sigma2": 1, "compressor": "uplink: omega=1 + downlink: omega=1"}),
    "adiana": Asked(adiana, {"gamma": "1/32"}, STRONG | {"omega": 1}),
    "beer": Asked(beer, {"gamma": 0.001}, SMOOTH | {"delta": 0.5, "mixing": 0.5, "zeta2_sup": 1}),
    "page": Asked(page, {"gamma": 0.5}, NOISY),
    "storm": Asked(storm, {"gamma": 0.1}, NOISY),
    "push_pull": Asked("push_pull", {"gamma": 0.01}, STRONG | {"mixing": "directed_ring(chords=3)", "workers": 6}),
    "qg_momentum": Asked(qg_momentum, {"gamma": 0.02}, UNLIKE | {"mixing": 0.5}),
    "async_sgd": Asked("async_sgd", {"gamma": 0.05, "tau": 2}, NOISY | {"workers": 1}, "its step size is constant"),
    "fedbuff": Asked("fedbuff", {"gamma": 0.01, "H": 2, "tau": 2}, UNLIKE | {"sampled": 4}),
    "clip21": Asked(clip21, {"gamma": 0.05}, SMOOTH),
    "normalised_momentum": Asked(normalised_momentum, {"gamma": 0.01}, NOISY),
    "distributed_lion": Asked(distributed_lion, {"gamma": 0.005}, NOISY | {"zeta2_sup": 0, "d": 10}),
    "sparse_loco": Asked(sparse_loco, {"gamma": 0.01}, UNLIKE | {"G2": 4, "delta": 0.5, "d": 10}),
    "schedule_free_sgd": Asked(schedule_free_sgd, {"gamma": 0.25}, {"functions": "smooth_convex", "sigma2": 1}),
    "robust_momentum": Asked(robust_momentum, {"gamma": 0.01}, UNLIKE),
}
COMPRESSED = UNLIKE | {"delta": 0.5, "workers": 4}
FURTHER = {
    "ef21_bc": Asked(ef21_bc, {"gamma": 0.01}, SMOOTH | {"compressor": "uplink: delta=0.25 + downlink: delta=0.5"}),
    "econtrol": Asked(econtrol, {"gamma": 0.005}, STRONG | {"sigma2": 1, "delta": 0.25}),
    "dasha_pp": Asked(dasha_pp, {"gamma": 0.05}, SMOOTH | {"omega": 1}),
    "choco_sgd": Asked("choco_sgd", {"gamma": 0.005, "eta": 0.1}, UNLIKE | {"delta": 0.5, "mixing": 0.5}),
    "nids": Asked("nids", {"gamma": 0.1}, STRONG | {"sigma2": 1, "mixing": 0.5}),
    "local_fedprox": Asked(local_fedprox, {"gamma": 0.02}, UNLIKE | {"sampled": 4}),
    "l_svrg": Asked(l_svrg, {"gamma": "1/6"}, {"mu": 0.1, "sigma2": 1, "workers": 1}),
    "mime_lite": Asked(mime_lite, {"eta": 0.005}, UNLIKE),
    "ef21_ahead": Asked(ef21_ahead, {"gamma": 0.02}, COMPRESSED),
    "ef21_ahead_fixed": Asked(ef21_ahead_fixed, {"gamma": 0.02}, COMPRESSED),
    "ef21_ahead_warm": Asked(ef21_ahead_warm, {"gamma": 0.02}, COMPRESSED),
}
ASKED = TWENTY | FURTHER
