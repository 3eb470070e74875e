"""D, f* and the constants at x* are bounds, against solvers that share no code with the families.

The data have classes of unequal size, raw columns, weights and small regularisers.  Each test also cuts the family's
search short, since the bounds must not depend on its success.
"""

from dataclasses import dataclass
from functools import partial

import numpy as np
import pytest
from scipy.optimize import minimize

import verify_rates as vr
from verify_rates.checks._by_runs.runs import letters_of_start
from verify_rates.problems import _minimisers, get_problem, problems
from verify_rates.problems._minimisers import describe_rough_minimiser, distance_bound, minimiser_error
from verify_rates.problems._sums import zeros
from verify_rates.problems.families import glm, softmax

pytestmark = pytest.mark.slow
LONG = np.longdouble  # the reference has three more digits than the package
REFERENCE_RTOL = 1e-13  # of a constant that the reference computes
SCIPY_RTOL = 1e-6  # of what L-BFGS finds in float64
LINEAR = ("ridge", "logistic", "svm", "softmax", "sigmoid")


def draw_data(gen: np.random.Generator, classes: int) -> tuple[np.ndarray, np.ndarray]:
    rows, columns = int(gen.integers(40, 200)), int(gen.integers(2, 7))
    shares = np.r_[gen.uniform(0.5, 0.95) * classes, np.full(classes - 1, 0.3)]
    y = np.r_[np.arange(classes), gen.choice(classes, rows - classes, p=shares / shares.sum())]
    A = gen.uniform(0.5, 3) * gen.normal(size=(classes, columns))[y] + gen.normal(size=(rows, columns))
    if gen.random() < 0.5:  # raw columns
        A = (A + gen.choice([0, 0, 10], columns)) * 10.0 ** gen.integers(-1, 3, columns)
    return np.c_[A, np.ones(rows)], y


def draw_linear(name: str, gen: np.random.Generator):
    A, y = draw_data(gen, int(gen.integers(3, 13)) if name == "softmax" else 2)
    lam = 10 ** gen.uniform(-6, -1)
    if name == "sigmoid":  # only a large regulariser makes it convex
        lam = gen.uniform(0.11, 0.5) * np.sum(A**2, axis=1).max()
    n = int(gen.integers(2, 6))
    weights = ["equal", "size", gen.uniform(0.1, 3, n).tolist()][gen.integers(3)]
    shards = str(gen.choice(["label", "homogeneous"]))
    return get_problem(name, data=(A, y), n=n, lam=lam, batch=4, shards=shards, weights=weights)


@dataclass
class Reference:
    """A linear model in extended precision.  It reads only the problem's samples, their owners and its options."""

    problem: glm._LinearProblem

    def __post_init__(self) -> None:
        problem = self.problem
        self.A, self.sizes = np.asarray(problem.A, LONG), np.diff(problem.offsets)
        given = {"equal": np.ones(problem.n), "size": self.sizes}.get(str(problem.weights), problem.weights)
        self.shares = np.asarray(given, LONG) / np.sum(given)
        self.weights = np.repeat(self.shares / self.sizes, self.sizes)

    def losses(self, x):
        """Return each sample's loss, with its first and second derivatives in the scores."""
        z, y = self.A @ x.reshape(self.A.shape[1], -1), self.problem.y[:, None]
        if self.problem.name == "softmax":
            z, eye = z - z.max(axis=1, keepdims=True), np.eye(z.shape[1])
            mass, is_label = np.exp(z).sum(axis=1), y == np.arange(z.shape[1])
            p = np.exp(z) / mass[:, None]
            return np.log(mass) - z[is_label], p - is_label, p[:, :, None] * (eye - p[:, None])
        wrong, short = np.exp(-np.logaddexp(0, y * z)), np.maximum(1 - y * z, 0)
        loss, slope, curve = {
            "ridge": ((z - y) ** 2 / 2, z - y, np.ones_like(z)),
            "svm": (short**2 / 2, -y * short, 1.0 * (short > 0)),
            "logistic": (np.logaddexp(0, -y * z), -y * wrong, wrong * (1 - wrong)),
            "sigmoid": (wrong, -y * wrong * (1 - wrong), wrong * (1 - wrong) * (1 - 2 * wrong)),
        }[self.problem.name]
        return loss[:, 0], slope, curve[:, :, None]

    def value(self, x):
        return self.weights @ self.losses(x)[0] + self.problem.lam * (x @ x) / 2

    def sample_gradients(self, x):
        return (self.A[:, :, None] * self.losses(x)[1][:, None]).reshape(len(self.A), -1) + self.problem.lam * x

    def gradient(self, x):
        return self.weights @ self.sample_gradients(x)

    def hessian(self, x):
        A, curves = self.A.astype(float), (self.weights[:, None, None] * self.losses(x)[2]).astype(float)
        blocks = np.einsum("rj,rk,rab->jakb", A, A, curves, optimize=True)
        return blocks.reshape(len(x), -1) + self.problem.lam * np.eye(len(x))

    def solve(self, l1: float = 0.0):
        """SciPy comes close, and Newton steps on the nonzero entries add the last digits."""
        d = self.problem.d
        if l1:
            x = lasso(self, l1)
        else:
            x = minimize(
                lambda x: float(self.value(x)),
                np.zeros(d),
                jac=lambda x: self.gradient(x).astype(float),
                hess=self.hessian,
                method="trust-exact",
                options={"gtol": 1e-10, "maxiter": 1000},
            ).x
        x = x.astype(LONG)
        for _ in range(8):
            g = self.gradient(x)
            free, signs = (x != 0) | (np.abs(g) >= l1), np.where(x != 0, np.sign(x), -np.sign(g))
            g += l1 * signs
            x[free] -= np.linalg.solve(self.hessian(x)[np.ix_(free, free)], g[free].astype(float))
            x[l1 * signs * x < 0] = 0
        g = self.gradient(x)
        shortest = np.where(x != 0, g + l1 * np.sign(x), np.maximum(np.abs(g) - l1, 0))
        return x, float(np.linalg.norm(shortest)) / self.problem.constants.mu

    def constants_at(self, x) -> tuple[float, float]:
        """Return the heterogeneity and the variance of a batch."""
        parts = np.split(self.sample_gradients(x), self.problem.offsets[1:-1])
        zeta2 = self.shares @ [np.sum((part.mean(axis=0) - self.gradient(x)) ** 2) for part in parts]
        return zeta2, self.shares @ [part.var(axis=0).sum() for part in parts] / self.problem.batch


