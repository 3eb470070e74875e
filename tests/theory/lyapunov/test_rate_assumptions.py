"""Instances that beat a bound, and the printed words or the refusals that exclude them."""

from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.errors import Unsupported
from verify_rates.proofs_check.rate_checker import check_rate

SMOOTH = "smooth_strongly_convex(mu=0.1)"
OWN_TERMS = f"f: {SMOOTH} + h_i: {SMOOTH}"


class Model(NamedTuple):
    x: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=Model, hyper=Hyper, rounds=lambda h: 2)
def local_steps_on_a_sum(s, w, h, t):
    x = s.x - h.gamma * (vr.grad(w, s.x) + vr.grad(w, s.x, of="h_i"))
    return Model(x=vr.spread(w, vr.mean(w, x)) if t % 2 else x)


@vr.method(state=Model, hyper=Hyper)
def paired(s, w, h, t):
    first, second = vr.grad_pair(w, s.x, s.x)
    return Model(x=s.x - h.gamma * (first + second) / 2)


@pytest.mark.slow
def test_the_heterogeneity_of_a_sum_counts_every_term_of_a_worker():
    answer = vr.rate(local_steps_on_a_sum, {"gamma": 0.2}, functions=OWN_TERMS, zeta2_star=1, n=2)
    curvatures, slopes_of_h = np.array([0.2, 1.1]), np.array([100, -100])  # both workers have f = x^2/20
    x = np.zeros(2)
    for _ in range(2):
        x -= 0.2 * (curvatures * x + slopes_of_h)
    assert x.mean() ** 2 > 50 * answer.bound(1, D=0)
    assert "mean ||grad (f_i + h_i)(x*) - grad (f + h)(x*)||^2 <= 1" in answer.assumptions
    assert r"\nabla (f_i + h_i)(x^\star) - \nabla (f + h)(x^\star)" in str(answer.latex(proof=False))


@pytest.mark.slow
def test_equal_gradients_of_a_sum_name_its_terms():
    answer = vr.rate(local_steps_on_a_sum, {"gamma": 0.2}, functions=OWN_TERMS, n=2)
    assert "the workers' gradients of f_i + h_i at x* are equal" in answer.assumptions


def test_the_heterogeneity_at_a_corner_says_which_subgradients_count():
    answer = vr.worst_case("gd", {"gamma": 0.5}, steps=1, functions="convex_lipschitz", zeta2_star=0.5, n=2)
    assert "mean ||grad f_i(x*)||^2 <= 0.5, for subgradients that show x* to be optimal" in str(answer)


@pytest.mark.parametrize(("functions", "mu"), [("lipschitz_monotone", 0.1), ("convex", 0)])
def test_a_pair_of_gradients_does_not_make_a_class_smooth_and_convex(functions, mu):
    with pytest.raises(Unsupported, match="count as smooth and convex"):
        vr.rate(paired, {"gamma": 0.5}, functions=functions, mu=mu, sigma2=1, n=1)


@pytest.mark.slow
@pytest.mark.parametrize("zeta2_star", [0, 1])
def test_a_distance_to_the_fixed_point_says_if_it_leaves_out_the_heterogeneity(zeta2_star):
    problem = {"functions": f"f: {SMOOTH} + h: convex", "n": 2, "zeta2_star": zeta2_star, "rounds": 5}
    answer = vr.rate("douglas_rachford", {"gamma": 1}, **problem)
    assert answer.statement["D"].endswith("added up to 0") == bool(zeta2_star)


@pytest.mark.slow
def test_the_checker_says_that_changing_matrices_ignore_the_noise():
    certificate = vr.certify_rate("gossip_sgd", {"gamma": 0.2}, mu=0.3, sigma2=1, n=4, consensus=0.5)
    assert "no matrix depends on anything that is drawn in its round" in check_rate(certificate)
