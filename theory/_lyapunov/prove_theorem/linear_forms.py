"""Forms that are linear in the unknowns of a proof, with Laurent polynomials as their coefficients.

The unknowns are the weights of the Lyapunov function, the multipliers of the assumptions, and the constants of the
bound.  UNIT stands for the number 1, so that affine forms need no extra case.

The entries of a proof's matrices are such forms.  A form is ``sum c y u^e`` over unknowns y and exponents e, which may
be negative.  The variables u stand for the step size and the parameters, and range over the *box* (0, 1]^m.  A form is
stored as ``{(y, e): c}``: in one variable, ``3 y/u + 1`` is ``{(y, (-1,)): 3, (UNIT, (0,)): 1}``.  ``fmpq`` is FLINT's
exact fraction.

Linear equations are solved in fractions, so that they hold exactly whatever the free unknowns are rounded to.
"""

import enum
import itertools
import math
import operator
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from typing import NamedTuple

import numpy as np
from flint import fmpq

from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents, Laurent
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof


class Role(enum.IntEnum):
    """What an unknown stands for."""

    ONE = 0
    WEIGHT = 1  # of a term of the Lyapunov function
    MULTIPLIER = 2  # of an assumption
    CONSTANT = 3  # of the bound, as C in C gamma sigma2
    GIVEN_TERM = 4  # a factor on a term of the bound that has no unknown constant; it is 1 in the final proof


class Unknown(NamedTuple):
    """An unknown function of the variables, or one of its coefficients.

    ``role`` and ``key`` name the function.  ``bernstein_index`` picks one of its Bernstein coefficients in mu and 1/n,
    such as y_0 in ``y = (1 - mu) y_0 + mu y_1``.  ``power`` picks the coefficient of a monomial in the other variables.
    """

    role: Role
    key: tuple[str | int, ...] = ()
    bernstein_index: Exponents = ()
    power: Exponents = ()

    @property
    def is_constant(self) -> bool:
        """Whether it must be the same number for all parameters."""
        return self.role not in (Role.WEIGHT, Role.MULTIPLIER)

    @property
    def function(self) -> Unknown:
        """The function to which this coefficient belongs."""
        return Unknown(self.role, self.key)


UNIT = Unknown(Role.ONE)
LinearForm = dict[tuple[Unknown, Exponents], fmpq]
Row = dict[Unknown, fmpq]  # the sum of c * unknown; as an equation, it says that this sum is 0
Entries = dict[tuple[int, int], LinearForm]  # the upper triangle of a symmetric matrix


def multiply(first: Exponents, second: Exponents) -> Exponents:
    """Return the product of two monomials."""
    return tuple(map(operator.add, first, second))


def invert(exponents: Exponents) -> Exponents:
    """Return the reciprocal of a monomial."""
    return tuple(-power for power in exponents)


def divides(first: Exponents, second: Exponents) -> bool:
    """Return whether the first monomial divides the second.  In the box, it is then the larger one."""
    return all(map(operator.le, first, second))


def add_product(total: LinearForm, form: LinearForm, factor: Laurent) -> LinearForm:
    """Add ``form * factor`` to the total in place, and return the total."""
    for shift, d in factor.items():
        for (unknown, exponents), c in form.items():
            key = unknown, multiply(exponents, shift)
            value = total[key] + c * d if key in total else c * d
            if value:
                total[key] = value
            else:
                total.pop(key, None)
    return total


def as_form(polynomial: Laurent) -> LinearForm:
    """Return the polynomial as a form without unknowns."""
    return {(UNIT, exponents): c for exponents, c in polynomial.items()}


def as_laurent(form: LinearForm, numbers: Mapping[Unknown, fmpq] | None = None) -> Laurent:
    """Return the polynomial that a form becomes with these values of its unknowns.  Without any, it must have none."""
    total: Laurent = defaultdict(fmpq)
    for (unknown, exponents), c in form.items():
        total[exponents] += c if numbers is None else c * numbers[unknown]
    return {exponents: c for exponents, c in total.items() if c}


@cache
def bernstein_polynomial(degrees: Exponents, index: Exponents) -> Mapping[Exponents, fmpq]:
    """Return the terms of ``C(n, k) u^k (1 - u)^(n - k)``, multiplied over the variables, with n, k from the tuples."""
    factors = []  # for each variable, the coefficients by their powers
    for n, k in zip(degrees, index, strict=True):
        factors.append({k + j: (-1) ** j * math.comb(n, k) * math.comb(n - k, j) for j in range(n - k + 1)})
    product = {}
    for exponents in itertools.product(*factors):
        product[exponents] = fmpq(math.prod(factor[k] for factor, k in zip(factors, exponents, strict=True)))
    return product


def from_triangle(upper: Mapping[tuple[int, int], fmpq], columns: Sequence[int]) -> list[list[fmpq]]:
    """Return the rows of the symmetric matrix with this upper triangle.  Missing entries are 0."""

    def row(i: int) -> list[fmpq]:
        return [upper.get((min(i, j), max(i, j)), fmpq(0)) for j in columns]

    return list(map(row, columns))


