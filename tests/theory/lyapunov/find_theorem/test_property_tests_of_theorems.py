"""A theorem that the tool has proved passes its own property test, and a damaged copy fails it."""

from dataclasses import fields, replace

import pytest
from hypothesis import HealthCheck, Phase, given, settings

import verify_rates as vr
from verify_rates.checks._attacks.growth.comparison_claims import claim_of_law
from verify_rates.testing import assert_holds, cases
from verify_rates.theory._lyapunov.stored import stored_names, stored_theorem
from verify_rates.theory._time_complexity.theorem_law import law_of_theorem

RUNS = "runs on quadratic"


def as_claim(name):
    """A claim's mean is over all steps.  A bound on the mean over the rounds implies one on the best step."""
    theorem = stored_theorem(name)
    law = law_of_theorem(theorem)
    made = claim_of_law(law, theorem.method)
    record = {one.name: getattr(made, one.name) for one in fields(vr.Claim)}
    record["lets"] = {name: str(value) for name, value in law.numbers.items()} | made.lets
    record["setting"] = replace(made.setting, one_matrix=theorem.said.one_matrix)
    if "H" in theorem.method.hyper._fields:
        record["when"] += ("N % H == 0",)
        record["take"] = "best" if made.take == "mean" else made.take
    return vr.Claim(**record)


def counted_cases(strategy, count):
    """The cases that pass and decide something."""
    counted = []

    @settings(
        max_examples=count,
        deadline=None,
        derandomize=True,
        phases=[Phase.generate],
        suppress_health_check=list(HealthCheck),
    )
    @given(strategy)
    def run(case):
        assert_holds(case)
        counted.append(case)

    run()
    return counted


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", stored_names())
def test_a_stored_theorem_passes(name):
    assert any(case.values for case in counted_cases(cases(as_claim(name)), 8))


@pytest.mark.exhaustive(in_ci=["gossip_sgd.strong"])
@pytest.mark.parametrize("name", ["diana.nonconvex", "ef21.strong", "gossip_sgd.strong"])
def test_runs_get_the_compressor_and_the_graph_of_a_theorem(name):
    true = as_claim(name)
    assert len(counted_cases(cases(true).filter(lambda case: case.by == RUNS), 3)) == 3
    damaged = replace(true, bound=f"({true.bound})/1e12")
    with pytest.raises(AssertionError, match="fails at"):
        counted_cases(cases(damaged).filter(lambda case: case.by == RUNS), 10)


@pytest.mark.slow
def test_runs_get_an_absolute_compressor():
    true = vr.Claim(
        "cgd.absolute",
        "The descent lemma, with the errors of noise and compression.",
        method="cgd",
        measure="grad_norm",
        take="mean",
        bound="2*F0/(gamma*N) + 2*sigma2 + 2*Delta2",
        when=("gamma <= 1/L",),
        setting=vr.Setting("smooth", noise=True, per_worker=True, compressor="absolute"),
        source="derived",
    )
    assert counted_cases(cases(true).filter(lambda case: case.by == RUNS), 2)
