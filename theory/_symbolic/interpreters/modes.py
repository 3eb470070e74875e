"""Find one mixing matrix that reaches the worst case over a range of eigenvalues.

The relaxed program gives deviations X before and Y after mixing, with ``Y = X A`` for a symmetric A.  We give each
eigenvalue of A to one frequency f of a circulant matrix W.  Worker i sees that eigenspace times
``(cos 2 pi f i/n, sin 2 pi f i/n)``.  Then W mixes as A does, and all workers have the same inner products.  So K
eigenvalues give an instance for every ``n >= 2 K``.  A second program with these eigenvalues needs no relaxation.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction

import numpy as np

from verify_rates.theory._symbolic.interpreters.assembler import Assembler
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import DEVIATION, ONE, Vec, exact

# Both limits are guesses, which the second solve confirms or not.
MIN_SHARE = 1e-3  # of the largest direction; a smaller one is what a solver leaves of zero
MIN_DISTANCE = 1e-3  # between two eigenvalues, in units in which they lie in [-1, 1]
MAX_EIGENVALUES = 6


@dataclass
class ModesWorld(PepWorld):
    """A world in which the eigenvalues of the mixing matrix are known.  A deviation has a part for each of them."""

    def basis(self, unit: float, shared: bool = True, mean: bool = True, dev: bool = True) -> Vec:
        vector = super().basis(unit, shared, mean, dev)
        if vector.dev:
            (first,) = vector.dev
            count = len(self.setting.eigenvalues)
            self.dev_units += [unit] * (count - 1)
            vector.dev = {first + mode: ONE for mode in range(count)}
            self.modes |= {first + mode: mode for mode in range(count)}
        return vector

    def gossip(self, v: Vec) -> Vec:
        mixed = {k: c * self.setting.eigenvalues[self.modes[k]] for k, c in v.dev.items()}
        return Vec(v.mean, {k: c for k, c in mixed.items() if c}, shared=False)


def eigenvalues(world: PepWorld, builder: Assembler, D: np.ndarray) -> tuple[Fraction, ...]:
    """The eigenvalues of a symmetric A with ``Y = X A``, the most important first.

    D is the Gram matrix of the deviations.
    """
    low, high = map(float, world.setting.mixing or (0, 0))
    squares, directions = np.linalg.eigh(D)
    root = directions * np.sqrt(squares.clip(0))
    X = builder.coordinates([before for before, _ in world.mixed])[DEVIATION] @ root
    Y = builder.coordinates([after for _, after in world.mixed])[DEVIATION] @ root
    values, eigenvectors = np.linalg.eigh(_completed(X, Y, low, high))
    weights = np.linalg.norm(np.vstack([X, Y]) @ eigenvectors, axis=0)
    distinct: list[float] = []
    for k in np.argsort(-weights):
        value = float(values[k])
        if abs(value) > 1 - MIN_DISTANCE:
            value = float(np.sign(value))
        is_new = all(abs(value - earlier) > MIN_DISTANCE for earlier in distinct)
        if is_new and weights[k] > MIN_SHARE * weights.max():
            distinct.append(value)
    return tuple(exact((low + high + (high - low) * value) / 2) for value in distinct)


def _completed(X: np.ndarray, Y: np.ndarray, low: float, high: float) -> np.ndarray:
    """A, moved and scaled to a spectrum in [-1, 1].

    It is known on the span of X.  We complete it without leaving the spectrum (Davis, Kahan, Weinberger 1982).
    """
    left, singular, right = np.linalg.svd(X, full_matrices=False)
    present = singular > MIN_SHARE * singular[0]
    span = right[present].T
    images = (2 * Y - (low + high) * X).T @ left[:, present] / (singular[present] * (high - low))
    inside = span.T @ images
    inside = (inside + inside.T) / 2
    outside = images - span @ inside
    values, turn = np.linalg.eigh(inside)
    defect = np.sqrt((1 - values**2).clip(MIN_SHARE**2))
    corner = outside @ (turn / defect) @ turn.T
    return span @ inside @ span.T + outside @ span.T + span @ outside.T - corner @ inside @ corner.T


def places(n: int, count: int) -> list[np.ndarray]:
    """What every worker sees of the parts of a deviation, (n, 2) or (n, 1) for each of the first frequencies."""
    waves = []
    for frequency in range(1, count + 1):
        angles = 2 * np.pi * (np.arange(n) * frequency) / n
        wave = np.column_stack([np.cos(angles), np.sin(angles)])
        waves.append(wave[:, :1] if 2 * frequency == n else wave)  # the highest frequency has no sine
    return waves


def circulant(n: int, values: Sequence[float]) -> np.ndarray:
    """The mixing matrix of n workers with these eigenvalues at the first frequencies, the last one at all others too.

    >>> circulant(4, [0.5, 0.0]).round(12)
    array([[0.5 , 0.25, 0.  , 0.25],
           [0.25, 0.5 , 0.25, 0.  ],
           [0.  , 0.25, 0.5 , 0.25],
           [0.25, 0.  , 0.25, 0.5 ]])
    """
    on_deviations = np.zeros((n, n))
    for k, wave in enumerate(places(n, n // 2)):
        value = values[min(k, len(values) - 1)]
        on_deviations += value * wave @ wave.T * wave.shape[1] / n
    return 1 / n + on_deviations
