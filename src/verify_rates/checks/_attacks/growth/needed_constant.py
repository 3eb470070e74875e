"""The unknown constant that runs need, and the sizes at which it counts against a bound.

Under the bound O(1/N), a run with the error e needs C >= e*N.  ``suspect_constant`` gives the size from which the bound
no longer passes, and ``describe_needs`` reports the largest constant that was needed.
"""

import ast
import math
from collections.abc import Sequence
from dataclasses import dataclass

from verify_rates.checks._attacks.faces.climb import STEP_SIZES
from verify_rates.checks._base.arithmetic import is_number, names_in, tree
from verify_rates.checks._base.records import Values
from verify_rates.checks._base.verdicts import shown
from verify_rates.theory._notation.printed_theorem import LOGS
from verify_rates.theory.claims import Claim

TOO_LARGE = 1e4  # a bound is refuted if the constant keeps growing along a path, and a witness needs more than this
SUSPECT = 100.0  # a bound that needs a larger constant does not pass
LONG_RUN = 10**6  # steps; a constant that grows steadily up to such a run in the plane only has to exceed SUSPECT


@dataclass(frozen=True)
class Need:
    """A constant that some instance needs.  It is ``exact`` unless it comes from a sample or an estimate."""

    constant: float
    where: Values
    exact: bool


def suspect_constant(claim: Claim) -> float:
    """Return the size of C from which an order no longer passes.

    A step size such as ``1/(200*L)`` explains a constant that is 200 times as large, unless the bound has gamma.
    """
    # A bound that hides logarithms, as O-tilde does, has a definition for them.
    if LOGS in claim.lets:  # the logarithms of moderate sizes count as a part of the constant
        return TOO_LARGE
    if "gamma" in names_in(claim.bound):
        return SUSPECT
    step = claim.lets.get("gamma", "gamma")
    conditions = [text for text in claim.when if names_in(text) & names_in(step) & set(STEP_SIZES)]
    nodes = (node for text in (step, *conditions) for node in ast.walk(tree(text)))
    numbers = [node.value for node in nodes if isinstance(node, ast.Constant) and is_number(node.value) and node.value]
    explained = max((max(number, 1 / number) for number in numbers), default=1)
    return min(SUSPECT * explained, TOO_LARGE)


def describe_needs(claim: Claim, needs: Sequence[Need]) -> str:
    """Report the largest constant that is known to be needed, and before it an estimate that is larger."""
    *others, last = claim.unknown_constants
    subject = f"the largest of {', '.join(others)} and {last}" if others else last
    largest = max(needs, key=lambda need: need.constant)
    largest_exact = max((need for need in needs if need.exact), key=lambda need: need.constant, default=None)
    parts = []
    if largest_exact is None or largest.constant > 1.05 * largest_exact.constant:
        parts.append(f"by an estimate, {subject} must be at least {largest.constant:.2g}, as at {shown(largest.where)}")
    if largest_exact:
        parts.append(
            f"{subject} must be at least {_round_down(largest_exact.constant):g}, as at {shown(largest_exact.where)}"
        )
    return "; ".join(parts)


def _round_down(value: float) -> float:
    """Round down to three digits, so that "at least" stays true."""
    unit = 10.0 ** (math.floor(math.log10(value)) - 2) if value > 0 else 1.0
    return float(f"{math.floor(value / unit + 1e-9) * unit:.3g}")
