"""Worst cases with an instance in few dimensions."""

from functools import partial
from typing import NamedTuple

import verify_rates as vr
from from_pepit.composite import frank_wolfe
from from_pepit.fixed_point import MAP, halpern_iteration
from from_pepit.registry import SMOOTH, XY, X, family, last_move
from from_pepit.unconstrained import (
    NOISY,
    gradient_descent,
    inexact_gradient_descent,
    optimized_gradient,
    proximal_point,
)

example = partial(family("low_dimension"), low_rank=True)

example(X, {"gamma": 1}, steps=5, functions="smooth", initial="gap_to_last", measure="grad_norm", take="best")(
    gradient_descent
)
example(X, {"gamma": 2 / 1.19}, called="inexact_gradient", steps=6, mu=0.1, compressor=NOISY, initial="function_gap")(
    inexact_gradient_descent
)
example(XY, {"L": 3, "N": 4}, steps=4, L=3)(optimized_gradient)
example(X, steps=10, functions={"f": SMOOTH, "C": ("bounded_indicator", 1)}, initial="none")(frank_wolfe)
example(X, {"gamma": 2.2}, steps=11, functions="monotone", measure=last_move, take="run")(proximal_point)
example(XY, {"r": 1}, steps=10, functions=MAP, measure="grad_norm")(halpern_iteration)

SETS = {"A": "indicator", "B": "indicator"}


def distance_to_set(s, w, h):
    return vr.sqnorm(w, s.x - vr.prox(w, s.x, 1, "A"))


def between_projections(s, w, h):
    return vr.sqnorm(w, vr.prox(w, s.x, 1, "A") - vr.prox(w, s.x, 1, "B"))


@example(X, steps=10, functions=SETS, measure=distance_to_set)
def alternate_projections(s, w, h, t):
    return X(vr.prox(w, vr.prox(w, s.x, 1, "A"), 1, "B"))


@example(X, steps=10, functions=SETS, measure=between_projections)
def averaged_projections(s, w, h, t):
    return X((vr.prox(w, s.x, 1, "A") + vr.prox(w, s.x, 1, "B")) / 2)


class Corrected(NamedTuple):
    x: vr.Shared
    a: vr.Shared  # what the last projection on A took away
    b: vr.Shared


@example(Corrected, steps=10, functions=SETS, measure=distance_to_set)
def dykstra(s, w, h, t):
    half = vr.prox(w, s.x + s.a, 1, "A")
    x = vr.prox(w, half + s.b, 1, "B")
    return Corrected(x, s.a + s.x - half, s.b + half - x)
