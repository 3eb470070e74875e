"""The control of a pass: the same evidence must refute a grossly damaged copy of the claim."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeVar

import numpy as np

from verify_rates.checks.base.verdicts import Check, State

DAMAGE = "10*N**3"  # the copy has the bound divided by this
BLIND = f"the check is blind here: it would pass even the bound divided by {DAMAGE}"

Steps = TypeVar("Steps", float, np.ndarray)


def damage(steps: Steps) -> Steps:
    return 10 * steps**3


def notices_damage(checks: Sequence[Check]) -> bool:
    """Whether some value that the checks have measured lies above the damaged bound."""
    for check in checks:
        if check.tested and check.tested.get("notices_damage"):
            return True
        steps = float(check.parameters.get("steps") or check.parameters.get("N") or 1)
        if check.state is State.OK and check.bound is not None and check.lower * damage(steps) >= check.bound:
            return True
    return False
