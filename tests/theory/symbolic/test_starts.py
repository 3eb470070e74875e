"""Claims about every step of a run: their worst cases start in the states that runs reach."""

from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

import pytest

from verify_rates.checks._base.verdicts import Verdict, outcome
from verify_rates.checks._by_worst_case.exact_evidence import check_worst_case, replay_instance
from verify_rates.checks._pipeline import check
from verify_rates.errors import Unsupported
from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.words import PerWorker, Shared, chance, grad, mean, optimum, spread, sqnorm
from verify_rates.theory._lyapunov.contraction import contraction
from verify_rates.theory._symbolic.assumptions.inputs import exact_hypers, setting_of
from verify_rates.theory._symbolic.reachable.invariants import reach, start_of_runs
from verify_rates.theory._worst_case.solve import worst_case
from verify_rates.theory.claims import Claim, Setting
from verify_rates.theory.papers.scaffnew import CLAIMS, scaffnew_lyapunov

RTOL = 1e-7
WHERE = {"mu": 0.1, "zeta2_star": None}


def verdicts(*ids):
    return {r.claim.id: r.verdict for r in check(ids, jobs=1, fresh=True).results}


@pytest.mark.exhaustive
def test_scaffnew_under_its_condition_and_outside():
    """From any state at all the theorem would be refuted:
    control variates that do not sum to 0 push the mean away from x*.
    """
    certified, refuted = Verdict.CERTIFIED, Verdict.REFUTED
    assert verdicts("scaffnew.*") == {
        "scaffnew.1": certified,
        "scaffnew.1.longest": certified,
        "scaffnew.1.longer": refuted,
    }
    given = {"steps": 1, "initial": scaffnew_lyapunov, "measure": scaffnew_lyapunov} | WHERE
    assert worst_case("scaffnew", {"gamma": 1.0, "p": 0.5}, start="free", **given).lower > 1.5
    assert worst_case("scaffnew", {"gamma": 1.0, "p": 0.5}, start="reachable", **given).upper == pytest.approx(
        0.81, rel=RTOL
    )


def test_runs_with_coins_keep_relations():
    """Whatever the coin says, the control variates' mean stays that of the gradients at x*, 0."""
    method = get_method("scaffnew")
    values = exact_hypers(method, {"gamma": Fraction(1, 2), "p": Fraction(1, 10)})
    found = reach(method, values, setting_of("smooth_strongly_convex", 1, 0.1, "any", None, None, None, None), 1)
    assert found.spans == ({0: {0: 1}}, {0: {0: 1}, 1: {1: 1}}) and found.rest == {"x": (1, 0), "c": (0, 1)}


@pytest.mark.slow
@pytest.mark.parametrize(("gamma", "p"), [(1.0, 0.5), (0.5, 0.75), (1.9, 0.5)])
def test_contraction_of_coins_is_that_of_a_step(gamma, p):
    """Large p: gradient descent's own factor."""
    found = contraction("scaffnew", {"gamma": gamma, "p": p}, **WHERE)
    assert found.upper == pytest.approx(max((1 - gamma * 0.1) ** 2, (1 - gamma) ** 2), rel=RTOL)
    assert "per step, in expectation" in str(found) and found.statement["steps per round"] == 1


class Two(NamedTuple):
    x: Shared
    y: PerWorker


class Step(NamedTuple):
    gamma: float
    p: float = 0.5


def late_coin(s, w, h, t):
    x = s.x - h.gamma * mean(w, grad(w, s.x))
    return Two(x=x if t < 2 or chance(w, h.p) else s.x, y=spread(w, x))


def test_a_step_that_changes_on_one_side_of_a_coin_is_refused():
    method = Method("late_coin", late_coin, Two, Step)
    with pytest.raises(Unsupported, match="beyond one round"):
        reach(
            method,
            method.hypers(gamma=0.5),
            setting_of("smooth_strongly_convex", 1, 0.1, "any", None, None, None, 0),
            1,
        )


def kept(s, w, h):
    return sqnorm(w, s.x - optimum(w)) + sqnorm(w, s.e) + sqnorm(w, s.s) + sqnorm(w, s.m)


def test_what_is_not_known_to_be_reached_refutes_nothing():
    """The step of saef depends on t, so no state is known to be out of reach,
    and step 0 proves nothing of later steps.
    """
    false = Claim(
        "mine.1",
        "It halves.",
        method="saef",
        measure=kept,
        initial=kept,
        free=True,
        bound="1/1000",
        lets={"gamma": "1/10"},
        setting=Setting(shared_minimiser=True, per_worker=True, compressor="contractive"),
        grid=({"L": 1, "mu": 0.1, "delta": 0.9, "P": 7, "N": 1},),
        source="derived",
    )
    found = check_worst_case(false, false.grid[0])
    assert (
        outcome(found) is Verdict.INCONCLUSIVE
        and "not known which ones runs reach" in found.message
        and found.witness is None
    )
    true = replace(false, bound="100")
    assert outcome(check_worst_case(true, true.grid[0])) is Verdict.CONSISTENT


def test_where_runs_keep_nothing_the_start_is_free():
    """So that instances which were recorded with it replay."""
    alike = setting_of("smooth_strongly_convex", 1, 0.1, "any", {"delta": 0.5}, None, None, 0)
    for name, start in (
        ("ef_sgd", "free"),
        ("ef21", "free"),
        ("gd_pair", "free"),
        ("diana", "reachable"),
        ("co2", "reachable"),
    ):
        method = get_method(name)
        hyper = {"gamma": 0.5} | ({"H": 2} if name == "co2" else {})
        assert start_of_runs(method, exact_hypers(method, hyper), alike) == start, name


@pytest.mark.slow
def test_a_witness_of_reached_states_replays():
    longer = CLAIMS[-1]
    found = check_worst_case(longer, longer.grid[0])
    assert found.witness["instance"]["statement"]["start"] == "standard"
    reached, bound = replay_instance(longer, longer.grid[0], found.witness["instance"])
    assert reached > bound * 1.01
