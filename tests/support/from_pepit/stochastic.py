"""One random step, in expectation.

The terms of a finite sum are workers, so their number does not enlarge the program.
"""

from math import sqrt
from typing import NamedTuple

import verify_rates as vr
from from_pepit.registry import SMOOTH, X, away, bregman, family

example = family("stochastic")
ONE_OF_FIVE = {"steps": 1, "mu": 0.1, "n": 5, "sampled": 1, "measure": "distance"}


@example(X, {"gamma": 2.3}, called="sgd_overparametrized", **ONE_OF_FIVE)
@example(X, {"gamma": 0.7}, zeta2_star=1, initial_value=4, **ONE_OF_FIVE)
def sgd(s, w, h, t):
    return X(s.x - h.gamma * vr.mean(w, vr.grad(w, s.x)))


class Table(NamedTuple):
    """A step shows every outcome at once: row i is the result if term i is drawn."""

    x: vr.Shared
    y: vr.PerWorker  # the next model
    z: vr.PerWorker  # the table; only the drawn row changes


def expected(error):
    """The question for the Lyapunov function ``c ||x - x*||^2 + error(table)``."""

    def lyapunov(s, w, h):
        return h.c * away(w, s.x) + error(s, w, h)

    def expected_lyapunov(states, w, h):
        old, new = (error(s, w, h) for s in states)
        return h.c * vr.sqnorm(w, states[1].y - vr.spread(w, vr.optimum(w))) + old + (new - old) / h.n

    return {
        "steps": 1,
        "start": "free",
        "zeta2_star": None,
        "initial": lyapunov,
        "measure": expected_lyapunov,
        "take": "run",
    }


def stale_points(s, w, h):
    return bregman(w, s.z, vr.spread(w, vr.optimum(w)), "f")


@example(
    Table,
    {"gamma": 1 / 3, "c": 9 / 29, "n": 5},
    n=5,
    functions={"f": SMOOTH, "h": "convex"},
    mu=0.1,
    **expected(stale_points),
)
def saga(s, w, h, t):
    x, old = vr.spread(w, s.x), vr.grad(w, s.z)
    g = vr.grad(w, x) - old + vr.spread(w, vr.mean(w, old))
    return Table(s.x, vr.prox(w, x - h.gamma * g, h.gamma, "h"), x)


class Slopes(NamedTuple):
    x: vr.Shared
    y: vr.PerWorker
    g: vr.PerWorker  # the table holds gradients


def stale_gradients(s, w, h):
    return vr.sqnorm(w, s.g - vr.grad(w, vr.optimum(w)))


@example(Slopes, {"gamma": (sqrt(4081) - 9) / 20, "c": 0.01, "n": 10}, n=10, mu=0.01, **expected(stale_gradients))
def point_saga(s, w, h, t):
    y = vr.prox(w, vr.spread(w, s.x - h.gamma * vr.mean(w, s.g)) + h.gamma * s.g, h.gamma)
    return Slopes(s.x, y, vr.grad(w, y))


def potential_before(s, w, h):
    return 2.5 * vr.gap(w, s.x) + away(w, s.x) / 2


def potential_after(s, w, h):
    return 3 * vr.gap(w, s.x) + away(w, s.x) / 2


@example(
    X,
    {"gamma": 2 / 1.1},
    called="randomized_coordinate_descent_smooth_strongly_convex",
    steps=1,
    mu=0.1,
    measure="distance",
)
@example(
    X,
    {"gamma": 1},
    called="randomized_coordinate_descent_smooth_convex",
    steps=1,
    initial=potential_before,
    measure=potential_after,
)
def randomized_coordinate_descent(s, w, h, t):
    return X(s.x - h.gamma * vr.part(w, vr.grad(w, s.x, "f"), int(vr.chance(w, 0.5)), 2))
