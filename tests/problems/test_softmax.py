"""Multinomial logistic regression: against scikit-learn, exact arithmetic, and its own plain runs."""

import math

import mpmath
import numpy as np
import pytest

import verify_rates as vr
from verify_rates.errors import UsageError
from verify_rates.problems import get_problem
from verify_rates.problems.families import glm

pytestmark = pytest.mark.slow
_rng = np.random.default_rng(0)
LABELS = np.arange(120) % 4
DENSE = _rng.normal(size=(120, 6)) + 1.5 * np.eye(6)[LABELS]
THIN = DENSE * (_rng.random(DENSE.shape) < 0.3)
RAW = DENSE * [1, 10, 100, 1000, 1, 1] + [0, 0, 0, 0, 50, 0]
each_layout = pytest.mark.parametrize("rows", [DENSE, THIN], ids=["dense", "sparse"])


@each_layout
def test_the_minimiser_and_its_accuracy_are_those_of_scikit_learn(rows):
    from sklearn.linear_model import LogisticRegression

    training, test = (rows[:80], LABELS[:80]), (rows[80:], LABELS[80:])
    problem = get_problem("softmax", data=training, held_out=test, n=4, lam=0.01)
    model = LogisticRegression(alpha=0.01 * 80, fit_intercept=False, solver="newton-cg", tol=1e-12).fit(*training)
    np.testing.assert_allclose(problem.constants.x_star, model.coef_.T.ravel(), atol=1e-7)
    runs = vr.simulate("gd", problem, {"lr": "1/L"}, steps=600, every=600, measures=["distance", "held_out_accuracy"])
    assert runs.values["distance"][0, -1] < 1e-9
    assert runs.values["held_out_accuracy"][0, -1] == model.score(*test)


@pytest.mark.parametrize(("rows", "lam"), [(RAW, 1e-3), (DENSE[:8], 1e-8), (THIN, 10.0)])
def test_the_minimum_is_found_on_hard_data(rows, lam):
    problem = get_problem("softmax", data=(rows, LABELS[: len(rows)]), n=2, lam=lam)
    low, high = problem.constants.f_star
    assert 0 <= high - low < 1e-9


@each_layout
def test_the_bounds_on_rounding_hold_in_exact_arithmetic(rows):
    problem = get_problem("softmax", data=(rows[:12], LABELS[:12]), n=1, lam=0.1, shards="ordered")
    for x in (problem.constants.x_star, 30 * np.cos(np.arange(problem.d))):
        with mpmath.workdps(50):
            W = mpmath.matrix(x.reshape(6, 4).tolist())
            value, gradient = 0.1 * mpmath.mnorm(W, "f") ** 2 / 2, 0.1 * W
            for row, label in zip(rows[:12].tolist(), LABELS[:12].tolist(), strict=True):
                a = mpmath.matrix(row)
                powers = (a.T * W).apply(mpmath.exp)
                slope = powers / sum(powers)
                value -= mpmath.log(slope[label]) / 12
                slope[label] -= 1
                gradient += a * slope / 12
            low, high = problem._value_bounds(x)
            assert low <= value <= high < low + 1e-9
            (computed,) = problem.grads(x)
            error = mpmath.mnorm(gradient - mpmath.matrix(computed.reshape(6, 4).tolist()), "f")
            assert error <= problem._grad_errors(x, np.linalg.norm(computed))[0] < 1e-9


def test_L_is_attained_with_two_classes():
    problem = get_problem("softmax", data=(DENSE, LABELS % 2), n=2, lam=0.1)
    hessian = [(problem.grads(1e-5 * e) - problem.grads(-1e-5 * e)).mean(axis=0) / 2e-5 for e in np.eye(problem.d)]
    lowest, *_, highest = np.linalg.eigvalsh(hessian)
    assert (problem.constants.mu, problem.constants.L) == pytest.approx((lowest, highest), rel=1e-7)


@each_layout
def test_the_noise_and_the_heterogeneity_at_the_minimiser_are_tight(rows):
    problem = get_problem("softmax", data=(rows, LABELS), n=3, batch=5, shards="ordered", weights="1|2|3")
    x, shares = problem.constants.x_star, np.array([1, 2, 3]) / 6
    powers = np.exp(rows @ x.reshape(6, 4))
    slopes = powers / powers.sum(axis=1, keepdims=True) - np.eye(4)[LABELS]
    gradients = (rows[:, :, None] * slopes[:, None]).reshape(3, 40, -1) + problem.lam * x
    sigma2, zeta2 = shares @ gradients.var(axis=1).sum(axis=1) / 5, shares @ (gradients.mean(axis=1) ** 2).sum(axis=1)
    assert sigma2 <= problem.constants.sigma2_star <= sigma2 * (1 + 1e-7)
    assert zeta2 <= problem.constants.zeta2_star <= zeta2 * (1 + 1e-7)


@each_layout
def test_many_points_get_the_values_and_gradients_of_each(rows):
    problem = get_problem("softmax", data=(rows, LABELS), n=3)
    points = np.random.default_rng(1).normal(size=(300, problem.d))  # so many that the rows need several blocks
    np.testing.assert_allclose(problem._values_at(points), list(map(problem.value, points)), rtol=1e-12)
    np.testing.assert_allclose(problem._mean_grads_at(points), [problem.grads(x).mean(0) for x in points], atol=1e-12)


@pytest.mark.parametrize("options", [{}, {"sampled": 2}])
@pytest.mark.parametrize("batch", [4, None])
@pytest.mark.parametrize("dense_rows", [glm.DENSE_ROWS, 0])
def test_seeds_that_run_together_or_with_idle_workers_are_plain_runs(monkeypatch, dense_rows, batch, options):
    def run(**more):
        problem = get_problem("softmax", data=(THIN, LABELS), n=4, batch=batch)
        asked = {"steps": 24, "seeds": 12, "every": 4, "engine": "numpy", **options, **more}
        return vr.simulate("local_sgd", problem, {"lr": 0.3, "H": 4}, **asked).values["function_gap"]

    plain = run(track=["best"])
    monkeypatch.setattr(glm, "DENSE_ROWS", dense_rows)
    monkeypatch.setattr("verify_rates.solvers._engine.engine_choice._TINY_JOB_SECONDS", 0)
    np.testing.assert_allclose(run(), plain, rtol=1e-11)


def test_large_scores_do_not_overflow():
    problem = get_problem("softmax", data=(DENSE, LABELS), n=2, lam=0)
    x = 1e4 * np.cos(np.arange(problem.d))
    assert math.isfinite(problem.value(x)) and np.isfinite(problem.grads(x)).all()


def test_one_label_is_refused():
    with pytest.raises(UsageError, match="softmax needs 2 to 1000 labels"):
        get_problem("softmax", data=(DENSE, 0 * LABELS))
