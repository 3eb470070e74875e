"""Every bound that a paper's record declares is obtained again, and accepted by the checker."""

import pytest

import verify_rates as vr
from verify_rates.checks._by_theorem.scope import Source, kept_of, scope_of
from verify_rates.proofs_check.rates import certificate_of, check_rate
from verify_rates.solvers.method import get_method
from verify_rates.theory.claims import FOR_ALL_PARAMETERS, FOR_GIVEN_VALUES, Bounded, claims, papers
from verify_rates.theory.lyapunov._stored import stored_theorem

OPTIMISERS = {slug: module.PAPER.optimiser for slug, module in papers().items() if module.PAPER.optimiser}
BOUNDED = {slug: one.bounded for slug, one in OPTIMISERS.items() if one.bounded and one.bounded.kind}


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
    assert check_rate(certificate_of(vr.rate(method, dict(bounded.hyper), **bounded.assumptions)))
    return method.name


@pytest.mark.slow
@pytest.mark.parametrize("slug", BOUNDED)
def test_a_declared_bound_is_proved_and_names_its_variant(slug):
    optimiser, bounded = OPTIMISERS[slug], BOUNDED[slug]
    is_the_optimiser = method_with_the_bound(slug, bounded) == optimiser.method
    has_its_values = all(
        name in optimiser.chosen or bounded.hyper.get(name) == value for name, value in optimiser.hyper.items()
    )
    assert bounded.variant or (is_the_optimiser and (has_its_values or not bounded.assumptions))


def test_a_record_has_a_bound_or_a_reason():
    assert Bounded(theorem="gd.strong").kind == Bounded(claim="acco.3").kind == FOR_ALL_PARAMETERS
    assert Bounded(claim="acco.3", assumptions={"mu": 0.1}).kind == FOR_GIVEN_VALUES
    assert not Bounded(reason="None is known.").kind
    for given in ({}, {"variant": "Another."}, {"theorem": "gd.strong", "reason": "None is known."}):
        with pytest.raises(vr.UsageError, match="give one of these"):
            Bounded(**given)
