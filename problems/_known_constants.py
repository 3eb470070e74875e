"""Which constants of a problem are known.  An unknown one has the value that is true of every function."""

from __future__ import annotations

import math

import numpy as np

from verify_rates.solvers.oracle import Constants, Oracle

NOTHING_KNOWN = Constants(
    L=math.inf,
    L_max=math.inf,
    mu=-math.inf,
    mu_min=-math.inf,
    sigma2_star=None,
    sigma2_sup=None,
    zeta2_star=None,
    zeta2_sup=None,
    f_star=(-math.inf, math.inf),
    x_star=None,
    convex=False,
)


def unknown(problem: Oracle, *names: str) -> list[str]:
    """Those of these constants that have no finite value.  Of f_star, a lower bound is enough.

    >>> from verify_rates.problems import get_problem
    >>> unknown(get_problem("quadratic(common=false)"), "L", "x_star", "zeta2_sup")
    ['zeta2_sup']
    """
    values = problem.constants._asdict() | {"f_star": problem.constants.f_star[0]}
    return [name for name in names if values[name] is None or not np.isfinite(values[name]).all()]
