"""A claim passes only on what was varied, and it is never blamed for a value that the search chose."""

from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.checks._attacks.growth.coverage import describe_unused_constant
from verify_rates.checks._attacks.quantifiers.choices import choices
from verify_rates.checks._attacks.tested_symbols import idle_symbols, unsettled_symbols, why_no_pass
from verify_rates.checks._base.arithmetic import formula
from verify_rates.checks._base.verdicts import PASSES, Verdict

EXACT = vr.Setting("smooth", per_worker=True)
NOISY = vr.Setting("smooth", noise=True, per_worker=True)


class Model(NamedTuple):
    x: vr.Shared


class WithMemory(NamedTuple):
    x: vr.Shared
    v: vr.PerWorker


class Step(NamedTuple):
    gamma: float


class Falling(NamedTuple):
    c: float


class Lazy(NamedTuple):
    gamma: float
    p: float


@vr.method(state=Model, hyper=Step)
def unit_steps(s, w, h, t):
    return Model(s.x - h.gamma * vr.rescale(w, vr.mean(w, vr.grad(w, s.x)), 1, 1))


@vr.method(state=Model, hyper=Falling)
def falling_steps(s, w, h, t):
    return Model(s.x - h.c / (t + 1) * vr.mean(w, vr.grad(w, s.x)))


@vr.method(state=WithMemory, hyper=Lazy)
def lazy_gradients(s, w, h, t):
    g = vr.grad(w, s.x)
    v = g if t == 0 else vr.each(w, h.p, g, s.v)
    return WithMemory(s.x - h.gamma * vr.mean(w, v), v)


def own_distance(s, w, h):
    return vr.sqnorm(w, s.x - vr.optimum(w))


def claim(method, **fields):
    usual = {"measure": "grad_norm", "take": "mean", "setting": NOISY, "source": "derived"}
    return vr.Claim("theirs.1", "A theorem.", method=method, **usual | fields)


def checked(stated):
    return vr.check([stated], jobs=1).results[0]


def linear_count(factor):
    fields = {"measure": "distance", "take": "last", "when": ("mu > 0",), "setting": vr.Setting(per_worker=True)}
    return claim("gd", steps=f"O({factor}*log(1/eps))", exists={"gamma": "gamma <= 1/L"}, **fields)


def asynchronous_count(factor):
    steps = f"O(L*F0*{factor}/eps + L*F0*sigma2/(n*eps**2))"
    return claim("async_sgd", steps=steps, exists={"gamma": ""}, when=("tau >= 1",))


@pytest.fixture(autouse=True)
def without_proofs(monkeypatch):
    monkeypatch.setenv("VERIFY_RATES_PROOF_SECONDS", "0")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "ranges", "reason"),
    [
        ({"bound": "sigma2/n"}, {"n": [1, 2]}, "n only went from 1 to 2"),
        ({"bound": "sigma2/n"}, {"n": [1, 25]}, ""),
        ({"bound": "sigma2/n", "when": ("n <= 3",)}, {"n": [1, 2]}, ""),
        ({"bound": "sigma2/n", "setting": vr.Setting(n=2, noise=True)}, {"n": [2, 2]}, ""),
        ({"bound": "sigma2"}, {"n": [1, 2]}, ""),
        ({"bound": "kappa*R2"}, {"mu": [0.5, 1]}, "mu/L only went from 0.5 to 1"),
        ({"bound": "kappa*R2"}, {"mu": [0, 1]}, ""),
        ({"bound": "R2", "when": ("gamma <= 1/(L*H)",)}, {"H": [1, 1]}, "H was always 1"),
        ({"bound": "O(1/N)", "when": ("gamma <= 1/(L*H)",)}, {"H": [1, 2]}, ""),
    ],
)
def test_a_narrow_range_blocks_a_pass_unless_the_claim_asks_for_it(fields, ranges, reason):
    answer = why_no_pass(claim("local_sgd", **fields), {"ranges": ranges, "not_tried": []})
    assert answer.removeprefix("no run beat the bound, but ") == reason


@pytest.mark.slow
def test_a_growth_that_no_problem_had_blocks_a_pass():
    stated = claim("gd", bound="F0", setting=vr.Setting(noise=True, noise_growth=True))
    assert "never mattered" in why_no_pass(
        stated, {"ranges": {}, "not_tried": [describe_unused_constant("noise_growth")]}
    )


