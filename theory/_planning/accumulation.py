"""Gradient accumulation: B batches take B times as long as one, and divide the variance of the noise by B."""

from __future__ import annotations

import math
from dataclasses import dataclass
from types import ModuleType

import numpy as np

from verify_rates.errors import UsageError, whole
from verify_rates.solvers.oracle import Oracle

TRIED = tuple(2**k for k in range(11))
MOST_GIVEN = 10**6


def batches(accumulate: int | None, sigma2: float) -> tuple[int, ...]:
    """The values of B to try.  Exact gradients gain nothing from a second batch."""
    if accumulate is None:
        return TRIED if sigma2 else (1,)
    B = whole(accumulate, "accumulate")
    if B > MOST_GIVEN:
        raise UsageError(f"accumulate is at most {MOST_GIVEN:,} batches, not {B}.")
    return (B,)


@dataclass(frozen=True)
class LessNoisy:
    """A problem whose gradients have the mean and the covariance of an average of B, at the cost of one draw."""

    problem: Oracle
    B: int

    def grads(self, x: np.ndarray, gens: list[np.random.Generator] | None = None, xp: ModuleType = np) -> np.ndarray:
        exact = self.problem.grads(x, None, xp)
        return exact + (self.problem.grads(x, gens, xp) - exact) / math.sqrt(self.B)

    def __getattr__(self, name: str) -> object:
        return getattr(self.problem, name)
