"""Check what a caller says about gossip: a matrix, a topology, or a range of eigenvalues."""

from fractions import Fraction
from typing import Any

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, real
from verify_rates.theory._symbolic.assumptions.setting import Matrix
from verify_rates.theory._symbolic.vectors.rationals import ZERO, exact, finite_number

with later():
    from verify_rates.solvers.topologies import get_topology

type Mixing = Any  # a number, a pair, a matrix of any library, a topology or its name, or None
Spectrum = tuple[Fraction, Fraction]  # the least and the largest eigenvalue on deviations
# A float that is this near to a fraction of small denominator is that fraction: a few roundings.
ROUNDINGS = 1e-14
MAX_DENOMINATOR = 1000


def is_matrix(mixing: Mixing) -> bool:
    """Whether the weights are written out."""
    return np.ndim(mixing) == 2


def is_topology(mixing: Mixing) -> bool:
    """Whether it is a topology, or the name of one."""
    return isinstance(mixing, str) or hasattr(mixing, "spectrum")


def spectrum_of(mixing: Mixing, n: int | None) -> tuple[Spectrum | None, int | None]:
    """The eigenvalues on deviations, and the number of workers.  A matrix or a topology knows its own number."""
    if mixing is None:
        return None, n
    if isinstance(mixing, str):
        mixing = get_topology(mixing, n)
    if is_matrix(mixing):
        eigenvalues = np.linalg.eigvalsh(np.array(exact_matrix(mixing, n), float)).clip(-1.0, 1.0)
        second_largest = eigenvalues[-2:][0]
        return (exact(eigenvalues[0]), exact(second_largest)), len(eigenvalues)
    if not is_topology(mixing):
        return _range_of(mixing), n
    if n not in (None, mixing.n):
        raise UsageError(f"n = {n} workers do not fit a topology of {mixing.n}.")
    if len(mixing.spectrum) == 1:
        return (ZERO, ZERO), mixing.n
    return (exact(float(mixing.spectrum[0])), exact(float(mixing.spectrum[-2]))), mixing.n


def _range_of(mixing: object) -> Spectrum:
    if isinstance(mixing, (tuple, list)):
        if len(mixing) != 2:
            raise UsageError("mixing is one number lam or a pair (lmin, lmax).")
        low, high = (finite_number("mixing", end) for end in mixing)
    else:
        high = finite_number("mixing", mixing)
        if high < 0:
            raise UsageError("lam must be at least 0; give (lmin, lmax) for a range of eigenvalues.")
        low = -high
    if not -1 <= low <= high <= 1:
        raise UsageError("eigenvalues of a mixing matrix lie in [-1, 1], the smaller first.")
    return low, high


def matrix_of(mixing: Mixing, n: int) -> Matrix | None:
    """The matrix by which workers that are kept apart mix."""
    if mixing is None:
        return None
    if isinstance(mixing, str):
        mixing = get_topology(mixing, n)
    if not (is_matrix(mixing) or hasattr(mixing, "W")):
        raise UsageError("workers kept apart mix by a matrix; give it, or a topology.")
    return exact_matrix(mixing, n)


def exact_matrix(mixing: Mixing, n: int | None) -> Matrix:
    """Check a mixing matrix, and return it in fractions whose rows add up to exactly 1."""
    W = _checked(mixing, n)
    rows = []
    for i in range(len(W)):
        row = [_fraction(W[max(i, j), min(i, j)]) for j in range(len(W))]
        row[i] += 1 - sum(row)
        rows.append(tuple(row))
    return tuple(rows)


def _checked(mixing: Mixing, n: int | None) -> np.ndarray:
    weights = mixing.W if hasattr(mixing, "W") else mixing
    try:
        W = np.array([[real(weight) for weight in row] for row in weights])
    except TypeError, ValueError:
        raise UsageError("a mixing matrix is made of real numbers.") from None
    if W.ndim != 2 or W.shape[0] != W.shape[1] or not len(W):
        raise UsageError(f"a mixing matrix is square, not of shape {W.shape}.")
    if n not in (None, len(W)):
        raise UsageError(f"n = {n} workers do not fit a mixing matrix of {len(W)}.")
    of_a_sum = len(W) * ROUNDINGS
    if not np.isfinite(W).all() or np.abs(W - W.T).max() > ROUNDINGS or np.abs(W.sum(axis=0) - 1).max() > of_a_sum:
        raise UsageError("a mixing matrix is symmetric and its rows add up to 1.")
    if np.abs(np.linalg.eigvalsh(W)).max() > 1 + of_a_sum:
        raise UsageError("eigenvalues of a mixing matrix lie in [-1, 1].")
    return W


def _fraction(weight: float) -> Fraction:
    simple = Fraction(weight).limit_denominator(MAX_DENOMINATOR)
    return simple if abs(float(simple) - weight) <= ROUNDINGS else Fraction(weight)
