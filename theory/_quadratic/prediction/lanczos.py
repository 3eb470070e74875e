"""What products with a symmetric matrix H tell about its spectrum.

k steps of the Lanczos method from a vector v give a Gauss quadrature: k curvatures with weights, which have the same
first 2k moments as the squares of v on the eigenvectors of H.  It finds steep directions first, and flat ones last.
"""

from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later

with later():
    from scipy.linalg import eigh_tridiagonal

DEPENDENT = 1e-6  # a vector adds nothing to a space if only this share of its length lies outside

Product = Callable[[np.ndarray], np.ndarray]


class Quadrature(NamedTuple):
    """The result of k Lanczos steps.

    Attributes
    ----------
    basis : (k, d) orthonormal rows that span v, Hv, ...
    curvatures, weights : (k,) the weights add up to ``||v||^2``.
    unresolved : at most so much of ``||v||^2`` can lie on directions without curvature.
    """

    basis: np.ndarray
    curvatures: np.ndarray
    weights: np.ndarray
    unresolved: float


def lanczos(product: Product, v: np.ndarray, share: float, most: int) -> Quadrature:
    """It stops after ``most`` steps, or once only this share of ``||v||^2`` is unresolved.

    That share is ``1 / sum_k p_k(0)^2``, for the polynomials with which row k of the basis is ``p_k(H) v / ||v||``.

    >>> gauss = lanczos(lambda v: np.array([1.0, 1.0, 5.0]) * v, np.ones(3), share=0.0, most=3)
    >>> gauss.curvatures.round(6).tolist(), gauss.weights.round(6).tolist(), gauss.unresolved
    ([1.0, 5.0], [2.0, 1.0], 0.0)
    """
    energy = float(v @ v)
    if not energy:
        return Quadrature(np.zeros((0, len(v))), np.zeros(0), np.zeros(0), 0.0)
    basis = np.empty((most + 1, len(v)))
    basis[0] = v / np.sqrt(energy)
    diagonal, beside, at_zero = [], [], np.ones(1)
    for k in range(most):
        image = product(basis[k])
        known = basis[: k + 1]
        parts = known @ image
        rest = without(known, image - parts @ known)  # the second pass removes the rounding errors of the first
        diagonal.append(parts[k])
        beside.append(np.linalg.norm(rest))
        if beside[k] <= DEPENDENT * np.linalg.norm(image):
            unresolved = 0.0
            break
        basis[k + 1] = rest / beside[k]
        at_zero = np.append(at_zero, -(parts @ at_zero) / beside[k])
        unresolved = float(1 / (at_zero @ at_zero))
        if unresolved <= share:
            break
    curvatures, turn = eigh_tridiagonal(diagonal, beside[:-1])
    return Quadrature(basis[: len(diagonal)], curvatures, energy * turn[0] ** 2, energy * unresolved)


def without(basis: np.ndarray, vectors: np.ndarray) -> np.ndarray:
    """The parts of the vectors that are orthogonal to these orthonormal rows."""
    return vectors - (vectors @ basis.T) @ basis


def extended(basis: np.ndarray, vectors: np.ndarray) -> np.ndarray:
    """Orthonormal rows that span the basis and these unit vectors."""
    for _ in range(2):  # short parts are magnified, and so are their rounding errors
        rest = without(basis, vectors)
        squares, turn = np.linalg.eigh(rest @ rest.T)
        is_new = squares > DEPENDENT**2
        vectors = (turn[:, is_new] / np.sqrt(squares[is_new])).T @ rest
    return np.vstack([basis, vectors])
