"""Minimise a sum of convex functions.  C is a set, and k is the kernel of a Bregman divergence."""

import verify_rates as vr
from from_pepit.registry import SMOOTH, TWO_RUNS, XY, XYZ, X, away, bregman, estimate_weights, family, theta

example = family("composite")
SUM = {"f": SMOOTH, "h": "convex"}


@example(
    X,
    {"gamma": 1},
    called="proximal_gradient_quadratics",
    steps=2,
    functions=SUM | {"f": "quadratic"},
    mu=0.1,
    measure="distance",
)
@example(X, {"gamma": 1}, steps=2, functions=SUM, mu=0.1, measure="distance")
def proximal_gradient(s, w, h, t):
    return X(vr.prox(w, s.x - h.gamma * vr.grad(w, s.x, "f"), h.gamma, "h"))


@example(
    XY,
    {"beta": [t / (t + 3) for t in range(4)]},
    called="accelerated_proximal_gradient_simplified",
    steps=4,
    functions=SUM,
)
@example(XY, {"beta": lambda t: (theta(t) - 1) / theta(t + 1)}, steps=4, functions=SUM)
def accelerated_proximal_gradient(s, w, h, t):
    x = vr.prox(w, s.y - vr.grad(w, s.y, "f"), 1, "h")
    return XY(x, x + h.beta * (x - s.x))


def split(w, h, z, first, second, forward=""):
    """One step of Douglas-Rachford, or of Davis-Yin with a forward term: the second proximal point, and the next z."""
    u = vr.prox(w, z, h.gamma, first)
    reflected = 2 * u - z - h.gamma * vr.grad(w, u, forward) if forward else 2 * u - z
    x = vr.prox(w, reflected, h.gamma, second)
    return x, z + h.theta * (x - u)


def distance_of_prox(s, w, h):
    return away(w, vr.prox(w, s.y, h.gamma, "f"))


@example(XY, {"gamma": 1, "theta": 1}, steps=9, functions=SUM, initial=distance_of_prox)
def douglas_rachford_splitting(s, w, h, t):
    return XY(*split(w, h, s.y, "f", "h"))


def distance_to_fixed_point(s, w, h):
    return away(w, s.x - h.gamma * vr.grad(w, vr.optimum(w), "f"))


@example(XYZ, {"gamma": 0.9, "theta": 1 / 19}, steps=2, functions=SUM, mu=0.1, initial=distance_to_fixed_point)
def accelerated_douglas_rachford_splitting(s, w, h, t):
    x, z = split(w, h, s.y, "f", "h")
    return XYZ(x, z + max(t - 1, 0) * (z - s.z) / (t + 2), z)


@example(XY, {"gamma": 3, "theta": 1}, steps=2, functions=SUM, mu=0.1, **TWO_RUNS)
def douglas_rachford_splitting_contraction(s, w, h, t):
    return XY(*(split(w, h, z, "h", "f")[1] for z in s))


@example(
    XY, {"gamma": 1, "theta": 1}, steps=4, functions={"f": (SMOOTH, 10, 0.1), "h": "convex", "g": SMOOTH}, **TWO_RUNS
)
def three_operator_splitting(s, w, h, t):
    return XY(*(split(w, h, z, "h", "f", "g")[1] for z in s))


@example(X, steps=10, functions={"f": SMOOTH, "C": ("bounded_indicator", 1)}, initial="none")
def frank_wolfe(s, w, h, t):
    if t == 0:
        vr.require_in(w, s.x, "C")
    return X((t * s.x + 2 * vr.lmo(w, vr.grad(w, s.x, "f"), "C")) / (t + 2))


def divergence(s, w, h):
    return bregman(w, vr.optimum(w), s.x, "k")


@example(X, {"gamma": 3}, steps=5, functions={"f": "convex", "k": "convex"}, objective=["f"], initial=divergence)
def bregman_proximal_point(s, w, h, t):
    return X(vr.implicit(w, vr.grad(w, s.x, "k"), 0, {"f": h.gamma, "k": 1}))


def gap_in_set(s, w, h):
    vr.require_in(w, s.x, "C")
    return vr.gap(w, s.x)


def gap_and_divergence(s, w, h):
    return vr.gap(w, s.x, "f") + divergence(s, w, h)


@example(
    XY,
    {"a": estimate_weights(1, [1] * 5)},
    steps=5,
    functions={"f": SMOOTH, "C": "indicator", "k": ("strongly_convex", 1, 1)},
    objective=["f", "C"],
    initial=gap_and_divergence,
    measure=gap_in_set,
)
def improved_interior_algorithm(s, w, h, t):
    g = vr.grad(w, s.x + h.a * (s.y - s.x), "f")
    y = vr.implicit(w, vr.grad(w, s.y, "k") - g / h.a, 0, {"C": 1, "k": 1})
    return XY(s.x + h.a * (y - s.x), y)


def kernel_divergence(s, w, h):
    return sum(bregman(w, vr.optimum(w), s.x, name) for name in "fd")


def divergence_of_move(s, w, h):
    return sum(bregman(w, s.y, s.x, name) for name in "fd")


# f is 1-smooth relative to a kernel if the kernel is f + d with a convex d.
RELATIVE = {
    "functions": {"f": "convex", "d": "convex", "C": "indicator"},
    "objective": ["f", "C"],
    "initial": kernel_divergence,
}


@example(
    XY,
    {"gamma": 1},
    called="no_lips_in_bregman_divergence",
    steps=10,
    measure=divergence_of_move,
    take="best_after",
    **RELATIVE,
)
@example(XY, {"gamma": 0.5}, called="no_lips_in_function_value", steps=3, **RELATIVE)
def no_lips(s, w, h, t):
    mirrored = (1 - h.gamma) * vr.grad(w, s.x, "f") + vr.grad(w, s.x, "d")
    return XY(vr.implicit(w, mirrored, 0, {"C": 1, "f": 1, "d": 1}), s.x)