@pytest.mark.slow
def test_the_symbols_of_untested_terms_and_limits_are_named():
    stated = claim("local_sgd", bound="L*F0/N + sigma2/n", when=("gamma <= 1/(L*H)", "mu >= 0"))
    terms = [{"term": "L*F0/N", "is_tested": True}, {"term": "sigma2/n", "is_tested": False}]
    assert idle_symbols(stated, {"terms": terms}) == ["H", "n", "sigma2"]


def test_a_failure_at_a_long_delay_stays_open_until_runs_test_the_delay():
    term = {"is_tested": True, "tested_letters": {}, "untested_letters": {"tau": []}}
    assert [unsettled_symbols({"tau": tau}, {"terms": [term]}) for tau in (1, 9)] == [[], ["tau"]]
    assert not unsettled_symbols({"tau": 9}, {"terms": [term, term | {"tested_letters": {"tau": [1, 100]}}]})


@pytest.mark.slow
def test_a_chosen_step_size_has_a_value_where_the_bound_underflows():
    step = next(choices(linear_count("sqrt(kappa)")))["gamma"]
    assert formula(step)({"L": 1, "mu": 1e-8, "kappa": 1e8, "N": 1e9}) == pytest.approx(0.999)


@pytest.mark.slow
def test_the_whole_search_does_not_take_a_falling_mean_for_a_standstill():
    """The descent lemma gives this order, with C = 1e6."""
    stated = claim(unit_steps, measure="grad_l2", bound="O(F0/(gamma*N) + L*gamma)/1e6", setting=EXACT)
    report = vr.check([stated], jobs=1, seed=1)
    assert report.results[0].verdict is Verdict.INCONCLUSIVE
    assert "@vr.theorem" in str(report)


@pytest.mark.exhaustive
def test_a_speed_up_does_not_pass_on_two_workers():
    stated = claim(
        falling_steps,
        measure=own_distance,
        take="last",
        lets={"c": "1/mu"},
        bound="sigma2/(n**2*mu**2*N) + O(1/N**(3/2))",
        when=("mu > 0", "N large enough"),
        setting=vr.Setting(noise=True, per_worker=True),
    )
    report = vr.check([stated], jobs=1)
    assert report.results[0].verdict is Verdict.INCONCLUSIVE
    assert "n only went from 1 to" in str(report)


@pytest.mark.exhaustive
@pytest.mark.parametrize(("factor", "is_true"), [("kappa", True), ("sqrt(kappa)", False)])
def test_no_step_size_accelerates_gradient_descent(factor, is_true):
    assert (checked(linear_count(factor)).verdict in PASSES) == is_true


@pytest.mark.exhaustive
def test_a_theorem_needs_no_condition_because_our_first_step_size_fails():
    fields = {"exists": {"gamma": ""}, "when": ("p > 0", "p <= 1"), "setting": EXACT}
    result = checked(claim(lazy_gradients, steps="O(Max(L_i)*F0/(p*eps))", **fields))
    assert result.verdict in PASSES
    assert "should state" not in result.message


@pytest.mark.thinned(1)
@pytest.mark.exhaustive
@pytest.mark.parametrize(("factor", "is_true"), [("tau", True), ("sqrt(tau)", False)])
def test_a_shorter_step_size_saves_only_the_true_count(factor, is_true):
    result = checked(asynchronous_count(factor))
    assert (result.verdict in PASSES) == is_true, result.message


@pytest.mark.parametrize(
    ("limit", "verdicts"),
    [
        pytest.param("sqrt(delta)", [Verdict.INCONCLUSIVE, Verdict.REFUTED], marks=pytest.mark.slow),
        pytest.param("delta", PASSES, marks=pytest.mark.exhaustive),
    ],
)
def test_a_smaller_hidden_constant_does_not_save_a_wrong_power_in_a_step_limit(limit, verdicts):
    """A compressor that sends the share delta delays the gradients by 1/delta steps."""
    setting = vr.Setting("smooth", n=1, compressor="contractive")
    stated = claim("ef_sgd", bound="O(F0/(gamma*N))", when=(f"gamma <= O({limit}/L)",), setting=setting)
    assert checked(stated).verdict in verdicts
