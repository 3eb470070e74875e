"""Floors of the published order, and the lines that say where a rate at numbers has a better one."""

import json
from pathlib import Path
from typing import NamedTuple

import pytest
import sympy as sp
from published import ASKED

import verify_rates as vr
from verify_rates.theory._lyapunov.find_theorem import order_gaps
from verify_rates.theory._lyapunov.find_theorem.lower_floor import lower_floor
from verify_rates.theory._lyapunov.find_theorem.search import Finding, conjecture_and_prove
from verify_rates.theory._lyapunov.find_theorem.stages import first_template
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock
from verify_rates.theory._lyapunov.prove_theorem.charts import Chart
from verify_rates.theory._lyapunov.prove_theorem.matrices import ALL_FEATURES, ProofForm
from verify_rates.theory._lyapunov.prove_theorem.statement import Parameter, Range, symbol
from verify_rates.theory._lyapunov.prove_theorem.system import System
from verify_rates.theory._lyapunov.state_theorem.theorem import theorem_of
from verify_rates.theory._lyapunov.state_theorem.tightness import better_orders
from verify_rates.theory._lyapunov.stored import stored_theorem
from verify_rates.theory._symbolic.scripts.random_round import Letter

gamma, n, delta, s = map(symbol, ("gamma", "n", "delta", "s"))
NONCONVEX = {"functions": "smooth", "workers": 4, "sigma2": 1, "zeta2_sup": 1}
PLENTY = 600  # CPU seconds


class State(NamedTuple):
    x: vr.PerWorker
    y: vr.PerWorker
    g: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=State, hyper=Hyper)
def tracking_that_combines_first(s, w, h, t):
    g = vr.grad(w, s.x)
    y = vr.gossip(w, s.y) + g - s.g
    return State(x=vr.gossip(w, s.x) - h.gamma * y, y=y, g=g)


def template_of(method, **problem):
    program = vr.rate(method, {"gamma": 0.005}, **NONCONVEX | problem).proof.program
    first = first_template(program.round.question, program.shape.take, one_matrix=False)
    if "mixing" in problem:
        return first.with_parameter(Parameter("s", Range.COMPLEMENT), {"mixing": (-s, s)})
    return first.with_parameter(Parameter("delta"), {"delta": delta})


def floor_of(theorem):
    return {(term**1).text() for term in theorem.bound.floor}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "floor"),
    [
        ("gradient_tracking.nonconvex", {"gamma L sigma2/n", "gamma^2 L^2 s sigma2/(1 - s)^3"}),
        ("gradient_tracking.strong", {"gamma sigma2/(mu n)", "gamma^2 L s sigma2/((1 - s)^3 mu)"}),
        ("scaffnew.nonconvex", {"gamma L sigma2/n", "gamma^2 L^2 sigma2/p^2"}),
    ],
)
def test_a_stored_floor_has_the_published_order(name, floor):
    assert floor_of(stored_theorem(name)) == floor


@pytest.mark.slow
def test_the_certificate_of_fedvarp_has_heterogeneity_only_in_the_drift():
    certificate = json.loads((Path(__file__).parents[3] / "data" / "fedvarp_theorem.json").read_text())
    theorem = theorem_of(certificate, ASKED["fedvarp"].method)
    assert {term for term in floor_of(theorem) if "zeta2" in term} == {"gamma^2 L^2 H^2 zeta2_sup"}


@pytest.mark.exhaustive
def test_nonconvex_scaffnew_gets_its_letter_and_the_gain_from_n():
    theorem = vr.rate("scaffnew", {"gamma": 0.005}, **NONCONVEX).formula(PLENTY).stated
    assert floor_of(theorem) == {"gamma L sigma2/n", "gamma^2 L^2 sigma2/p^2"}


@pytest.mark.exhaustive
def test_a_server_that_remembers_gradients_pays_for_the_drift_but_not_for_the_sample():
    formula = ASKED["fedvarp"].rate().formula(PLENTY)
    assert formula.standing == "proved"
    assert {term for term in floor_of(formula.stated) if "zeta2" in term} == {"gamma^2 L^2 H^2 zeta2_sup"}


