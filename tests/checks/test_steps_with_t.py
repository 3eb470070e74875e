"""A step that computes with t has exact moments in short runs only.  A bound must not pass on these alone."""

from dataclasses import replace
from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.checks._attacks.faces.face import Face, Shape
from verify_rates.checks._attacks.growth.bowls import BowlKind
from verify_rates.checks._attacks.growth.evaluator import Evaluator
from verify_rates.checks._attacks.growth.plane import PlaneEvaluator, PlaneFamily
from verify_rates.checks._attacks.growth.search import search_claim
from verify_rates.checks._attacks.growth.short_runs import ShortRuns
from verify_rates.checks._base.verdicts import Verdict

RATE = "L*R2/N**2 + sqrt(sigma2*R2/(n*N))"


class Models(NamedTuple):
    x: vr.Shared
    z: vr.Shared


class Step(NamedTuple):
    gamma: float


def _accelerated(s, w, gamma, weight):
    between = s.x + weight * (s.z - s.x)
    z = s.z - gamma / weight * vr.mean(w, vr.grad(w, between))
    return Models(x=s.x + weight * (z - s.x), z=z)


@vr.method(state=Models, hyper=Step, start=("x", "z"))
def accelerated_with_t(s, w, h, t):
    return _accelerated(s, w, h.gamma, 2 / (t + 2))


@vr.method(state=Models, hyper=Step, start=("x", "z"))
def accelerated_with_float(s, w, h, t):
    return _accelerated(s, w, h.gamma, 2 / (float(t) + 2))


def too_long(method):
    """With a step that is N times as long as Lan's, the constant is about 0.06 N."""
    return vr.Claim(
        "steps_with_t.too_long",
        "The accelerated rate with noise.",
        method=method,
        measure="function_gap",
        bound=f"C*({RATE})",
        lets={"gamma": f"Min(R2/(N*({RATE})), 1/(2*L))"},
        when=("mu == 0", "zeta2_sup == 0"),
        setting=vr.Setting(noise=True, per_worker=True),
        source="derived",
    )


@pytest.mark.exhaustive
def test_growth_beyond_the_exact_moments_refutes_an_order():
    (result,) = vr.check([too_long(accelerated_with_t)], jobs=1).results
    assert result.verdict is Verdict.REFUTED
    assert "outgrows the bound as N grows" in result.message


@pytest.mark.exhaustive
def test_growth_up_to_the_last_exact_run_is_a_doubt_if_no_long_run_follows():
    finding = search_claim(too_long(accelerated_with_float), is_wide=True)
    assert finding.outcome == "inconclusive"
    assert "the search has reached its limit for N" in finding.reason
    assert "not tried:" in finding.sentence
    assert "exact expectations beyond" in finding.sentence


@pytest.mark.slow
def test_the_gap_is_named_until_long_runs_fill_it():
    claim = replace(too_long(accelerated_with_t), lets={"gamma": "1/(2*L*N**1.5)"})
    exact = Evaluator(Face(claim, ("R2", "sigma2"), Shape.COMMON))
    for decades in (1, 3):
        exact.evaluate(exact.space.origin | {"N": decades})
    evaluators = [exact]
    assert ShortRuns(evaluators).not_tried == ["exact expectations beyond 10 steps"]
    assert ShortRuns(evaluators).doubt(least=5) is None
    for is_noisy, gaps in ((False, ["exact expectations beyond 10 steps with noise"]), (True, [])):
        long = PlaneEvaluator(PlaneFamily(claim, BowlKind.PARABOLA, is_noisy=is_noisy))
        long.set_rounds(2)
        long.evaluate(long.space.origin | {"N": 2})
        evaluators.append(long)
        assert ShortRuns(evaluators).not_tried == gaps
