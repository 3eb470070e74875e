"""A step is read through its graphs."""

import math
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.solvers._start_and_rounds import sample_hypers
from verify_rates.solvers._tracing.latex import update_rule
from verify_rates.solvers.method import get_method, methods

RNG, BETA, SHARE = np.random.default_rng(0), 0.99, 1.0


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


def descent(name, size):
    def step(s, w, h, t):
        return State(s.x - size(s, h, t) * vr.mean(w, vr.grad(w, s.x)))

    return vr.method(state=State, hyper=Hyper, name=f"traced_{name}")(step)


def distance(method, gamma, steps=1):
    return vr.worst_case(method, {"gamma": gamma}, steps=steps, mu=0.5, measure="distance").upper


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name, m in methods().items() if m.step.ours])
def test_every_method_traces(name):
    m = get_method(name)
    assert all(m.step.paths(sample_hypers(m.hyper), t) for t in range(12))
    assert not m.step.pins


def test_a_threshold_goes_as_in_a_run():
    assert distance(descent("threshold", lambda s, h, t: 3 if h.gamma >= 0.9 else 1), 0.9) == pytest.approx(4)


def test_one_minus_a_constant_still_adds_up_to_one():
    @vr.method(state=State, hyper=Hyper)
    def traced_damped(s, w, h, t):
        return State(BETA * s.x + (1 - BETA) * (s.x - h.gamma * vr.mean(w, vr.grad(w, s.x))))

    assert vr.contraction(traced_damped, {"gamma": 1}, mu=0.1).upper == pytest.approx(0.999**2)


@pytest.mark.slow
@pytest.mark.parametrize(
    "size", [lambda s, h, t: h.gamma / math.sqrt(t + 1), lambda s, h, t: h.gamma / (t + 1) ** 0.5 * (type(t) is int)]
)
def test_a_step_may_take_the_value_of_t(size):
    assert distance(descent("value", size), 1, steps=2) == pytest.approx(
        (0.5 * (1 - 0.5 / math.sqrt(2))) ** 2, rel=1e-5
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    "size", [lambda s, h, t: h.gamma / np.size(s.x), lambda s, h, t: 9 if RNG.random() < 1e-9 else h.gamma]
)
def test_a_step_without_a_graph_runs_but_has_no_worst_case(size):
    m = descent("refused", size)
    assert not vr.simulate(m, "quadratic", {"gamma": 0.1}, steps=3, engine="numpy").diverged.any()
    with pytest.raises(vr.Unsupported, match="an exact analysis cannot read"):
        distance(m, 1)


def test_each_question_sees_the_present_globals(monkeypatch):
    m = descent("global", lambda s, h, t: SHARE * h.gamma)
    before = distance(m, 1)
    monkeypatch.setitem(globals(), "SHARE", 3.0)
    assert (before, distance(m, 1)) == pytest.approx((0.25, 4))


def test_the_rule_in_latex():
    m = get_method("ef_sgd")
    assert r"p_i &= e_i^t + \gamma\,\nabla f_i(x^t)" in update_rule(m.program, m.hypers(gamma=1)).aligned
