"""A step like that of Adam, for the tests of printed rates and of their certificates."""

from typing import NamedTuple

import verify_rates as vr


class Hyper(NamedTuple):
    gamma: float


class Moments(NamedTuple):
    x: vr.Shared
    m: vr.Shared
    v: vr.Shared
    other: vr.Shared


def moments(s, w):
    g = w.mean(w.grad(s.x))
    return 0.5 * s.m + 0.5 * g, 0.75 * s.v + 0.25 * w.times(g, g), g


def two_fields(s, w, h, t):
    m, v, g = moments(s, w)
    other = 0.75 * s.other + 0.25 * w.times(g, g)
    a, b = w.divide(m, w.sqrt(v) + 1), w.divide(m, w.sqrt(other + 1))
    return Moments(s.x - h.gamma * (a + 16 * (a - b)), m, v, other)
