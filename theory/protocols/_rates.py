"""Claims that state a rate at given numbers, for nonconvex functions with L = 1 and sigma2 = 1."""

import math
from collections.abc import Mapping

from verify_rates.solvers.method import get_method
from verify_rates.theory._lyapunov.job import Job, checked_goal, checked_question
from verify_rates.theory._lyapunov.rounds.round_question import with_smooth_samples
from verify_rates.theory.protocols.evidence import Found

ROUNDS = 10**6  # at which the search makes the bound least


def rate_within(
    method: str, hyper: Mapping[str, float], measure: str, start: float, floor: float, **problem: object
) -> Found:
    """Whether ``start (F0 + 1)/k + floor`` bounds the mean of the measure over k rounds.

    The value is the share of that bound which a Lyapunov function proves.  A larger one than 1 refutes nothing.
    """
    problem |= {"functions": "smooth", "sigma2": 1}
    question, take = checked_question(get_method(method), dict(hyper), problem, measure, "mean")
    job = Job(with_smooth_samples(question), take, None, checked_goal(ROUNDS, None), as_claimed=True)
    answer = job.answer(dict(hyper))
    if not answer.ok:
        return Found(0.0, math.inf, 1.0, message=answer.why)
    share = max(answer.constant / start, answer.offset / start, answer.floor / floor)
    return Found(0.0, share, 1.0, proves=True, message=answer.inequality)
