"""The lemma on fading sums: its inequalities over all paths of the noise, its hypotheses, and the rates that use it."""

import itertools
from fractions import Fraction
from typing import NamedTuple

import numpy as np
import pytest
from test_hypotheses_of_lemmas import COMMON, DISTANCE, NO_PROOF, PROBLEM, PROOF, own, script, sealed, vector

import verify_rates as vr
from verify_rates.proofs_check._checker.check import accepted, unproved
from verify_rates.proofs_check._checker.steps.fading_sums import DOOB
from verify_rates.proofs_check._checker.steps.queues import discount
from verify_rates.proofs_check._writers.rate_certificates import certify_rate, confirm_rate
from verify_rates.proofs_check.checker import Refused
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.stored import stored_theorem

# --- the inequalities ---

ROUNDS = 13


def worst_lag(moves, weights, tau, first, rho):
    """[e] over [v], if every path reads the model that lags most.  ``moves`` has a row for each path."""
    padded = np.pad(moves, ((0, 0), (tau + first, 0)))
    latest = np.lib.stride_tricks.sliding_window_view(padded, tau, axis=1)[:, 1 : ROUNDS + 1, ::-1]
    lags = np.abs(latest.cumsum(axis=2)).max(axis=2)
    discounts = float(rho) ** -np.arange(ROUNDS)
    return (weights @ lags**2 @ discounts) / (weights @ moves**2 @ discounts)


@pytest.mark.slow
@pytest.mark.parametrize(("tau", "first", "p"), list(itertools.product((1, 4, 12), (0, 1), (0.5, 0.1))))
def test_the_lag_of_draws_obeys_both_lemmas(tau, first, p):
    """The size of a draw follows the earlier ones.  Draws that were only orthogonal would give tau."""
    heads = np.array(list(itertools.product((False, True), repeat=ROUNDS)))
    sizes = 1 + np.cumsum(heads, axis=1) - heads
    draws, weights = sizes * (heads - p), np.where(heads, p, 1 - p).prod(axis=1)
    for rho in (Fraction(1), 1 - Fraction(1, 4 * tau)):
        assert worst_lag(draws, weights, tau, first, rho) <= discount(Fraction(tau), rho) * tau * min(tau, DOOB) + 1e-12


def test_ages_that_follow_the_draws_need_more_than_orthogonality():
    draws = np.array(list(itertools.product((-1.0, 1.0), repeat=ROUNDS)))
    assert worst_lag(draws, np.ones(len(draws)), 4, 0, 1) > 4


def test_steady_moves_come_close_to_the_first_lemma():
    assert 0.9 * 2**2 < worst_lag(np.ones((1, ROUNDS)), np.ones(1), 2, 0, 1) <= 2**2


# --- the checker's hypotheses: the model, a second field that starts at 0, and a gradient at the stale model ---

READ = ["stale", vector({1: "1"})]
STEP = script([READ, ["grad", own({3: "1"})]], [vector({1: "1", 4: "-1/100"}), vector({4: "1"})])
WITH_READ = COMMON | PROOF | {"start": [1, 0], "steps": [STEP], "problem": PROBLEM | {"stale": "5"}}
WITH_READ |= {"spans": [[[[1, "1"]]], []]}
ARGUMENT = ("steps", 0, "calls", 0, 1)
LAST = [("take", "last"), ("measure", "forms", 0, "squares", [])]
NO_MODEL = "the mean of a place that starts at x_0"
READS = {
    "none": ([], NO_PROOF),
    "no largest age": ([("problem", "stale", None)], "a call here must be one of"),
    "half a round": ([("problem", "stale", "3/2")], "is whole"),
    "coins": ([("coins", ["1"])], "a stale model does not go with"),
    "choices": ([("choices", 1)], "a stale model does not go with"),
    "a first round": ([("first", [STEP])], "a stale model does not go with"),
    "any first state": ([("initial", DISTANCE)], "a stale model does not go with"),
    "matrices that change": ([("problem", "consensus", ["1/2", "1"])], "a stale model does not go with"),
    "a queue": ([("problem", "tau", "5")], "does not go with 'tau'"),
    "two reads in a round": ([("steps", [STEP, STEP])], "calls stale once"),
    "no read": ([("steps", 0, "calls", 0, 0, "full_grad")], "calls stale once"),
    "a field that starts at 0": ([(*ARGUMENT, vector({2: "1"}))], NO_MODEL),
    "a combination of fields": ([(*ARGUMENT, vector({1: "1", 2: "1"}))], NO_MODEL),
    "a multiple of the model": ([(*ARGUMENT, vector({1: "2"}))], NO_MODEL),
    "each worker's own model": ([(*ARGUMENT, own({1: "1"})), ("spans", 1, [[[0, "1"]]])], NO_MODEL),
    "a fast factor": ([*LAST, ("functions", 0, "factor", "47/50")], "too fast"),
    "one side alone": ([("multipliers", "descent", [[["in flight", 0, 0, 0, "1"]]])], "no such condition"),
    "outside a descent": ([("multipliers", "above", [["in flight", 0, 2, 0, "1"]])], "no such condition"),
}


