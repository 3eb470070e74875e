"""An answer and a history stay about the step that they were made from, whatever changes afterwards."""

import math
from types import SimpleNamespace
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr


class State(NamedTuple):
    x: vr.Shared
    m: vr.Shared


class Hyper(NamedTuple):
    gamma: float
    H: int = 1


@pytest.fixture
def tuning():
    return SimpleNamespace(beta=0.25, scale=1.0)


@pytest.fixture
def method(tuning):
    @vr.method(state=State, hyper=Hyper, start="x")
    def changing(s, w, h, t):
        m = tuning.beta * s.m + vr.mean(w, vr.grad(w, s.x))
        if t % h.H == 0:
            return State(s.x - tuning.scale * h.gamma * m, m)
        return State(s.x, m)

    return changing


@pytest.mark.slow
@pytest.mark.parametrize(
    "ask",
    [
        lambda method: vr.rate(method, {"gamma": 0.5}, mu=0.1),
        lambda method: vr.rate(method, {"gamma": 0.2}, mu=0.1, sigma2=1, n=1),
        lambda method: vr.contraction(method, {"gamma": 0.5}, mu=0.1),
        lambda method: vr.worst_case(method, {"gamma": 0.5, "H": 2}, steps=2),
    ],
)
def test_a_theorem_prints_the_rule_that_was_analysed(method, tuning, ask):
    answer = ask(method)
    theorem = str(answer.latex())
    tuning.beta = 0.99
    assert "0.25" in theorem
    assert str(answer.latex()) == theorem
    assert "0.99" in str(vr.rule_latex(method))


@pytest.mark.slow
def test_a_formula_is_that_of_the_step_that_was_analysed(method, tuning):
    answer = vr.worst_case(method, {"gamma": 0.5}, steps=1, n=1)
    formula = str(answer.formula())
    tuning.scale = 0.5
    assert str(answer.formula()) == formula


def test_an_instance_replays_with_its_own_step(method, tuning):
    answer = vr.worst_case(method, {"gamma": 0.5}, steps=2)
    tuning.scale = 0.5
    assert answer.instance.replay() == pytest.approx(answer.lower)


@pytest.mark.slow
@pytest.mark.parametrize("measure", ["distance", lambda s, w, h: vr.sqnorm(w, s.m)])
def test_a_guarantee_is_that_of_the_step_that_ran(method, tuning, measure):
    """Without a record of the distance, the runs are repeated."""
    tuning.scale = 0.01
    run = vr.simulate(method, "quadratic", {"gamma": 1}, steps=40, measures=measure, engine="numpy")
    before = vr.guarantee(run)
    tuning.scale = 0.5
    after = vr.guarantee(run)
    assert after.rate.factor == before.rate.factor
    np.testing.assert_array_equal(after.runs, before.runs)
    assert (after.mean <= after.bound).all()


@pytest.mark.slow
def test_a_step_without_all_its_graphs_is_refused_after_a_change(tuning):
    @vr.method(state=State, hyper=Hyper, start="x")
    def falling(s, w, h, t):
        return State(s.x - tuning.scale / math.sqrt(t + 1) * h.gamma * vr.mean(w, vr.grad(w, s.x)), s.m)

    instance = vr.worst_case(falling, {"gamma": 0.5}, steps=3).instance
    assert instance.replay() == pytest.approx(instance.value)
    tuning.scale = 0.5
    with pytest.raises(vr.UsageError, match="falling has changed since this result was made"):
        instance.replay()


def test_the_analysis_on_quadratics_keeps_its_step(method, tuning):
    first, second = (vr.quadratic(method, {"gamma": 0.5}) for _ in range(2))
    radius = first.spectral_radius(1.0)
    tuning.beta = 0.99
    assert vr.quadratic(method, {"gamma": 0.5}).spectral_radius(1.0) > radius
    assert second.spectral_radius(1.0) == radius
