"""A theorem is typed as its paper prints it, and is answered in three sentences."""

import copy
import itertools
import pickle
import subprocess
import sys
from dataclasses import replace
from typing import NamedTuple

import hypothesis
import numpy as np
import pytest

import verify_rates as vr
from verify_rates import testing
from verify_rates._pages.claim_markdown import formula_rows, letters_as_typed
from verify_rates.checks._attacks.faces.face import faces_of
from verify_rates.checks._attacks.points.arenas import Exact, arenas
from verify_rates.checks._base.ties import require_ties
from verify_rates.checks._by_runs.parabolas import check_parabolas
from verify_rates.errors import UsageError
from verify_rates.solvers.measures import consensus_error, distance
from verify_rates.solvers.method import REGISTRY, get_method
from verify_rates.theory._quadratic.parabolas import Parabolas, Run, sample
from verify_rates.theory._quadratic.two_group_moments import enclose
from verify_rates.theory.claims import claims

NOISY = vr.Setting(functions="smooth", noise=True, per_worker=True)
LETTERS = {"T": "N", "N": "n", "tau": "H", "r": "sampled", "eta": "gamma", "sigma": "sqrt(sigma2)"}


def theorem(bound="2*F0/(eta*T) + B1*eta", method="local_sgd", **fields):
    record = {"letters": LETTERS, "lets": {"B1": "L*sigma**2/r"}, "when": ("eta <= 1/L", "tau == 1")} | fields
    return vr.Claim("mine.1", "A.", method, measure="grad_norm", take="mean", bound=bound, source="me", **record)


def test_all_letters_are_replaced_at_once():
    lets = {"B1": "1e-1*sigma", "N2": "B1/N", "eta": "1/sqrt(T)"}
    claim = theorem("N2*N - T", lets=lets, grid=({"T": 4, "N": 2},), domain={"tau": (1, 3)})
    assert claim.bound == "((1e-1*(sqrt(sigma2)))/n)*n - N"
    assert (claim.lets, claim.when) == ({"gamma": "1/sqrt(N)"}, ("gamma <= 1/L", "H == 1"))
    assert (claim.grid, claim.domain) == (({"N": 4, "n": 2},), {"H": (1, 3)})
    for again in (replace(claim), copy.deepcopy(claim), replace(pickle.loads(pickle.dumps(claim)))):
        assert again == claim


def test_a_constant_of_the_paper_may_have_the_name_of_a_letter_of_ours():
    claim = theorem("H*tau", letters={"tau": "H"}, lets={"H": "2*L"}, when=())
    assert (claim.bound, claim.lets) == ("(2*L)*H", {})


def test_rounds_are_whole():
    assert theorem("F0/R", letters={"R": "N / H"}, lets={}, when=()).when == ("N == H*ceiling(N/H)",)


def test_a_report_shows_the_letters_of_the_paper():
    claim = theorem()
    left, definition = formula_rows(claim)
    assert r"\frac1{T}\sum_{t<{T}}" in left and r"B_{1} \eta" in left
    assert definition == r"B_{1} &= \frac{L \sigma^{2}}{r}"
    assert ("N", "workers (our n)") in letters_as_typed(claim)
    assert formula_rows(replace(claim, bound="F0/N")) == [formula_rows(theorem("F0/N", letters={}, lets={}))[0]]


@pytest.mark.slow
def test_a_letter_has_one_meaning_in_the_whole_report(tmp_path):
    claim = vr.Claim(
        "mine.1",
        "The paper's H is the smoothness, and its K are the local steps.",
        method="local_sgd",
        measure="function_gap",
        letters={"H": "L", "K": "H", "M": "n", "R": "N/H", "eta": "gamma", "B": "sqrt(R2)"},
        bound="H*B**2/(100*K*R)",
        setting=vr.Setting(functions="smooth_convex", per_worker=True, shared_minimiser=True),
        grid=vr.product(H=1, K=3, M=2, N=3, eta=0.5),
        source="derived",
    )
    report = vr.check([claim])
    words = report["mine.1"].counterexample
    assert "with eta = 0.5, K = 3." in words
    assert words.endswith("for H = 1, M = 2, R = 1, B = 1.")
    assert ("R", "rounds") in letters_as_typed(claim)
    page = vr.write_html(report, tmp_path / "report.html").read_text(encoding="utf-8")
    assert "the functions are H-smooth and convex" in page
    rule = page.partition("The algorithm")[2].partition("Its code")[0]
    assert all(f"<mi>{letter}</mi>" in rule for letter in "KMη")
    assert "<mi>H</mi>" not in rule


@pytest.mark.parametrize(
    ("fields", "says"),
    [
        ({"letters": "T=N"}, "letters translates"),
        ({"letters": {"T": "N) + (1"}}, "no such pair"),
        ({"letters": {"T": 3}}, "no such pair"),
        ({"lets": {"B1": "B2", "B2": "L"}}, "define B2 before"),
        ({"lets": {"B1": "B1 + 1"}}, "define B1 before"),
        ({"lets": {"B1": "L", "sigma": "1"}}, "cannot be set"),
        ({"lets": {"B1": "L", "eta": "1", "gamma": "2"}}, "set twice"),
        ({"lets": {"B40": "L"} | {f"B{k}": f"B{k + 1}*B{k + 1}" for k in range(39, 0, -1)}}, "more than 2000"),
    ],
)
def test_a_mistake_gets_a_sentence(fields, says):
    with pytest.raises(UsageError, match=says):
        theorem(**fields)


