"""A search that is cut short, or that breaks, never counts as one that has found nothing."""

import pytest

import verify_rates as vr
from verify_rates.checks._base import work_budget
from verify_rates.checks._base.verdicts import Verdict
from verify_rates.checks._by_theorem import scope
from verify_rates.checks._by_worst_case import guard

pytestmark = pytest.mark.slow

TRUE = {"bound": "2*F0/(gamma*N) + gamma*L*sigma2/n", "when": ("gamma <= 1/L",)}


def checked(**fields):
    usual = {"measure": "grad_norm", "take": "mean", "setting": vr.Setting("smooth", noise=True, per_worker=True)}
    return vr.check([vr.Claim("mine.1", "A theorem.", method="gd", source="derived", **usual | fields)], jobs=1)


def broken(*_):
    raise TypeError("a planted fault")


@pytest.mark.parametrize(
    "fields",
    [
        TRUE,
        TRUE | {"bound": "O(F0/(gamma*N) + gamma*L*sigma2/n)"},
        {"steps": "O(L*F0/eps + L*sigma2*F0/(n*eps**2))", "exists": {"gamma": "gamma <= 1/L"}},
    ],
)
def test_a_true_claim_does_not_pass_if_its_search_is_cut_short(fields, monkeypatch):
    monkeypatch.setitem(work_budget.SECONDS, "quick", 0.3)
    report = checked(**fields)
    assert report["mine.1"].verdict is Verdict.INCONCLUSIVE
    assert str(report).startswith(f"INCONCLUSIVE  mine.1: {work_budget.CUT_SHORT}")
    assert "--suite full" in str(report)
    assert "cut short" in report.details()


@pytest.mark.exhaustive
def test_the_search_is_cut_at_the_same_run_each_time(monkeypatch):
    monkeypatch.setitem(work_budget.SECONDS, "quick", 0.3)
    first, second = (checked(**TRUE)["mine.1"].tested["runs"] for _ in range(2))
    assert first == second > 0


@pytest.mark.exhaustive
def test_a_counterexample_stands_if_the_work_ends_after_it(monkeypatch):
    monkeypatch.setitem(work_budget.SECONDS, "quick", 0.5)
    result = checked(bound="2*F0/(gamma*N) + gamma*L*sigma2/sampled", when=("gamma <= 1/L",))["mine.1"]
    assert result.verdict is Verdict.REFUTED
    assert not result.question


def test_a_guard_that_breaks_vouches_for_nothing(monkeypatch):
    monkeypatch.setattr(guard, "_reached", broken)
    exact = {"bound": "2*V0/(gamma*N)", "initial": "function_gap", "setting": vr.Setting("smooth", n=1)}
    result = checked(grid=vr.product(L=1, gamma=0.5, N=1), **exact)["mine.1"]
    assert result.verdict is Verdict.INCONCLUSIVE
    assert "TypeError: a planted fault" in result.message


def test_a_search_for_a_proof_that_breaks_says_so(monkeypatch):
    monkeypatch.setattr(scope, "numbers_of", broken)
    monkeypatch.setenv("VERIFY_RATES_PROOF_SECONDS", "5")
    exact = {"bound": "2*V0/(gamma*N)", "initial": "function_gap", "setting": vr.Setting("smooth", n=1)}
    result = checked(grid=vr.product(L=1, gamma=0.5, N=1), when=("gamma <= 1/L",), **exact)["mine.1"]
    assert not result.scope
    assert "the search for a proof broke: TypeError: a planted fault" in result.message