@pytest.mark.parametrize("name", READS)
def test_the_checker_tests_a_hypothesis(name):
    changes, reason = READS[name]
    with pytest.raises(Refused, match=reason):
        accepted(sealed(WITH_READ, *changes))


def test_the_sentence_says_what_an_age_may_depend_on():
    sentence = unproved(sealed(WITH_READ)).sentence
    assert "at most 5 rounds before" in sentence and "not on the noise at that model" in sentence


@pytest.mark.slow
def test_a_proof_does_not_cover_older_models():
    certificate = certify_rate("async_sgd", {"gamma": 1 / 80, "tau": 20}, functions="smooth", sigma2=1, n=1)
    confirm_rate(certificate)
    with pytest.raises(Refused, match=NO_PROOF):
        accepted(sealed(certificate, ("problem", "stale", "21")))
    with pytest.raises(Refused):  # its method would have other ages than its proof
        confirm_rate(sealed(certificate, ("about", "hyper", "tau", "21")))


# --- the search ---


class State(NamedTuple):
    x: vr.Shared
    e: vr.PerWorker


class Queued(NamedTuple):
    x: vr.Shared
    q: vr.SharedQueue


class Hyper(NamedTuple):
    gamma: float
    tau: int = 3


def moved(s, w, h):
    return s.x - h.gamma * vr.mean(w, vr.grad(w, vr.stale(w, s.x)))


def with_a_queue(s, w, h, t):
    q, arrived = vr.delay(w, s.q, moved(s, w, h) - s.x)
    return Queued(s.x + arrived, q)


def under_a_coin(s, w, h, t):
    return State(moved(s, w, h) if vr.chance(w, 0.5) else s.x, s.e)


def after_a_first_step(s, w, h, t):
    return State(moved(s, w, h) if t else s.x, s.e)


def in_every_step(s, w, h, t):
    return State(moved(s, w, h), s.e)


def within_a_round(s, w, h, t):
    """The model moves before and after the one read of a round of three steps."""
    return State(moved(s, w, h) if t % 3 == 1 else s.x - h.gamma * vr.mean(w, vr.grad(w, s.x)), s.e)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("step", "state", "steps", "reason"),
    [
        (with_a_queue, Queued, 1, "a queue beside them"),
        (under_a_coin, State, 1, "shared coins"),
        (after_a_first_step, State, 1, "a first round that differs"),
        (in_every_step, State, 2, "several calls of stale"),
        (within_a_round, State, 3, "both before and after"),
    ],
)
@pytest.mark.parametrize("sigma2", [0, 1])
def test_a_step_that_only_looks_covered_is_refused(step, state, steps, reason, sigma2):
    method = Method(step.__name__, step, state, Hyper, rounds=lambda h: steps)
    with pytest.raises(vr.Unsupported, match=reason):
        vr.rate(method, {"gamma": 0.01}, mu=0.1, n=2, sigma2=sigma2)


