"""Published methods with nonlinear words, as their papers write them."""

from typing import NamedTuple

import bounded_steps as steps
import pytest
from published import clip21, distributed_lion

import verify_rates as vr
from verify_rates.proofs_check._writers.rate_certificates import certificate_of

NOISY = {"functions": "smooth", "workers": 8, "sigma2": 1}


class Sparse(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    m: vr.PerWorker
    v: vr.PerWorker
    e: vr.PerWorker


def sparse_loco(s, w, h, t):
    g = vr.grad(w, s.x)
    m = 0.9 * s.m + 0.1 * g
    v = 0.95 * s.v + 0.05 * vr.times(w, g, g)
    x, y, e = s.x - h.gamma * vr.divide(w, m, vr.sqrt(w, v) + 1e-8), s.y, s.e
    if (t + 1) % h.H == 0:
        e = h.beta * e + vr.spread(w, y) - x
        sent = vr.compress(w, e)
        e, y = e - sent, y - vr.mean(w, sent)
        x = vr.spread(w, y)
    return Sparse(x=x, y=y, m=m, v=v, e=e)


@pytest.mark.slow
def test_distributed_lion_with_a_majority_vote():
    answer = vr.rate(distributed_lion, {"gamma": 0.005}, zeta2_sup=0, d=10, **NOISY)
    assert answer.floor == pytest.approx(6.49, rel=0.01)
    assert certificate_of(answer)


@pytest.mark.slow
def test_normalised_momentum_bears_any_heterogeneity():
    answer = vr.rate(steps.normalised, {"gamma": 0.01, "beta": 0.9}, **NOISY)
    assert answer.floor == pytest.approx(0.207, rel=0.01)


@pytest.mark.slow
def test_sparse_loco_needs_a_gradient_bound_only_if_its_error_decays():
    method = steps.in_rounds(sparse_loco, Sparse)
    problem = {"zeta2_sup": 0, "d": 10, "delta": 0.5, "rounds": 10**6, **NOISY}
    kept = vr.rate(method, {"gamma": 1e-3, "H": 2, "beta": 1}, **problem)
    decaying = vr.rate(method, {"gamma": 1e-3, "H": 2, "beta": 0.95}, G2=100, **problem)
    assert (kept.floor, decaying.floor) == pytest.approx((2.36, 4.75), rel=0.01)


def test_clip21_has_no_constant_for_every_start():
    def squares_over_gap(x):
        gap, m, total = x * x / 2, 0.0, 0.0
        while abs(x) + abs(m) > 1e-6:
            total += x * x
            m += max(-1, min(1, x - m))
            x -= 0.1 * m
        return total / gap

    assert squares_over_gap(1e4) > 100 * squares_over_gap(10.0)
    assert not vr.rate(clip21, {"gamma": 0.1}, functions="smooth", n=1, measure="grad_norm").ok
