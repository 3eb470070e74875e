"""Theorems for all parameters of steps that clip, normalise, take signs or state conditions."""

import copy
import functools
import itertools
import json
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

import bounded_steps as steps
import numpy as np
import pytest
from published import ASKED

import verify_rates as vr
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check._writers.rate_certificates import confirm_rate
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.solvers._operators.measures import size_of
from verify_rates.solvers._tracing.latex import field_symbol
from verify_rates.theory._lyapunov.state_theorem.bound import LetterBound
from verify_rates.theory._lyapunov.state_theorem.monomials import Monomial
from verify_rates.theory._lyapunov.state_theorem.text_parser import value_of
from verify_rates.theory._lyapunov.state_theorem.theorem import theorem_of
from verify_rates.theory._lyapunov.state_theorem.weight import without_weight

FOLDER = Path(__file__).parents[2] / "data" / "with_operators"
NOISY = {"functions": "smooth", "sigma2": 1, "n": 4}
STORED = {
    "signum": ({"beta": 0.9}, {"d": 10}),
    "normalised": ({"beta": 0.9}, {}),
    "scion": ({"beta": 0.9, "rows": 2}, {"d": 8}),
    "clipped": ({"c": 4}, {}),
    "robust_sgd": ({"beta": 0.1}, {"zeta2_sup": 1}),
    "inexact": ({"beta": 0.25}, {}),
}


def found(name, hyper, problem):
    return vr.rate(getattr(steps, name), {"gamma": 0.01} | hyper, **NOISY | problem).formula()


def stored(name):
    return json.loads((FOLDER / f"{name}.json").read_text(encoding="utf-8"))


@functools.cache
def theorem(name):
    return theorem_of(stored(name), getattr(steps, name))


def terms(bound):
    return {(term**1).text() for term in (*bound.start, *bound.floor)}


# --- the search -------------------------------------------------------------------------------------------------------

ROOT = "(1 - beta)^0.5 sigma2^0.5/n^0.5"
FOUND = [
    ("normalised", {"beta": 0.9}, {}, {"gamma L/(1 - beta)", ROOT}),
    ("sign_sgd", {}, {"d": 10}, {"gamma L d", "d^0.5 sigma2^0.5/n^0.5"}),
    ("majority", {}, {"d": 10, "zeta2_sup": 0}, {"gamma L d", "d^0.5 sigma2^0.5"}),
    ("clipped", {"c": 4}, {"L": 8}, {"gamma L sigma2/n", "sigma2^2/(c^2 n^2)"}),
    ("clipped", {"c": 0.25}, {}, {"sigma2/n"}),
    ("clipped_entries", {"c": 4, "beta": 0.9}, {"d": 10}, {"(1 - beta) sigma2/n"}),
]


@pytest.mark.exhaustive(in_ci=["sign_sgd-hyper1-problem1-floor1"])
@pytest.mark.parametrize(("name", "hyper", "problem", "floor"), FOUND)
def test_the_search_finds_the_published_order(name, hyper, problem, floor):
    formula = found(name, hyper, problem)
    assert formula.standing == "proved", formula.why
    assert terms(formula.stated.bound) == {"F0/gamma", *floor}
    assert r"\begin{proof}" in formula.latex()


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("name", "letters"), [("distributed_lion", {"beta_1", "beta_2", "d"}), ("robust_momentum", {"beta", "kappa"})]
)
def test_published_methods_get_all_their_letters(name, letters):
    formula = ASKED[name].rate().formula()
    assert formula.standing == "proved" and set(formula.stated.parameters) == {*letters, "n"}


class Named(NamedTuple):
    lr: float
    radius: float


@pytest.mark.slow
def test_a_threshold_and_a_step_size_may_have_other_names():
    def step(s, w, h, t):
        return steps.Model(x=s.x - h.lr * vr.rescale(w, vr.mean(w, vr.grad(w, s.x)), 0, h.radius))

    method = steps.Method("named", step, steps.Model, Named)
    formula = vr.rate(method, {"lr": 0.01, "radius": 4}, **NOISY).formula()
    assert "sigma2^2/(radius^2 n^2)" in formula.inequality and "lr = gamma" in str(formula)


def _absolute(w, g, h):
    u = vr.free(w, vr.mean(w, g))
    vr.require(w, vr.sqnorm(w, u - vr.mean(w, g)), "<=", h.c)
    return u


