"""An answer of ``check`` gives a true reason, suggests no false repair, and does not hide a search that broke."""

from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates._browse.applicability import _contraction, reading_of
from verify_rates.checks._attacks import default_points, orders
from verify_rates.checks._attacks.attack import attack
from verify_rates.checks._attacks.faces.face import Face
from verify_rates.checks._attacks.growth.evaluator import Evaluator
from verify_rates.checks._attacks.growth.finding import untested
from verify_rates.checks._base.verdicts import PASSES, Verdict
from verify_rates.solvers._step_inspection import instead_of_repeating
from verify_rates.solvers.measures import distance
from verify_rates.solvers.method import get_method
from verify_rates.theory._quadratic.parabolas import Parabolas, Run
from verify_rates.theory._quadratic.two_group_moments import enclose

NONCONVEX = vr.Setting("smooth", noise=True, per_worker=True)
OF_LOCAL_SGD = "4*F0/(gamma*N) + 2*gamma*L*sigma2/n + 8*gamma**2*L**2*H*sigma2"


class OneModel(NamedTuple):
    x: vr.Shared


class OwnModels(NamedTuple):
    x: vr.PerWorker


class Step(NamedTuple):
    gamma: float


class Drawn(NamedTuple):
    gamma: float
    p: float


class Shaken(NamedTuple):
    gamma: float
    std: float


class Soft(NamedTuple):
    gamma: float
    H: int = 4
    a: float = 0.5


class Damped(NamedTuple):
    gamma: float
    a: float = 0.5


def drawn_descent(s, w, h, t):
    return OneModel(x=s.x - h.gamma / h.p * vr.mean(w, vr.sample(w, vr.grad(w, s.x), h.p)))


def descent_in_pairs(s, w, h, t):
    return OwnModels(x=vr.group_mean(w, s.x - h.gamma * vr.grad(w, s.x), 2))


def shaken_descent(s, w, h, t):
    return OneModel(x=s.x - h.gamma * vr.mean(w, vr.add_noise(w, vr.grad(w, s.x), h.std)))


def damped_descent(s, w, h, t):
    return OneModel(x=s.x - h.a * h.gamma * vr.mean(w, vr.grad(w, s.x)))


def softly_averaged(s, w, h, t):
    x = s.x - h.gamma * vr.grad(w, s.x)
    if (t + 1) % h.H == 0:
        x = (1 - h.a) * x + h.a * vr.spread(w, vr.mean(w, x))
    return OwnModels(x=x)


@pytest.fixture(autouse=True)
def without_proofs(monkeypatch):
    monkeypatch.setenv("VERIFY_RATES_PROOF_SECONDS", "0")


def claim_with(method, measure, bound, **fields):
    return vr.Claim("mine.1", "A theorem.", method=method, measure=measure, bound=bound, source="derived", **fields)


def checked(*about, **fields):
    return vr.check([claim_with(*about, **fields)], jobs=1)["mine.1"]


def with_soft_averages(bound, *when):
    method = vr.method(state=OwnModels, hyper=Soft)(softly_averaged)
    when = ("gamma <= 1/(8*L*H)", "a > 0", "a <= 1", *when)
    return checked(method, "grad_norm", bound, take="mean", when=when, setting=NONCONVEX)


@pytest.mark.slow
@pytest.mark.parametrize("n", [4, 10])
def test_a_sample_of_all_workers_is_gradient_descent(n):
    result = checked(
        vr.method(state=OneModel, hyper=Drawn)(drawn_descent),
        "distance",
        "V0",
        lets={"p": "sampled/n"},
        setting=vr.Setting(per_worker=True, shared_minimiser=True),
        grid=vr.product(L=1, mu=0.1, gamma=0.1, n=n, sampled=n, N=1),
    )
    assert result.verdict in (Verdict.HOLDS, Verdict.CERTIFIED)


@pytest.mark.slow
def test_a_false_claim_about_groups_is_refuted():
    method = vr.method(state=OwnModels, hyper=Step)(descent_in_pairs)
    result = checked(method, "distance", "R2/N**2", lets={"gamma": "1/L"}, setting=vr.Setting(per_worker=True))
    assert result.verdict is Verdict.REFUTED


@pytest.mark.slow
def test_a_false_claim_about_added_noise_is_refuted():
    result = checked(
        vr.method(state=OneModel, hyper=Shaken)(shaken_descent),
        "function_gap",
        "(1 - mu/(3*L))**N*F0 + O((sigma2 + d*std**2)/(mu*n**2))",
        lets={"gamma": "1/(3*L)"},
        when=("mu > 0", "std >= 0"),
        setting=vr.Setting("smooth_lojasiewicz", noise=True, per_worker=True),
    )
    assert result.verdict is Verdict.REFUTED
    assert result.replay().reproduced


def test_added_noise_has_exact_moments():
    method = vr.method(state=OneModel, hyper=Shaken)(shaken_descent)
    run = Run(method, method.hypers(gamma=1.0, std=3.0), Parabolas(n=4, sigma2=1.0), 2, distance)
    assert enclose(run)[:2] == pytest.approx((2.5, 2.5))


