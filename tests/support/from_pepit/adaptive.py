"""Polyak's step size depends on the point.

So we fix the step, and we keep the points at which the rule gives this step.  L is 1.
"""

import verify_rates as vr
from from_pepit.registry import X, family

example = family("adaptive")


@example(X, {"gamma": 2 / 1.1}, steps=1, mu=0.1, measure="distance")
def polyak_steps_in_distance_to_optimum(s, w, h, t):
    g = vr.grad(w, s.x, "f")
    vr.require(w, h.gamma * vr.sqnorm(w, g), "==", 2 * vr.gap(w, s.x))
    return X(s.x - h.gamma * g)


@example(X, {"gamma": 2 / 1.1}, steps=1, mu=0.1, initial="function_gap")
def polyak_steps_in_function_value(s, w, h, t):
    g = vr.grad(w, s.x, "f")
    vr.require(w, vr.sqnorm(w, g), "==", 2 * (2 - h.gamma) * vr.gap(w, s.x))
    return X(s.x - h.gamma * g)
