"""Our own hard function as a task, which is a problem with a start and a target.

Real data lie far below a bound, so runs on them say little about it.  The problem ``Hard`` has flat and steep
coordinates, and its noise and heterogeneity can be set at will.  ``twin_of`` builds it with the constants of a given
task, so that the same bound applies.  Its start keeps within the task's squared distance D and gap F0, or another set
of such limits.  ``hard_task`` builds one with L = 1, on which a bound can be tested without any data.
"""

from __future__ import annotations

import math
from collections.abc import Collection
from dataclasses import replace

import numpy as np

from verify_rates._compare.question.task import Task
from verify_rates.problems.families.hard import Hard

HARD_TARGETS = {True: 0.01, False: 0.05}  # share of the first error, with and without strong convexity
FLAT_CURVATURE = 0.1  # of L, where the class has no mu
# Noise in the flat coordinates costs most distance, and noise in the steep ones most gradient.
FLAT_SHARES = {True: 0.6, False: 0.2}
AT_MINIMISER = 0.5  # share of a limit on the heterogeneity that the hard function has at x*
LEAST_DIMENSION = 3


def twin_of(task: Task, batches: int = 1, within: Collection[str] = ("D", "F0")) -> Task:
    """The hard function of the same class.  It starts as far away as the letters ``within`` allow."""
    values = task.values_at(batches)
    everywhere = values.get("zeta2_sup")
    at_minimiser = values.get("zeta2_star", AT_MINIMISER * (everywhere or 0.0))
    unit = Hard(
        n=task.problem.n,
        d=max(task.problem.d, LEAST_DIMENSION),
        L=values["L"],
        mu=values.get("mu", FLAT_CURVATURE * values["L"]),
        sigma2=values.get("sigma2", 0.0),
        zeta2_star=at_minimiser if task.problem.n > 1 else 0.0,
        zeta2_sup=None if everywhere is None else max(everywhere, at_minimiser),
        flat=FLAT_SHARES[task.convex],
    )
    of_unit = {"D": 1.0, "F0": unit.value(unit.start), "G0": np.sum(unit.grads(unit.start).mean(axis=0) ** 2)}
    limiting = values.keys() & within  # a nonconvex problem has no D
    distance = min(values[letter] / size for letter, size in of_unit.items() if letter in limiting)
    problem = _with_cheap_noise(replace(unit, radius=math.sqrt(distance)))
    return Task(problem, task.convex, task.target, is_hard=True)


def hard_task(
    convex: bool, target: float, *, n: int, d: int, mu: float = FLAT_CURVATURE, noise: float, heterogeneity: float
) -> Task:
    """The hard function with L = 1 at the distance 1.  Noise and heterogeneity count in units of the accuracy."""
    quiet = Hard(n=n, d=max(d, LEAST_DIMENSION), mu=mu, flat=FLAT_SHARES[convex])
    unit = target * (mu if convex else Task(quiet, convex, target).values["G0"])
    zeta2 = heterogeneity * unit
    problem = replace(quiet, noise=None, sigma2=noise * unit, zeta2_star=zeta2, zeta2_sup=zeta2 / AT_MINIMISER)
    return Task(_with_cheap_noise(problem), convex, target, is_hard=True)


def _with_cheap_noise(problem: Hard) -> Hard:
    """Signs are drawn faster than normal numbers, and their mean over few seeds varies no more."""
    return replace(problem, noise="two_point") if problem.stochastic else problem
