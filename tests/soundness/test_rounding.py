"""Rounding refutes no true claim, and the allowance for it hides no plain violation."""

import itertools
from dataclasses import replace

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.checks._attacks.small_problems.search import NOTHING_MEASURED, search_small_problems
from verify_rates.checks._base.verdicts import Verdict, outcome
from verify_rates.checks._by_runs.runs import check_run
from verify_rates.checks._by_runs.small.check import case_at, check_small
from verify_rates.problems.base import FAMILIES

STRONGLY_CONVEX = vr.Setting("smooth_strongly_convex", per_worker=True)
SMOOTH = vr.Setting("smooth", per_worker=True)
LINEAR = "(1 - gamma*mu)**(2*N)"
NORM = "(1 - gamma*mu)**N*sqrt(R2)"


def claim(bound, measure="distance", setting=STRONGLY_CONVEX, method="gd", **more):
    return vr.Claim(
        "rounding.1", "A bound.", method=method, measure=measure, bound=bound, setting=setting, source="derived", **more
    )


def norm(s, w, h):
    return vr.sqnorm(w, s.x - vr.optimum(w)) ** 0.5


def heavy(s, w, h):
    return 1e6 * vr.sqnorm(w, vr.mean(w, vr.grad(w, s.x)))


def light(s, w, h):
    return 1e-24 * vr.sqnorm(w, s.x - vr.optimum(w))


def untracked(s, w, h):
    """Gradient tracking keeps this at 0."""
    return vr.sqnorm(w, vr.mean(w, s.y) - vr.mean(w, s.g))


# --- small problems ---


def small(x0, apart=-20.0, **letters):
    """Three workers on parabolas, whose gradients cancel at the minimiser."""
    problem = {"name": "small", "kinds": [0, 1, 0], "form": "all", "others": [], "tilt": [0], "x0": [x0]}
    problem |= {"knots": [[-1], [1], [2], [3]], "curvatures": [[[1]] * 5] * 2, "apart": [apart]}
    return {"n": 3, "d": 1, "L": 1, "mu": 1, "R2": x0**2, "F0": x0**2 / 2, "problem": problem} | letters


def on_small(theorem, point):
    return outcome(check_small(theorem, point))


@pytest.mark.parametrize(("gamma", "steps"), [(1, 1), (0.5, 200)])
def test_a_norm_has_the_root_of_the_rounding_of_its_square(gamma, steps):
    for x0 in (1e-6, -1e-6, 1e-7):
        assert on_small(claim(NORM, norm), small(x0, gamma=gamma, N=steps)) is Verdict.CONSISTENT
    assert on_small(claim(f"0.99*{NORM}", norm), small(1e-3, gamma=0.5, N=3)) is Verdict.REFUTED


def test_the_weights_of_a_measure_weigh_its_rounding():
    descent = claim("2e6*F0/(gamma*N)", heavy, SMOOTH, take="mean")
    for x0 in np.outer([1, -1], np.geomspace(3e-12, 1e-9, 4)).flat:
        assert on_small(descent, small(float(x0), gamma=1, N=8)) is Verdict.CONSISTENT
    assert on_small(replace(descent, bound="1.9e6*F0/(gamma*N)"), small(1e-6, gamma=1, N=8)) is Verdict.REFUTED
    assert on_small(claim(f"0.99e-24*{LINEAR}*R2", light), small(1.0, gamma=0.5, N=2)) is Verdict.REFUTED


def test_a_measure_that_is_zero_in_exact_arithmetic_meets_the_bound_zero():
    identity = claim("0", untracked, method="gradient_tracking", initial="none")
    for x0, apart, gamma in itertools.product((1e-6, 0.7), (0.0, -20.0), (0.3, 7.0)):
        assert on_small(identity, small(x0, apart, gamma=gamma, N=30)) is Verdict.CONSISTENT
    drifts = claim("0", "consensus_error", method="local_sgd", initial="none")
    assert on_small(drifts, small(1.0, -1e-9, gamma=0.3, N=1, H=2)) is Verdict.REFUTED


@pytest.mark.slow
def test_a_search_that_finds_only_rounding_says_so():
    identity = claim(
        "0", untracked, method="gradient_tracking", initial="none", lets={"N": "4"}, when=("gamma <= 1/L",)
    )
    assert search_small_problems(identity, fraction=0.02).reason == NOTHING_MEASURED


def test_problems_side_by_side_have_the_rounding_of_single_ones():
    job = case_at(claim(NORM, norm), small(0.3, gamma=0.5, N=5)).job.take(np.zeros(3, int))
    job = replace(job, problem=replace(job.problem, x0=np.array([[1e-6, 0.3, 50.0]])))
    together, singly = (run(np.random.default_rng(0), False) for run in (job.side_by_side, job.one_by_one))
    assert together.roundings == pytest.approx(singly.roundings, rel=1e-6, abs=0)


# --- listed runs ---


def on_run(theorem, **point):
    return check_run(theorem, point, seed=0, trials=1)


def quadratic(**options):
    return {"name": "quadratic", "n": 3, "d": 2} | options


