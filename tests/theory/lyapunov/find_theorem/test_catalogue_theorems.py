"""Methods without H and tau, on two classes: each theorem is found and proved in time, with the papers' terms."""

import pytest
from test_found_theorems import NONCONVEX, STRONG, assert_prints_its_certificate

import verify_rates as vr
from verify_rates.theory._lyapunov.state_theorem.monomials import factor

CONTRACTIVE = {"delta": 0.5}
MEAN = "gamma sigma2/n"
OF_FEEDBACK = [MEAN, "gamma^2 (1 - delta) sigma2/delta", "gamma^2 (1 - delta) zeta2/delta^2"]
CASES = {  # the method, its numbers, and the terms of the floor without L and mu
    "sgd": ("gd", {}, {}, [MEAN]),
    "ef_sgd": ("ef_sgd", {}, CONTRACTIVE, OF_FEEDBACK),
    "momentum": ("sgd_momentum", {}, {}, ["gamma sigma2/((1 - beta) n)"]),
    "gossip": ("gossip_sgd", {}, {"mixing": 0.5}, [MEAN, "gamma^2 s sigma2/(1 - s)", "gamma^2 s zeta2/(1 - s)^2"]),
    "diana": ("diana", {}, {"omega": 1}, ["gamma (1 + omega) sigma2/n"]),
    "ef21": ("ef21", {}, CONTRACTIVE, ["sigma2/delta^2"]),
}
ON_ONE_CLASS = {("ef21", "nonconvex"): ["(1 - delta) sigma2/delta^2", MEAN]}
CLASSES = {"nonconvex": NONCONVEX, "strong": STRONG}


def assert_has_the_terms(terms, formula):
    assert formula.standing == "proved", formula.why
    floor = formula.stated.bound.floor
    bare = [(term * factor("L", -term.power("L")) * factor("mu", -term.power("mu"))) ** 1 for term in floor]
    assert [term.text().replace("_sup", "").replace("_star", "") for term in bare] == terms
    assert_prints_its_certificate(formula)


@pytest.mark.thinned(2)
@pytest.mark.exhaustive(in_ci=["sgd-strong"])
@pytest.mark.parametrize("kind", CLASSES)
@pytest.mark.parametrize(
    "case",
    [
        pytest.param(case, marks=pytest.mark.slow if case in ("sgd", "gossip") else pytest.mark.exhaustive)
        for case in CASES
    ],
)
def test_the_theorem_is_found_and_proved(case, kind):
    method, hyper, problem, terms = CASES[case]
    formula = vr.rate(method, {"gamma": 0.005} | hyper, **CLASSES[kind], **problem).formula()
    assert_has_the_terms(ON_ONE_CLASS.get((case, kind), terms), formula)


@pytest.mark.exhaustive
def test_many_workers_allow_a_longer_step_with_an_unbiased_compressor():
    formula = vr.rate("cgd", {"gamma": 0.005}, omega=1, **NONCONVEX).formula()
    assert formula.complexity.startswith("O(L F0/eps + L (1 + omega) F0/(n eps) + ")
    assert_prints_its_certificate(formula)


@pytest.mark.exhaustive
def test_sampled_workers_count_with_their_probability():
    formula = vr.rate("fedavg", {"gamma": 0.005, "H": 1, "p": 0.5}, **NONCONVEX).formula()
    assert formula.standing == "proved", formula.why
    assert "gamma L alpha zeta2_sup/(p n)" in formula.inequality
    assert formula.region[0] == "0 < p < 1"  # its step treats p = 1 apart


@pytest.mark.exhaustive
def test_quadratics_show_which_powers_are_tight():
    text = str(vr.rate("ef_sgd", {"gamma": 0.005}, **STRONG, **CONTRACTIVE).formula())
    assert "the limit's power of delta cannot be improved" in text
    assert "the powers of gamma, mu and n in gamma sigma2/(mu n) cannot be improved" in text
    assert "in gamma^2 L sigma2" not in text


@pytest.mark.exhaustive
def test_many_workers_allow_diana_a_longer_step():
    formula = vr.rate("diana", {"gamma": 0.005}, omega=1, **NONCONVEX).formula()
    assert [(limit**1).text() for limit in formula.stated.bound.limits] == ["1/L", "n^0.5/(L (1 + omega)^1.5)"]


@pytest.mark.exhaustive
def test_scaffnew_skips_all_but_a_root_of_its_rounds():
    formula = vr.rate("scaffnew", {"gamma": 0.005, "p": 0.5}, **STRONG).formula()
    assert [(limit**1).text() for limit in formula.stated.bound.limits] == ["1/L", "p^2/mu"]
    assert_prints_its_certificate(formula)


@pytest.mark.exhaustive
def test_gradient_tracking_has_no_heterogeneity_in_its_floor():
    formula = vr.rate("gradient_tracking", {"gamma": 0.005}, mixing=0.5, **NONCONVEX).formula()
    assert formula.standing == "proved", formula.why
    assert not any(term.power("zeta2_sup") for term in formula.stated.bound.floor)
    assert "gamma^2 L^2 s sigma2/(1 - s)^3" in formula.inequality
