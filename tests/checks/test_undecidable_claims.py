"""A count, or a claim whose values exist, is refused or left undecided where a verdict could be wrong."""

import math

import pytest

import verify_rates as vr
from verify_rates.checks._attacks.growth.transients import falls_ever_faster
from verify_rates.checks._attacks.quantifiers.admissibility import is_allowed
from verify_rates.checks._attacks.quantifiers.check import _Game
from verify_rates.checks._attacks.quantifiers.choices import choices
from verify_rates.checks._attacks.quantifiers.rays import covers_untried_values, threshold
from verify_rates.checks._attacks.quantifiers.sweep import sweep_values
from verify_rates.checks._base.arithmetic import formula
from verify_rates.checks._base.verdicts import PASSES, Verdict
from verify_rates.checks._by_theorem.step_size_existence import rate_behind
from verify_rates.errors import UsageError

STEP = {"gamma": "gamma <= 1/L"}
SGD = "O(L*F0/eps + L*sigma2*F0/(n*eps**2))"
NONCONVEX = {"measure": "grad_norm", "take": "mean", "setting": vr.Setting("smooth", noise=True, per_worker=True)}
# The step size 2/(L + mu) attains this rate.
SHARP = {"bound": "((L - mu)/(L + mu))**(2*N)*R2", "exists": {"gamma": ""}, "when": ("mu > 0", "N >= 10")}
# 25000*kappa*log(R2/eps) steps suffice.
SHORT_STEPS = {"steps": "O(L/mu*log(R2/eps))", "lets": {"gamma": "1/(50000*L)"}, "when": ("eps < R2/2", "mu > 0")}
# The error is at most exp(-20*(N**0.01 - 1))*R2.
SLOW_START = {"gamma": "1/(L*(t + 1)**0.99)", "mu": "L/10"}


def typed(**fields):
    usual = {"method": "gd", "measure": "distance", "setting": vr.Setting(per_worker=True)}
    return vr.Claim("mine.1", "A theorem.", source="derived", **usual | fields)


def verdict_of(**fields):
    return vr.check([typed(**fields)], jobs=1)["mine.1"].verdict


@pytest.mark.parametrize(
    ("steps", "reason"),
    [
        ("L*F0/(4*eps) + O(sigma2/eps**2)", "explicit terms"),
        ("C*L*F0/eps + sigma2/eps**2", "explicit terms"),
        ("Max(1/eps, O(1/eps**2))", "explicit terms"),
        ("L*log(C/eps)", "explicit terms"),
        ("O(1/eps**C)", "must be a factor"),
        ("(1/eps)**O(1)", "must be a factor"),
        ("O(exp(C*L)/eps)", "must be a factor"),
        ("O((C/eps)**n)", "must be a factor"),
        ("O(kappa*sqrt(log(1/eps)))", "from a constant"),
        ("O(kappa*sqrt(1 + log(1/eps)))", "from a constant"),
        ("O(kappa*log(log(1/eps)))", "from a constant"),
        ("O(1/(eps*log(1/eps)))", "from a constant"),
        ("N**2 = O(log(1/eps)**2)", "a multiple such as N/H"),
    ],
)
def test_a_count_that_would_be_misread_is_refused(steps, reason):
    with pytest.raises(UsageError, match=reason):
        typed(steps=steps)


@pytest.mark.parametrize(
    ("fields", "bound"),
    [
        ({"steps": "T*n = O(L*F0/eps)", "letters": {"T": "N"}}, "O(F0*L/(N*n))"),
        ({"steps": "N/H = O(L*R2/eps)", "method": "local_sgd"}, "O(L*R2/(N/H))"),
        ({"steps": "N + 1 = O(1/eps)"}, "O(1/(N + 1))"),
        ({"steps": "O(1/eps)", "bound": "(L + 1)*eps"}, "O((L + 1)*(1/N))"),
        ({"steps": "L*O(1/eps) + C1/eps**2"}, "O(L/N + sqrt(1/N))"),
        ({"steps": "O(sqrt(log(1/eps))/eps)"}, "O(1/N*log(N + 2)**(1/2))"),
    ],
)
def test_the_parts_of_a_count_stay_together(fields, bound):
    assert typed(**fields).bound == bound