@pytest.mark.parametrize(
    ("bound", "lets", "letter"),
    [
        ("F0/sqrt(T)", {"gamma": "1/(L*sqrt(T))"}, "T"),
        ("F0/(gamma*N) + gamma*tau*sigma2", {"gamma": "1/(L*tau)"}, "tau"),
        ("F0/(eta*N)", {}, "eta"),
        ("F0/(gamma*N) + sigma + sigma2", {}, "sigma"),
    ],
)
def test_two_letters_for_one_quantity_are_not_searched_apart(bound, lets, letter):
    claim = theorem(bound, letters={}, lets=lets, when=(), setting=NOISY)
    with pytest.raises(UsageError, match=f"nothing ties {letter} .* letters="):
        vr.check([claim])
    with pytest.raises(UsageError, match="nothing ties"):
        arenas(claim)


@pytest.mark.parametrize("tie", [{"lets": {"T": "N"}}, {"when": ("T == N",)}, {"lets": {"N": "T"}}])
def test_a_definition_or_an_equation_ties_them(tie):
    assert require_ties(theorem("F0/T", **{"letters": {}, "lets": {}, "when": ()} | tie)) is None


@pytest.mark.parametrize(
    ("bound", "fields"),
    [
        ("H*F0/N", {"lets": {"L": "H"}}),
        ("L*R**2/N", {"when": ("V0 <= R**2",)}),
        ("F0/(eta*N)", {"lets": {"a": "eta/L", "gamma": "a"}}),
        ("F0/T", {"when": ("T <= N",)}),
        ("F0/T", {"lets": {"T": "R*4", "N": "T"}}),
        ("F0/N + sigma", {"when": ("sigma2 <= sigma**2",)}),
        ("(tau + 1/tau)*F0/N", {"domain": {"tau": (1, 4)}}),
    ],
)
def test_a_letter_with_a_meaning_of_its_own_is_not_refused(bound, fields):
    assert require_ties(theorem(bound, "gd", **{"letters": {}, "lets": {}, "when": ()} | fields)) is None


def test_no_formula_is_translated_twice():
    claim = theorem("F0/T", letters={"T": "N", "N": "n"}, lets={}, when=("T >= 2",))
    with pytest.raises(UsageError, match="in our notation already, so N cannot mean n"):
        replace(claim, bound="2*F0/T", letters={"T": "N", "N": "n"})
    assert replace(claim, bound="2*F0/T", letters={"T": "N"}).when == ("N >= 2",)


@pytest.mark.exhaustive
def test_a_witness_that_leaves_an_unnamed_default_raises_a_question():
    fields = {"letters": {}, "lets": {"p": "1", "H": "1"}, "when": ("gamma <= 1/L",), "setting": NOISY}
    report = vr.check([theorem("2*F0/(gamma*N) + L*gamma*sigma2", "fedavg", **fields)])
    assert "With the method's defaults (lets={'alpha': '1.0'}) no counterexample was found" in report.details()


def test_the_catalogue_ties_its_letters():
    bounds = [claim for claim in claims().values() if claim.bound and not (claim.check or claim.not_checkable)]
    assert {require_ties(claim) for claim in bounds} == {None}


def test_no_more_workers_are_drawn_than_there_are():
    claim = theorem(setting=NOISY)
    domain = Exact(claim).domain
    usual = domain.own[0] | {"gamma": 0.5, "H": 1, "n": 2}
    assert [domain.has(usual | {"sampled": size}) for size in (2, 3)] == [True, False]
    face = faces_of(claim)[0]
    assert [bool(face.case(face.plain | {"n": 2, "sampled": size})) for size in (2, 3)] == [True, False]


@pytest.mark.parametrize("n", [1, 2])
def test_a_probability_that_is_not_the_share_of_the_sample_is_no_evidence(n):
    point = {"L": 1, "mu": 1, "gamma": 0.5, "H": 1, "alpha": 1, "N": 2, "sampled": n, "p": 0.01}
    with pytest.raises(UsageError, match="make it 1"):
        check_parabolas(theorem(method="fedavg", setting=NOISY), Parabolas(n=n, sigma2=1), point)


# --- sampled workers ---


class State(NamedTuple):
    x: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float
    p: float


@pytest.fixture
def only_drawn_ones_move():
    @vr.method(state=State, hyper=Hyper)
    def only_drawn_ones_move(s, w, h, t):
        x = s.x - h.gamma * vr.sample(w, vr.grad(w, s.x), h.p)
        return State(x=(x + vr.spread(w, vr.mean(w, x))) / 2)

    yield only_drawn_ones_move
    REGISTRY.pop("only_drawn_ones_move")


