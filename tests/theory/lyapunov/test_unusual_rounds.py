"""Rounds that only look like local SGD, and calls that the noise does not reach."""

from dataclasses import replace
from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.solvers.method import get_method, methods
from verify_rates.theory._lyapunov.long_rounds import long_contraction
from verify_rates.theory._lyapunov.long_rounds.long_program import LongProof
from verify_rates.theory._lyapunov.rounds.round_question import round_question

MU = 0.1
EXACT_CALLS = "proximal steps and all other gradients are exact"


class State(NamedTuple):
    x: vr.PerWorker
    z: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float
    H: int = 1


def two_copies(s, w, h, t):
    """Local SGD that holds its model twice."""
    move = h.gamma * vr.grad(w, s.z)
    x = s.x - move
    z = s.z - move
    if (t + 1) % h.H == 0:
        x = vr.spread(w, vr.mean(w, x))
        z = vr.spread(w, vr.mean(w, z))
    return State(x=x, z=z)


def gossiped_correction(s, w, h, t):
    """The correction z would double in every round if gossip did not shrink it."""
    x = s.x - h.gamma * (vr.grad(w, s.x) - s.z)
    if (t + 1) % h.H:
        return State(x=x, z=s.z)
    average = vr.spread(w, vr.mean(w, x))
    return State(x=average, z=vr.gossip(w, 2 * s.z + 0.1 * (average - x)))


@pytest.fixture
def as_method(monkeypatch):
    monkeypatch.setattr("verify_rates.solvers.method.REGISTRY", dict(methods()))

    def register(step, start):
        return vr.method(state=State, hyper=Hyper, start=start, rounds=lambda h: h.H)(step)

    return register


def on_flattest_parabola(gamma, H):
    return (1 - gamma * MU) ** (2 * H)


def test_a_relation_of_the_local_steps_does_not_raise_the_lower_end(as_method):
    question = round_question(as_method(two_copies, ("x", "z")), {"gamma": 0.02, "H": 201}, {"mu": MU})
    lower = long_contraction.LongContraction(question).quadratics.state_factor
    assert lower == pytest.approx(on_flattest_parabola(0.02, 201), rel=1e-6)


@pytest.mark.slow
def test_such_a_round_contracts_as_a_whole(as_method):
    answer = vr.contraction(as_method(two_copies, ("x", "z")), {"gamma": 0.2, "H": 21}, mu=MU)
    assert (answer.lower, answer.upper) == pytest.approx([on_flattest_parabola(0.2, 21)] * 2, rel=1e-6)


@pytest.mark.slow
def test_such_a_round_has_a_rate_as_a_whole(as_method):
    question = {"mu": MU, "sigma2": 1, "n": 2, "factor": 0.7, "rounds": 50}
    twice = vr.rate(as_method(two_copies, ("x", "z")), {"gamma": 0.2, "H": 9}, **question)
    once = vr.rate("local_sgd", {"gamma": 0.2, "H": 9}, **question)
    assert twice.floor == pytest.approx(once.floor, rel=0.02)


@pytest.mark.exhaustive
def test_the_chain_is_kept_where_it_needs_no_such_relation():
    answer = vr.rate("oldsgd", {"gamma": 0.02, "H": 9}, mu=MU, sigma2=1, n=4, mixing=0.3, factor=0.98, rounds=200)
    assert isinstance(answer.proof, LongProof)


@pytest.mark.slow
def test_the_lower_end_does_not_take_gossip_for_the_identity(as_method):
    answer = vr.contraction(as_method(gossiped_correction, "x"), {"gamma": 0.02, "H": 21}, mu=MU, mixing=0.1)
    assert (answer.lower, answer.upper) == pytest.approx([on_flattest_parabola(0.02, 21)] * 2, rel=1e-4)


def both_gradients(s, w, h, t):
    return type(s)(s.x - h.gamma * vr.mean(w, vr.grad(w, s.x) + vr.full_grad(w, s.x)) / 2)


BOTH = replace(get_method("gd"), name="both", step=both_gradients)
WITH_EXACT_CALLS = [(BOTH, 1, True), (BOTH, 0, False), ("fedprox", 1, False), ("gd", 1, False)]


@pytest.mark.slow
@pytest.mark.parametrize(("method", "sigma2", "is_named"), WITH_EXACT_CALLS)
def test_calls_without_noise_are_an_assumption(method, sigma2, is_named):
    answer = vr.rate(method, {"gamma": 1}, mu=MU, sigma2=sigma2, n=2, factor=0.9)
    assert (EXACT_CALLS in str(answer)) == is_named
    assert (EXACT_CALLS in answer.latex()) == is_named
    assert ("the noise is unused" in str(answer)) == (method == "fedprox")


@pytest.mark.slow
@pytest.mark.parametrize(("method", "sigma2", "is_named"), WITH_EXACT_CALLS)
def test_a_worst_case_names_them_too(method, sigma2, is_named):
    answer = vr.worst_case(method, {"gamma": 1}, steps=2, mu=MU, sigma2=sigma2, n=2)
    assert (EXACT_CALLS in str(answer)) == is_named
    assert ("the noise is unused" in str(answer)) == (method == "fedprox")


def test_the_noise_is_said_to_be_unbiased():
    assert "the noise of a gradient has mean 0" in str(vr.rate("gd", {"gamma": 1}, mu=MU, sigma2=1, n=2, factor=0.9))


def test_unbiased_compressors_are_said_to_be_independent():
    """With one sign for all, C(v) = v +- v would multiply the mean square on x^2/2 by (1 + 4)/2 in a step."""
    answer = vr.rate("cgd", {"gamma": 1.5}, mu=MU, n=16, compressor={"omega": 1}, factor=0.9)
    assert answer.ok
    assert "given all earlier calls, random draws are independent across workers" in str(answer)
