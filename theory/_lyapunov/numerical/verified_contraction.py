"""The contraction in doubles: searches propose V, a worst case verifies its factor, and instances give the lower bound.

The result is an interval for the least rho with ``V(after a round) <= rho V(before)``, over the Lyapunov functions V of
one form.  It answers where the slowest quadratic's factor has no proof in fractions.

``narrowest`` takes each V of ``_candidates`` (``descent.py``).  They differ in their *control*: the multiple of the
iterates' error that V must exceed.  ``_verified`` maximises V after a round subject to V <= 1 before it, which is the
upper end, and gets the lower end from ``lower_bounds.py``.  The search stops once the ends agree to a relative 1e-5.
"""

import math
from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from verify_rates.theory._lyapunov.answers import Status
from verify_rates.theory._lyapunov.numerical.descent import (
    Candidate,
    best_candidate,
    bounds_measure,
    margin,
    rough_candidate,
)
from verify_rates.theory._lyapunov.numerical.lower_bounds import from_instance
from verify_rates.theory._lyapunov.numerical.programs import CONTROLS, Posed, Round
from verify_rates.theory._symbolic.reachable.features import Lyapunov
from verify_rates.theory._worst_case.result import WorstCase

AGREE = 1e-5  # relative distance of the ends that is enough
FIRM_CONTROL = 1e-2  # a last search keeps V this far from singular; it counts only if it meets the quadratics
CLOSEST_LOWER_END = 2e-7  # relative; an instance gives no closer one, and in a long round none closer than AGREE/2
REACHED = "a quadratic reaches the lower bound"


class Attempt(NamedTuple):
    """The ends of a factor, as in :class:`Contraction`, among the functions V with the margin ``control``."""

    status: Status
    why: str
    control: float
    V: Lyapunov | None = None
    check: WorstCase | None = None
    lower: float = -math.inf
    upper: float = math.inf


def narrowest(one_round: Round, posed: Posed, on_quadratics: float) -> Attempt:
    """Try candidates until the ends agree."""
    attempts = []
    for controlled, candidate in _candidates(posed, on_quadratics):
        attempt = _verified(one_round, controlled, candidate, on_quadratics)
        attempts.append(attempt)
        if attempt.status is Status.SOLVED and attempt.upper - attempt.lower <= AGREE * attempt.upper:
            break
    return min(attempts, key=_rank)


def _rank(attempt: Attempt) -> tuple[bool, float, float, bool]:
    return attempt.status is not Status.SOLVED, attempt.upper - attempt.lower, attempt.upper, attempt.check is None


def _candidates(posed: Posed, on_quadratics: float) -> Iterator[tuple[Posed, Candidate | None]]:
    rough = rough_candidate(posed, on_quadratics) if posed.long else None
    if rough:
        yield posed, rough
    for control in CONTROLS:
        controlled = replace(posed, control=control)
        yield controlled, best_candidate(controlled, rough, on_quadratics)
    if on_quadratics > 0:
        firm = replace(posed, control=FIRM_CONTROL)
        candidate = best_candidate(firm, None, on_quadratics)
        if candidate and candidate.rate <= on_quadratics * (1 + AGREE):
            yield firm, candidate


def _verified(one_round: Round, posed: Posed, candidate: Candidate | None, on_quadratics: float) -> Attempt:
    """Verify a candidate, and find the lower bound."""
    if candidate is None:
        return Attempt(*_why_none(posed, on_quadratics), posed.control)
    V = posed.lyapunov(candidate.P)
    if not bounds_measure(posed, candidate.P):
        why = "the V that was found does not bound the iterates; mostly no V contracts then."
        return Attempt(Status.NOT_VERIFIED, why, posed.control, V)
    check = one_round.worst_case(initial=V, measure=V)
    if not check.ok:
        why = f"the V that was found could not be verified: {check.message}"
        return Attempt(Status.NOT_VERIFIED, why, posed.control, V, check)
    lower, source = _lower_end(posed, candidate, check.upper, on_quadratics)
    why = f"{described(one_round, posed)}; {source}"
    return Attempt(Status.SOLVED, why, posed.control, V, check, lower, check.upper)


def _lower_end(posed: Posed, candidate: Candidate, upper: float, on_quadratics: float) -> tuple[float, str]:
    """The end, and what it rests on."""
    closest = AGREE / 2 if posed.long else CLOSEST_LOWER_END
    has_room = upper - on_quadratics > closest * upper and not posed.conic.mixed
    on_instance = from_instance(posed, candidate.P, upper) if has_room else -math.inf
    if max(on_instance, on_quadratics) == -math.inf:
        return -math.inf, "no lower bound is known"
    if on_instance >= on_quadratics:
        return on_instance, "no V of these vectors beats the lower bound"
    divergence = ", so the method's state diverges on it" if on_quadratics > 1 else ""
    return on_quadratics, REACHED + divergence


def described(one_round: Round, posed: Posed) -> str:
    """The workers, and what V reads."""
    vectors = ", ".join(posed.names[0]) + (" and of the workers' deviations" if posed.names[1] else "")
    return f"{_workers(one_round, posed)}; Lyapunov function V of {vectors}"


def _workers(one_round: Round, posed: Posed) -> str:
    setting = one_round.setting
    if setting.groups:
        workers = f"groups of {', '.join(str(group.n) for group in setting.groups)} workers"
    else:
        workers = "one worker" if setting.n == 1 else "each worker has its own function, every n >= 2"
    if posed.features.mixing:
        workers += ", one mixing matrix for all rounds, the worst in the range of eigenvalues"
    return workers


def _why_none(posed: Posed, on_quadratics: float) -> tuple[Status, str]:
    if on_quadratics > 1:
        why = (
            "none can contract, because the method's state diverges on a quadratic, "
            f"where its square grows by the factor {on_quadratics:.6g}."
        )
        return Status.NO_V, why
    choice = margin(posed, 1.0, posed.squares).solve()
    if not choice.ok and choice.message != "PrimalInfeasible":
        why = f"the solver failed ({choice.message}) in the search for a V; other units or parameters may help."
        return Status.FAILED, why
    why = "the search found no V with a finite factor. This proves neither convergence nor divergence."
    return Status.NO_V, why
