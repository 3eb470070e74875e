"""Find a stationary point of a nonconvex function."""

import verify_rates as vr
from from_pepit.registry import SMOOTH, XY, X, bregman, family
from from_pepit.unconstrained import gradient_descent

example = family("nonconvex")

example(
    X, {"gamma": 1}, steps=5, functions="smooth", initial=vr.Fall("function_gap"), measure="grad_norm", take="best"
)(gradient_descent)

for name, ending in {"naive": "", "intermediate": "_cut", "expensive": "_refined"}.items():
    called, functions = f"gradient_descent_quadratic_lojasiewicz_{name}", f"smooth_lojasiewicz{ending}"
    example(X, {"gamma": 1}, called=called, steps=1, functions=functions, mu=0.2, initial="function_gap")(
        gradient_descent
    )


def difference(w, x):
    return vr.gap(w, x, "p") - vr.gap(w, x, "q")


def slope_of_difference(s, w, h):
    """The start y is at most 1 above the infimum of p - q.  A gradient step from x cannot go below this infimum."""
    slope = vr.sqnorm(w, vr.grad(w, s.x, "p") - vr.grad(w, s.x, "q"))
    vr.require(w, difference(w, s.y) - difference(w, s.x) + slope / (2 * h.L), "<=", 1)
    return slope


@example(
    XY,
    {"L": 1.9},
    steps=5,
    functions={"p": (SMOOTH, 2, 0.15), "q": (SMOOTH, 5, 0.1)},
    objective=(),
    initial="none",
    measure=slope_of_difference,
    take="best",
)
def difference_of_convex_algorithm(s, w, h, t):
    return XY(vr.implicit(w, vr.grad(w, s.x, "q"), 0, {"p": 1}), s.y)


def difference_on_set(s, w, h):
    return difference(w, s.x) + vr.gap(w, s.x, "C")


def divergence_forward(s, w, h):
    return sum(bregman(w, s.x, s.y, name) for name in "pq")


def divergence_backward(s, w, h):
    return sum(bregman(w, s.y, s.x, name) for name in "pq")


# p - q is 1-smooth relative to the kernel p + q.
RELATIVE = {
    "functions": {"p": "convex", "q": "convex", "C": "indicator"},
    "objective": (),
    "initial": vr.Fall(difference_on_set),
}


@example(XY, {"gamma": 1}, called="no_lips_2", steps=3, measure=divergence_backward, take="best_after", **RELATIVE)
@example(XY, {"gamma": 0.5}, called="no_lips_1", steps=5, measure=divergence_forward, take="best_after", **RELATIVE)
def no_lips(s, w, h, t):
    mirrored = (1 - h.gamma) * vr.grad(w, s.x, "p") + (1 + h.gamma) * vr.grad(w, s.x, "q")
    return XY(vr.implicit(w, mirrored, 0, {"C": 1, "p": 1, "q": 1}), s.x)
