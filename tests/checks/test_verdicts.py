"""Verdicts say no more than the evidence: statuses, intervals and samples each have the last word where they should."""

import json
import math
import pickle
from dataclasses import replace

import numpy as np
import pytest

from verify_rates.checks._attacks import orders
from verify_rates.checks._base.statistics import e_value
from verify_rates.checks._base.verdicts import (
    LEVEL,
    Check,
    State,
    Status,
    Verdict,
    check_from,
    disputed,
    failure,
    judge,
    outcome,
)
from verify_rates.checks._evidence import mutated
from verify_rates.checks._search_limits import why_undecided
from verify_rates.checks.reports.result import Result
from verify_rates.theory.claims import Claim

CLAIM = Claim("x.1", "a statement", method="gd", measure="distance", bound="L", source="derived")
FALSE = Claim("x.2", "a false one", method="gd", measure="distance", bound="L", source="derived", expect="fails")


def check(lower, upper, bound=1.0, **options):
    kind = "worst case" if options.get("proves", True) else "runs"
    return Check(
        kind, {}, bound, lower, upper, proves=options.pop("proves", True), rtol=options.pop("rtol", 1e-6), **options
    )


def test_an_interval_below_the_bound_holds_and_above_it_refutes():
    assert outcome(check(0.8, 0.9)) is Verdict.HOLDS
    assert outcome(check(1.1, 1.2)) is Verdict.REFUTED
    assert outcome(check(0.9, 1.1)) is Verdict.INCONCLUSIVE


def test_the_accuracy_of_the_solver_is_granted_once_and_named():
    assert outcome(check(1.0, 1.0 + 9e-7)) is Verdict.HOLDS
    assert outcome(check(1.0, 1.0 + 2e-6)) is Verdict.INCONCLUSIVE
    assert outcome(check(1.0 + 2e-6, 1.1)) is Verdict.REFUTED


@pytest.mark.parametrize("status", ["failed", "inaccurate", "infeasible", "unbounded"])
@pytest.mark.parametrize("upper", [0.1, 5.0, math.inf, math.nan])
def test_a_failed_solve_is_never_a_pass_nor_a_refutation(status, upper):
    assert outcome(check(0.1, upper, status=status)) is Verdict.INCONCLUSIVE
    assert judge(CLAIM, [check(0.1, 0.2), check(0.1, upper, status=status)]) is Verdict.INCONCLUSIVE


def test_not_a_number_is_never_a_pass():
    for bad in (check(math.nan, 0.5), check(0.5, math.nan), check(0.1, 0.2, bound=math.nan)):
        assert outcome(bad) is Verdict.INCONCLUSIVE


def test_runs_never_prove_and_one_witness_refutes_all():
    run = check(0.5, math.inf, proves=False)
    assert outcome(run) is Verdict.CONSISTENT
    assert judge(CLAIM, [run]) is Verdict.CONSISTENT
    assert judge(CLAIM, [check(0.5, 0.6), run]) is Verdict.HOLDS
    assert judge(CLAIM, [check(0.5, 0.6), check(1.5, math.inf, proves=False)]) is Verdict.REFUTED


def test_checks_that_do_not_apply_are_no_evidence():
    assert judge(CLAIM, []) is Verdict.INCONCLUSIVE
    assert judge(CLAIM, [check(math.nan, math.nan, status="not applicable")]) is Verdict.INCONCLUSIVE


def test_a_slice_of_the_worst_case_does_not_prove_the_claim():
    assert judge(CLAIM, [check(0.5, 0.6, proves=False)]) is Verdict.CONSISTENT


@pytest.mark.parametrize(("lower", "upper"), [(0.9, 0.5), (1.5, 0.5), (1.5, 1.2)])
def test_ends_that_contradict_each_other_say_nothing(lower, upper):
    assert outcome(check(lower, upper)) is Verdict.INCONCLUSIVE


