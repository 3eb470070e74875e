"""A conjecture is shown only where parabolas could have contradicted it, and an empty bound is called so."""

from dataclasses import replace
from fractions import Fraction
from types import SimpleNamespace
from typing import NamedTuple

import pytest
from late_and_local import Local, Models
from test_printed_theorems import stored

import verify_rates as vr
from verify_rates.proofs_check.checker import Refused
from verify_rates.solvers.method import get_method
from verify_rates.theory._lyapunov.find_theorem import search
from verify_rates.theory._lyapunov.state_theorem import parabolas
from verify_rates.theory._lyapunov.state_theorem.attack import TERM, Attack
from verify_rates.theory._lyapunov.state_theorem.monomials import Monomial
from verify_rates.theory._lyapunov.state_theorem.shortcomings import BY_G2, why_empty
from verify_rates.theory._lyapunov.state_theorem.text_parser import read_theorem

AMPLE = 600
SGD = "C F0/(gamma k) + C gamma L sigma2/n"


class Model(NamedTuple):
    x: vr.Shared


class Shaken(NamedTuple):
    gamma: float
    a: float = 0.5


@vr.method(state=Model, hyper=Shaken)
def shaken_sgd(s, w, h, t):
    """SGD with more noise, so a parabola keeps a floor of the order gamma."""
    shake = vr.grad(w, s.x) - vr.grad(w, s.x)
    g = vr.grad(w, vr.spread(w, s.x) + 100 * h.gamma / h.a * shake)
    return Model(x=s.x - h.gamma * vr.mean(w, g))


@vr.method(state=Models, hyper=Local, rounds=lambda h: h.H)
def looks_far_ahead(s, w, h, t):
    """Its workers drift apart by gamma H, but the floor at a small H hardly shows it."""
    x = s.x - h.gamma * vr.grad(w, s.x - 20 * h.gamma * vr.grad(w, s.x))
    return Models(x=vr.spread(w, vr.mean(w, x)) if (t + 1) % h.H == 0 else x)


def attack(method, region, bound, *lines):
    head = [f"conjectured for all {region}:", f"mean_{{j<k}} E||grad f(x_j)||^2 <= {bound}"]
    text = "\n  ".join([*head, "k counts steps, from 1 on;", "E||noise||^2 <= sigma2", *lines])
    return Attack(read_theorem(text, method.name), method)


def test_the_terms_of_a_conjecture_are_told_apart():
    bound = "(1 - c gamma mu)^k * (C D + C gamma^2 (1 + omega) zeta2_star) + C sigma2/((1 + tau) mu)"
    terms = ["C D", "C gamma^2 (1 + omega) zeta2_star", "C sigma2/((1 + tau) mu)"]
    assert [term.strip() for term in TERM.findall(bound)] == terms


@pytest.mark.slow
@pytest.mark.parametrize(("term", "is_false"), [("", True), (" + C gamma L sigma2", False)])
def test_a_large_term_of_second_order_does_not_hide_a_missing_one(term, is_false):
    bound = f"C F0/(gamma k) + C gamma^2 L^2 sigma2/a^2{term}"
    assert bool(attack(shaken_sgd, "0.5 <= a <= 1, 0 < gamma <= c/L", bound).counterexample()) == is_false


@pytest.mark.slow
def test_a_wrong_power_of_n_fails():
    right, wrong = (
        attack(get_method("gd"), "0 < gamma <= c/L", bound, "any number of workers") for bound in (SGD, f"{SGD}^2")
    )
    assert not right.counterexample() and not right.blind_spot()
    assert wrong.counterexample().point["n"] == 64


@pytest.mark.slow
def test_a_parameter_whose_end_cannot_be_run_gets_no_conjecture(monkeypatch):
    monkeypatch.setattr(parabolas, "MAX_SIZE", 40)
    bound = "C F0/(gamma k) + C gamma L sigma2"
    wrong = attack(get_method("delayed_sgd"), "1 <= tau, 0 < gamma <= c/L", bound)
    assert not wrong.counterexample()
    assert wrong.blind_spot() == "parabolas could not be run at tau = 64"


