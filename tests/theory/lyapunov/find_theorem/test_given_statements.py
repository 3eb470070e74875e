"""The prover of a given statement.  It runs the program of a rate on rational functions, so these tests guard that."""

from fractions import Fraction
from typing import NamedTuple

import pytest
import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.solvers.method import method
from verify_rates.solvers.words import Shared, grad, mean
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.charts import Chart
from verify_rates.theory._lyapunov.prove_theorem.matrices import ProofForm
from verify_rates.theory._lyapunov.prove_theorem.prover import prove
from verify_rates.theory._lyapunov.prove_theorem.scalars import sign, variables
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, Parameter, Range, RateStatement, symbol
from verify_rates.theory._lyapunov.prove_theorem.system import System
from verify_rates.theory._lyapunov.rounds.round_question import rate_question
from verify_rates.theory._symbolic.scripts.random_round import Letter

gamma, delta, omega, beta, p, mu, n, A, B, C, E = map(symbol, "gamma delta omega beta p mu n A B C E".split())  # noqa: SIM905
ONE = sp.S.One
RANGES = {omega: Range.ODDS, beta: Range.COMPLEMENT, n: Range.RECIPROCAL}


def statement(name, limit, start, noise, heterogeneity=0, factor=ONE, values=None, hyper=None, **problem):
    """The parameters and the unknown constants are the symbols that occur."""
    is_strong = factor != 1
    if is_strong:
        problem = {"mu": 0.1, "zeta2_star": 1, "measure": "distance"} | problem
    else:
        problem = {"functions": "smooth", "zeta2_sup": 1, "measure": "grad_norm"} | problem
    question = rate_question(name, {"gamma": 0.1} | (hyper or {}), {"n": 4, "sigma2": 1} | problem)
    limits = limit if isinstance(limit, tuple) else (limit,)
    symbols = sorted(sp.Tuple(*limits, start, noise, heterogeneity, factor, n).free_symbols - {gamma}, key=str)
    free = [s for s in symbols if s.name.islower()]
    floor = {Letter.SIGMA2: noise, Letter.ZETA2_STAR if is_strong else Letter.ZETA2_SUP: heterogeneity}
    return RateStatement(
        question,
        Take.LAST if is_strong else Take.MEAN,
        tuple(Parameter(s.name, RANGES.get(s, Range.SHARE)) for s in free),
        {s.name: s for s in free if s.name in ("n", "mu", "delta", "omega", *question.hyper._fields)} | (values or {}),
        limits,
        factor,
        {Letter.D: start},
        {letter: term for letter, term in floor.items() if term != 0},
        {s.name: 2.0 for s in symbols if s.name.isupper()},
    )


def error_feedback(limit=delta / 4, noise=B * gamma / n + C * gamma**2 / delta, spread=E * gamma**2 / delta**2):
    return statement("ef_sgd", limit, A / gamma, noise, spread, compressor={"delta": 0.5})


READINGS = {
    "compression": error_feedback(),
    "unbiased": statement("diana", 1 / (1 + omega), A, B, factor=1 - gamma * mu, compressor={"omega": 1}),
    "gossip": statement("gossip_sgd", p, A, B, C, 1 - gamma * mu, {"mixing": (p - 1, 1 - p)}, mixing=0.5),
    "one function": statement("local_sgd", ONE, A, B, factor=1 - gamma * mu, hyper={"H": 2}, zeta2_sup=0),
    "coin": statement("scaffnew", p, A, B, factor=1 - gamma * mu),
    "sample": statement("ef21_pp", delta * p, A / gamma, B, compressor={"delta": 0.5}),
    "delay": statement("delayed_sgd", ONE, A / gamma, B, hyper={"tau": 2}),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", READINGS)
def test_the_program_of_a_rate_reads_rational_functions(case):
    system = System(Chart(READINGS[case]), ProofForm())
    entries = [entry for matrix in system.matrices if matrix.name for entry in matrix.entries.values()]
    assert any(exponents[0] for entry in entries for _, exponents in entry)


@pytest.mark.slow
def test_error_feedback_is_proved_with_small_constants():
    proved = prove(error_feedback()).statement
    start, floor = proved.start[Letter.D] * gamma, proved.floor[Letter.ZETA2_SUP] * delta**2 / gamma**2
    assert 2 <= start <= 2.5
    assert 2 <= start * sp.sqrt(floor) <= 4.4  # the rounds that the heterogeneity costs


@pytest.mark.slow
def test_the_textbook_bound_of_sgd_is_proved_with_its_own_constants():
    assert prove(statement("gd", ONE, 2 / gamma, gamma / n)).charts
    assert prove(statement("gd", ONE / 2, ONE, 2 * gamma / (mu * n), factor=1 - gamma * mu)).charts


@pytest.mark.slow
def test_a_limit_that_is_a_sum_is_proved_on_two_charts():
    noise, spread = B * gamma * (1 + omega) / n, C * gamma * omega / n
    proof = prove(statement("cgd", 1 / (2 + 2 * omega / n), A / gamma, noise, spread, compressor={"omega": 1}))
    assert [one.cuts for one in proof.charts] == [((1, 2),), ((2, 1),)]


@pytest.mark.exhaustive(in_ci=["too_strong0"])
@pytest.mark.parametrize(
    "too_strong",
    [
        statement("gd", ONE, 2 / gamma, gamma / (3 * n)),
        error_feedback(spread=E * gamma**2 / delta),
        pytest.param(error_feedback(limit=ONE / 4), marks=pytest.mark.slow),
    ],
)
def test_a_statement_that_is_too_strong_is_refused(too_strong):
    with pytest.raises(NoProof):
        prove(too_strong)


class State(NamedTuple):
    x: Shared
    u: Shared


class Hyper(NamedTuple):
    gamma: float
    beta: float = 0.5


@method(state=State, hyper=Hyper)
def stalls_without_momentum(s, w, h, t):
    u = h.beta * s.u + mean(w, grad(w, s.x))
    return State(x=s.x if h.beta == 0 else s.x - h.gamma * u, u=u)


@method(state=State, hyper=Hyper)
def stalls_with_much_momentum(s, w, h, t):
    u = h.beta * s.u + mean(w, grad(w, s.x))
    return State(x=s.x if h.beta > 0.99 else s.x - h.gamma * u, u=u)


def momentum(step):
    return statement(step, (1 - beta) ** 2 / 2, A * (1 - beta) / gamma, B * gamma / (n * (1 - beta)))


@pytest.mark.slow
def test_a_face_that_the_step_treats_apart_is_excluded():
    _, b, _ = variables(3)
    assert prove(momentum(stalls_without_momentum)).excluded == [1 - b]
    with pytest.raises(NoProof, match="compares"):
        prove(momentum(stalls_with_much_momentum))


def test_signs_are_decided_only_where_they_do_not_change():
    t, u = variables(2)
    assert [sign(one) for one in (t * (1 - u), t - 1, t - u, Fraction(0))] == [1, -1, None, 0]
    with pytest.raises(Unsupported):
        float(t)
