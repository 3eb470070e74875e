"""Every step that can be run gets searched, also under a paper's own assumption and with weighted workers."""

import json
import math
import subprocess
import sys
from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.checks._attacks.small_problems import search
from verify_rates.checks._attacks.small_problems.search import find_worst_run, search_small_problems
from verify_rates.checks._base.verdicts import Verdict, outcome
from verify_rates.checks.reports._counterexamples.text_and_script import in_words, script_of
from verify_rates.checks.reports.witness import stored

EXACT = vr.Setting("smooth", per_worker=True)
NOISY = vr.Setting("smooth", noise=True, per_worker=True)
WEIGHTED = vr.Setting("smooth", noise=True, per_worker=True, weights=True)


class Model(NamedTuple):
    x: vr.Shared


class Models(NamedTuple):
    x: vr.PerWorker


class Step(NamedTuple):
    gamma: float


class Clipping(NamedTuple):
    gamma: float
    c: float


@vr.method(state=Model, hyper=Step)
def normalised_mean(s, w, h, t):
    return Model(s.x - h.gamma * vr.rescale(w, vr.mean(w, vr.grad(w, s.x)), 1, 1))


@vr.method(state=Model, hyper=Clipping)
def clipped_by_each(s, w, h, t):
    return Model(s.x - h.gamma * vr.mean(w, vr.rescale(w, vr.grad(w, s.x), 0, h.c)))


@vr.method(state=Models, hyper=Step)
def in_pairs(s, w, h, t):
    return Models(vr.group_mean(w, s.x - h.gamma * vr.grad(w, s.x), 2))


@vr.method(state=Model, hyper=Step)
def proximal_descent(s, w, h, t):
    return Model(vr.prox(w, s.x - h.gamma * vr.mean(w, vr.grad(w, s.x)), h.gamma, of="h"))


@vr.method(state=Model, hyper=Step)
def with_a_root(s, w, h, t):
    return Model(s.x - math.sqrt(h.gamma) * vr.rescale(w, vr.mean(w, vr.grad(w, s.x)), 1, 1))


def clipped_length(s, w, h):
    return min(math.sqrt(vr.sqnorm(w, vr.mean(w, vr.grad(w, s.x)))), 1000)


def dissimilarity(x, w, *, B):
    g = vr.full_grad(w, x)
    return vr.sqnorm(w, g) - B**2 * vr.sqnorm(w, vr.mean(w, g))


def distance_of_gradients(x, w):
    g = vr.full_grad(w, x)
    return vr.sqnorm(w, g - vr.spread(w, vr.mean(w, g))) ** 0.5


def claim(method, bound, setting=EXACT, **more):
    more = {"measure": "grad_norm", "take": "mean"} | more
    return vr.Claim("theirs.1", "A theorem.", method=method, bound=bound, setting=setting, source="derived", **more)


@pytest.fixture(autouse=True)
def short_runs(monkeypatch):
    monkeypatch.setattr(search, "WORK", {8: 0.6, 64: 0.8})


