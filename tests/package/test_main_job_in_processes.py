"""The main job, its copies and its processes.

Pickles, bytecode and annotations change with the version of Python, and these paths rest on them.
"""

import copy
import pickle
from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.solvers._caching import result_cache


@pytest.mark.exhaustive  # other tests cover each part
def test_a_sweep_is_kept_copied_and_shared_among_processes(tmp_path, monkeypatch, caplog):
    class State(NamedTuple):
        x: vr.Shared

    class Hyper(NamedTuple):
        gamma: float

    @vr.method(state=State, hyper=Hyper)
    def halved_steps(s, w, h, t):
        return State(s.x - h.gamma / 2 * vr.mean(w, vr.grad(w, s.x)))

    monkeypatch.setenv("VERIFY_RATES_KEEP_THEOREMS", "1")
    monkeypatch.setenv("VERIFY_RATES_CACHE", str(tmp_path / "cache"))
    e = vr.Experiment("gd", "quadratic(d=4, n=2, mu=0.1)", measure="distance", target=1e-4, network={"latency": "1s"})
    over = {"method": ["delayed_sgd(tau=1)", halved_steps]}

    checks = vr.guarantee(e, over=over, jobs=2)
    assert str(checks).splitlines()[1].startswith("Test of the bounds: passed")
    assert "process" not in caplog.text  # the work did not fall back to this one
    assert list((result_cache.folder() / "certificates").glob("*.json"))
    assert checks.plot(str(tmp_path / "bounds.png")).axes
    for other in (copy.deepcopy(checks), pickle.loads(pickle.dumps(checks)), vr.guarantee(e, over=over, jobs=1)):
        assert [one.time_to() for one in other.values()] == [one.time_to() for one in checks.values()]
