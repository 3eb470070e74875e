"""A theorem's proof, solved again at given values, so that its constants fit the step size at hand.

The constants of a theorem for all parameters must hold at its longest step.  Nonconvex SGD has
``2.2 F0/(gamma k) + 1.1 gamma L sigma2/n`` for gamma <= 1/L, while the same Lyapunov function gives 1 and 1/2 as gamma
tends to 0.  So where the noise dominates, the theorem promises 4.84 times the steps that its proof needs.

``refitted`` poses the theorem's own program with numbers in place of its letters: H local steps count as one, and a
queue is the sum of its items.  Its size thus depends on neither H nor tau.  Of the bounds that it proves, the one that
reaches a target soonest goes to the independent checker.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._lyapunov.state_theorem.theorem import Theorem
from verify_rates.theory._lyapunov.to_target import ToTarget

SHORT_QUEUE = 2  # up to this delay, the single items cost no more than their sum


def refitted(
    theorem: Theorem, hyper: Mapping[str, float], problem: Mapping[str, object], target: float, share: float = 1.0
) -> Rate | None:
    """For these hyper-parameters, and these arguments of ``rate``.  None unless the checker has accepted a bound.

    A linear rate makes this share of the progress on the slowest quadratic.
    Errors: Unsupported or UsageError, if ``rate`` refuses these values.
    """
    asked = ToTarget.of(theorem.method, dict(hyper), problem, theorem.question.measure, theorem.take, target)
    job = replace(
        asked.job,
        as_claimed=True,
        step_by_step=True,
        one_matrix="one matrix" in (theorem.certificate or {}),
        sums_round=bool(theorem.said.every_H) and hyper["H"] > 1,
        sums_queue="tau" in theorem.parameters and hyper["tau"] > SHORT_QUEUE,
    )
    rate = replace(asked, job=job).at_share(share if theorem.take == "last" else 0)
    return rate if rate.checked else None
