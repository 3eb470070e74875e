"""Proved bounds on the eigenvalues of a symmetric matrix, and on those of the second moments ``A' diag(w) A``.

The data A are (m, d), sparse or dense, and the weights w are not negative.  A weight may stand for a fraction such as
1/(n m), so every bound allows it two roundings.  ``u`` and ``gamma_k`` are those of ``_rounding``.

Eigenvalue routines only suggest a bound, and a Cholesky factorisation proves it.  Large data are read in blocks, and
are never copied.  The derivations leave out underflow, which ``_above_underflow`` covers.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates._support.safe_rounding import U, down, gamma, up

with later():
    from scipy import linalg, sparse

type Matrix = np.ndarray | sparse.csr_array

LARGE = 2**20  # stored entries from which data are read in blocks
BLOCK_ENTRIES, BLOCK_ROWS = 2**18, 256  # BLAS needs so many rows for its full speed
DENSE_BLOCKS_FROM = 0.1  # the share of nonzero entries from which BLAS beats SciPy's sparse product
FEW_COLUMNS = 200  # for which a (d, d) matrix is cheap, however few rows there are
MANY_COLUMNS = 3000  # beyond which a bound without any matrix is tried first
LARGEST_ORDER = 7000  # of a matrix that is factorised; with its copies it takes 1 GB
LANCZOS_ABOVE = 500  # the order up to which all eigenvalues cost no more than the largest one
LANCZOS_STEPS, ROUGH_STEPS = 400, 12
RESIDUAL = 1e-8  # relative; the error of a Ritz value is about its square over the gap
TIGHT = 1e-10  # relative gap at which a power iteration stops
WORTH_PROVING = 1.01  # the factor by which a factorisation must promise to lower a bound
UNDERFLOW = 2.0**-900


class Spectrum(NamedTuple):
    """All eigenvalues of some second moments lie between these bounds."""

    low: float
    high: float


class Spectra(NamedTuple):
    """Those of each worker, and that of all data.  ``moments`` is the matrix of all data, if it is worth keeping."""

    workers: list[Spectrum]
    whole: Spectrum
    moments: np.ndarray | None = None


# --- a symmetric matrix -----------------------------------------------------------------------------------------------


def smallest_eigenvalue(G: np.ndarray) -> float:
    """Return a proved lower bound on the smallest eigenvalue of the symmetric matrix ``G``, (d, d).

    >>> 0.999999 < smallest_eigenvalue(np.diag([1.0, 2.0])) <= 1.0
    True
    """
    return _lowest(G, sign=1.0)


def largest_eigenvalue(G: np.ndarray) -> float:
    """Return a proved upper bound on the largest eigenvalue of the symmetric matrix ``G``."""
    if len(G) > LANCZOS_ABOVE:
        guess = _lanczos(G.dot, len(G), LANCZOS_STEPS)
        if (bound := _prove_lowest(G, -1.0, -guess - _first_margin(G, abs(guess)))) is not None:
            return -bound
    return -_lowest(G, sign=-1.0)


def _lowest(G: np.ndarray, sign: float) -> float:
    """Bound the eigenvalues of ``sign G`` from below."""
    computed = np.linalg.eigvalsh(sign * G)
    scale = max(abs(computed[0]), abs(computed[-1]))
    if scale == 0.0:
        return 0.0
    margin = _first_margin(G, scale)
    while (bound := _prove_lowest(G, sign, computed[0] - margin)) is None:
        margin *= 4
    return bound


def _first_margin(G: np.ndarray, norm: float) -> float:
    return max((len(G) + 4) * 4 * U * norm, math.ulp(0.0))


def _prove_lowest(G: np.ndarray, sign: float, shift: float) -> float | None:
    """Return a lower bound just below ``shift`` on the eigenvalues of ``sign G``; None if the proof fails.

    Let S be ``sign G - shift I`` as computed, with one rounding in each diagonal entry.  If its Cholesky factorisation
    runs to the end, then ``R'R = S + E`` with ``|E| <= g |R'||R|`` and ``g = gamma_{d+1}`` (Higham, Theorem 10.3).
    That holds for sums in any order.  Entries off the diagonal have a rounding to spare, for a BLAS that multiplies by
    reciprocals.  So ``||E|| <= g ||R||_F^2``, and the diagonal gives ``(1 - g) ||R||_F^2 <= trace S``.  Hence

        lambda_min(S) >= -g/(1 - g) trace S.
    """
    d = len(G)
    shifted = sign * G
    diagonal = shifted.diagonal() - shift
    np.fill_diagonal(shifted, diagonal)
    _, failed_at = linalg.lapack.dpotrf(shifted.T, overwrite_a=True, clean=False)
    if failed_at:
        return None
    trace = float(diagonal.sum()) * (1 + gamma(d))
    g = gamma(d + 1)
    return down(shift - (g / (1 - g) * trace + U * float(diagonal.max())) * (1 + 8 * U), 2)


def _lanczos(times: Callable[[np.ndarray], np.ndarray], order: int, steps: int) -> float:
    """Estimate the largest eigenvalue from below.  SciPy's routine restarts at random, so its bits would not repeat."""
    basis = np.empty((min(steps, order), order))
    vector = np.random.default_rng(0).standard_normal(order)
    diagonal, lengths = [], [float(linalg.norm(vector))]
    for k in range(len(basis)):
        basis[k] = vector / lengths[-1]
        vector, known = times(basis[k]), basis[: k + 1]
        diagonal.append(basis[k] @ vector)
        for _ in range(2):  # one projection leaves the rounding errors of a cancellation
            vector -= (known @ vector) @ known
        lengths.append(float(linalg.norm(vector)))
        unit = max(*lengths[1:], *map(abs, diagonal)) or 1.0  # LAPACK squares the entries
        scaled = np.divide(diagonal, unit), np.divide(lengths[1:-1], unit)
        (value,), ritz_vector = linalg.eigh_tridiagonal(*scaled, select="i", select_range=(k, k))
        if lengths[-1] / unit * abs(ritz_vector[-1, 0]) <= RESIDUAL * abs(value):
            break
    return float(value * unit)