def lasso(reference: Reference, l1: float) -> np.ndarray:
    """Split x into its positive and negative parts, which makes the penalty smooth."""
    d = reference.problem.d

    def value_and_gradient(parts):
        x = parts[:d] - parts[d:]
        g = reference.gradient(x).astype(float)
        return float(reference.value(x)) + l1 * parts.sum(), np.r_[g, -g] + l1

    options = {"gtol": 1e-12, "ftol": 0, "maxiter": 5000, "maxcor": 30}
    parts = minimize(value_and_gradient, np.zeros(2 * d), jac=True, bounds=[(0, None)] * 2 * d, options=options).x
    return parts[:d] - parts[d:]


def cut_newton(monkeypatch, steps: int) -> None:
    for module in (glm, softmax):
        monkeypatch.setattr(module, "newton", partial(_minimisers.newton, most=steps))


def assert_covers(problem, x, value, error: float, gen: np.random.Generator) -> None:
    """The reference x lies within ``error`` of x*."""
    constants = problem.constants
    assert np.linalg.norm(constants.x_star - x) <= minimiser_error(problem) + error
    for x0 in (np.zeros(problem.d), gen.normal(size=problem.d), constants.x_star):
        distance = max(np.linalg.norm(x0 - x) - error, 0) ** 2
        assert distance * (1 - REFERENCE_RTOL) <= distance_bound(problem, x0) == letters_of_start(problem, x0)["R2"]
    assert constants.f_star[0] <= value <= constants.f_star[1] + REFERENCE_RTOL * abs(value)


@pytest.mark.exhaustive(in_ci=[f"{name}-{seed}" for name in LINEAR for seed in (0, 1)])
@pytest.mark.parametrize("seed", range(40))
@pytest.mark.parametrize("name", LINEAR)
def test_the_constants_of_a_linear_model_hold_at_the_true_minimiser(name, seed, monkeypatch):
    reference = Reference(found := draw_linear(name, np.random.default_rng(seed)))
    x, error = reference.solve()
    zeta2, sigma2 = reference.constants_at(x)
    assert not describe_rough_minimiser(found)
    assert np.linalg.norm(found.constants.x_star - x) <= SCIPY_RTOL * np.linalg.norm(x)

    cut_newton(monkeypatch, steps=1 + seed % 5)
    for problem in (found, draw_linear(name, np.random.default_rng(seed))):
        constants = problem.constants
        assert_covers(problem, x, reference.value(x), error, np.random.default_rng(seed))
        assert zeta2 <= constants.zeta2_star and sigma2 <= constants.sigma2_star
        for point in (x, np.zeros(problem.d)):
            curvatures = np.linalg.eigvalsh(reference.hessian(point))
            rounding = REFERENCE_RTOL * constants.L
            assert constants.mu - rounding <= curvatures[0] and curvatures[-1] <= constants.L + rounding


