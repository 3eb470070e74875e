"""Run the checks that claims bring themselves: identities, tables and equivalences."""

import importlib
import time
from collections.abc import Callable

from verify_rates._support.lazy_imports import later
from verify_rates._support.signatures import require_arguments
from verify_rates.checks._base.verdicts import RTOL_RUN, Check
from verify_rates.errors import UsageError
from verify_rates.theory.claims import Claim, Point

with later():
    from verify_rates.theory.protocols.evidence import Found


def check_formula(claim: Claim, point: Point) -> Check:
    """Call the claim's own check at one point."""
    began = time.perf_counter()
    check = function_of(claim.check)
    require_arguments("the check", check, *point, by_name=True)
    answer = check(**point)
    witness = {
        "kind": "formula",
        "check": claim.check,
        "parameters": dict(point),
        "value": float(answer.upper if answer.relation == ">=" else answer.lower),
        "bound": float(answer.bound),
        "relation": answer.relation,
    }
    return Check(
        claim.kind,
        dict(point),
        float(answer.bound),
        float(answer.lower),
        float(answer.upper),
        answer.relation,
        proves=answer.proves,
        rtol=max(RTOL_RUN, getattr(answer, "rtol", 0.0)),
        seconds=time.perf_counter() - began,
        message=answer.message,
        witness=witness,
    )


def function_of(path: str) -> Callable[..., Found]:
    """Import the check with that path.  Raises UsageError if it is not at the top level of its file."""
    module, _, name = path.partition(":")
    if "<" in name:
        raise UsageError(
            f"the check {name} must be a function at the top level of its file, so that it is found again."
        )
    return getattr(importlib.import_module(module), name)
