"""Claims under noise and heterogeneity that grow with the gradient."""

import json
import subprocess
import sys
from dataclasses import replace

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.checks._attacks.small_problems.search import search_small_problems
from verify_rates.checks._base import control
from verify_rates.checks._base.ambiguous_symbols import unused
from verify_rates.checks._base.pieces.assumption_constants import has_own_noise
from verify_rates.checks._base.pieces.problem import Small
from verify_rates.checks._base.pieces.world import Sampling, SideBySide
from verify_rates.checks._base.verdicts import PASSES, Verdict
from verify_rates.checks._by_runs.small.premises import Premises
from verify_rates.checks._by_theorem.scope import Source, scope_of
from verify_rates.checks._evidence import _controlled
from verify_rates.checks._search_limits import why_undecided
from verify_rates.checks.reports._coverage import blind_spots
from verify_rates.checks.reports.result import Result
from verify_rates.checks.reports.witness import replay, stored

NOISY = vr.Setting("smooth", noise=True, per_worker=True)
GROWING = replace(NOISY, noise_growth=True)
DISSIMILAR = vr.Setting("smooth", per_worker=True, dissimilarity=True)


def second_moment(x, w, *, B):
    return vr.sqnorm(w, vr.mean(w, vr.grad(w, x))) - B * vr.sqnorm(w, vr.mean(w, vr.full_grad(w, x)))


def exact_spread(x, w):
    return vr.sqnorm(w, vr.full_grad(w, x))


def noise_at_optimum(x, w):
    return vr.sqnorm(w, vr.grad(w, vr.optimum(w)))


def claim(bound, *when, method="gd", setting=NOISY, **more):
    usual = {"measure": "grad_norm", "take": "mean", "source": "derived"}
    return vr.Claim("theirs.1", "A theorem.", method=method, bound=bound, when=when, setting=setting, **usual | more)


def sgd(*when, setting=GROWING, **more):
    return claim("4*F0/(gamma*N) + 2*gamma*L*sigma2", *when, setting=replace(setting, n=1), **more)


def under_own_condition(limit):
    return claim("2*F0/(gamma*N) + gamma*L*c", limit, "B >= 1", assume={"c": second_moment})


def two_parabolas(**more):
    """The gradients are x + 0.5 and 0.2 x - 0.5."""
    functions = {"knots": [[-1], [1], [2], [3]], "curvatures": [[[1]] * 5, [[0.2]] * 5], "apart": [1], "tilt": [0]}
    return Small.from_dict({"kinds": [0, 1], "form": "all", "x0": [1], "others": [], **functions, **more})


@pytest.mark.slow
def test_the_constants_agree_with_a_fine_grid():
    x = np.linspace(-20, 20, 40_001)
    gradients = np.array([x + 0.5, 0.2 * x - 0.5])
    square, problem = gradients.mean(axis=0) ** 2, two_parabolas(sigma2=0.3, growth=2)
    variance_of_mean = (0.3 + 2 * gradients**2).sum(axis=0) / 4
    own = Premises(under_own_condition("gamma <= 1/L")).constants(problem, {"B_own": 4})
    assert own["c_own"] == pytest.approx((variance_of_mean + square - 4 * square).max())
    unlike = Premises(claim("F0", setting=DISSIMILAR))
    assert unlike.constants(problem, {"dissimilarity": 1})["zeta2_sup"] == pytest.approx(
        (gradients.var(axis=0) - square).max()
    )
    assert unlike.constants(problem, {"dissimilarity": 0.4})["zeta2_sup"] == np.inf


@pytest.mark.slow
def test_the_noise_has_its_stated_mean_and_variance():
    copies = two_parabolas(sigma2=0.3, growth=2, skew=0.25).take(np.zeros(100, int))
    draws = SideBySide(copies, np.random.default_rng(0), "f", Sampling()).grad(np.ones(100))
    for exact, drawn in zip((1.5, -0.3), draws, strict=True):
        noises = np.unique(drawn) - exact
        assert np.array([noises, noises**2]) @ [0.75, 0.25] == pytest.approx([0, 0.3 + 2 * exact**2])


