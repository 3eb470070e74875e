"""Each worker may have its own constants, and a paper's assumption may hold for each worker."""

import json
import subprocess
import sys
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates._pages.claim_markdown import typeset
from verify_rates.checks._attacks.quantifiers.admissibility import is_allowed
from verify_rates.checks._attacks.quantifiers.choices import choices
from verify_rates.checks._attacks.small_problems import search
from verify_rates.checks._attacks.small_problems.search import search_small_problems
from verify_rates.checks._base.arithmetic import formula
from verify_rates.checks._base.pieces.problem import USUAL, Small
from verify_rates.checks._base.verdicts import Verdict
from verify_rates.checks._by_runs.parabolas import constants_of
from verify_rates.checks._by_runs.small.premises import Premises
from verify_rates.checks.reports._counterexamples.text_and_script import in_words, script_of
from verify_rates.checks.reports.witness import stored
from verify_rates.errors import UsageError
from verify_rates.theory._quadratic.parabolas import Parabolas

CONVEX = vr.Setting(per_worker=True)
SMOOTH = vr.Setting("smooth", per_worker=True)
NOISY = vr.Setting("smooth", noise=True, per_worker=True)
WEIGHTED = vr.Setting("smooth", noise=True, per_worker=True, weights=True)


class Models(NamedTuple):
    x: vr.PerWorker


class Model(NamedTuple):
    x: vr.Shared


class Step(NamedTuple):
    gamma: float


class Shifted(NamedTuple):
    shift: float


@vr.method(state=Models, hyper=Step)
def each_alone(s, w, h, t):
    return Models(s.x - h.gamma * vr.grad(w, s.x))


@vr.method(state=Model, hyper=Step)
def two_local_steps(s, w, h, t):
    y = vr.spread(w, s.x) - h.gamma * vr.grad(w, s.x)
    return Model(vr.mean(w, y - h.gamma * vr.grad(w, y)))


@vr.method(state=Model, hyper=Step)
def clipped_at_one(s, w, h, t):
    return Model(s.x - h.gamma * vr.mean(w, vr.rescale(w, vr.grad(w, s.x), 0, 1)))


@vr.method(state=Models, hyper=Shifted)
def shifted_solves(s, w, h, t):
    return Models(vr.implicit(w, -h.shift * s.x, -h.shift, {"f": 1}))


def own_distance(s, w, h):
    return vr.sqnorm(w, s.x - vr.spread(w, vr.optimum(w)))


def own_gradients(s, w, h):
    return vr.sqnorm(w, vr.full_grad(w, s.x))


def deviation(x, w):
    return vr.sqnorm(w, vr.grad(w, x) - vr.spread(w, vr.mean(w, vr.full_grad(w, x))))


def gradient_at_the_optimum(x, w):
    g = vr.grad(w, vr.optimum(w))
    return vr.sqnorm(w, g - vr.spread(w, vr.mean(w, g)))


def claim(method, bound, setting=CONVEX, **more):
    more = {"measure": "distance"} | more
    return vr.Claim("theirs.1", "A theorem.", method=method, bound=bound, setting=setting, source="derived", **more)


@pytest.fixture(autouse=True)
def short_runs(monkeypatch):
    monkeypatch.setattr(search, "WORK", {8: 0.8})


