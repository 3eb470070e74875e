"""A rate at a given factor by the quickest way, for searches that need dozens of them."""

from __future__ import annotations

from collections.abc import Mapping

from verify_rates.solvers.method import Method, get_method
from verify_rates.theory.lyapunov.answers import Status
from verify_rates.theory.lyapunov.proof.rate_choice import Goal
from verify_rates.theory.lyapunov.rate import _asked, _factor, _Job
from verify_rates.theory.lyapunov.rate_answer import rate_of
from verify_rates.theory.lyapunov.rate_result import Rate
from verify_rates.theory.lyapunov.rounds.round_question import with_smooth_samples


def rate_with_factor(
    method: Method | str, hyper: dict[str, object], problem: Mapping[str, object], factor: float, rounds: int
) -> Rate:
    """As ``rate(..., factor=factor, rounds=rounds)``, but it may miss a bound.

    It tries no faster factor, and does not look ahead.  It goes through a long round step by step only if the chain
    cannot cover it.
    """
    question, take = _asked(get_method(method), hyper, problem, None, None)
    job = _Job(with_smooth_samples(question), take, ahead=0, goal=Goal(rounds=rounds))
    chain_covers = getattr(job.bounds(hyper).round, "run_ends_anywhere", False)
    for attempt in job._attempts(hyper):
        if attempt.step_by_step and chain_covers:
            continue
        bounds = attempt.bounds(hyper)
        answer = rate_of(bounds, hyper, [bounds.at(_factor(factor, take))])
        if answer.status is not Status.NO_BOUND or bounds.quadratics.drift_apart:
            break
    return answer