@pytest.mark.slow
def test_only_a_bound_on_the_noise_at_every_point_replaces_sigma2():
    functions = (second_moment, exact_spread, noise_at_optimum)
    assert [has_own_noise(claim("c", assume={"c": one})) for one in functions] == [True, False, False]
    assert not Premises(claim("c + sigma2", assume={"c": second_moment})).noise_may_grow


@pytest.mark.slow
@pytest.mark.parametrize(
    ("make", "advice"),
    [
        (lambda: vr.Setting(noise=True, noise_growth=3), "lets="),
        (lambda: vr.Setting(noise_growth=True), "noise=True"),
        (lambda: sgd("gamma <= 1/(L*noise_growth)", setting=NOISY), "noise_growth=True"),
        (lambda: sgd(grid=vr.product(L=1, N=1, gamma=1)), "leave out grid"),
        (lambda: claim("Max(zeta_i)", setting=DISSIMILAR), "use assume"),
    ],
)
def test_a_growth_is_never_dropped_in_silence(make, advice):
    with pytest.raises(vr.UsageError, match=advice):
        make()


@pytest.mark.slow
def test_a_step_size_that_ignores_a_papers_growth_condition_is_refuted():
    assert search_small_problems(under_own_condition("gamma <= 1/L")).refutation


@pytest.mark.thinned(1)
@pytest.mark.exhaustive
@pytest.mark.parametrize(("limit", "verdict"), [("1/L", Verdict.REFUTED), ("1/(L*B)", Verdict.CONSISTENT)])
def test_the_verdicts_under_a_papers_growth_condition(limit, verdict):
    assert vr.check([under_own_condition(f"gamma <= {limit}")]).results[0].verdict is verdict


@pytest.mark.slow
def test_a_proof_for_constant_noise_does_not_cover_growth(tmp_path):
    constant = scope_of(sgd("gamma <= 1/(2*L)", setting=NOISY), Source({}, 10))
    files = {name: tmp_path / name for name in constant.certificates}
    for name, file in files.items():
        file.write_text(json.dumps(constant.certificates[name]))
    assert scope_of(sgd("gamma <= 1/(2*L)", lets={"noise_growth": "0"}), Source(files))
    assert scope_of(sgd("gamma <= 1/(2*L)", lets={"noise_growth": "9"}), Source(files)) is None


@pytest.mark.slow
def test_a_step_size_that_follows_the_growth_is_proved():
    assert scope_of(sgd("gamma <= 1/(2*L*(1 + M))", letters={"M": "noise_growth"}), Source({}, 10)).is_whole


@pytest.mark.slow
def test_a_bound_in_a_papers_G_and_B_is_proved():
    letters = {"G": "sqrt(zeta2_sup)", "B": "sqrt(1 + dissimilarity)"}
    when = ("gamma <= 1/(16*L*B)", "H == 2", "N % H == 0")
    stated = claim("8*F0/(gamma*N) + 40*(gamma*L*G)**2", *when, method="local_sgd", setting=DISSIMILAR, letters=letters)
    assert scope_of(stated, Source({}, 10)).is_whole


@pytest.mark.exhaustive
def test_a_counterexample_with_growing_noise_can_be_handed_on(tmp_path):
    result = vr.check([sgd("gamma <= 1/L")]).results[0]
    assert result.replay().refutes and "noise_growth = " in result.counterexample
    (tmp_path / "run.py").write_text(result.script())
    subprocess.run([sys.executable, tmp_path / "run.py"], check=True)
    with pytest.raises(vr.UsageError, match="bounds the noise by a constant"):
        replay(stored("theirs.1", result.witness), sgd("gamma <= 1/L", setting=NOISY))


