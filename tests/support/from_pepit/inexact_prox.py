"""Proximal steps with a relative error."""

import verify_rates as vr
from from_pepit.composite import SUM, distance_to_fixed_point
from from_pepit.registry import XY, X, family, theta

example = family("inexact_prox")


@example(X, {"gamma": 10, "sigma": 0.65}, steps=8, functions="convex")
def relatively_inexact_proximal_point_algorithm(s, w, h, t):
    return X(vr.prox(w, s.x, h.gamma, error=h.sigma))


@example(
    X,
    {"gamma": 1.4, "sigma": 0.2},
    steps=5,
    functions=SUM,
    L=5,
    mu=0.1,
    initial=distance_to_fixed_point,
    measure=distance_to_fixed_point,
)
def partially_inexact_douglas_rachford_splitting(s, w, h, t):
    u = vr.free(w, s.x)
    pull = h.gamma * vr.grad(w, u, "f")
    v = vr.prox(w, u - pull, h.gamma, "h")
    vr.require(w, vr.sqnorm(w, u + pull - s.x), "<=", h.sigma**2 * vr.sqnorm(w, v + pull - s.x))
    return X(s.x + v - u)


@example(XY, {"gamma": 1 / 1.3, "zeta": 0.45}, steps=11, functions=SUM, L=1.3)
def accelerated_inexact_forward_backward(s, w, h, t):
    """Any x and any slope v will do, if their duality gap in the proximal problem is small."""
    point = s.x + (s.y - s.x) * (1 / theta(t))
    x = vr.free(w, vr.optimum(w))
    v, eps = vr.epsilon_subgradient(w, x, "h")
    move = h.gamma * (vr.grad(w, point, "f") + v)
    vr.require(w, vr.sqnorm(w, x + move - point) + 2 * h.gamma * eps, "<=", h.zeta**2 * vr.sqnorm(w, move))
    return XY(x, s.y - (1 - h.zeta**2) * theta(t) * move)
