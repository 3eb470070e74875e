"""Methods with two memories get all their parameters, and a filled memory may make the start cost more."""

from functools import cache
from typing import NamedTuple

import numpy as np
import pytest
from published import COMPRESSED, STRONG, Estimates, published

import verify_rates as vr
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.theory._lyapunov.state_theorem.text_parser import read_theorem, value_of

pytestmark = pytest.mark.slow
AMPLE = 600  # seconds; no stage is cut short
L = 30.0


def orders(monomials):
    return {(term**1).text() for term in monomials}


def bound_at(formula, **values):
    """The longest step size, and the printed bound for it."""
    values["gamma"] = float(value_of(formula.stated.bound.limit(), values))
    return values["gamma"], value_of(read_theorem(str(formula), formula.stated.said.method).bound, values)


@cache
def ef21_momentum():
    return vr.rate("ef21_momentum", {"gamma": 0.01, "eta": 0.1}, **COMPRESSED).formula(AMPLE)


@pytest.mark.exhaustive
def test_ef21_with_momentum_has_a_limit_for_each_memory():
    bound = ef21_momentum().stated.bound
    assert orders(bound.limits) == {"eta/L", "delta/L", "delta^2/(L eta)"}
    assert orders(bound.floor) == {"eta sigma2/n", "(1 - delta) eta^2 sigma2/delta", "(1 - delta) eta^3 sigma2/delta^2"}


@pytest.mark.parametrize("eta", [1, 0.2, 0.01])
def test_its_bound_holds_on_a_wavy_function_with_top_1(eta):
    random = np.random.default_rng(0)
    k = np.arange(1, 1501)
    slopes = np.array([[3.0, -4.0], [-3.0, 4.0]])  # f_i = L (1 - cos x) + <slope_i, x>, summed over the entries
    sizes = {"F0": 2 * L * (1 - np.cos(2)), "sigma2": 800, "zeta2_sup": 25}
    gamma, bounds = bound_at(ef21_momentum(), L=L, eta=eta, delta=0.5, n=2, k=k, **sizes)
    x, m, v = np.full((100, 1, 2), 2.0), np.zeros((100, 2, 2)), np.zeros((100, 2, 2))
    squares = []
    for _ in k:
        squares.append(((L * np.sin(x)) ** 2).sum(axis=2).mean())
        x = x - gamma * v.mean(axis=1, keepdims=True)
        m = (1 - eta) * m + eta * (L * np.sin(x) + slopes + 20 * random.standard_normal(m.shape))
        v = v + (m - v) * (np.arange(2) == np.abs(m - v).argmax(axis=2)[..., None])
    assert 0.05 < (np.cumsum(squares) / k / bounds).max() <= 1


def test_its_certificate_is_refused_without_the_limit_in_eta():
    certificate = ef21_momentum().certificate
    *others, step_size = certificate["parameters"]
    highs = [high for high in step_size["highs"] if not high[1].startswith("eta/")]
    assert len(highs) == 2
    edited = certificate | {"parameters": [*others, step_size | {"highs": highs}]}
    with pytest.raises(Refused):
        check_rate(edited | {"sha256": seal(edited)})


@published(Estimates, p=0.5)
def saga(s, w, h, t):
    g = vr.grad(w, s.x)
    v = g if t == 0 else s.v
    change = vr.sample(w, g - v, h.p)
    return Estimates(x=s.x - h.gamma * vr.mean(w, v + change / h.p), v=v + change)


@pytest.mark.exhaustive
def test_saga_pays_for_its_first_table_inside_the_logarithm():
    formula = vr.rate(saga, {"gamma": 0.05}, workers=8, **STRONG).formula(AMPLE)
    assert formula.complexity == "O((L/mu + L/(p mu n) + 1/p) log(D/(p eps)))"
    random = np.random.default_rng(0)
    curvatures, slopes, p = np.tile([3.0, L], 10), np.tile([5.0, -5.0], 10), 0.05
    gamma, bounds = bound_at(formula, L=L, mu=3.0, p=p, n=20, D=1, k=np.arange(1, 301))
    x = np.ones((300, 1))
    v = curvatures * x + slopes
    for bound in bounds:
        change = (curvatures * x + slopes - v) * (random.random(v.shape) < p)
        x, v = x - gamma * (v + change / p).mean(axis=1, keepdims=True), v + change
        assert (x**2).mean() <= bound


class LocalMemories(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    m: vr.PerWorker
    e: vr.PerWorker


@published(LocalMemories, ("x", "y"), H=4, beta=0.5)
def local_momentum_with_error_feedback(s, w, h, t):
    m = h.beta * s.m + vr.grad(w, s.x)
    x, y, e = s.x - h.gamma * m, s.y, s.e
    if (t + 1) % h.H == 0:
        e = e + vr.spread(w, y) - x
        sent = vr.compress(w, e)
        e, y = e - sent, y - vr.mean(w, sent)
        x = vr.spread(w, y)
    return LocalMemories(x=x, y=y, m=m, e=e)


@pytest.mark.exhaustive
def test_local_steps_with_momentum_and_error_feedback():
    formula = vr.rate(local_momentum_with_error_feedback, {"gamma": 0.01}, **COMPRESSED).formula(AMPLE)
    assert orders(formula.stated.bound.limits) == {"(1 - beta)^2 delta/(L H)"}
    assert "gamma L sigma2/((1 - beta) n)" in orders(formula.stated.bound.floor)


@pytest.mark.exhaustive
def test_strongly_convex_ef21_with_momentum_has_no_floor_from_heterogeneity():
    rate = vr.rate("ef21_momentum", {"gamma": 0.01, "eta": 0.1}, workers=8, sigma2=1, delta=0.5, **STRONG)
    bound = rate.formula(AMPLE).stated.bound
    assert orders(bound.limits) == {"delta/L"}
    assert orders(bound.floor) == {"delta sigma2/mu"}
