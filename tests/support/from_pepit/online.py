"""Online learning: step t meets a new loss.  The regret compares the points x with any fixed point y of the set C."""

from math import sqrt

import verify_rates as vr
from from_pepit.registry import XY, XYZ, family

example = family("online")
LOSSES = ("f0", "f1")


def regret(states, w, h):
    for point in (states[0].x, states[0].y):
        vr.require_in(w, point, "C")
    return sum(vr.gap(w, s.x, loss) - vr.gap(w, s.y, loss) for s, loss in zip(states, LOSSES, strict=True))


FUNCTIONS = dict.fromkeys(LOSSES, "convex_lipschitz") | {"C": ("bounded_indicator", 0.5)}
GAME = {
    "steps": len(LOSSES) - 1,
    "functions": FUNCTIONS,
    "objective": (),
    "start": "free",
    "initial": "none",
    "measure": regret,
    "take": "run",
}


@example(XY, {"gamma": 0.5 / sqrt(2)}, **GAME)
def online_gradient_descent(s, w, h, t):
    return XY(vr.prox(w, s.x - h.gamma * vr.grad(w, s.x, LOSSES[t]), h.gamma, "C"), s.y)


@example(XY, **GAME)
def online_follow_leader(s, w, h, t):
    return XY(vr.implicit(w, 0 * s.x, 0, dict.fromkeys([*LOSSES[: t + 1], "C"], 1)), s.y)


@example(XYZ, {"gamma": 0.5 / sqrt(2)}, **GAME)
def online_follow_regularized_leader(s, w, h, t):
    first = s.z if t else s.x
    return XYZ(vr.implicit(w, first, 1, dict.fromkeys([*LOSSES[: t + 1], "C"], h.gamma)), s.y, first)


@example(XYZ, {"gamma": 1.5**0.75 / 4, "sigma": 1}, **GAME)
def online_frank_wolfe(s, w, h, t):
    target = (s.z if t else s.x) - h.gamma * vr.grad(w, s.x, LOSSES[t])
    return XYZ(s.x + h.sigma * (vr.lmo(w, s.x - target, "C") - s.x), s.y, target)
