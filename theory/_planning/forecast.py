"""What a method does on quadratics, for all step sizes at once.  It guides the searches of a plan and proves nothing.

After k rounds the squared distance is about ``factor^k D + floor``.  The *factor* is a round's squared spectral radius,
and the *floor* is the variance that noise leaves in the long run, each at its worst curvature between mu and L.  So the
target takes ``log((target - floor)/D)/log(factor)`` rounds, and ``Forecast.best`` minimises that over the step size.

``forecast`` computes the matrix of one round at the step size 1/L, on many curvatures.  The other step sizes follow by
scaling, since most methods depend only on the product of step size and curvature.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np

from verify_rates.solvers.method import Method
from verify_rates.theory._quadratic.transfer import Quadratic, quadratic

PRODUCTS = np.geomspace(1e-10, 2.0, 240)  # of step size and curvature
STEP_SIZES = np.geomspace(1e-6, 1.99, 600)  # times L
LEAST_WEIGHT = 1e-9  # a mode with less weight in the model does not count
MAX_FACTOR = 1e6  # stands for divergence
MAX_VARIANCE = 1e100
MAX_ENTRY = 1e50  # of the matrix of a round
LEAST_FACTOR = 1e-12
DOUBLINGS = 40  # of the rounds whose noise is summed


class Constants(NamedTuple):
    """The class of problems, and the squared distance to the minimiser at the start and at the end."""

    n: int
    L: float
    mu: float
    sigma2: float
    zeta2_star: float
    D: float
    target: float


@dataclass(frozen=True)
class Forecast:
    """For each of STEP_SIZES, the worst factor of a round and the worst floor from noise."""

    constants: Constants
    factors: np.ndarray
    floors: np.ndarray
    log_factors: np.ndarray  # for each of PRODUCTS
    log_variances: np.ndarray | None = None  # the same

    def _for(self, constants: Constants) -> Forecast:
        """The same method for another mu and other noise."""
        assert self.log_variances is not None and constants.L == self.constants.L
        return _of_class(constants, self.log_factors, self.log_variances)

    def _accumulating(self, B: int) -> Forecast:
        """The same method with B batches in each gradient."""
        constants = self.constants._replace(sigma2=self.constants.sigma2 / B)
        return replace(self, constants=constants, floors=self.floors / B)

    @property
    def step_sizes(self) -> np.ndarray:
        """In the units of the problem."""
        return STEP_SIZES / self.constants.L

    def factor(self, gamma: float) -> float:
        """The worst factor at any step size."""
        low, high = np.array([[gamma * self.constants.mu], [gamma * self.constants.L]])
        return float(_worst_factors(self.log_factors, low, high)[0])

    def floor(self, gamma: float) -> float:
        """The worst floor at any step size."""
        return float(np.interp(gamma, self.step_sizes, self.floors))

    def until(self, factor: float) -> float:
        """The first step size at which a round has a smaller factor than this; inf if there is none."""
        return float(self.step_sizes[self.factors < factor].min(initial=math.inf))

    def best(
        self, largest: float, drift: np.ndarray | float = 0.0, start: float | None = None, share: float = 1.0
    ) -> tuple[float, float]:
        """The step size up to ``largest`` with the fewest rounds, and these rounds; inf if none reaches the target.

        ``drift`` adds to the floors, ``start`` replaces D, and ``share`` multiplies the logarithm of the factor.
        """
        room = self.constants.target - self.floors - drift
        usable = (room > 0) & (self.factors < 1) & (self.step_sizes <= largest)
        rounds = np.full(len(STEP_SIZES), math.inf)
        rounds[usable] = np.log(room[usable] / (start or self.constants.D)) / (share * np.log(self.factors[usable]))
        best = int(np.argmin(rounds))
        return float(self.step_sizes[best]), max(1.0, float(rounds[best]))


def forecast(
    method: Method | str, hyper: Mapping[str, float], constants: Constants, scalings: Sequence[float] = (1.0,)
) -> Forecast:
    """Read a method whose compressor multiplies by the worst of ``scalings``.  Unsupported if its step is not linear.

    >>> ahead = forecast("gd", {}, Constants(n=1, L=1, mu=0.1, sigma2=0, zeta2_star=0, D=1, target=0.01))
    >>> round(ahead.factor(1), 2), round(ahead.best(largest=2)[0], 1)
    (0.81, 1.8)
    """
    L = constants.L
    plain = quadratic(method, {**hyper, "gamma": 1 / L}, gossip=0)
    readings = (replace(plain, share=scaling) for scaling in scalings)
    factors, variances = np.max([_by_curvature(reading, L * PRODUCTS) for reading in readings], axis=0)
    log_factors = np.log(np.clip(factors, LEAST_FACTOR, MAX_FACTOR))
    log_variances = np.log(np.clip(variances, LEAST_FACTOR / L**2, MAX_VARIANCE))
    return _of_class(constants, log_factors, log_variances)


def _of_class(constants: Constants, log_factors: np.ndarray, log_variances: np.ndarray) -> Forecast:
    low = STEP_SIZES * constants.mu / constants.L
    ends = np.interp(np.log([low, STEP_SIZES]), np.log(PRODUCTS), log_variances)
    worst_variances = np.exp(_largest(log_variances, low, STEP_SIZES, ends))
    floors = worst_variances * STEP_SIZES**2 * constants.sigma2 / constants.n
    return Forecast(constants, _worst_factors(log_factors, low, STEP_SIZES), floors, log_factors, log_variances)


@np.errstate(all="ignore")
def _by_curvature(reading: Quadratic, curvatures: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """The factor of a round, and the variance that noise of variance 1 leaves in the model."""
    model = reading.coordinates.index("x")
    transition, noise = reading.round_of_means(curvatures)
    is_finite = np.abs(transition).max(axis=(1, 2)) < MAX_ENTRY
    transition[~is_finite] = 0
    factors = np.where(is_finite, _factors(transition, reading.start_of_means, model), MAX_FACTOR)
    return factors, np.nan_to_num(_stationary(transition, noise)[:, model, model], nan=MAX_VARIANCE)


def _factors(transition: np.ndarray, start: np.ndarray, model: int) -> np.ndarray:
    """The squared spectral radius over the modes that the start excites and the model shows."""
    values, vectors = np.linalg.eig(transition)
    weights = np.abs(vectors[:, model, :] * (np.linalg.pinv(vectors) @ start))
    return np.where(weights > LEAST_WEIGHT, np.abs(values), 0).max(axis=1) ** 2


def _stationary(transition: np.ndarray, covariance: np.ndarray) -> np.ndarray:
    for _ in range(DOUBLINGS):
        covariance = covariance + transition @ covariance @ transition.transpose(0, 2, 1)
        transition = transition @ transition
    return covariance


def _largest(values: np.ndarray, low: np.ndarray, high: np.ndarray, ends: np.ndarray) -> np.ndarray:
    """For each range of products, the largest of its values and of the two at its ends."""
    inside = (low[:, None] <= PRODUCTS) & (high[:, None] > PRODUCTS)
    return np.maximum(np.where(inside, values, -np.inf).max(axis=1), ends.max(axis=0))


def _worst_factors(log_factors: np.ndarray, low: np.ndarray, high: np.ndarray) -> np.ndarray:
    """The logarithm of a factor is nearly proportional to a small product, so the ends interpolate it linearly."""
    return np.exp(_largest(log_factors, low, high, np.interp([low, high], PRODUCTS, log_factors)))
