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
from dataclasses import dataclass

from verify_rates.theory._lyapunov.job import checked_question
from verify_rates.theory._lyapunov.proof.rate_choice import Bounds, Goal
from verify_rates.theory._lyapunov.rate_answer import rate_of
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._lyapunov.rounds.round_question import with_smooth_samples
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._lyapunov.rounds.summed_round import summed_question
from verify_rates.theory._lyapunov.state_theorem.theorem import Theorem

ACCURACY = 1e-3  # relative, of the rounds
SHORT_QUEUE = 2  # up to this delay, the single items cost no more than their sum


@dataclass(frozen=True)
class _RoundOfTheorem(ScriptedRound):
    @property
    def keeps_sums(self) -> bool:
        return self.has_queue and getattr(self.question.hyper, "tau", 0) > SHORT_QUEUE


def refitted(
    theorem: Theorem, hyper: Mapping[str, float], problem: Mapping[str, object], target: float, share: float = 1.0
) -> Rate | None:
    """For these hyper-parameters, and these arguments of ``rate``.  None unless the checker has accepted a bound.

    A linear rate makes this share of the progress on the slowest quadratic.
    Errors: Unsupported or UsageError, if ``rate`` refuses these values.
    """
    asked, take = checked_question(theorem.method, dict(hyper), problem, theorem.question.measure, theorem.take)
    question = with_smooth_samples(asked)
    if theorem.said.every_H and hyper["H"] > 1:
        question = summed_question(question, int(hyper["H"]))
    kind = _RoundOfTheorem if "tau" in theorem.parameters else ScriptedRound
    one_matrix = "one matrix" in (theorem.certificate or {})
    bounds = Bounds(kind(question, one_matrix=one_matrix), take, Goal(target=target))
    proof = bounds.hastily(share if take == "last" else 0, accuracy=ACCURACY)
    rate = rate_of(bounds, dict(hyper), [proof]) if proof else None
    return rate if rate and rate.checked else None