@pytest.mark.parametrize(
    ("e", "verdict"), [(20, Verdict.INCONCLUSIVE), (999_999, Verdict.INCONCLUSIVE), (1_000_001, Verdict.REFUTED)]
)
def test_a_sample_refutes_from_an_e_value_of_a_million(e, verdict):
    assert outcome(Check("runs", {}, 1.0, 1.5, math.inf, samples=[1.5], evidence_against=e)) is verdict


def test_a_claim_is_certified_only_if_every_point_is():
    certified, holding = check(0.5, 0.6, certified=True), check(0.5, 0.6)
    assert judge(CLAIM, [certified, certified]) is Verdict.CERTIFIED
    assert judge(CLAIM, [certified, holding]) is Verdict.HOLDS
    assert judge(CLAIM, [holding, certified]) is Verdict.HOLDS


@pytest.mark.parametrize("proves", [True, False])
def test_one_disputed_check_vetoes_a_pass(proves):
    contradicted = disputed(check(0.5, 0.6, proves=proves), "a run passes the upper end")
    assert judge(CLAIM, [check(0.5, 0.6, certified=True), contradicted]) is Verdict.INCONCLUSIVE


@pytest.mark.parametrize(
    ("text", "state", "reason"),
    [
        ("ok", State.OK, ""),
        ("not applicable", State.NOT_APPLICABLE, ""),
        ("not supported: the worst case of 'sign': no", State.UNSUPPORTED, "the worst case of 'sign': no"),
        ("a declaration is wrong: L is 2", State.BROKEN, "L is 2"),
        ("failed: the solver stopped", State.FAILED, "the solver stopped"),
        ("unbounded: no finite worst case", State.FAILED, "unbounded: no finite worst case"),
    ],
)
def test_a_stored_status_has_a_state_and_a_reason(text, state, reason):
    stored = check(0.5, 0.6, status=text)
    assert stored.state is state
    assert stored.reason == reason
    assert stored.to_json()["status"] == text


@pytest.mark.parametrize("state", State)
def test_the_state_does_not_depend_on_the_words(state):
    made = check(0.5, 0.6, status=Status("ok: in other words", state)).with_remark("copied")
    for one in (made, pickle.loads(pickle.dumps(made)), check_from(json.loads(json.dumps(made.to_json())))):
        assert (one.state, one.status) == (state, "ok: in other words")
    assert failure(made.status).state is state
    assert replace(made, status=failure("not applicable: said a solver")).state is State.FAILED


@pytest.mark.parametrize("state", ["fine", None, [], 1])
def test_an_unknown_state_is_refused(state):
    with pytest.raises(ValueError, match="unknown state"):
        check_from(check(0.5, 0.6).to_json() | {"state": state})


@pytest.mark.parametrize(
    "remark",
    [
        "the measure may be negative, so a sample cannot refute the claim",
        "a sample cannot show that all runs stay where the gradients are bounded",
    ],
)
def test_only_an_old_file_says_in_words_that_a_sample_cannot_refute(remark):
    def with_lower_bound(entry):
        return mutated(Result(CLAIM, Verdict.CONSISTENT, [check_from(entry)], ""), 0.1).verdict

    entry = Check("small problem", {}, 1.0, 0.9, math.inf, samples=[0.9] * 40, message=f"40 runs; {remark}").to_json()
    assert with_lower_bound(entry) is Verdict.REFUTED
    assert with_lower_bound(entry | {"cannot_refute": True, "message": ""}) is Verdict.INCONCLUSIVE
    del entry["state"]
    assert with_lower_bound(entry) is Verdict.INCONCLUSIVE


@pytest.mark.parametrize("first_value", [0.5, 2.0])
def test_a_failure_under_a_looser_condition_is_recorded(first_value, monkeypatch):
    values = iter([first_value, 0.5])
    monkeypatch.setattr(orders, "_search_order", lambda *_, **__: [check(next(values), math.inf, proves=False)])
    claim = replace(CLAIM, bound="O(1/N)", when=("gamma <= O(1/L)",))
    checks = [replace(one, message="") for one in orders.check_order(claim, 0, list)]
    assert ("looser reading" in why_undecided(claim, {}, checks)) == (first_value > 1)


