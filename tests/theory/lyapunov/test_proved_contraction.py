"""A contraction is a view of the prover of rates, and numerical where that has no proof."""

import pickle
from dataclasses import replace

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check._writers.certificates import confirm
from verify_rates.proofs_check._writers.rate_certificates import certificate_of
from verify_rates.theory._lyapunov.noiseless import contraction as module
from verify_rates.theory._lyapunov.noiseless import proved_factor
from verify_rates.theory._lyapunov.numerical.programs import Round, pose, round_of

HALF = {"compressor": {"delta": 0.5}}
SPLIT = {"functions": "f: lipschitz_monotone + h: monotone(mu=1)"}
PROVED = {
    "a quadratic proposes": ("ef_sgd", {"gamma": 0.2}, {"mu": 0.1, **HALF}),
    "the search proposes": ("heavy_ball", {"gamma": 1.5, "beta": 0.4}, {"mu": 0.1}),
    "one matrix": ("nids", {"gamma": 1}, {"mu": 0.1, "zeta2_star": None, "mixing": 0.5}),
    "a coin": ("scaffnew", {"gamma": 0.5, "p": 0.2}, {"mu": 0.1, "zeta2_star": None}),
    "a fixed point beside x*": ("douglas_rachford", {"gamma": 1}, SPLIT),
    "other units": ("gd", {"gamma": 1e-4}, {"mu": 100, "L": 1e4, "n": 1}),
}


def numerical(monkeypatch, method, hyper, problem):
    with monkeypatch.context() as patch:
        patch.setattr(proved_factor, "named_bounds", lambda *_: None)
        return vr.contraction(method, hyper, **problem)


@pytest.mark.slow
@pytest.mark.parametrize(("method", "hyper", "problem"), PROVED.values(), ids=PROVED)
def test_the_checker_and_a_worst_case_confirm_the_proved_factor(monkeypatch, method, hyper, problem):
    found = vr.contraction(method, hyper, **problem)
    assert found.rigorous and found.upper == found.rate.factor and "checked in fractions" in found.why
    assert confirm(certificate_of(found.rate))
    assert found.check.upper == pytest.approx(found.upper, rel=1e-8)
    in_doubles = numerical(monkeypatch, method, hyper, problem)
    assert in_doubles.rate is None and "fractions" not in in_doubles.why
    assert (found.lower, found.upper) == pytest.approx((in_doubles.lower, in_doubles.upper), rel=1e-8)
    assert found.statement == in_doubles.statement and found.to_dict().keys() == in_doubles.to_dict().keys()


def test_the_factor_of_a_quadratic_needs_no_search_and_no_worst_case(monkeypatch):
    monkeypatch.setattr(proved_factor, "narrowest", None)
    monkeypatch.setattr(Round, "worst_case", None)
    found = vr.contraction("gd", {"gamma": 1}, mu=0.1)
    assert found.lower <= 0.81 <= found.upper < 0.81 + 1e-8


@pytest.mark.slow
def test_a_proposal_that_is_too_fast_is_not_believed(monkeypatch):
    monkeypatch.setattr(module, "slowest_of_quadratics", lambda *_, **__: (0.81 - 1e-7, ""))
    found = vr.contraction("gd", {"gamma": 1}, mu=0.1)
    assert found.rate and 0.81 <= found.upper < 0.81 + 1e-7


def test_a_proof_counts_only_if_its_v_keeps_the_margin(monkeypatch):
    monkeypatch.setattr(proved_factor, "bounds_measure", lambda *_: False)
    found = vr.contraction("gd", {"gamma": 1}, mu=0.1)
    assert found.rate is None and found.upper == found.check.upper


@pytest.mark.parametrize(("hyper", "mu", "factor"), [({"gamma": 3}, 0.1, 4), ({"gamma": 1}, 0, 1)])
def test_a_factor_that_is_no_rate_stays_numerical(hyper, mu, factor):
    found = vr.contraction("gd", hyper, mu=mu)
    assert found.rate is None and found.upper == found.check.upper == pytest.approx(factor)


def test_v_is_1_at_the_reference_state():
    posed = pose(round_of("ef_sgd", {"gamma": 0.2}, mu=1, L=3, **HALF))
    P = np.arange(1.0, len(posed.reference) + 1)
    V = posed.lyapunov(P)
    assert posed.normalised(V) == pytest.approx(P / (P @ posed.reference))
    assert posed.normalised(replace(V, mean_names=V.mean_names[::-1])) is None


@pytest.mark.slow
def test_answers_can_be_pickled():
    found = vr.contraction("gd", {"gamma": 1}, mu=0.1)
    copy = pickle.loads(pickle.dumps(found))
    assert found.rate and (copy.upper, copy.check.upper) == (found.upper, found.check.upper)
    near = vr.neighbourhood("gd", {"gamma": 1}, mu=0.1, zeta2_star=1)
    assert near.rate and pickle.loads(pickle.dumps(near)).factor == near.factor