@pytest.mark.exhaustive
def test_another_form_of_tracking_gains_a_power_from_its_one_matrix():
    clock = Clock(PLENTY)
    first = conjecture_and_prove(template_of(tracking_that_combines_first, mixing=0.5), clock)
    lower = lower_floor(first, clock)
    assert lower.certificate["one matrix"]
    powers = [sp.Add.make_args(one.statement.floor[Letter.SIGMA2]) for one in (first, lower)]
    assert [min(term.as_coeff_exponent(1 - s)[1] for term in terms) for terms in powers] == [-4, -3]


@pytest.mark.slow
@pytest.mark.parametrize(("zeta", "is_flat"), [({}, True), ({Letter.ZETA2_SUP: gamma}, False)])
def test_the_slopes_are_taken_out_only_if_the_floor_has_no_heterogeneity(zeta, is_flat):
    template = template_of("gradient_tracking", mixing=0.5)
    start = {Letter.D: 8 / gamma, Letter.ZETA2_SUP: 8 / gamma}
    statement = template.statement(((1 - s) ** 2 / 8,), start, {Letter.SIGMA2: gamma, **zeta})
    assert any(matrix.null_vector for matrix in System(Chart(statement), ProofForm(ALL_FEATURES)).matrices) == is_flat


@pytest.fixture(scope="module")
def error_feedback():
    return template_of("ef_sgd", delta=0.5)


LIMIT, OF_NOISE, OF_HETEROGENEITY = delta / 4, 2 * gamma / n + 3 * gamma**2 / delta, 3 * gamma**2 / delta**2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("limit", "noise", "heterogeneity", "said"),
    [
        pytest.param(LIMIT, OF_NOISE, OF_HETEROGENEITY, None, id="the best order"),
        pytest.param(LIMIT, 1000 * OF_NOISE, OF_HETEROGENEITY, None, id="only a loose constant in the floor"),
        pytest.param(LIMIT / 1024, OF_NOISE, OF_HETEROGENEITY, None, id="only a loose constant in the limit"),
        pytest.param(LIMIT, 2 * gamma, OF_HETEROGENEITY, "term of sigma2 at delta = 1/4, n = 64", id="no gain from n"),
        pytest.param(LIMIT, OF_NOISE, gamma / delta, "term of zeta2_sup at delta = 1/4", id="a power of gamma"),
        pytest.param(LIMIT, OF_NOISE, OF_HETEROGENEITY / delta, "zeta2_sup at delta = 1/256", id="a power of delta"),
        pytest.param(LIMIT * delta, OF_NOISE, OF_HETEROGENEITY, "64 times the longest step", id="a short limit"),
    ],
)
def test_a_worse_order_is_named_and_a_worse_constant_is_not(error_feedback, limit, noise, heterogeneity, said):
    floor = {Letter.SIGMA2: noise, Letter.ZETA2_SUP: heterogeneity}
    statement = error_feedback.statement((limit,), {Letter.D: 3 / gamma}, floor)
    lines = list(better_orders(Finding(error_feedback, None, [], statement, ""), {}))
    assert len(lines) == bool(said)
    assert all(said in line for line in lines)


@pytest.mark.slow
def test_a_gap_is_found_although_the_solve_at_the_shortest_step_fails(error_feedback, monkeypatch):
    compare_at = order_gaps._compare_at

    def fails_there(statement, point, start_weight):
        return None if point.step == order_gaps.SHORT_STEP else compare_at(statement, point, start_weight)

    monkeypatch.setattr(order_gaps, "_compare_at", fails_there)
    floor = {Letter.SIGMA2: 2 * gamma, Letter.ZETA2_SUP: OF_HETEROGENEITY}
    statement = error_feedback.statement((LIMIT,), {Letter.D: 3 / gamma}, floor)
    gap = order_gaps.find_gap_in_floor(Finding(error_feedback, None, [], statement, ""))
    assert (gap.source, gap.point.step) == (Letter.SIGMA2, order_gaps.LESS_SHORT_STEP)
