"""Minimise one convex function."""

from fractions import Fraction
from math import hypot, sqrt
from typing import NamedTuple

import verify_rates as vr
from from_pepit.registry import SMOOTH, XY, XYZ, X, away, estimate_weights, family, theta

example = family("unconstrained")
GROWTH = "convex_quadratic_growth"
NOISY = {"delta": 1 - 0.1**2}  # a relative error of 0.1 is a contractive compressor


def silver(levels):
    """The 2^levels - 1 silver steps for convex functions, times L."""
    return [*silver(levels - 1), 1 + (1 + sqrt(2)) ** (levels - 2), *silver(levels - 1)] if levels else []


def silver_strongly(levels, L, mu):
    """The 2^levels silver steps for strongly convex functions."""

    def step(u):
        return (1 / L + u / mu) / (1 + u)

    z, front = mu / L, []
    for _ in range(levels):
        stretch = 1 - z + hypot(1, 1 - z)
        front, z = [*front, step(z / stretch), *front], z * stretch
    return [*front, step(z)]


def decreasing(t):
    """The step 1/u, where ``u (u - u_before) = 2``."""
    before = 1 / decreasing(t - 1) if t else 1
    return 2 / (before + sqrt(before**2 + 8))


@example(
    X,
    {"gamma": 0.1},
    called="subgradient_method_rsi_eb",
    steps=4,
    functions="secant_error_bound",
    mu=0.1,
    measure="distance",
)
@example(
    X, {"gamma": 1 / sqrt(28)}, called="subgradient_method", steps=6, functions="convex_lipschitz", L=2, take="best"
)
@example(
    X,
    {"gamma": silver_strongly(3, 3.2, 0.1)},
    called="gradient_descent_silver_stepsize_strongly_convex",
    steps=8,
    L=3.2,
    mu=0.1,
    measure="distance",
)
@example(
    X, {"gamma": [step / 10 for step in silver(3)]}, called="gradient_descent_silver_stepsize_convex", steps=7, L=10
)
@example(X, {"gamma": decreasing}, called="gradient_descent_qg_convex_decreasing", steps=6, functions=GROWTH)
@example(X, {"gamma": 0.2}, called="gradient_descent_qg_convex", steps=4, functions=GROWTH)
@example(X, {"gamma": 1 / 3}, called="gradient_descent_quadratics", steps=4, functions="quadratic", L=3, mu=0.3)
@example(X, {"gamma": 1 / 3}, steps=4, L=3)
def gradient_descent(s, w, h, t):
    return X(s.x - h.gamma * vr.grad(w, s.x, "f"))


@example(X, {"gamma": 2 / 1.19}, steps=2, mu=0.1, compressor=NOISY, initial="function_gap")
def inexact_gradient_descent(s, w, h, t):
    return X(s.x - h.gamma * vr.compress(w, vr.grad(w, s.x, "f")))


@example(X, steps=2, mu=0.1, initial="function_gap")
def gradient_exact_line_search(s, w, h, t):
    return X(vr.line_search(w, s.x, vr.grad(w, s.x, "f")))


@example(X, steps=2, mu=0.1, compressor=NOISY, initial="function_gap")
def inexact_gradient_exact_line_search(s, w, h, t):
    return X(vr.line_search(w, s.x, vr.compress(w, vr.grad(w, s.x, "f"))))


class Span(NamedTuple):
    x: vr.Shared
    gradients: vr.SharedQueue


@example(Span, {"tau": 12}, called="conjugate_gradient_qg_convex", steps=12, functions=GROWTH)
@example(Span, {"tau": 2}, steps=2)
def conjugate_gradient(s, w, h, t):
    gradients, _ = vr.delay(w, s.gradients, vr.grad(w, s.x, "f"))
    return Span(vr.line_search(w, s.x, gradients), gradients)


@example(
    XY,
    {"gamma": [1 / (t + 2) for t in range(5)], "beta": [t / (t + 2) for t in range(5)]},
    called="heavy_ball_momentum_qg_convex",
    steps=5,
    functions=GROWTH,
)
@example(XY, {"gamma": 0.5, "beta": sqrt(0.95 * 0.5)}, steps=2, mu=0.1, initial="function_gap")
def heavy_ball_momentum(s, w, h, t):
    return XY(s.x + h.beta * (s.x - s.y) - h.gamma * vr.grad(w, s.x, "f"), s.x)


def gap_and_distance(s, w, h):
    return vr.gap(w, s.x) + h.c / 2 * away(w, s.x)


@example(
    XY,
    {"beta": (sqrt(10) - 1) / (sqrt(10) + 1), "c": 0.1},
    called="accelerated_gradient_strongly_convex",
    steps=2,
    mu=0.1,
    initial=gap_and_distance,
)
@example(XY, {"beta": lambda t: t / (t + 3)}, called="accelerated_gradient_convex_simplified", steps=1)
@example(XY, {"beta": lambda t: (theta(t) - 1) / theta(t + 1)}, called="accelerated_gradient_convex", steps=1)
def accelerated_gradient(s, w, h, t):
    x = s.y - vr.grad(w, s.y, "f")
    return XY(x, x + h.beta * (x - s.x))


@example(XY, {"beta": [t / (t + 3) for t in range(5)]}, steps=5, compressor=NOISY)
def inexact_accelerated_gradient(s, w, h, t):
    x = s.y - vr.compress(w, vr.grad(w, s.y, "f"))
    return XY(x, x + h.beta * (x - s.x))


