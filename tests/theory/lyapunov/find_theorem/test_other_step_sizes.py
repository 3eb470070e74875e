"""A second step size, a penalty, or a step size of another name follows gamma."""

from fractions import Fraction
from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.proofs_check._writers.theorems import confirm_theorem
from verify_rates.proofs_check.checker import Refused
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.find_theorem.order_gaps import Point
from verify_rates.theory._lyapunov.find_theorem.search import Finding
from verify_rates.theory._lyapunov.find_theorem.stages import first_template
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.statement import Parameter, symbol
from verify_rates.theory._lyapunov.rounds.round_question import rate_question
from verify_rates.theory._lyapunov.state_theorem.tightness import _at

NOISY = {"functions": "smooth", "sigma2": 1, "n": 4}


class Model(NamedTuple):
    x: vr.Shared


class Anchored(NamedTuple):
    x: vr.Shared
    y: vr.Shared


def sgd_with(step_size, *names):
    def sgd(s, w, h, t):
        return Model(x=s.x - step_size(h) * vr.mean(w, vr.grad(w, s.x)))

    return Method("sgd_with", sgd, Model, NamedTuple("Hyper", [(name, float) for name in names]))


class TwoSteps(NamedTuple):
    gamma: float
    ahead: float


@vr.method(state=Model, hyper=TwoSteps)
def looks_ahead_by_its_own_step(s, w, h, t):
    ahead = s.x - h.ahead * vr.mean(w, vr.grad(w, s.x))
    return Model(x=s.x - h.gamma * vr.mean(w, vr.grad(w, ahead)))


class Penalty(NamedTuple):
    gamma: float
    mu: float


@vr.method(state=Anchored, hyper=Penalty, start=("x", "y"))
def pulled_to_its_past(s, w, h, t):
    x = s.x - h.gamma * (vr.mean(w, vr.grad(w, s.x)) + h.mu * (s.x - s.y))
    return Anchored(x=x, y=s.x)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("method", "hyper", "tie"),
    [
        (sgd_with(lambda h: h.lr, "lr"), {"lr": 0.01}, "lr = gamma"),
        (sgd_with(lambda h: 1 / h.rho, "rho"), {"rho": 100}, "rho = 1/gamma"),
        (looks_ahead_by_its_own_step, {"gamma": 0.01, "ahead": 0.03}, "ahead = 3 gamma"),
        (pulled_to_its_past, {"gamma": 0.01, "mu": 25}, "mu = 1/(4 gamma)"),
    ],
)
def test_the_ratio_is_that_of_the_question_at_any_smoothness(method, hyper, tie):
    formula = vr.rate(method, hyper, L=5, **NOISY).formula()
    assert formula.standing == "proved"
    assert f"{method.name} with {tie}\n" in str(formula)
    assert "gamma L sigma2/n" in formula.inequality
    assert r"\gamma" in formula.latex()


@pytest.mark.slow
def test_the_certificate_is_not_one_of_a_longer_step():
    certificate = vr.rate(sgd_with(lambda h: h.lr, "lr"), {"lr": 0.1}, **NOISY).formula().certificate
    assert confirm_theorem(certificate, sgd_with(lambda h: h.lr, "lr"))
    with pytest.raises(Refused):
        confirm_theorem(certificate, sgd_with(lambda h: 2 * h.lr, "lr"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "hyper"),
    [
        (sgd_with(lambda h: h.gamma + 0.1, "gamma"), {"gamma": 0.1}),
        (sgd_with(lambda h: h.lr * (1 + h.gamma), "gamma", "lr"), {"gamma": 0.5, "lr": 0.1}),
    ],
)
def test_a_step_size_that_cannot_follow_gamma_is_refused(method, hyper):
    with pytest.raises(vr.Unsupported, match="name every step size among the hyper-parameters"):
        vr.rate(method, hyper, **NOISY).formula()


class Proximal(NamedTuple):
    gamma: float
    pull: float
    H: int


class Local(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared


@vr.method(state=Local, hyper=Proximal, start=("x", "y"))
def proximal_rounds(s, w, h, t):
    x, y = s.x - h.gamma * (vr.grad(w, s.x) + h.pull * (s.x - vr.spread(w, s.y))), s.y
    if (t + 1) % h.H == 0:
        y = vr.mean(w, x)
        x = vr.spread(w, y)
    return Local(x=x, y=y)


@pytest.mark.slow
@pytest.mark.parametrize("L", [Fraction(1, 50), 50])
def test_the_search_begins_with_the_same_numbers_at_any_smoothness(L):
    def template_at(L):
        hyper = {"gamma": Fraction(1, 100) / L, "pull": Fraction(10) * L, "H": 3}
        return first_template(rate_question(proximal_rounds, hyper, {"L": L, **NOISY}), Take.MEAN, False)

    assert template_at(L).question.hyper == template_at(1).question.hyper
    assert template_at(L).values == template_at(1).values


@pytest.mark.exhaustive
def test_a_penalty_follows_the_step_size_of_a_local_step():
    hyper = {"gamma": 0.0002, "pull": 500, "H": 3}
    formula = vr.rate(proximal_rounds, hyper, L=50, zeta2_sup=1, **NOISY).formula(600)
    assert formula.standing == "proved" and "1 <= H" in formula.region
    assert "with pull = 1/(10 gamma)" in str(formula)
    sentence = confirm_theorem(formula.certificate, proximal_rounds)
    assert "0 < (gamma*W) <= " in sentence and "pull = 1/(10*gamma)" in sentence


def test_a_point_with_a_better_order_is_named_for_every_smoothness():
    question = rate_question(looks_ahead_by_its_own_step, {"gamma": 0.01, "ahead": 0.03}, {"mu": 0.1, "n": 4})
    template = first_template(question, Take.LAST, False).with_parameter(Parameter("ahead"), {"ahead": symbol("ahead")})
    finding = Finding(template, None, [], template.statement_without_bound, "")
    place = Point(dict.fromkeys(("ahead", "mu", "n"), Fraction(1, 4)), Fraction(64))
    said = _at(finding, place, {"ahead": -1, "mu": 1, "n": 0})
    assert said == "at L ahead = 1/4, mu/L = 1/4, n = 4 and 64 times the longest step"