def divide_by_one_minus(form: LinearForm, monomial: Exponents) -> LinearForm | None:
    """Return ``form/(1 - m)`` for the monomial m, or None if that leaves a remainder.

    The terms are grouped into polynomials ``sum_k c_k m^k``.  Such a polynomial has the factor 1 - m if its
    coefficients add up to 0, and the quotient then has their partial sums as its coefficients.
    """
    axis = next(k for k, power in enumerate(monomial) if power)

    def times_power(exponents: Exponents, k: int) -> Exponents:
        return tuple(a + k * b for a, b in zip(exponents, monomial, strict=True))

    groups: dict[tuple[Unknown, Exponents], dict[int, fmpq]] = defaultdict(dict)
    for (unknown, exponents), c in form.items():
        k = exponents[axis] // monomial[axis]
        groups[unknown, times_power(exponents, -k)][k] = c

    quotient: LinearForm = {}
    for (unknown, base), coefficients in groups.items():
        if sum(coefficients.values()):
            return None
        powers = range(min(coefficients), max(coefficients))
        sums = itertools.accumulate(coefficients.get(k, fmpq(0)) for k in powers)
        quotient |= {(unknown, times_power(base, k)): c for k, c in zip(powers, sums, strict=True) if c}
    return quotient


def _substitute(equation: Row, solved: Mapping[Unknown, Row]) -> Row:
    """Return the equation in the unknowns that are still free."""
    row: Row = defaultdict(fmpq)
    for unknown, c in equation.items():
        for other, d in solved.get(unknown, {unknown: fmpq(1)}).items():
            row[other] += c * d
    return {unknown: c for unknown, c in row.items() if c}


def _eliminate(equations: Iterable[Row], sizes: Mapping[Unknown, float] | None) -> dict[Unknown, Row]:
    """Express some unknowns by the others, by sparse Gauss-Jordan elimination."""
    solved: dict[Unknown, Row] = {}
    occurs_in: dict[Unknown, set[Unknown]] = defaultdict(set)  # the solved unknowns whose rows have a free one
    for equation in sorted(equations, key=len):
        row = _substitute(equation, solved)
        if not row:
            continue
        candidates = [unknown for unknown in row if unknown != UNIT]
        if not candidates:  # the equation says 1 = 0
            raise NoProof("no proof of the form that was tried covers all values at once")

        if sizes:  # a small term would be the difference of large ones, and lose its digits in floating point
            pivot = max(candidates, key=lambda unknown: sizes[unknown] * abs(float(row[unknown])))
        else:  # the rarest unknown changes the fewest other rows
            pivot = max(candidates, key=lambda unknown: (-len(occurs_in[unknown]), abs(row[unknown])))
        lead = row.pop(pivot)
        solved[pivot] = {unknown: -c / lead for unknown, c in row.items()}

        for earlier in occurs_in.pop(pivot, ()):
            c = solved[earlier].pop(pivot, fmpq(0))
            for unknown, d in solved[pivot].items():
                solved[earlier][unknown] = solved[earlier].get(unknown, 0) + c * d
                occurs_in[unknown].add(earlier)
        for unknown in row:
            occurs_in[unknown].add(pivot)
    return solved


class Solutions(NamedTuple):
    """All solutions of a system of linear equations.

    Attributes
    ----------
    solved : each eliminated unknown, in terms of the free ones.
    free : the free unknowns, with UNIT last.
    basis : the matrix that maps the values of the free unknowns to those of all, in floating point.
    """

    solved: dict[Unknown, Row]
    free: list[Unknown]
    basis: np.ndarray

    def complete(self, values: Sequence[fmpq]) -> dict[Unknown, fmpq]:
        """Return the exact values of all unknowns, given those of the free ones."""
        numbers = dict(zip(self.free, [*values, fmpq(1)], strict=True))
        for unknown, row in self.solved.items():
            numbers[unknown] = sum((c * numbers[other] for other, c in row.items() if c), fmpq(0))
        return numbers


def solve_equations(
    unknowns: Sequence[Unknown], equations: Iterable[Row], sizes: Mapping[Unknown, float] | None = None
) -> Solutions:
    """Return all solutions, or raise NoProof if there is none.  Estimated ``sizes`` of the unknowns choose pivots."""
    solved = _eliminate(equations, sizes)
    free = [*(unknown for unknown in unknowns if unknown not in solved and unknown != UNIT), UNIT]
    columns = {unknown: k for k, unknown in enumerate(free)}
    basis = np.zeros((len(unknowns), len(free)))
    for k, unknown in enumerate(unknowns):
        for other, c in solved.get(unknown, {unknown: fmpq(1)}).items():
            if c:
                basis[k, columns[other]] = float(c)
    return Solutions(solved, free, basis)
