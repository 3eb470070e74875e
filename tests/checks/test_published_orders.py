"""``check`` on published O(...) theorems and their false variants, which were written after its search."""

import re

import numpy as np
import pytest
from published_orders import CASES

import verify_rates as vr
from verify_rates.checks._base.verdicts import Verdict

pytestmark = pytest.mark.slow

DEAR_THEOREMS = {"fedavg", "tracking", "diana"}
DEAR_VARIANTS = {"fedavg", "gossip"}
REASONS = {
    "delay": "diverges on a parabola at tau",
    "feedback": "as delta falls",
    "momentum": "beta grows",
    "fedavg": "as M grows",
    "quantised": "as N grows",
    "ef21_pp": "as N grows",
    "gossip": "as rho grows",
    "local": "as H grows",
    "diana": "as omega grows",
}

NEEDED_VALUES = {
    "ef21_pp": {"delta", "F0", "zeta2_sup"},
    "momentum": {"a", "F0", "sigma2"},
    "quantised": {"omega", "n"},
}


def marked(names, dear):
    return [pytest.param(name, marks=[pytest.mark.exhaustive] if name in dear else []) for name in names]


def checked(claim):
    return vr.check([claim], jobs=1, fresh=True)


@pytest.mark.thinned(1)
@pytest.mark.exhaustive
@pytest.mark.parametrize("name", marked(CASES, DEAR_THEOREMS))
def test_a_true_theorem_passes(name):
    # The search for a proof has a time limit, so either verdict is right.
    assert checked(CASES[name].true).results[0].verdict in (Verdict.CONSISTENT, Verdict.CERTIFIED)


@pytest.mark.exhaustive(in_ci=["quantised"])
@pytest.mark.parametrize("name", marked(REASONS, DEAR_VARIANTS))
def test_a_damaged_theorem_is_refuted(name):
    report = checked(CASES[name].damaged)
    assert report.results[0].verdict is Verdict.REFUTED
    assert REASONS[name] in report.details()
    assert report.results[0].replay().reproduced
    assert "1e+09 times the bound" not in report.details()
    shown = set(re.findall(r"(\w+) = ", report.results[0].counterexample.partition("the bound is")[2]))
    assert shown >= NEEDED_VALUES.get(name, set())
    assert ("mu" in shown) == (name == "diana")


@pytest.mark.exhaustive
def test_the_damaged_step_limit_of_gradient_tracking_is_doubted():
    # The next test shows that the claim is false. The search sees the constant grow, but ends before it can refute.
    result = checked(CASES["tracking"].damaged).results[0]
    assert result.verdict is Verdict.INCONCLUSIVE
    assert result.message.startswith("no C seems to work")
    assert "the search has reached its limit for N" in result.message


def test_gradient_tracking_never_settles_under_the_damaged_step_limit():
    """Two workers have the curvatures 1 and -0.5 on [-1, 1], and 0.25 beyond. Their mean is f(x) = x^2/8."""
    gamma, mixing, x0 = 1 / 50, 0.99, 0.5
    F0, zeta2_sup = x0**2 / 8, 0.75**2
    W = np.array([[1 + mixing, 1 - mixing], [1 - mixing, 1 + mixing]]) / 2
    x, y, last = np.full(2, x0), np.zeros(2), np.zeros(2)
    squares = []
    for _ in range(40_000):
        squares.append((x.mean() / 4) ** 2)
        g = x / 4 + np.array([0.75, -0.75]) * np.clip(x, -1, 1)
        y = W @ y + g - last
        x, last = W @ (x - gamma * y), g

    def needed_constant(N):
        bound = F0 / (gamma * N) + gamma**2 * (zeta2_sup + F0) / ((1 - mixing**2) ** 3 * N)
        return np.mean(squares[:N]) / bound

    assert needed_constant(40_000) > 9 * needed_constant(4_000) > 9