PROBLEM = Parabolas(n=5, high=1.0, low=0.25, x0=1.0, zeta2_star=2.0)


def enumerated(step, measure):
    """The mean over all sequences of three samples of two workers."""
    curvatures, slopes = (np.repeat(one, PROBLEM.sizes) for one in ([PROBLEM.high, PROBLEM.low], PROBLEM.offsets()))
    samples = [np.isin(range(5), drawn) for drawn in itertools.combinations(range(5), 2)]
    values = []
    for sequence in itertools.product(samples, repeat=3):
        x = np.ones(5)
        for drawn in sequence:
            x = step(x, 0.5 * drawn * (curvatures * x + slopes))
        values.append(x.mean() ** 2 if measure is distance else x.var())
    return np.mean(values)


@pytest.mark.slow
@pytest.mark.parametrize("case", ["mean", "each", "sample", "differences"])
def test_the_expectation_over_samples_is_exact(case, only_drawn_ones_move):
    measure = consensus_error if case == "differences" else distance
    if case in ("mean", "each"):
        method = get_method("local_sgd" if case == "mean" else "fedavg")
        expected = enumerated(lambda x, moves: x - moves.sum() / 2, measure)
    else:
        method = only_drawn_ones_move
        expected = enumerated(lambda x, moves: (x - moves + (x - moves).mean()) / 2, measure)
    hyper = method.hypers(gamma=0.5, **{} if case == "mean" else {"p": 0.4})
    run = Run(method, hyper, PROBLEM, 3, measure, sampled=2, sampled_means=case == "mean")
    assert enclose(run)[0] == pytest.approx(expected, rel=1e-12)
    values = sample(run, 20_000, 0, 1e9).values
    assert abs(values.mean() - expected) < 5 * values.std() / np.sqrt(values.size)


@pytest.mark.slow
def test_a_sample_of_all_workers_has_the_worst_case_of_no_sample():
    def lower(**sample):
        problem = {"functions": "smooth", "measure": "grad_norm", "initial": "function_gap", "n": 2, "sigma2": 1}
        worst = vr.worst_case("gd", {"gamma": 0.1}, steps=2, **problem, **sample)
        assert worst.instance.replay() == pytest.approx(worst.lower, rel=1e-4)
        return worst.lower

    assert lower(sampled=2) == pytest.approx(lower(), rel=1e-4)


@pytest.mark.slow
def test_a_review_says_that_the_compressor_is_random():
    claim = vr.Claim(
        "theirs.3",
        "The floor falls with the square of the number of workers.",
        method="cgd",
        measure="distance",
        bound="(1 - gamma*mu)**N * R2 + 2*gamma*omega*zeta2_star/(mu*n**2)",
        when=("gamma <= 1/(L*(1 + 2*omega/n))", "mu > 0"),
        setting=vr.Setting(per_worker=True, compressor="unbiased"),
        source="their paper, Theorem 3",
    )
    review = vr.check([claim]).details()
    assert "it bounds the expected squared distance after the last step" in review
    assert "and 0 otherwise (drawn anew for each message)" in review


@pytest.mark.exhaustive
def test_a_bound_that_needs_equal_workers_is_answered_in_three_parts(tmp_path):
    report = vr.check([theorem(setting=NOISY)])
    (result,) = report
    verdict, answer = report.details().splitlines()[1:3]
    assert verdict.startswith("mine.1: refuted; the left side is ")
    assert answer.startswith(
        "We checked this statement (me): A. For the method, which we call local_sgd, it bounds the mean over the steps "
        "of the expected squared gradient by 2*F0/(eta*T) + B1*eta, where B1 = L*sigma**2/r, if eta <= 1/L and "
        "tau == 1. As we read it, it is false: the left side is "
    )
    assert "mine.1" not in answer
    assert ". Take two workers" in answer and "draws 1 of them" in answer and "r = 1" in answer
    assert answer.endswith("(zeta2_sup == 0) no counterexample was found: does the source assume that?")
    assert result.replay().reproduced
    (tmp_path / "script.py").write_text(result.script(), encoding="utf-8")
    subprocess.run([sys.executable, tmp_path / "script.py"], check=True)
    page = vr.write_html(report, tmp_path / "report.html").read_text(encoding="utf-8")
    assert page.index("does the source assume that?") < page.index("<summary>The log of the search")


def test_a_property_test_begins_with_the_far_corners():
    deco = claims()["deco.5.per_worker"]
    forgetful = replace(deco, id="mine.1", lets={}, when=("gamma <= delta/(10*L)",), grid=(), runs=())

    @hypothesis.settings(max_examples=1, phases=[hypothesis.Phase.generate], database=None, deadline=None)
    @hypothesis.given(testing.cases(forgetful))
    def holds(case):
        testing.assert_holds(case)

    with pytest.raises(AssertionError, match=r"tau = \d\d"):
        holds()


def test_a_property_test_can_draw_fewer_cases():
    drawn = []

    @testing.for_all(hypothesis.strategies.integers(), max_examples=7)
    def record(number):
        drawn.append(number)

    record()
    assert len(drawn) == 7
