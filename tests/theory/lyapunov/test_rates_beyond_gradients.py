"""Rates with noise for sums, proximal steps, coins and one mixing matrix: closed forms, exact runs and forgeries."""

import copy
import itertools
import json
from fractions import Fraction
from functools import cache
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check._writers.certificates import confirm
from verify_rates.proofs_check._writers.rate_certificates import certificate_of
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.proofs_check.rate_checker import check_rate
from verify_rates.solvers.method import get_method
from verify_rates.solvers.words import World
from verify_rates.theory._lyapunov.rate import Claimed, prove_claimed

NOISE = {"n": 2, "sigma2": 1, "zeta2_star": 1}
STRONG = NOISE | {"mu": 0.1}
REGULARISED = "f: smooth_strongly_convex(mu=0.1) + h: convex"
CONSTRAINED = "f: smooth_strongly_convex + h: indicator"
JOBS = {
    "proximal": ("proximal_gradient", {"gamma": 0.5}, NOISE | {"functions": REGULARISED}),
    "projected": ("proximal_gradient", {"gamma": 0.5}, NOISE | {"functions": CONSTRAINED}),
    "scaffnew": ("scaffnew", {"gamma": 0.5, "p": 0.3}, STRONG),
    "convex scaffnew": ("scaffnew", {"gamma": 0.2, "p": 0.3}, NOISE),
    "fedprox": ("fedprox", {"gamma": 1}, STRONG),
    "nids": ("nids", {"gamma": 0.1}, STRONG | {"mixing": 0.5, "factor": 0.982, "rounds": 100}),
    "convex extra": ("extra", {"gamma": 0.1}, NOISE | {"mixing": 0.5}),
}


@cache
def answer(job):
    method, hyper, problem = JOBS[job]
    return vr.rate(method, hyper, **problem)


@cache
def stored(job):
    return json.loads(json.dumps(certificate_of(answer(job))))


# --- closed forms -----------------------------------------------------------------------------------------------------


def test_proximal_sgd_has_the_factor_and_the_floor_of_sgd():
    assert answer("proximal").factor == pytest.approx(0.95**2, rel=1e-6)
    assert answer("proximal").floor == pytest.approx(0.5 / (2 * 0.1 * 1.95), rel=1e-5)


def test_a_strongly_convex_regulariser_gives_the_rate_of_a_quadratic():
    functions = "f: smooth_strongly_convex + h: strongly_convex(mu=0.1)"
    found = vr.rate("proximal_gradient", {"gamma": 0.5}, functions=functions, **NOISE)
    factor = 1 / 1.05**2
    assert found.factor == pytest.approx(factor, rel=1e-6)
    assert found.floor == pytest.approx(factor * 0.5**2 / 2 / (1 - factor), rel=1e-5)


def test_projected_sgd_bounds_the_gaps_after_the_steps():
    found = answer("projected")
    assert found.inequality.startswith("mean_{0<j<=k} E[F(x_j) - F*] <= ")
    assert found.constant == pytest.approx(1 / (2 * 0.5), rel=1e-4)
    assert found.floor == pytest.approx(0.5 / (2 * 2), rel=1e-4)


@pytest.mark.slow
def test_scaffnew_is_at_least_as_good_as_its_theorem():
    """Mishchenko et al. (2022) have the factor 1 - z and the floor gamma^2 sigma2/z, for z = min(gamma mu, p^2)."""
    found = answer("scaffnew")
    assert found.factor_lower <= found.factor <= 1 - 0.05
    assert found.floor_lower <= found.floor <= 0.5**2 / 0.05
    assert "k counts steps" in str(found)
    assert "the method's coins" in str(found)


@pytest.mark.slow
def test_a_rare_coin_sets_the_factor():
    found = vr.rate("scaffnew", {"gamma": 1, "p": 0.02}, mu=0.1, n=2, sigma2=1)
    assert found.factor <= 1 - 0.25 * 0.02**2


@pytest.mark.exhaustive(in_ci=["nids"])
@pytest.mark.parametrize("method", ["nids", pytest.param("extra", marks=pytest.mark.slow)])
def test_a_corrected_gossip_forgets_the_heterogeneity(method):
    found = answer("nids") if method == "nids" else vr.rate(method, {"gamma": 0.1}, **STRONG, mixing=0.5)
    assert found.heterogeneity_floor <= 0.01 * found.floor
    assert found.floor_lower <= found.floor <= 1.5 * found.floor_lower


@pytest.mark.slow
def test_a_claim_is_not_proved_from_one_matrix_since_its_matrices_may_change():
    assert not prove_claimed("nids", {"gamma": 0.1}, Claimed(100, 100), mixing=0.5, **NOISE).ok


