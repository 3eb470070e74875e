"""Rounding in a short format is no fault, and hides none."""

import itertools

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.checks._base.declaration_checks import Broken, vouch
from verify_rates.solvers.compressors import check

pytestmark = pytest.mark.slow
NAMES = (f"rounded_{k}" for k in itertools.count())
CASTS = {
    "float32": lambda v: v.astype(np.float32).astype(float),
    "float16": lambda v: v.astype(np.float16).astype(float),
    "bfloat16": lambda v: np.ldexp(np.round(256 * np.frexp(v)[0]) / 256, np.frexp(v)[1]),
    "rescaled float32": lambda v: 0.7 * (v / 0.7).astype(np.float32).astype(float),
}


@pytest.fixture(autouse=True)
def short_ascents(monkeypatch):
    monkeypatch.setattr(check, "STEPS", 10)


def declared(function, **constants):
    function.__name__ = next(NAMES)
    return vr.compressor(bits=lambda d: 16 * d, **constants)(function)()


def top_half(cast, delta=0.5):
    return declared(lambda v, gen: cast(v) * (np.argsort(np.argsort(np.abs(v))) >= len(v) // 2), delta=delta)


def verdict_of(method, problem, **options):
    """The runs go on until rounding has stopped them."""
    runs = vr.simulate(method, problem, steps=400, measure="distance", engine="numpy", **options)
    return vr.guarantee(runs).verdict


@pytest.mark.parametrize("name", CASTS)
def test_a_compressor_in_a_short_format(name):
    assert vr.check_compressor(top_half(CASTS[name]), 4, kernel=False) == []
    assert [one.constant for one in vr.check_compressor(top_half(CASTS[name], 0.6), 4, kernel=False)] == ["delta"]


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
@pytest.mark.parametrize("cast", [CASTS["float16"], lambda v: v * (np.linalg.norm(v) > 1e-8)], ids=["float16", "guard"])
def test_underflow_contradicts_no_bound_and_refutes_no_claim(cast):
    problem = vr.get_problem("quadratic(n=1, d=4, mu=0.5)")
    assert verdict_of("cgd(lr=0.5)", problem, compressor=top_half(cast)) == "passed"
    with pytest.raises((Broken, vr.UsageError)):
        vouch(problem, top_half(cast), kernels=False)


def test_a_threshold_is_no_underflow():
    compressor = top_half(lambda v: CASTS["float32"](v) * (np.abs(v) > 1e-5))
    assert verdict_of("cgd(lr=0.5)", "quadratic(n=1, d=4)", compressor=compressor) == "contradicted"


def bowl(cast, **changes):
    a, centre, shifts = np.array([0.3, 1.0]), np.array([0.7, 1.1]), np.array([[0.1, 0.3], [-0.1, -0.3]])
    known = dict(L=1, L_max=1, mu=0.3, mu_min=0.3, x_star=centre, f_star=0, zeta2_star=0.1, zeta2_sup=0.1, sigma2_sup=0)

    def grads(X, gens=None):
        return cast(a * (cast(X) - centre) + shifts)

    return vr.make_problem(next(NAMES), 2, 2, lambda x: a @ (x - centre) ** 2 / 2, grads, known | changes, check=False)


@pytest.mark.parametrize("name", CASTS)
def test_gradients_in_a_short_format(name):
    assert verdict_of("gd(lr=0.5)", bowl(CASTS[name])) == "passed"
    found = vr.check_constants(bowl(CASTS[name], L=0.5, zeta2_star=0.05), points=0, draws=2)
    assert {one.what for one in found} == {"L", "zeta2_star"}


def test_constants_that_were_computed_in_float32():
    problem = bowl(np.asarray, mu=float(np.float32(0.3)), x_star=np.float32([0.7, 1.1]))
    assert verdict_of("gd(lr=0.5)", problem) == "passed"


@pytest.mark.parametrize(("d", "factor"), [(30, 1), (300, 1), (4, 3.6), (30, 30)])
def test_rand_k_needs_its_factor_and_few_draws(d, factor):
    calls = itertools.count()

    def one_entry(v, gen):
        next(calls)
        return factor * v * (np.arange(d) == int(d * gen.random()))

    found = vr.check_compressor(declared(one_entry, omega=d - 1), d, kernel=False)
    assert [one.constant for one in found] == ([] if factor == d else ["unbiased"])
    assert next(calls) < 30_000


@pytest.mark.parametrize("p", [0.5, 1e-2, 1e-3])
def test_the_bet_keeps_its_level_on_skewed_errors(p):
    rng = np.random.default_rng(0)

    def draw_errors():
        return (p - (rng.random((128, 1)) < p)) / np.sqrt(p * (1 - p))

    assert sum(check._bet_on_bias(draw_errors, np.ones(1), 1.0, 0.0, level=0.1) > 0 for _ in range(200)) <= 30
