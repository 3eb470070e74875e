"""A corollary is compared with the bound of its theorem, and nothing is run."""

import math

import numpy as np
import pytest

import verify_rates as vr

pytestmark = pytest.mark.slow


def local_steps(let, bad):
    n, H = let.integer("n"), let.integer("H")
    T = let.integer("T", 64 * n**3 * H ** (3 if bad else 4))
    eta = math.sqrt(n / T)
    let.order("rate", 4 / (eta * T) + 2 * eta / n + 48 * (eta * H) ** 2, 1 / np.sqrt(n * T), over="n H T")


def momentum(let, bad):
    T = let.integer("T")
    let.order("rate", 19 * T**-0.25 + 8 * T**-0.5, T ** (-1 / 3 if bad else -1 / 4), over="T")


def linear_rate(let, bad):
    delta, eps = let.real("delta", at_most=1), let.real("eps", at_most=0.5)
    theta = 1 - math.sqrt(1 - delta)
    T = math.ceil(2 * math.log(1 / eps) / delta ** (0.5 if bad else 1))
    let.order("rate", (1 - theta) ** T, eps, over="*")


def logarithm(let, bad):
    T = let.integer("T", 2)
    let.order("rate", (5 + math.log(T)) / T, (1 if bad else np.log2(T)) / T, over="T")


def rounds(let, bad):
    H = let.integer("H")
    T = let.integer("T", H)
    let.order("rate", 1 / (T // H), (1 if bad else H) / T, over="*")


def checked(function, bad):
    def corollary(let):
        function(let, bad)

    return vr.check([vr.theorem(corollary, seconds=1)], jobs=1)


@pytest.mark.parametrize(
    ("function", "law"),
    [
        (local_steps, "like s^0.5 along H ~ s, T ~ s^3"),
        (momentum, "like s^0.083 along T ~ s"),
        (linear_rate, "like s^0.02 along eps ~ s^-1"),  # 1 - sqrt(2) log(2), at delta = 1/2
        (logarithm, "logarithmically along T ~ s"),
        (rounds, "like s along H ~ s, T ~ s"),
    ],
)
def test_a_wrong_power_does_not_follow_and_the_right_one_passes(function, law):
    report = checked(function, bad=True)
    assert report.results[0].message.endswith(law)
    assert "does not follow" in str(report).splitlines()[0] and "false" not in str(report).replace("false alarm", "")
    (true,) = checked(function, bad=False)
    assert true.verdict.value == "consistent" and "stayed bounded" in true.message


def test_a_late_crossing_is_no_growth():
    (result,) = checked(lambda let, bad: let.order("rate", min(let.integer("T"), 1e30), 1, over="T"), bad=False)
    assert not result.looks_false


def test_a_function_with_a_loop_is_run():
    def summed(let, bad):
        T = let.integer("T")
        let.order("rate", sum(1 for _ in range(T)), T, over="T")

    assert not checked(summed, bad=False).results[0].to_json()["function"]["compares_formulas"]
