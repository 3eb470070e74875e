"""A few seconds of the searches of ``check``, for a claim with known constants.

It varies all that the claim leaves open.  At the constants of one experiment, a wrong term mostly hides behind the
others.  Three searches follow each other, until one has a verified counterexample:

1. parabolas and problems in the plane, at extreme parameters, which show a wrong power or a missing term;
2. exact worst cases of a few steps, which show a constant that is slightly too small;
3. small problems, if the first search could not follow the step or has left out a source of error.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from verify_rates.checks._attacks.faces.terms import has_errors
from verify_rates.checks._attacks.growth.finding import Finding, untested
from verify_rates.checks._attacks.growth.search import search_claim
from verify_rates.checks._attacks.small_problems.joint_finding import with_small_problems
from verify_rates.checks._attacks.worst_cases import any_refutes, usual_points, worst_cases_at
from verify_rates.checks._base.control import BLIND
from verify_rates.checks._base.declaration_checks import Broken
from verify_rates.checks._base.ties import require_ties
from verify_rates.checks._base.work_budget import allowed
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory.claims import Claim

SECONDS = 10.0  # of counted work, for the first search and again for the third; most end far sooner
SHARE_OF_SMALL = 0.2  # of the work that ``check`` gives to small problems
SEED = 0


def search_briefly(claim: Claim) -> Finding:
    """Return "consistent" only if the searches have ended by themselves, and would have refuted a damaged claim."""
    try:
        require_ties(claim)
        with allowed(SECONDS):
            found = search_claim(claim, SEED, is_quick=True, is_wide=True)
        if not found.check:
            found = _refute_by_worst_case(claim) or found
        with allowed(SECONDS):
            found = with_small_problems(claim, found, SEED, share=SHARE_OF_SMALL)
    except (Broken, Unsupported, UsageError) as why:
        return untested(str(why).rstrip("."))
    if found.outcome == "consistent" and not found.coverage.notices_damage:
        return replace(found, outcome="inconclusive", sentence=BLIND, reason=BLIND)
    return found


def _refute_by_worst_case(claim: Claim) -> Finding | None:
    with suppress(Unsupported, UsageError):
        points = usual_points(claim, SEED)
        for point in points[:1] if has_errors(claim) else points:  # noise and compression make a program dear
            checks = worst_cases_at(replace(claim, partial=True), [point])
            if any_refutes(checks):
                reason = "an exact worst case lies above the bound"
                return Finding("contradicted", reason, reason, claim=claim, check=checks[0])
    return None
