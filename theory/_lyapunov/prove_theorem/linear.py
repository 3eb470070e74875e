"""Forms that are linear in the unknown numbers of a proof, with Laurent polynomials as their coefficients.

Such a form is ``sum c y u^e`` over unknowns y and exponents e, which may be negative.  It is stored as the dictionary
``{(y, e): c}``: in one variable, ``3 y/u + 1`` is ``{(y, (-1,)): 3, (UNIT, (0,)): 1}``.  Equations are solved in
fractions, so that they hold exactly whatever the free unknowns are rounded to.

The unknowns are the weights of the Lyapunov function, the multipliers of the assumptions, and the constants of the
bound (``Role``).  UNIT stands for the number 1.  ``add_product`` builds forms.  ``solutions`` eliminates some unknowns
from linear equations, and ``Solutions.completed`` computes them from the values of the free ones.
"""

from __future__ import annotations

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
    WEIGHT = 1  # in V or U
    MULTIPLIER = 2
    CONSTANT = 3  # of the statement
    SHARE = 4  # of a term of the bound that has no unknown constant; it is 1 in the end


class Unknown(NamedTuple):
    """A function of the variables, one of its Bernstein coefficients in the plain ones, or one term of that."""

    role: Role
    key: tuple[str | int, ...] = ()
    place: Exponents = ()
    power: Exponents = ()

    @property
    def is_number(self) -> bool:
        """Whether it holds no variable."""
        return self.role not in (Role.WEIGHT, Role.MULTIPLIER)

    @property
    def whole(self) -> Unknown:
        """The function to which it belongs."""
        return Unknown(self.role, self.key)


UNIT = Unknown(Role.ONE)
Linear = dict[tuple[Unknown, Exponents], fmpq]
Row = dict[Unknown, fmpq]  # its sum is 0
Entries = dict[tuple[int, int], Linear]  # the upper triangle of a symmetric matrix


def plus(first: Exponents, second: Exponents) -> Exponents:
    """Of a product of monomials."""
    return tuple(map(operator.add, first, second))


def inverse(exponents: Exponents) -> Exponents:
    """Of a monomial's reciprocal."""
    return tuple(-power for power in exponents)


def divides(first: Exponents, second: Exponents) -> bool:
    """Whether one monomial divides another."""
    return all(map(operator.le, first, second))


def add_product(total: Linear, linear: Linear, factor: Laurent) -> Linear:
    """Add ``linear * factor`` to the total, and return it."""
    for shift, d in factor.items():
        for (unknown, exponents), c in linear.items():
            key = unknown, plus(exponents, shift)
            value = total[key] + c * d if key in total else c * d
            if value:
                total[key] = value
            else:
                total.pop(key, None)
    return total


def as_linear(polynomial: Laurent) -> Linear:
    """A form without unknowns."""
    return {(UNIT, exponents): c for exponents, c in polynomial.items()}


def as_laurent(linear: Linear, numbers: Mapping[Unknown, fmpq] | None = None) -> Laurent:
    """The form at these numbers.  Without any, it must have no unknowns."""
    total: Laurent = defaultdict(fmpq)
    for (unknown, exponents), c in linear.items():
        total[exponents] += c if numbers is None else c * numbers[unknown]
    return {exponents: c for exponents, c in total.items() if c}


@cache
def bernstein_basis(degrees: Exponents, index: Exponents) -> Mapping[Exponents, fmpq]:
    """One of the polynomials."""
    factors = []  # C(n, k) u^k (1 - u)^(n - k) in each variable, by its powers
    for n, k in zip(degrees, index, strict=True):
        factors.append({k + j: (-1) ** j * math.comb(n, k) * math.comb(n - k, j) for j in range(n - k + 1)})
    product = {}
    for exponents in itertools.product(*factors):
        product[exponents] = fmpq(math.prod(factor[k] for factor, k in zip(factors, exponents, strict=True)))
    return product


