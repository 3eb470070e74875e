"""A second step size, a penalty, or a step size of another name follows gamma."""

from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.proofs_check._writers.theorems import confirm_theorem
from verify_rates.proofs_check.checker import Refused
from verify_rates.solvers.method import Method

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


@pytest.mark.slow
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