@pytest.mark.slow
@pytest.mark.parametrize(
    ("direction", "problem", "why"),
    [
        (lambda w, g, h: vr.rescale(w, vr.mean(w, g), 0, 2), {}, "this threshold: it must be one hyper-parameter"),
        (lambda w, g, h: vr.rescale(w, vr.mean(w, g), h.c / 2, h.c), {}, "a lower threshold"),
        (lambda w, g, h: vr.sign(w, vr.mean(w, g)), {"d": 4, "norm": "max"}, "the max norm"),
        (_absolute, {}, "a stated condition with a constant"),
    ],
)
def test_what_has_no_theorem_is_named(direction, problem, why):
    rate = vr.rate(steps.of_gradients(direction), {"gamma": 0.01}, **NOISY | problem)
    with pytest.raises(vr.Unsupported, match=why):
        rate.formula()


# --- the text ---------------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "lines"),
    [
        ("signum", ["1 <= d, 0 < gamma:", "E||grad f(x_j)||_1 <=", "the dimension is d"]),
        ("normalised", ["gamma and beta, O(L F0/eps^2 + L sigma2 F0/(n eps^4)) steps reach eps\n"]),
        ("scion", ["the dimension is 8", "a vector counts as a 2 by 4 matrix"]),
        ("clipped", ["0 < c, ", "min(||grad f(x_j)||^2, c ||grad f(x_j)||)", "eps >= 12 sigma2^2/(c^2 n^2)"]),
        ("robust_sgd", ["is at most beta times their variance"]),
        ("inexact", ["0 <= beta < 1", "its conditions hold in every run"]),
    ],
)
def test_a_stored_theorem_says_all_that_it_assumes(name, lines):
    assert [line for line in lines if line not in str(theorem(name))] == []


@pytest.mark.slow
def test_the_checker_states_the_weight_and_the_threshold():
    assert confirm_rate(stored("signum"), steps.signum).startswith("for all L > 0, r > 0, 0 <= beta < 1")
    assert confirm_rate(stored("clipped"), steps.clipped).startswith("for all L > 0, c > 0, 1 <= n")
    assert r"c\,\|\nabla f" in theorem("clipped").latex()


def test_the_checker_bounds_the_variance_of_clipped_noise_given_the_past():
    assert "given the past, the noise of a gradient has mean 0 and E||noise||^2 <=" in check_rate(stored("clipped"))


def _near_all(w, g, h):
    u = vr.free(w, vr.mean(w, g))
    vr.require(w, vr.sqnorm(w, g - vr.spread(w, u)), "<=", h.beta * vr.inner(w, u, u))
    return u


@pytest.mark.slow
def test_a_condition_says_that_it_reads_all_workers():
    """One drawn worker always meets this condition, and the bound has no floor."""
    rate = vr.rate(steps.of_gradients(_near_all), {"gamma": 0.01, "beta": 0.1}, functions="smooth", n=8, sampled=1)
    assert rate.floor == 0 and "its conditions are over all workers, drawn or not" in str(rate)
    assert r"\tfrac1n \textstyle\sum_i \|g_i - p\|^2 \le \beta\,\langle p, p \rangle" in rate.latex()


@pytest.mark.slow
def test_the_dimension_and_the_index_of_entries_keep_their_letters():
    assert field_symbol("d") == r"\mathtt{d}" and r"$1 \le d$" in theorem("signum").latex()
    assert size_of("grad_clipped_entries.l").text == "[sum_e min(d_e f(@)^2, l |d_e f(@)|)]"


def test_a_theorem_with_a_second_scale_has_seconds_but_no_order_of_them():
    from verify_rates.theory._time_complexity.answer import InSeconds
    from verify_rates.theory._time_complexity.step_price import StepPricer
    from verify_rates.theory._time_complexity.theorem_law import law_of_theorem

    law = law_of_theorem(theorem("signum"))
    answer = InSeconds(law, StepPricer(compute=1, latency=1, bandwidth=8, size=4))
    values = dict.fromkeys(law.letters, 1.0) | {"sigma2": 0.0, "beta": 0.5}
    best = answer.best(values, 0.1)
    assert law.bound_at(values | {"gamma": best.gamma, "k": best.rounds}) <= 0.1
    assert best.seconds == 6 * best.rounds and not answer.has_order and "signs" in str(answer)