def from_triangle(upper: Mapping[tuple[int, int], fmpq], columns: Sequence[int]) -> list[list[fmpq]]:
    """The rows of the symmetric matrix that has these entries above its diagonal, and else 0."""

    def row(i: int) -> list[fmpq]:
        return [upper.get((min(i, j), max(i, j)), fmpq(0)) for j in columns]

    return list(map(row, columns))


def over_complement(linear: Linear, direction: Exponents) -> Linear | None:
    """The form divided by 1 less a monomial; None if that leaves a remainder."""
    axis = next(k for k, power in enumerate(direction) if power)

    def moved(exponents: Exponents, steps: int) -> Exponents:
        return tuple(a + steps * b for a, b in zip(exponents, direction, strict=True))

    lines: dict[tuple[Unknown, Exponents], dict[int, fmpq]] = defaultdict(dict)
    for (unknown, exponents), c in linear.items():
        steps = exponents[axis] // direction[axis]
        lines[unknown, moved(exponents, -steps)][steps] = c
    quotient: Linear = {}
    for (unknown, base), line in lines.items():
        if sum(line.values()):
            return None
        powers = range(min(line), max(line))
        sums = itertools.accumulate(line.get(k, fmpq(0)) for k in powers)
        quotient |= {(unknown, moved(base, k)): c for k, c in zip(powers, sums, strict=True) if c}
    return quotient


def _eliminated(equations: Iterable[Row], sizes: Mapping[Unknown, float] | None) -> dict[Unknown, Row]:
    """Some unknowns in terms of the others.  If sizes are known, every equation is solved for its largest term."""
    solved: dict[Unknown, Row] = {}
    users: dict[Unknown, set[Unknown]] = defaultdict(set)
    for equation in sorted(equations, key=len):
        row: Row = defaultdict(fmpq)
        for unknown, c in equation.items():
            for other, d in solved.get(unknown, {unknown: fmpq(1)}).items():
                row[other] += c * d
        row = {unknown: c for unknown, c in row.items() if c}
        if not row:
            continue
        candidates = [unknown for unknown in row if unknown != UNIT]
        if not candidates:
            raise NoProof("no proof of the form that was tried covers all values at once")
        if sizes:
            pivot = max(candidates, key=lambda unknown: sizes[unknown] * abs(float(row[unknown])))
        else:
            pivot = max(candidates, key=lambda unknown: (-len(users[unknown]), abs(row[unknown])))
        lead = row.pop(pivot)
        solved[pivot] = {unknown: -c / lead for unknown, c in row.items()}
        for user in users.pop(pivot, ()):
            c = solved[user].pop(pivot, fmpq(0))
            for unknown, d in solved[pivot].items():
                solved[user][unknown] = solved[user].get(unknown, 0) + c * d
                users[unknown].add(user)
        for unknown in row:
            users[unknown].add(pivot)
    return solved


class Solutions(NamedTuple):
    """Of linear equations: the solved unknowns, the free ones with the 1 last, and all as doubles over the free."""

    solved: dict[Unknown, Row]
    free: list[Unknown]
    basis: np.ndarray

    def completed(self, values: Sequence[fmpq]) -> dict[Unknown, fmpq]:
        """All unknowns, where the free ones have these values."""
        numbers = dict(zip(self.free, [*values, fmpq(1)], strict=True))
        for unknown, row in self.solved.items():
            numbers[unknown] = sum((c * numbers[other] for other, c in row.items() if c), fmpq(0))
        return numbers


def solutions(
    unknowns: Sequence[Unknown], equations: Iterable[Row], sizes: Mapping[Unknown, float] | None = None
) -> Solutions:
    """NoProof if there are none."""
    solved = _eliminated(equations, sizes)
    free = [*(unknown for unknown in unknowns if unknown not in solved and unknown != UNIT), UNIT]
    columns = {unknown: k for k, unknown in enumerate(free)}
    basis = np.zeros((len(unknowns), len(free)))
    for k, unknown in enumerate(unknowns):
        for other, c in solved.get(unknown, {unknown: fmpq(1)}).items():
            if c:
                basis[k, columns[other]] = float(c)
    return Solutions(solved, free, basis)
