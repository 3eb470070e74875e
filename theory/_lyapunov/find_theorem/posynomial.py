"""Fit a short sum of monomials with positive coefficients, a posynomial, to positive values at some points.

The search for a theorem uses it to guess formulas from numerical solutions, such as ``gamma + gamma^2/delta`` for the
coefficient of the noise.

The values range over many orders of magnitude, and the sum is to bound them from above.  So the quality of a fit is its
*spread*: the largest quotient ``sum/value`` over the least one.  A perfect fit has the spread 1.

The exponents come from a finite grid.  A beam search chooses among them, one term after the other, and nonnegative
least squares gives the coefficients.
"""

import itertools
import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents

with later():
    from scipy.optimize import nnls

MAX_TERMS = 4
BEAM_WIDTH = 60  # so many sums get one more term


class _Fit(NamedTuple):
    """A sum of some monomials, whose coefficients make it at least as large as all values."""

    spread: float
    monomials: tuple[int, ...]
    coefficients: np.ndarray


def fit_posynomial(
    log_points: np.ndarray, values: np.ndarray, ranges: Sequence[range], gain_per_term: float
) -> dict[Exponents, float]:
    """Return the coefficients of a sum that fits the values and is not below them, by their exponents.

    ``log_points`` has the binary logarithms of the points as rows, and ``ranges`` the exponents to try for each
    variable.  A further term must divide the spread by ``gain_per_term``.

    >>> points = np.array(list(itertools.product([-1, -4, -8], repeat=2)))
    >>> values = 2.0 ** points[:, 0] + 3 * 4.0 ** (points @ [1, -1])  # u + 3 u^2/v^2
    >>> sorted(fit_posynomial(points, values, [range(4), range(-3, 1)], gain_per_term=5))
    [(1, 0), (2, -2)]
    """
    exponents = np.array(list(itertools.product(*ranges)))
    ratios = 2.0 ** (log_points @ exponents.T) / values[:, None]  # by the point and the monomial
    largest = ratios.max(axis=0)
    fits = []
    for fit in _best_fits(ratios / largest):
        fits.append(fit)
        if fit.spread < gain_per_term:  # no further term could gain enough
            break
    best = min(fits, key=lambda fit: fit.spread * gain_per_term ** len(fit.monomials))
    pairs = zip(best.monomials, best.coefficients, strict=True)
    return {tuple(map(int, exponents[j])): float(coefficient / largest[j]) for j, coefficient in pairs}


def _best_fits(ratios: np.ndarray) -> Iterator[_Fit]:
    """Yield the best fit with one term, with up to two, and so on.

    ``ratios`` holds monomial/value, by the point and the monomial.  Each column is scaled so that its maximum is 1.
    """
    beam: list[tuple[int, ...]] = [()]
    for _ in range(MAX_TERMS):
        beam = _extend_beam(beam, ratios)
        yield min((_fit_coefficients(ratios, monomials) for monomials in beam), key=lambda fit: fit.spread)


def _extend_beam(beam: Sequence[tuple[int, ...]], ratios: np.ndarray) -> list[tuple[int, ...]]:
    """Add each monomial to each sum, and keep the sums that fall least short of the values, at worst and on average."""
    sums = np.array([ratios[:, list(monomials)].sum(axis=1) for monomials in beam])
    shortfalls = -np.log(sums[:, :, None] + ratios)  # by the sum, the point and the new monomial
    scores = shortfalls.max(axis=1) + shortfalls.mean(axis=1)
    best = np.argsort(scores, axis=None)[: MAX_TERMS * BEAM_WIDTH]  # a sum may arise once from each of its terms
    extended = (tuple(sorted({*beam[i], int(j)})) for i, j in zip(*np.unravel_index(best, scores.shape), strict=True))
    return list(dict.fromkeys(extended))[:BEAM_WIDTH]


def _fit_coefficients(ratios: np.ndarray, monomials: tuple[int, ...]) -> _Fit:
    coefficients, _ = nnls(ratios[:, monomials], np.ones(len(ratios)))
    quotients = ratios[:, monomials] @ coefficients
    spread = quotients.max() / quotients.min() if coefficients.all() else math.inf  # else a shorter sum does as well
    return _Fit(spread, monomials, coefficients / quotients.min())
