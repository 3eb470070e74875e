"""The optimised gradient method, for the tests of potentials and of their certificates."""

import math
from typing import NamedTuple

from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Shared, gap, grad, mean


class Two(NamedTuple):
    x: Shared
    y: Shared


class Triple(NamedTuple):
    gamma: float
    a: float
    b: float


def _ogm(s, w, h, t):
    x = s.y - h.gamma * mean(w, grad(w, s.y))
    return Two(x=x, y=x + h.a * (x - s.x) + h.b * (x - s.y))


def at_y(s, w, h):
    return gap(w, s.y)


OGM = Method("ogm", _ogm, Two, Triple, ("x", "y"))


def thetas(N):
    made = [1.0]
    for i in range(N):
        made.append((1 + math.sqrt(1 + (4 if i < N - 1 else 8) * made[-1] ** 2)) / 2)
    return made
