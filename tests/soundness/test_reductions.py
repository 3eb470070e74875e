"""A wider problem only proves, a narrower one only refutes, and formulas read numbers as steps do."""

import math
from fractions import Fraction
from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.checks._base.reductions import Direction, Reduction, reduced
from verify_rates.checks._base.verdicts import Check, Verdict, outcome
from verify_rates.checks._by_worst_case.exact_evidence import replay_instance
from verify_rates.theory._notation.numbers import exact, holds, number
from verify_rates.theory._notation.schedules import schedule
from verify_rates.theory._notation.symbols import parse

AROUND = ["smooth_quasi_strongly_convex", "secant_error_bound", "convex_quadratic_growth"]


class Hyper(NamedTuple):
    gamma: float


class Corrected(NamedTuple):
    x: vr.Shared
    c: vr.PerWorker


class Split(NamedTuple):
    x: vr.Shared
    z: vr.PerWorker


class Stored(NamedTuple):
    x: vr.Shared
    g: vr.Shared


def admm(error):
    def step(s, w, h, t):
        y = vr.prox(w, vr.spread(w, s.x) + s.c, h.gamma, error=error)
        x = vr.mean(w, y)
        return Corrected(x, s.c + vr.spread(w, x) - y)

    return vr.method(state=Corrected, hyper=Hyper, name=f"admm_with_error_{10 * error:.0f}")(step)


@vr.method(state=Split, hyper=Hyper, start=("x", "z"))
def inexact_splitting(s, w, h, t):
    y = vr.prox(w, 2 * vr.spread(w, s.x) - s.z, h.gamma, error=0.05)
    z = s.z + y - vr.spread(w, s.x)
    return Split(vr.mean(w, z), z)


@vr.method(state=Stored, hyper=Hyper)
def gd_with_stored_gradient(s, w, h, t):
    x = s.x - h.gamma * s.g
    return Stored(x, vr.mean(w, vr.grad(w, x)))


def claim(method="gd", measure="distance", bound="V0", **record):
    return vr.Claim("reduced.1", "A bound.", method, measure=measure, bound=bound, source="derived", **record)


def checked(**record):
    return vr.check([claim(**record)]).results[0]


@pytest.mark.slow
@pytest.mark.parametrize("relation", ["<=", ">=", "=="])
@pytest.mark.parametrize("value", [0.5, 1.0, 2.0])
@pytest.mark.parametrize("reduction", Reduction)
def test_no_reduction_decides_against_its_direction(reduction, value, relation):
    verdict = outcome(reduced(Check("worst case", {}, 1.0, value, value, relation, proves=True), reduction))
    if reduction.direction is Direction.WIDER:
        assert verdict is not Verdict.HOLDS or (relation == "<=" and value <= 1)
        assert verdict is not Verdict.REFUTED or value < 1
    else:
        assert verdict is not Verdict.HOLDS
        assert verdict is not Verdict.REFUTED or value > 1 or reduction is Reduction.LISTED_WORKERS


# --- classes that are defined around x* ---


def constants(functions):
    return {"L": 1} if functions == "convex_quadratic_growth" else {"L": 1, "mu": 0.1}


@pytest.mark.slow
@pytest.mark.parametrize("functions", AROUND)
def test_local_steps_leave_the_minimiser_if_workers_differ(functions):
    grid = vr.product(**constants(functions), gamma=1, H=2, N=2)
    result = checked(method="local_sgd", setting=vr.Setting(functions, per_worker=True), grid=grid)
    assert result.verdict is Verdict.REFUTED
    assert result.replay().reproduced


@pytest.mark.parametrize("functions", [*AROUND[:2], "smooth_lojasiewicz"])
def test_a_larger_class_has_no_smaller_worst_case(functions):
    question = {"steps": 2, "mu": 0.1, "zeta2_star": 1, "measure": "distance"}
    inner = vr.worst_case("local_sgd", {"gamma": 1, "H": 2}, **question)
    outer = vr.worst_case("local_sgd", {"gamma": 1, "H": 2}, functions=functions, **question)
    assert inner.lower <= outer.upper < math.inf
    assert outer.lower == pytest.approx(inner.lower)