@pytest.mark.parametrize(("module", "bound"), [(default_points, "R2"), (orders, "O(R2)")])
def test_a_search_without_runs_gives_its_reason(module, bound, monkeypatch):
    monkeypatch.setattr(module, "search_all_problems", lambda *_, **__: untested("it cannot run this word"))
    monkeypatch.setattr(default_points, "usual_points", lambda *_: [])
    monkeypatch.setattr(orders, "_constants_needed_at_points", lambda *_: [])
    result = checked("gd", "distance", bound, lets={"gamma": "1/L"})
    assert result.verdict is Verdict.INCONCLUSIVE
    assert "it cannot run this word" in result.message


@pytest.mark.exhaustive
@pytest.mark.parametrize("bound", ["R2", "O(R2)"])
@pytest.mark.parametrize("fault", [TypeError("a fault"), KeyError("a fault"), ValueError("a fault")])
def test_a_search_that_broke_does_not_pass(bound, fault, monkeypatch):
    def broken(*_):
        raise fault

    monkeypatch.setattr(Evaluator, "_compute_ratios", broken)
    result = checked("gd", "distance", bound, lets={"gamma": "1/L"}, setting=vr.Setting(n=1))
    assert result.verdict is Verdict.INCONCLUSIVE
    assert f"a part of the search broke: {type(fault).__name__}" in result.message


@pytest.mark.slow
def test_an_attack_that_broke_says_so(monkeypatch):
    def broken(*_):
        raise TypeError("a fault")

    monkeypatch.setattr(Face, "fitted", broken)
    claim = claim_with("gd", "distance", "O(R2)", lets={"gamma": "1/L"}, setting=vr.Setting(n=1))
    assert "a part of the search broke" in attack(claim, points=3).sentence


@pytest.mark.exhaustive(in_ci=["(10*N**3)-verdicts1"])
@pytest.mark.parametrize(("divisor", "verdicts"), [("1", PASSES), ("(10*N**3)", [Verdict.REFUTED])])
def test_the_control_sees_an_explicit_term_beside_an_order(divisor, verdicts):
    result = checked(
        "delayed_sgd",
        "distance",
        f"(1 - gamma*mu/2)**N*R2/{divisor} + O(gamma*L*tau*R2/{divisor})",
        when=("gamma <= O(1/L)", "gamma*L*tau <= 1/4", "mu > 0"),
        setting=vr.Setting("quadratic", per_worker=True),
    )
    assert result.verdict in verdicts


@pytest.mark.exhaustive
def test_bounded_gradients_do_not_hide_the_bias_of_local_steps():
    when = ("gamma <= O(1/L)", "H == 4", "G2 <= 3")
    setting = vr.Setting("smooth", per_worker=True)
    result = checked("local_sgd", "grad_norm", "O(1/N**(3/10))", take="mean", when=when, setting=setting)
    assert result.verdict is Verdict.REFUTED


@pytest.mark.exhaustive
def test_noise_sends_workers_with_one_function_into_different_valleys():
    assert with_soft_averages(OF_LOCAL_SGD, "zeta2_sup == 0").verdict not in PASSES


@pytest.mark.exhaustive
def test_the_table_has_the_largest_ratio_of_the_search():
    when = ("gamma <= 1/(8*L*H)", "zeta2_sup == 0")
    result = checked("local_sgd", "grad_norm", OF_LOCAL_SGD, take="best", when=when, setting=NONCONVEX)
    assert result.tightness >= result.tested["largest"] > 0.2


@pytest.mark.exhaustive
def test_a_source_with_a_term_for_heterogeneity_is_not_asked_for_identical_functions():
    result = with_soft_averages(f"{OF_LOCAL_SGD} + 16*gamma**2*L**2*H**2*zeta2_sup")
    assert result.verdict is Verdict.REFUTED
    assert "identical functions" not in result.question


@pytest.mark.slow
@pytest.mark.parametrize("letter", ["a", "rho"])
def test_a_report_calls_a_parameter_of_the_method_so(letter, tmp_path):
    claim = claim_with(
        vr.method(state=OneModel, hyper=Damped)(damped_descent),
        "grad_norm",
        f"2*F0/({letter}*gamma*N)",
        take="mean",
        letters={"rho": "a"} if letter == "rho" else {},
        setting=vr.Setting("smooth", per_worker=True),
        grid=vr.product(L=1, gamma=1, a=0.5, N=2),
    )
    vr.write_html(vr.check([claim], jobs=1), tmp_path / "report.html")
    page = (tmp_path / "report.html").read_text(encoding="utf-8")
    assert "a parameter of the method" in page
    assert "free constant" not in page


def test_a_method_with_rounds_is_told_which_switch_makes_them_repeat():
    diloco = get_method("diloco")
    advice = instead_of_repeating(diloco, diloco.hypers(gamma=0.1), 1)
    assert "with adam=0 it repeats" in advice
    assert "rounds=" not in advice


@pytest.mark.slow
def test_show_gives_that_reason():
    assert "adam=0" in reading_of(_contraction, get_method("diloco")).says
