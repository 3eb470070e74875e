"""A search secures the widest theorem before it sharpens any, and other stages cannot take that time away."""

from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.theory._closed_forms import work_budget
from verify_rates.theory._lyapunov.find_theorem import most_parameters, stages
from verify_rates.theory._lyapunov.find_theorem.time_budget import GAVE_UP, Clock

NOISY = {"functions": "smooth", "sigma2": 1, "n": 1}


def letters_of(formula):
    assert formula.certificate
    return {one.name for one in formula.expression.free_symbols | formula.limit.free_symbols}


def use_up(clock):
    work_budget.count(round(clock.seconds * work_budget.SECOND))


def test_sharpening_takes_no_time_from_a_further_letter():
    clock = Clock(60)
    work_budget.count(10 * work_budget.SECOND)
    use_up(clock.for_sharpening())
    assert (clock.left, clock.for_widening().left) == (0, 50)


@pytest.mark.parametrize(("result", "left"), [(None, 60), ("a theorem", 0)])
def test_only_an_attempt_that_succeeds_is_charged(result, left):
    clock = Clock(60)
    assert clock.refund_if_none(lambda: use_up(clock) or result) == result
    assert clock.left == left


@pytest.mark.exhaustive
def test_a_letter_is_won_even_if_its_first_proof_uses_up_all_time(monkeypatch):
    try_to_prove, given_up = most_parameters.try_to_prove, []

    def too_slow_at_first(finding, clock, **options):
        if not finding.template.extra_parameters or given_up:
            return try_to_prove(finding, clock, **options)
        given_up.append(finding)
        use_up(Clock(60))
        return finding._replace(why=f"it was fitted; the search {GAVE_UP} 60 s")

    monkeypatch.setattr(most_parameters, "try_to_prove", too_slow_at_first)
    formula = vr.rate("ef_sgd", {"gamma": 0.01}, delta=0.5, **NOISY).formula(60)
    assert given_up and "delta" in letters_of(formula)


@pytest.mark.slow
def test_nothing_is_sharpened_before_the_theorem_is_widened(monkeypatch):
    calls = []
    monkeypatch.setattr(most_parameters.ParameterSearch, "widen", lambda *_: calls.append("wider"))
    monkeypatch.setattr(stages, "lower_floor", lambda finding, _: calls.append("sharper") or finding)
    assert vr.rate("gd", {"gamma": 0.01}, **NOISY).formula().certificate
    assert calls == ["wider", "sharper"]


class State(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    e: vr.Shared
    q: vr.SharedQueue


class Hyper(NamedTuple):
    gamma: float
    H: int = 2
    tau: int = 1


@vr.method(state=State, hyper=Hyper, start=("x", "y"), rounds=lambda h: h.H)
def late_compressed_round(s, w, h, t):
    x, y, e, q = s.x - h.gamma * vr.grad(w, s.x), s.y, s.e, s.q
    if (t + 1) % h.H == 0:
        q, arrived = vr.delay(w, q, vr.mean(w, x) - y)
        sent = vr.compress(w, e + arrived)
        y, e = y + sent, e + arrived - sent
        x = vr.spread(w, y)
    return State(x=x, y=y, e=e, q=q)


@pytest.mark.exhaustive
def test_local_steps_a_delay_and_compression_have_one_theorem():
    rate = vr.rate(late_compressed_round, {"gamma": 0.005}, functions="smooth", delta=0.5, sigma2=1, zeta2_sup=1, n=4)
    assert {"H", "tau", "delta"} <= letters_of(rate.formula())
