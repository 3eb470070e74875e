"""Runs that are too long to take step by step agree with short runs that are."""

from dataclasses import replace

import pytest

from verify_rates.solvers.measures import distance, grad_norm
from verify_rates.solvers.method import get_method
from verify_rates.theory._quadratic.curves import Curve
from verify_rates.theory._quadratic.extremes import enclose_best, stays_in_box
from verify_rates.theory._quadratic.identical_workers import enclose_alike
from verify_rates.theory._quadratic.parabolas import Parabolas, Run, sample
from verify_rates.theory._quadratic.two_group_moments import enclose


def run_of(name, hyper, problem, steps, take="best"):
    method = get_method(name)
    return Run(method, method.hypers(**hyper), problem, steps, grad_norm, take)


RUNS = {
    "a floor": run_of("local_sgd", {"gamma": 0.02, "H": 7}, Parabolas(n=3, low=0.3, x0=1, sigma2=1, zeta2_star=2), 425),
    "a passage": run_of("local_sgd", {"gamma": 0.02, "H": 20}, Parabolas(n=2, low=0.1, x0=-1, zeta2_star=4), 400),
    "an oscillation": run_of("sgd_momentum", {"gamma": 0.01, "beta": 0.97}, Parabolas(x0=1, sigma2=1e-4), 300),
    "a divergence": run_of("fedavg", {"gamma": 0.1, "H": 5, "alpha": 6}, Parabolas(x0=1), 200),
    "coins": run_of("ef_sgd", {"gamma": 0.05}, Parabolas(n=2, x0=1, zeta2_star=1, sent=0.2), 333),
}


@pytest.mark.parametrize("name", RUNS)
def test_the_least_of_all_steps_is_enclosed(name):
    exact, _, _ = enclose(RUNS[name])
    lower, upper, _ = enclose_best(RUNS[name])
    assert 0.99 * exact <= lower <= exact * (1 + 1e-12)
    assert upper >= exact


def test_a_divergent_run_keeps_its_best_step_for_ever():
    lower, _, _ = enclose_best(replace(RUNS["a divergence"], steps=10**25))
    assert lower == pytest.approx(enclose(RUNS["a divergence"])[0], rel=0.01)


@pytest.mark.parametrize("precise", [False, True])
@pytest.mark.parametrize(("take", "every"), [("last", 1), ("mean", 1), ("mean", 7), ("average_iterate", 1)])
def test_a_curve_ends_at_the_exact_value(take, every, precise):
    run = replace(RUNS["a floor"], take=take, every=every)
    assert Curve(run, precise).errors(x0=1).values[-1] == pytest.approx(enclose(run)[0], rel=1e-9)


def test_a_mean_of_rounds_counts_their_first_steps():
    run = replace(run_of("local_sgd", {"gamma": 0.5, "H": 2}, Parabolas(x0=1), 4, "mean"), every=2)
    assert enclose(run)[0] == pytest.approx((1 + 1 / 16) / 2)
    assert sample(run, 1, 0, 1e9).values[0, 0] == pytest.approx((1 + 1 / 16) / 2)


@pytest.mark.parametrize("sigma2", [0, 1])
def test_no_run_is_said_to_stay_in_a_box_that_it_leaves(sigma2):
    problem = Parabolas(n=2, low=0.25, zeta2_star=1, sigma2=sigma2, box=1e9, outside=0.25)
    run = run_of("local_sgd", {"gamma": 0.02, "H": 11}, problem, 60)
    reach = sample(run, 200, 0, 1e9).reach
    assert not stays_in_box(replace(run, problem=problem.within(0.99 * reach)))
    assert stays_in_box(replace(run, problem=problem.within((30 if sigma2 else 2.5) * reach)))


def test_a_run_with_coins_is_not_said_to_stay_in_a_box():
    assert not stays_in_box(replace(RUNS["coins"], problem=replace(RUNS["coins"].problem, box=1e9)))


@pytest.mark.parametrize("take", ["last", "best", "mean", "average_iterate"])
def test_equal_workers_agree_with_the_moments(take):
    run = replace(run_of("dd_ef_sgd", {"gamma": 0.3, "tau": 3}, Parabolas(x0=1, scale=0.4), 40, take), measure=distance)
    assert enclose_alike(run)[0] == pytest.approx(enclose(run)[0], rel=1e-9)


def test_a_faint_noise_keeps_a_divergent_run_away_from_the_minimiser():
    run = run_of("delayed_sgd", {"gamma": 0.77, "tau": 3}, Parabolas(n=4, x0=1, sigma2=1e-8), 500)
    lower, _, _ = enclose_alike(replace(run, steps=10**15))
    assert 0.99 * enclose(run)[0] <= lower <= enclose(run)[0]
