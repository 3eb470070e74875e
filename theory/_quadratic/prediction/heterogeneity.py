"""What the workers' unequal Hessians add to a step that was read on the mean Hessian.

Worker i's gradient has the further term ``(H_i - H) y_i``, which couples the modes.  Where the workers stay apart, it
moves the point at which the run settles.  So y_i is replaced by its long-run mean, and the term joins the offsets.
"""

from collections.abc import Callable

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.theory._quadratic.prediction.maps import CONSTANTS
from verify_rates.theory._quadratic.prediction.modes import Modes

with later():
    from scipy.sparse.linalg import LinearOperator, gmres

FORGOTTEN = 1e-10  # in each round of the long run, so that a conserved sum makes no matrix singular
GROWS = 1 + 1e-6  # a spectral radius that rounding does not explain
RTOL = 1e-4  # of the offsets
MOST_ITERATIONS = 60


def growth(round_: np.ndarray) -> float:
    """The spectral radius of a round's expected matrix, on the fields of the method."""
    if not np.isfinite(round_).all():
        return np.inf
    fields = round_[..., len(CONSTANTS) : -1, len(CONSTANTS) : -1]
    return float(np.abs(np.linalg.eigvals(fields)).max())


def settled_offsets(
    modes: Modes, round_: np.ndarray, gradients: float, scatter: Callable[[], np.ndarray]
) -> np.ndarray | None:
    """The offsets with that term, (n, d).  None if the workers drift apart without end.

    ``round_`` is the expected matrix of a round with so many gradients, (nodes + 1, blocks, m, m).
    Workers that stay apart also get the bias from the ``scatter`` of their points, and from their drift.
    """
    model = modes.model
    step, points = round_[..., :-1, :-1], round_[..., -1:, :-1]
    if not np.isfinite(round_).all():
        return None
    if not np.any(points[:, 1:] @ step[:, 1:]):  # all workers take their gradients at the same point
        return model.offsets
    if growth(round_) > GROWS:
        return None
    identity = np.eye(step.shape[-1])
    settled = FORGOTTEN * np.linalg.solve(identity - (1 - FORGOTTEN) * step, identity[:, :1])
    response = modes.of_patterns @ (points @ settled)[:-1, :, 0, 0].T @ modes.of_modes.T / gradients

    def places(offsets: np.ndarray) -> np.ndarray:
        return modes.patterns @ (response * (modes.patterns.T @ offsets.reshape(response.shape)))

    def less_its_push(offsets: np.ndarray) -> np.ndarray:
        return offsets - (model.couplings @ places(offsets)[..., None]).ravel()

    biased = model.offsets
    if model.bends is not None:
        biased = biased + (scatter() + places(model.offsets).var(axis=0)) @ model.bends
    system = LinearOperator((response.size,) * 2, less_its_push, dtype=float)
    offsets, failed = gmres(system, biased.ravel(), rtol=RTOL, restart=MOST_ITERATIONS, maxiter=1)
    return None if failed else offsets.reshape(response.shape)