def test_hidden_logarithms_multiply_every_term():
    steps = formula(typed(steps="Õ(1/eps) + Õ(1)", lets={"gamma": "eps"}).lets["N"])
    assert steps({"c_steps": 1, "accuracy": 1e-3}) == math.ceil(1001 * math.log(1002.001) ** 2)


@pytest.mark.slow
def test_a_defined_letter_need_not_be_a_probability():
    fields = {"steps": SGD, "exists": {"gamma": "gamma <= 1/(L*p)"}, **NONCONVEX}
    assert rate_behind(typed(**fields))
    assert not rate_behind(typed(**fields, lets={"p": "n"}))


def test_a_choice_must_meet_its_conditions_everywhere():
    claim = typed(steps=SGD, exists={"gamma": "0.5 <= gamma*L <= 1"}, **NONCONVEX)
    assert not is_allowed(claim, {"gamma": "Min(1/L, sqrt(n*F0/(L*sigma2*N)))"})
    assert is_allowed(claim, next(choices(claim)))


@pytest.mark.parametrize(("when", "expected"), [((), False), (("N >= L",), True), (("N large enough",), True)])
def test_a_choice_is_tested_only_where_the_claim_applies(when, expected):
    assert is_allowed(typed(bound="O(R2)", exists=STEP, when=when), {"gamma": "1/N"}) == expected


@pytest.mark.slow
def test_conditions_that_cannot_be_met_do_not_pass():
    claim = typed(bound="R2", exists={"gamma": "1 <= gamma <= 1/L"})
    (answer,) = _Game(claim, 0, list).checks()
    assert "no formula was found for gamma" in answer.message


@pytest.mark.slow
@pytest.mark.parametrize(("bound", "is_false"), [(SHARP["bound"], False), (f"{SHARP['bound']}/1000", True)])
def test_a_sharp_step_size_may_lie_between_two_that_were_tried(bound, is_false):
    adversary = _Game(typed(**SHARP | {"bound": bound}), 0, list).adversary
    sweep = sweep_values(adversary, {"L": 1.0, "mu": 0.32, "R2": 1.0, "zeta2_star": 0.0, "n": 1, "N": 10})
    assert sweep.ratio > threshold(adversary)
    assert covers_untried_values(adversary, sweep) == is_false


@pytest.mark.parametrize(
    ("error", "is_faster"),
    [
        (lambda N: math.exp(-20 * N**0.01), True),
        (lambda N: math.exp(-200 * N**0.001), True),
        (lambda N: math.log(N) / math.sqrt(N), False),
        (lambda N: N**-0.5, False),
        (lambda N: 1 / math.log(N), False),
    ],
)
def test_an_exponent_that_rises_steadily_has_not_settled(error, is_faster):
    errors = [error(10.0**decades) for decades in range(4, 8)]
    assert falls_ever_faster(errors) == is_faster


@pytest.mark.thinned(1)
@pytest.mark.exhaustive(in_ci=["fields0"])
@pytest.mark.parametrize(
    "fields",
    [
        SHARP,
        SHORT_STEPS,
        {"bound": "O(R2/N**0.6)", "lets": SLOW_START},
        {"bound": "O(5*R2/N**0.6)", "lets": SLOW_START},
    ],
)
def test_a_true_claim_is_not_refuted(fields):
    assert verdict_of(**fields) is not Verdict.REFUTED


@pytest.mark.exhaustive(in_ci=["fields1"])
@pytest.mark.parametrize(
    "fields",
    [
        {"steps": SGD, "exists": {"gamma": "0.5 <= gamma*L <= 1"}},
        {"steps": "n*N = O(L*F0/eps + sigma2/eps)", "lets": {"gamma": "1/L"}},
    ],
)
def test_long_steps_keep_a_floor_of_noise(fields):
    assert verdict_of(**fields, **NONCONVEX) not in PASSES
