"""The quadratic model of a problem whose Hessians are too large to store.

A forecast needs only how a few things are spread over the curvatures.

1. The start, the minimiser and the workers' offsets are written in the Ritz vectors of their Krylov spaces.  That keeps
   their products with each other, and the couplings of the unequal Hessians.
2. Noise and a compressor's error fill the whole space.  On the Ritz vectors that are eigenvectors they are measured
   directly.  The rest is found by Lanczos quadrature, and is put on further modes with a grid of curvatures.
"""

import math
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from verify_rates.errors import NoPrediction
from verify_rates.theory._quadratic.prediction.lanczos import extended, lanczos, without
from verify_rates.theory._quadratic.prediction.model import FLAT, QuadraticModel
from verify_rates.theory._quadratic.prediction.modes import shares_of
from verify_rates.theory._quadratic.prediction.vicinity import DRAWS, MOST_ENTRIES, ROUNDING, SEED, Vicinity

MOST_VECTORS = 600  # in all Krylov spaces together
LEAST_DEPTH = 6  # of the Krylov space of a worker's offset
OF_START = 3  # the Krylov space of the start may take one in so many vectors
FINE, COARSE = 1e-14, 1e-4  # the shares that may stay unresolved: of the start, and of any other vector
CONVERGED = 0.05  # a Ritz vector counts as an eigenvector if its residual is below this share of its curvature
MOST_EIGENVECTORS = 24
PROBES = 4  # random vectors for each quadrature
GRID = 48  # curvatures
BANDS = 8  # of curvatures; the growth of the noise is measured once in each
FEW_DRAWS = 256  # for each band, and for a compressor's error
POWER_STEPS = 20  # towards each worker's steepest direction


class _Ritz(NamedTuple):
    """The Hessians on a subspace: m curvatures, their vectors (m, d), and each worker's Hessian (n, m, m)."""

    curvatures: np.ndarray
    vectors: np.ndarray
    hessians: np.ndarray


class _Draws:
    """What a quadrature needs of many random vectors, without storing them."""

    def __init__(self, eigenvectors: np.ndarray) -> None:
        self._eigenvectors = eigenvectors
        self._rng = np.random.default_rng(SEED)
        self._count = 0
        self._on_entries = np.zeros(eigenvectors.shape[1])
        self._on_eigenvectors = np.zeros(len(eigenvectors))
        self._probes = np.zeros((PROBES, eigenvectors.shape[1]))

    def add(self, rows: np.ndarray) -> None:
        self._count += len(rows)
        self._on_entries += np.einsum("ij,ij->j", rows, rows)
        self._on_eigenvectors += np.sum((self._eigenvectors @ rows.T) ** 2, axis=1)
        self._probes += _signs(self._rng, PROBES, len(rows)) @ rows

    @property
    def variances(self) -> np.ndarray:
        """(d,) of the entries."""
        return self._on_entries / max(self._count, 1)

    def spectrum(self, near: Vicinity, eigenvalues: np.ndarray, depth: int) -> tuple[np.ndarray, np.ndarray]:
        """Curvatures, and the variance on each."""
        curvatures, weights = [eigenvalues], []
        for probe in without(self._eigenvectors, self._probes):
            quadrature = lanczos(near.mean_product, probe, COARSE, depth)
            curvatures.append(quadrature.curvatures)
            weights.append(quadrature.weights)
        direct = self._on_eigenvectors / max(self._count, 1)
        rest = max(0.0, self.variances.sum() - direct.sum())
        return np.concatenate(curvatures), np.append(direct, rest * _in_shares(np.concatenate(weights)))


