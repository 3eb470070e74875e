"""Rates to a neighbourhood hold on runs, and they are not far from them."""

import json
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._lyapunov.noiseless import neighbourhood as module
from verify_rates.theory._sdp.search import Search

MU = 0.1


def two_workers(first, second):
    """Gradients 1 and -1 at x* = 0.  Each worker has one curvature on the left of x* and one on the right."""

    def curvature(i, x):
        return np.where(x < 0, *(first, second)[i])

    constants = {"L": 1.0, "mu": MU, "f_star": 0.0, "x_star": np.zeros(1)}
    value = lambda x: float(np.sum((curvature(0, x) + curvature(1, x)) * x * x) / 4)  # noqa: E731
    return vr.make_problem(
        "kinked", 2, 1, value, grad=lambda i, x: curvature(i, x) * x + (1 - 2 * i), constants=constants
    )


@pytest.mark.exhaustive
@pytest.mark.parametrize("gamma", [0.2, 0.02])
def test_local_steps_stay_below_the_bound_and_come_near_it(gamma):
    hyper = {"gamma": gamma, "H": 4}
    found = vr.neighbourhood("local_sgd", hyper, mu=MU, zeta2_star=1)
    limits, rounds = [], np.arange(1501)
    for first, second in [((1, 1), (MU, MU)), ((1, MU), (1, MU)), ((1, MU), (MU, MU)), ((MU, 1), (MU, 1))]:
        run = vr.simulate(
            "local_sgd", two_workers(first, second), hyper, steps=6000, every=4, x0=np.ones(1), measures=["distance"]
        )
        slopes, V = np.array([first[1], second[1]]), found.lyapunov  # at the start, less those at x*
        means = np.array([1, slopes.mean()])
        start = means @ V.P_mean @ means + V.P_dev.item() * slopes.var() + V.gaps["x"] * slopes.mean() / 2
        assert start <= found.start * (1 + 1)
        distance = run.values["distance"][0]
        assert (distance <= found.factor**rounds * start + found.distance).all()
        limits.append(distance[-1])
    assert found.distance < 2 * max(limits)


@pytest.mark.slow
def test_the_size_follows_the_heterogeneity_and_the_units():
    one = vr.neighbourhood("ef_sgd", {"gamma": "0.2/L"}, mu=MU, delta=0.5, zeta2_star=1)
    other = vr.neighbourhood("ef_sgd", {"gamma": "0.2/L"}, L=100, mu=100 * MU, delta=0.5, zeta2_star=3)
    assert other.distance == pytest.approx(3e-4 * one.distance, rel=1e-4) and other.factor == pytest.approx(
        one.factor, rel=1e-5
    )


@pytest.mark.slow
def test_a_method_that_converges_has_no_neighbourhood_and_one_that_diverges_no_rate():
    found = vr.neighbourhood("scaffold", {"gamma": 0.1, "H": 2}, mu=MU, zeta2_star=5)
    linear = vr.contraction("scaffold", {"gamma": 0.1, "H": 2}, mu=MU, zeta2_star="any")
    assert found.distance == 0
    assert linear.lower <= found.factor <= linear.upper * (1 + 1e-6)
    reached = vr.worst_case(
        "scaffold", {"gamma": 0.1, "H": 2}, steps=2, mu=MU, zeta2_star=1e6, measure="distance"
    ).lower
    assert (
        1 < reached <= found.factor * found.start * (1 + 1e6)
    )  # its control variates start at 0, so V_0 grows with zeta2_star
    found = vr.neighbourhood("local_sgd", {"gamma": 3, "H": 2}, mu=MU, zeta2_star=1)
    assert not found.ok and found.to_dict()["distance"] is None and "diverges" in str(found)


