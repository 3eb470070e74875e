"""The proximal step in a run. Both engines use this one function."""

from __future__ import annotations

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers.words import World, full_grad, sqnorm

MAX_STEPS = 100_000  # enough for gamma*L up to about 1000
MAX_SQUARED_RESIDUAL = 1e-18  # relative to the squared terms; rounding leaves about 1e-30
_IN_FLOAT32 = 1e-9  # the same where rounding leaves about 1e-14
NOT_SOLVED = "a proximal step of the run was not solved; it needs smooth functions, and may need a smaller gamma."


def proximal(w: World, v: np.ndarray, gamma: float, tolerance: float = MAX_SQUARED_RESIDUAL) -> np.ndarray:
    """Every worker's x with ``x + gamma*grad f_i(x) = v``.

    It takes exact gradient steps, and halves their length when the residual does not fall.
    """
    x = 1.0 * v
    length = 1.0
    residual = gamma * full_grad(w, x)
    size = sqnorm(w, v) + sqnorm(w, residual)
    for _ in range(MAX_STEPS):
        y = x - length * residual
        if not sqnorm(w, y - x) > 0 or length * MAX_STEPS < 1:
            break
        new_residual = y - v + gamma * full_grad(w, y)
        change = sqnorm(w, new_residual - residual)
        if sqnorm(w, new_residual) + change / 2 < sqnorm(w, residual):
            x = y
            residual = new_residual
        else:
            length /= 2
    if sqnorm(w, residual) > tolerance * size:
        raise UsageError(NOT_SOLVED)
    return x
