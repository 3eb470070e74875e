"""Steps, problems and bounds that differ from those of the catalogue get an answer, and one that is literally true."""

from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.checks._attacks import orders
from verify_rates.checks._attacks.faces.face import faces_of
from verify_rates.checks._attacks.growth.coverage import Coverage
from verify_rates.checks._attacks.growth.evaluator import Evaluator as ExactEvaluator
from verify_rates.checks._attacks.growth.finding import Finding
from verify_rates.checks._attacks.growth.formulas import expand_terms
from verify_rates.checks._attacks.order_semantics import OrderReading
from verify_rates.checks._attacks.quantifiers.check import _Game
from verify_rates.checks._attacks.small_problems import joint_finding
from verify_rates.checks._attacks.small_problems.evaluator import Evaluator
from verify_rates.checks._attacks.small_problems.search import _Search
from verify_rates.checks._attacks.worst_cases import usual_points
from verify_rates.checks._base.verdicts import TERM_BY_TERM, Check, Verdict
from verify_rates.checks._by_runs.runs import check_run
from verify_rates.checks.reports._notes import on_open_step_sizes
from verify_rates.checks.reports._paper_letters import in_paper_letters
from verify_rates.checks.reports.report import tightness
from verify_rates.checks.reports.result import Result

BOUNDED = "f: smooth_convex + h: bounded_indicator(L=D)"


class State(NamedTuple):
    x: vr.Shared


class WithoutGamma(NamedTuple):
    c: float
    inverse: float


class WithLoop(NamedTuple):
    gamma: float
    E: int
    period: int


def without_gamma(s, w, h, t):
    return State(x=s.x - vr.mean(w, vr.grad(w, s.x)) / (h.inverse + h.c))


def with_loop(s, w, h, t):
    assert h.E <= 256
    y = vr.spread(w, s.x)
    for _ in range(h.E):
        y = y - h.gamma * vr.grad(w, y)
    return State(x=vr.mean(w, y) if (t + 1) % h.period == 0 else s.x)


def claim(method="gd", bound="R2", **fields):
    return vr.Claim(
        "theirs.1", "A bound.", method=method, bound=bound, source="derived", **{"measure": "distance"} | fields
    )


@pytest.fixture
def looping():
    return vr.method(state=State, hyper=WithLoop)(with_loop)


def test_a_step_needs_no_parameter_called_gamma():
    method = vr.method(state=State, hyper=WithoutGamma)(without_gamma)
    points = usual_points(claim(method, "c*D*R2", lets={"inverse": "L"}, setting=vr.Setting(BOUNDED, n=1)), seed=0)
    assert points and all(point["c"] > 0 for point in points)


# --- loops inside a step ---


def test_a_search_keeps_a_loop_short_and_pays_for_it(looping):
    evaluator = ExactEvaluator(faces_of(claim(looping, when=("gamma <= 1/(2*L*E)",)))[0])
    space = evaluator.space
    furthest = space.moved(space.origin, {"E": 9, "period": 9}, in_box=False)
    assert (space.point(furthest)["E"], space.point(furthest)["period"]) == (40, 10**9)
    assert evaluator.evaluate(space.origin).ratio
    short = evaluator.work
    assert evaluator.evaluate(furthest | {"E": 1.5, "period": 0}).ratio
    assert evaluator.work - short > 3 * short


def test_a_loop_that_a_definition_makes_endless_is_not_run(looping):
    evaluator = ExactEvaluator(faces_of(claim(looping, when=("gamma <= 1/L",), lets={"E": "10000"}))[0])
    assert not evaluator.evaluate(evaluator.space.origin).ratio
    assert evaluator.refusals == ["a search runs the loop inside the step only for E <= 256"]


@pytest.mark.slow
def test_small_problems_pay_for_a_loop_and_refuse_an_endless_one(looping):
    def evaluated(turns):
        evaluator = Evaluator(claim(looping, lets={"E": str(turns), "period": "1", "N": "2"}), {}, seed=0)
        plain = {name: np.full(4, float(parameter.plain)) for name, parameter in evaluator.space.parameters.items()}
        batch = evaluator.space.admit(plain, 8, evaluator.common_symbols)
        evaluator.run_batch(plain, 8)
        return evaluator._step_work(batch, 0), evaluator.refusals

    assert evaluated(64)[0] > 3 * evaluated(1)[0]
    assert "only for E <= 256" in evaluated(10000)[1][0]


@pytest.mark.parametrize(("when", "left_out"), [((), ["E above 64"]), (("E <= 64",), [])])
def test_a_pass_names_the_loops_that_were_not_tried(looping, monkeypatch, when, left_out):
    coverage = Coverage(ranges={"E": (1, 64)}, runs=9, notices_damage=True)
    monkeypatch.setattr(joint_finding, "search_claim", lambda *_, **__: Finding("consistent", "", "", coverage))
    assert joint_finding.search_all_problems(claim(looping, when=when), seed=0).coverage.not_tried == left_out


