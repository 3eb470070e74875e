"""The spot checks refute common mistakes in a declaration, and accuse no correct noise, however skewed it is."""

import itertools

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.checks._base.declaration_checks import Broken, vouch
from verify_rates.problems import checks

pytestmark = pytest.mark.slow

N, M, D, BATCH, LAM = 4, 100, 20, 16, 0.02
NAMES = (f"declared_{k}" for k in itertools.count())


@pytest.fixture(autouse=True)
def _short_searches(monkeypatch):
    """The searches for extreme points take most of the time, and these mistakes do not need them."""
    monkeypatch.setattr(checks, "POWER_STEPS", 5)
    monkeypatch.setattr(checks, "CLIMB", (1.0,))
    monkeypatch.setattr("verify_rates.solvers.compressors.check.STEPS", 10)


def logistic(mistake):
    rng = np.random.default_rng(0)
    A = rng.standard_normal((N, M, D)) * np.geomspace(1, 0.2, D)
    A /= np.linalg.norm(A, axis=2, keepdims=True)
    A *= np.sign(A @ rng.standard_normal(D) + 0.3 * rng.standard_normal((N, M)))[..., None]  # rows times labels

    def value(x):
        return np.logaddexp(0, -A @ x).mean() + LAM / 2 * x @ x

    def exact(rows, x, lam=LAM):
        return -rows.T @ (0.5 - 0.5 * np.tanh(rows @ x / 2)) / len(rows) + lam * x

    def grad(i, x, gen):
        lam = 0 if mistake == "no regulariser" else LAM
        if gen is None:
            return exact(A[i], x, lam)
        g = exact(A[0 if mistake == "one shard" else i, gen.integers(M, size=BATCH)], x, lam)
        return g / N if mistake == "divided twice" else g

    best = np.zeros(D)
    for _ in range(400):
        best -= 10 * exact(A.reshape(-1, D), best)
    L = max(np.linalg.norm(rows, 2) ** 2 for rows in A) / (4 * M) + LAM
    known = dict(L=L, L_max=L, mu=LAM, mu_min=LAM, x_star=best, f_star=value(best), sigma2_sup=1 / BATCH)
    wrong = {"L": dict(L=L / 2, L_max=L / 2), "mu": dict(mu=2 * LAM, mu_min=2 * LAM)}
    wrong["variance"] = dict(sigma2_sup=1 / BATCH**2)
    return vr.make_problem(next(NAMES), N, D, value, grad=grad, constants=known | wrong.get(mistake, {}), check=False)


def parabola(noise, n=1, **variances):
    def grads(X, gens=None):
        return X + (0.0 if gens is None else noise(gens[0], (n, 1)))

    known = dict(L=1, x_star=[0], **variances)
    return vr.make_problem(next(NAMES), n, 1, lambda x: x @ x / 2, grads=grads, constants=known, check=False)


def keeping(ranks):
    def kept(v, gen):
        return np.where(np.isin(np.arange(len(v)), np.argsort(-np.abs(v))[ranks]), v, 0.0)

    kept.__name__ = next(NAMES)
    return vr.compressor(delta=0.5, bits=lambda d: 20.0 * d)(kept)()


@pytest.mark.parametrize(
    ("mistake", "reason"),
    [
        ("L", "L is declared"),
        ("mu", "mu is declared"),
        ("variance", "sigma2_sup is declared"),
        ("no regulariser", "the value's slope"),
        ("one shard", "biased"),
        ("divided twice", "biased"),
    ],
)
def test_a_mistake_in_a_problem_is_named(mistake, reason):
    with pytest.raises(Broken, match=reason):
        vouch(logistic(mistake))


@pytest.mark.parametrize("ranks", [slice(1), slice(D // 2, D)])
def test_a_compressor_that_keeps_too_little_is_named(ranks):
    with pytest.raises(Broken, match="declares delta"):
        vouch(vr.get_problem("quadratic", d=D), keeping(ranks), kernels=False)


def test_without_a_mistake_nothing_is_found():
    assert vr.check_constants(logistic(None)) == []
    assert vr.check_compressor(keeping(slice(D // 2)), D, kernel=False) == []


def rare_row(p):
    return lambda gen, shape: ((gen.random(shape) < p) - p) / np.sqrt(p * (1 - p))


UNIT_NOISES = {  # with the mean 0 and the variance 1
    "one row in 100": rare_row(1e-2),
    "one row in a million": rare_row(1e-6),
    "rarely 0": lambda gen, shape: np.sign(gen.normal(size=shape)) * (gen.random(shape) < 0.999) / np.sqrt(0.999),
    "Pareto": lambda gen, shape: (gen.pareto(2.1, shape) - 1 / 1.1) * 1.1 / np.sqrt(21),
}


@pytest.mark.parametrize("declared", [{}, {"sigma2_star": 1}, {"sigma2_sup": 1}], ids=str)
@pytest.mark.parametrize("name", UNIT_NOISES)
def test_skewed_noise_is_not_accused(name, declared):
    problem = parabola(UNIT_NOISES[name], n=2, **declared)
    assert vr.check_constants(problem, points=0) == []
    assert checks._dependence(problem) is None


@pytest.mark.parametrize("name", UNIT_NOISES)
def test_the_level_does_not_rest_on_the_standard_errors(name, monkeypatch):
    """Every pilot raises a suspicion here, and the level is one that 40 trials can see."""
    monkeypatch.setattr(checks, "_SUSPECT", 0.0)
    monkeypatch.setattr(checks, "_LEVEL", 0.1)
    problem, rng = parabola(UNIT_NOISES[name]), np.random.default_rng(0)
    alarms = [checks._Noise(problem, np.zeros(1), rng, draws=10).test_bias(np.ones(1)) for _ in range(40)]
    assert sum(map(bool, alarms)) <= 4


def test_a_bias_is_refuted_under_a_declared_variance_and_else_doubted(caplog):
    def shifted(gen, shape):
        return gen.normal(0.5, 0.8, shape)

    assert vr.check_constants(parabola(shifted)) == []
    assert caplog.text.count("look biased") == 1
    assert [found.what for found in vr.check_constants(parabola(shifted, sigma2_star=1))] == ["grads"]


def test_opposed_noises_are_not_independent():
    with pytest.raises(Broken, match="do not draw independently"):
        vouch(parabola(lambda gen, shape: gen.normal() * np.array([[1], [-1]]), n=2, sigma2_sup=1))


def test_a_compressor_that_draws_for_some_vectors_only_is_judged_by_its_mean():
    @vr.compressor(delta=0.1, bits=lambda d: 32.0 * d)
    def rarely_sends_small_ones(v, gen):
        return v if v @ v >= 1 else v * (gen.random() < 0.1)

    assert vr.check_compressor(rarely_sends_small_ones(), 1, kernel=False) == []
