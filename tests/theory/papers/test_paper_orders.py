"""The catalogue's orders without constants: a better power of N does not pass."""

from dataclasses import replace

import pytest

import verify_rates as vr
from verify_rates.checks._base.verdicts import Verdict
from verify_rates.theory.claims import claims

ORDERS = [name for name, claim in claims().items() if claim.unknown_constants]


def test_no_claim_is_left_out_for_want_of_a_constant_alone():
    assert not [claim.id for claim in claims().values() if "without constants" in claim.not_checkable]


@pytest.mark.exhaustive(in_ci=["dpsgd.1", "dpsgd.1.averaged", "mergecomp.2"])
@pytest.mark.parametrize("name", ORDERS)
def test_a_better_order_does_not_pass(name):
    claim = claims()[name]
    better = replace(claim, id=f"{name}.better", bound=f"O({claim.bound.removeprefix('O')}/N**2)")
    (result,) = vr.check([better], jobs=1)
    assert result.verdict in (Verdict.REFUTED, Verdict.INCONCLUSIVE)
    assert "no point met" not in result.message