@example(XY, {"L": 3, "N": 4}, steps=4, L=3)
def optimized_gradient(s, w, h, t):
    y = s.x - vr.grad(w, s.x, "f") / h.L
    return XY(y + ((theta(t) - 1) * (y - s.y) + theta(t) * (y - s.x)) * (1 / theta(t + 1, h.N)), y)


@example(XY, {"L": 3, "N": 4}, steps=4, L=3, initial="function_gap", measure="grad_norm")
def optimized_gradient_for_gradient(s, w, h, t):
    now, then = theta(h.N - t, h.N), theta(h.N - t - 1)
    y = s.x - vr.grad(w, s.x, "f") / h.L
    return XY(y + (2 * then - 1) / (2 * now - 1) * ((1 - 1 / now) * (y - s.y) + y - s.x), y)


def item_weight(k, q):
    if k == 0:
        return 0.0
    A = item_weight(k - 1, q)
    return ((sqrt(1 + A) + sqrt(1 + q * A)) / (1 - q)) ** 2


@example(XY, {"q": 0.001}, steps=15, mu=0.001, measure="distance")
def information_theoretic_exact_method(s, w, h, t):
    A, after = item_weight(t, h.q), item_weight(t + 1, h.q)
    point = s.x + A / ((1 - h.q) * after) * (s.y - s.x)
    g = vr.grad(w, point, "f")
    return XY(s.x + sqrt(after / (1 + h.q * after)) * (h.q * (point - s.x) - g), point - g)


@example(XYZ, {"rho": 1 - sqrt(0.1)}, steps=4, mu=0.1)
def triple_momentum(s, w, h, t):
    push = h.rho**2 / (2 - h.rho) * (s.y - s.z)
    y = s.y + push - (1 + h.rho) * vr.grad(w, s.y + push / (1 + h.rho), "f")
    return XYZ(s.y + (y - s.y) / (1 - h.rho**2), y, s.y)


def robust_move(s, w, h):
    """Where robust momentum takes its gradient, and its next point.  L is 1."""
    gamma, push = (1 - h.rho) ** 2 * (1 + h.rho) / h.mu, h.rho**3 / (1 - h.mu) * (s.x - s.y)
    point = s.x + push / gamma
    return point, s.x + push - gamma * vr.grad(w, point, "f")


def robust_lyapunov(s, w, h):
    point, x = robust_move(s, w, h)
    weight = h.mu * (1 - h.rho**2 - h.mu) / (2 * h.rho * (1 - h.rho))
    slope = vr.grad(w, point, "f") - h.mu * (point - vr.optimum(w))
    height = vr.gap(w, point) - h.mu / 2 * away(w, point)
    return weight * away(w, s.x + (x - s.x) / (1 - h.rho**2)) + (1 - h.mu) * height - vr.sqnorm(w, slope) / 2


@example(
    XY,
    {"mu": 0.1, "rho": 0.98 - 0.8 * sqrt(0.1)},
    steps=1,
    mu=0.1,
    start="free",
    initial=robust_lyapunov,
    measure=robust_lyapunov,
)
def robust_momentum(s, w, h, t):
    return XY(robust_move(s, w, h)[1], s.x)


@example(X, {"gamma": 3}, steps=4, functions="convex")
def proximal_point(s, w, h, t):
    return X(vr.prox(w, s.x, h.gamma))


GROWING = [Fraction(10 * k, 11) for k in (1, 2, 3)]


@example(
    XY,
    {"gamma": GROWING, "a": estimate_weights(5, GROWING), "c": 5},
    steps=3,
    functions="convex",
    initial=gap_and_distance,
)
def accelerated_proximal_point(s, w, h, t):
    point = s.x + h.a * (s.y - s.x)
    x = vr.prox(w, point, h.gamma)
    return XY(x, s.y + (x - point) / h.a)


@example(X, {"gamma": [1, 0.5, 0.1] * 3}, steps=9, functions="block_smooth", L=[1, 2, 10])
def cyclic_coordinate_descent(s, w, h, t):
    return X(s.x - h.gamma * vr.part(w, vr.grad(w, s.x, "f"), t % 3, 3))


@example(X, {"gamma": 1 / sqrt(7), "eps": 0.1, "M": 2, "N": 6}, steps=6, functions="convex", take="best")
def epsilon_subgradient_method(s, w, h, t):
    g, eps = vr.epsilon_subgradient(w, s.x, "f")
    vr.require(w, eps, "<=", h.eps)
    vr.require(w, vr.sqnorm(w, g), "<=", h.M**2)
    x = s.x - h.gamma * g
    if t == h.N - 1:
        vr.require(w, vr.sqnorm(w, vr.grad(w, x)), "<=", h.M**2)
    return X(x)


def composed_gradient(w, x):
    return vr.adjoint(w, vr.grad(w, vr.apply(w, x, "M"), "g"), "M")


def composed_gap(s, w, h):
    """The gap of g(M x), where y is a minimiser."""
    vr.require(w, composed_gradient(w, s.y), "==", 0)
    return vr.gap(w, vr.apply(w, s.x, "M"), "g") - vr.gap(w, vr.apply(w, s.y, "M"), "g")


@example(
    XY,
    {"gamma": 1 / 3},
    steps=3,
    functions={"g": (SMOOTH, 3, 0.3), "M": "linear_operator"},
    objective=(),
    start="free",
    initial="pair_distance",
    measure=composed_gap,
)
def gradient_descent_lc(s, w, h, t):
    return XY(s.x - h.gamma * composed_gradient(w, s.x), s.y)