@pytest.mark.parametrize(
    "ask", [lambda *given: vr.worst_case(*given, steps=2), lambda *given: vr.contraction(*given, mu=0.1)]
)
def test_an_analysis_without_the_lemma_names_the_word(ask):
    with pytest.raises(vr.Unsupported, match="'stale'"):
        ask("async_sgd", {"gamma": 0.1})


def test_a_schedule_is_refused():
    with pytest.raises(vr.Unsupported, match="stale models"):
        vr.rate("async_sgd", {"gamma": "2/(mu*(t + 400))"}, mu=0.1, n=1, sigma2=1)


@pytest.mark.slow
def test_without_ages_it_is_the_rate_of_sgd():
    problem = {"mu": 0.1, "n": 4, "sigma2": 1}
    ours, plain = vr.rate("async_sgd", {"gamma": 0.5, "tau": 0}, **problem), vr.rate("gd", {"gamma": 0.5}, **problem)
    assert (ours.factor, ours.floor) == pytest.approx((plain.factor, plain.floor))
    assert "stale gives" not in str(ours)


@pytest.mark.slow
def test_without_ages_it_has_the_theorem_of_sgd():
    problem = {"functions": "smooth", "n": 2, "sigma2": 1}
    theorem = vr.rate("async_sgd", {"gamma": 0.05, "tau": 0}, **problem).formula()
    assert theorem.standing == "proved" and "tau" not in theorem.region
    assert "tau=0" in str(theorem).replace(" ", "")
    assert theorem.complexity == "O(L F0/eps + L sigma2 F0/(n eps^2))"


@pytest.mark.slow
@pytest.mark.parametrize("tau", [4, 1000])
def test_the_longest_step_is_that_of_the_lemma(tau):
    def has_rate(share):
        return vr.rate("async_sgd", {"gamma": share / (tau + 0.5), "tau": tau}, functions="smooth", n=1).ok

    assert has_rate(0.95) and not has_rate(1.05)


@pytest.mark.slow
def test_a_bound_scales_with_L():
    def at(L):
        return vr.rate("async_sgd", {"gamma": 0.01 / L, "tau": 20}, L=L, mu=L / 10, n=4, sigma2=L**2)

    assert (at(1000).factor, at(1000).floor) == pytest.approx((at(1).factor, at(1).floor), rel=0.02)


def uneven_and_stale(s, w, h, t):
    return State(s.x - h.gamma * vr.mean(w, vr.uneven_grad(w, vr.stale(w, s.x), 1, 0.5)), s.e)


def uneven_and_late(s, w, h, t):
    q, arrived = vr.delay(w, s.q, vr.mean(w, vr.uneven_grad(w, s.x, 1, 0.5)))
    return Queued(s.x - h.gamma * arrived, q)


@pytest.mark.slow
@pytest.mark.parametrize(("step", "state", "tau"), [(uneven_and_stale, State, 2), (uneven_and_late, Queued, 100)])
def test_the_search_and_the_checker_split_the_noise_of_an_operator_alike(step, state, tau):
    method = Method(step.__name__, step, state, Hyper)
    assert vr.rate(method, {"gamma": 0.1 / tau, "tau": tau}, mu=0.25, n=4, sigma2=1).checked


@pytest.mark.slow
def test_error_feedback_reads_the_new_model():
    def step(s, w, h, t):
        x = s.x - h.gamma * vr.mean(w, s.e)
        return State(x, s.e + vr.compress(w, vr.grad(w, vr.stale(w, x)) - s.e))

    method = Method("stale_ef21", step, State, Hyper)
    assert vr.rate(method, {"gamma": 0.002, "tau": 16}, functions="smooth", delta=0.5, zeta2_sup=1).checked


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", [f"{row}.{kind}" for row in ("async_sgd", "fedbuff") for kind in ("nonconvex", "strong")]
)
def test_a_stored_theorem_holds_for_every_tau(name):
    theorem = stored_theorem(name)
    assert "1 <= tau" in theorem.region
    assert min(limit.power("tau") for limit in theorem.bound.limits) == -1
    assert "stale gives each worker" in str(theorem) and "x is the shared model" in str(theorem)
