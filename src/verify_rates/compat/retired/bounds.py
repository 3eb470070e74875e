"""A bound on DiLoCo with gradient steps of 1/L, for any number of local steps.

Every worker's function is L-smooth and mu-strongly convex; zeta^2 is the mean of their squared gradients at x*.
Let a = 1 - mu/L.

1. A local step maps the difference v of two points to ``(a/2) v`` plus at most ``(a/2) |v|``.  So H steps, and their
   average T over the workers, map it to ``(a/2)^H v`` plus at most ``(a^H - (a/2)^H) |v|``.
2. A worker that starts at x* has moved at most ``S_h zeta_i/L`` after h steps, where ``S_h = 1 + a + ... + a^(h-1)``.
   The gradients at x* cancel in the mean.  So the mean has drifted at most b_h, where ``b_0 = 0`` and
   ``b_(h+1) = (a/2) (b_h + S_h zeta/L)``.
3. The outer step is a linear system with these two errors as its input.  The triangle inequality over its impulse
   response bounds the distance.  For plain averaging this is ``e -> a^H e + b_H``, which is exact where zeta = 0.
   With momentum it is cautious.
4. An unbiased compressor adds the variance ``omega/n`` times the mean squared progress.  A worker's progress is at most
   ``(1 + a^H) e + S_H zeta_i/L``.  The bound then holds in mean square.
"""

from __future__ import annotations

import math

import numpy as np


def distances(
    rounds: int,
    *,
    H: int,
    ratio: float,
    drift: float,
    alpha: float = 1,
    beta: float = 0,
    tau: int = 0,
    variance: float = 0,
) -> np.ndarray:
    """Upper bounds on ``|y - x*|^2/R^2`` after 0, 1, ... rounds, R being the first distance;
    not finite where none is known.

    Parameters
    ----------
    ratio, drift, variance : mu/L, zeta/(L R), and omega/n.

    >>> distances(2, H=1, ratio=0.5, drift=1).tolist()
    [1.0, 0.25, 0.0625]
    """
    a, moved, bias, e = 1 - ratio, 0.0, 0.0, np.ones(rounds + 1)
    for _ in range(H):
        moved, bias = a * moved + drift, a / 2 * (bias + moved)
    with np.errstate(all="ignore"):
        if (alpha, beta, tau) == (1, 0, 0):
            for k in range(rounds):
                e[k + 1] = math.hypot(a**H * e[k] + bias, math.sqrt(variance) * ((1 + a**H) * e[k] + moved))
        elif variance:
            e[1:] = math.inf
        else:
            free, forced = (_response(rounds, 1 - (a / 2) ** H, alpha, beta, tau, start) for start in (1, 0))
            for k in range(1, rounds + 1):
                e[k] = free[k] + (forced[k:0:-1] * ((a**H - (a / 2) ** H) * e[:k] + bias)).sum()
        return e**2


def _response(rounds: int, slope: float, alpha: float, beta: float, tau: int, start: int) -> np.ndarray:
    """|y| where a round's progress is ``slope*y``: from y = 1, or from y = 0 with an error of 1 in the first round."""
    y, u = [float(start)], 0.0
    for k in range(rounds):
        progress = 0.0 if k < tau else slope * y[k - tau] + (k == tau and not start)
        u = beta * u + progress
        y.append(y[k] - alpha * (beta * u + progress))
    return np.abs(y)
