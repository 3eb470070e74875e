"""Find a fixed point of a nonexpansive map T.  Here ``grad`` is the residual ``x - T x``."""

import verify_rates as vr
from from_pepit.registry import XY, XYZ, X, family

example = family("fixed_point")
MAP = "nonexpansive_residual"


@example(
    XY,
    {"r": 1.1},
    called="optimal_contractive_halpern_iteration",
    steps=10,
    functions=MAP,
    mu=1 / 11,
    measure="grad_norm",
)
@example(XY, {"r": 1}, steps=25, functions=MAP, measure="grad_norm")
def halpern_iteration(s, w, h, t):
    image = s.x - vr.grad(w, s.x, "f")
    return XY(image + (s.y - image) / sum(h.r ** (2 * i) for i in range(t + 2)), s.y)


def beyond_displacement(states, w, h):
    """T may have no fixed point.

    Its shortest residual v is reached at y: it is the projection of 0 on the set of all residuals.
    """
    v = vr.grad(w, states[0].y, "f")
    for s in states:
        vr.require(w, vr.inner(w, vr.grad(w, s.x, "f") - v, v), ">=", 0)
    return vr.sqnorm(w, vr.grad(w, states[-1].x, "f") - v)


@example(
    XYZ,
    steps=25,
    functions=MAP,
    objective=(),
    start="free",
    initial="pair_distance",
    measure=beyond_displacement,
    take="run",
)
def inconsistent_halpern_iteration(s, w, h, t):
    anchor, image = s.z if t else s.x, s.x - vr.grad(w, s.x, "f")
    return XYZ(image + (anchor - image) / (t + 2), s.y, anchor)


def half_residual(s, w, h):
    return vr.sqnorm(w, vr.grad(w, s.x, "f") / 2)


@example(
    X,
    {"gamma": [1 / 2, 2 / 3, 3 / 4]},
    called="krasnoselskii_mann_increasing_step_sizes",
    steps=3,
    functions=MAP,
    measure=half_residual,
)
@example(
    X, {"gamma": 0.75}, called="krasnoselskii_mann_constant_step_sizes", steps=3, functions=MAP, measure=half_residual
)
def krasnoselskii_mann(s, w, h, t):
    return X(s.x - h.gamma * vr.grad(w, s.x, "f"))
