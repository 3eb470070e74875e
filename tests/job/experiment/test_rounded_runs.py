"""Runs that are timed with 8 bits round to them."""

from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates._job.tuning.runs.runner import Runner
from verify_rates.solvers._engine import engine_choice
from verify_rates.solvers._engine.batch import layout
from verify_rates.solvers._wire.rounded_means import RoundTo8Bits

PROBLEM = "quadratic(n=4, d=20, mu=0.5, zeta2_star=1)"


def experiment(method, size, **more):
    network = {"size": size, "collective": "direct"}
    return vr.Experiment(method, PROBLEM, {"lr": 0.1}, steps=8, network=network, engine="numpy").replace(**more)


def last_model(e):
    return vr.simulate(e).final["x"]


def test_rounding_is_right_on_average_and_has_a_scale_for_each_block():
    v = np.concatenate([np.linspace(-1, 1, 128), np.linspace(0, 1e-3, 72)])
    rounded = RoundTo8Bits(rng=np.random.default_rng(0)).apply(np.tile(v, (2000, 1)))
    spacing = np.repeat([1, 1e-3], [128, 72]) / 127
    levels = rounded / spacing
    assert np.allclose(levels, levels.round()) and np.all(np.abs(rounded - v) <= 1.001 * spacing)
    assert np.all(np.abs(rounded.mean(axis=0) - v) < 0.06 * spacing)


@pytest.mark.parametrize("method", ["gd", "local_sgd(H=2)", "diloco(H=2)", "fednova(H=2)"])
def test_a_size_with_8_bits_changes_the_runs_a_little(method):
    exact, rounded = (last_model(experiment(method, size)) for size in ("1M:fp32", "1M:int8"))
    assert 0 < np.abs(rounded - exact).max() < 0.02 * np.abs(exact).max()
    assert np.array_equal(last_model(experiment(method, "1M:int8", collective="gloo")), exact)


def test_weights_travel_as_their_difference_from_the_common_ones():
    far = {"x0": np.full(20, 1e3), "lr": 1e-6}
    exact, rounded = (last_model(experiment("local_sgd(H=2)", size, **far)) for size in ("1M:fp32", "1M:int8"))
    assert 0 < np.abs(rounded - exact).max() < 1e-3


def test_what_stays_exact_is_not_priced_with_8_bits():
    exact, priced = (last_model(experiment("scaffold(H=2)", size)) for size in ("1M:fp32", "1M:int8"))
    assert np.array_equal(exact, priced)
    with pytest.raises(vr.UsageError, match="does not round all that it sends"):
        vr.simulate(experiment("scaffold(H=2)", "1M:int8", collective="ring")).time_to()


@pytest.mark.slow
def test_rounded_runs_have_no_bound_also_in_a_sweep():
    e = experiment("gd", "1M:fp32", measure="distance")
    exact, rounded = vr.guarantee(e, over={"size": ["1M:fp32", "1M:int8"]}, jobs=1).values()
    assert exact.ok and not rounded.ok and "round their means" in rounded.why
    assert rounded.history.values["distance"][0, -1] != exact.history.values["distance"][0, -1]
    assert exact.time_to(0.5, network={"size": "1M:int8"})["proved_seconds"] == np.inf


@pytest.mark.exhaustive
def test_tuned_runs_are_rounded_too(monkeypatch):
    formats, record = [], Runner.record

    def watched(runner, run):
        formats.append(runner.options.get("wire_dtype"))
        return record(runner, run)

    monkeypatch.setattr(Runner, "record", watched)
    e = experiment("gd", "1M:int8", lr=None, steps=None, engine="auto", measure="distance")
    assert vr.guarantee(e, tune=True, jobs=1).tuned
    result = vr.compare("gd", problem=PROBLEM, size="1M:int8", latency="1ms", seeds=3, jobs=1)
    assert set(formats) == {"int8"}
    assert vr.simulate(result.experiment).setup.options["wire_dtype"] == "int8"


@pytest.mark.slow
def test_compiled_runs_in_8_bits_are_refused_in_plain_words():
    with pytest.raises(vr.Unsupported, match="rounding to 8 bits has no compiled code"):
        vr.simulate("local_sgd", "quadratic(n=2)", {"lr": 0.1, "H": 2}, steps=4, wire_dtype="int8", engine="numba")


@pytest.mark.parametrize("size", ["1M:int8", "1M:fp8"])
@pytest.mark.parametrize("method", ["gd", "local_sgd(H=2)"])
def test_seeds_that_share_their_steps_round_as_each_would_alone(method, size, monkeypatch):
    e = experiment(method, size, problem="logistic(n=3, batch=4, data=digits)", seeds=3)
    monkeypatch.setattr(engine_choice, "_TINY_JOB_SECONDS", 0)
    joined, can_join = [], layout.can_share
    monkeypatch.setattr(layout, "can_share", lambda *given: joined.append(can_join(*given)) or joined[-1])
    together = last_model(e)
    monkeypatch.setattr(layout, "can_share", lambda *_: False)
    assert joined and all(joined) and np.array_equal(together, last_model(e))


class Model(NamedTuple):
    x: vr.Shared


class Rate(NamedTuple):
    gamma: float


@pytest.mark.parametrize("size", ["1M:int8", "1M:fp8"])
def test_a_worker_that_may_be_silent_is_not_charged_a_rounded_vector(size):
    @vr.method(state=Model, hyper=Rate)
    def silent_in_8_bits(s, w, h, t):
        g = vr.grad(w, s.x)
        return Model(s.x - h.gamma * vr.mean(w, vr.where(w, g @ g > 1, g, 0 * g)))

    with pytest.raises(vr.Unsupported, match="a flag may silence"):
        vr.simulate(experiment(silent_in_8_bits, size, collective=None))
