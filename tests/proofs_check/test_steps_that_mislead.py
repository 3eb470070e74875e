"""Steps that only look like local steps or delays get a true answer or a refusal, and never a Python error."""

import re
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check._checker.check import accepted
from verify_rates.proofs_check._writers.certificates import confirm
from verify_rates.proofs_check._writers.rate_certificates import certificate_of

pytestmark = pytest.mark.slow

NONCONVEX = {"functions": "smooth", "sigma2": 1, "zeta2_sup": 1, "workers": 2}


class Anchored(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared


class OfWorkers(NamedTuple):
    x: vr.PerWorker
    y: vr.PerWorker
    z: vr.PerWorker


class Queued(NamedTuple):
    x: vr.Shared
    q: vr.SharedQueue


class Heavy(NamedTuple):
    x: vr.Shared
    m: vr.Shared


class Rounds(NamedTuple):
    gamma: float
    H: int = 2


class WithDrift(NamedTuple):
    gamma: float
    H: int = 2
    drift: float = 0.5


class Late(NamedTuple):
    gamma: float
    tau: int = 1


class WithMu(NamedTuple):
    gamma: float
    mu: float = 0.5


def in_rounds(state, hyper=Rounds, start=("x", "y")):
    return vr.method(state=state, hyper=hyper, start=start, rounds=lambda h: h.H)


@in_rounds(Anchored)
def pull_that_overshoots(s, w, h, t):
    x, y = s.x - h.gamma * vr.grad(w, s.x) - 1.9 * (s.x - vr.spread(w, s.y)), s.y
    if (t + 1) % h.H == 0:
        y = vr.mean(w, x)
        x = vr.spread(w, y)
    return Anchored(x=x, y=y)


@in_rounds(OfWorkers, start=("x",))
def momentum_that_doubles(s, w, h, t):
    y = vr.grad(w, s.x) - 2 * s.y
    x = s.x - h.gamma * y
    if (t + 1) % h.H == 0:
        x = vr.spread(w, vr.mean(w, x))
    return OfWorkers(x=x, y=y, z=s.z)


@pytest.mark.parametrize("method", [pull_that_overshoots, momentum_that_doubles])
def test_a_field_that_does_not_fade_gets_no_summed_rate(method):
    with pytest.raises(vr.Unsupported):
        vr.rate(method, {"gamma": 1e-4, "H": 50}, **NONCONVEX)


@in_rounds(OfWorkers, start=("x", "y", "z"))
def pushed_from_the_mean_start(s, w, h, t):
    """y and z are equal when a round begins, but a local step reads only the mean of y."""
    y = vr.spread(w, vr.mean(w, s.y))
    x, z = s.x - h.gamma * vr.grad(w, s.x) - (s.x - s.z) / 10 + (s.z - y) / 5, s.z
    if (t + 1) % h.H == 0:
        x = y = z = (x + vr.spread(w, vr.mean(w, x))) / 2
    return OfWorkers(x=x, y=y, z=z)


def test_fields_that_end_equal_are_not_taken_for_one():
    gamma, H = 0.001, 50
    x = np.zeros(2)
    for _ in range(60):  # on a function with the curvatures 1 and 1/10, to which the workers add x and -x
        z = x
        for _ in range(H):
            x = x - gamma * (np.where(x > 0, x, x / 10) + np.array([1, -1])) - (x - z) / 10 + (z - z.mean()) / 5
        x = (x + x.mean()) / 2
    assert abs(x.mean()) > 1e4
    assert not vr.rate(pushed_from_the_mean_start, {"gamma": gamma, "H": H}, **NONCONVEX).ok


@in_rounds(Anchored, WithDrift)
def takes_a_share_called_drift(s, w, h, t):
    x, y = s.x - h.gamma * vr.grad(w, s.x), s.y
    if (t + 1) % h.H == 0:
        y = y + h.drift * (vr.mean(w, x) - y)
        x = vr.spread(w, y)
    return Anchored(x=x, y=y)


@pytest.mark.parametrize("H", [1, 2])
def test_a_parameter_called_drift_is_the_methods_own(H):
    theorem = vr.rate(takes_a_share_called_drift, {"gamma": 1e-4, "H": H}, **NONCONVEX).formula()
    assert "drift" in theorem.inequality and any("drift <" in limit for limit in theorem.region)
    gamma, drift, k = 1e-4, 0.01, 10**7
    H = 100 if accepted(theorem.certificate).every_H else H
    values = {"gamma": gamma, "H": H, "drift": drift, "n": 2, "k": k, "L": 1, "sigma2": 0, "zeta2_sup": 0, "F0": 0.5}
    bound = theorem.expression.subs({one: values[one.name] for one in theorem.expression.free_symbols})
    factor = (1 - drift * (1 - (1 - gamma) ** H)) ** 2  # on x^2/2
    assert (1 - factor**k) / (1 - factor) / k <= bound


@in_rounds(Anchored)
def outer_step_with_a_pole(s, w, h, t):
    x, y = s.x - h.gamma * vr.grad(w, s.x), s.y
    if (t + 1) % h.H == 0:
        y = y + h.H / (h.H - 1) * (vr.mean(w, x) - y)
        x = vr.spread(w, y)
    return Anchored(x=x, y=y)


def test_a_step_without_a_value_at_H_1_keeps_its_theorem_at_H_2():
    theorem = vr.rate(outer_step_with_a_pole, {"gamma": 0.002, "H": 2}, **NONCONVEX).formula()
    assert "k rounds of 2 steps" in confirm(theorem.certificate, outer_step_with_a_pole)


@in_rounds(Anchored)
def last_sample_at_two_points(s, w, h, t):
    if (t + 1) % h.H == 0:
        g, old = vr.grad_pair(w, s.x, vr.spread(w, s.y))
        y = vr.mean(w, s.x - h.gamma * (g - old / 2))
        return Anchored(x=vr.spread(w, y), y=y)
    return Anchored(x=s.x - h.gamma * vr.grad(w, s.x), y=s.y)


def test_a_pair_in_the_last_step_is_refused():
    with pytest.raises(vr.Unsupported):
        vr.rate(last_sample_at_two_points, {"gamma": 0.001, "H": 50}, L_sample=1, **NONCONVEX)


@vr.method(state=Queued, hyper=Late)
def reads_its_queue(s, w, h, t):
    y = s.x
    for k in range(h.tau):
        y = y - h.gamma * s.q[k]
    q, arrived = vr.delay(w, s.q, vr.mean(w, vr.grad(w, y)))
    return Queued(x=s.x - h.gamma * arrived, q=q)


def test_a_step_that_reads_its_queue_has_no_sum_in_flight():
    problem = {"functions": "smooth", "sigma2": 1, "workers": 1}
    answer = vr.rate(reads_its_queue, {"gamma": 0.01, "tau": 2}, **problem)
    assert accepted(certificate_of(answer)).lemmas == accepted(answer.formula().certificate).lemmas == []
    with pytest.raises(vr.Unsupported):
        vr.rate(reads_its_queue, {"gamma": 0.001, "tau": 100}, **problem)


@vr.method(state=Heavy, hyper=WithMu)
def momentum_called_mu(s, w, h, t):
    m = h.mu * s.m + vr.mean(w, vr.grad(w, s.x))
    return Heavy(x=s.x - h.gamma * m, m=m)


def test_mu_has_one_meaning_with_pl():
    answer = vr.rate(momentum_called_mu, {"gamma": 0.01}, functions="smooth", pl=0.1, sigma2=1, workers=1)
    with pytest.raises(vr.Unsupported, match=r"\bmu\b"):
        answer.formula()


def test_a_theorem_without_a_shared_minimiser_is_confirmed():
    theorem = vr.rate("gd", {"gamma": 0.1}, mu=0.1, sigma2=1, zeta2_star="any", workers=4).formula()
    assert not re.search("zeta2_star|f_i\\(x\\*\\)", confirm(theorem.certificate))