def depths(n: int, d: int) -> tuple[int, int]:
    """Of the Krylov space of the start, and of each other one.  Raises Unsupported if there is too little room."""
    room = min(MOST_VECTORS, 2 * MOST_ENTRIES // d, math.isqrt(MOST_ENTRIES // n))
    of_start = room // OF_START
    of_others = (room - of_start) // (n + 2)
    if of_others < LEAST_DEPTH:
        raise NoPrediction(f"there is no prediction for n = {n} and d = {d:,}, since its model would be too large.")
    return of_start, of_others


def matrix_free_model(near: Vicinity) -> QuadraticModel:
    """Raises Unsupported if the problem has no Hessian, or no curvature."""
    problem, rng = near.problem, np.random.default_rng(SEED)
    depth, _ = depths(problem.n, problem.d)
    first, second = _signs(rng, 2, problem.d) / math.sqrt(problem.d)
    near.require_hessian(3 * first + second, 3 * near.products(first) + near.products(second))
    basis, unresolved = _subspace(near, first)
    ritz = _ritz(near, basis)
    near.require_curvature(ritz.curvatures[-1])
    least = FLAT * ritz.curvatures[-1]
    ritz = ritz._replace(curvatures=np.maximum(ritz.curvatures, least))

    eigenvalues, eigenvectors = _eigenpairs(near, ritz)
    noise, changes, errors = (_Draws(eigenvectors) for _ in range(3))
    for rows in near.noise(near.minimiser, DRAWS):
        noise.add(rows)
    bands, growths = _growth_of_noise(near, ritz, changes)
    scales = np.sqrt(near.sizes_of_entries(noise.variances))
    for _ in range(FEW_DRAWS // PROBES):
        errors.add(scales * _signs(rng, PROBES, problem.d))

    spectra = [draws.spectrum(near, eigenvalues, depth) for draws in (noise, changes, errors)]
    seen = np.concatenate([ritz.curvatures, *(curvatures for curvatures, _ in spectra)]).clip(least)
    grid = np.sort(np.geomspace(seen.min(), seen.max(), GRID))  # rounding may disorder equal ones
    of_noise, of_changes, of_errors = (
        weights @ shares_of(np.log(curvatures.clip(least)), np.log(grid)) for curvatures, weights in spectra
    )
    curvatures = np.append(ritz.curvatures, grid)  # the last one is the largest

    def in_modes(vectors: np.ndarray) -> np.ndarray:
        return np.concatenate([vectors @ ritz.vectors.T, np.zeros((*vectors.shape[:-1], GRID))], axis=-1)

    def on_grid(variances: np.ndarray) -> np.ndarray:
        return np.append(np.zeros_like(ritz.curvatures), variances)

    return QuadraticModel(
        d=problem.d,
        curvatures=curvatures,
        steepest=max(float(grid[-1]), _steepest(near, ritz)),
        couplings=np.pad(ritz.hessians - ritz.hessians.mean(axis=0), [(0, 0), (0, GRID), (0, GRID)]),
        minimiser=in_modes(near.minimiser),
        start=in_modes(near.start - near.minimiser),
        offsets=in_modes(near.offsets),
        noise=on_grid(of_noise),
        growth=on_grid(_in_shares(of_changes) * growths.any()),
        sensitivity=np.interp(curvatures, bands, growths),
        scatter=on_grid(_in_shares(of_errors)),
        unresolved=unresolved,
    )


def _subspace(near: Vicinity, random: np.ndarray) -> tuple[np.ndarray, float]:
    """Its basis, and the unresolved part of the start.  A random vector finds steep directions that all others miss."""
    of_start, of_others = depths(near.problem.n, near.problem.d)
    start = lanczos(near.mean_product, near.start - near.minimiser, FINE, of_start)
    basis = start.basis
    for seed in random, *_seeds(near):
        basis = extended(basis, lanczos(near.mean_product, seed, COARSE, of_others).basis)
    return basis, start.unresolved


def _seeds(near: Vicinity) -> Iterator[np.ndarray]:
    if near.start.any():
        yield near.minimiser
    if size := np.linalg.norm(near.offsets):
        yield from near.offsets[1:]  # their sum is 0
        yield near.mean_product(near.offsets / size)  # local steps push the workers' mean this way


def _ritz(near: Vicinity, basis: np.ndarray) -> _Ritz:
    lower = np.zeros((near.problem.n, len(basis), len(basis)))
    for k, vector in enumerate(basis):
        lower[:, k, : k + 1] = (basis[: k + 1] @ near.products(vector).T).T
    hessians = lower + np.tril(lower, -1).mT
    curvatures, turn = np.linalg.eigh(hessians.mean(axis=0))
    return _Ritz(curvatures, turn.T @ basis, turn.T @ hessians @ turn)


def _eigenpairs(near: Vicinity, ritz: _Ritz) -> tuple[np.ndarray, np.ndarray]:
    """A few steep directions may carry much of the noise, and a few random vectors would misjudge their share."""
    values, vectors = ritz.curvatures[-MOST_EIGENVECTORS:], ritz.vectors[-MOST_EIGENVECTORS:]
    residuals = [np.linalg.norm(near.mean_product(v) - value * v) for value, v in zip(values, vectors, strict=True)]
    has_converged = np.array(residuals) <= CONVERGED * values
    return values[has_converged], vectors[has_converged]


def _growth_of_noise(near: Vicinity, ritz: _Ritz, changes: _Draws) -> tuple[np.ndarray, np.ndarray]:
    """Some curvatures, and the variance that a unit move with each adds.  The draws are added to ``changes``."""
    rng = np.random.default_rng(SEED)
    flattest, steepest = np.log(ritz.curvatures[[0, -1]])
    edges = np.linspace(flattest, steepest, BANDS + 1)
    bands = np.digitize(np.log(ritz.curvatures), edges[1:-1])
    curvatures, growths = [], []
    for band in np.unique(bands):
        mix = _signs(rng, len(bands)) * np.sqrt(_in_shares(bands == band))
        moved = near.minimiser + near.length * mix @ ritz.vectors
        squares = []
        for here, there in zip(near.noise(near.minimiser, FEW_DRAWS), near.noise(moved, FEW_DRAWS), strict=True):
            change = (there - here) / near.length
            changes.add(change)
            squares.append(np.vdot(change, change) / len(change))
        growth = np.mean(squares)
        curvatures.append(mix**2 @ ritz.curvatures)
        growths.append(growth if growth > (ROUNDING * ritz.curvatures[-1]) ** 2 else 0.0)
    return np.array(curvatures), np.array(growths)


def _steepest(near: Vicinity, ritz: _Ritz) -> float:
    """The power method for all workers at once, from the steepest direction that each has in the subspace."""
    values, turns = np.linalg.eigh(ritz.hessians)
    steepest, vectors = values.max(), turns[..., -1] @ ritz.vectors
    for _ in range(POWER_STEPS):
        images = near.products(vectors)
        steepest = max(steepest, np.vecdot(vectors, images).max())
        vectors = images / np.linalg.norm(images, axis=1, keepdims=True).clip(FLAT * steepest)
    return float(steepest)


def _signs(rng: np.random.Generator, *shape: int) -> np.ndarray:
    return rng.choice([-1.0, 1.0], shape)


def _in_shares(weights: np.ndarray) -> np.ndarray:
    return weights / (weights.sum() or 1.0)