@pytest.mark.slow
def test_the_bound_without_the_weight_is_above_that_of_some_allowed_weight():
    def term(size, **powers):
        return Monomial(powers, Fraction(size))

    limits = [term("1/2", r=1, a=1, L=-1), term(3, r=1, L=-1, n=-1)]
    start = [term(2, F0=1, gamma=-1), term(5, r=1), term(3, sigma2=1, r=-1, a=-1)]
    floor = [term(4, r=1), term("1/3", sigma2=1, a=1, r=-1), term(7, zeta2_sup=1, gamma=2, L=2, r=-3)]
    bound = LetterBound(limits, None, 1, start, floor)
    names = ("a", "L", "n", "F0", "gamma", "sigma2", "zeta2_sup", "k")
    point = dict(zip(names, 10 ** np.random.default_rng(0).uniform(-3, 3, (len(names), 2000)), strict=True))
    least = np.maximum(2 * point["gamma"] * point["L"] / point["a"], point["gamma"] * point["L"] * point["n"] / 3)
    weights = least * np.geomspace(1, 1e14, 1500)[:, None]
    best = value_of(" + ".join(bound.terms()), point | {"r": weights}).min(axis=0)
    ratios = value_of(" + ".join(without_weight(bound, "r").terms()), point) / best
    assert 0.999 < ratios.min() < 1.1


# --- real runs --------------------------------------------------------------------------------------------------------

DIRECTIONS = {
    "signum": lambda v, c: np.sign(v),
    "normalised": lambda v, c: v / np.maximum(np.linalg.norm(v, axis=-1, keepdims=True), 1e-300),
    "clipped": lambda v, c: v / np.maximum(np.linalg.norm(v, axis=-1, keepdims=True) / c, 1),
}
RUNS, ROUNDS = 100, 150


def ratio_of_a_run(name, point, distance, rare):
    """On L|x|^2/2.  The noise is a multiple of (1, ..., 1), which is large with the probability ``rare``."""
    L, c, d, n, beta = (point[letter] for letter in ("L", "c", "d", "n", "beta"))
    rng = np.random.default_rng(0)
    x = np.full((RUNS, d), distance / d**0.5)
    m = np.zeros_like(x)
    sizes = []
    for _ in range(ROUNDS):
        sizes.append(np.sum(L * x * DIRECTIONS[name](L * x, c)) / RUNS)
        coins = rng.binomial(n, rare, (RUNS, 1)) / n - rare
        m = beta * m + (1 - beta) * (L * x - coins * (point["sigma2"] / (d * rare * (1 - rare))) ** 0.5)
        x = x - point["gamma"] * DIRECTIONS[name](m, c)
    k = np.arange(1, ROUNDS + 1)
    bound = value_of(theorem(name).inequality.split(" <= ")[1], point | {"F0": L * distance**2 / 2, "k": k})
    return (np.cumsum(sizes) / k / bound).max()


@pytest.mark.slow
@pytest.mark.parametrize(("L", "c", "d"), [(2.0**10, 1e-3, 25), (2.0**-9, 300.0, 4)])
@pytest.mark.parametrize("name", DIRECTIONS)
def test_runs_stay_below_the_printed_bound_and_come_near_it(name, L, c, d):
    clips = name == "clipped"
    longest = float(theorem(name).limit.subs({s: L for s in theorem(name).limit.free_symbols})) if clips else c / L
    ratios = []
    for share, noise, distance, n, rare in itertools.product((1, 0.01), (0, 0.3, 3), (0.4, 30), (1, 9), (0.5, 0.03)):
        beta = 0.8 * (n > 1 and not clips)
        point = {"L": L, "c": c, "d": d, "n": n, "beta": beta, "gamma": share * longest, "sigma2": (noise * c) ** 2}
        assert theorem(name).covers(point)
        ratios.append(ratio_of_a_run(name, point, distance * c / L, rare))
    assert 0.4 < max(ratios) < 1


# --- edited certificates ----------------------------------------------------------------------------------------------


def edited(name, *changes):
    certificate = copy.deepcopy(stored(name))
    for *path, last, value in changes:
        part = functools.reduce(lambda data, key: data[key], path, certificate)
        if value is None:
            del part[last]
        else:
            part[last] = value(part[last]) if callable(value) else value
    return certificate | {"sha256": seal(certificate)}


def times(factor):
    return lambda formula: f"({formula})*{factor}"


def replaced(old, new):
    def change(data):
        assert old in json.dumps(data)
        return json.loads(json.dumps(data).replace(old, new))

    return change


