"""Claims that state a rate at given numbers, for nonconvex functions with L = 1 and sigma2 = 1."""

from __future__ import annotations

import math
from collections.abc import Mapping

from verify_rates.theory.lyapunov.rate import rate
from verify_rates.theory.protocols.evidence import Found

ROUNDS = 10**6  # at which the search makes the bound least


def rate_within(
    method: str, hyper: Mapping[str, float], measure: str, start: float, floor: float, **problem: object
) -> Found:
    """Whether ``start (F0 + 1)/k + floor`` bounds the mean of the measure over k rounds.

    The value is the share of that bound which a Lyapunov function proves.  A larger one than 1 refutes nothing.
    """
    problem |= {"functions": "smooth", "sigma2": 1, "measure": measure, "take": "mean", "rounds": ROUNDS}
    answer = rate(method, dict(hyper), **problem)  # type: ignore[arg-type]
    if not answer.ok:
        return Found(0.0, math.inf, 1.0, message=answer.why)
    share = max(answer.constant / start, answer.offset / start, answer.floor / floor)
    return Found(0.0, share, 1.0, proves=True, message=answer.inequality)
