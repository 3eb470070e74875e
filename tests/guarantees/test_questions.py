"""What ``rate`` and ``simulate`` read of an experiment, and what they warn of."""

import pytest

import verify_rates as vr
from verify_rates._support.ignored_warning import IgnoredWarning

pytestmark = pytest.mark.slow


def test_rate_reads_the_first_measure_and_names_what_it_ignores():
    e = vr.Experiment("gd(lr=0.5)", "quadratic(n=1, mu=0.5)")
    assert vr.rate(e.replace(measure=["grad_norm", "distance"])).statement["measure"] == "grad_norm"
    with pytest.warns(IgnoredWarning, match="usual measure"):
        vr.rate(e.replace(measure="loss"))
    with pytest.warns(IgnoredWarning, match="experiment's target"):
        vr.rate(e.replace(lr=None, target="1%"))


def test_a_first_arrival_between_sparse_records_gets_a_warning(caplog):
    vr.simulate(vr.Experiment("gd(lr=0.5)", "quadratic", steps=10, every=5, arrival="first"))
    assert "depends on every" in caplog.text