LONG_STEP = {"when": ("gamma <= 1/L",)}
COMPOSITE = vr.Setting("f: smooth_strongly_convex + h: convex", per_worker=True)
# A claim with a place for one term, a term with which it is true, and one with which it is false.
PAIRS = {
    "normalised": (
        lambda term: claim(normalised_mean, f"F0/(gamma*N) + L*gamma/2 + {term}", NOISY, measure="grad_l2"),
        "2*sqrt(sigma2/n)",
        "0",
    ),
    "groups": (
        lambda term: claim(
            in_pairs, f"2*F0/(gamma*N) + {term}", vr.Setting(n=4, per_worker=True), when=("gamma <= 1/(2*L)",)
        ),
        "100*N**2*zeta2_sup",
        "0",
    ),
    "a sum": (
        lambda term: claim(
            proximal_descent, f"R2/({term}*gamma*N)", COMPOSITE, measure="function_gap", take="last", **LONG_STEP
        ),
        "2",
        "20",
    ),
    "weights": (
        lambda term: claim("gd", f"2*F0/(gamma*N) + gamma*L*sigma2*{term}", WEIGHTED, **LONG_STEP),
        "w2",
        "1/n",
    ),
    "a schedule": (
        lambda term: claim(
            "gd",
            f"(R2 + L**2*(1 + log(N)))/{term}",
            vr.Setting("convex_lipschitz", per_worker=True),
            measure="function_gap",
            take="best",
            lets={"gamma": "1/sqrt(t + 1)"},
        ),
        "sqrt(N)",
        "N**2",
    ),
    "a sample": (
        lambda term: claim(
            "gd",
            f"2*F0/(gamma*N) + gamma*L*G2/{term}",
            when=("gamma <= 1/(L*B**2)", "B >= 1"),
            assume={"G2": dissimilarity},
            domain={"sampled": (1, 2)},
        ),
        "sampled",
        "n**2",
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", PAIRS)
def test_a_true_bound_is_approached_and_not_beaten(name):
    theorem, true, _ = PAIRS[name]
    found = search_small_problems(theorem(true))
    assert not found.refutation
    assert not found.doubt
    assert found.coverage.largest > 0.1
    assert found.coverage.notices_damage


@pytest.mark.slow
@pytest.mark.parametrize("name", PAIRS)
def test_a_false_bound_has_a_witness_that_replays_and_a_script(name, tmp_path):
    theorem = PAIRS[name][0](PAIRS[name][2])
    witness = search_small_problems(theorem).refutation.witness
    assert vr.replay(json.loads(json.dumps(stored(theorem.id, witness))), theorem).reproduced
    (tmp_path / "run.py").write_text(script_of(theorem, witness))
    ran = subprocess.run([sys.executable, tmp_path / "run.py"], capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stderr
    assert ("meets the assumption dissimilarity(x, B=" in in_words(theorem, witness)) == bool(theorem.assume)


@pytest.mark.slow
@pytest.mark.parametrize("measure", ["grad_l2", clipped_length])
def test_a_step_or_a_measure_that_needs_plain_numbers_is_searched(measure):
    found = search_small_problems(claim(with_a_root, "F0/(sqrt(gamma)*N)", measure=measure))
    assert found.refutation.witness["kind"] == "small"


@pytest.mark.exhaustive
def test_an_order_is_refuted_if_the_method_comes_to_rest_elsewhere():
    bound = "O(F0/(gamma*N) + (F0/(gamma*N*c))**2)"
    result = vr.check([claim(clipped_by_each, bound, take="best", **LONG_STEP)])["theirs.1"]
    assert result.verdict is Verdict.REFUTED
    assert "comes to rest" in result.message
    assert result.replay().reproduced


@pytest.mark.exhaustive
def test_an_order_is_refuted_along_a_ray_and_a_large_constant_is_not():
    assert (
        "gamma"
        in search_small_problems(
            claim(normalised_mean, "O(F0/(gamma*N) + L*gamma**2)", measure="grad_l2")
        ).coverage.direction
    )
    large = search_small_problems(claim(normalised_mean, "O(F0/(gamma*N) + L*gamma)/1e6", measure="grad_l2"))
    assert not large.refutation
    assert large.coverage.largest > 1e5


@pytest.mark.exhaustive
def test_a_bound_that_no_run_comes_near_does_not_pass():
    blind = claim(normalised_mean, "1e9*N**3*(F0/(gamma*N) + L*gamma)", measure="grad_l2")
    result = vr.check([blind])["theirs.1"]
    assert result.verdict is Verdict.INCONCLUSIVE
    assert "blind" in result.message


@pytest.mark.exhaustive
def test_weighted_workers_are_never_certified_by_a_proof_for_equal_ones():
    report = vr.check([PAIRS["weights"][0]("w2")])
    assert report["theirs.1"].verdict is Verdict.CONSISTENT
    assert "need workers of equal weight" in str(report)


@pytest.mark.slow
def test_an_estimated_constant_raises_a_doubt_and_refutes_nothing():
    found = search_small_problems(
        claim(clipped_by_each, "F0/(gamma*N) + z**2/100", assume={"z": distance_of_gradients}, **LONG_STEP)
    )
    assert not found.refutation
    assert "is an estimate" in found.doubt


@pytest.mark.slow
def test_the_worst_run_keeps_to_given_values():
    values = {"L": 1, "F0": 1, "gamma": 0.5, "N": 20, "n": 2}
    check = find_worst_run(claim(normalised_mean, "F0/10", measure="grad_l2"), values)
    assert outcome(check) is Verdict.REFUTED
    assert check.witness["point"].items() >= values.items()


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"assume": dissimilarity}, "assume is a dict"),
        ({"assume": {"tau2": 1.0}}, "must be a function of x and w"),
        ({"assume": {"L": dissimilarity}}, "L has a meaning already"),
        ({"assume": {"B": dissimilarity}}, "cannot be an argument"),
        ({"assume": {"tau2": dissimilarity}, "grid": vr.product(N=1)}, "leave out grid"),
        ({"setting": WEIGHTED, "runs": ("quadratic",)}, "need workers of equal weight"),
    ],
)
def test_a_wrong_assumption_gets_one_sentence(fields, message):
    with pytest.raises(vr.UsageError, match=message):
        claim("gd", "F0", **fields)
