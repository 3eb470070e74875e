"""Every search for a rate takes a solver through cvxpy, and finds the same."""

import pytest

import verify_rates as vr

NEIGHBOURHOOD = {"mu": 0.1, "zeta2_star": 1}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("analysis", "method", "hyper", "problem", "number"),
    [
        ("rate", "ef_sgd", {"gamma": 0.05}, {"sigma2": 1, "n": 4, "delta": 0.5}, "floor"),
        ("contraction", "gossip_sgd", {"gamma": 0.5}, {"mu": 0.1, "mixing": 0.5}, "upper"),
        ("neighbourhood", "local_sgd", {"gamma": 0.2, "H": 2}, NEIGHBOURHOOD, "distance"),
        ("sublinear", "gd", {"gamma": 1}, {}, "upper"),
        ("potential", "gd", {"gamma": 1}, {"steps": 5, "n": 1}, "upper"),
    ],
)
def test_cvxpy_searches_and_agrees(analysis, method, hyper, problem, number, monkeypatch):
    import cvxpy  # its import takes two seconds, which collecting should not

    objectives, solve = [], cvxpy.Problem.solve
    monkeypatch.setattr(
        cvxpy.Problem, "solve", lambda self, **options: objectives.append(self.objective.NAME) or solve(self, **options)
    )
    own, other = (
        getattr(vr, analysis)(method, hyper, **problem, solver=solver) for solver in ("CLARABEL", "cvxpy:CLARABEL")
    )
    assert "minimize" in objectives  # a worst case maximises
    assert getattr(other, number) == pytest.approx(getattr(own, number), rel=1e-4)


@pytest.mark.slow
@pytest.mark.parametrize(("analysis", "problem"), [("rate", {}), ("contraction", {}), ("potential", {"steps": 2})])
def test_an_unknown_solver_is_refused(analysis, problem):
    with pytest.raises(vr.UsageError, match="unknown solver"):
        getattr(vr, analysis)("gd", {"gamma": 1}, mu=0.1, **problem, solver="cvxpy:NONE")
