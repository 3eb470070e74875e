"""Rates of steps that state conditions of their own: closed forms, worst cases, exact runs, and forgeries."""

import contextlib
import copy
import itertools
import json
from functools import cache
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check._writers.rate_certificates import certificate_of, confirm_rate
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.proofs_check.rate_checker import check_rate
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov import rate_answer
from verify_rates.theory._symbolic.interpreters.draw_dependence import Past

SMOOTH = "smooth_strongly_convex"
ONE = {"mu": 0.1, "n": 1}
MIRRORED = {"functions": f"f: {SMOOTH}(mu=0.3) + k: {SMOOTH}(mu=0.5)", "objective": ["f"], "n": 1}
FLAT_MIRRORED = MIRRORED | {
    "functions": f"f: {SMOOTH} + k: {SMOOTH}(mu=0.5)",
    "measure": "function_gap",
    "take": "mean",
}


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


def moving(move):
    return Method(move.__name__, lambda s, w, h, t: State(move(w, s.x, h.gamma)), State, Hyper, ("x",))


def slope(w, x):
    return vr.mean(w, vr.grad(w, x))


def inexact_prox(w, x, gamma):
    return vr.mean(w, vr.prox(w, vr.spread(w, x), gamma, error=0.3))


def extragradient(w, x, gamma):
    return x - gamma * slope(w, vr.prox(w, x, gamma, error=0.5))


def exact_prox(w, x, gamma):
    return vr.prox(w, x, gamma)


def search(w, x, gamma):
    return vr.line_search(w, x, slope(w, x))


def relative(w, x, gamma):
    used = vr.free(w, g := slope(w, x))
    vr.require(w, vr.sqnorm(w, used - g), "<=", 0.04 * vr.sqnorm(w, g))
    return x - gamma * used


def absolute(w, x, gamma):
    used = vr.free(w, g := vr.grad(w, x))
    vr.require(w, vr.sqnorm(w, used - g), "<=", 0.01)
    return x - gamma * vr.mean(w, used)


def decrease(w, x, gamma):
    y = vr.free(w, x)
    vr.require(w, vr.gap(w, y), "<=", vr.gap(w, x) - gamma / 2 * vr.sqnorm(w, slope(w, x)))
    return y


def polyak(w, x, gamma):
    vr.require(w, gamma * vr.sqnorm(w, g := slope(w, x)), "==", 2 * vr.gap(w, x))
    return x - gamma * g


def backward(w, x, gamma):
    y = vr.free(w, x)
    vr.require(w, y + gamma * slope(w, y), "==", x)
    return y


def of_a_sum(w, x, gamma):
    return vr.implicit(w, x, 1, {"f": gamma, "h": gamma})


def mirror(w, x, gamma):
    return vr.implicit(w, vr.grad(w, x, "k") - gamma * slope(w, x), 0, {"k": 1})


JOBS = {
    "inexact prox": (inexact_prox, 1, ONE),
    "inexact prox, apart": (inexact_prox, 1, {"mu": 0.1, "zeta2_star": 1}),
    "extragradient": (extragradient, 1, {"n": 1}),
    "several solutions": (exact_prox, 1, {"functions": "secant_error_bound", "mu": 0.5, "n": 1}),
    "search": (search, 1, ONE),
    "slow search": (search, 1, {"mu": 0.001, "n": 1}),
    "noisy search": (search, 1, ONE | {"sigma2": 1}),
    "relative": (relative, 1, ONE),
    "absolute": (absolute, 1, ONE),
    "noisy": (absolute, 0.1, {"mu": 0.5, "sigma2": 1, "n": 4}),
    "long noisy step": (absolute, 1, {"mu": 0.9, "sigma2": 1, "n": 4}),
    "decrease": (decrease, 1, ONE),
    "polyak": (polyak, 2, ONE),
    "backward": (backward, 1, ONE),
    "sum": (of_a_sum, 1, {"functions": f"f: {SMOOTH} + h: convex", "n": 1}),
    "mirror": (mirror, 0.3, MIRRORED),
    "flat mirror": (mirror, 0.3, FLAT_MIRRORED | {"sigma2": 1}),
}


@cache
def answer(job):
    move, gamma, problem = JOBS[job]
    return vr.rate(moving(move), {"gamma": gamma}, **problem)


@cache
def stored(job):
    return json.loads(json.dumps(certificate_of(answer(job))))


