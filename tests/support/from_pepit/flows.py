"""Differential equations.

The step adds the velocity to the state, and the measure is the derivative of a Lyapunov function.
"""

from math import sqrt
from typing import NamedTuple

import verify_rates as vr
from from_pepit.registry import X, family

example = family("flows")
AT_ANY_STATE = {"steps": 1, "start": "free", "take": "run"}
CONVEX = {"functions": "convex", "initial": "none"} | AT_ANY_STATE
STRONGLY = {"functions": "strongly_convex", "mu": 0.1} | AT_ANY_STATE


def slope_of_gap(states, w, h):
    s, moved = states
    return vr.inner(w, vr.grad(w, s.x, "f"), moved.x - s.x)


def slope_of_potential(states, w, h):
    """The derivative of ``T (f - f*) + ||x - x*||^2 / 2`` at the time T."""
    s, moved = states
    return vr.gap(w, s.x) + h.T * slope_of_gap(states, w, h) + vr.inner(w, s.x - vr.optimum(w), moved.x - s.x)


@example(
    X, called="gradient_flow_strongly_convex", measure=slope_of_gap, initial=[("function_gap", "==", 1)], **STRONGLY
)
@example(X, {"T": 2.5}, called="gradient_flow_convex", measure=slope_of_potential, **CONVEX)
def gradient_flow(s, w, h, t):
    return X(s.x - vr.grad(w, s.x, "f"))


class Moving(NamedTuple):
    x: vr.Shared
    v: vr.Shared


def slope_of_fast_potential(states, w, h):
    """The derivative of ``T^2 (f - f*) + ||2 (x - x*) + T v||^2 / 2`` at the time T."""
    s, moved = states
    square = vr.inner(w, 2 * (s.x - vr.optimum(w)) + h.T * s.v, 3 * s.v + h.T * (moved.v - s.v))
    return 2 * h.T * vr.gap(w, s.x) + h.T**2 * slope_of_gap(states, w, h) + square


def ahead(s, w, h):
    return h.friction / 2 * (s.x - vr.optimum(w)) + s.v


def energy(s, w, h):
    return vr.gap(w, s.x) + vr.sqnorm(w, ahead(s, w, h)) / 2


def slope_of_energy(states, w, h):
    now, moved = (ahead(s, w, h) for s in states)
    return slope_of_gap(states, w, h) + vr.inner(w, now, moved - now)


@example(
    Moving,
    {"friction": 2 * sqrt(0.1)},
    called="accelerated_gradient_flow_strongly_convex",
    measure=slope_of_energy,
    initial=[(energy, "==", 1)],
    **STRONGLY,
)
@example(
    Moving,
    {"friction": 3 / 3.4, "T": 3.4},
    called="accelerated_gradient_flow_convex",
    measure=slope_of_fast_potential,
    **CONVEX,
)
def accelerated_gradient_flow(s, w, h, t):
    return Moving(s.x + s.v, s.v - h.friction * s.v - vr.grad(w, s.x, "f"))