# --- the matrix of second moments -------------------------------------------------------------------------------------


def row_blocks(A: Matrix) -> Iterator[tuple[slice, Matrix]]:
    """Yield the rows in blocks that are cheap to copy, each with its place.  Small data are one block."""
    m = A.shape[0]
    if A.size < LARGE:
        yield slice(0, m), A
        return
    height = max(BLOCK_ROWS, BLOCK_ENTRIES * m // A.size)
    for first in range(0, m, height):
        yield slice(first, first + height), A[first : first + height]


def gram(A: Matrix, weights: np.ndarray | None = None) -> tuple[np.ndarray, float]:
    """Return ``(G, error)`` with ``||G - A' diag(weights) A|| <= error``.  With negative weights, only G is valid."""
    m, d = A.shape
    if A.size >= max(LARGE, DENSE_BLOCKS_FROM * m * d) and (weights is None or weights.min() >= 0):
        G = _gram_by_blocks(A, np.ones(m) if weights is None else weights)
        return G, _error_of_gram(G, roundings=m + 6)
    G = A.T @ (A if weights is None else _scale_rows(A, weights))
    G = G if isinstance(G, np.ndarray) else G.toarray()
    G = G + G.T
    G /= 2
    # A term has two products and the weight's two roundings.  The sum adds m - 1, and the mean with G' one more.
    return G, _error_of_gram(G, roundings=m + 4)


def _scale_rows(A: Matrix, factors: np.ndarray) -> Matrix:
    return factors[:, None] * A if isinstance(A, np.ndarray) else sparse.diags_array(factors) @ A


def _gram_by_blocks(A: Matrix, weights: np.ndarray) -> np.ndarray:
    """Return ``B'B`` for ``B = sqrt(weights) A``, which takes half the work of a general product.

    An entry of B has three roundings: the root, the product, and half of the weight's two.  So a term has seven,
    and the sum adds m - 1.
    """
    roots = np.sqrt(weights)
    G = np.zeros((A.shape[1], A.shape[1]), order="F")
    for place, rows in row_blocks(A if isinstance(A, np.ndarray) else A.tocsr()):
        B = np.multiply(roots[place, None], rows if isinstance(rows, np.ndarray) else rows.toarray(), order="C")
        G = linalg.blas.dsyrk(1.0, B.T, beta=1.0, c=G, overwrite_c=True)
    G += np.triu(G, 1).T
    return G.T


def _gram_of_rows(A: Matrix, weights: np.ndarray) -> tuple[np.ndarray, float]:
    """Return ``B B'`` for ``B = sqrt(weights) A``, and its error.  It has the nonzero eigenvalues of ``B'B``.

    A term of ``A A'`` has at most d + 1 roundings, and each of the two roots adds three.
    """
    G, _ = gram(A.T)
    roots = np.sqrt(weights)
    G *= roots
    G *= roots[:, None]
    return G, _error_of_gram(G, roundings=A.shape[1] + 7)


def _error_of_gram(G: np.ndarray, roundings: int) -> float:
    """Bound ``||G - B'B||``, if each term of an entry of G has met at most so many roundings.

    With ``g = gamma_roundings``, ``|G - B'B| <= g |B'||B|`` in each entry, and thus also for either triangle of G with
    its mirror image.  That matrix has a norm of at most ``g ||B||_F^2``, and ``(1 - g) ||B||_F^2 <= trace G``.
    """
    g = gamma(roundings)
    return up(g / (1 - g) * float(np.trace(G)) * (1 + gamma(len(G))), 5)


# --- its largest eigenvalue -------------------------------------------------------------------------------------------


def gram_norm(A: Matrix, weights: np.ndarray, dense_up_to: int = MANY_COLUMNS) -> float:
    """Return a proved upper bound on ``lambda_max(A' diag(weights) A)``.

    With up to ``dense_up_to`` columns it is tight to rounding.  Beyond, it is nearly so for data that have no negative
    entry, or at most ``LARGEST_ORDER`` rows or columns.  Other data lose at most the number of their ``_strips``.
    """
    bound = _norm_by_factorising(A, weights) if A.shape[1] <= dense_up_to else _norm_of_many_columns(A, weights)
    return _above_underflow(bound, A)


def _above_underflow(bound: float, A: Matrix) -> float:
    """An underflow loses at most 2^-1075, and all of them together lose less than ``u UNDERFLOW/2``.

    Every bound is rounded up once more than it needs, which covers that loss unless the bound is below ``UNDERFLOW``.
    """
    return 2 * UNDERFLOW if bound < 2 * UNDERFLOW and (A.min() or A.max()) else bound


def _norm_by_factorising(A: Matrix, weights: np.ndarray) -> float:
    G, error = _gram_of_rows(A, weights) if _is_wide(A) else gram(A, weights)
    return up(largest_eigenvalue(G) + error)


def _is_wide(A: Matrix) -> bool:
    return bool(A.shape[1] > max(A.shape[0], FEW_COLUMNS))


def _norm_of_many_columns(A: Matrix, weights: np.ndarray) -> float:
    if not isinstance(A, np.ndarray) and 0 < A.nnz < A.shape[1]:  # one worker's rows leave most columns empty
        used, columns = np.unique(A.indices, return_inverse=True)
        A = sparse.csr_array((A.data, columns, A.indptr), shape=(A.shape[0], len(used)))
    has_negative_entries = (A if isinstance(A, np.ndarray) else A.data).min(initial=0.0) < 0
    cheap = _norm_of_absolute_values(A, weights)
    if not has_negative_entries:
        return cheap
    if cheap <= WORTH_PROVING * sum(_rough_norm(*strip) for strip in _strips(A, weights)):
        return cheap
    return min(cheap, up(math.fsum(_norm_by_factorising(*strip) for strip in _strips(A, weights))))


def _strips(A: Matrix, weights: np.ndarray) -> Iterator[tuple[Matrix, np.ndarray]]:
    """Cut the shorter side into strips that can be factorised.

    ``B'B`` is the sum of that product over strips of rows, and ``B B'`` over strips of columns.  In both cases
    ``||B||^2`` is at most the sum of the strips' squared norms.
    """
    order = min(A.shape)
    count = math.ceil(order / LARGEST_ORDER)
    if count == 1:
        yield A, weights
        return
    for first, last in pairwise(order * k // count for k in range(count + 1)):
        yield (A[first:last], weights[first:last]) if order == A.shape[0] else (A[:, first:last], weights)


def _rough_norm(A: Matrix, weights: np.ndarray) -> float:
    return _lanczos(lambda v: (weights * (A @ v)) @ A, A.shape[1], ROUGH_STEPS)


def _norm_of_absolute_values(A: Matrix, weights: np.ndarray) -> float:
    """Bound the largest eigenvalue of ``M = |A|' diag(weights) |A|``, which is at least that without the bars.

    For any v > 0 it is at most ``max_j (M v)_j / v_j`` (Collatz and Wielandt), and a power iteration chooses v.
    Nothing cancels, so the relative error is that of d + m + 4 roundings: two sums, the weight, and the quotient.
    """
    times = _product_with_absolute_values(A, weights)
    v, best = np.ones(A.shape[1]), math.inf
    for _ in range(200):
        Mv = times(v)
        best = min(best, float((Mv / v).max()))
        if best == 0.0:  # no entry at all
            return 0.0
        if best <= (1 + TIGHT) * np.sum(v * Mv) / np.sum(v * v):  # the Rayleigh quotient is a lower bound
            break
        v = np.maximum(Mv / Mv.max(), 1e-9)  # stays positive: the bound holds for every positive v
    return up(best * (1 + gamma(A.shape[0] + A.shape[1] + 4)), 2)


def _product_with_absolute_values(A: Matrix, weights: np.ndarray) -> Callable[[np.ndarray], np.ndarray]:
    if isinstance(A, np.ndarray) and A.size >= LARGE and A.min() < 0:

        def by_blocks(v: np.ndarray) -> np.ndarray:
            total = np.zeros(len(v))
            for place, rows in row_blocks(A):
                B = abs(rows)
                total += (weights[place] * (B @ v)) @ B
            return total

        return by_blocks
    B = A if isinstance(A, np.ndarray) and A.min() >= 0 else abs(A)
    transposed = B.T
    return lambda v: transposed @ (weights * (B @ v))


# --- data that workers share ------------------------------------------------------------------------------------------


def spectra(A: Matrix, weights: np.ndarray, parts: Sequence[Matrix], *, needs_low: bool) -> Spectra:
    """Bound the second moments of each worker's rows, and those of all rows.  Unless it is needed, ``low`` is 0.

    The ``parts`` are consecutive blocks of A.  The weights are equal within each, and sum to 1 over all.
    """
    sizes = [part.shape[0] for part in parts]
    means = (np.full(size, 1.0 / size) for size in sizes)
    if A.size < LARGE or A.shape[1] > min(MANY_COLUMNS, *sizes):
        workers = [_spectrum(part, mean, needs_low) for part, mean in zip(parts, means, strict=True)]
        is_large_and_dense = isinstance(A, np.ndarray) and A.size >= LARGE
        if not is_large_and_dense or A.shape[1] > min(MANY_COLUMNS, A.shape[0]):
            return Spectra(workers, _spectrum(A, weights, needs_low))
        moments, error = gram(A, weights)
        return Spectra(workers, _spectrum_of_gram(moments, error, A, needs_low), moments)

    # The matrix of all data is sum_i p_i G_i, which saves a second pass.  A term of this sum has n + 3 roundings:
    # three in the share p_i, the product, and n - 1 additions.  The Frobenius norm bounds the norm of |G_i|.
    n, d = len(parts), A.shape[1]
    shares = weights[np.cumsum(sizes) - 1] * sizes
    workers, moments, errors = [], np.zeros((d, d)), []
    for part, mean, share in zip(parts, means, shares.tolist(), strict=True):
        G, error = gram(part, mean)
        workers.append(_spectrum_of_gram(G, error, part, needs_low))
        moments += share * G
        errors.append(share * (error + gamma(n + 3) * float(linalg.norm(G.ravel()))))
    error = up(math.fsum(errors) * (1 + gamma(d * d + 12)))  # for the roundings of these bounds themselves
    return Spectra(workers, _spectrum_of_gram(moments, error, A, needs_low), moments)


def _spectrum(A: Matrix, weights: np.ndarray, needs_low: bool) -> Spectrum:
    if needs_low and A.shape[0] >= A.shape[1]:  # with fewer rows, 0 is an eigenvalue
        return _spectrum_of_gram(*gram(A, weights), A, needs_low)
    return Spectrum(0.0, gram_norm(A, weights))


def _spectrum_of_gram(G: np.ndarray, error: float, A: Matrix, needs_low: bool) -> Spectrum:
    low = down(smallest_eigenvalue(G) - error) if needs_low else 0.0
    return Spectrum(low if low > UNDERFLOW else 0.0, _above_underflow(up(largest_eigenvalue(G) + error), A))
