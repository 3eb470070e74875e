"""The verdict of ``compare`` finds planted faults, and raises no alarm on true laws."""

import math
from contextlib import suppress
from dataclasses import replace

import numpy as np
import pytest
import sympy as sp
from planted import FAULTS, TRUE, UNSEEN, Planted

import verify_rates as vr
from verify_rates._compare import exponents, question
from verify_rates._compare.curves import Curve, running_mean
from verify_rates._compare.judge import Judge
from verify_rates._compare.kept import Kept
from verify_rates._compare.result import Growth
from verify_rates._compare.runner import Promise, Runner
from verify_rates._compare.study import Plan, Studying
from verify_rates._compare.testbeds import Testbed
from verify_rates.problems import get_problem
from verify_rates.solvers.method import get_method
from verify_rates.theory._seconds.claimed import law_of_claim
from verify_rates.theory._seconds.law import Law
from verify_rates.theory.claims import claims

NETWORK = {"compute": "10ms", "size": "50MB"}


def studied(planted, seed=0):
    """All that ``compare`` does for one law."""
    law = planted.law()
    (bed,) = question.beds_of(question.PROBLEMS[planted.convex], None, None, 0.05, [])
    plan = Plan(question.axis_of("1ms:10s:3", None, None), NETWORK, seed=seed)
    return Studying(question.Entry(law.method, {}), bed, plan, Kept(), law).result("")


def probed(planted, letter, monkeypatch):
    """Only the exponent in one letter."""
    monkeypatch.setattr(exponents, "PROBES", [probe for probe in exponents.PROBES if probe.letter == letter][:1])
    law = planted if isinstance(planted, Law) else planted.law()
    judge = Judge(Runner(law.method, law.measure, law.take), law, {})
    (exponent,) = exponents.exponents(judge, convex=True, drifts=True)
    return exponent, judge.objections


@pytest.mark.exhaustive
@pytest.mark.parametrize("fault", FAULTS)
def test_a_planted_fault_is_found(fault):
    assert studied(FAULTS[fault]).objections


@pytest.mark.exhaustive
def test_five_of_six_unseen_faults_are_found():
    missed = [name for name, fault in UNSEEN.items() if not studied(fault).objections]
    assert set(missed) <= {"law with sigma2 without 1/delta"}


@pytest.mark.exhaustive
@pytest.mark.parametrize("seed", [1, 2, 3])
@pytest.mark.parametrize(("name", "convex"), TRUE)
def test_a_true_law_raises_no_alarm(name, convex, seed):
    study = studied(Planted(name, convex=convex), seed)
    assert study.objections == [] and study.runs_tested >= 5 and len(study.exponents) >= 5


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "letter", "claimed", "true"),
    [("law with sqrt(tau)", "tau", 0.5, 1), ("law without drift", "zeta2", 0, 0.5), ("law with 1/n^2", "n", -2, -1)],
)
def test_a_wrong_exponent_is_named(fault, letter, claimed, true, monkeypatch):
    exponent, objections = probed(FAULTS[fault], letter, monkeypatch)
    assert exponent.growth is Growth.STEEPER and f" in {letter}, " in objections[0]
    assert (exponent.bound, exponent.measured) == pytest.approx((claimed, true), abs=0.2)
    exponent, objections = probed(Planted(FAULTS[fault].name), letter, monkeypatch)
    assert exponent.growth is Growth.AGREES and objections == []


@pytest.mark.slow
def test_broken_code_lies_above_the_bound(monkeypatch):
    _, objections = probed(FAULTS["code never averages"], "zeta2", monkeypatch)
    assert "times the bound on the hard function" in objections[0]


@pytest.mark.slow
def test_a_cautious_law_is_no_fault(monkeypatch):
    exponent, objections = probed(Planted("dd_ef_sgd", [("L*tau", "L*tau**2")]), "tau", monkeypatch)
    assert exponent.growth is Growth.FLATTER and objections == []


@pytest.mark.slow
def test_a_law_that_is_flat_only_at_first_is_no_fault(monkeypatch):
    exponent, objections = probed(Planted("dd_ef_sgd", [("L*tau", "L*(tau + 64)")]), "tau", monkeypatch)
    assert exponent.near < 0.3 < 0.8 < exponent.measured and objections == []


