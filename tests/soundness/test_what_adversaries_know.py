"""Bounds with delays, ages and samples, against adversaries in plain NumPy.

Each adversary that a printed assumption allows must stay below the bound.  Each one that knows a little more beats it,
so the text has to exclude that one.  All functions are x^2/2, or that plus a slope, and the noise is 1 or -1.
"""

import json
import subprocess
import sys
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.checks.reports._counterexamples.text_and_script import script_of
from verify_rates.checks.reports.witness import stored
from verify_rates.solvers.method import Method

pytestmark = pytest.mark.slow
SEEDS = 32


def coins(*shape):
    return np.random.default_rng(0).choice([-1.0, 1.0], (*shape, SEEDS))


def printed(answer):
    assert answer.checked
    return " ".join(str(answer).split())


def with_held_messages(gamma, tau, sees_noise):
    """Delayed SGD from x*.  For a while the messages with a positive noise are held back, and then the others."""
    noises = coins(8 * tau)
    x, arrivals, total = np.zeros(SEEDS), np.zeros((len(noises) + tau, SEEDS)), 0.0
    for k, noise in enumerate(noises):
        total += np.mean(x**2)
        message = gamma * (x + noise)
        is_held = (noise if sees_noise else noises[k - 1] * (k > 0)) * (-1) ** (k // (2 * tau)) > 0
        arrivals[k + 1] += message * ~is_held
        arrivals[k + tau] += message * is_held
        x = x - arrivals[k]
    return total / len(noises)


def test_a_delay_is_fixed_before_the_noise_of_its_message():
    tau, gamma = 2048, 1 / 16384
    answer = vr.rate("delayed_sgd", {"gamma": gamma, "tau": tau}, mu=0.5, sigma2=1, n=1, delays="any")
    assert with_held_messages(gamma, tau, False) < answer.floor < with_held_messages(gamma, tau, True) / 2
    assert "fixed before the round that sends the message draws anything" in printed(answer)
    assert "not on the message's noise or sample" in printed(answer)


def oldest(models):
    return models[-1]


def worst_model(models):
    """The one whose gradient pushes x furthest from 0.  It follows all earlier noise."""
    return np.where(models[0] > 0, models.min(axis=0), models.max(axis=0))


def worst_subset(models):
    """The same if the worker may miss any of the latest moves.  That is no earlier model."""
    moves = models[:-1] - models[1:]
    return models[0] - np.where(moves * models[0] > 0, moves, 0).sum(axis=0)


def with_stale_reads(gamma, tau, read):
    """The mean squared gradient of asynchronous SGD from x*.  The newest model comes first."""
    noises, models, total = coins(2000 + 12 * tau), np.zeros((tau + 1, SEEDS)), 0.0
    for noise in noises:
        total += np.mean(models[0] ** 2)
        models = np.vstack([models[0] - gamma * (read(models) + noise), models[:-1]])
    return total / len(noises)


@pytest.mark.parametrize("tau", [1, 8, 192])
def test_an_age_may_follow_all_earlier_noise(tau):
    gamma = 1 / (4 * tau)
    answer = vr.rate("async_sgd", {"gamma": gamma, "tau": tau}, functions="smooth", sigma2=1, n=1)
    reached = [with_stale_reads(gamma, tau, read) / answer.floor for read in (oldest, worst_model)]
    assert 0.15 < max(reached) < 1
    assert "may depend on all that is drawn before stale is called" in printed(answer)


def test_a_worker_reads_one_whole_model():
    tau, gamma = 192, 1 / 768
    answer = vr.rate("async_sgd", {"gamma": gamma, "tau": tau}, functions="smooth", sigma2=1, n=1)
    assert with_stale_reads(gamma, tau, worst_subset) > 2 * answer.floor
    assert "the argument of this call or of a call at most tau rounds before" in printed(answer)


class WithLookahead(NamedTuple):
    x: vr.Shared
    y: vr.Shared


class WithAges(NamedTuple):
    gamma: float
    tau: int


def looks_ahead(s, w, h, t):
    """A long step, and then back to a share gamma of it."""
    if t % 2 == 0:
        return WithLookahead(s.x - vr.mean(w, vr.grad(w, vr.stale(w, s.x))), s.x)
    return WithLookahead(s.y + h.gamma * (s.x - s.y), s.y)


def after_looking_ahead(gamma, tau, rounds, reads_inside):
    """The squared distance from x_0 = 1, if the worker reads the least model that it may."""
    x, models = 1.0, [1.0]
    for _ in range(rounds):
        ahead = x - min(models[:: -1 if reads_inside else -2][: 1 + tau * (1 + reads_inside)])
        x += gamma * (ahead - x)
        models += [ahead, x]
    return x * x


def test_a_worker_reads_no_model_from_inside_a_round():
    gamma, tau, rounds = 0.02, 4, 400
    method = Method("looks_ahead", looks_ahead, WithLookahead, WithAges, start=("x", "y"), rounds=lambda h: 2)
    answer = vr.rate(method, {"gamma": gamma, "tau": tau}, mu=0.5, n=1)
    of_calls, of_all_steps = (after_looking_ahead(gamma, tau, rounds, inside) for inside in (False, True))
    assert of_calls < answer.bound(rounds, 1) < of_all_steps / 10
    assert "the argument of this call or of a call at most tau rounds before" in printed(answer)


@pytest.mark.parametrize("method", ["async_sgd", "fedbuff"])
def test_the_bound_is_about_the_shared_model_and_not_about_those_of_the_workers(method):
    """After tau rounds, they may all still be x_0."""
    tau = 12
    answer = vr.rate(method, {"gamma": 0.01, "tau": tau}, mu=0.9, n=1)
    assert answer.bound(tau, 1) < 0.9
    assert "x is the shared model" in printed(answer)


def with_arrivals(gamma, arrives):
    """Two workers with the gradients x + 1 and x - 1, of which one arrives in each round."""
    noises, dice = coins(4000, 2), np.random.default_rng(1).random((4000, SEEDS))
    x, total = np.zeros(SEEDS), 0.0
    for noise, die in zip(noises, dice, strict=True):
        total += np.mean(x**2)
        x = x - gamma * (x + np.where(arrives(noise, die), 1 + noise[0], noise[1] - 1))
    return total / len(noises)


def test_arrivals_follow_neither_the_noise_nor_the_speeds():
    gamma = 0.005
    problem = {"functions": "smooth", "sigma2": 1, "n": 2, "sampled": 1, "zeta2_sup": 1}
    answer = vr.rate("async_sgd", {"gamma": gamma, "tau": 2}, **problem)
    uniform = with_arrivals(gamma, lambda noise, die: die < 0.5)
    by_noise = with_arrivals(gamma, lambda noise, die: noise[0] - noise[1] + die < 0.5)  # it is uniform too
    by_speed = with_arrivals(gamma, lambda noise, die: die < 0.75)
    assert uniform < answer.floor < min(by_noise, by_speed) / 2
    assert "uniformly" in printed(answer)
    assert "which includes the noise that the step has drawn so far" in printed(answer)


def fedbuff_with_worst_models(gamma, tau, H, x0):
    """The squared distances of FedBuff with the slopes 1, 1, -1 and -1, and a buffer of two.

    One client of each slope reads the worst model, and the other the oldest.
    """
    rng, slopes = np.random.default_rng(1), np.array([[1.0], [1.0], [-1.0], [-1.0]])
    models, squares = np.full((tau + 1, SEEDS), x0), []
    for noises in coins(1500, H, 4):
        squares.append(np.mean(models[0] ** 2))
        z = reads = np.array([worst_model(models), oldest(models)] * 2)
        for noise in noises:
            z = z - gamma * (z + slopes + noise)
        is_buffered = rng.random((4, SEEDS)).argsort(axis=0) < 2
        models = np.vstack([models[0] + ((z - reads) * is_buffered).sum(axis=0) / 2, models[:-1]])
    return np.array(squares)


@pytest.mark.parametrize(("H", "x0"), [(2, 0.0), (2, 30.0), (40, 0.0)])
def test_fedbuff_stays_below_its_bound_from_the_first_round_on(H, x0):
    tau = 12
    gamma = 1 / (4 * tau * H)
    problem = {"mu": 0.9, "sigma2": 1, "n": 4, "sampled": 2, "zeta2_star": 1}
    answer = vr.rate("fedbuff", {"gamma": gamma, "tau": tau, "H": H}, **problem)
    squares = fedbuff_with_worst_models(gamma, tau, H, x0)
    bound = answer.factor ** np.arange(len(squares)) * (answer.constant * x0**2 + answer.offset) + answer.floor
    assert answer.checked
    assert 0.1 < np.max(squares / bound) <= 1


def claim(longest):
    return vr.Claim(
        "mine.stale",
        "Asynchronous SGD.",
        method="async_sgd",
        measure="grad_norm",
        take="mean",
        bound="4*F0/(gamma*N)",
        when=(f"gamma <= {longest}", "tau >= 1"),
        setting=vr.Setting(functions="smooth", n=1),
        source="ours",
    )


def test_check_refutes_a_step_that_forgets_the_ages(tmp_path):
    forgetful = claim("1/(2*L)")
    (result,) = vr.check([forgetful]).results
    assert result.verdict.value == "refuted"
    assert "stale models" in result.counterexample
    witness = next(check.witness for check in result.checks if check.witness)
    assert vr.replay(json.loads(json.dumps(stored(forgetful.id, witness))), forgetful).reproduced
    (tmp_path / "run.py").write_text(script_of(forgetful, witness))
    assert subprocess.run([sys.executable, tmp_path / "run.py"], check=False).returncode == 0


def test_check_does_not_refute_a_true_claim():
    (result,) = vr.check([claim("1/(8*L*tau)")]).results
    assert result.verdict.value in ("consistent", "holds")
