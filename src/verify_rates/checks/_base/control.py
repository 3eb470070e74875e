"""The control of a pass: the same evidence must refute a grossly damaged copy of the claim."""

import math
from collections.abc import Sequence

import numpy as np

from verify_rates.checks._base.verdicts import PART, WORST_CASE, Check, State
from verify_rates.theory.claims import Claim, claims

DAMAGE = "10*N**3"  # the copy has the bound divided by this
BLIND = f"the check is blind here: it would pass even the bound divided by {DAMAGE}"


def damage[Steps: (float, np.ndarray)](steps: Steps) -> Steps:
    return 10 * steps**3


def is_blind(claim: Claim, checks: Sequence[Check]) -> bool:
    """Whether these checks of a user's bound would pass its damaged copy too."""
    is_users_bound = not claim.check and claim.relation == "<=" and claims().get(claim.id) != claim
    return is_users_bound and not any(_notices_damage(claim, check) for check in checks)


def _notices_damage(claim: Claim, check: Check) -> bool:
    """At a listed point an exact worst case needs no control, since it misses no function."""
    if check.tested:
        return bool(check.tested.get("notices_damage"))
    if check.state is not State.OK or check.bound is None:
        return False
    if claim.grid and check.kind in (WORST_CASE, PART) and math.isfinite(check.upper):
        return True
    steps = float(check.parameters.get("steps") or 1)
    return check.bound <= 0 or check.lower * damage(steps) > check.bound