@pytest.mark.slow
def test_a_wrong_search_proves_nothing(monkeypatch):
    monkeypatch.setattr(module, "named_bounds", lambda *_: None)
    real = module.contraction_of
    monkeypatch.setattr(module, "contraction_of", lambda *args, **given: replace(real(*args, **given), upper=0.5))
    monkeypatch.setattr(module, "PROGRESS_SHARES", (0.9,))
    solve = Search.solve
    monkeypatch.setattr(Search, "solve", lambda self, **how: lied(solve(self, **how), self))

    def lied(choice, search):
        return (
            replace(choice, message="Solved", value=0.0, u=np.eye(len(choice.u))[0]) if search.scale is None else choice
        )

    assert vr.neighbourhood("local_sgd", {"gamma": 0.2, "H": 4}, mu=MU, zeta2_star=1).status == "not verified"


@pytest.mark.parametrize("size", [0, -1, "any", float("inf"), True])
def test_bad_sizes(size):
    with pytest.raises(vr.UsageError, match="zeta2_star"):
        vr.neighbourhood("local_sgd", {"gamma": 0.2, "H": 2}, mu=MU, zeta2_star=size)


@pytest.mark.slow
def test_the_command_gives_the_numbers_of_the_manual_and_a_certificate(tmp_path):
    asked = ["contraction", "local_sgd", "gamma=0.2/L", "H=4", "--mu", "0.1", "--zeta2-star", "1"]
    done = CliRunner().invoke(main, [*asked, "--json"])
    found = json.loads(done.stdout)
    assert done.exit_code == 0 and (round(found["factor"], 3), round(found["distance"], 3)) == (0.866, 0.229)
    assert "x is the mean model" in CliRunner().invoke(main, asked).stdout
    path = str(tmp_path / "near.json")
    assert CliRunner().invoke(main, [*asked, "--certificate", path]).exit_code == 0
    assert CliRunner().invoke(main, ["check-certificate", path]).stdout.startswith("accepted: E distance <= ")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "hyper", "problem"),
    [
        ("ef21", {"gamma": 0.1}, {"mu": MU, "delta": 0.75}),
        ("nids", {"gamma": 0.5}, {"mu": MU, "mixing": 0.5}),
        ("fista", {"gamma": 1, "beta": 0.2}, {"functions": "f: smooth_strongly_convex(mu=0.1) + h: convex"}),
    ],
)
def test_the_function_of_the_view_falls_in_a_worst_case(method, hyper, problem):
    view = vr.neighbourhood(method, hyper, zeta2_star=1, **problem)
    V = view.lyapunov
    assert (view.factor, view.distance) == (view.rate.factor, view.rate.floor)
    worst = vr.worst_case(method, hyper, steps=1, start="reachable", initial=V, measure=V, zeta2_star=0, **problem)
    assert worst.upper == pytest.approx(view.factor, rel=1e-5)


@pytest.mark.exhaustive
def test_groups_have_a_neighbourhood_without_a_rate():
    groups = [{"n": 1, "L": L, "mu": MU} for L in (1, 2)]
    grouped = vr.neighbourhood("local_sgd", {"gamma": 0.1, "H": 2}, groups=groups, zeta2_star=1)
    assert grouped.ok and grouped.rate is None


@pytest.mark.slow
def test_gossip_names_its_assumption():
    assert "one mixing matrix for all rounds" in str(
        vr.neighbourhood("nids", {"gamma": 0.05}, mu=MU, mixing=0.9, zeta2_star=1)
    )


class Unnamed(NamedTuple):
    z: vr.Shared


def test_what_has_no_neighbourhood_is_refused():
    def step(s, w, h, t):
        return Unnamed(s.z - h.gamma * vr.mean(w, vr.grad(w, s.z)))

    with pytest.raises(vr.UsageError, match="must be called x"):
        vr.neighbourhood(
            Method("mine", step, Unnamed, get_method("gd").hyper, ("z",)), {"gamma": 1}, mu=MU, zeta2_star=1
        )
    with pytest.raises(vr.Unsupported, match="minimiser that all workers share"):
        vr.neighbourhood("local_sgd", {"gamma": 0.05, "H": 2}, functions="secant_error_bound", mu=0.3, zeta2_star=1)
    with pytest.raises(vr.Unsupported, match="a sum"):
        vr.neighbourhood("gd", {"gamma": 1}, functions="f: smooth_strongly_convex(mu=0.1) + h: convex", zeta2_star=1)
