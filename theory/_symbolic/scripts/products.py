"""Sums of expected products of unknown vectors, and the conditions that bound them.

A vector has one value v_i for each worker.  It is stored by its two *sides*: the mean over the workers, and the
deviations from it.  These are orthogonal, so ``mean_i <u_i, v_i>`` is the product of the means plus that of the
deviations.  A *Gram block* is a matrix of such products, among vectors that may be correlated.

``product`` and ``square`` make ``Products``, which can be added and scaled.  A ``Condition`` bounds one by 0, or by a
multiple of a constant of the problem, its ``Letter``.  For example, ``E mean_i |noise_i|^2 <= sigma2`` is
``Condition(name, square(noise), Letter.SIGMA2)``.
"""

import enum
import itertools
from collections import defaultdict
from dataclasses import dataclass
from fractions import Fraction
from typing import NamedTuple

from verify_rates.theory._symbolic.vectors.algebra import ONE, Vec

NOTHING = Vec(shared=False)
SETTLED_DEVIATIONS = 1  # the number of their Gram block; the blocks of the draws follow
Name = tuple[str | int, ...]  # of a condition: its kind, and the numbers of its points, calls and block


class Letter(enum.StrEnum):
    """A constant on the right side of a condition.  A bound is linear in them."""

    D = "D"
    SIGMA2 = "sigma2"
    ZETA2_STAR = "zeta2_star"
    ZETA2_SUP = "zeta2_sup"
    G2 = "G2"
    DELTA2 = "Delta2"
    UNIT = "operators"  # the number 1, for the constants in their inequalities


@dataclass(frozen=True)
class Products:
    """``sum c E mean_i <u_i, v_i>`` over the terms, plus ``sum c E f(point)`` over the values."""

    terms: tuple[tuple[Fraction, Vec, Vec], ...] = ()
    values: tuple[tuple[Fraction, int], ...] = ()

    def __add__(self, other: Products) -> Products:
        return Products(self.terms + other.terms, self.values + other.values)

    def __rmul__(self, factor: Fraction | int) -> Products:
        if not factor:
            return Products()
        terms = tuple((factor * c, u, v) for c, u, v in self.terms)
        return Products(terms, tuple((factor * c, point) for c, point in self.values))

    def __sub__(self, other: Products) -> Products:
        return self + -1 * other

    @property
    def entries(self) -> dict[tuple[int, int, int], Fraction]:
        """The factor of every product of two unknowns, by the side and their numbers."""
        entries: dict[tuple[int, int, int], Fraction] = defaultdict(Fraction)
        for c, u, v in self.terms:
            for side, (left, right) in enumerate([(u.mean, v.mean), (u.dev, v.dev)]):
                for i, j in itertools.product(left, right):
                    entries[side, min(i, j), max(i, j)] += c * left[i] * right[j]
        return entries


def product(u: Vec, v: Vec) -> Products:
    """``E mean_i <u_i, v_i>``."""
    return Products(((ONE, u, v),))


def coordinates(v: Vec) -> dict[tuple[int, int], Fraction]:
    """By the side and the number of the unknown."""
    return {(side, k): c for side, part in enumerate((v.mean, v.dev)) for k, c in part.items()}


def square(v: Vec) -> Products:
    """``E mean_i ||v_i||^2``."""
    return product(v, v)


class Condition(NamedTuple):
    """``form <= letter``, or ``form <= 0``.  A certificate knows it by its name.

    Attributes
    ----------
    block : it counts this Gram block alone.
    signed : its multiplier must not be negative.  That of an equation, or of an entry, has any sign.
    entry : its place in a matrix condition.  The multipliers of a block's entries form a semidefinite matrix.
    matrix : tells the matrix conditions of one block apart.
    size : the right side is this multiple of the letter.
    """

    name: Name
    form: Products
    letter: Letter | None = None
    block: int | None = None
    signed: bool = True
    entry: tuple[int, int] | None = None
    matrix: Name = ()
    size: Fraction = ONE
