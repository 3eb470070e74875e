"""Guess a formula from numbers, such as a solver's multipliers on a grid of parameters.

A guess is no proof: it fits the numbers that it was given and may be wrong between and beyond them.  Put it into a step
of :class:`verify_rates.proofs_check.scripts.proof.Proof`, which accepts or refuses it for all parameters.
"""

import itertools
import math
from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from typing import Any, NamedTuple

import numpy as np
import sympy as sp

from verify_rates.errors import UsageError
from verify_rates.proofs_check.checker import Refused

DENOMINATOR = 64  # the largest denominator, after the largest coefficient is scaled to 1
SPARE = 2  # a fit needs this many more points than coefficients
HELD_OUT = 4  # every fourth point is left out of the fits and only judges them
MAX_COINCIDENCES = 1e-5  # a formula counts only if so few others as simple would fit as well by chance
MAX_BIAS = 1e-7  # relative; a solver's upper ends may all lie so much too high
DRIFT_DEGREE = 4
DRIFT_NOISE = 0.02  # errors are a drift if a polynomial leaves less than this share of them
ROUNDING = 1e-15


class _Term(NamedTuple):
    """A power of the value, times a monomial in the parameters."""

    power: int
    exponents: tuple[int, ...]


def guess_closed_form(
    points: Sequence[Mapping[str, Any]], values: Sequence[Any], *, degree: int = 3, tolerance: float = 1e-4
) -> sp.Expr:
    """The simplest rational function that fits the values, or else a root of a quadratic with polynomial coefficients.

    Any smooth data have a close fit with large enough coefficients.  So a form is returned only if it fits far better
    than forms with coefficients of its size do by chance.  It is still a conjecture.

    Parameters
    ----------
    points : parameter values by name, the same names at each point;
        the symbols of the guess are positive and have these names.
    values : a number at each point, such as a multiplier of a worst case.
    degree : largest total degree of the polynomials.
    tolerance : relative error up to which a value fits; multipliers of a solver carry up to 3e-5.

    Returns
    -------
    A SymPy expression with rational coefficients.

    Raises
    ------
    Refused where nothing that simple fits, or only by chance; UsageError for missing or non-finite data.

    Examples
    --------
    >>> import math
    >>> import verify_rates as vr
    >>> grid = [{"a": a, "b": b} for a in range(1, 6) for b in range(1, 6)]
    >>> vr.guess_closed_form(grid, [(p["a"] + 2) / p["b"] for p in grid])
    (a + 2)/b
    >>> vr.guess_closed_form(grid, [p["a"] + math.sqrt(p["a"] ** 2 + p["b"]) for p in grid])
    a + sqrt(a**2 + b)
    """
    names = sorted(points[0]) if points else []
    if not names or len(points) != len(values) or any(sorted(p) != names for p in points):
        raise UsageError("a guess needs points with the same parameters, and one value for each.")
    x = np.array([[float(p[name]) for name in names] for p in points])
    v = np.array([float(value) for value in values])
    if not (np.isfinite(x).all() and np.isfinite(v).all()):
        raise UsageError("a guess needs finite parameters and values.")
    if not v.any():
        return sp.Integer(0)
    kept = np.arange(len(v)) % HELD_OUT != HELD_OUT - 1
    symbols = sp.symbols(names, positive=True)
    has_mere_fit = False
    for degrees in _shapes(degree, len(names), int(kept.sum()) - SPARE):
        terms = [_Term(k, e) for k, top in enumerate(degrees) for e in _exponents(top, len(names))]
        rows = np.column_stack([v**term.power * np.prod(x ** np.array(term.exponents), axis=1) for term in terms])
        coefficients = _fitted(rows[kept])
        error, coincidences = _evidence(terms, coefficients, rows, x)
        has_mere_fit |= error <= tolerance and coincidences > MAX_COINCIDENCES
        if error <= tolerance and coincidences <= MAX_COINCIDENCES:
            for formula in _solutions(terms, coefficients, symbols):
                if _fits(formula, symbols, x, v, tolerance):
                    return formula
    if has_mere_fit:
        raise Refused(
            f"a form of degree {degree} fits the {len(v)} values, but no better than one would by chance; "
            "a formula needs more exact values, or a wider range of points"
        )
    raise Refused(f"no rational or quadratic-irrational form of degree {degree} fits the {len(v)} values")