@pytest.mark.slow
def test_a_loose_term_that_hides_a_letter_is_no_fault(monkeypatch):
    loose = Planted("local_sgd", [("3.3*gamma*sigma2", "20*gamma*zeta2_star/mu + 3.3*gamma*sigma2")])
    exponent, objections = probed(loose, "H", monkeypatch)
    assert max(exponent.near, exponent.bound) < 0.5 < 0.9 < exponent.measured and objections == []


@pytest.mark.slow
def test_local_steps_are_tested_where_the_workers_must_be_equal(monkeypatch):
    wrong = Law.from_text(
        "local_sgd", "D*(1 - gamma*mu)**(k*H**2)", "1/(4*L)", conditions=(sp.Eq(sp.Symbol("zeta2_sup"), 0),)
    )
    _, objections = probed(wrong, "H", monkeypatch)
    assert "times the bound on the hard function, with H=8" in objections[0]


@pytest.mark.slow
def test_unknown_constants_do_not_save_a_step_that_diverges(monkeypatch):
    law = replace(FAULTS["code keeps the error twice"].law(), has_constants=False)
    exponent, objections = probed(law, "1/delta", monkeypatch)
    assert exponent.growth is Growth.UNREACHED and "diverge on the hard function at every step size" in objections[0]


@pytest.mark.slow
def test_a_bound_without_mu_has_the_exponent_of_gradient_descent(monkeypatch):
    exponent, objections = probed(law_of_claim(claims()["rates.1"]), "L/mu", monkeypatch)
    assert exponent.growth is Growth.AGREES and objections == []


@pytest.mark.exhaustive
def test_no_true_claim_of_the_catalogue_is_contradicted():
    verdicts = {}
    for claim in claims().values():
        with suppress(vr.Unsupported, vr.UsageError):
            if claim.expect == "holds" and law_of_claim(claim):
                verdicts[claim.id] = vr.compare(claim=claim, latency="100ms").verdict
    assert len(verdicts) >= 12 and [name for name, verdict in verdicts.items() if verdict == "disagrees"] == []


@pytest.mark.slow
def test_a_bound_on_an_averaged_iterate_is_refused():
    with pytest.raises(vr.Unsupported, match="average iterate"):
        vr.compare(claim="khaled_2020.thm5", problem="hard")


@pytest.mark.slow
@pytest.mark.parametrize(("share", "is_above"), [(1, False), (0.5, True)])
def test_noise_alone_puts_no_run_above_an_exact_bound(share, is_above):
    """The bound is a share of the stationary error of SGD, so half of all means lie above the exact one."""
    bed = Testbed(get_problem("hard(mu=1, sigma2=1)"), convex=True, target=0.1)
    gamma = 0.5
    exact = gamma / (4 * (2 - gamma))
    runners = [Runner(get_method("gd"), "distance", "last", seed=seed) for seed in range(10)]
    excesses = [runner.excess(bed, {}, share * exact, Promise(gamma, 60)) for runner in runners]
    assert [excess > 1 for excess in excesses] == [is_above] * 10


def curve_of(errors):
    errors = np.array([errors], float)
    return Curve(np.arange(errors.shape[1]), errors, errors, eps=1.0, period=1)


def test_an_accuracy_must_last():
    assert curve_of([9, 9, 9, 9, 0.5, 0.5, 0.5, 0.5]).needed() == 4
    assert curve_of([9, 9, 9, 9, 0.5, 9, 9, 9]).needed() == math.inf
    assert curve_of([9, 9, 9, 9, 9, 9, 9, 0.5]).needed() == math.inf


def test_a_running_mean_from_few_records_is_exact_on_a_line():
    terms = np.linspace(10, 1, 13)[None]
    assert running_mean(terms[:, ::4], 4)[0, 1:] == pytest.approx([terms[0, :k].mean() for k in (4, 8, 12)])


def test_tuning_takes_no_step_at_which_the_workers_drift_apart():
    bed = Testbed(get_problem("quadratic(n=8, zeta2_star=1)"), convex=True, target=1e-3)
    runner = Runner(get_method("d_psgd"), "distance", "last", options={"topology": "ring", "engine": "numpy"})
    assert runner.tuned(bed, {}, runner.eps(bed)).gamma == 0.5  # the ring is stable up to 2/3
