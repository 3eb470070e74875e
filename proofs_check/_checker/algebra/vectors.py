"""Vectors and forms of the checker of rates.

Each worker i has its own v_i = mean + deviation_i.  Both are sparse combinations of unknowns, so ({1: 2}, {1: 2, 3: 1})
is twice unknown 1, plus the deviation of unknown 3.  Means and deviations are orthogonal in the mean over the workers.
The coefficients are fractions, or functions that compute like them.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from fractions import Fraction
from typing import NamedTuple

MEAN, DEVIATION = 0, 1
BOTH = (MEAN, DEVIATION)
OWN = 0  # the number of the workers' function
Number = int | Fraction
Coefficients = dict[int, Fraction]
Vector = tuple[Coefficients, ...]  # its mean and its deviation, over the unknowns or the registers
Squares = list[tuple[Number, Vector]]  # a sum of squares, each with its coefficient
Past = tuple[set[int], set[int]]  # the draws on which something depends: of its own worker, and of the others
ZERO: Vector = ({}, {})


class Form(NamedTuple):
    """A sum of function values at points, and of squares."""

    values: list[tuple[Number, int]]
    squares: Squares


class Point(NamedTuple):
    """A point, and the gradient of a function there."""

    x: Vector
    g: Vector
    function: int = OWN


class Made(NamedTuple):
    """A call that a run has made: its word, its argument, and what it added, such as a noise or an error."""

    word: str
    argument: Vector
    change: Vector


def mean_of(v: Vector) -> Vector:
    """The vector that gives every worker the mean of v."""
    return v[MEAN], {}


def deviation_of(v: Vector) -> Vector:
    """v less its mean over the workers."""
    return {}, v[DEVIATION]


def combined(terms: Iterable[tuple[Number, Coefficients]]) -> Coefficients:
    """A linear combination of dictionaries, without zeros."""
    total: Coefficients = defaultdict(Fraction)
    for factor, coefficients in terms:
        for k, c in coefficients.items():
            total[k] += factor * c
    return {k: c for k, c in total.items() if c}


def added(*terms: tuple[Number, Vector]) -> Vector:
    """A linear combination of vectors."""
    return tuple(combined((factor, v[side]) for factor, v in terms) for side in BOTH)


def reduced(row: Coefficients, pivots: Mapping[int, Coefficients]) -> Coefficients:
    """What is left of a row beside an echelon form."""
    row = combined([(1, row)])
    for k, known in pivots.items():
        if k in row:
            row = combined([(1, row), (-row[k] / known[k], known)])
    return row


def echelon(rows: Iterable[Coefficients]) -> dict[int, Coefficients]:
    """Independent rows by their pivots.  These are numbers where they can be, since a function may vanish somewhere."""
    pivots: dict[int, Coefficients] = {}
    for given in rows:
        if row := reduced(given, pivots):
            numbers = [k for k, c in row.items() if isinstance(c, Fraction)]
            pivots[min(numbers or row)] = row
    return pivots
