"""A claim whose values exist passes with one choice, and is refuted only if every value has a bad problem."""

import json
from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.checks._attacks.quantifiers.check import _Game
from verify_rates.checks._attacks.quantifiers.rays import refute_every_value, stays_bad_in_the_limit
from verify_rates.checks._base.verdicts import PASSES, Verdict

NONCONVEX = vr.Setting("smooth", noise=True, per_worker=True)
STEP, ANY_STEP = {"gamma": "gamma <= 1/L"}, {"gamma": ""}
SGD = "O(L*F0/eps + L*sigma2*F0/(n*eps**2))"
STRONGLY_CONVEX = {
    "measure": "distance",
    "take": "last",
    "setting": vr.Setting(noise=True, per_worker=True),
    "when": ("mu > 0",),
    "exists": STEP,
}
ROOT_OF_N = {"lets": {"gamma": "sqrt(n/N)/L"}, "when": ("N large enough",)}
SMALL_STEPS = {"method": "local_sgd", "when": ("gamma small enough",)}
MOMENTUM = {"method": "sgd_momentum", "exists": {"gamma": "", "beta": "0 <= beta < 1"}}
LOCAL = {"method": "local_sgd", "letters": {"R": "N/H"}, "exists": ANY_STEP}


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


def normalised_descent(s, w, h, t):
    return State(x=s.x - h.gamma * vr.rescale(w, vr.mean(w, vr.grad(w, s.x)), 1, 1))


# Each true theorem beside a damaged copy.
PAIRS = {
    "an order": ({"exists": STEP}, {"steps": SGD}, {"steps": SGD.replace("(n*", "(n**2*")}),
    "an explicit count": (
        {"exists": STEP},
        {"steps": "4*L*F0/eps + 8*L*sigma2*F0/(n*eps**2)"},
        {"steps": "4*L*F0/eps + 0.01*L*sigma2*F0/(n*eps**2)"},
    ),
    "the leading term": (
        {"exists": STEP},
        {"steps": "O(L*sigma2*F0/(n*eps**2))"},
        {"steps": "O(L*sigma2*F0/(n*eps**1.5))"},
    ),
    "a step of the order of the accuracy": (
        {"lets": {"gamma": "Θ(eps)"}},
        {"steps": "O(1/eps**2)"},
        {"steps": "O(1/eps)"},
    ),
    "a step of an exact order": (
        {"lets": {"gamma": "Θ(sqrt(n/N))"}},
        {"bound": "O(1/sqrt(n*N))"},
        {"bound": "O(1/(n*N))"},
    ),
    "a linear rate": (
        STRONGLY_CONVEX,
        {"steps": "Õ(L/mu + sigma2/(n*mu**2*eps))"},
        {"steps": "Õ(L/mu + sigma2/(n*mu**2*sqrt(eps)))"},
    ),
    "a condition number": (
        STRONGLY_CONVEX | {"setting": vr.Setting(per_worker=True)},
        {"steps": "O(L/mu*log(1/eps))"},
        {"steps": "Õ(sqrt(L/mu))"},
    ),
    "hidden logarithms": ({"lets": {"gamma": "1/(L*sqrt(N))"}}, {"bound": "Õ(1/sqrt(N))"}, {"bound": "Õ(1/N)"}),
    "a large N": (ROOT_OF_N, {"bound": "3*(L*F0 + sigma2)/sqrt(n*N)"}, {"bound": "3*(L*F0 + sigma2)/(n*sqrt(N))"}),
    "a small step": (
        SMALL_STEPS,
        {"bound": "4*F0/(gamma*N) + 2*gamma*L*(sigma2 + zeta2_sup)"},
        {"bound": "4*F0/(gamma*N) + 2*gamma**2*L**2*(sigma2 + zeta2_sup)"},
    ),
    "a step that is not linear": (
        {"method": normalised_descent, "measure": "grad_l2", "setting": vr.Setting("smooth", n=1), "exists": ANY_STEP},
        {"steps": "4*L*F0/eps**2"},
        {"steps": "0.01*L*F0/eps**2"},
    ),
    "rounds": (
        LOCAL,
        {"steps": "R = O(L*F0*(sigma2/(n*H*eps**2) + (sqrt(zeta2_sup) + sqrt(sigma2/H))/eps**1.5 + 1/eps))"},
        {"steps": "R = O(L*F0*(sigma2/(n*H*eps**2) + sqrt(sigma2/H)/eps**1.5 + 1/eps))"},
    ),
}
# The damaged copies of these stay undecided.
UNDECIDED = ("a step of the order of the accuracy", "a condition number", "a small step", "a step that is not linear")
QUICK = ("an explicit count", "hidden logarithms")