@pytest.mark.exhaustive
def test_a_bound_that_ignores_the_dissimilarity_is_refuted():
    """Without dissimilarity, one local step parts the workers by gamma^2 zeta2_sup at most."""
    more = {
        "method": "local_sgd",
        "measure": "consensus_error",
        "take": "last",
        "lets": {"H": "2"},
        "setting": DISSIMILAR,
    }
    assert search_small_problems(claim("gamma**2*zeta2_sup", "N == 1", **more)).refutation
    true = search_small_problems(claim("gamma**2*(zeta2_sup + dissimilarity*G0)", "N == 1", **more), fraction=0.3)
    assert not true.refutation and true.coverage.largest == pytest.approx(1, abs=0.01)


@pytest.mark.exhaustive
def test_local_sgd_is_certified_under_dissimilarity(monkeypatch):
    monkeypatch.setenv("VERIFY_RATES_PROOF_SECONDS", "10")
    bound, limit = "8*F0/(gamma*N) + 40*gamma**2*L**2*zeta2_sup", "gamma <= 1/(16*L*(1 + dissimilarity))"
    stated = claim(bound, limit, "H == 2", "N % H == 0", method="local_sgd", setting=DISSIMILAR)
    result = vr.check([stated]).results[0]
    assert result.verdict is Verdict.CERTIFIED, result.message


@pytest.mark.slow
@pytest.mark.parametrize(
    ("more", "verdict"),
    [
        ({}, Verdict.INCONCLUSIVE),
        ({"when": ("noise_growth <= 3",)}, Verdict.CONSISTENT),
        ({"lets": {"noise_growth": "3"}}, Verdict.CONSISTENT),
        ({"setting": replace(DISSIMILAR, n=2)}, Verdict.INCONCLUSIVE),
        ({"setting": replace(DISSIMILAR, n=1)}, Verdict.CONSISTENT),
    ],
)
def test_runs_alone_pass_no_claim_about_every_factor_of_growth(more, verdict, monkeypatch):
    monkeypatch.setattr(control, "is_blind", lambda *_: False)
    monkeypatch.setattr(Result, "tested", {"ranges": {}, "not_tried": []})
    passed = Result(replace(sgd("gamma <= 1/L"), **more), Verdict.CONSISTENT, [], "")
    assert _controlled(passed).verdict is verdict


@pytest.mark.exhaustive
def test_a_step_limit_that_forgets_the_dissimilarity_does_not_pass():
    """With the curvatures L and 2 eps - L, local steps drift away from x* unless gamma is of the order eps/(H L^2)."""
    stated = claim(
        "O(F0/(gamma*N) + (gamma*L*H)**2*zeta2_sup)", "gamma <= O(1/(L*H))", method="local_sgd", setting=DISSIMILAR
    )
    assert vr.check([stated], jobs=1).results[0].verdict not in PASSES


@pytest.mark.slow
def test_a_given_factor_of_growth_is_not_called_unused():
    assert not unused(sgd("gamma <= 1/L", lets={"noise_growth": "3"}), [])


@pytest.mark.slow
@pytest.mark.parametrize("scope", ["", "for all parameters at H = 2"])
def test_a_claim_with_a_proof_for_some_values_was_not_only_searched(scope, monkeypatch):
    monkeypatch.setattr(Result, "tested", {"terms": [], "not_tried": [], "runs": 1})
    passed = Result(sgd("gamma <= 1/L"), Verdict.CONSISTENT, [], "", scope=scope)
    assert ("only searched" in " ".join(blind_spots(passed))) == (not scope)


@pytest.mark.slow
@pytest.mark.parametrize("is_tested", [True, False])
def test_a_papers_own_factor_must_stand_in_something_that_was_tested(is_tested):
    stated = under_own_condition("gamma <= 1/(L*sqrt(B))")
    tested = {"terms": [], "limits": [{"limit": stated.when[0], "is_tested": is_tested}]}
    assert ("how it depends on B" in why_undecided(stated, tested, [])) != is_tested
