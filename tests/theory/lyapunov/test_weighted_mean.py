"""A mean with the weights q^-j: its numbers, its certificate, its page, and who refuses it."""

import copy
from fractions import Fraction
from functools import cache

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.errors import Unsupported, UsageError
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check._checker.rates import Rate, Settled
from verify_rates.proofs_check._writers.rate_certificates import certificate_of, confirm_rate
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.solvers.method import get_method
from verify_rates.theory._lyapunov.rate import Claimed, prove_claimed
from verify_rates.theory._lyapunov.stored import stored_theorem
from verify_rates.theory._lyapunov.to_target import ToTarget

pytestmark = pytest.mark.slow
CLASS = {"mu": 0.1, "sigma2": 0.1, "n": 1}
MEAN = {"measure": "function_gap", "take": "mean"}


@cache
def of_sgd():
    return vr.rate("gd", {"gamma": 0.5}, factor=0.95, rounds=20, **CLASS, **MEAN)


def refuse(certificate, factor=None, *, match=None, **changed):
    damaged = copy.deepcopy(certificate) | changed
    if factor:
        damaged["functions"][0]["factor"] = damaged["bound"]["factor"] = factor
    with pytest.raises(Refused, match=match):
        check_rate(damaged | {"sha256": seal(damaged)})


def test_it_covers_the_exact_means_on_parabolas_and_half_of_it_would_not():
    j, shares = np.arange(200), []
    bound = [of_sgd().bound(k + 1) for k in range(200)]
    for c in (0.1, 0.3, 1):
        r = (1 - 0.5 * c) ** 2
        gaps = c / 2 * (r**j + 0.25 * 0.1 * (1 - r**j) / (1 - r))
        shares.append(max(np.cumsum(gaps / 0.95**j) / np.cumsum(1 / 0.95**j) / bound))
    assert 1 / 2 < max(shares) <= 1


@pytest.mark.parametrize("eps", [0.3, 0.05, 0.03])
def test_the_rounds_to_a_target_are_the_first_below_it(eps):
    k = of_sgd().rounds_to(eps)
    assert of_sgd().bound(k) <= eps < of_sgd().bound(k - 1)


def test_every_statement_names_the_weights():
    assert "(1 - q)/(q^-k - 1)" in str(of_sgd()) and "weights q^-j and q = 0.95" in str(of_sgd())
    assert "weight q^-j for the j-th and q = 19/20" in confirm_rate(certificate_of(of_sgd()))
    page = of_sgd().latex(proof=True)
    assert all(part in page for part in (r"\rho = 0.95", r"\rho^{-k} - 1", r"\rho^{-j}", r"\rho\,\mathbb E\,V_k"))


@pytest.mark.parametrize("name", ["factor", "constant", "floor"])
def test_the_checker_refuses_a_lower_number(name):
    certificate = certificate_of(of_sgd())
    lower = Fraction(certificate["bound"][name]) * Fraction(99, 100)
    refuse(certificate, bound=certificate["bound"] | {name: str(lower)})


def test_the_checker_refuses_other_factors_and_other_states():
    certificate = certificate_of(of_sgd())
    refuse(certificate, "9/10")
    for factor in ("0", "-1/2", "21/20"):
        refuse(certificate, factor, match="between 0 and 1")
    refuse(certificate, functions=certificate["functions"] * 2, match="one factor")
    refuse(certificate, take="last")
    refuse(certificate, take="mean_of_steps", match="has the factor 1")
    refuse(certificate, first=certificate["steps"], match="has the factor 1")


def test_a_theorem_for_all_parameters_has_no_weights():
    theorem = copy.deepcopy(stored_theorem("gd.nonconvex").certificate)
    theorem["pieces"][0]["functions"][0]["factor"] = theorem["bound"]["factor"] = "1/2"
    refuse(theorem, match="has the factor 1")


def test_a_negative_lyapunov_function_raises_the_floor(monkeypatch):
    """V = -1 descends with the measure 1 - q and no constant."""
    rate = Rate(certificate_of(of_sgd()))
    monkeypatch.setattr(rate, "settled", lambda _: Settled(1, [(0, -1)], [[0]]))
    assert rate.proved({}) == (0, 0, Fraction(1, 20))


def test_a_queue_that_is_one_sum_has_weights_only_if_they_are_slow():
    asked = ToTarget.of(get_method("delayed_sgd"), {"gamma": 0.01, "tau": 16}, CLASS, *MEAN.values(), 0.002)
    proved = asked.summed().soonest()
    certificate = certificate_of(proved)
    assert "potentials" in certificate and "weight" in confirm_rate(certificate)
    assert r"weights $\rho^{-k}$" in " ".join(proved.latex(proof=True).split())
    refuse(certificate, "9/10", match="too fast for this delay")


def test_who_knows_no_weights_says_so():
    with pytest.raises(Unsupported, match="weighted mean"):
        of_sgd().formula()
    with pytest.raises(UsageError, match="Only rate"):
        prove_claimed("gd", {"gamma": 0.5}, Claimed(2, 1, 0.95), **CLASS, **MEAN)
    with pytest.raises(UsageError, match="weighted mean"):
        vr.rate("gd", {"gamma": 0.5}, factor=0.95, take="mean_of_steps", **CLASS)
    with pytest.raises(UsageError, match="equal rounds"):
        vr.rate("scaffold", {"gamma": 0.1, "warm": 1}, factor=0.999, mu=0.1, **MEAN)
