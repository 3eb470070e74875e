"""A round waits for the slowest of the clients that it has drawn."""

from itertools import combinations

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.theory._time_complexity.step_price import StepPricer
from verify_rates.theory._timeline.random_pace import SAMPLE

pytestmark = pytest.mark.slow

LATENCY, TRANSFER = 0.003, 0.04
LINK = {"latency": LATENCY, "bandwidth": 8e8, "size": 4e6}
TIMES = [0.02, 0.02, 0.03, 0.05, 0.2]
SIMULATED = 0.01  # relative; several standard errors of a pace


def mean_round(H, sampled, factors):
    updates = H * np.array(TIMES) + TRANSFER / np.array(factors)
    return np.mean([max(drawn) for drawn in combinations(updates, sampled)]) + LATENCY


@pytest.mark.parametrize(("sampled", "factors"), [(2, None), (2, [0.1, 1, 0.3, 1, 2]), (None, [0.1, 1, 0.3, 1, 2])])
def test_a_round_of_a_race_takes_the_mean_over_all_samples(sampled, factors):
    asked = {"problem": "quadratic(d=4, mu=0.5)", "prove": False, "seeds": 3, "engine": "numpy", **LINK}
    (study,) = vr.compare("fedavg(H=2)", compute=TIMES, sampled=sampled, relative_bandwidth=factors, **asked).studies
    (point,) = study.points
    expected = mean_round(2, sampled or len(TIMES), factors or 1)
    assert 2 * point.tuned / point.tuned_steps == pytest.approx(expected, rel=SIMULATED)


def test_stragglers_that_are_not_drawn_hold_up_nobody():
    line = vr.stragglers("fedavg", {"H": 2}, compute=[f"{time}s" for time in TIMES], sampled=2, **LINK)
    assert line.seconds_per_step == pytest.approx(mean_round(2, 2, 1) / 2, abs=4 * line.standard_error)


@pytest.mark.parametrize("sampled", [None, 2])
def test_a_speed_that_holds_for_a_round_does_not_average_out(sampled):
    """The slowest of m exponential times has the mean 1 + 1/2 + ... + 1/m."""
    times, hyper = "exponential(mean=1s, per=round)", {"H": 4}
    expected = sum(1 / k for k in range(1, (sampled or 4) + 1)) + (TRANSFER + LATENCY) / 4
    network = StepPricer(compute=1, n=4, sampled=sampled, **LINK).with_random_times(times)
    assert network.seconds_per_step("fedavg", hyper) == pytest.approx(expected, rel=SIMULATED)
    line = vr.timeline("fedavg", hyper, compute=times, n=4, sampled=sampled, **LINK)
    assert line.seconds_per_step == pytest.approx(expected, abs=4 * line.standard_error)
    full_buffer = vr.timeline("fedbuff", hyper, compute=times, n=sampled or 4, sampled=sampled or 4, **LINK)
    error = np.hypot(full_buffer.standard_error, expected / SAMPLE**0.5)  # all time lines draw from one stored sample
    assert full_buffer.seconds_per_step == pytest.approx(expected, abs=4 * error)
