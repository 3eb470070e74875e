"""Find a zero of a monotone operator, or of a sum of operators."""

import verify_rates as vr
from from_pepit.composite import split
from from_pepit.registry import SMOOTH, TWO_RUNS, XY, XYZ, X, family, last_move
from from_pepit.unconstrained import proximal_point

example = family("monotone")
MOVE = {"measure": last_move, "take": "run"}
STRONGLY = ("monotone", 1, 0.1)

example(X, {"gamma": 2}, steps=10, functions="monotone", **MOVE)(proximal_point)


@example(XYZ, {"gamma": 2}, steps=10, functions="monotone", measure="pair_distance")
def accelerated_proximal_point(s, w, h, t):
    x = vr.prox(w, s.z, h.gamma)
    return XYZ(x, s.z, x + t * (x - 2 * s.x + s.y) / (t + 2))


@example(XYZ, {"mu": 0.05}, steps=10, functions="monotone", mu=0.05, measure="pair_distance")
def optimal_strongly_monotone_proximal_point(s, w, h, t):
    r = 1 + 2 * h.mu
    before, now, after = (sum(r ** (2 * i) for i in range(t + k)) for k in range(3))
    x = vr.prox(w, s.z, 1)
    return XYZ(x, s.z, x + ((now - 1) * (x - s.x) + (r - 1) * now * (x - s.z) + r * before * (s.y - s.x)) / after)


@example(
    XY,
    {"gamma": 0.3, "theta": 1.5},
    called="douglas_rachford_splitting_2",
    steps=1,
    functions={"A": ("cocoercive", 1 / 1.2), "B": STRONGLY},
    **TWO_RUNS,
)
@example(XY, {"gamma": 1.3, "theta": 0.9}, steps=1, functions={"A": "lipschitz_monotone", "B": STRONGLY}, **TWO_RUNS)
def douglas_rachford_splitting(s, w, h, t):
    return XY(*(split(w, h, z, "B", "A")[1] for z in s))


@example(
    XY,
    {"gamma": 0.9, "theta": 1.3},
    steps=1,
    functions={"f": SMOOTH, "A": "monotone", "B": "cocoercive"},
    mu=0.1,
    **TWO_RUNS,
)
def three_operator_splitting(s, w, h, t):
    return XY(*(split(w, h, z, "B", "A", "f")[1] for z in s))


def projected(w, x):
    return vr.prox(w, x, 1, "C")


@example(
    XY,
    {"gamma": 0.25},
    called="optimistic_gradient_refined_cocoercive",
    steps=1,
    functions={"F": ("cocoercive", 4), "C": "indicator"},
    measure="pair_distance",
)
@example(
    XY,
    {"gamma": 0.25},
    called="optimistic_gradient_refined",
    steps=1,
    functions={"F": "lipschitz_monotone_refined", "C": "indicator"},
    measure="pair_distance",
)
@example(XY, {"gamma": 0.25}, steps=5, functions={"F": "lipschitz_monotone", "C": "indicator"}, measure="pair_distance")
def optimistic_gradient(s, w, h, t):
    x, before = s if t else [projected(w, s.x)] * 2
    return XY(projected(w, x - h.gamma * (2 * vr.grad(w, x, "F") - vr.grad(w, before, "F"))), x)


@example(XY, {"gamma": 0.25}, steps=5, functions={"F": "lipschitz_monotone", "C": "indicator"}, **MOVE)
def past_extragradient(s, w, h, t):
    x, y = s if t else [projected(w, s.x)] * 2
    y = projected(w, x - h.gamma * vr.grad(w, y, "F"))
    return XY(projected(w, x - h.gamma * vr.grad(w, y, "F")), y)
