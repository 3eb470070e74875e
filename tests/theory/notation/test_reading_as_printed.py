"""A theorem is typed as it is printed, and becomes ordinary formulas with notes on its quantifiers."""

from dataclasses import replace

import pytest

import verify_rates as vr
from verify_rates.checks._attacks.order_semantics import OrderReading
from verify_rates.checks._attacks.quantifiers.check import _changes_the_count
from verify_rates.checks._attacks.quantifiers.choices import choices
from verify_rates.checks._by_theorem.step_size_existence import rate_behind
from verify_rates.errors import UsageError

ROUNDS = {"R": "N/H"}
STEP = {"gamma": "gamma <= 1/L"}


def typed(method="local_sgd", **fields):
    return vr.Claim("mine.1", "A theorem.", method=method, measure="grad_norm", source="derived", **fields)


@pytest.mark.parametrize(
    ("fields", "bound"),
    [
        ({"steps": "O(L*F0/eps + sigma2/eps**2)"}, "O(F0*L/N + sqrt(sigma2/N))"),
        ({"steps": "O(Max(L*F0/eps, sigma2/eps**2))"}, "O(F0*L/N + sqrt(sigma2/N))"),
        ({"steps": "C*F0*(L + sigma2/eps)/eps"}, "O(F0*L/N + sqrt(F0*sigma2/N))"),
        ({"steps": "O(1/epsilon**4)", "bound": "epsilon**2"}, "O(sqrt(1/N))"),
        ({"steps": "O(1/eps**1.5)"}, "O((1/N)**(2/3))"),
        ({"steps": "R = O(A/eps)", "letters": ROUNDS, "lets": {"A": "L*F0"}}, "O(F0*L/(N/H))"),
        ({"steps": "O(kappa*log(1/eps))"}, "O((2 + kappa)**2*exp(-N/(C*kappa)))"),
        ({"steps": "Õ(1/eps)"}, "O(logs/N)"),
        ({"bound": "Otilde(1/N) + O(gamma)"}, "O(logs*(1/N)) + O(gamma)"),
    ],
)
def test_an_order_becomes_a_bound(fields, bound):
    assert typed(**fields).bound == bound


def test_a_term_without_the_accuracy_becomes_a_condition():
    assert typed(steps="O(H + 1/eps)").when == ("N >= O(H)",)


def test_an_explicit_count_is_exact_only_if_the_step_size_follows_the_accuracy():
    assert typed(steps="4/eps").when == ("N >= 4/accuracy",)
    assert typed(steps="N >= 4/eps", lets={"gamma": "eps"}).when == ("N >= 4/accuracy",)
    assert typed(steps="R = 4/eps", letters=ROUNDS, lets={"gamma": "eps"}).lets["N"] == "H*ceiling(4/accuracy)"


@pytest.mark.parametrize(
    ("steps", "limits"),
    [
        ("O(L*F0/eps + sigma2/eps**2)", {}),
        ("O(kappa*log(1/eps) + sigma2/eps)", {}),
        ("O(L*sigma2*F0/eps**2)", {"N": "large"}),
        ("O(sigma2/eps**2 + sqrt(zeta2_sup)/eps**1.5)", {"N": "large"}),
    ],
)
def test_a_count_that_leaves_out_lower_terms_is_about_small_accuracies(steps, limits):
    assert typed(steps=steps).letters.quantifiers.limits == limits


def test_each_exact_order_has_a_constant_of_its_own():
    claim = typed("sgd_momentum", bound="O(1/sqrt(N))", lets={"gamma": "1/Θ(sqrt(N))", "beta": "1 - O(1/sqrt(N))"})
    assert claim.lets == {"gamma": "1/(c_gamma*(sqrt(N)))", "beta": "1 - c_beta*(1/sqrt(N))"}
    assert list(claim.exists) == ["c_gamma", "c_beta"]


def test_a_small_step_size_that_the_bound_ignores_is_chosen():
    when = ("eta sufficiently small",)
    assert list(typed(bound="O(1/N)", when=when, letters={"eta": "gamma"}).exists) == ["gamma"]
    assert not typed(bound="O(1/(eta*N))", when=when, letters={"eta": "gamma"}).exists


def test_a_hidden_limit_does_not_narrow_the_values_that_exist():
    assert typed(steps="O(1/eps)", exists={"gamma": "gamma <= O(1/L)"}).when == ()


def test_an_order_in_the_rounds_alone_hides_their_length():
    assert "H" in OrderReading(typed(steps="R = O(1/eps**2)", letters=ROUNDS)).hidden
    assert "H" not in OrderReading(typed(steps="R = O(1/(H*eps**2))", letters=ROUNDS)).hidden


def test_runs_of_one_length_do_not_refute_a_choice_of_the_rounds():
    assert _changes_the_count(typed(steps="R = O(1/eps)", letters=ROUNDS, exists={"H": "", **STEP}))
    assert not _changes_the_count(typed(steps="R = O(1/eps)", letters=ROUNDS, exists=STEP))


def test_a_choice_keeps_to_its_limits():
    claim = typed(steps="4*L*F0/eps", exists={"gamma": "gamma*L*H <= 1"})
    assert next(choices(claim)) == {"gamma": "Min(2*F0/(N*accuracy), 0.999*(1/(H*L)))"}


@pytest.mark.parametrize(
    ("limit", "is_implied"),
    [
        ("gamma <= 1/(8*L)", True),
        ("gamma <= H/L", True),
        ("gamma <= 1/(L*H)", False),
        ("gamma <= 1/(L*sqrt(N))", False),
        ("gamma >= 1/L", False),
    ],
)
def test_tuning_proves_a_count_only_within_the_claims_own_limit(limit, is_implied):
    claim = typed(steps="O(L*F0/eps + L*sigma2*F0/eps**2)", exists={"gamma": limit})
    assert bool(rate_behind(claim)) == is_implied


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"steps": 100}, "steps is a text"),
        ({"steps": "N <= 1/eps"}, "steps is a text"),
        ({"steps": "H = 1/eps"}, "the number of steps N"),
        ({"steps": "1/eps", "exists": ["gamma"]}, "exists gives the conditions"),
        ({"steps": "1/eps", "exists": {"gamma": 1}}, "is neither"),
        ({"steps": "1/eps", "exists": {"L": ""}}, "L is neither"),
        ({"steps": "1/eps", "exists": STEP, "lets": {"gamma": "1/L"}}, "keep one of them"),
        ({"steps": "1/eps", "grid": vr.product(N=1)}, "without a grid or runs"),
        ({"steps": "1/eps", "method": "diloco"}, "call the accuracy in steps epsilon"),
        ({"bound": "Õ(1/N"}, "never closed"),
        ({"bound": "O(1/N)", "lets": {"gamma": "Õ(1/N)"}}, "hides a logarithm"),
    ],
)
def test_a_mistake_gets_one_sentence(fields, reason):
    with pytest.raises(UsageError, match=reason):
        typed(**fields)


def test_a_changed_count_is_not_ignored():
    with pytest.raises(UsageError, match="in our notation already"):
        replace(typed(steps="O(1/eps)"), steps="O(1/eps**2)")
