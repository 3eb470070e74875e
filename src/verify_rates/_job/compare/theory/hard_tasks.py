"""Build tasks on our own hard function, on which runs come close to a bound.

Real data lie far below a bound, so runs on them say little about it.  The problem ``Hard`` has flat coordinates
of curvature mu and steep ones of curvature L, and its noise and heterogeneity can be set at will.  A ``Task`` is a
problem with an accuracy to reach.  ``make_hard_twin`` builds one with the constants of a given task, so that the same
bound applies.  ``make_hard_task`` builds one with L = 1, on which a bound can be tested without any data.
"""

import math
from collections.abc import Collection, Mapping
from dataclasses import replace

import numpy as np

from verify_rates._job.tuning.question.task import Task
from verify_rates.problems.families.hard import Hard

HARD_TARGETS = {True: 0.01, False: 0.05}  # as fractions of the first error, with and without strong convexity
FLAT_CURVATURE = 0.1  # of L, where the class has no mu
# Noise in the flat coordinates costs most distance, and noise in the steep ones most gradient.
FLAT_FRACTIONS = {True: 0.6, False: 0.2}
AT_MINIMISER = 0.5  # the fraction of a limit on the heterogeneity that the hard function has at x*
LEAST_DIMENSION = 3


def make_hard_twin(task: Task, values: Mapping[str, float], within: Collection[str] = ("D", "F0")) -> Task:
    """Return the hard function with these ``values`` of the task's L, mu, noise and heterogeneity.

    It starts as far away as the task's first errors ``within`` allow: the squared distance D, the gap F0, or the
    squared gradient G0.
    """
    # The heterogeneity mean_i ||grad f_i - grad f||^2 is zeta2_star at the minimiser, and at most zeta2_sup anywhere.
    zeta2_sup = values.get("zeta2_sup")
    zeta2_star = values.get("zeta2_star", AT_MINIMISER * (zeta2_sup or 0.0))
    at_unit_distance = Hard(
        n=task.problem.n,
        d=max(task.problem.d, LEAST_DIMENSION),
        L=values["L"],
        mu=values.get("mu", FLAT_CURVATURE * values["L"]),
        sigma2=values.get("sigma2", 0.0),
        zeta2_star=zeta2_star if task.problem.n > 1 else 0.0,
        zeta2_sup=None if zeta2_sup is None else max(zeta2_sup, zeta2_star),
        flat=FLAT_FRACTIONS[task.convex],
    )

    # All three errors are taken to grow with the squared distance, so the tightest limit sets the start.
    first_gradient = at_unit_distance.grads(at_unit_distance.start).mean(axis=0)
    unit_errors = {"D": 1.0, "F0": at_unit_distance.value(at_unit_distance.start), "G0": np.sum(first_gradient**2)}
    limiting = values.keys() & within  # a nonconvex problem has no D
    squared_distance = min(values[name] / error for name, error in unit_errors.items() if name in limiting)
    problem = _with_cheap_noise(replace(at_unit_distance, radius=math.sqrt(squared_distance)))
    return Task(problem, task.convex, task.target, is_hard=True)


def make_hard_task(
    convex: bool, target: float, *, n: int, d: int, mu: float = FLAT_CURVATURE, noise: float, heterogeneity: float
) -> Task:
    """Return the hard function with L = 1, at the distance 1.

    Noise and heterogeneity count in units of the accuracy: ``sigma2 = noise * target * mu`` with strong convexity, and
    else ``noise * target * G0`` for the first squared gradient G0.
    """
    noiseless = Hard(n=n, d=max(d, LEAST_DIMENSION), mu=mu, flat=FLAT_FRACTIONS[convex])
    unit = target * (mu if convex else Task(noiseless, convex, target).values["G0"])
    zeta2 = heterogeneity * unit
    problem = replace(noiseless, noise=None, sigma2=noise * unit, zeta2_star=zeta2, zeta2_sup=zeta2 / AT_MINIMISER)
    return Task(_with_cheap_noise(problem), convex, target, is_hard=True)


def _with_cheap_noise(problem: Hard) -> Hard:
    """Make the noise a random sign.  That is drawn faster than a normal number, and few seeds' mean varies no more."""
    return replace(problem, noise="two_point") if problem.stochastic else problem
