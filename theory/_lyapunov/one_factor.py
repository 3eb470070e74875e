"""A rate at a given factor by the quickest way, for searches that need dozens of them.

For a given q, it finds A and the floor in ``A q^k + floor``.  ``proposal_at`` returns a solver's numbers, unchecked.  A
caller compares many such proposals by ``rounds_to``, and pays for the check in fractions only by ``checked``.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._lyapunov.job import Job, checked_factor, checked_question
from verify_rates.theory._lyapunov.proof.rate_choice import Bounds, Goal, rounds_to
from verify_rates.theory._lyapunov.proof.rate_program import Proof
from verify_rates.theory._lyapunov.rate_answer import rate_of
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._lyapunov.rounds.round_question import with_smooth_samples

ACCURACY = 1e-4  # relative, of the bound; with a rougher one, long rounds of tiny steps lose their proofs


class Proposal(NamedTuple):
    """A solver's numbers for a bound.  Nothing is proved until they are checked."""

    bounds: Bounds
    hyper: dict[str, object]
    proof: Proof

    @property
    def start(self) -> float:
        """The term that falls."""
        return float(self.proof.start)

    @property
    def floor(self) -> float:
        """The term that stays."""
        return float(self.proof.floor)

    def rounds_to(self, target: float) -> float:
        """The whole rounds after which it would be below the target; inf if never."""
        rounds = rounds_to(target, float(self.proof.factor), self.start, self.floor)
        return max(math.ceil(rounds), self.proof.program.first_round) if rounds < math.inf else rounds

    def checked(self) -> Rate:
        """The rate, if the inequalities hold in fractions."""
        return rate_of(self.bounds, self.hyper, [self.proof])


def proposal_at(
    method: Method | str, hyper: dict[str, object], problem: Mapping[str, object], factor: float, rounds: int
) -> Proposal | None:
    """For ``rate(..., factor=factor, rounds=rounds)``, but it may miss a bound.

    It tries no faster factor, does not look ahead, and takes a point that runs away for no bound.
    It goes through a long round step by step only if the chain cannot cover it.
    """
    question, take = checked_question(get_method(method), hyper, problem, None, None)
    job = Job(with_smooth_samples(question), take, ahead=0, goal=Goal(rounds=rounds))
    chain_covers = False
    for attempt in job.attempts(hyper):
        if attempt.step_by_step and chain_covers:
            continue
        bounds = attempt.bounds(hyper)
        if proof := _hasty_proof(bounds, checked_factor(factor, take)):
            return Proposal(bounds, hyper, proof)
        if bounds.quadratics.drift_apart:
            break
        chain_covers |= getattr(bounds.round, "run_ends_anywhere", False)
    return None


def _hasty_proof(bounds: Bounds, factor: Fraction) -> Proof | None:
    if bounds.quadratics.give_lower_ends and factor <= bounds.quadratics.slowest.factor:
        return None
    programs = (replace(bounds.program(shape), patient=False) for shape in bounds.shapes(factor))
    return bounds._best_of(programs, None, ACCURACY)