SHARED = vr.Setting(per_worker=True, shared_minimiser=True)
MEAN_GRADIENT = {"measure": "grad_norm", "take": "mean"}
LONG_STEP = {"when": ("gamma <= 1/L",)}
# A claim with a place for one term, a term with which it is true, and one with which it is false.
PAIRS = {
    "smoothness": (
        lambda term: claim(each_alone, "R2", SHARED, measure=own_distance, when=(f"gamma <= 2/{term}",)),
        "Max(L_i)",
        "mean(L_i)",
    ),
    "strong convexity": (
        lambda term: claim(each_alone, f"{term}*R2", SHARED, measure=own_distance, **LONG_STEP),
        "mean((1 - gamma*mu_i)**(2*N))",
        "(1 - gamma*Max(mu_i))**(2*N)",
    ),
    "weights and noise": (
        lambda term: claim("gd", f"2*F0/(gamma*N) + gamma*L*{term}", WEIGHTED, **MEAN_GRADIENT, **LONG_STEP),
        "sum(w_i**2*sigma_i**2)",
        "mean(sigma_i**2)/n",
    ),
    "the gaps of the workers": (
        lambda term: claim("gd", f"2*L*(F0 + {term})", SMOOTH, measure=own_gradients, **LONG_STEP),
        "mean(gap_i)",
        "mean(gap_i)/2",
    ),
    "similar Hessians": (
        lambda term: claim(two_local_steps, f"((1 - gamma*mu)**2 + gamma**2*{term})**(2*N)*R2", SHARED, **LONG_STEP),
        "Max(similarity_i)**2 + gamma**2*Max(Q_i)*sqrt(R2)",
        "0 - gamma**2*Max(similarity_i)**2",
    ),
    "bounded noisy gradients": (
        lambda term: claim(
            clipped_at_one,
            "2*F0/(gamma*N) + gamma*L*sigma2/n",
            NOISY,
            when=("gamma <= 1/L", f"Max(G_i) <= {term}"),
            **MEAN_GRADIENT,
        ),
        "1",
        "100",
    ),
    "an assumption for each worker": (
        lambda term: claim(
            "gd",
            f"2*F0/(gamma*N) + gamma*L*{term}",
            SMOOTH,
            assume={"tau2_i": deviation},
            lets={"sampled": "1"},
            **MEAN_GRADIENT,
            **LONG_STEP,
        ),
        "Max(tau2_i)",
        "Min(tau2_i)",
    ),
    "a negative factor": (
        lambda term: claim(
            shifted_solves,
            f"(shift/({term} - shift))**(2*N)*R2",
            SHARED,
            measure=own_distance,
            when=("0 < shift < mu",),
        ),
        "mu",
        "L",
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", PAIRS)
def test_a_true_bound_is_approached_and_not_beaten(name):
    theorem, true, _ = PAIRS[name]
    found = search_small_problems(theorem(true))
    assert not found.refutation
    assert not found.doubt
    assert found.coverage.largest > 0.3


@pytest.mark.slow
@pytest.mark.parametrize("name", PAIRS)
def test_a_false_bound_has_a_witness_that_replays_and_a_script(name, tmp_path):
    theorem = PAIRS[name][0](PAIRS[name][2])
    witness = search_small_problems(theorem).refutation.witness
    assert vr.replay(json.loads(json.dumps(stored(theorem.id, witness))), theorem).reproduced
    (tmp_path / "run.py").write_text(script_of(theorem, witness))
    ran = subprocess.run([sys.executable, tmp_path / "run.py"], capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stderr
    words = in_words(theorem, witness)
    assert ("The workers have" in words) == (name != "a negative factor")
    assert "factor_" not in words


@pytest.mark.thinned(2)
@pytest.mark.exhaustive
@pytest.mark.parametrize("name", PAIRS)
def test_the_whole_check_tells_the_two_apart(name):
    theorem, true, false = PAIRS[name]
    passed, refuted = (vr.check([theorem(term)], jobs=1) for term in (true, false))
    assert passed["theirs.1"].verdict is Verdict.CONSISTENT
    assert refuted["theirs.1"].verdict is Verdict.REFUTED
    assert refuted["theirs.1"].replay().reproduced
    assert "over_workers" not in f"{passed}{refuted}{passed.details()}"


def test_the_constants_are_those_of_a_direct_computation():
    """Three workers, of which one has a valley that the others lack."""
    numbers = {"knots": [[-1], [1], [2], [3]], "apart": [0.6], "tilt": [0], "x0": [1], "heavier": 2, "sigma2": 0.5}
    curvatures = [[[1], [2], [-1], [3], [1]], [[1], [1], [0.5], [1], [1]]]
    problem = Small.from_dict(
        USUAL | numbers | {"kinds": [0, 1, 1], "curvatures": curvatures, "form": "all", "others": []}
    )
    x = np.linspace(-10, 10, 20001)
    ways = np.array(
        [np.clip(x, *ends) - np.clip(0, *ends) for ends in zip([-99, -1, 1, 2, 3], [-1, 1, 2, 3, 99], strict=True)]
    )
    gradients = np.array(curvatures)[..., 0] @ ways + [[0.3], [-0.3]]
    values = np.cumsum(gradients, axis=1) * 1e-3
    spread = (abs(gradients - gradients.mean(axis=0)) ** 2).max(axis=1)
    w2 = 0.5**2 + 2 * 0.25**2
    expected = {
        "L_i": (3, 1),
        "w_i": (0.5, 0.25),
        "zeta_i**2": spread,
        "zeta_star_i": (0.3, 0.3),
        "gap_i": values[:, 10000] - values.min(axis=1),
        "tau2_i": spread + 0.5,
        "own_i": 0.09 + 0.5 * (1 - 2 * np.array([0.5, 0.25]) + w2),
    }
    assume = {"tau2_i": deviation, "own_i": gradient_at_the_optimum}
    for text, (first, second) in expected.items():
        theorem = claim("gd", f"sum({text})", WEIGHTED, assume=assume)
        letters = Premises(theorem).constants(problem, {}) | {"L": 3}
        (definition,) = theorem.lets.values()
        assert value_of(definition, letters) == pytest.approx(first + 2 * second, rel=1e-2), text


def value_of(text, letters):
    return formula(text)({name: np.ravel(value)[0] for name, value in letters.items()})


@pytest.mark.parametrize(
    ("text", "expected"),
    [("mean(L_i)", 1.75), ("Min(mu_i)", 1), ("Max(mu_i)", 4), ("Max(zeta_star_i**2)", 9), ("Max(similarity_i)", 2.25)],
)
def test_one_steep_worker_among_four(text, expected):
    theorem = claim("gd", text)
    letters = constants_of(theorem, Parabolas(n=4, high=4, low=1, zeta2_star=3, lone=True))
    assert value_of(*theorem.lets.values(), letters) == pytest.approx(expected)


def test_a_function_without_a_hessian_has_no_such_constant():
    letters = constants_of(claim("gd", "Max(Q_i)"), Parabolas(n=2, high=4, low=1, kinked=True))
    assert letters["Q_i_factor_1"] == np.inf


def test_calls_may_be_nested_and_take_the_letters_of_the_paper():
    theorem = claim("gd", "sum(p_k*(kappa_k - mean(kappa_k))**2)", letters={"p_k": "w_i"}, lets={"kappa_k": "L_i/mu"})
    letters = constants_of(theorem, Parabolas(n=2, high=3, low=1))
    for name, text in theorem.lets.items():
        letters[name] = value_of(text, letters)
    assert value_of(theorem.bound, letters) == pytest.approx(1)


def test_no_proof_for_equal_workers_certifies_such_a_claim():
    assert claim("gd", "mean(sigma_i**2)", NOISY).only_searched


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"bound": "L_i*R2"}, r"must stand in mean\(...\)"),
        ({"bound": "Max(L_i, 1)*R2"}, "with one argument"),
        ({"bound": "Max(omega_i)"}, "write compressor='unbiased'"),
        ({"bound": "Max(L_i)", "grid": vr.product(N=1)}, "leave out grid"),
        (
            {"bound": "Max(mu_i)", "setting": vr.Setting("f: smooth + h: strongly_convex(mu=mu)")},
            "first function of the sum",
        ),
    ],
)
def test_a_misplaced_constant_gets_one_sentence(fields, message):
    with pytest.raises(UsageError, match=message):
        claim("gd", **fields)


