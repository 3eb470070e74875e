"""Improve the constants of a theorem that stands: that of its linear rate, and that of its limit on the step size.

The *progress* is 1 - q, for the factor q of a linear rate.  The first proof has ``gamma mu/2``, half the progress that
one may hope for.  It also has about the longest step that has any proof, and near that step the constants are large.
So the same terms are proved again with twice the progress, and with half or twice the limit.  The new theorem is taken
if it promises fewer rounds, and no term of its complexity is larger (``../prove_theorem/complexity.py``).

Error feedback has no proof of ``1 - gamma mu`` for ``gamma <= delta/8``, but has one for ``gamma <= delta/16``.  That
gives as many rounds as before without noise, and a quarter of them with much noise.

A bound on the mean over k rounds has no q, so only its limit is changed.  A ``Finding`` is a theorem if it has a
certificate, which the independent checker has accepted.
"""

import logging
import math
from collections.abc import Mapping
from dataclasses import replace
from fractions import Fraction
from statistics import fmean
from typing import NamedTuple

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.theory._closed_forms.field import OutOfTime
from verify_rates.theory._lyapunov.find_theorem.search import Finding, certify
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock, Stage
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.complexity import (
    LIMIT,
    PROGRESS,
    complexity_terms,
    constants_of_initial_error,
)
from verify_rates.theory._lyapunov.prove_theorem.prover import prove_like
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, RateStatement

MIN_GAIN = 0.9  # the geometric mean of the complexity's terms must fall to this fraction
MAX_TERM_GROWTH = 1.1  # by so much a term may grow, as constants are rounded up to two digits
FULL_PROGRESS = 2  # times that of the first theorem
HALF = sp.Rational(1, 2)
LONGER_LIMITS = (2, 4, 8)  # times that of the first theorem
# Values of C in C D/(gamma k).  Between these two, neither half nor twice the limit can be better in all terms.
NEAR_LONGEST_STEP, FAR_FROM_LONGEST_STEP = 2.5, 1.25
_log = logging.getLogger(__name__)


class _Improvement(NamedTuple):
    """A theorem, and its rounds as a fraction of those of the first one."""

    theorem: Finding
    rounds: float


def improve_constants(first: Finding, clock: Clock) -> Finding:
    """Return a theorem with better constants, if one is proved in the time that is left, and else the given one."""
    clock = clock.during(Stage.CONSTANTS)
    # The theorem of a step that clips or normalises has a second scale beside L, and another kind of complexity.
    if not first.certificate or first.template.scale or clock.has_run_out():
        return first
    clock.report("searching for better constants")
    with clock.limit():
        best = _improve_linear_rate(first) if first.statement.take is Take.LAST else _improve_mean(first)
    return best.theorem if best else first


def _improve_linear_rate(first: Finding) -> _Improvement | None:
    """Try the full progress: with the same limit and then longer ones, or else with half the limit."""
    if full := _try_multiples(first, progress=FULL_PROGRESS, limit=1):
        return _double_limit_while_better(first, FULL_PROGRESS, full)
    return _try_multiples(first, progress=FULL_PROGRESS, limit=HALF)


def _improve_mean(first: Finding) -> _Improvement | None:
    """Try half the limit, or longer ones, for a bound ``C D/(gamma k) + floor``.

    C is about 1/(1 - x), if the limit is the fraction x of the longest step with a proof.  So C tells which to try.
    """
    assert first.proof is not None
    constant = max(first.proof.constants[name] for name in constants_of_initial_error(first.proof.with_unknowns))
    if constant > NEAR_LONGEST_STEP:
        return _try_multiples(first, progress=1, limit=HALF)
    if constant < FAR_FROM_LONGEST_STEP:
        return _double_limit_while_better(first, progress=1, best=_Improvement(first, rounds=1.0))
    return None


def _double_limit_while_better(first: Finding, progress: int, best: _Improvement) -> _Improvement:
    for limit in LONGER_LIMITS:
        longer = _try_multiples(first, progress, limit, rounds_to_beat=best.rounds)
        if not longer:
            break
        best = longer
    return best


def _try_multiples(
    first: Finding, progress: int, limit: int | sp.Rational, rounds_to_beat: float = 1.0
) -> _Improvement | None:
    """Prove the theorem with these multiples of its progress and its limit.  Return None unless that is better."""
    assert first.proof is not None
    old = first.proof.with_guesses  # its guesses are the first theorem's constants
    statement = replace(old, limits=tuple(limit * one for one in old.limits), factor=1 - progress * (1 - old.factor))
    try:
        proof = prove_like(first.proof, statement)
        log_changes = _log_changes_of_terms(statement, proof.constants, progress, float(limit))
        rounds = math.exp(fmean(log_changes))
        _log.debug("%s times the progress and %s times the limit: %.2f of the rounds", progress, limit, rounds)
        if max(log_changes) > math.log(MAX_TERM_GROWTH) or rounds > MIN_GAIN * rounds_to_beat:
            return None
        return _Improvement(certify(first, proof), rounds)
    except (NoProof, OutOfTime, Unsupported) as why:
        _log.debug("%s times the progress and %s times the limit: %r", progress, limit, why)
        return None


def _log_changes_of_terms(
    statement: RateStatement, constants: Mapping[str, Fraction], progress: int, limit: float
) -> list[float]:
    """Return log(new/old) for each term of the complexity.  A constant that has become 0 counts as unchanged."""
    ratios = {name: new / statement.constants[name] or 1.0 for name, new in constants.items()}
    ratios |= {PROGRESS: progress, LIMIT: limit}
    return [sum(power * math.log(ratios[name]) for name, power in term.items()) for term in complexity_terms(statement)]
