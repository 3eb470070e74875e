"""Problems without noise on which a method provably misses its target, built from the constants of a task's class.

A method's file names one in its dict ``STALL``, by a function of the task and the hyper-parameters.  That function
holds the proof, and returns None where the proof does not apply.  No such problem is searched for, since a run cannot
tell a stall from slow progress.

All runs begin at 0.  A proof must hold for every multiple of the centres, since ``fitted`` scales them into the class.
"""

import math
from collections.abc import Mapping
from typing import NamedTuple

from verify_rates._support.lazy_imports import later

with later():
    import numpy as np

INSIDE = 1 - 1e-6  # of a limit of the class, so that rounding cannot cross it


class StallClass(NamedTuple):
    """The class: n workers whose curvatures lie between mu and L, and the limits of heterogeneity and start."""

    n: int
    d: int
    L: float
    mu: float
    zeta2_star: float
    distance2: float  # ||x_0 - x*||^2
    gap: float  # f(x_0) - f*
    starts_at_zero: bool  # otherwise a proof must not depend on the origin
    compressor: str  # "sign" or such as "topk:3"; empty for any other
    topology: str  # "ring", with the weights 1/3; empty for any other


class Parabolas(NamedTuple):
    """Worker i has ``sum_j a_ij (x_j - c_ij)^2/2``.  The workers take the rows in turn.

    Column j stands for ``lengths[j]`` neighbouring entries of x, so the size of the model does not matter.
    """

    curvatures: np.ndarray
    centres: np.ndarray
    lengths: np.ndarray

    @property
    def minimiser(self) -> np.ndarray:
        return np.average(self.centres, axis=0, weights=self.curvatures)

    @property
    def first_gap(self) -> float:
        return float(self.lengths @ (self.curvatures.mean(axis=0) * self.minimiser**2)) / 2

    def fitted(self, task: StallClass) -> Parabolas:
        """Return the largest multiple whose heterogeneity, distance and gap are at most those of the task."""
        zeta2_star = self.lengths @ np.mean((self.curvatures * (self.minimiser - self.centres)) ** 2, axis=0)
        room = min(
            task.zeta2_star / zeta2_star if zeta2_star else math.inf,
            task.distance2 / (self.lengths @ self.minimiser**2),
            task.gap / self.first_gap,
        )
        return self._replace(centres=self.centres * math.sqrt(INSIDE * room))


class Stall(NamedTuple):
    """On this problem, the gap does not stay below the ``share`` of its start, however long the run is.

    ``fate`` says why.  ``exact_at`` has values that the proof needs, and which the usual ones only come close to.
    A run shows the stall from its first step on, or else in the steps ``shown_at``.
    """

    problem: Parabolas
    fate: str
    share: float = 1.0
    exact_at: Mapping[str, float] = {}
    shown_at: range | None = None


def alike(curvatures: list[float], centres: list[float], lengths: list[int]) -> Parabolas:
    """All workers have the same function."""
    return Parabolas(np.array([curvatures]), np.array([centres]), np.array(lengths))


def mirror(task: StallClass, steepest: float = math.inf) -> Parabolas | None:
    """Half of the workers have ``a/2 ||x - m||^2``, and the others ``b/2 ||x + m||^2``, with a > b.

    So 0 is no minimiser.  But at x and -x, their gradients are opposite up to the factor a/b.  That is a power of 2, so
    that a step which ignores the scale of a worker's gradients keeps this symmetry in every bit.
    """
    steepest = min(steepest, task.L)
    # With such a b, the heterogeneity allows the task's whole gap.
    flat = max(task.mu, min(steepest / 4, math.sqrt(task.zeta2_star * steepest / task.gap) / 8))
    if task.n % 2 or not 0 < 2 * flat <= steepest:
        return None
    steep = 2 * flat
    while 2 * steep <= steepest:
        steep *= 2
    return Parabolas(np.array([[steep], [flat]]), np.array([[1.0], [-1.0]]), np.array([task.d]))


def mirrored_adam(task: StallClass, *, decays: bool = False) -> Stall | None:
    """Each worker runs its own Adam, and the shared model moves only by a mean of their progress.

    With eps = 0, Adam ignores the scale of its gradients.  By induction, the two halves of ``mirror`` take opposite
    steps, so every mean is 0.  That holds for all learning rates, momenta and rounds.  A weight decay pulls towards 0.
    """
    if (problem := mirror(task)) is None or (decays and not task.starts_at_zero):
        return None
    return Stall(problem, "the workers' steps cancel, and their mean never moves", exact_at={"eps": 0.0})
