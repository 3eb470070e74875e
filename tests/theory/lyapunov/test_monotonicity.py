"""An easier question gets no worse a bound: a slower factor, less noise, or more workers."""

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check._writers.certificates import confirm
from verify_rates.proofs_check._writers.rate_certificates import certificate_of
from verify_rates.theory._lyapunov.rate import Claimed, prove_claimed

MUCH = 1.25  # the search trades the floor against the factor and the start, so a floor may rise a little
FEEDBACK = {"mu": 0.01, "compressor": {"delta": 0.03}, "sigma2": 1, "n": 1000}


def drawn(seed):
    """A method with a field that settles sooner than its model, at a step size that it bears."""
    rng = np.random.default_rng(seed)

    def between(low, high):
        return float(f"{np.exp(rng.uniform(np.log(low), np.log(high))):.2g}")

    ease = between(0.03, 0.5)
    method, hyper, problem = [
        ("ef_sgd", {}, {"delta": ease}),
        ("heavy_ball", {"beta": round(1 - ease, 3)}, {}),
        ("dd_ef_sgd", {"tau": 2}, {"delta": ease}),
        ("d_psgd", {}, {"mixing": round(1 - ease, 3)}),
        ("local_sgd", {"H": 2}, {}),
    ][seed % 5]
    hyper["gamma"] = float(f"{ease * between(0.01, 0.1):.2g}")
    return method, hyper, problem | {"mu": between(0.01, 0.3), "sigma2": 1, "n": int(between(2, 1000))}


@pytest.mark.thinned(5)
@pytest.mark.exhaustive
@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.exhaustive) for seed in range(2, 25))])
def test_the_floor_does_not_get_much_worse(seed):
    method, hyper, problem = drawn(seed)
    usual = vr.rate(method, hyper, **problem)
    assert usual.ok
    slower = [{"factor": 1 - (1 - usual.factor) * share} for share in (0.4, 0.01)]
    for change in (*slower, {"sigma2": 0.1}, {"n": 10 * problem["n"]}):
        assert vr.rate(method, hyper, **problem | change).floor <= MUCH * usual.floor, change


@pytest.mark.exhaustive
def test_a_slower_factor_keeps_the_floor_of_error_feedback_and_has_a_certificate():
    slower = vr.rate("ef_sgd", {"gamma": 0.001}, factor=0.999995, **FEEDBACK)
    assert slower.floor < 0.0017
    assert "0.999995^k" in slower.inequality
    assert "(199999/200000)^k" in confirm(certificate_of(slower))


@pytest.mark.exhaustive
def test_a_claim_with_a_slower_factor_is_proved_and_one_below_the_quadratics_is_not():
    def share(floor):
        return prove_claimed("ef_sgd", {"gamma": 0.001}, Claimed(10, floor, 0.999995), **FEEDBACK).share

    assert share(0.002) <= 1 < share(5e-5)