def claim_with(**fields):
    usual = {"method": "gd", "measure": "grad_norm", "take": "mean", "setting": NONCONVEX}
    if callable(fields.get("method")):
        fields["method"] = vr.method(state=State, hyper=Hyper)(fields["method"])
    return vr.Claim("mine.1", "A theorem.", source="derived", **usual | fields)


def checked(**fields):
    return vr.check([claim_with(**fields)], jobs=1)["mine.1"]


def adversary_of(**fields):
    return _Game(claim_with(**fields), 0, list).adversary


@pytest.mark.thinned(2)
@pytest.mark.exhaustive
@pytest.mark.parametrize("name", PAIRS)
def test_a_true_theorem_passes(name, monkeypatch):
    monkeypatch.setenv("VERIFY_RATES_PROOF_SECONDS", "0")
    common, true, _ = PAIRS[name]
    assert checked(**common, **true).verdict in PASSES


@pytest.mark.thinned(1)
@pytest.mark.exhaustive(in_ci=["hidden logarithms"])
@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=pytest.mark.slow if name in QUICK else pytest.mark.exhaustive) for name in PAIRS]
)
def test_a_damaged_theorem_does_not_pass(name):
    common, _, damaged = PAIRS[name]
    result = checked(**common, **damaged)
    assert result.verdict is (Verdict.INCONCLUSIVE if name in UNDECIDED else Verdict.REFUTED)
    assert name in UNDECIDED or result.replay().reproduced


@pytest.mark.exhaustive
@pytest.mark.parametrize(("power", "is_true"), [(2, True), (1.5, False)])
def test_a_step_size_and_a_momentum_are_chosen_together(power, is_true):
    result = checked(steps=SGD.replace("eps**2", f"eps**{power}"), **MOMENTUM)
    assert (result.verdict in PASSES) == is_true


@pytest.mark.exhaustive
def test_a_refutation_says_which_values_it_tried(tmp_path):
    common, _, damaged = PAIRS["an explicit count"]
    report = vr.check([claim_with(**common, **damaged)], jobs=1, attack="2 points")
    result = report["mine.1"]
    tried = result.witness["tried"]["gamma"]
    assert min(tried) < 1e-4
    assert max(tried) == 1
    assert f"each of the {len(tried)} allowed values" in result.message
    assert "allowed values" in str(report)
    assert result.attack is None
    assert json.loads(json.dumps(report.to_dict()))["claims"][0]["checks"][-1]["kind"] == "choices"
    vr.write_html(report, tmp_path / "report.html")
    assert "for some gamma" in (tmp_path / "report.html").read_text(encoding="utf-8")


@pytest.mark.slow
@pytest.mark.parametrize(("factor", "is_false"), [(8, False), (0.001, True)])
def test_one_good_step_size_saves_a_count(factor, is_false):
    adversary = adversary_of(steps=f"4*L*F0/eps + {factor}*L*sigma2*F0/(n*eps**2)", exists=STEP)
    constants = {"L": 1.0, "F0": 1.0, "sigma2": 1.0, "zeta2_star": 0.0, "n": 1, "accuracy": 0.01}
    constants["N"] = round(401 + factor * 1e4)
    assert adversary.worst(constants | {"gamma": 1.0}).ratio > 10
    assert bool(refute_every_value(adversary, constants)) == is_false


@pytest.mark.slow
def test_a_run_that_is_bad_only_for_a_small_n_refutes_no_limit():
    constants = {"L": 1.0, "F0": 1.0, "sigma2": 0.0, "zeta2_star": 0.0, "n": 100, "N": 4}
    for bound, is_false in (("3*(L*F0 + sigma2)/sqrt(n*N)", False), ("3*(L*F0 + sigma2)/(n*sqrt(N))", True)):
        adversary = adversary_of(bound=bound, **ROOT_OF_N)
        assert adversary.worst(constants).ratio > 10
        assert stays_bad_in_the_limit(adversary, constants, {"N": "large"}) == is_false


@pytest.mark.exhaustive
def test_a_tuned_proof_certifies_a_count(monkeypatch):
    monkeypatch.delenv("VERIFY_RATES_PROOF_SECONDS")  # other tests turn the proofs of claims off
    result = checked(steps=SGD, exists=STEP)
    assert result.verdict is Verdict.CERTIFIED
    assert "by tuning gamma in the proved bound O(F0/(N*gamma) + L*gamma*sigma2/n)" in result.scope
    assert result.certificates


@pytest.mark.exhaustive
def test_a_count_for_every_short_step_is_asked_whether_it_means_one():
    result = checked(steps=SGD, when=("gamma <= 1/L",))
    assert result.verdict is Verdict.REFUTED
    assert "exists={'gamma': 'gamma <= 1/L'}" in result.question
