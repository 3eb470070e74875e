"""Worst cases without a value: infinite ones, empty ones and failed solves differ in name and sentence;
so does senseless input.
"""

import math

import pytest

from verify_rates.errors import UsageError
from verify_rates.solvers.words import optimum, sqnorm
from verify_rates.theory._worst_case.solve import worst_case


def gd(gamma=1.0, **problem):
    return worst_case("gd", {"gamma": gamma}, **{"steps": 2, "n": 1} | problem)


def far(s, w, h):
    """At most 1/2 only where ``||x - x*||^2 >= 3/2``."""
    return 2 - sqnorm(w, s.x - optimum(w))


WITHOUT_VALUE = {
    "unbounded": {"initial": "none"},
    "uncontrolled": {"initial": "grad_norm"},  # of a convex function: long flat valleys
    "infeasible": {"initial": [("distance", 1.0), (far, 0.5)]},
}


@pytest.mark.slow
@pytest.mark.parametrize("status", WITHOUT_VALUE)
def test_no_value_is_told_by_its_reason(status):
    found = gd(**WITHOUT_VALUE[status])
    assert found.status == status and not found.ok and found.upper == math.inf and not found.rigorous, str(found)
    assert str(found).startswith(f"{status}: ") and "solver" not in found.message


@pytest.mark.slow
def test_sentences_differ():
    sentences = {gd(**given).message for given in WITHOUT_VALUE.values()}
    assert len(sentences) == len(WITHOUT_VALUE)


@pytest.mark.slow
def test_a_failed_solve_is_no_statement_about_the_problem(monkeypatch):
    """A solver that runs away from a large finite value does not make it infinite:
    the value does not grow with the size of the start.
    """
    monkeypatch.setattr("verify_rates.theory._sdp.precise.high_precision.MAX_GROWTH", 1e10)
    found = gd(1000.0, steps=4)
    assert found.status == "failed" and "the solver failed" in found.message and found.instance is None


def test_mu_and_L():
    with pytest.raises(UsageError, match="mu = 2 exceeds L = 1"):
        gd(mu=2)
    still = gd(mu=1)
    assert still.lower == still.upper == 0 and still.rigorous and "same for every instance" in still.why
    found = gd(0.5, mu=1)
    assert found.rigorous and found.upper == pytest.approx(0.5**4 / 2, rel=1e-6)


@pytest.mark.slow
@pytest.mark.parametrize("steps", [12, 14, pytest.param(25, marks=pytest.mark.exhaustive)])
def test_a_method_that_diverges_has_a_finite_worst_case(steps):
    """``L/2 (1 - gamma L)^(2N)``, up to 5.6e14 here: no statement that nothing bounds it."""
    found = gd(3.0, steps=steps)
    truth = 2.0 ** (2 * steps - 1)
    assert found.rigorous and truth * (1 - 1e-6) <= found.lower <= truth <= found.upper <= truth * (1 + 1e-6), str(
        found
    )
