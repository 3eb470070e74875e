"""A theorem that the tool has proved passes its own property test, and a damaged copy fails it."""

from dataclasses import replace
from typing import NamedTuple

import pytest
from hypothesis import HealthCheck, Phase, given, settings

import verify_rates as vr
from verify_rates.checks._attacks.growth.comparison_claims import claim_of_theorem
from verify_rates.testing import assert_holds, cases, for_all, problems
from verify_rates.theory._lyapunov.stored import FOLDER, stored_names, stored_theorem

RUNS = "runs on quadratic"


def as_claim(name):
    theorem = stored_theorem(name)
    return claim_of_theorem(theorem, theorem.method)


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


@pytest.mark.thinned(1)
@pytest.mark.exhaustive
@pytest.mark.parametrize("name", stored_names())
def test_a_stored_theorem_passes(name):
    assert any(case.values or "varying" in name for case in counted_cases(cases(stored_theorem(name)), 8))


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


class State(NamedTuple):
    x: vr.Shared
    e: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float


def error_feedback(memory=1, power=1):
    @vr.method(state=State, hyper=Hyper)
    def edited_feedback(s, w, h, t):
        update = memory * s.e + h.gamma**power * vr.grad(w, s.x)
        sent = vr.compress(w, update)
        return State(x=s.x - vr.mean(w, sent), e=update - sent)

    return edited_feedback


@pytest.mark.slow
def test_a_theorem_passes_on_a_faithful_step():
    counted = counted_cases(cases(stored_theorem("ef_sgd.nonconvex"), error_feedback()), 3)
    assert any(case.values for case in counted)


@pytest.mark.slow
@pytest.mark.parametrize("fault", [{"memory": 0}, {"power": 2}])
def test_a_theorem_fails_on_a_faulty_step_in_the_first_case(fault):
    with pytest.raises(AssertionError, match=r"k = \d+: the error is at least 8 times its bound") as failure:
        counted_cases(cases(stored_theorem("ef_sgd.nonconvex"), error_feedback(**fault)), 1)
    assert "case=<edited_feedback.bound at extreme" in "".join(failure.value.__notes__)


@pytest.mark.slow
def test_a_theorem_that_no_claim_can_state_is_tested_on_parabolas():
    (case,) = counted_cases(cases(stored_theorem("dd_ef_sgd.varying.nonconvex")), 3)
    assert 0 < case.arena.scout({}).lower <= 1


@pytest.mark.slow
def test_what_is_no_theorem_of_the_method_is_refused():
    theorem = stored_theorem("gd.strong")
    with pytest.raises(vr.UsageError, match="hyper-parameters of the theorem"):
        cases(theorem, "local_sgd")
    with pytest.raises(vr.UsageError, match="no conjecture"):
        cases(replace(theorem, certificate=None))
    with pytest.raises(vr.UsageError, match="its own method"):
        cases("proved.gd", "gd")


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_certificate_in_a_file_is_a_theorem(encoding, tmp_path):
    file = tmp_path / "proof.JSON"
    file.write_text((FOLDER / "ef_sgd.nonconvex.json").read_text(), encoding=encoding, newline="\r\n")
    with pytest.raises(AssertionError, match="times its bound"):
        counted_cases(cases(str(file), error_feedback(memory=0)), 1)


@pytest.mark.slow
def test_a_file_that_proves_nothing_is_refused(tmp_path):
    file = tmp_path / "proof.json"
    with pytest.raises(vr.UsageError, match="cannot read the certificate"):
        cases(file)
    for text in "", "[]", (FOLDER / "gd.strong.json").read_text().replace('"gd"', '"ef21"'):
        file.write_text(text)
        with pytest.raises(vr.UsageError, match="is refused"):
            cases(file)


@pytest.mark.slow
@for_all(problem=problems(most_workers=1), max_examples=2)
def test_a_strategy_can_be_named(problem):
    assert problem.n == 1
