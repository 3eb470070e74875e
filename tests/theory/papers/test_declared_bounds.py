"""Every bound that a paper's record declares is obtained again, and accepted by the checker."""

from dataclasses import replace
from numbers import Number

import pytest

import verify_rates as vr
from verify_rates.checks._by_theorem.scope import Source, kept_of, scope_of
from verify_rates.proofs_check._writers.rate_certificates import certificate_of, check_rate
from verify_rates.solvers.method import get_method
from verify_rates.theory._lyapunov.rate import rate
from verify_rates.theory._lyapunov.stored import stored_theorem
from verify_rates.theory.claims import FOR_ALL_PARAMETERS, FOR_GIVEN_VALUES, Bounded, claims, papers

OPTIMISERS = {slug: module.PAPER.optimiser for slug, module in papers().items() if module.PAPER.optimiser}
BOUNDED = {slug: one.bounded for slug, one in OPTIMISERS.items() if one.bounded.kind}


def method_with_the_bound(slug, bounded):
    """Its name, once the checker has accepted the proof."""
    if bounded.theorem:
        stored_theorem(bounded.theorem)
        return bounded.theorem.partition(".")[0]
    if bounded.claim:
        claim = claims()[bounded.claim]
        assert claim.id.partition(".")[0] == slug and claim.expect == "holds"
    if not bounded.assumptions:
        assert scope_of(claim, Source(kept_of(claim))).text.startswith(FOR_ALL_PARAMETERS)
        return claim.method
    method = get_method(bounded.method or OPTIMISERS[slug].method)
    assert check_rate(certificate_of(rate(method, dict(bounded.hyper), **bounded.assumptions)))
    return method.name


def test_27_of_the_29_optimisers_declare_a_bound_and_the_others_a_reason():
    assert (len(OPTIMISERS), len(BOUNDED)) == (29, 27)
    assert {slug for slug, one in OPTIMISERS.items() if one.bounded.reason} == {"ab_training", "gtopk"}


@pytest.mark.exhaustive(in_ci=["aet_sgd", "het", "lasgd"])
@pytest.mark.parametrize("slug", BOUNDED)
def test_a_declared_bound_is_proved_and_names_its_variant(slug):
    optimiser, bounded = OPTIMISERS[slug], BOUNDED[slug]
    is_the_optimiser = method_with_the_bound(slug, bounded) == optimiser.method
    values = stored_theorem(bounded.theorem).hyper if bounded.theorem else {}
    if bounded.assumptions:
        values = get_method(bounded.method or optimiser.method).hypers(**bounded.hyper)._asdict()
    fixed = {name: float(value) for name, value in values.items() if isinstance(value, Number)}
    changed = {name for name, value in optimiser.hyper.items() if fixed.get(name, value) != value}
    assert bounded.variant or (is_the_optimiser and changed <= set(optimiser.chosen)), "name the variant"


@pytest.mark.slow
@pytest.mark.parametrize("slug", ["saef", "loscar"], ids=["other values", "another method"])
def test_a_variant_without_its_sentence_is_found_out(monkeypatch, slug):
    monkeypatch.setitem(BOUNDED, slug, replace(BOUNDED[slug], variant=""))
    with pytest.raises(AssertionError, match="name the variant"):
        test_a_declared_bound_is_proved_and_names_its_variant(slug)


def test_a_record_has_a_bound_or_a_reason():
    assert Bounded(theorem="gd.strong").kind == Bounded(claim="acco.3").kind == FOR_ALL_PARAMETERS
    assert Bounded(claim="acco.3", assumptions={"mu": 0.1}).kind == FOR_GIVEN_VALUES
    assert not Bounded(reason="None is known.").kind
    for given in ({}, {"variant": "Another."}, {"theorem": "gd.strong", "reason": "None is known."}):
        with pytest.raises(vr.UsageError, match="give one of these"):
            Bounded(**given)
