"""The hard function lies in the class that it declares, and reaches its constants."""

import numpy as np
import pytest

import verify_rates as vr

OPTIONS = [
    {"n": 4, "zeta2_star": 0.5},
    {"n": 3, "d": 7, "L": 2.0, "mu": 0.0, "zeta2_star": 0.5, "zeta2_sup": 0.6},
    {"n": 1, "d": 3},
]


@pytest.mark.parametrize("options", OPTIONS)
def test_the_constants_hold_and_are_reached(options):
    f = vr.get_problem("hard", **options)
    known = f.constants
    points = known.x_star + np.random.default_rng(0).normal(size=(200, f.d)) * np.geomspace(1e-2, 1e2, 200)[:, None]
    gradients = np.array([f.grads(x) for x in points])
    slopes = (gradients[1:] - gradients[:-1]) / (points[1:] - points[:-1])[:, None]
    assert (slopes.min(), slopes.max()) == pytest.approx((known.mu_min, known.L_max), abs=1e-8)
    spread = ((gradients - gradients.mean(axis=1, keepdims=True)) ** 2).sum(axis=2).mean(axis=1)
    assert spread.max() <= known.zeta2_sup
    at_minimiser = f.grads(known.x_star)
    assert not at_minimiser.sum(axis=0).any()
    assert (at_minimiser**2).sum(axis=1).mean() == pytest.approx(known.zeta2_star)
    assert np.linalg.norm(known.x_star) == pytest.approx(1)


@pytest.mark.slow
@pytest.mark.parametrize("options", OPTIONS)
def test_a_workers_value_has_its_gradient(options):
    f = vr.get_problem("hard", **options)
    value, data = f.compiled_value(), f.slots
    x, way = np.random.default_rng(1).normal(size=(2, f.d))
    slope = (value(data, 0, x + 1e-6 * way) - value(data, 0, x - 1e-6 * way)) / 2e-6
    assert slope == pytest.approx(f.grads(x)[0] @ way, rel=1e-6)


@pytest.mark.parametrize("options", ["d=2", "mu=2", "flat=0.9", "n=1, zeta2_star=1", "zeta2_star=2, zeta2_sup=1"])
def test_a_bad_option_is_refused(options):
    with pytest.raises(vr.UsageError):
        vr.get_problem(f"hard({options})")
