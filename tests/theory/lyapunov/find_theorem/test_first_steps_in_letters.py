"""Methods that fill their estimates in a first step of their own."""

from typing import NamedTuple

import pytest
from published import page

import verify_rates as vr

pytestmark = pytest.mark.slow
ANY_HETEROGENEITY = {"functions": "smooth", "sigma2": 1, "n": 4}


class Estimates(NamedTuple):
    x: vr.Shared
    v: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=Estimates, hyper=Hyper)
def ef21_from_gradients(s, w, h, t):
    g = vr.grad(w, s.x)
    v = g if t == 0 else s.v + vr.compress(w, g - s.v)
    return Estimates(x=s.x - h.gamma * vr.mean(w, v), v=v)


def terms(monomials):
    return [(term**1).text() for term in monomials]


@pytest.mark.exhaustive
def test_ef21_needs_no_bound_on_the_heterogeneity():
    formula = vr.rate(ef21_from_gradients, {"gamma": 0.01}, delta=0.5, **ANY_HETEROGENEITY).formula()
    assert formula.standing == "proved", formula.why
    assert terms(formula.stated.bound.limits) == ["delta/L"]
    assert "sigma2/(delta k)" in formula.inequality  # the first estimates are noisy
    assert "zeta2" not in str(formula)


@pytest.mark.exhaustive
def test_page_has_no_floor():
    formula = vr.rate(page, {"gamma": 0.01}, **ANY_HETEROGENEITY).formula()
    assert formula.standing == "proved", formula.why
    assert not formula.stated.bound.floor
    assert "p" in formula.stated.parameters