def test_the_upper_end_covers_workers_with_distant_minimisers():
    """f_1' = x - 1 and f_2' = (x + 10)/10 have the secant bound 0.1, x* = 0 and zeta2_star = 1."""
    question = {"steps": 1, "mu": 0.1, "zeta2_star": 1, "measure": "distance", "functions": "secant_error_bound"}
    assert vr.worst_case("gd", {"gamma": 10}, **question).upper >= (1 - 10 * 0.55) ** 2


@pytest.mark.slow
@pytest.mark.parametrize("functions", AROUND[:2])
@pytest.mark.parametrize("setting", [{}, {"per_worker": True, "shared_minimiser": True}, {"n": 1}])
def test_true_claims_around_one_minimiser_stay_certified(functions, setting):
    result = checked(setting=vr.Setting(functions, **setting), grid=vr.product(L=1, mu=0.1, gamma=0.1, N=2))
    assert result.verdict is Verdict.CERTIFIED


# --- errors that grow with the workers' differences ---


@pytest.mark.slow
@pytest.mark.parametrize("method", [admm(0.1), inexact_splitting], ids=["admm", "splitting"])
def test_an_inexact_step_contracts_only_for_a_shared_minimiser(method):
    assert vr.contraction(method, {"gamma": 1}, mu=0.5).contracts
    assert vr.contraction(method, {"gamma": 1}, mu=0.5, zeta2_star="any").status == "no fixed point"


@pytest.mark.slow
def test_the_neighbourhood_of_inexact_admm_holds_a_run_that_stalls():
    """On x^2/2 +- x, errors of the share 0.09 keep it at the squared distance 0.0081."""
    assert 0.0081 <= vr.neighbourhood(admm(0.1), {"gamma": 1}, mu=0.5, zeta2_star=1).distance < 0.1


def test_exact_admm_contracts_for_any_minimisers():
    assert vr.contraction(admm(0), {"gamma": 1}, mu=0.5, zeta2_star="any").contracts


def test_no_claim_on_the_rate_of_inexact_admm_passes():
    grid = vr.product(L=1, mu=0.5, gamma=1)
    result = checked(
        method=admm(0.1), measure="contraction", bound="0.9", setting=vr.Setting(per_worker=True), grid=grid
    )
    assert result.verdict is Verdict.INCONCLUSIVE


# --- a class with a size of its own ---

FIXED = {
    "setting": vr.Setting("convex_lipschitz(L=1)", n=1),
    "measure": "function_gap",
    "grid": vr.product(gamma=0.5, N=3),
}


@pytest.mark.slow
@pytest.mark.parametrize(
    "false",
    [
        {"bound": "0.9*sqrt(V0) + 2*gamma"},
        {"bound": "Min(sqrt(V0) + 2*gamma, 50)"},
        {
            "bound": "0.9*L*sqrt(V0) + 2*gamma*L**2",
            "setting": vr.Setting("convex_lipschitz", n=1),
            "grid": vr.product(L=1, gamma=0.5, N=3),
        },
    ],
)
def test_a_bound_that_fails_at_a_large_start_is_refuted_there(false):
    result = checked(**FIXED | false)
    assert result.verdict is Verdict.REFUTED
    assert result.replay().value == pytest.approx(100 - 3 * 0.5)


@pytest.mark.slow
@pytest.mark.parametrize("bound", ["0.999*sqrt(V0) + 2*gamma", "Min(sqrt(V0) + 2*gamma, 1000)", "sqrt(V0) + 2*gamma"])
def test_tried_sizes_give_no_more_than_consistent(bound):
    assert checked(**FIXED, bound=bound).verdict is Verdict.CONSISTENT


@pytest.mark.slow
def test_a_line_in_the_start_is_proved_for_every_size():
    result = checked(**FIXED, bound="V0/(2*gamma*N) + gamma/2", take="mean")
    assert result.verdict is Verdict.CERTIFIED
    assert "every size" in result.message


@pytest.mark.slow
def test_a_line_that_fails_between_the_tried_sizes_is_not_proved():
    """On |x| from x0 = 5 the gap is 3.5, and the bound is 3.4."""
    assert checked(**FIXED, bound="V0/10 + 0.9").verdict in (Verdict.CONSISTENT, Verdict.REFUTED)


# --- states that no run reaches ---

STORED = {"method": gd_with_stored_gradient, "free": True}