@pytest.mark.slow
def test_choco_sgd_has_a_bound_unless_its_workers_drift_apart():
    problem = NOISE | {"mixing": 0.5, "delta": 0.5}
    assert vr.rate("choco_sgd", {"gamma": 0.01, "eta": 0.1}, **problem).ok
    drifting = vr.rate("choco_sgd", {"gamma": 0.01, "eta": 0.5}, **problem)
    assert not drifting.ok
    assert "the workers drift apart" in drifting.why


# --- runs with all outcomes spelled out -------------------------------------------------------------------------------


class Line(World):
    """Two workers on a line, with kinked gradients and two-point noise.  The second function is ``corner * |x|``.

    x* is 0.  A vector is (outcomes, workers), and the noises and the coin of the next step are set from outside.
    """

    def __init__(self, rng, mu, has_sum):
        self.slopes = rng.choice([mu, 1.0], (2, 2))
        self.corner = rng.choice([0.0, 0.3, 3.0]) * has_sum
        self.offsets = np.array([1.0, -1.0]) + self.corner * rng.choice([-1, -0.5, 0, 0.5, 1])
        self.eigenvalue = rng.choice([-0.5, 0.5])
        self.noise, self.heads = np.zeros(2), True

    def _slope(self, x):
        return np.where(x > 0, *self.slopes)

    def grad(self, x):
        return self._slope(x) * x + self.offsets + self.noise

    def mean(self, v):
        return v.mean(axis=1, keepdims=True)

    def spread(self, v):
        return np.repeat(v, 2, axis=1)

    def gossip(self, v):
        return self.mean(v) + self.eigenvalue * (v - self.mean(v))

    def chance(self, p):
        return self.heads

    def prox(self, v, gamma):
        shifted = v - gamma * self.offsets
        return shifted / (1 + gamma * self._slope(shifted))

    def prox_of(self, v, gamma, of, error):
        return np.sign(v) * np.maximum(np.abs(v) - gamma * self.corner, 0)

    def gap(self, x):
        return self.mean(self._slope(x) * x**2 / 2 + self.offsets * x) + self.corner * np.abs(x)


def expected_measures(job, seed, steps, x_0):
    """The exact expectation of the job's measure at the start and after every step."""
    name, hyper, _ = JOBS[job]
    method, statement, rng = get_method(name), answer(job).statement, np.random.default_rng(seed)
    w = Line(rng, statement["mu"], has_sum=name == "proximal_gradient")
    skew = rng.choice([0.1, 0.5, 0.9])
    noises = [(skew, np.sqrt((1 - skew) / skew)), (1 - skew, -np.sqrt(skew / (1 - skew)))]
    coins = [(hyper["p"], True), (1 - hyper["p"], False)] if "p" in hyper else [(1, True)]
    state = method.initial(w, np.full((1, 1), x_0), lambda kind: np.zeros((1, 2)))
    probabilities, values = np.ones(1), []
    for t in range(steps + 1):
        x = w.mean(state.x)
        values.append(probabilities @ (x**2 if statement["measure"] == "distance" else w.gap(x))[:, 0])
        if t == steps:
            return np.array(values)
        ends, weights = [], []
        for (p, first), (q, second), (r, heads) in itertools.product(noises, noises, coins):
            w.noise, w.heads = np.array([first, second]), heads
            ends.append(method.step(state, w, method.hypers(**hyper), t))
            weights.append(p * q * r * probabilities)
        state = method.state(*map(np.concatenate, zip(*ends, strict=True)))
        probabilities = np.concatenate(weights)


@pytest.mark.slow
@pytest.mark.parametrize("job", JOBS)
def test_no_exact_run_passes_the_bound_and_some_come_near(job):
    found, steps, shares = answer(job), 4, []
    for seed, x_0 in itertools.product(range(12), (0.0, 0.5, -2.0)):
        values = expected_measures(job, seed, steps, x_0)
        if found.factor < 1:
            reached = values[1:]
        else:
            counted = values[1:] if "mean over" in found.statement else values[:-1]
            reached = np.cumsum(counted) / np.arange(1, steps + 1)
        shares.append(max(value / found.bound(k, x_0**2) for k, value in enumerate(reached, 1)))
    assert 0.2 < max(shares) <= 1


