"""If there is a rate at numbers, there is a theorem in gamma, L, the noise and n, or a sentence that says why not."""

from typing import NamedTuple

import pytest
from published import ASKED, Momentum, published

import verify_rates as vr
from verify_rates.theory._closed_forms.field import OutOfTime
from verify_rates.theory._closed_forms.formula import Formula, Standing
from verify_rates.theory._lyapunov import rate_result
from verify_rates.theory._lyapunov.find_theorem import parameters, search
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof

pytestmark = pytest.mark.slow
NOISY = {"functions": "smooth", "sigma2": 1, "n": 16}


class Models(NamedTuple):
    x: vr.PerWorker


@published(Momentum)
def compresses_its_momentum(s, w, h, t):
    """The square of m has the factor (1 + omega/n) 9/16, so one worker is too few at omega = 2."""
    m = 0.75 * vr.mean(w, vr.compress(w, vr.spread(w, s.m))) + vr.mean(w, vr.grad(w, s.x))
    return Momentum(x=s.x - h.gamma * m, m=m)


@published(Models)
def pushes_its_workers_apart(s, w, h, t):
    middle = vr.spread(w, vr.mean(w, s.x))
    return Models(x=middle + 1.05 * (s.x - middle) - h.gamma * vr.grad(w, s.x))


def raising(error):
    def planted(*_, **__):
        raise error

    return planted


def test_the_plain_theorem_stands_if_the_time_ends_while_letters_are_chosen(monkeypatch):
    monkeypatch.setattr(parameters.Viability, "choose", raising(OutOfTime()))
    formula = vr.rate("sgd_momentum", {"gamma": 0.01, "beta": 0.5}, **NOISY).formula()
    assert formula.standing == "proved" and "gamma L sigma2/n" in formula.inequality
    assert "proved only for the given beta: the search had no time" in str(formula)
    assert "for beta, try more time (formula(seconds=300)); or one worker (n=1); or " in str(formula)


@pytest.mark.exhaustive
def test_a_crude_theorem_stands_in_if_no_floor_is_fitted(monkeypatch):
    monkeypatch.setattr(search, "fit_terms", raising(NoProof("a planted failure")))
    formula = vr.rate("ef_sgd", {"gamma": 0.01}, delta=0.5, **NOISY, zeta2_sup=1).formula()
    assert formula.standing == "proved" and "eps >=" not in str(formula)
    assert "proved only for the given delta: a planted failure" in str(formula)


@pytest.mark.exhaustive
def test_n_stays_a_number_if_fewer_workers_diverge():
    assert not vr.rate(compresses_its_momentum, {"gamma": 0.01}, omega=2, **NOISY | {"n": 1}).ok
    formula = vr.rate(compresses_its_momentum, {"gamma": 0.01}, omega=2, **NOISY).formula()
    assert formula.standing == "proved"
    assert "proved only for the given n: " in str(formula)
    assert "16 workers" in str(formula) and "any number of workers" not in str(formula)


@pytest.mark.exhaustive
def test_a_step_that_is_safe_only_in_a_band_is_named():
    formula = vr.rate(pushes_its_workers_apart, {"gamma": 0.5}, mu=0.5, sigma2=1, n=4).formula()
    assert not formula.ok and "safe only in a band" in formula.why


def test_without_an_exact_factor_there_is_a_theorem(monkeypatch):
    monkeypatch.setattr(rate_result, "formula_of", lambda statement, *_: Formula(Standing.NONE, "", statement, None))
    formula = vr.rate("gd", {"gamma": 0.1}, mu=0.1, n=1).formula()
    assert formula.standing == "proved" and "(1 - gamma mu" in formula.inequality


@pytest.mark.exhaustive
def test_a_tie_that_would_reach_one_is_damped():
    formula = ASKED["qg_momentum"].rate().formula()
    assert "s" in formula.stated.parameters
    assert "qg_momentum with beta = (1 - s)/2" in str(formula)


@pytest.mark.thinned(1)
@pytest.mark.exhaustive
@pytest.mark.parametrize(("name", "letter"), [("dasha", "omega"), ("adiana", "omega"), ("nids", "mu")])
def test_a_published_method_gets_a_theorem(name, letter):
    formula = ASKED[name].rate().formula()
    assert formula.standing == "proved"
    assert letter in formula.stated.parameters
