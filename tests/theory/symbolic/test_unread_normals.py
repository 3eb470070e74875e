"""A normal vector that nothing reads is set to 0.  That keeps the worst case, and gives its program an interior."""

import json
from pathlib import Path
from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.solvers.method import Method
from verify_rates.theory._worst_case import symbols

PEPIT = json.loads((Path(__file__).parents[2] / "data" / "pepit_examples.json").read_text())
ON_A_SET = "f: smooth_convex + h: bounded_indicator(L=1)"
SOLVED = 1e-6  # relative; the accuracy of a solve in doubles


class Model(NamedTuple):
    x: vr.Shared


class StepSize(NamedTuple):
    gamma: float


def follows_a_short_normal(s, w, h, t):
    normal = vr.grad(w, s.x, of="h")
    vr.require(w, vr.sqnorm(w, normal), "<=", 1)
    return Model(s.x + h.gamma * normal)


@pytest.mark.slow
@pytest.mark.parametrize("L", [1e-3, 1, 1e3])
def test_ten_steps_of_frank_wolfe_agree_with_pepit(L):
    worst = vr.worst_case("frank_wolfe", {"gamma": "2/(t + 2)"}, steps=10, functions=ON_A_SET, L=L, initial="none")
    expected = L * PEPIT["composite/frank_wolfe"]["pepit"]
    assert (worst.lower, worst.upper) == pytest.approx((expected, expected), rel=SOLVED)
    assert worst.instance.replay() == pytest.approx(expected, rel=SOLVED)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("gamma", "problem"),
    [
        ("2/(t + 2)", {"steps": 3, "initial": "none"}),
        (1.5, {"steps": 2, "measure": "distance"}),
        (0.5, {"steps": 2, "initial": "function_gap", "n": 2, "zeta2_star": 1}),
        (0.5, {"steps": 2, "initial": "function_gap", "n": 1, "sigma2": 1}),
    ],
)
def test_the_smaller_program_has_the_same_value(gamma, problem, monkeypatch):
    small = vr.worst_case("frank_wolfe", {"gamma": gamma}, functions=ON_A_SET, **problem)
    monkeypatch.setattr(symbols, "drop_unread_normals", lambda world, aim: None)
    whole = vr.worst_case("frank_wolfe", {"gamma": gamma}, functions=ON_A_SET, **problem)
    assert sum(small.size["gram"]) < sum(whole.size["gram"])
    assert small.upper == pytest.approx(whole.upper, rel=SOLVED)


def test_a_normal_that_the_step_reads_stays():
    """From the far end of a segment of length 1, the step goes 1/2 further."""
    method = Method("outwards", follows_a_short_normal, Model, StepSize)
    worst = vr.worst_case(method, {"gamma": 0.5}, steps=1, n=1, functions=ON_A_SET, measure="distance")
    assert worst.upper == pytest.approx(1.5**2, rel=SOLVED)


def adds_a_chord(s, w, h, t):
    return Model(s.x + vr.lmo(w, vr.free(w, s.x), "h") - vr.lmo(w, vr.free(w, s.x), "h"))


def goes_to_any_vertex(s, w, h, t):
    return Model(vr.lmo(w, vr.mean(w, vr.grad(w, s.x)) + 3 * vr.free(w, s.x), "h"))


@pytest.mark.parametrize(("step", "expected"), [(adds_a_chord, 4), (goes_to_any_vertex, 1)])
def test_the_direction_of_a_linear_minimisation_stays_for_the_replay(step, expected):
    method = Method(step.__name__, step, Model, StepSize)
    worst = vr.worst_case(method, {"gamma": 1}, steps=1, n=1, functions=ON_A_SET, measure="distance")
    assert worst.instance.replay() == pytest.approx(expected, rel=SOLVED)