@pytest.mark.slow
@pytest.mark.parametrize("job", JOBS)
def test_the_rate_has_a_certificate_that_names_its_assumption(job):
    assert "its conditions hold in every run" in confirm_rate(stored(job), moving(JOBS[job][0]))
    assert "its conditions hold in every run" in " ".join(answer(job).assumptions)
    assert answer(job).factor_lower is None
    assert "conditions hold in every run" in str(answer(job).latex())


@pytest.mark.parametrize(
    ("job", "name", "truth"),
    [
        ("extragradient", "constant", 1 / 2),
        ("sum", "constant", 1 / 2),
        ("flat mirror", "constant", 1 / (2 * 0.3)),
        ("flat mirror", "floor", 0.3 / (2 * 0.5)),  # gamma sigma2 over twice the curvature of the mirror map
        *(
            pytest.param(*row, marks=pytest.mark.slow)
            for row in [
                ("inexact prox", "factor", (1.3 / 1.4) ** 2),
                ("several solutions", "factor", 1 / 1.5**2),
                ("search", "factor", (0.9 / 1.1) ** 2),  # de Klerk, Glineur and Taylor 2017, Theorem 1.2
                ("slow search", "factor", (0.999 / 1.001) ** 2),
                ("relative", "factor", (1 - 0.1 * 0.8) ** 2),
                ("decrease", "factor", 1 - 0.1),
                ("polyak", "factor", 0.8 / 1.2),  # Barre, Taylor and d'Aspremont 2020, Proposition 1
                ("backward", "factor", 1 / 1.1**2),
                ("mirror", "factor", (1 - 0.3 * 0.3) ** 2),
            ]
        ),
    ],
)
def test_closed_forms(job, name, truth):
    assert truth <= getattr(answer(job), name) <= truth * (1 + 1e-4)


@pytest.mark.slow
@pytest.mark.parametrize("job", ["inexact prox", "inexact prox, apart", "search", "absolute", "decrease", "mirror"])
def test_the_worst_case_of_three_steps_stays_below_the_bound_and_comes_near(job):
    move, gamma, problem = JOBS[job]
    worst = vr.worst_case(moving(move), {"gamma": gamma}, steps=3, measure="distance", **problem)
    assert answer(job).bound(3) / 10 < worst.upper <= answer(job).bound(3) * (1 + 1e-6)


@pytest.mark.slow
def test_an_error_that_follows_the_noise_stays_below_the_floor_and_comes_near():
    """On ``x^2/4``, four workers each add 0.1 in the direction in which their mean would lead away from x*."""
    rng = np.random.default_rng(0)
    x = np.zeros(20_000)
    for _ in range(200):
        x = x - 0.1 * (0.5 * x + rng.choice([-1, 1], (4, len(x))).mean(axis=0))
        x = x + 0.1 * 0.1 * np.sign(x)
    assert 0.5 < np.mean(x**2) / answer("noisy").floor < 1
    assert "from the step's conditions" in dict(answer("noisy").facts())


@pytest.mark.slow
def test_searches_along_noisy_directions_stay_below_the_bound():
    """On a quadratic in the plane, the noise is one of two opposite unit vectors.  All 256 runs are made."""
    curvatures, shares = np.array([0.1, 1]), []
    for angle, start in itertools.product(np.linspace(0, 3, 7), ([1, 0.1], [30, 3], [10, 10])):
        noise = np.array([np.cos(angle), np.sin(angle)])
        x = np.array([start], float)
        for k in range(1, 9):
            d = np.vstack([curvatures * x + noise, curvatures * x - noise])
            x = np.vstack([x, x])
            along = np.maximum((curvatures * d * d).sum(axis=1), np.finfo(float).tiny)  # the noise may cancel g
            x = x - d * ((curvatures * x * d).sum(axis=1) / along)[:, None]
            shares.append((x**2).sum(axis=1).mean() / answer("noisy search").bound(k, np.dot(start, start)))
    assert 0.15 < max(shares) <= 1


def too_early(w, x, gamma):
    used = vr.free(w, x)
    vr.require(w, vr.sqnorm(w, used - x + slope(w, x)), "<=", 0.01)
    return used


