"""Spot checks and the search for a sum's minimiser allow for the rounding of the user's format and scale."""

import numpy as np
import pytest

import verify_rates as vr


def medians(n, offset, seed, factor=1.0):
    centres = np.random.default_rng(seed).normal(size=(n, 3)) + offset
    best = np.median(centres, axis=0)

    def value(x):
        return np.abs(x - centres).sum(axis=1).mean()

    constants = {"mu": 0, "G2": 3 * factor**2, "x_star": best, "f_star": value(best)}
    grads = lambda X: factor * np.where(centres <= X, 1.0, -1.0)  # noqa: E731
    return vr.make_problem("medians", n, 3, value, grads, constants, start=best + 5, check=False)


@pytest.mark.slow
@pytest.mark.parametrize("offset", [0, 1e4, 1e7])
@pytest.mark.parametrize("n", [4, 5])
def test_an_exact_subgradient_passes_at_any_scale_and_a_wrong_one_fails(n, offset):
    for seed in range(2):
        assert vr.check_constants(medians(n, offset, seed), draws=4) == []
        assert "grads" in [finding.what for finding in vr.check_constants(medians(n, offset, seed, 1.1), draws=4)]


def lasso(dtype, scale):
    rng = np.random.default_rng(0)
    A = rng.normal(size=(4, 30, 6))
    b = scale * (A @ rng.normal(size=6) + 0.5 * rng.normal(size=(4, 30)))
    curvatures = np.linalg.eigvalsh(A.swapaxes(1, 2) @ A / 30)
    rows, targets = A.astype(dtype), b.astype(dtype)
    smooth = vr.make_problem(
        "squares_in_a_format",
        4,
        6,
        lambda x: np.mean((rows @ x.astype(dtype) - targets) ** 2) / 2,
        grad=lambda i, x: rows[i].T @ (rows[i] @ x.astype(dtype) - targets[i]) / 30,
        constants={"L_max": curvatures.max(), "mu_min": curvatures.min()},
        check=False,
    )
    return vr.get_problem({"f": smooth, "h": f"l1(lam={0.3 * scale})"})


@pytest.mark.parametrize("scale", [1, 1e4])
def test_the_minimiser_of_a_lasso_in_float32_is_within_its_stated_error(scale):
    single, double = lasso("float32", scale), lasso("float64", scale)
    distance = np.linalg.norm(single.constants.x_star - double.constants.x_star)
    assert distance <= single._minimiser_error < 1e-4 * scale
    assert double._minimiser_error < 1e-11 * scale
    low, high = single.constants.f_star
    assert low <= double.constants.f_star[0] <= high


@pytest.mark.slow
def test_a_long_run_in_float32_is_not_contradicted_at_its_floor():
    experiment = vr.Experiment("proximal_gradient", lasso("float32", 1), steps=600, engine="numpy")
    assert vr.guarantee(experiment).verdict == "passed"
