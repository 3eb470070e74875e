"""Methods to which the search was not tuned, and attacks on printed theorems by other programs."""

import random
from fractions import Fraction

import invented
import pytest
from test_found_theorems import NONCONVEX, STRONG, assert_prints_its_certificate, error_feedback

import verify_rates as vr
from verify_rates.theory._lyapunov.prove_theorem.statement import substituted

NOT_YET_PROVED = ("stale_table",)


@pytest.mark.thinned(3)
@pytest.mark.exhaustive
@pytest.mark.parametrize("name", invented.PROBLEMS)
def test_an_invented_method_gets_a_theorem(name):
    formula = vr.rate(getattr(invented, name), {"gamma": 0.005}, **NONCONVEX, **invented.PROBLEMS[name]).formula()
    assert formula.ok
    if name not in NOT_YET_PROVED:
        assert formula.standing == "proved"
        assert_prints_its_certificate(formula)


@pytest.mark.exhaustive
def test_bounded_gradients_get_a_floor_that_falls_with_the_step_size():
    formula = vr.rate("ef_sgd", {"gamma": 0.01}, functions="smooth", sigma2=1, n=4, G2=1, delta=0.5).formula()
    assert formula.standing == "proved"
    assert "gamma^2 L^2 (1 - delta) G2/delta^2" in formula.inequality


def point_of(formula, generator, **fixed):
    """Parameters near the faces of the region or inside it, and the bound there."""
    share = Fraction(generator.choice([1, 2, 100, 700, 999, 1000]), 1000)
    point = {"L": Fraction(generator.choice([1, 40, 500]), 20), "n": generator.choice([1, 2, 50]), "k": 3} | fixed
    point |= {"delta": share, "mu": point["L"] * min(share, Fraction(99, 100))}
    point["gamma"] = Fraction(str(substituted(formula.limit, point))) / generator.choice([1, 1, 30])
    return point, float(substituted(formula.expression, point))


@pytest.mark.slow
def test_no_worst_case_beats_the_theorem_of_error_feedback():
    generator = random.Random(0)
    for _ in range(6):
        point, bound = point_of(error_feedback(), generator, F0=1, sigma2=5, zeta2_sup=2)
        problem = {name: point[name] for name in ("L", "n", "delta", "sigma2", "zeta2_sup")}
        asked = {"functions": "smooth", "measure": "grad_norm", "take": "mean", "initial": "function_gap"}
        assert 0 < vr.worst_case("ef_sgd", {"gamma": point["gamma"]}, steps=3, **asked, **problem).lower <= bound


@pytest.mark.exhaustive
def test_the_flattest_quadratic_comes_near_the_theorem_of_sgd_and_stays_below():
    formula = vr.rate("gd", {"gamma": 0.1}, **STRONG).formula()
    generator = random.Random(0)
    ratios = []
    for k in (0, 1, 30, 10**4) * 10:
        point, bound = point_of(formula, generator, D=1, sigma2=5, zeta2_star=2, k=k)
        gamma, mu = float(point["gamma"]), float(point["mu"])
        factor = (1 - gamma * mu) ** 2
        ratios.append((factor**k + gamma**2 * 5 / point["n"] * (1 - factor**k) / (1 - factor)) / bound)
    assert 0.5 < max(ratios) <= 1