def too_early_beside_a_later_one(w, x, gamma):
    used, g, other = vr.free(w, x), slope(w, x), vr.free(w, x)
    vr.require(w, vr.sqnorm(w, used - x + g) + vr.sqnorm(w, other - x), "<=", 0.01)
    return used


def far_away(w, x, gamma):
    vr.require(w, vr.sqnorm(w, g := slope(w, x)), ">=", 1)
    return x - gamma * g


@pytest.mark.parametrize(
    ("move", "problem", "why"),
    [
        (too_early, ONE | {"sigma2": 1}, "make a free vector after that draw"),
        (too_early_beside_a_later_one, ONE | {"sigma2": 1}, "ties a free vector to a later draw"),
        (polyak, ONE | {"sigma2": 1}, "it reads a draw"),
        (far_away, ONE, "a constant may only widen an inequality"),
        (search, {"functions": "convex", "n": 1, "G2": 1}, "one differentiable function"),
    ],
)
def test_what_has_no_clear_meaning_is_refused(move, problem, why):
    with pytest.raises(vr.Unsupported, match=why):
        vr.rate(moving(move), {"gamma": 1}, **problem)


def unconditional(w, x, gamma):
    return x - gamma * vr.free(w, slope(w, x))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("move", "gamma", "problem"), [(unconditional, 1, ONE), (relative, 1.7, ONE), (mirror, 1.01, MIRRORED)]
)
def test_what_diverges_gets_no_bound(move, gamma, problem):
    assert not vr.rate(moving(move), {"gamma": gamma}, **problem).ok


def call(certificate, word):
    return next(row for row in certificate["steps"][0]["calls"] if row[0] == word)


def setting(word, place, value):
    return lambda certificate: call(certificate, word).__setitem__(place, value)


def add(*row):
    return lambda certificate: certificate["multipliers"]["descent"][0].append(list(row))


def relaxed(certificate):
    for row in certificate["steps"][0]["calls"]:
        if row[0] == "require":
            row[4] = "<="


def frees_a_feature(certificate):
    certificate["features"]["calls"].append(["free", [[], []]])


def forgets_the_gradient(certificate):
    call(certificate, "has_gradient")[3] = [[], []]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("job", "change", "why"),
    [
        ("absolute", setting("require", 5, "1/90"), "larger floor"),
        ("absolute", setting("require", 5, "-1/100"), "may only widen"),
        ("absolute", setting("require", 4, "<"), "the relation"),
        ("absolute", add("stated", 0, "0"), "is no require"),
        ("relative", lambda c: call(c, "require")[2][1].__setitem__(0, "-1/20"), "semidefinite"),
        ("relative", lambda c: add("stated", c["multipliers"]["descent"][0][0][1], "-1")(c), "negative"),
        ("relative", frees_a_feature, "a call here must be"),
        ("search", relaxed, "states no equation"),
        ("decrease", setting("require", 3, []), "left over"),
        ("mirror", forgets_the_gradient, "semidefinite"),
        ("mirror", setting("has_gradient", 2, 2), "a function"),
    ],
)
def test_a_forgery_is_refused(job, change, why):
    certificate = copy.deepcopy(stored(job))
    change(certificate)
    with pytest.raises(Refused, match=why):
        check_rate(certificate | {"sha256": seal(certificate)})


@pytest.mark.slow
def test_a_stronger_condition_than_that_of_the_named_method_is_refused():
    certificate = copy.deepcopy(stored("absolute"))
    call(certificate, "require")[5] = "1/200"
    certificate["sha256"] = seal(certificate)
    check_rate(certificate)
    with pytest.raises(Refused, match="'steps' is not that of absolute"):
        confirm_rate(certificate, moving(absolute))


@pytest.mark.slow
def test_the_checker_lets_a_free_vector_depend_on_the_draws_before_it(monkeypatch):
    """A prover that takes the error for independent of the noise finds a lower floor, which the checker refuses."""
    honest = answer("long noisy step")
    monkeypatch.setattr(Past, "knowing_all", lambda _: contextlib.nullcontext())
    refused = answer.__wrapped__("long noisy step")
    assert refused.status == "no bound"
    assert "the independent checker refuses" in refused.why
    monkeypatch.setattr(rate_answer, "through_the_checker", lambda proposed: proposed)
    blind = answer.__wrapped__("long noisy step")
    assert blind.floor < 0.9 * honest.floor
    with pytest.raises(Refused, match="semidefinite"):
        certificate_of(blind)