@pytest.mark.exhaustive(in_ci=["ridge-0", "logistic-1", "softmax-2"])
@pytest.mark.parametrize("seed", range(10))
@pytest.mark.parametrize("name", ["ridge", "logistic", "softmax"])
def test_the_constants_of_a_sum_hold_at_the_true_minimiser(name, seed, monkeypatch):
    gen = np.random.default_rng(seed)
    A, y = draw_data(gen, 3 if name == "softmax" else 2)
    lam, l1 = 10 ** gen.uniform(-3, -1, 2)
    base = get_problem(name, data=(A / np.abs(A).max(axis=0), y), n=3, lam=lam, batch=4, weights="equal")
    reference = Reference(base)
    x, error = reference.solve(l1)
    for accepted, patience in ((zeros.ACCEPTED, zeros.PATIENCE), (1e-2, -1)):
        monkeypatch.setattr(zeros, "ACCEPTED", accepted)
        monkeypatch.setattr(zeros, "PATIENCE", patience)
        problem = get_problem({"f": base, "h": f"l1(lam={l1:.17g})"})
        assert_covers(problem, x, reference.value(x) + l1 * np.abs(x).sum(), error, gen)
        assert reference.constants_at(x)[0] <= problem.constants.zeta2_star
        assert patience < 0 or not describe_rough_minimiser(problem)


def draw_other(name: str, gen: np.random.Generator):
    n, seed, lam = int(gen.integers(2, 5)), int(gen.integers(1000)), 10 ** gen.uniform(-5, -1)
    options = {
        "embedding": {"lam": lam, "vocabulary": 12, "own_order": True, "seed": seed},
        "factorisation": {"spread": 0.1, "seed": seed},
        "hard": {},
        "huber": {"d": 3, "mu": lam, "shift": 1.0, "c": gen.uniform(0.05, 1), "seed": seed},
        "language": {"samples": 200, "context": 2, "hidden": 3, "width": 2, "seed": seed},
        "low_rank_quadratic": {"zeta2_star": 0.5, "seed": seed},
        "mixture": {"seed": seed},
        "network": {"data": draw_data(gen, 3), "lam": lam, "hidden": 3},
        "nonconvex_logistic": {"data": draw_data(gen, 2), "lam": lam, "weights": "size"},
        "one_minus_cos": {"d": 3, "shift": 1.0, "seed": seed},
        "own_axes_quadratic": {"mu": lam, "zeta2_star": 0.5, "seed": seed},
        "phase_retrieval": {"seed": seed},
        "pl": {"seed": seed},
        "quadratic": {"mu": lam, "zeta2_star": 0.5, "common": False, "seed": seed},
        "ridge_dual": {"data": draw_data(gen, 2), "lam": 100 * lam},
    }
    return get_problem(name, n=n, **options[name])


OTHERS = [name for name, family in problems().items() if name not in LINEAR and isinstance(family, type)]


@pytest.mark.exhaustive(in_ci=["embedding-0", "huber-0", "ridge_dual-0", "one_minus_cos-0", "quadratic-0"])
@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize("name", OTHERS)
def test_no_descent_contradicts_the_constants_of_another_family(name, seed):
    problem = draw_other(name, gen := np.random.default_rng(seed))
    constants, start = problem.constants, problem.start + 0.1 * gen.normal(size=problem.d)

    def gradient(x):
        return np.average(problem.grads(x), axis=0, weights=problem.worker_weights)

    options = {"gtol": 1e-12, "ftol": 0, "maxiter": 2000 if constants.convex else 100}
    found = minimize(problem.value, start, jac=gradient, method="L-BFGS-B", options=options)
    rounding = REFERENCE_RTOL * (1 + abs(found.fun))
    assert constants.f_star[0] <= found.fun + rounding
    if constants.x_star is None:
        return
    assert problem.value(constants.x_star) <= min(found.fun, constants.f_star[1]) + rounding
    assert np.mean(np.sum(problem.grads(constants.x_star) ** 2, axis=1)) <= constants.zeta2_star + rounding
    if constants.mu > 0:
        assert not describe_rough_minimiser(problem)
        error = np.linalg.norm(gradient(found.x)) / constants.mu + rounding
        assert np.linalg.norm(found.x - constants.x_star) <= minimiser_error(problem) + error


def unequal_classes():
    """One of 30 classes has 71 % of the rows.  Here the gradient grows for several Newton steps."""
    gen = np.random.default_rng(0)
    y = gen.choice(30, 600, p=[0.71] + [0.01] * 29)
    A = np.c_[2 * gen.normal(size=(30, 8))[y] + gen.normal(size=(600, 8)), np.ones(600)]
    return get_problem("softmax", data=(A, y), n=4, weights="equal")


def test_newton_goes_on_while_the_value_falls():
    problem = unequal_classes()
    assert distance_bound(problem, problem.start) == pytest.approx(128.6, abs=0.1)
    assert np.ptp(problem.constants.f_star) < 1e-10


def test_an_answer_says_that_the_minimiser_was_not_found(monkeypatch):
    cut_newton(monkeypatch, steps=4)
    experiment = vr.Experiment("gd(lr=0.1)", unequal_classes(), steps=20, measure="distance", engine="numpy")
    answer = vr.guarantee(experiment, covered_run=False)
    assert answer.rate.statement["initial_value"] > 128.7
    assert "Warning: the minimiser was not found" in str(answer)
    assert "rounding" not in str(answer)
