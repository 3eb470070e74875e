"""The eigenvalues on which a step is read.

A value of a step splits into the workers' mean and their deviations.  On a graph the deviations split further, by the
eigenvalues of the mixing matrix.  These parts are the *blocks*; the mean is the first.  Of many curvatures only some
*nodes* are read, and the others are interpolated.  So most arrays have the shape (nodes, blocks).
"""

from functools import cached_property

import numpy as np

from verify_rates.theory._quadratic.prediction.model import FLAT, QuadraticModel

MOST_BLOCKS = 6  # of deviations
CLOSE = 1e-6  # values that differ by this share need no nodes of their own


def interpolation(values: np.ndarray, most: int) -> tuple[np.ndarray, np.ndarray]:
    """Some of the positive values as nodes, and each value's shares of its two neighbours on a logarithmic scale.

    >>> nodes, shares = interpolation(np.array([1.0, 2.0, 4.0, 16.0]), 3)
    >>> nodes.tolist(), shares[1].tolist()
    ([1.0, 4.0, 16.0], [0.5, 0.5, 0.0])
    """
    if not values.size:
        return values, np.zeros((0, 0))
    places = np.log(values)
    chosen = np.unique([places.min(), places.max()] if np.ptp(places) > CLOSE else places.max())
    while len(chosen) < most:
        distances = np.abs(places[:, None] - chosen).min(axis=1)
        if distances.max() <= CLOSE:
            break
        chosen = np.sort(np.append(chosen, places[distances.argmax()]))
    shares = shares_of(places, chosen)
    return values[shares.argmax(axis=0)], shares


def shares_of(places: np.ndarray, nodes: np.ndarray) -> np.ndarray:
    """(places, nodes) the weights of linear interpolation between ascending nodes."""
    return np.column_stack([np.interp(places, nodes, unit) for unit in np.eye(len(nodes))])


class Modes:
    """A model on at most so many nodes, with the blocks of the mixing matrix W.

    Attributes
    ----------
    curvatures : (nodes,)
    of_modes : (modes, nodes) the shares of each mode.
    mixing : (blocks,) the eigenvalues of W.
    patterns : (n, n) its eigenvectors, as columns.  The first is constant.
    of_patterns : (n, blocks) the shares of each.
    """

    def __init__(self, model: QuadraticModel, W: np.ndarray, most: int) -> None:
        self.model = model
        self.curvatures, self.of_modes = interpolation(model.curvatures, most)
        gaps, self.patterns = np.linalg.eigh(np.eye(model.n) - W)
        gaps, shares = interpolation(np.maximum(gaps[1:], FLAT), MOST_BLOCKS)
        self.mixing = np.append(1.0, 1 - gaps)
        self.of_patterns = np.zeros((model.n, len(self.mixing)))
        self.of_patterns[0, 0] = 1
        self.of_patterns[1:, 1:] = shares

    @cached_property
    def is_mean(self) -> np.ndarray:
        """(blocks,) 1 for the mean, and 0 for the deviations."""
        return self.of_patterns[0]

    @cached_property
    def independent(self) -> np.ndarray:
        """(blocks,) the shares in which a variance falls on the blocks, if every worker draws alone."""
        return self.of_patterns.mean(axis=0)

    def total(self, values: np.ndarray) -> np.ndarray:
        """(nodes, 1) the sum over the modes of each node."""
        return (values @ self.of_modes)[:, None]

    def typical(self, values: np.ndarray) -> np.ndarray:
        """(nodes, 1) the mean over the modes of each node."""
        return self.total(values) / self.total(np.ones_like(values))

    def moments(self, vectors: np.ndarray) -> np.ndarray:
        """The second moments of m per-worker vectors, (m, n, d) -> (nodes, blocks, m, m)."""
        parts = self.patterns.T @ vectors
        products = self.of_patterns.T @ (parts[:, None] * parts) @ self.of_modes / self.model.n
        return products.transpose(3, 2, 0, 1)
