"""Change the basis of a proof's matrix, so that the solver keeps its digits at extreme parameter values.

The matrix, a ``MatrixPiece``, is a quadratic form in vectors such as gradients, with a column for each.  Its entries
depend on the parameters, so it is examined at a few *points*, which are values of these.

It is often nearly singular because two of its vectors nearly agree, as the gradients at two close iterates do.
Floating point then loses its digits, and no scaling of rows and columns helps.  It does help to make their difference
a basis vector.

Let S be the slack, the value of the matrix at a solution, and let ``F'F = S^-1``.  S is diagonal exactly if the columns
of F are orthogonal.  By Hadamard's inequality, the product of their lengths over ``|det F|`` says how far they are from
that.  If a functional f, a combination of columns, replaces column j, that quotient falls by the factor

    |f_j| |F e_j| / |F f|.

``improve_basis`` greedily makes the replacement with the largest such gain, until none gains enough.  A functional's
coefficients are polynomials in the parameters and their inverses, stored as ``{column: {exponents: number}}``.
"""

import itertools
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence

import numpy as np
from flint import fmpq

from verify_rates.theory._lyapunov.prove_theorem.linear_forms import invert, multiply
from verify_rates.theory._lyapunov.prove_theorem.matrices import Functional
from verify_rates.theory._lyapunov.prove_theorem.pieces import MatrixPiece

PARALLEL = 0.8  # the squared cosine from which two columns count as parallel
MIN_GAIN = 0.7  # the binary logarithm of the gain, summed over the points
CHANGES_PER_COLUMN = 3  # at most


def improve_basis(piece: MatrixPiece, factors: list[np.ndarray], log_points: Sequence[np.ndarray]) -> bool:
    """Change the piece's basis, and return whether it has changed.

    ``factors`` holds F at some points, and is updated in place.  ``log_points`` holds log2 of their coordinates.
    """
    changes = 0
    while changes < CHANGES_PER_COLUMN * (len(piece.columns) - 1) and _replace_one_column(piece, factors, log_points):
        changes += 1
    return changes > 0


def _replace_one_column(piece: MatrixPiece, factors: list[np.ndarray], log_points: Sequence[np.ndarray]) -> bool:
    """Make the replacement with the largest gain.  Return False if none gains enough."""
    candidates = [functional for functional in piece.functionals if len(functional.keys() & piece.columns) > 1]
    candidates += _fit_differences(piece, factors, log_points)
    if not candidates:
        return False

    position = {column: j for j, column in enumerate(piece.columns)}
    at_points, term_counts = _evaluate(candidates, position, log_points)
    gains = np.zeros(term_counts.shape)  # by the candidate, and the column that it would replace
    for f, F in zip(at_points, factors, strict=True):
        with np.errstate(divide="ignore", invalid="ignore"):
            new_lengths = np.linalg.norm(f @ F.T, axis=1)[:, None]
            gains += np.log2(np.abs(f) * np.linalg.norm(F, axis=0) / new_lengths)
    is_invertible = term_counts == 1  # the change divides by f_j, so that must be one monomial
    gains = np.where(is_invertible & ~np.isnan(gains), gains, -np.inf)
    best, j = np.unravel_index(gains.argmax(), gains.shape)
    if gains[best, j] < MIN_GAIN:
        return False

    for f, F in zip(at_points, factors, strict=True):
        F[:, j] = F @ f[best]
    functional, column = candidates[best], piece.columns[j]
    others = functional.keys() & (position.keys() - {column})
    piece.substitute(column, _solve_for(column, functional, others))
    return True


def _evaluate(
    functionals: Sequence[Functional], position: Mapping[int, int], log_points: Sequence[np.ndarray]
) -> tuple[np.ndarray, np.ndarray]:
    """Return the coefficients at each point, as (points, functionals, columns), and how many terms each one has."""
    terms = []
    for k, functional in enumerate(functionals):
        for column, polynomial in functional.items():
            if column in position:
                terms += [(k, position[column], float(c), *exponents) for exponents, c in polynomial.items()]
    table = np.array(terms)
    where, coefficients, exponents = tuple(table[:, :2].T.astype(int)), table[:, 2], table[:, 3:]

    term_counts = np.zeros((len(functionals), len(position)))
    np.add.at(term_counts, where, 1)
    at_points = np.zeros((len(log_points), *term_counts.shape))
    for values, log_point in zip(at_points, log_points, strict=True):
        np.add.at(values, where, coefficients * 2 ** (exponents @ log_point))
    return at_points, term_counts


def _solve_for(i: int, functional: Functional, others: Iterable[int]) -> Functional:
    """Return ``x_i = (z - sum_others f_j x_j)/f_i``, where ``z = sum_j f_j x_j`` is the new variable i."""
    ((exponents, lead),) = functional[i].items()
    reciprocal = invert(exponents)
    row = {i: {reciprocal: 1 / lead}}
    for j in others:
        row[j] = {multiply(e, reciprocal): -c / lead for e, c in functional[j].items()}
    return row


def _fit_differences(
    piece: MatrixPiece, factors: list[np.ndarray], log_points: Sequence[np.ndarray]
) -> Iterator[Functional]:
    """Yield column i less a monomial times column j, for the pairs that are nearly parallel at all points.

    The monomial is fitted to the ratio of the two columns, by least squares in the logarithms.
    """
    variable_count = len(log_points[0])
    if len(log_points) <= variable_count:  # too few for the exponents and the coefficient
        return
    grams = np.array([F.T @ F for F in factors])
    design = np.array([[*log_point, 1] for log_point in log_points])
    for i, j in itertools.combinations(range(len(piece.columns)), 2):
        ratios = grams[:, i, j] / grams[:, j, j]
        squared_cosines = ratios * grams[:, i, j] / grams[:, i, i]
        if squared_cosines.min() > PARALLEL:
            exponents = np.linalg.lstsq(design, np.log2(np.abs(ratios)))[0][:-1].round()
            coefficient = np.median(ratios / 2 ** (design[:, :-1] @ exponents))
            power_of_two = int(np.sign(coefficient)) * fmpq(2) ** round(math.log2(abs(coefficient)))
            yield {
                piece.columns[i]: {(0,) * variable_count: fmpq(1)},
                piece.columns[j]: {tuple(map(int, exponents)): -power_of_two},
            }
