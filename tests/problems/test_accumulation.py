"""An accumulated gradient is distributed as the mean of B gradients, on every engine."""

import pickle
from collections import Counter

import numpy as np
import pytest
from scipy import sparse, stats

import verify_rates as vr
from verify_rates.problems._gradient_accumulation import accumulated, is_noisy
from verify_rates.problems._kernels.sample_counts import draw_counts, poisson_tables


def own_noise():
    def grad(i, x, gen):
        return x if gen is None else x + gen.random(3) - 0.5

    return vr.make_problem("uniform", 2, 3, lambda x: x @ x / 2, grad=grad, constants={"L": 1, "mu": 1, "f_star": 0})


def binary_rows():
    rng = np.random.default_rng(0)
    data = sparse.csr_array(1.0 * (rng.random((41, 9)) < 0.4)), rng.integers(2, size=41)
    return vr.get_problem("logistic", data=data, n=2, batch=4)


PROBLEMS = {
    "gaussian": lambda: vr.get_problem("quadratic(n=2, sigma2=3)"),
    "student": lambda: vr.get_problem("quadratic(n=2, noise=student, tail=9, scale=1)"),
    "small batch": lambda: vr.get_problem("logistic(n=2, batch=2)"),
    "large batch": lambda: vr.get_problem("logistic(n=2, batch=8, samples=75)"),
    "binary rows": binary_rows,
    "own noise": own_noise,
    "sum": lambda: vr.get_problem("f: quadratic(n=2, sigma2=1) + h: l1(lam=0.1)"),
}


def noise_of(problem, draws):
    gens = [np.random.default_rng(i) for i in range(problem.n)]
    x = np.full(problem.d, 0.1)
    return np.array([problem.grads(x, gens) for _ in range(draws)]) - problem.grads(x)


@pytest.mark.slow
@pytest.mark.parametrize("kind", PROBLEMS)
def test_the_variance_falls_by_the_number_of_gradients(kind):
    problem, B, draws = PROBLEMS[kind](), 6, 500
    noise = noise_of(accumulated(problem, B), draws)
    many = B * np.sum(noise**2, axis=(1, 2))
    one = np.sum(noise_of(problem, draws) ** 2, axis=(1, 2))
    assert abs(many.mean() - one.mean()) < 4 * np.hypot(stats.sem(many), stats.sem(one))
    assert np.all(np.abs(noise.mean(axis=0)) <= 4.5 * stats.sem(noise))


@pytest.mark.thinned(2)
@pytest.mark.exhaustive(in_ci=["gaussian"])
@pytest.mark.parametrize("kind", sorted(PROBLEMS.keys() - {"sum"}))
def test_engines_agree_and_one_kernel_serves_every_number(kind):
    problem = PROBLEMS[kind]()
    problem.compiled()
    many = accumulated(problem, 6)
    options = {"hyper": {"gamma": 0.05}, "steps": 20, "measures": ["grad_norm"]}
    arrays, compiled = (vr.simulate("gd", many, engine=engine, **options) for engine in ("numpy", "numba"))
    np.testing.assert_allclose(compiled.values["grad_norm"], arrays.values["grad_norm"], rtol=1e-10)
    assert accumulated(problem, 7).compiled()[0] is many.compiled()[0]


def test_counts_are_multinomial():
    gen, draws = np.random.default_rng(0), 4000
    (table,) = poisson_tables(30, np.array([3]))
    counts = np.array([draw_counts(table, 30, 3, gen) for _ in range(draws)])
    assert np.all(counts.sum(axis=1) == 30)
    seen = Counter(np.clip(counts[:, 2], 4, 16))
    expected = draws * np.diff([0, *stats.binom.cdf(range(4, 16), 30, 1 / 3), 1])
    assert stats.chisquare([seen[k] for k in range(4, 17)], expected).pvalue > 1e-3


def test_only_the_noise_changes():
    problem = PROBLEMS["large batch"]()
    many = accumulated(problem, 4096)
    assert many.A is problem.A
    assert many.constants.x_star is problem.constants.x_star
    assert many.constants.sigma2_star == problem.constants.sigma2_star / 4096
    assert accumulated(problem, 1) is problem
    assert is_noisy(problem)
    assert not is_noisy(vr.get_problem("quadratic"))


def test_an_average_can_be_sent_to_another_process():
    many = accumulated(PROBLEMS["student"](), 3)
    assert np.array_equal(noise_of(pickle.loads(pickle.dumps(many)), 2), noise_of(many, 2))
