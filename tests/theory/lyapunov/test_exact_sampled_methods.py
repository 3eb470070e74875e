"""A sampled method that converges exactly has no floor, also if it samples a vector that reads the sampled mean."""

import itertools
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check._writers import rates as writer

pytestmark = pytest.mark.slow
GAMMA, MU, ROUNDS = 0.5, 0.1, 200
CLASS = {"mu": MU, "workers": 4, "sampled": 2, "zeta2_star": 1}
SLOPES = np.array([1.0, 1.0, -1.0, -1.0])  # the workers' gradients at x* = 0


class State(NamedTuple):
    x: vr.Shared
    c: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float
    p: float = 0.5
    leak: float = 0.0


@vr.method(state=State, hyper=Hyper)
def sampled_admm(s, w, h, t):
    """The multipliers follow the server's new model.  If they leak, they never learn the gradients at x*."""
    own = vr.prox(w, vr.spread(w, s.x) + h.gamma * s.c, h.gamma)
    x = s.x + vr.mean(w, vr.sample(w, own - vr.spread(w, s.x), h.p)) / h.p
    return State(x=x, c=(1 - h.leak) * s.c + vr.sample(w, vr.spread(w, x) - own, h.p) / (2 * h.gamma))


def rate(leak=0.0, **more):
    return vr.rate(sampled_admm, {"gamma": GAMMA, "leak": leak}, **CLASS | more)


def exact_distances(curvatures, leak):
    """E x_k^2 from x_0 = 1 on parabolas, over all samples.  The state is x, the multipliers, and 1."""
    state = np.eye(6)
    x, c, one = state[0], state[1:5], state[5]
    own = (x + GAMMA * c - GAMMA * np.outer(SLOPES, one)) / (1 + GAMMA * np.array(curvatures))[:, None]
    steps = []
    for drawn in itertools.combinations(range(4), 2):
        new = own[list(drawn)].mean(axis=0)
        is_drawn = np.isin(range(4), drawn)[:, None]
        steps.append(np.vstack([new, (1 - leak) * c + is_drawn * (new - own) / (2 * GAMMA), one]))
    moments = np.outer(x + one, x + one)
    for _ in range(ROUNDS):
        yield moments[0, 0]
        moments = np.mean([step @ moments @ step.T for step in steps], axis=0)


def holds_on_parabolas(answer, leak):
    bounds = np.array([answer.bound(k, 1) for k in range(ROUNDS)])
    cases = itertools.product((MU, 1.0), repeat=4)
    return all((np.array(list(exact_distances(curvatures, leak))) <= bounds).all() for curvatures in cases)


def test_the_plain_question_has_no_floor_and_holds_on_parabolas():
    answer = rate()
    assert answer.checked and answer.floor == 0 and answer.factor < 0.91
    assert holds_on_parabolas(answer, leak=0.0)


@pytest.mark.parametrize("more", [{"workers": 8, "sampled": 4}, {"zeta2_star": "any"}])
def test_so_it_is_for_other_samples_and_for_any_heterogeneity(more):
    answer = rate(factor=0.96, **more)
    assert answer.checked and answer.floor == 0


@pytest.mark.exhaustive
def test_a_number_of_rounds_never_does_worse_than_the_plain_question():
    answer = rate(rounds=2000)
    assert answer.checked and answer.floor == 0
    assert answer.bound(2000, 1) <= rate().bound(2000, 1)


def test_a_method_with_a_real_floor_keeps_it():
    answer = rate(leak=0.1)
    *_, reached = exact_distances([MU] * 4, leak=0.1)
    assert answer.checked and 0.01 < reached <= answer.floor
    assert holds_on_parabolas(answer, leak=0.1)


def test_the_checker_refuses_the_multipliers_unless_they_are_multiplied_out(monkeypatch):
    monkeypatch.setattr(writer, "_of_plain_samples", lambda by_name, _: dict(by_name))
    answer = rate(factor=0.96)
    assert not answer.ok and "the independent checker refuses" in answer.why


class Local(NamedTuple):
    x: vr.PerWorker


class Lossy(NamedTuple):
    gamma: float
    H: int = 2
    p: float = 0.9


@vr.method(state=Local, hyper=Lossy, rounds=lambda h: h.H)
def lossy_local_sgd(s, w, h, t):
    x = s.x - h.gamma * vr.grad(w, s.x)
    if (t + 1) % h.H == 0 and vr.chance(w, h.p):
        x = vr.spread(w, vr.mean(w, x))
    return Local(x=x)


@pytest.mark.parametrize(("analysis", "more"), [(vr.rate, {"sigma2": 1, "zeta2_star": 1}), (vr.contraction, {})])
def test_a_coin_within_a_round_is_refused_for_its_true_cause(analysis, more):
    with pytest.raises(vr.Unsupported, match="a shared coin cannot be combined with a test of t") as refusal:
        analysis(lossy_local_sgd, {"gamma": 0.05}, mu=0.1, n=4, **more)
    assert "write rounds=" not in str(refusal.value)
