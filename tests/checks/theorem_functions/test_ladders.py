"""Ladders find a wrong power, and many samples in one call give the right mean."""

import math
from random import Random

import numpy as np
import pytest

import verify_rates as vr
from verify_rates import sq
from verify_rates.checks._theorem_functions.search.ladders import Ladders
from verify_rates.checks._theorem_functions.search.local_search import LocalSearch, note
from verify_rates.checks._theorem_functions.search.runner import Runner

pytestmark = pytest.mark.slow


def climbed(function, seconds):
    runner, findings = Runner(vr.theorem(function)), {}
    note(findings, runner.attempt({}, 1000, seeds=(1, 2)))
    Ladders(LocalSearch(runner, findings, "it", Random(0), seconds), least_work=20).climb()
    return findings["it"]


def test_a_step_size_that_ignores_the_workers_gives_no_linear_speedup():
    def speedup(let):
        n, T, x, total = let.integer("n"), let.integer("T"), 1, 0
        for _ in range(T):
            total += x**2
            x -= x * sum(let.sample(2) for _ in range(n)) / (n * math.sqrt(T))
        let.order("it", let.E(total) / T, 1 / math.sqrt(n * T), over="T n")

    growth = climbed(speedup, seconds=8).growth
    assert growth.values[-1]["n"] > growth.values[0]["n"] and growth.constants[-1] > 3 * growth.constants[0]


@pytest.mark.parametrize("power", [1, 1.5])
def test_the_power_of_the_workers_in_a_variance_is_matched_or_flagged(power):
    def variance(let):
        n = let.integer("n")
        let.order("it", let.E(sq(sum(let.noise("xi", 1, 1) for _ in range(n)) / n)), n**-power, over="*")

    finding = climbed(variance, seconds=1)
    assert (finding.is_flagged, finding.matched_powers) == ((False, {(0, "n")}) if power == 1 else (True, set()))


def test_a_generous_constant_does_not_hide_a_wrong_power():
    def drift(let):
        H = let.integer("H")
        let.claim("it", H**2, 500 * H)

    assert climbed(drift, seconds=0.5).is_refuted


@pytest.mark.parametrize("branches", [False, True])
def test_many_samples_at_once_agree_with_the_exact_mean(branches):
    def compressed(let):
        (f,), x = let.functions("f", 1, 1, smooth=1, lipschitz=0.5), np.ones(1)
        for _ in range(2):
            x -= let.compress("Q", f.grad(x) + let.noise("xi", 1, 1), 1, unbiased=True)
        let.order("it", let.E(0 if branches and x[0] > 0 else min(sq(x), 4)), 1, over="*")

    runner, case = Runner(vr.theorem(compressed)), {("xi.on", ()): 1, ("Q.form", ()): 3}
    exact, samples = runner.run(case, 1e5, outcomes=16), runner.estimate(case, 1e5, lanes=6400, paths=400)
    assert not samples.is_exact and samples.trial.has_used_lanes != branches
    standard_error = 2 / math.sqrt(800 if branches else 6400)  # at most, for values from 0 to 4
    assert samples.worst("it").left == pytest.approx(exact.worst("it").left, abs=3 * standard_error)
