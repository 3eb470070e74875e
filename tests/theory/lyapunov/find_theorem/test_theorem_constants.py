"""The numbers of a theorem after its first proof, and proofs whose sizes are no plain monomials."""

from functools import cache

import numpy as np
import pytest
import sympy as sp
from published import ASKED

import verify_rates as vr
from verify_rates.proofs_check._writers.theorems import Refused, certificate_of
from verify_rates.theory._lyapunov.find_theorem import constants, search
from verify_rates.theory._lyapunov.find_theorem.search import Finding, try_to_prove
from verify_rates.theory._lyapunov.find_theorem.stages import first_template
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock
from verify_rates.theory._lyapunov.prove_theorem.complexity import LIMIT, PROGRESS, complexity_terms, mean_powers
from verify_rates.theory._lyapunov.prove_theorem.exponents import best_cut, from_all_points, from_faces
from verify_rates.theory._lyapunov.prove_theorem.parametric_sdp import Scales
from verify_rates.theory._lyapunov.prove_theorem.prover import prove
from verify_rates.theory._lyapunov.prove_theorem.statement import Parameter, symbol
from verify_rates.theory._lyapunov.state_theorem.theorem import theorem_of
from verify_rates.theory._symbolic.scripts.random_round import Letter

gamma, mu, n, a, A, B, C, E = map(symbol, "gamma mu n a A B C E".split())  # noqa: SIM905
AMPLE = 1e4  # seconds


def template_of(rate):
    program = rate.proof.program
    return first_template(program.round.question, program.shape.take, program.round.one_matrix)


@cache
def sgd(is_strong, limit):
    """Its first theorem, for this limit."""
    problem = {"mu": 0.1} if is_strong else {"functions": "smooth"}
    template = template_of(vr.rate("gd", {"gamma": 0.1}, sigma2=1, n=4, **problem))
    start, floor = (A, B * gamma / (mu * n)) if is_strong else (A / gamma, B * gamma / n)
    statement = template.statement((sp.S(limit),), {Letter.D: start}, {Letter.SIGMA2: floor}, {"A": 4, "B": 2})
    first = try_to_prove(Finding(template, None, [], statement, ""), Clock(AMPLE))
    assert first.statement.limits == (limit,)
    return first


def improved(first):
    return constants.improve_constants(first, Clock(AMPLE))


@pytest.mark.slow
def test_sgd_gets_the_theorem_of_the_textbooks():
    """That is (1 - gamma mu)^k D + gamma sigma2/(mu n) for gamma <= 1/L."""
    theorem = theorem_of(improved(sgd(True, 1)).certificate)
    assert theorem.limit == 1 / symbol("L")
    assert theorem.bound.progress.expression == gamma * mu
    assert all(1 <= term.size <= 1.2 for term in (*theorem.bound.start, *theorem.bound.floor))
    assert theorem.counterexample() is None


@pytest.mark.exhaustive
def test_a_limit_far_below_the_longest_step_grows():
    assert improved(sgd(False, sp.Rational(1, 64))).statement.limits[0] >= sp.Rational(1, 16)
    assert improved(sgd(True, sp.Rational(1, 4))).statement.limits == (1,)


@pytest.mark.slow
def test_a_limit_is_halved_only_if_no_term_of_the_complexity_grows():
    """The start is 2/(2 - gamma L).  At 1/L, half the step would need half as many rounds again without noise."""
    assert constants._try_multiples(sgd(False, 1), progress=1, limit=constants.HALF) is None
    assert improved(sgd(False, sp.Rational(3, 2))).statement.limits == (sp.Rational(3, 4),)


@pytest.mark.slow
def test_the_first_theorem_stays_without_time_or_without_the_checker(monkeypatch):
    def refuse(proof):
        raise Refused("it is planted")

    first = sgd(True, 1)
    assert constants.improve_constants(first, Clock(0)) is first
    monkeypatch.setattr(search, "certificate_of", refuse)
    assert improved(first) is first


@pytest.mark.slow
def test_a_constant_counts_as_it_does_in_the_complexity():
    floor = {Letter.SIGMA2: B * gamma / n + C * gamma**2, Letter.ZETA2_STAR: E}
    guesses = dict.fromkeys("ABCE", 1)
    mean = sgd(False, 1).template.statement((sp.S.One,), {Letter.D: A / gamma}, floor, guesses)
    assert complexity_terms(mean) == [{"A": 1, LIMIT: -1}, {"A": 1, "B": 1}, {"A": 1, "C": 0.5}, {"E": 1, LIMIT: 0}]
    assert mean_powers(mean) == {"A": 0.75, "B": 0.25, "C": 0.125, "E": 0.25}
    linear = sgd(True, 1).template.statement((sp.S.One,), {Letter.D: A}, floor, guesses)
    assert [term.get(PROGRESS) for term in complexity_terms(linear)] == [-1, -1, -1, None]


@pytest.mark.exhaustive
def test_error_feedback_trades_half_its_step_for_the_full_progress():
    formula = vr.rate("ef_sgd", {"gamma": 0.005}, mu=0.1, sigma2=1, zeta2_star=1, n=4, delta=0.5).formula()
    assert formula.region[-1] == "0 < gamma <= delta/(16 L)"
    assert "<= (1 - gamma mu)^k * " in formula.inequality


@pytest.mark.exhaustive
def test_a_vector_of_v_that_fades_at_an_end_of_a_range_is_no_obstacle():
    """STORM's model lies (1 - a)/a steps from its virtual one, but V needs the last step at a = 1 too."""
    template = template_of(ASKED["storm"].rate()).with_parameter(Parameter("a"), {"a": a})
    start = {Letter.D: A / gamma, Letter.SIGMA2: B * gamma / a**2}
    statement = template.statement((a / 4,), start, {Letter.SIGMA2: C * gamma / n}, {"A": 4, "B": 1, "C": 1})
    assert theorem_of(certificate_of(prove(statement)), template.question.method).region[0] == "0 < a <= 1"


def scales_of(size):
    depths = np.array([[7, 7, 7], [10, 4, 4], [4, 10, 4], [4, 4, 10]])
    slopes = [[[np.log2(size(*u) / size(*(u / (1 + axis)))) for axis in np.eye(3)]] for u in 2.0**-depths]
    return Scales(depths, np.array(slopes))


def test_a_bounded_quotient_is_no_part_of_a_size():
    scales = scales_of(lambda t, u, v: t * v * (u + 8 * v) / (8 * u + v))
    assert from_faces(scales) == [(1, 0, 1)] != from_all_points(scales)


def test_the_cut_parts_the_variables_of_a_sum():
    assert best_cut(scales_of(lambda t, u, v: t * (u + v))) == (1, 2)
    assert best_cut(scales_of(lambda t, u, v: u * (t + v))) == (0, 2)
    assert best_cut(scales_of(lambda t, u, v: t * u / v)) is None
