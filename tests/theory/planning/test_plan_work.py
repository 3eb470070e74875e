"""A plan saves work, and what it calls guaranteed is still proved."""

import math
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.solvers._step_inspection import _kind_of_step
from verify_rates.solvers.method import REGISTRY, get_method
from verify_rates.theory._lyapunov.proof.rate_inequality import RateInequality
from verify_rates.theory._planning import guarantee as search
from verify_rates.theory._planning.decision import Task
from verify_rates.theory._planning.forecast import Constants, forecast
from verify_rates.theory._planning.rows import joining
from verify_rates.theory._quadratic.transfer import quadratic


@pytest.fixture
def task():
    return Task(vr.get_problem("quadratic(n=4, mu=0.1, sigma2=1, zeta2_star=0.1)"), 0.01)


@pytest.fixture
def programs(monkeypatch):
    """The step sizes and factors that were tried."""
    tried = []
    proposal_at = search.proposal_at

    def counted(method, hyper, problem, factor, rounds):
        tried.append((hyper["gamma"], factor))
        return proposal_at(method, hyper, problem, factor, rounds)

    monkeypatch.setattr(search, "proposal_at", counted)
    return tried


@pytest.mark.slow
@pytest.mark.parametrize("H", [2, pytest.param(16, marks=pytest.mark.slow)])
def test_a_proposal_that_fails_in_fractions_is_no_guarantee(task, monkeypatch, H):
    (row,) = joining("local_sgd", [H])
    assert task.guarantee(row).bound.proof.holds
    monkeypatch.setattr(RateInequality, "holds", lambda *_: False)
    proved = task.guarantee(row)
    assert proved.rounds is None and proved.why


def test_no_program_is_solved_twice(task, monkeypatch):
    tried = []
    proposal_at = search.proposal_at

    def only_the_first(method, hyper, problem, factor, rounds):
        tried.append((hyper["gamma"], factor))
        return proposal_at(method, hyper, problem, factor, rounds) if len(tried) == 1 else None

    monkeypatch.setattr(search, "proposal_at", only_the_first)
    monkeypatch.setattr(search._Search, "_proposal", lambda _: (0.001, 10.0))
    (row,) = joining("local_sgd", [2])
    task.guarantee(row)
    assert 1 < len(tried) == len(set(tried)) < search.MAX_PROGRAMS


def test_a_hopeless_row_gets_a_reason_and_no_program(task, programs):
    (row,) = joining("local_sgd", [64])
    assert task.guarantee(row, hopeless=5).why == search.FAR_BEHIND
    assert not programs


def test_a_message_in_flight_is_not_proved_in_a_long_round(task, programs):
    (row,) = joining("streaming_diloco(parts=1, adam=0)", [16])
    assert "takes minutes above 8 steps" in task.guarantee(row).why
    assert not programs


@pytest.mark.exhaustive
def test_a_message_in_flight_is_proved_in_a_short_round(task):
    (row,) = joining("streaming_diloco(parts=1, adam=0)", [2])
    assert task.guarantee(row).bound.proof.holds


class State(NamedTuple):
    x: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float
    H: int = 12


@pytest.fixture
def slowing():
    @vr.method(state=State, hyper=Hyper, rounds=lambda h: h.H)
    def slowing_local_sgd(s, w, h, t):
        x = s.x - h.gamma / (1 + t % h.H) * vr.grad(w, s.x)
        return State(x=vr.spread(w, vr.mean(w, x)) if (t + 1) % h.H == 0 else x)

    yield slowing_local_sgd
    del REGISTRY["slowing_local_sgd"]


def test_steps_are_of_one_kind_only_if_t_reaches_no_vector(slowing):
    for method, kinds in ((get_method("local_sgd"), 2), (slowing, 12)):
        hyper = method.hypers(gamma=0.1, H=12)
        assert len({_kind_of_step(method, hyper, t) for t in range(12)}) == kinds


def test_a_round_on_quadratics_is_the_product_of_its_steps(slowing):
    for method, steps in (("local_sgd", np.full(12, 0.5)), (slowing, 0.5 / np.arange(1, 13))):
        transition, covariance = quadratic(method, {"gamma": 0.5, "H": 12}).round_of_means(np.array([0.3]))
        left = [np.prod(1 - 0.3 * steps[k:]) for k in range(13)]
        assert transition.item() == pytest.approx(left[0])
        assert covariance.item() == pytest.approx(np.sum((steps * left[1:]) ** 2))


def test_a_long_round_of_unequal_steps_is_not_taken_for_equal_ones(slowing):
    with pytest.raises(vr.Unsupported, match="steps must be equal"):
        vr.rate(slowing, {"gamma": 0.1, "H": 40}, mu=0.1, n=2)


@pytest.mark.exhaustive
def test_the_short_search_keeps_its_accuracy_with_momentum_and_delay():
    task = Task(vr.get_problem("quadratic(n=8, mu=0.1, sigma2=1, zeta2_star=0)"), 0.01)
    (row,) = joining("diloco(adam=0, alpha=1, beta=0.5, tau=1)", [64])
    assert task.guarantee(row).rounds <= 72


@pytest.mark.slow
@pytest.mark.parametrize("D", [1, 1 - 2e-16, 1 + 3e-16])
@pytest.mark.parametrize("H", [16, 64])
def test_tiny_steps_keep_a_guarantee_near_that_of_quadratics(H, D):
    hard = Constants(n=3, L=1, mu=0.01, sigma2=10, zeta2_star=0.1, D=D, target=0.01 * D)
    on_quadratics = forecast("scaffold", {"H": H}, hard)
    _, fewest = on_quadratics.best(math.inf)
    assert fewest <= search.guarantee("scaffold", {"H": H}, on_quadratics).rounds < 1.1 * fewest
