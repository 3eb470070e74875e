"""The errors that stay on small instances, and the changes of a method or an instance that remove them."""

import pytest

from verify_rates.checks._base.verdicts import Verdict, outcome
from verify_rates.checks._by_runs.formula import check_formula
from verify_rates.theory.claims import claims
from verify_rates.theory.papers import signsgd_fd

CLAIMS = claims()

WITHOUT_THE_CAUSE = {
    "ab_training.floor": {"hyper": {"H": 5, "full": 1, "cutoff": 0, "group": 1, "rows": 2}},
    "adaptive_dfl.floor": {"hyper": {"H": 2, "slow": 2, "K": 2, "scaled": 0}},
    "decoupled_diloco.floor": {"method": "streaming_diloco"},
    "demo.floor": {"compressor": "identity"},
    "dgc.floor": {"method": "dgc_unmasked"},
    "dgc.floor.half": {"method": "dgc_unmasked"},
    "gtopk.floor": {"method": "ef_sgd"},
    "mt_dao.floor.clipping": {"hyper": {"limit": 3, "eps": 1, "most": 3}},
    "mt_dao.floor.roots": {"hyper": {"limit": 3, "eps": 3, "most": 3, "beta_v": 0}},
    "salientgrads.floor": {"compressor": "topk:2"},
    "signsgd_fd.floor": {"centres": ((1,),) * 3},
    "tailopt.floor": {"hyper": {"H": 2, "high": 4, "eta": 1, "eps": 1, "most": 1}},
}


def test_every_floor_is_listed():
    assert {name for name in CLAIMS if ".floor" in name and "_floors" in CLAIMS[name].check} == set(WITHOUT_THE_CAUSE)


@pytest.mark.exhaustive(in_ci=["adaptive_dfl.floor", "dgc.floor", "dgc.floor.half"])
@pytest.mark.parametrize("name", WITHOUT_THE_CAUSE)
def test_an_error_stays_and_goes_with_its_cause(name):
    claim = CLAIMS[name]
    point = claim.grid[-1]  # the shorter step
    assert outcome(check_formula(claim, point)) is Verdict.CONSISTENT
    without = check_formula(claim, point | WITHOUT_THE_CAUSE[name])
    assert outcome(without) is Verdict.REFUTED and without.upper < point["least"] / 10


@pytest.mark.slow
def test_nodes_that_hear_all_others_stay_together():
    claim = CLAIMS["aet_sgd.drift"]
    assert outcome(check_formula(claim, claim.grid[0])) is Verdict.CONSISTENT
    assert check_formula(claim, {"topology": "complete", "degree": 4}).upper < 1e-12


@pytest.mark.exhaustive
def test_a_plain_majority_does_not_lock(monkeypatch):
    claim, simulate = CLAIMS["signsgd_fd.locking"], signsgd_fd.simulate
    assert outcome(check_formula(claim, {})) is Verdict.CONSISTENT
    monkeypatch.setattr(signsgd_fd, "simulate", lambda method, *given, **more: simulate("signsgd_mv", *given, **more))
    assert outcome(check_formula(claim, {})) is Verdict.REFUTED