@pytest.mark.slow
@pytest.mark.parametrize("gamma", [0.5, 1, 2])
def test_a_claim_on_the_states_of_runs_is_proved_on_them(gamma):
    assert checked(**STORED, grid=vr.product(L=1, mu=0.1, gamma=gamma, N=1)).verdict is Verdict.HOLDS


@pytest.mark.slow
def test_a_state_of_a_later_round_refutes():
    result = checked(**STORED, grid=vr.product(L=1, mu=0.1, gamma=2.5, N=1))
    assert result.verdict is Verdict.REFUTED
    assert result.replay().value == pytest.approx(1.5**2)


@pytest.mark.slow
def test_any_state_refutes_a_claim_on_all_states():
    assert checked(**STORED | {"free": "any"}, grid=vr.product(L=1, mu=0.1, gamma=1, N=1)).verdict is Verdict.REFUTED


@pytest.mark.slow
def test_an_unreached_state_shows_no_lower_bound():
    result = checked(**STORED, relation=">=", bound="2*V0", grid=vr.product(L=1, mu=0.1, gamma=1, N=1))
    assert result.verdict is Verdict.INCONCLUSIVE


@pytest.mark.slow
def test_a_stored_witness_from_an_unreached_state_is_refused():
    grid = vr.product(L=1, mu=0.1, gamma=1, N=1)
    instance = checked(**STORED | {"free": "any"}, grid=grid).witness["instance"]
    with pytest.raises(vr.UsageError, match="no run is known to reach its first state"):
        replay_instance(claim(**STORED, grid=grid), grid[0], instance)


# --- the length of a round ---


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "hyper", "words"),
    [
        ("scaffnew", {"p": 0.1}, "per step"),
        ("scaffnew", {"p": 0.1}, "in expectation"),
        ("local_sgd", {"H": 3}, "per round of 3 steps"),
    ],
)
def test_a_verdict_on_a_contraction_says_what_the_factor_is_per(method, hyper, words):
    setting, grid = vr.Setting(per_worker=True, shared_minimiser=True), vr.product(L=1, mu=0.01, gamma=1, **hyper)
    assert words in checked(method=method, measure="contraction", bound="0.9", setting=setting, grid=grid).message


def test_a_verdict_on_a_coin_says_in_expectation():
    setting, grid = vr.Setting(per_worker=True, shared_minimiser=True), vr.product(L=1, mu=0.1, gamma=1, p=0.5, N=1)
    assert "in expectation over the method's coins" in checked(method="scaffnew", setting=setting, grid=grid).message


# --- numbers in formulas ---


@pytest.mark.slow
@pytest.mark.parametrize(
    ("formula", "gamma", "value"),
    [
        ("floor(1/gamma)", 0.1, 10),
        ("ceiling(3*gamma)", 1 / 3, 1),
        ("ceiling(gamma*10)", 0.1, 1),
        ("floor(gamma/0.1)", 0.3, 3),
        ("floor(0.3 - 3*gamma)", 0.1, 0),
        ("floor(1/sqrt(gamma))", 0.01, 10),
        ("floor(log(1/gamma)/log(10))", 0.001, 3),
        ("ceiling(log(gamma)/log(0.1))", 1e-5, 5),
        ("floor(1 - gamma**400)", 0.1, 0),
    ],
)
def test_a_formula_jumps_where_it_does_on_paper(formula, gamma, value):
    assert number(formula, {"gamma": gamma}) == value


def test_fractions_conditions_and_schedules_read_a_tenth_too():
    assert exact("gamma", {"gamma": 0.1}) == Fraction(1, 10)
    assert not holds("floor(1/gamma) < 10", {"gamma": 0.1})
    assert schedule(parse("floor(t/gamma)"), {"gamma": 0.1}, 3) == [0, 10, 20]


@pytest.mark.slow
@pytest.mark.parametrize(("steps", "verdict"), [(9, Verdict.REFUTED), (10, Verdict.CERTIFIED)])
def test_a_bound_with_a_floor_counts_ten_steps(steps, verdict):
    bound = "V0*(1 - gamma*mu)**(2*floor(1/(gamma*L)))"
    assert checked(bound=bound, grid=vr.product(L=1, mu=0.5, gamma=0.1, N=steps)).verdict is verdict
