"""A potential does not rise in one step from any state.  L is 1."""

from fractions import Fraction
from math import sqrt

import verify_rates as vr
from from_pepit.registry import XY, X, away, family
from from_pepit.unconstrained import gradient_descent

example = family("potentials")


def rise_of(potential):
    """The question for ``potential(s, w, h, k)``, where k is 0 before the step and 1 after it."""

    def rise(states, w, h):
        return potential(states[1], w, h, 1) - potential(states[0], w, h, 0)

    return {"steps": 1, "start": "free", "initial": "none", "measure": rise, "take": "run"}


def simple(s, w, h, k):
    return (h.N + k) * vr.gap(w, s.x) + away(w, s.x) / 2


def with_gradient(s, w, h, k):
    N = h.N + k
    return (2 * N + 1) * vr.gap(w, s.x) + N * (N + 2) * vr.sqnorm(w, vr.grad(w, s.x)) + away(w, s.x)


example(X, {"gamma": 1, "N": 10}, called="gradient_descent_lyapunov_1", **rise_of(simple))(gradient_descent)
example(X, {"gamma": 1, "N": 10}, called="gradient_descent_lyapunov_2", **rise_of(with_gradient))(gradient_descent)


def accelerated(s, w, h, k):
    """The weight before the step is 100.

    We write it as ``theta^2 - theta``, so that the rounding of theta breaks no identity.
    """
    return h.theta * (h.theta - 1 + k) * vr.gap(w, s.x) + away(w, s.y) / 2


@example(XY, {"theta": Fraction((1 + sqrt(401)) / 2)}, **rise_of(accelerated))
def accelerated_gradient_method(s, w, h, t):
    point = s.x + (s.y - s.x) / h.theta
    g = vr.grad(w, point, "f")
    return XY(point - g, s.y - h.theta * g)