def test_a_bound_in_n_alone_hides_the_length_of_a_loop(looping):
    assert "E <= 4" in OrderReading(claim(looping, "O(1/N)")).conditions
    assert "E" not in OrderReading(claim(looping, "O(E/N)")).hidden


# --- runs whose accuracy decides ---


def on_exponentials(bound, measure="function_gap"):
    """The problem has no L and no minimiser.  After ten steps its value is 0.491."""
    constants = {"f_star": 0.0, "mu": 0.0, "mu_min": 0.0}
    vr.make_problem(
        "exponential", 1, 1, lambda x: float(np.exp(-x[0])), grad=lambda i, x: -np.exp(-x), constants=constants
    )
    runs = vr.product(problem="exponential", gamma=0.1, N=10)
    return claim(bound=bound, measure=measure, initial="none", setting=vr.Setting("convex"), runs=runs)


@pytest.mark.slow
@pytest.mark.parametrize(("bound", "verdict"), [("0.5", Verdict.CONSISTENT), ("0.48", Verdict.REFUTED)])
def test_a_gap_is_judged_without_a_finite_l(bound, verdict):
    assert vr.check([on_exponentials(bound)], jobs=1)["theirs.1"].verdict is verdict


@pytest.mark.slow
def test_a_run_of_unknown_accuracy_says_so():
    result = vr.check([on_exponentials("0.1", "grad_norm")], jobs=1)["theirs.1"]
    assert result.verdict is Verdict.INCONCLUSIVE
    assert "no finite L" in result.message
    assert "no run and no search beat" not in result.message


@pytest.mark.slow
def test_a_ratio_above_one_that_is_rounding_says_so():
    converged = claim(bound="1e-60", initial="none")
    run = {"problem": {"name": "quadratic", "n": 1, "d": 1, "L": 1, "mu": 1}, "x0": [3.0], "gamma": 0.5, "N": 48}
    assert "of which only 0 is sure" in check_run(converged, run, seed=0, trials=1).message


# --- wording ---


def test_an_open_step_size_is_not_said_to_have_been_checked_everywhere():
    (note,) = on_open_step_sizes([Result(claim(bound="O(1/N)"), Verdict.CONSISTENT, [], "")])
    assert "so it is a claim about every step size" in note


def test_conditions_are_read_in_the_papers_rounds(monkeypatch):
    monkeypatch.setattr(orders, "_search_order", lambda *_: [Check(orders.KIND, {}, None, 1.0, np.inf)])
    typed = claim("local_sgd", "O(1/R)", letters={"R": "N/H", "c": "H"}, when=("R >= O(n)",))
    message = in_paper_letters(typed, orders.check_order(typed, 0, list)[-1].message)
    assert message == "the conditions were read as R >= 100.0 * n in the search"


@pytest.mark.parametrize(
    ("ours", "theirs"),
    [
        ("1/(N/H*mu)", "1/(R*mu)"),
        ("log(N/H)", "log(R)"),
        ("1/N/H", "1/(c*R)/c"),
        ("N/H**2", "c*R/c**2"),
        ("2**N/H", "2**(c*R)/c"),
    ],
)
def test_rounds_are_named_only_where_they_stand(ours, theirs):
    assert in_paper_letters(claim("local_sgd", "R2/R", letters={"R": "N/H", "c": "H"}), ours) == theirs


def test_numbers_in_a_term_are_added_up():
    assert expand_terms(claim(bound="(1 + 1)*R2*(2*1 + 1)**2")) == ["2*R2*3**2"]


@pytest.mark.parametrize(("when", "is_implied"), [((), True), (("N large enough",), False)])
def test_a_limit_that_the_claim_does_not_state_is_marked(when, is_implied):
    game = _Game(claim(bound="O(1/N)", lets={"gamma": "Θ(1/sqrt(N))"}, when=when), 0, list)
    assert ("implies" in game._limits_in_words) == is_implied


def test_an_estimate_is_shown_with_the_digits_that_it_has():
    search = Check(TERM_BY_TERM, {}, None, 1.000001, np.inf)
    assert tightness(Result(claim(), Verdict.CONSISTENT, [search], "")) == "1"
    assert tightness(Result(claim(), Verdict.REFUTED, [replace(search, kind="runs", bound=1.0)], "")) == "1.000001"


@pytest.mark.parametrize(("when", "is_named"), [((), True), (("zeta2_sup == 0",), False)])
def test_unequal_workers_are_untested_only_if_the_claim_has_them(when, is_named):
    search = _Search(Evaluator(claim(when=when), {}, seed=0), fraction=1.0)
    assert ("unequal workers" in search._coverage().not_tried) == is_named
