"""Results, certificates and Lean say what a bound assumes, and whether it holds in expectation only."""

from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.proofs_check._writers.certificates import confirm
from verify_rates.proofs_check.checker import Refused, check, seal
from verify_rates.theory._symbolic.assumptions.statement import Draw, Statement
from verify_rates.theory._worst_case.question import statement_of


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=State, hyper=Hyper)
def rare_long_step(s, w, h, t):
    step = 5 * h.gamma if vr.chance(w, 0.01) else h.gamma
    return State(s.x - step * vr.mean(w, vr.grad(w, s.x)))


@vr.method(state=State, hyper=Hyper)
def some_workers_skip(s, w, h, t):
    g = vr.grad(w, s.x)
    return State(s.x - h.gamma * vr.mean(w, vr.each(w, 0.5, g, 0 * g)))


COIN = {"method": rare_long_step, "hyper": {"gamma": 1}, "steps": 1, "mu": 0.5, "n": 1, "measure": "distance"}
QUESTIONS = {
    Draw.COINS: COIN,
    Draw.NOISE: COIN | {"method": "gd", "sigma2": 1},
    Draw.COMPRESSORS: COIN | {"method": "cgd", "n": 2, "compressor": {"omega": 1}},
    Draw.RANDOM_COMPRESSORS: COIN | {"method": "cgd", "compressor": "randk:1", "d": 2},
    Draw.WORKERS: COIN | {"method": "gd", "n": 3, "sampled": 1},
}


@pytest.mark.parametrize("draw", QUESTIONS)
def test_a_worst_case_names_what_it_averages_over(draw):
    assert f"in expectation over {draw}" in str(vr.worst_case(**QUESTIONS[draw]))


def test_the_coins_of_single_workers_count_too():
    assert Statement(statement_of(**COIN | {"method": some_workers_skip, "n": 2})).draws == (Draw.COINS,)


@pytest.mark.parametrize("draw", [draw for draw in QUESTIONS if draw is not Draw.RANDOM_COMPRESSORS])
def test_the_independent_checker_says_in_expectation(draw):
    assert "in expectation" in check(vr.certify(**QUESTIONS[draw]))


@pytest.mark.parametrize("draw", [Draw.COINS, Draw.NOISE])
def test_a_lean_theorem_says_in_expectation(draw):
    assert "in expectation" in vr.prove(**QUESTIONS[draw]).statement.splitlines()[0]


def test_a_bound_for_every_run_names_no_expectation():
    question = COIN | {"method": "gd"}
    assert "expectation" not in str(vr.worst_case(**question))
    assert "expectation" not in confirm(vr.certify(**question))


def test_a_certificate_that_omits_its_coins_is_confirmed_with_them():
    certificate = vr.certify(**COIN)
    del certificate["about"]["coins"]
    certificate["sha256"] = seal(certificate)
    assert confirm(certificate).endswith("in expectation over the method's coins")


def test_a_certificate_with_coins_that_the_method_lacks_is_refused():
    certificate = vr.certify(**COIN | {"method": "gd"})
    certificate["about"]["coins"] = True
    certificate["sha256"] = seal(certificate)
    with pytest.raises(Refused, match="its about is not that of gd"):
        confirm(certificate)


def test_a_contraction_names_the_length_of_its_round():
    assert "per round of 3 steps" in str(vr.contraction("local_sgd", {"gamma": 1, "H": 3}, mu=0.5))


def test_every_assumption_is_listed():
    problem = {"mu": 0.1, "n": 4, "compressor": {"delta": 0.5}, "mixing": (0, 0.75), "zeta2_star": 2, "G2": 3}
    stated = Statement(statement_of("choco_sgd", {"gamma": 0.1, "eta": 0.5}, steps=2, start="free", **problem))
    assert [assumption.text for assumption in stated.assumptions] == [
        "4 workers, each with its own function",
        "every f_i: curvature between mu and L (L = 1, mu = 0.1); f is their mean",
        "||C(y) - y||^2 <= (1 - 0.5) ||y||^2",  # the method has a field v
        "mean ||grad f_i||^2 <= 3 wherever a run or a measure evaluates them, and at x*",
        "mean ||grad f_i(x*)||^2 <= 2",
        "one symmetric mixing matrix for all steps, with eigenvalues in [0, 0.75] on deviations",
        "the first state is arbitrary",
        "distance <= 1 at the start",
    ]


def test_the_terms_of_a_sum_and_several_conditions_are_listed():
    problem = {"functions": {"f": "smooth_strongly_convex", "h": "convex"}, "n": 1}
    initial = [("distance", 2), ("function_gap", "==", 1)]
    stated = Statement(statement_of("proximal_gradient", {"gamma": 1}, steps=1, initial=initial, **problem))
    assert [assumption.text for assumption in stated.assumptions[2:]] == [
        "h: convex, possibly nonsmooth",
        "x* minimises f + h",
        "distance <= 2 at the start",
        "function_gap = 1 at the start",
    ]


def test_latex_has_the_expectation_and_keeps_names_as_text():
    stated = Statement(statement_of(**COIN) | {"initial": r"my_\input{x}"})
    assert stated.expected("V") == r"\mathbb E\left[V\right]"
    assert stated.assumptions[-1].latex == r"my\_\textbackslash{}input\{x\} $\le$ 1 at the start"
