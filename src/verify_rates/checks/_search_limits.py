"""Why a claim that no run has beaten may still fail just beyond the searched values.

Each reason is a clause for the answer, which is then inconclusive.  A proof makes them irrelevant.
"""

from collections.abc import Iterator, Sequence

from verify_rates.checks._attacks.quantifiers.check import is_quantified
from verify_rates.checks._attacks.small_problems.space import factors_of_assumptions
from verify_rates.checks._attacks.tested_symbols import idle_symbols
from verify_rates.checks._base.records import Json
from verify_rates.checks._base.stated_ranges import excludes
from verify_rates.checks._base.verdicts import Check
from verify_rates.theory.claims import Claim

LARGE_FACTOR = 10.0  # a claim that rules out this factor of growth may pass on runs


def why_undecided(claim: Claim, tested: Json, checks: Sequence[Check]) -> str:
    """Return a clause on what the search could not reach; empty if nothing is in doubt."""
    reasons = list(_untested_factors(claim, tested))
    if _has_failed_with_looser_conditions(claim, checks):
        reasons.append("one did with a ten times looser reading of O(...) in its conditions")
    return f"no run beat the bound, but {', and '.join(reasons)}" if reasons else ""


def _untested_factors(claim: Claim, tested: Json) -> Iterator[str]:
    """Only short runs of few workers have a growth.  They miss even a step limit that forgets its factor."""
    factors = [name for name in sorted(factors_of_assumptions(claim)) if not excludes(claim, name, LARGE_FACTOR)]
    if growths := [name for name in factors if name in claim.setting._growths]:
        yield f"the runs are too short to test how it depends on {' and '.join(growths)}"
    if idle := [name for name in factors if name not in growths and name in idle_symbols(claim, tested)]:
        yield f"none tested how it depends on {' and '.join(idle)}"


def _has_failed_with_looser_conditions(claim: Claim, checks: Sequence[Check]) -> bool:
    """The search takes its strictest reading only after a refutation, which that may have moved out of its reach.

    Error feedback with ``gamma <= c sqrt(delta)/L`` fails where delta is below about c^2, however small c is.
    """
    return not is_quantified(claim) and any(check.failed_when_looser for check in checks)
