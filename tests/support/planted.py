"""Wrong laws and broken steps for the verdict of ``compare``.  The true laws are copied here, so that they stay."""

from typing import NamedTuple

import verify_rates as vr
from verify_rates.solvers.method import Method
from verify_rates.theory._time_complexity.law import Law

TRUE = {
    ("dd_ef_sgd", True): (
        "(1 - gamma*mu/2)**(k - tau)*1.5*D + 6.1*gamma*sigma2/(mu*n) + 30*gamma**2*L*sigma2/(delta*mu)"
        " + 36*gamma**2*L*zeta2_star/(delta**2*mu)",
        "Min(1/(16*L*tau), delta/(16*L))",
    ),
    ("dd_ef_sgd", False): (
        "5.5*F0/(gamma*k) + 11*gamma*L*sigma2/n + 7.1*gamma**2*L**2*sigma2/delta"
        " + 7.2*gamma**2*L**2*zeta2_sup/delta**2",
        "Min(1/(4*L*tau), delta/(4*L))",
    ),
    ("local_sgd", True): (
        "(1 - gamma*H*mu/2)**k*1.1*D + 3.3*gamma*sigma2/(mu*n) + 1.5*gamma**2*L*(H - 1)*sigma2/mu"
        " + 1.9*gamma**2*L*H*(H - 1)*zeta2_star/mu",
        "1/(4*L*H)",
    ),
    ("local_sgd", False): (
        "1.8*F0/(gamma*H*k) + 1.1*gamma*L*sigma2/n + 1.2*gamma**2*L**2*(H - 1)*sigma2"
        " + 1.3*gamma**2*L**2*H*(H - 1)*zeta2_sup",
        "1/(4*L*H)",
    ),
}


class Late(NamedTuple):
    x: vr.Shared
    e: vr.PerWorker
    q: vr.SharedQueue


class Lag(NamedTuple):
    gamma: float
    tau: int = 0


class Own(NamedTuple):
    x: vr.PerWorker


class Steps(NamedTuple):
    gamma: float
    H: int = 1


def feedback(keep=1.0, scale=1.0):
    def step(s, w, h, t):
        p = s.e + vr.grad(w, s.x)
        m = vr.compress(w, p)
        q, arrived = vr.delay(w, s.q, vr.mean(w, m))
        return Late(x=s.x - scale * h.gamma * arrived, e=keep * (p - m), q=q)

    return Method("broken_feedback", step, Late, Lag)


def never_averages(s, w, h, t):
    y = s.x - h.gamma * vr.grad(w, s.x)
    if (t + 1) % h.H == h.H:
        y = vr.spread(w, vr.mean(w, y))
    return Own(x=y)


def local(step):
    return Method(step.__name__, step, Own, Steps, rounds=lambda h: h.H)


class Planted(NamedTuple):
    """The law of a method with texts replaced, and the code that runs in its place."""

    name: str
    changes: tuple = ()
    code: Method | None = None
    convex: bool = True

    def law(self):
        texts = TRUE[self.name, self.convex]
        for old, new in self.changes:
            assert old in "".join(texts)
            texts = [text.replace(old, new) for text in texts]
        form = {} if self.convex else {"measure": "grad_norm", "take": "mean"}
        return Law.from_text(self.code or self.name, *texts, **form)


FAULTS = {
    "law without tau": Planted("dd_ef_sgd", [("L*tau", "L")]),
    "law without delta": Planted("dd_ef_sgd", [("delta", "1")]),
    "law with sqrt(tau)": Planted("dd_ef_sgd", [("L*tau", "L*sqrt(tau)")]),
    "law with sqrt(delta)": Planted("dd_ef_sgd", [("delta", "sqrt(delta)")]),
    "law without drift": Planted("local_sgd", [("(H - 1)", "0")]),
    "law with 1/n^2": Planted("local_sgd", [("mu*n", "mu*n**2")]),
    "law with zeta2/delta": Planted("dd_ef_sgd", [("delta**2", "delta")]),
    "law with sqrt(H)": Planted("local_sgd", [("(H - 1)", "1"), ("L*H)", "L*sqrt(H))")]),
    "law with noise/20": Planted("local_sgd", [("3.3*", "0.165*")]),
    "nonconvex law without drift": Planted("local_sgd", [("(H - 1)", "0")], convex=False),
    "code drops the error": Planted("dd_ef_sgd", code=feedback(keep=0.0)),
    "code keeps 90 % of the error": Planted("dd_ef_sgd", code=feedback(keep=0.9)),
    "code keeps the error twice": Planted("dd_ef_sgd", code=feedback(keep=2.0)),
    "code takes a tenth of the step": Planted("dd_ef_sgd", code=feedback(scale=0.1)),
    "code never averages": Planted("local_sgd", code=local(never_averages)),
}


def averages_a_little(s, w, h, t):
    y = s.x - h.gamma * vr.grad(w, s.x)
    if (t + 1) % h.H == 0:
        y = 0.98 * y + 0.02 * vr.spread(w, vr.mean(w, y))
    return Own(x=y)


def decays(s, w, h, t):
    y = s.x - h.gamma * (vr.grad(w, s.x) + 0.01 * s.x)
    if (t + 1) % h.H == 0:
        y = vr.spread(w, vr.mean(w, y))
    return Own(x=y)


def forgets_old_error(s, w, h, t):
    g = vr.grad(w, s.x)
    m = vr.compress(w, s.e + g)
    q, arrived = vr.delay(w, s.q, vr.mean(w, m))
    return Late(x=s.x - h.gamma * arrived, e=g - m, q=q)


# These were written after the verdict's tests were fixed, and did not shape them.
UNSEEN = {
    "law with sqrt(mu L) for mu": Planted("local_sgd", [("gamma*H*mu/2", "gamma*H*sqrt(mu*L)/2")]),
    "law with sigma2 without 1/delta": Planted("dd_ef_sgd", [("sigma2/(delta*mu)", "sigma2/mu")]),
    "nonconvex law with H for H^2": Planted("local_sgd", [("H*(H - 1)*zeta2", "(H - 1)*zeta2")], convex=False),
    "code averages by 2 %": Planted("local_sgd", code=local(averages_a_little)),
    "code has a hidden weight decay": Planted("local_sgd", code=local(decays)),
    "code leaves the old error out of the new one": Planted(
        "dd_ef_sgd", code=Method("forgetful", forgets_old_error, Late, Lag)
    ),
}