GAMMA = ("parameters", -1)
FLOOR = ("bound", "floor")
ANY_VECTOR = [
    ("steps", 0, "calls", lambda calls: [*calls, ["compress", [[], []]]]),
    ("steps", 0, "vectors", 0, 0, lambda means: [*means, [5, "1 - L"]]),
]
WRONG = {
    "any vector that L = 1 hides": ("clipped", ANY_VECTOR, "compressor has delta"),
    "no dimension in the bound": ("signum", [(*FLOOR, "d", None), (*FLOOR, "1", "4*r")], "not assumed"),
    "no dimension at all": ("signum", [("problem", "d", None), (*FLOOR, "d", None), (*FLOOR, "1", "4*r")], "dimension"),
    "a larger fixed dimension": ("scion", [("problem", "d", "800"), ("steps", replaced('"2"]', '"20"]'))], "."),
    "a smaller constant": ("signum", [(*FLOOR, "d", times("1/2"))], "multiples of d"),
    "no constant": ("normalised", [(*FLOOR, "1", None)], "multiples of 1"),
    "the weight set to 1": ("normalised", [(*FLOOR, "1", "4*L")], r"unit length\^1"),
    "the weight set to 1/L": ("normalised", [(*FLOOR, "1", "4*r/L")], r"unit L\^1"),
    "a limit without the weight": ("normalised", [(*GAMMA, "highs", replaced("r", "L"))], "a limit of gamma"),
    "a step that is no length": ("normalised", [("scale", "degrees", {})], "a limit of gamma"),
    "no scale": ("clipped", [("scale", None)], "cannot use c"),
    "a scale with a taken name": ("signum", [("scale", "name", "d")], "name of its own"),
    "a degree of no parameter": ("signum", [("scale", "degrees", {"gamma": 1, "x": 1})], "degrees"),
    "a threshold of L": ("clipped", [("steps", replaced("/c", "/L"))], "does not scale with length"),
    "a threshold of 1": ("clipped", [("steps", replaced("/c", "/1"))], "does not scale with L"),
    "another threshold": ("clipped", [("steps", replaced("/c", "/(2*c)"))], "."),
    "a bias without c": ("clipped", [(*FLOOR, "sigma2^2", times("c^2/L^2"))], "unit length"),
    "a smaller bias": ("clipped", [(*FLOOR, "sigma2^2", times("1/2"))], r"multiples of sigma2\^2"),
    "a bias that is not linear": (
        "clipped",
        [("pieces", replaced('["bias", 7, ', '["noisy call", 7, 0, '))],
        "not linear",
    ),
    "an operator without a unit": ("signum", [("steps", replaced('["sign"]', '["add_noise", "1"]'))], "is one of"),
    "a matrix of any shape": ("scion", [("problem", "d", "d"), (*FLOOR, "1", None)], "number for d"),
    "the max norm": ("signum", [("problem", "norm", ["max", "0"])], "Euclidean"),
    "a kappa with a unit": ("robust_sgd", [("steps", replaced('mean", "beta"', 'mean", "beta*L"'))], "does not scale"),
    "a negative kappa": ("robust_sgd", [("steps", replaced('mean", "beta"', 'mean", "beta - 1/2"'))], "negative|sign"),
    "a larger kappa": ("robust_sgd", [("steps", replaced('mean", "beta"', 'mean", "2*beta"'))], "semidefinite"),
    "a condition with a unit": ("inexact", [("steps", replaced('"-beta"', '"-beta*L"'))], "does not scale"),
    "a condition with a constant": ("inexact", [("steps", replaced('"<=", "0"', '"<=", "1"'))], "does not scale"),
    "a constant that no term pays": ("inexact", [("steps", replaced('"<=", "0"', '"<=", "L^2"'))], "multiples of 1"),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", WRONG)
def test_the_checker_refuses_an_edited_theorem(case):
    name, changes, why = WRONG[case]
    with pytest.raises(Refused, match=why):
        check_rate(edited(name, *changes))


@pytest.mark.exhaustive(in_ci=["<lambda>0"])
@pytest.mark.parametrize(
    "direction",
    [
        lambda w, m, h: vr.rescale(w, m, 0, 2 * h.c),
        lambda w, m, h: vr.rescale(w, m, 0, h.c if h.c < 5 else 2 * h.c),
        lambda w, m, h: vr.rescale(w, m, 0, h.c if h.c * h.gamma < 1e6 else 2 * h.c),
    ],
)
def test_a_theorem_is_not_about_a_step_with_another_threshold(direction):
    with pytest.raises(Refused):
        confirm_rate(stored("clipped"), steps.along(direction, "clipped"))