@pytest.mark.exhaustive
@pytest.mark.parametrize(("factor", "verdict"), [(1, Verdict.CONSISTENT), (0.01, Verdict.REFUTED)])
def test_a_mean_over_the_run_moves_to_the_left_side(factor, verdict):
    def less_the_drift(s, w, h, *, L):
        x = vr.mean(w, s.x)
        return vr.sqnorm(w, vr.mean(w, vr.full_grad(w, x))) - factor * L**2 * vr.sqnorm(w, s.x - vr.spread(w, x))

    theorem = claim("local_sgd", "2*F0/(gamma*N)", SMOOTH, measure=less_the_drift, take="mean", **LONG_STEP)
    assert vr.check([theorem], jobs=1)["theirs.1"].verdict is verdict


@pytest.mark.exhaustive
def test_the_page_shows_a_call_over_the_workers_as_it_was_typed(tmp_path):
    theorem = PAIRS["smoothness"][0]("mean(L_i)")
    assert "mean" in typeset(theorem, "2/mean(L_i)")
    assert "max" in typeset(theorem, "2/Max(L_i)")
    vr.write_html(vr.check([theorem], jobs=1), tmp_path / "page.html")
    assert "over_workers" not in (tmp_path / "page.html").read_text(encoding="utf-8")


def test_a_step_size_may_exist_below_a_mean_over_the_workers():
    theorem = claim("gd", "mean(L_i)*R2/N", measure="function_gap", exists={"gamma": "gamma <= 1/mean(L_i)"})
    assert is_allowed(theorem, next(choices(theorem)))
