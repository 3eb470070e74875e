"""Where long rounds end: certificates of contractions, and delays of steps."""

from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.proofs_check._writers import certificates
from verify_rates.proofs_check._writers.rate_certificates import certificate_of, confirm_rate
from verify_rates.proofs_check.checker import FORMAT, Refused
from verify_rates.proofs_check.lean.prove import prove, prove_certificate
from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, Shared, grad, mean, spread

LOCAL_STEPS = {"gamma": 0.02, "H": 40}


@pytest.mark.exhaustive(in_ci=["scaffold-0.1-problem1-a number for zeta2_star"])
@pytest.mark.parametrize(
    ("name", "gamma", "problem", "words"),
    [
        ("local_sgd", 2.01, {}, "a factor below 1"),
        pytest.param("scaffold", 0.1, {"zeta2_star": None}, "a number for zeta2_star", marks=pytest.mark.slow),
    ],
)
def test_a_long_round_is_not_certified_as_a_whole(name, gamma, problem, words):
    with pytest.raises(Refused, match=f"above 200 steps a round.*{words}"):
        vr.certify_contraction(name, {"gamma": gamma, "H": 201}, mu=0.1, **problem)


@pytest.mark.exhaustive
def test_a_round_of_21_steps_is_certified_as_a_whole():
    assert vr.certify_contraction("local_sgd", {"gamma": 0.2, "H": 21}, mu=0.1)["format"] == FORMAT


@pytest.mark.exhaustive
def test_the_certificate_of_a_long_contraction_is_checked_and_has_no_lean_theorem():
    certificate = vr.certify_contraction("local_sgd", LOCAL_STEPS, mu=0.1)
    assert "rounds of 40 steps" in certificates.check(certificate)
    with pytest.raises(vr.Unsupported, match="so long a round"):
        prove_certificate(certificate)
    with pytest.raises(vr.Unsupported, match="so long a round"):
        prove("local_sgd", LOCAL_STEPS, mu=0.1)


@pytest.mark.parametrize(("search", "H"), [(vr.rate, 100), (vr.contraction, 4), (vr.contraction, 100)])
def test_a_delay_of_steps_is_refused_with_its_cause(search, H):
    with pytest.raises(vr.Unsupported, match=r"early rounds differ.*diloco has a rate"):
        search("streaming_diloco", {"gamma": 0.01, "H": H, "parts": 1, "tau": 2, "adam": 0}, mu=0.1)


class HeldState(NamedTuple):
    x: PerWorker
    y: Shared
    message: Shared


class HeldHyper(NamedTuple):
    gamma: float
    H: int = 100
    lag: int = 1


@method(state=HeldState, hyper=HeldHyper, start=("x", "y"), rounds=lambda h: h.H)
def held_message(s, w, h, t):
    """The mean progress arrives some steps into the next round."""
    x = s.x - h.gamma * grad(w, s.x)
    y = s.y
    message = s.message
    if (t + 1) % h.H == 0:
        message = mean(w, spread(w, y) - x)
    if (t + 1) % h.H == h.lag:
        y = y - message
        x = (x + spread(w, y)) / 2
        message = 0 * message
    return HeldState(x=x, y=y, message=message)


@pytest.mark.exhaustive
def test_a_message_in_a_field_has_a_certified_rate():
    answer = vr.rate(held_message, {"gamma": 0.01, "lag": 7}, mu=0.1, sigma2=1, n=4, factor=0.93, rounds=100)
    assert answer.floor_lower <= answer.floor
    assert "rounds of 100 steps" in confirm_rate(certificate_of(answer), held_message)


@pytest.mark.exhaustive(in_ci=["100"])
@pytest.mark.parametrize("H", [100, 500])
def test_a_rate_without_a_chain_does_not_try_the_whole_round(H):
    hyper = {"gamma": 8 / H, "H": H, "adam": 0, "alpha": 1, "beta": 0, "tau": 1}
    assert vr.rate("diloco", hyper, mu=0.1).status == "no bound"