def _shapes(degree: int, variables: int, most: int) -> Iterator[tuple[int, ...]]:
    """Degrees to try for the coefficients of 1, v and v**2.  Shapes with fewer unknowns come first."""
    for powers in (2, 3):
        shapes = itertools.product(range(degree + 1), repeat=powers)
        sizes = {shape: sum(math.comb(k + variables, variables) for k in shape) for shape in shapes}
        yield from sorted(
            (shape for shape, size in sizes.items() if size <= most), key=lambda shape: (sizes[shape], shape)
        )


def _exponents(degree: int, variables: int) -> list[tuple[int, ...]]:
    return [e for e in itertools.product(range(degree + 1), repeat=variables) if sum(e) <= degree]


def _fitted(rows: np.ndarray) -> list[int]:
    """Whole numbers without a common factor that nearly make ``rows @ numbers`` vanish."""
    sizes = np.linalg.norm(rows, axis=0)
    if not sizes.all():
        return [0] * len(sizes)
    least = np.linalg.svd(rows / sizes)[2][-1] / sizes
    shares = [Fraction(float(c)).limit_denominator(DENOMINATOR) for c in least / least[np.abs(least).argmax()]]
    denominator = math.lcm(*(share.denominator for share in shares))
    return [int(share * denominator) for share in shares]


def _solutions(terms: Sequence[_Term], coefficients: Sequence[int], symbols: Sequence[sp.Symbol]) -> Iterator[sp.Expr]:
    """The values that make the sum of the terms 0."""
    polynomials = [sp.Integer(0)] * (terms[-1].power + 1)
    for term, c in zip(terms, coefficients, strict=True):
        polynomials[term.power] += c * sp.prod(s**i for s, i in zip(symbols, term.exponents, strict=True))
    if polynomials[-1] == 0:
        return
    if len(polynomials) == 2:
        yield sp.factor(-polynomials[0] / polynomials[1])
        return
    constant, linear, quadratic = polynomials
    root = sp.sqrt(sp.factor(linear**2 - 4 * constant * quadratic))
    for sign in (1, -1):
        yield sp.expand((sign * root - linear) / (2 * quadratic))


def _fits(formula: sp.Expr, symbols: Sequence[sp.Symbol], x: np.ndarray, v: np.ndarray, tolerance: float) -> bool:
    with np.errstate(all="ignore"):
        predicted = np.broadcast_to(sp.lambdify(symbols, formula, "numpy")(*x.T), v.shape)
    return bool(np.all(np.abs(predicted - v) <= tolerance * np.abs(v)))


def _drifts(errors: np.ndarray, x: np.ndarray) -> bool:
    """Whether errors follow a smooth curve.  Those of an approximation do, and a solver's noise does not."""
    monomials = np.column_stack([np.prod(x ** np.array(e), axis=1) for e in _exponents(DRIFT_DEGREE, x.shape[1])])
    if len(errors) < 2 * monomials.shape[1]:
        return False
    noise = errors - monomials @ np.linalg.lstsq(monomials, errors)[0]
    return bool(np.linalg.norm(noise) < DRIFT_NOISE * np.linalg.norm(errors))


def _evidence(
    terms: Sequence[_Term], coefficients: Sequence[int], rows: np.ndarray, x: np.ndarray
) -> tuple[float, float]:
    """The largest relative error of a relation, and how many others as simple would fit smooth values as well.

    The real coefficients that fit so well fill an ellipsoid.  Its volume is the number of whole ones to expect in it,
    for each value of the largest coefficient.
    """
    whole = np.array(coefficients, float)
    slopes = rows @ (whole * [term.power for term in terms])  # of the relation, for a relative change of the value
    relative = rows[slopes != 0] / slopes[slopes != 0, None]
    if len(relative) < len(terms):
        return math.inf, math.inf
    error = max(float(np.abs(relative @ whole).max()), ROUNDING)
    if error > MAX_BIAS and _drifts(relative @ whole, x[slopes != 0]):
        return error, math.inf
    sensitivities = np.delete(relative, np.abs(whole).argmax(), axis=1) / math.sqrt(len(relative))
    with np.errstate(divide="ignore"):
        half_axes = error / np.linalg.svd(sensitivities, compute_uv=False)
    return error, float(np.abs(whole).max() * np.prod(2 * half_axes))
