"""The registry of the examples, and the states and measures that several families use."""

from dataclasses import dataclass
from math import sqrt
from typing import Any, NamedTuple

import verify_rates as vr
from verify_rates.solvers.method import Method
from verify_rates.theory._worst_case.result import WorstCase

# Our file of each family, and PEPit's folder.
FAMILIES = {
    "unconstrained": "unconstrained_convex_minimization",
    "composite": "composite_convex_minimization",
    "nonconvex": "nonconvex_optimization",
    "stochastic": "stochastic_and_randomized_convex_minimization",
    "monotone": "monotone_inclusions_variational_inequalities",
    "fixed_point": "fixed_point_problems",
    "potentials": "potential_functions",
    "inexact_prox": "inexact_proximal_methods",
    "adaptive": "adaptive_methods",
    "low_dimension": "low_dimensional_worst_cases_scenarios",
    "flows": "continuous_time_models",
    "online": "online_learning",
    "tutorials": "tutorials",
}
SMOOTH = "smooth_strongly_convex"


@dataclass(frozen=True)
class Example:
    """The arguments of one call of ``vr.worst_case``."""

    method: Method
    hyper: dict[str, Any]
    question: dict[str, Any]

    def solve(self, **changes: Any) -> WorstCase:
        return vr.worst_case(self.method, self.hyper, **self.question | changes)


EXAMPLES: dict[str, Example] = {}


def family(name: str):
    """A decorator that registers the step functions of a family, under the names of PEPit's files.

    It does not call ``vr.method``, so the examples stay out of the catalogue of methods.
    The fields x, y and z start at x0.
    """

    def example(state, hyper=None, *, called="", **question):
        def register(step):
            fields = [(key, int if key == "tau" else float) for key in hyper or {}]
            points = tuple(key for key in state._fields if key in ("x", "y", "z"))
            method = Method(step.__name__, step, state, NamedTuple("Hyper", fields), points)
            EXAMPLES[f"{name}/{called or step.__name__}"] = Example(method, hyper or {}, {"n": 1} | question)
            return step

        return register

    return example


class X(NamedTuple):
    x: vr.Shared


class XY(NamedTuple):
    x: vr.Shared
    y: vr.Shared


class XYZ(NamedTuple):
    x: vr.Shared
    y: vr.Shared
    z: vr.Shared


# Two runs of one method, x and y, from any two points: how far apart do they end?
TWO_RUNS = {"start": "free", "objective": (), "initial": "pair_distance", "measure": "pair_distance"}


def away(w, x):
    """The squared distance to x*."""
    return vr.sqnorm(w, x - vr.optimum(w))


def bregman(w, x, y, of):
    """The Bregman divergence of a function: its height at x above its tangent at y."""
    return vr.gap(w, x, of) - vr.gap(w, y, of) - vr.inner(w, vr.grad(w, y, of), x - y)


def last_move(states, w, h):
    return vr.sqnorm(w, states[-1].x - states[-2].x)


def theta(k, last=None):
    """Nesterov's sequence.  The optimised gradient method enlarges its last member."""
    return (1 + sqrt(1 + (8 if k == last else 4) * theta(k - 1) ** 2)) / 2 if k else 1


def estimate_weights(curvature, steps):
    """The weights a of an estimate sequence, ``a^2 = (1 - a) c step``, where c shrinks by ``1 - a`` in every step."""
    weights = []
    for step in steps:
        weights.append(2 / (1 + sqrt(1 + 4 / (curvature * step))))
        curvature *= 1 - weights[-1]
    return weights
