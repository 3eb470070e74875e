"""A problem near its minimiser, measured through its gradients alone.

Worker i's gradient at ``x* + y`` is ``u_i + H_i y`` plus noise.  A mode is an eigenvector of the mean of the H_i.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers.engine.plan import generators
from verify_rates.solvers.oracle import Oracle
from verify_rates.support.later import later

with later():
    from scipy.optimize import minimize

MOST_DIMENSIONS = 1000
MOST_ENTRIES = 2**25  # of all workers' Hessians together: a quarter of a gigabyte
MOST_ITERATIONS = 3000  # of the search for a stationary point
AT_REST = 1e-3  # the gradient's norm at such a point, as a share of that at the start
DIFFERENCE = 1e-5  # the length of a finite difference, as a share of the distance from the start
ROUGH = 0.1  # the relative error of a finite difference that shows a kink
ROUNDING = 1e-6  # a finite difference of the noise that is below this share of the curvature counts as 0
FLAT = 1e-9  # smaller curvatures are raised to this share of the largest one
DRAWS = 2000  # of stochastic gradients, by all workers together; a variance then errs by about 3%
SEED = 0


@dataclass(frozen=True, eq=False)
class QuadraticModel:
    """All vectors are written in the modes.

    Attributes
    ----------
    curvatures : (d,) the eigenvalues of the mean Hessian, ascending.
    steepest : the largest eigenvalue of any worker's Hessian.
    couplings : (n, d, d) each worker's Hessian, less the mean one.
    minimiser : (d,) x*.
    start : (d,) ``x0 - x*``.
    offsets : (n, d) the workers' gradients at x*.
    noise : (d,) the variance of a worker's gradient at x*.
    growth : (d,) at ``x* + y`` this variance is larger by ``growth * (growth @ y**2)``.
    scatter : (d,) the shares in which a compressor's error falls on the modes.
    """

    curvatures: np.ndarray
    steepest: float
    couplings: np.ndarray
    minimiser: np.ndarray
    start: np.ndarray
    offsets: np.ndarray
    noise: np.ndarray
    growth: np.ndarray
    scatter: np.ndarray

    @property
    def n(self) -> int:
        return len(self.offsets)

    @property
    def d(self) -> int:
        return len(self.curvatures)

    def accumulated(self, batches: int) -> QuadraticModel:
        """The model whose gradients are means of so many."""
        return replace(self, noise=self.noise / batches, growth=self.growth / math.sqrt(batches))


def quadratic_model(problem: Oracle) -> QuadraticModel:
    """The model at the known minimiser, or else at the stationary point that L-BFGS finds from the start.

    Raises Unsupported if the problem is too large, has no such point, or is not smooth there.

    >>> from verify_rates.problems import get_problem
    >>> model = quadratic_model(get_problem("ridge", data=([[1.0], [3.0]], [1.0, 3.0]), n=2, lam=0.0))
    >>> model.curvatures.round(6).tolist(), round(model.steepest, 6)
    ([5.0], 9.0)
    """
    _require_modelled(problem)
    start = np.array(getattr(problem, "start", np.zeros(problem.d)), dtype=float)
    minimiser = _resting_point(problem, start)
    length = DIFFERENCE * (float(np.linalg.norm(start - minimiser)) or 1.0)
    hessians = _hessians(problem, minimiser, length)
    curvatures, basis = np.linalg.eigh(hessians.mean(axis=0))
    if not curvatures[-1] > 0:
        raise Unsupported(f"{problem.name} has no prediction, since it has no curvature at its minimiser.")
    hessians = basis.T @ hessians @ basis
    gradients = problem.grads(minimiser)
    noise, changes = _noise(problem, minimiser, basis, length)
    growth = np.mean(changes**2, axis=0)
    growth[growth < (ROUNDING * curvatures[-1]) ** 2] = 0
    sizes = np.mean(noise**2, axis=0) + np.mean(gradients**2 + problem.grads(start) ** 2, axis=0)
    return QuadraticModel(
        curvatures=np.maximum(curvatures, FLAT * curvatures[-1]),
        steepest=float(np.linalg.eigvalsh(hessians).max()),
        couplings=hessians - hessians.mean(axis=0),
        minimiser=minimiser @ basis,
        start=(start - minimiser) @ basis,
        offsets=(gradients - gradients.mean(axis=0)) @ basis,
        noise=np.mean((noise @ basis) ** 2, axis=0),
        growth=growth / (np.sqrt(growth.sum()) or 1.0),
        scatter=sizes @ basis**2 / (sizes.sum() or 1.0),
    )


def _require_modelled(problem: Oracle) -> None:
    if hasattr(problem, "terms"):
        raise Unsupported("a sum of named functions has no prediction, which needs one smooth function.")
    if problem.d > MOST_DIMENSIONS:
        raise Unsupported(f"a prediction takes at most {MOST_DIMENSIONS} dimensions, and this problem has {problem.d}.")
    if problem.n * problem.d**2 > MOST_ENTRIES:
        most = MOST_ENTRIES // problem.d**2
        raise Unsupported(f"a prediction in {problem.d} dimensions takes at most {most} workers, not {problem.n}.")
    if problem.constants.sigma2_star == np.inf:
        raise Unsupported(f"{problem.name} has no prediction, since its noise has an infinite variance.")


def _resting_point(problem: Oracle, start: np.ndarray) -> np.ndarray:
    if problem.constants.x_star is not None:
        return np.array(problem.constants.x_star, dtype=float)

    def gradient(x: np.ndarray) -> np.ndarray:
        return problem.grads(x).mean(axis=0)

    options = {"maxiter": MOST_ITERATIONS, "ftol": 0.0, "gtol": AT_REST**2 * np.abs(gradient(start)).max()}
    with np.errstate(all="ignore"):
        found = minimize(problem.value, start, jac=gradient, method="L-BFGS-B", options=options).x
        is_at_rest = np.linalg.norm(gradient(found)) <= AT_REST * np.linalg.norm(gradient(start))
    if not is_at_rest:
        raise Unsupported(f"{problem.name} has no prediction, since no point was found where its gradient vanishes.")
    return found


def _hessians(problem: Oracle, x: np.ndarray, length: float) -> np.ndarray:
    """Central differences, (n, d, d).  They must foretell a longer difference in another direction."""

    def difference(direction: np.ndarray) -> np.ndarray:
        return (problem.grads(x + length * direction) - problem.grads(x - length * direction)) / (2 * length)

    hessians = np.stack([difference(unit) for unit in np.eye(problem.d)], axis=1)
    hessians = (hessians + hessians.mT) / 2
    probe = 4 * np.random.default_rng(SEED).choice([-1.0, 1.0], problem.d)
    change = difference(probe)
    if not np.linalg.norm(hessians @ probe - change) <= ROUGH * np.linalg.norm(change):
        raise Unsupported(f"{problem.name} has no prediction, since it has no Hessian at its minimiser.")
    return hessians


def _noise(problem: Oracle, x: np.ndarray, basis: np.ndarray, length: float) -> tuple[np.ndarray, np.ndarray]:
    """Draws of the noise at x, (draws, d).  Also, in the modes, their derivatives along directions of random signs."""
    if not problem.stochastic:
        return np.zeros((1, problem.d)), np.zeros((1, problem.d))
    here, there = (generators(problem.n, SEED, 0)[0] for _ in range(2))  # the same draws at both points
    signs = np.random.default_rng(SEED).choice([-1.0, 1.0], (math.ceil(DRAWS / problem.n), problem.d))
    exact = problem.grads(x)
    noise = np.vstack([problem.grads(x, here) - exact for _ in signs])
    moved = np.vstack([problem.grads(y, there) - problem.grads(y) for y in x + length * signs @ basis.T])
    return noise, (moved - noise) @ basis / length
