"""Statements that fail only on a face of the region, only for another L, or only through a name that is used twice."""

from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pytest
from test_claims_for_all_parameters import Hyper, State, searched, sgd

import verify_rates as vr
from verify_rates.errors import Unsupported
from verify_rates.solvers.words import sqnorm
from verify_rates.theory.claims import Setting

BOUND = "2*F0/(gamma*N) + L*gamma*sigma2/n"
CONVEX = Setting(noise=True, per_worker=True)
NOISY = {"functions": "smooth", "n": 4, "sigma2": 1}
ANY_BETA = {"domain": {"beta": (0.0, 0.9)}}


def with_step_size(name, size):
    def step(s, w, h, t):
        return State(x=s.x - size(h) * vr.mean(w, vr.grad(w, s.x)))

    return vr.method(state=State, hyper=Hyper, name=name)(step)


def with_weight(weight):
    def weighted(s, w, h):
        return weight(h) * sqnorm(w, vr.mean(w, vr.grad(w, s.x)))

    method = with_step_size("ignores_beta", lambda h: h.gamma)
    return replace(sgd(name=method, **ANY_BETA), measure=weighted)


@pytest.mark.slow
@pytest.mark.parametrize(("multiple", "scope"), [("(2 - L)", None), ("L*gamma", "for all parameters")])
def test_a_term_that_the_proof_does_not_need_must_keep_its_sign_for_every_L(multiple, scope):
    assert searched(replace(sgd(f"{BOUND} + {multiple}*zeta2_star"), setting=CONVEX)) == scope


@pytest.mark.slow
@pytest.mark.parametrize(
    ("share", "scope"), [("Min(1, ceiling(omega))", None), ("(1 - 0**omega)", None), ("1", "for all parameters")]
)
def test_a_bound_that_jumps_on_a_face_has_no_scope(share, scope):
    claim = sgd(
        f"(1 - gamma*mu)**N*V0 + {share}*2*gamma*sigma2*(1 + omega)/(mu*n)",
        name="cgd",
        when=("gamma <= 1/(2*L*(1 + omega))",),
    )
    setting = replace(CONVEX, compressor="unbiased", shared_minimiser=True)
    assert searched(replace(claim, measure="distance", take="last", setting=setting)) == scope


@pytest.mark.slow
def test_a_measure_may_treat_a_face_apart():
    assert searched(with_weight(lambda h: 100 if h.beta == 0 else 1)) is None
    assert searched(with_weight(lambda h: 0.5 if h.beta == 0 else 1)) == "for all parameters with 0 <= beta < 1"


@pytest.mark.slow
def test_a_measure_that_is_another_for_a_small_L_has_no_scope():
    assert searched(with_weight(lambda h: 100 if h.gamma > 5 else 1)) is None


@pytest.mark.slow
@pytest.mark.parametrize(
    "size",
    [
        lambda h: h.gamma * h.beta / h.beta,
        lambda h: h.gamma * h.beta * h.beta**-1,
        lambda h: h.gamma * (1 - int(np.logical_not(h.beta))),
    ],
)
def test_a_step_that_fails_on_a_face_has_no_scope(size):
    assert searched(sgd(name=with_step_size("fails_without_beta", size), **ANY_BETA)) is None


@pytest.mark.slow
def test_a_parameter_of_the_method_does_not_pass_for_a_constant_of_the_complexity():
    class Named(NamedTuple):
        gamma: float
        c: float = 0.5

    @vr.method(state=State, hyper=Named)
    def shortened(s, w, h, t):
        return State(x=s.x - h.c * h.gamma * vr.mean(w, vr.grad(w, s.x)))

    assert "shortened with c = 0.5" in str(vr.rate(shortened, {"gamma": 0.1}, **NOISY).formula())


@pytest.mark.slow
@pytest.mark.parametrize("name", ["mu", "omega", "n", "L"])
def test_a_parameter_of_the_method_does_not_pass_for_one_of_the_problem(name):
    @vr.method(state=State, hyper=NamedTuple("Named", [("gamma", float), (name, float)]))
    def renamed(s, w, h, t):
        return State(x=s.x - h[1] * h.gamma * vr.mean(w, vr.compress(w, vr.grad(w, s.x))))

    rate = vr.rate(renamed, {"gamma": 0.1, name: 0.5}, mu=0.1, omega=1, n=4, sigma2=1)
    with pytest.raises(Unsupported, match=f"give the method's {name} another name"):
        rate.formula()
