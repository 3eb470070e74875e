"""The quadratic that stands for a problem near its minimiser.

Worker i's gradient at ``x* + y`` is ``u_i + H_i y`` plus noise.  A mode is an eigenvector of the mean of the H_i.
In a large problem, one mode stands for many eigenvectors with about the same eigenvalue.
"""

import math
from dataclasses import dataclass, replace

import numpy as np

FLAT = 1e-9  # smaller curvatures are raised to this share of the largest one


@dataclass(frozen=True, eq=False)
class QuadraticModel:
    """All vectors are written in the m modes.

    Attributes
    ----------
    d : the dimension of the problem.
    curvatures : (m,) the eigenvalues of the mean Hessian.  The last is the largest.
    steepest : the largest eigenvalue of any worker's Hessian.
    couplings : (n, m, m) each worker's Hessian, less the mean one.
    minimiser : (m,) x*.
    start : (m,) ``x0 - x*``.
    offsets : (n, m) the workers' gradients at x*.
    noise : (m,) the variance of a worker's gradient at x*.
    growth, sensitivity : (m,) at ``x* + y`` this variance is larger by ``growth * (sensitivity @ y**2)``.
    scatter : (m,) the shares in which a compressor's error falls on the modes.
    unresolved : so much of ``||x0 - x*||^2`` may lie on directions that are much flatter than all modes.
    bends : (m, m) row j is half the second derivative of the mean gradient along mode j; None if it is not measured.
    """

    d: int
    curvatures: np.ndarray
    steepest: float
    couplings: np.ndarray
    minimiser: np.ndarray
    start: np.ndarray
    offsets: np.ndarray
    noise: np.ndarray
    growth: np.ndarray
    sensitivity: np.ndarray
    scatter: np.ndarray
    unresolved: float = 0.0
    bends: np.ndarray | None = None

    @property
    def n(self) -> int:
        return len(self.offsets)

    def accumulated(self, batches: float) -> QuadraticModel:
        """The model whose gradients are means of so many; inf makes them exact."""
        root = math.sqrt(batches)
        return replace(self, noise=self.noise / batches, growth=self.growth / root, sensitivity=self.sensitivity / root)