@pytest.mark.slow
@pytest.mark.parametrize("count", ["H", "tau"])
def test_a_term_that_parabolas_do_not_show_gets_no_conjecture(count):
    """They have one curvature under zeta2_sup, so the mean model does not feel the workers' differences."""
    theorem = stored(f"every_{count.lower()}")
    pace = "gamma H" if count == "H" else "gamma"
    bound = f"C F0/({pace} k) + C gamma L sigma2/n + C gamma^2 L^2 zeta2_sup"
    text = str(theorem).replace("proved for", "conjectured for").replace(theorem.inequality.split(" <= ")[1], bound)
    wrong = Attack(read_theorem(text, theorem.method.name), theorem.method)
    assert not wrong.counterexample()
    assert wrong.blind_spot() == "parabolas do not show the term gamma^2 L^2 zeta2_sup"


@pytest.mark.exhaustive
def test_a_drift_that_small_h_hide_gets_no_conjecture():
    formula = vr.rate(looks_far_ahead, {"gamma": 0.001, "H": 2}, functions="smooth", zeta2_sup=1, n=2).formula(AMPLE)
    assert formula.standing == "proved" and "conjectured" not in str(formula)
    assert "no conjecture for every H: " in str(formula)
    assert "parabolas do not show the term gamma^2 L^2 zeta2_sup" in str(formula)


@pytest.mark.exhaustive
def test_assumptions_that_parabolas_do_not_meet_get_no_conjecture(monkeypatch):
    def refuse(proof):
        raise Refused("a fault")

    monkeypatch.setattr(search, "certificate_of", refuse)
    formula = vr.rate("gd", {"gamma": 0.1}, functions="smooth", sigma2=1, G2=1, n=1).formula(AMPLE)
    assert not formula.ok
    assert "a fault" in formula.why and "cannot be tested" in formula.why


@pytest.mark.parametrize(
    ("measure", "size", "powers", "is_empty"),
    [
        ("grad_norm", "1.1", {"G2": 1}, True),
        ("grad_norm", "0.9", {"G2": 1}, False),
        ("grad_norm", "1", {"G2": 1, "delta": -2, "tau": 1}, True),
        ("grad_norm", "5", {"G2": 1, "delta": 1}, False),
        ("grad_norm", "5", {"G2": 1, "1 - delta": 1}, False),
        ("grad_norm", "5", {"G2": 1, "n": -1}, False),
        ("grad_norm", "5", {"sigma2": 1}, False),
        ("grad_clipped.c", "1.1", {"G2": 1}, True),
        ("function_gap", "0.5", {"G2": 1, "mu": -1}, True),
        ("distance", "1", {"G2": 1, "L": 1, "mu": -3}, True),
        ("distance", "5", {"G2": 1, "L": -1, "mu": -1}, False),
    ],
)
def test_a_bound_is_empty_only_if_it_is_so_for_all_parameters(measure, size, powers, is_empty):
    bound = SimpleNamespace(lasting=[Monomial(powers, Fraction(size))])
    theorem = SimpleNamespace(measure=measure, bound=bound, parameters=stored("every_tau").parameters)
    assert bool(why_empty(theorem)) == is_empty


class Threshold(NamedTuple):
    gamma: float
    c: float = 1.0


@vr.method(state=Model, hyper=Threshold)
def clips_at_each_worker(s, w, h, t):
    return Model(x=s.x - h.gamma * vr.mean(w, vr.rescale(w, vr.grad(w, s.x), 0, h.c)))


@pytest.mark.slow
def test_the_answer_calls_an_empty_bound_so(monkeypatch):
    """The floor has about G2/3.  It would be empty if every method had a tenth of G2."""
    formula = vr.rate(clips_at_each_worker, {"gamma": 0.01}, functions="smooth", sigma2=1, G2=1, n=4).formula(AMPLE)
    assert "G2" in formula.inequality
    assert "empty" not in str(formula) and not formula.to_dict()["empty"]
    monkeypatch.setitem(BY_G2, "grad_clipped", Monomial({"G2": 1}, Fraction(1, 10)))
    again = replace(formula)
    assert "this bound is empty" in str(again) and again.to_dict()["empty"]
