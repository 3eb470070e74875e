"""The released bound on DiLoCo, the map of outer settings, and the collected faults."""

import runpy
from itertools import product
from pathlib import Path

import pytest

import verify_rates as vr
from verify_rates.theory._planning.guarantee import distances  # retired

ROOT = Path(__file__).parents[3]
SOLVER = 1e-6  # relative accuracy of a worst case


@pytest.mark.slow
@pytest.mark.parametrize(("alpha", "beta", "tau"), [(1, 0, 0), (1.3, 0.2, 0), (0.7, 0.9, 0), (0.5, 0.3, 1)])
def test_the_guarantee_covers_the_exact_worst_case(alpha, beta, tau):
    for H, drift in product((1, 3), (0, 0.5)):
        outer = {"H": H, "alpha": alpha, "beta": beta, "tau": tau}
        exact = vr.worst_case(
            "diloco", outer | {"gamma": 1, "adam": 0}, steps=3 * H, mu=0.3, zeta2_star=drift**2, measure="distance"
        )
        bound, without_drift = (distances(3, ratio=0.3, drift=v, **outer)[3] for v in (drift, 0))
        assert 0 < exact.lower <= bound * (1 + SOLVER)
        if beta == 0:
            assert (exact.lower == pytest.approx(without_drift, abs=SOLVER)) == (H == 1 or not drift)


@pytest.mark.slow
def test_the_guarantee_covers_compressed_runs():
    problem = vr.get_problem("quadratic", n=2, d=4, mu=0.8, zeta2_star=1.0)
    hyper, x0 = {"gamma": 1, "H": 1, "alpha": 1, "beta": 0, "adam": 0, "compressed": 1}, problem.constants.x_star + 0.5
    run = vr.simulate(
        "diloco",
        problem,
        hyper,
        steps=5,
        x0=x0,
        seeds=100,
        compressor="natural",
        measures=("distance",),
        engine="numpy",
    )
    without, bound = (distances(5, H=1, ratio=0.8, drift=1, variance=v)[5] for v in (0, 1 / 16))
    assert without < run.values["distance"][:, -1].mean() < bound


@pytest.mark.exhaustive
@pytest.mark.parametrize("H", [2, *(pytest.param(H, marks=pytest.mark.slow) for H in (1, 4, 8))])
def test_the_map_is_certified(H):
    script = runpy.run_path(str(ROOT / "benchmarks" / "outer_map.py"))
    rows = [line.strip("| ").split(" | ") for line in script["PAGE"].read_text().splitlines()]
    rows = [row for row in rows if len(row) == 8 and row[2] == str(H)]
    assert len(rows) == 4
    for tau, mu, _, *factors, pair in rows:
        pairs = [*script["NAMED"], tuple(map(float, pair.split("/")))]
        assert [script["factor"](p, H, float(mu), int(tau)) for p in pairs] == factors


@pytest.mark.exhaustive
def test_every_fault_shows_as_its_page_says(monkeypatch):
    from verify_rates.solvers.method import methods

    monkeypatch.setattr("verify_rates.solvers.method.REGISTRY", dict(methods()))
    script, page = (
        runpy.run_path(str(ROOT / "examples" / "faults.py")),
        (ROOT / "docs" / "findings" / "faults.md").read_text(),
    )
    for fault in script["FAULTS"]:
        line = script["row"](*fault)
        right, wrong = line.split(" | ")[2:4]
        assert line in page and float(right) < 1 and (wrong == "no fixed point" or float(wrong) > float(right))
