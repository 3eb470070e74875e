"""Theorems for f plus a convex term h that the workers share."""

import copy
from functools import cache

import numpy as np
import pytest
from published import Estimates, published

import verify_rates as vr
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.theory._lyapunov.state_theorem.agreement import Disagreement, require_agreement
from verify_rates.theory._lyapunov.state_theorem.text_parser import read_theorem, value_of

pytestmark = pytest.mark.slow
STRONG, CONVEX = "f: smooth_strongly_convex(mu=0.1) + h: convex", "f: smooth_convex + h: indicator"
NOISY = {"sigma2": 1, "zeta2_star": 1, "n": 4}
L, MU, PENALTY, STEPS = 40.0, 4.0, 3.0, 200
CURVATURES, CENTRE = np.array([MU, L]), np.array([2.0, 0.05])


@cache
def formula(functions):
    return vr.rate("proximal_gradient", {"gamma": 0.1}, functions=functions, **NOISY).formula()


def shrunk(x, by):
    return np.sign(x) * np.maximum(np.abs(x) - by, 0)


def objective(x):
    return (CURVATURES * (x - CENTRE) ** 2 / 2 + PENALTY * np.abs(x)).sum(axis=-1)


@pytest.mark.exhaustive(in_ci=["0.0025"])
@pytest.mark.parametrize("gamma", [1 / L, 0.1 / L])
def test_both_bounds_hold_for_the_lasso(gamma):
    random = np.random.default_rng(0)
    best = shrunk(CENTRE, PENALTY / CURVATURES)
    x = np.tile(best + np.array([1.0, 0.0]), (2000, 1))
    distances, gaps = [], []
    for _ in range(STEPS):
        noise = random.standard_normal(x.shape) * [5, 0]  # the mean of four with the variance 100
        x = shrunk(x - gamma * (CURVATURES * (x - CENTRE) + noise), gamma * PENALTY)
        distances.append(((x - best) ** 2).sum(axis=1).mean())
        gaps.append(objective(x).mean() - objective(best))
    k = np.arange(1, STEPS + 1)
    values = {"L": L, "mu": MU, "gamma": gamma, "n": 4, "sigma2": 100, "D": 1, "k": k}
    for functions, errors in ((STRONG, distances), (CONVEX, np.cumsum(gaps) / k)):
        ratios = errors / value_of(read_theorem(str(formula(functions)), "proximal_gradient").bound, values)
        assert 0.1 < ratios.max() <= 1


def test_the_text_and_the_page_state_the_sum():
    assert formula(STRONG).complexity == "O((L/mu + sigma2/(mu^2 n eps)) log(D/eps))"
    assert formula(CONVEX).inequality.startswith("mean_{0<j<=k} E[F(x_j) - F*] <= ")
    assert r"$L$-smooth and $\mu$-strongly convex" in formula(STRONG).latex()
    assert r"\sum_{0<j \le k}" in formula(CONVEX).latex() and "$h$ is closed and convex" in formula(CONVEX).latex()


def test_the_descent_on_the_page_has_the_gap_after_the_step():
    """Before the step, h may be infinite."""
    (descent,) = (row for row in str(formula(CONVEX).latex()).splitlines() if r"\text{(1)}" in row)
    assert r"F(x^{k+1}) - F^\star" in descent


@pytest.mark.parametrize(
    ("right", "wrong"),
    [
        ("0<j<=k", "j<k"),
        ("[F(x_j) - F*]", "[f(x_j) - f*]"),
        ("minimises f + h", "minimises f"),
        ("h: convex", "h: any"),
    ],
)
def test_a_misprint_is_found(right, wrong):
    theorem = formula(CONVEX).stated
    assert right in theorem.statement_text
    with pytest.raises(Disagreement):
        require_agreement(theorem.statement_text.replace(right, wrong), theorem)


@pytest.mark.parametrize(
    ("path", "value"),
    [
        (("problem", "others", 0, "name"), "h_i"),
        (("problem", "others", 0, "L"), "1"),
        (("problem", "objective"), [0]),
        (("bound", "floor", "sigma2"), "gamma/(10*mu*n)"),
        (("steps", 0, "calls", -1, -1), "2*gamma"),
    ],
)
def test_an_edited_certificate_is_refused(path, value):
    edited = part = copy.deepcopy(formula(STRONG).certificate)
    for key in path[:-1]:
        part = part[key]
    part[path[-1]] = value
    with pytest.raises(Refused):
        check_rate(edited | {"sha256": seal(edited)})


@published(Estimates, beta=0.5)
def proximal_diana(s, w, h, t):
    sent = vr.compress(w, vr.grad(w, s.x) - s.v)
    return Estimates(x=vr.prox(w, s.x - h.gamma * vr.mean(w, s.v + sent), h.gamma, of="h"), v=s.v + h.beta * sent)


def test_a_memory_that_starts_at_zero_gets_advice():
    with pytest.raises(vr.Unsupported, match="let the first step fill it"):
        vr.rate(proximal_diana, {"gamma": 0.05}, functions=STRONG, omega=1, **NOISY).formula()


def test_a_term_with_a_constant_is_refused():
    rate = vr.rate(
        "proximal_gradient", {"gamma": 0.1}, functions="f: smooth_convex + h: strongly_convex(mu=1)", **NOISY
    )
    with pytest.raises(vr.Unsupported, match="its only constants are the L and mu of f"):
        rate.formula()