@pytest.fixture
def own_problem():
    def made(value, grad, **constants):
        vr.make_problem("rounded", 1, 1, value, grad=grad, constants=constants)
        return {"name": "rounded"}

    yield made
    FAMILIES.pop("rounded", None)


@pytest.mark.slow
@pytest.mark.parametrize(("measure", "start"), [("distance", "R2"), ("function_gap", "F0"), ("grad_norm", "G0")])
def test_an_exact_step_leaves_the_rounding_of_a_far_start(measure, start):
    run = {"problem": quadratic(L=3, mu=3), "x0": [1e12 / 7, 3e11], "N": 1}
    check = on_run(claim(f"{LINEAR}*{start}", measure), gamma=1 / 3, **run)
    assert outcome(check) is Verdict.CONSISTENT
    assert "only inf is sure" not in check.message
    assert outcome(on_run(claim(f"0.99*{LINEAR}*{start}", measure), gamma=0.3333, **run)) is Verdict.REFUTED


def squared_distance(s, w, h):
    return vr.sqnorm(w, s.x - vr.optimum(w))


@pytest.mark.slow
@pytest.mark.parametrize(("factor", "has_note"), [(0.9, True), (1, False)])
def test_a_run_that_only_the_allowance_brings_below_its_bound_is_named(factor, has_note):
    run = {"problem": quadratic(L=1e6, mu=1e6), "gamma": 3e-7, "N": 20}
    theorem = claim(f"{factor}*{LINEAR}*R2", squared_distance, when=("gamma*L<=1", "L>=1e6", "N>=20"), runs=[run])
    report = vr.check([theorem], jobs=1)
    assert report["rounding.1"].verdict is Verdict.CONSISTENT
    assert ("a run reached 1.11 times the bound" in str(report)) is has_note
    assert ("allowance" in report.details()) is has_note


@pytest.mark.slow
def test_short_steps_stall_before_the_minimiser():
    run = {"problem": quadratic(L=1, mu=1, radius=100), "gamma": 1e-4}
    assert outcome(on_run(claim(f"{LINEAR}*R2"), N=400_000, **run)) is Verdict.CONSISTENT
    assert outcome(on_run(claim(f"0.99*{LINEAR}*R2"), N=100_000, **run)) is Verdict.REFUTED


@pytest.mark.slow
def test_a_norm_is_judged_after_a_far_start():
    run = {"problem": quadratic(L=3, mu=3), "x0": [1e8 / 7, 3e7], "N": 1}
    assert outcome(on_run(claim(NORM, norm), gamma=1 / 3, **run)) is Verdict.CONSISTENT
    assert outcome(on_run(claim(f"0.99*{NORM}", norm), gamma=0.3333, **run)) is Verdict.REFUTED


@pytest.mark.slow
def test_a_built_in_measure_of_gradients_has_their_unit():
    setting = replace(STRONGLY_CONVEX, compressor="contractive")
    theorem = claim("400*(1 - gamma*mu)**N*(L**2*R2 + zeta2_star)", "ef21_lyapunov", setting, "ef21")
    run = {"problem": quadratic(L=1e6, mu=3e5, zeta2_star=1e12), "compressor": "topk(k=1)", "gamma": 5e-8}
    assert outcome(on_run(theorem, N=7900, **run)) is Verdict.CONSISTENT
    assert outcome(on_run(replace(theorem, bound="1e-6"), N=100, **run)) is Verdict.REFUTED


@pytest.mark.slow
@pytest.mark.parametrize(
    ("start", "more"), [("F0", {}), ("V0", {"initial": "function_gap"}), ("D0", {"lets": {"D0": "F0"}})]
)
def test_a_large_least_value_rounds_the_bound(own_problem, start, more):
    least = 1e10 / 3
    constants = {"f_star": least, "x_star": np.ones(1), "L": 1, "L_max": 1, "mu": 1, "mu_min": 1}
    problem = own_problem(lambda x: float(least + (x[0] - 1) ** 2 / 2), lambda i, x: x - 1, **constants)
    for factor, verdict in ((2, Verdict.CONSISTENT), (1.99, Verdict.REFUTED)):
        descent = claim(f"{factor}*{start}/(gamma*N)", "grad_norm", SMOOTH, take="mean", **more)
        assert outcome(on_run(descent, problem=problem, x0=[0.3], gamma=1, N=4)) is verdict


@pytest.mark.slow
def test_a_far_minimiser_hides_no_false_bound_without_an_l(own_problem):
    """The gap is 5 at the start, and falls by 1 %."""
    centre, width = 1e9 / 7, 1e5
    problem = own_problem(
        lambda x: float(np.hypot(x[0] - centre, width) - width),
        lambda i, x: (x - centre) / np.hypot(x - centre, width),
        f_star=0,
        mu=0,
        mu_min=0,
        x_star=np.array([centre]),
    )
    for bound, verdict in (("F0", Verdict.CONSISTENT), ("0.9*F0", Verdict.REFUTED)):
        theorem = claim(bound, "function_gap", vr.Setting("convex"))
        assert outcome(on_run(theorem, problem=problem, x0=[centre + 1e3], gamma=50, N=10)) is verdict