def test_relations():
    assert outcome(check(2.0, 2.1, relation=">=")) is Verdict.HOLDS
    assert outcome(check(0.5, 0.6, relation=">=")) is Verdict.REFUTED
    assert outcome(check(1.0, 1.0, relation="==")) is Verdict.HOLDS
    assert outcome(check(0.5, 0.6, relation="==")) is Verdict.REFUTED
    assert outcome(check(0.5, 1.6, relation="==")) is Verdict.INCONCLUSIVE


def test_mutation_by_a_factor():
    tight = check(1.0, 1.0)
    assert [outcome(tight, f) for f in (0.999, 1.0, 1.001)] == [Verdict.REFUTED, Verdict.HOLDS, Verdict.HOLDS]


def test_samples_refute_only_with_enough_evidence():
    few, many = [1.5, 1.6, 1.4], [1.5, 1.6, 1.4] * 30
    for samples, verdict in ((few, Verdict.INCONCLUSIVE), (many, Verdict.REFUTED)):
        c = Check(
            "runs", {}, 1.0, float(np.mean(samples)), math.inf, samples=samples, evidence_against=e_value(samples, 1.0)
        )
        assert outcome(c) is verdict
        assert outcome(c, 2.0) is Verdict.CONSISTENT
    assert outcome(Check("runs", {}, 1.0, 0.1, math.inf, relation=">=", samples=[0.1] * 99)) is Verdict.INCONCLUSIVE


def test_a_sample_of_an_attained_bound_is_consistent_and_one_of_a_broken_bound_is_not():
    draws = np.random.default_rng(0).exponential(1.0, (200, 400))
    said = {scale: [outcome(sampled(scale * row)) for row in draws] for scale in (1.0, 1.2, 2.0)}
    assert Verdict.REFUTED not in said[1.0]
    assert said[1.0].count(Verdict.INCONCLUSIVE) <= 20  # an e-value of 1 is seldom reached by chance
    assert said[1.2].count(Verdict.CONSISTENT) <= 20
    assert set(said[2.0]) == {Verdict.REFUTED}
    assert outcome(sampled([-1e-9, 1.5, 1.6])) is Verdict.INCONCLUSIVE  # no bet is possible


def sampled(samples):
    return Check(
        "runs",
        {},
        1.0,
        float(np.mean(samples)),
        math.inf,
        samples=list(samples),
        evidence_against=e_value(samples, 1.0),
    )


def test_expectations_decide_the_exit_code():
    assert not Result(CLAIM, Verdict.REFUTED, [], "").as_expected
    assert not Result(FALSE, Verdict.HOLDS, [], "").as_expected
    assert not Result(FALSE, Verdict.CONSISTENT, [], "").as_expected
    assert Result(FALSE, Verdict.REFUTED, [], "").as_expected


@pytest.mark.slow
@pytest.mark.parametrize(
    "draw",
    [lambda g, k: g.pareto(1.2, k) * 0.2, lambda g, k: g.exponential(1.0, k), lambda g, k: 2.0 * (g.random(k) < 0.5)],
)
def test_e_values_are_fair_on_heavy_tails(draw):
    """Under the hypothesis the e-value has mean at most 1 (Markov then gives the level); means of the draws are 1."""
    gen = np.random.default_rng(5)
    values = np.array([e_value(draw(gen, 40), 1.0) for _ in range(4000)])
    assert np.mean(values >= 20) <= 1 / 20
    assert np.mean(values >= 1 / LEVEL) == 0


def test_e_values_grow_against_a_wrong_mean():
    gen = np.random.default_rng(6)
    assert e_value(gen.exponential(2.0, 400), 1.0) > 1 / LEVEL
    assert e_value([], 1.0) == 0 and e_value([math.nan], 1.0) == 0
    assert e_value([0.0, 1e-9], 0.0) == math.inf and e_value([math.inf], 1.0) == math.inf
