"""Beside a sample of a fixed size, ``each`` can toss coins of its own, with a probability for each worker."""

from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.solvers.method import Method

pytestmark = pytest.mark.slow
N, STEPS = 4, 2000
CHANCES = [1, 0.8, 0.3, 0]
PROBLEM = "quadratic(d=3, n=4, mu=0.5, zeta2_star=1, sigma2=0.1)"


class State(NamedTuple):
    x: vr.Shared
    y: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float
    q: float = 0.6
    H: int = 3


def with_missed_steps(coin):
    """FedAvg, in which a client takes each local step only if its coin says so."""

    def step(s, w, h, t):
        x, y = s.x, coin(w, h, s.y - h.gamma * vr.grad(w, s.y), s.y)
        if (t + 1) % h.H == 0:
            x = vr.mean(w, y)
            y = vr.spread(w, x)
        return State(x, y)

    return Method("missed_steps", step, State, Hyper, start=("x", "y"))


ALIKE = with_missed_steps(lambda w, h, a, b: vr.each(w, h.q, a, b, independent=True))
UNLIKE = with_missed_steps(lambda w, h, a, b: vr.each(w, [1, h.q + 0.2, h.q / 2, 0], a, b))


@pytest.fixture(scope="module")
def counting():
    """Worker i's gradient is the i-th unit vector, so the model counts the steps that reach the server."""
    return vr.make_problem("counting", N, N, lambda x: float(x.mean()), lambda X: np.eye(N), check=False)


@pytest.mark.parametrize(("method", "chances"), [(ALIKE, [0.6] * N), (UNLIKE, CHANCES)])
def test_a_drawn_client_takes_its_share_of_the_steps(counting, method, chances):
    runs = vr.simulate(method, counting, {"gamma": 1}, sampled=2, steps=3 * STEPS, measures="loss", engine="numpy")
    # A client is drawn in half of the rounds, and then counts for a half.
    shares = -4 * runs.final["x"][0] / (3 * STEPS)
    assert shares == pytest.approx(chances, rel=5 / STEPS**0.5)


@pytest.mark.parametrize(("method", "engine"), [(ALIKE, "numba"), (ALIKE, "auto"), (UNLIKE, "auto")])
def test_the_engines_toss_the_same_coins(method, engine):
    plain, other = (
        vr.simulate(method, PROBLEM, {"gamma": 0.1}, sampled=2, steps=30, seeds=3, engine=one).final["x"]
        for one in ("numpy", engine)
    )
    assert other == pytest.approx(plain, rel=1e-12)


def test_without_a_sample_they_are_the_usual_coins():
    usual = with_missed_steps(lambda w, h, a, b: vr.each(w, h.q, a, b))
    runs = [vr.simulate(one, PROBLEM, {"gamma": 0.1}, steps=30, seeds=2, engine="numpy") for one in (usual, ALIKE)]
    assert np.array_equal(*(one.final["x"] for one in runs))


def test_a_round_takes_as_long_as_that_of_fedavg():
    network = {"n": N, "sampled": 2, "compute": "10ms", "latency": "50ms", "bandwidth": "1Gbit/s", "size": "1MB"}
    own, fedavg = vr.timeline(UNLIKE, {"gamma": 1}, **network), vr.timeline("local_sgd", {"H": 3}, **network)
    assert own.seconds_per_step == fedavg.seconds_per_step
    runs = [
        vr.simulate(method, PROBLEM, {"gamma": 0.1, "H": 3}, sampled=2, steps=9, engine="numpy")
        for method in (UNLIKE, "local_sgd")
    ]
    assert np.array_equal(*(one.bits for one in runs))


def test_a_missing_bound_has_its_reason():
    experiment = vr.Experiment(UNLIKE, PROBLEM, {"gamma": 0.1}, sampled=2, steps=6, engine="numpy")
    assert "a probability for each worker" in vr.guarantee(experiment, covered_run=False).why
    with pytest.raises(vr.Unsupported, match="one probability for all workers"):
        vr.rate(experiment)


@pytest.mark.parametrize(
    ("coin", "said"),
    [
        (lambda w, h, a, b: vr.each(w, [0.5, 0.5], a, b), "2 probabilities for 4 workers"),
        (lambda w, h, a, b: vr.each(w, np.array([0, 0, 1, 1.5]), a, b), r"a number in \[0, 1\], not .*1\.5"),
        (lambda w, h, a, b: vr.each(w, h.q, a, b), "independent=True"),
    ],
)
def test_a_mistake_gets_a_sentence(coin, said):
    with pytest.raises(vr.UsageError, match=said):
        vr.simulate(with_missed_steps(coin), PROBLEM, {"gamma": 0.1}, sampled=2, steps=3, engine="numpy")
