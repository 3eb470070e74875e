"""A problem with the constants that a theorem may use, and the hard function that has the same ones."""

from __future__ import annotations

import math
from collections.abc import Collection
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np

from verify_rates._compare.words import problem_in_words
from verify_rates.errors import Unsupported
from verify_rates.problems._hard import Hard
from verify_rates.problems.base import Problem
from verify_rates.solvers._operators.measures import State
from verify_rates.solvers.engine.plan import Measure
from verify_rates.solvers.oracle import Oracle
from verify_rates.solvers.words import World, grad, mean, spread, sqnorm
from verify_rates.theory.quadratic._prediction import QuadraticModel, quadratic_model

HARD_TARGETS = {True: 0.01, False: 0.05}  # share of the first error, with and without strong convexity
FLAT_CURVATURE = 0.1  # of L, where the class has no mu
# Noise in the flat coordinates costs most distance, and noise in the steep ones most gradient.
FLAT_SHARES = {True: 0.6, False: 0.2}
AT_MINIMISER = 0.5  # share of a limit on the heterogeneity that the hard function has at x*
LEAST_DIMENSION = 3
NUDGE = 1e-9  # the size of an entry of a start next to the origin; too small to change a constant


@dataclass(frozen=True)
class Testbed:
    """A problem as a member of a class.

    Attributes
    ----------
    convex : the class is that of strongly convex functions; otherwise that of smooth ones.
    target : the accuracy, as a share of the first error.
    is_hard : it is our own hard function, and not the user's problem.
    remark : what tells it from another problem of the same name.
    allocates : the workers keep the sum of their vectors, and the task is to make their gradients equal.
    is_nudged : the runs start at a random point next to the origin.
    """

    __test__ = False  # for pytest

    problem: Oracle
    convex: bool
    target: float
    is_hard: bool = False
    remark: str = ""
    allocates: bool = False
    is_nudged: bool = False

    @property
    def name(self) -> str:
        name = problem_in_words(self.problem)
        return f"{name} ({self.remark})" if self.remark else name

    @property
    def measure(self) -> str | Measure:
        """The error of the task."""
        if self.allocates:
            return gradient_spread
        return "distance" if self.convex else "grad_norm"

    @property
    def model(self) -> QuadraticModel:
        """The problem's quadratic model.  Unsupported says why there is none."""
        if self.allocates:
            raise Unsupported("the quadratic model lies around a common minimiser, which an allocation does not seek")
        if isinstance(self._model, Unsupported):
            raise self._model
        return self._model

    @cached_property
    def _model(self) -> QuadraticModel | Unsupported:
        try:
            return quadratic_model(self.problem)
        except Unsupported as why:
            return why

    @cached_property
    def identity(self) -> list[object]:
        """What tells it from the others of a comparison."""
        problem = described(self.problem) or self.problem.name
        return [problem, self.convex, self.target, self.is_hard, self.allocates, self.is_nudged]

    @cached_property
    def start(self) -> np.ndarray:
        if self.is_nudged:
            return NUDGE * np.random.default_rng(0).standard_normal(self.problem.d)
        return np.asarray(getattr(self.problem, "start", np.zeros(self.problem.d)))

    @cached_property
    def values(self) -> dict[str, float]:
        """The letters of the class that are known and finite."""
        problem, constants = self.problem, self.problem.constants
        values = {
            "n": problem.n,
            "d": problem.d,
            "L": constants.L_max,
            "sigma2": constants.sigma2_sup if problem.stochastic else 0.0,
            "zeta2_sup": constants.zeta2_sup,
            "F0": problem.value(self.start) - constants.f_star[0],
            "G0": np.sum(problem.grads(self.start).mean(axis=0) ** 2),
        }
        if self.allocates:
            values["Z0"] = np.sum(problem.grads(self.start).var(axis=0))
        if self.convex:
            distance = np.sum((self.start - constants.x_star) ** 2)
            values |= {"mu": constants.mu_min, "zeta2_star": constants.zeta2_star, "D": distance}
        return {name: float(value) for name, value in values.items() if value is not None and math.isfinite(value)}

    def settling_steps(self, gamma: float, eps: float) -> float:
        """About the steps in which exact gradient steps of this size reach the accuracy on the hard function."""
        if self.convex:
            return math.log(1 / self.target) / (2 * gamma * self.values["mu"])
        return self.values.get("F0", self.values["G0"] / self.values.get("L", 1.0)) / (gamma * eps)

    def twin(self, within: Collection[str] = ("D", "F0")) -> Testbed:
        """The hard function of the same class.  It starts as far away as the letters ``within`` allow."""
        values = self.values
        everywhere = values.get("zeta2_sup")
        at_minimiser = values.get("zeta2_star", AT_MINIMISER * (everywhere or 0.0))
        unit = Hard(
            n=self.problem.n,
            d=max(self.problem.d, LEAST_DIMENSION),
            L=values["L"],
            mu=values.get("mu", FLAT_CURVATURE * values["L"]),
            sigma2=values.get("sigma2", 0.0),
            zeta2_star=at_minimiser if self.problem.n > 1 else 0.0,
            zeta2_sup=None if everywhere is None else max(everywhere, at_minimiser),
            flat=FLAT_SHARES[self.convex],
        )
        of_unit = {"D": 1.0, "F0": unit.value(unit.start), "G0": np.sum(unit.grads(unit.start).mean(axis=0) ** 2)}
        limiting = values.keys() & within  # a nonconvex problem has no D
        distance = min(values[letter] / size for letter, size in of_unit.items() if letter in limiting)
        problem = _with_cheap_noise(replace(unit, radius=math.sqrt(distance)))
        return Testbed(problem, self.convex, self.target, is_hard=True)


def gradient_spread(s: State, w: World, h: object) -> float:
    """``mean_i ||g_i - mean g||^2`` for the gradients at the workers' own vectors.  It is 0 at the best allocation."""
    g = grad(w, s.x)
    return sqnorm(w, g - spread(w, mean(w, g)))


def described(problem: Oracle) -> dict[str, object] | None:
    """The name and the options that make the problem again; None if it cannot be written down."""
    try:
        return problem.describe() if isinstance(problem, Problem) else None
    except Unsupported:
        return None


def is_strongly_convex(problem: Oracle) -> bool:
    """Whether every worker's function is, and the minimiser is known."""
    constants = problem.constants
    return bool(constants.convex and constants.mu_min > 0 and constants.x_star is not None)


def hard_testbed(
    convex: bool, target: float, *, n: int, d: int, mu: float = FLAT_CURVATURE, noise: float, heterogeneity: float
) -> Testbed:
    """The hard function with L = 1 at the distance 1.  Noise and heterogeneity count in units of the accuracy."""
    quiet = Hard(n=n, d=max(d, LEAST_DIMENSION), mu=mu, flat=FLAT_SHARES[convex])
    unit = target * (mu if convex else Testbed(quiet, convex, target).values["G0"])
    zeta2 = heterogeneity * unit
    problem = replace(quiet, noise=None, sigma2=noise * unit, zeta2_star=zeta2, zeta2_sup=zeta2 / AT_MINIMISER)
    return Testbed(_with_cheap_noise(problem), convex, target, is_hard=True)


def _with_cheap_noise(problem: Hard) -> Hard:
    """Signs are drawn faster than normal numbers, and their mean over few seeds varies no more."""
    return replace(problem, noise="two_point") if problem.stochastic else problem