@pytest.mark.slow
def test_no_network_of_different_quadratics_passes_the_floor_of_nids():
    n, gamma, rng = 4, 0.5, np.random.default_rng(0)
    found = vr.rate("nids", {"gamma": gamma}, n=n, mu=0.1, sigma2=1, mixing=(-0.5, 0.8), take="mean", rounds=10**9)
    identity, shares = np.eye(n), []
    for _ in range(300):
        modes, _ = np.linalg.qr(np.column_stack([np.ones(n), rng.normal(size=(n, n - 1))]))
        lazy = modes @ np.diag([1, *(1 + rng.choice([-0.5, 0.8], n - 1)) / 2]) @ modes.T
        descent = identity - gamma * np.diag(rng.choice([0.1, 1], n, p=[0.8, 0.2]))
        step = np.block([[lazy @ descent, lazy], [(lazy - identity) @ descent, lazy]])
        noise = gamma * np.vstack([lazy, lazy - identity])
        covariance = np.zeros((2 * n, 2 * n))
        for _ in range(300):
            covariance = step @ covariance @ step.T + noise @ noise.T
        shares.append(covariance[:n, :n].mean() / found.floor)
    assert 0.1 < max(shares) <= 1


@pytest.mark.slow
@pytest.mark.parametrize("job", ["proximal", "projected"])
def test_the_worst_case_of_a_few_steps_stays_below_the_bound(job):
    method, hyper, problem = JOBS[job]
    measure = answer(job).statement["measure"]
    worst = vr.worst_case(method, hyper, steps=1, measure=measure, **problem)
    assert worst.lower <= answer(job).bound(1)


# --- certificates -----------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("job", JOBS)
def test_a_certificate_is_confirmed(job):
    assert f"called {JOBS[job][0]}," in confirm(stored(job))


def forged(job, change):
    certificate = copy.deepcopy(stored(job))
    change(certificate)
    certificate["sha256"] = seal(certificate)
    return certificate


def descent(certificate):
    return certificate["multipliers"]["descent"][0]


def prox_call(certificate):
    return next(call for call in certificate["steps"][0]["calls"] if call[0] == "prox")


def turn_sectors(certificate):
    for row in descent(certificate):
        if row[0] == "sector" and row[1] != row[2]:
            row[-1] = str(1000 * abs(Fraction(row[-1])) + 1000)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("job", "change", "why"),
    [
        ("proximal", lambda c: descent(c).append(["pair", 0, 1, "1"]), "belong to one function"),
        ("proximal", lambda c: descent(c).append(["infimum", 0, "1"]), "need not minimise"),
        ("proximal", lambda c: descent(c).append(["heterogeneity", 1, "1"]), "all workers share"),
        ("proximal", lambda c: c["problem"]["others"][0].update(mu="-1/10"), "0 <= mu < L"),
        ("proximal", lambda c: prox_call(c).__setitem__(3, "-1/2"), "not unique"),
        ("proximal", lambda c: prox_call(c).__setitem__(2, 5), "a function must be"),
        ("proximal", lambda c: c["features"]["calls"][0].append(1), "has no gradient"),
        ("projected", lambda c: c.update(lag=0), "known only at x\\* and at its proximal points"),
        ("scaffnew", lambda c: c.update(coins=["1/10", "9/10"]), "left over|semidefinite"),
        ("scaffnew", lambda c: c.update(coins=["3/10", "3/5"]), "with the sum 1"),
        ("scaffnew", lambda c: c.update(lag=2), "the lag"),
        ("scaffnew", lambda c: c.pop("coins"), "left over|semidefinite|a point|is no grad"),
        ("nids", lambda c: c.pop("one matrix"), "must be one of full_grad"),
        ("nids", lambda c: c["problem"].update(mixing=["-9/10", "99/100"]), "semidefinite"),
        ("nids", turn_sectors, "sector multipliers"),
    ],
)
def test_a_forgery_is_refused(job, change, why):
    with pytest.raises(Refused, match=why):
        check_rate(forged(job, change))


@pytest.mark.slow
def test_the_coins_must_be_those_of_the_named_method():
    certificate = forged("fedprox", lambda c: c.update(coins=["1"]))
    check_rate(certificate)
    with pytest.raises(Refused, match="'coins' is not that of fedprox"):
        confirm(certificate)


# --- refusals ---------------------------------------------------------------------------------------------------------


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=State, hyper=Hyper)
def tosses_four_coins(s, w, h, t):
    """Its step grows with every head."""
    heads = sum(1 if vr.chance(w, 0.5) else 0 for _ in range(4))
    return State(s.x - h.gamma * heads * vr.mean(w, vr.grad(w, s.x)))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "problem", "words"),
    [
        ("proximal_gradient", {"functions": "f: smooth + h: convex"}, "a sum of convex functions"),
        ("gd", {"functions": "f: smooth_strongly_convex + h: convex"}, "may be infinite"),
        ("fedprox", {"functions": "smooth"}, "below 1/L"),
        (tosses_four_coins, {}, "at most 8 ways"),
    ],
)
def test_refusals(method, problem, words):
    with pytest.raises(vr.Unsupported, match=words):
        vr.rate(method, {"gamma": 1}, n=2, sigma2=1, **problem)
