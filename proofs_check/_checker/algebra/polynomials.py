"""Polynomials with whole coefficients in variables and their inverses, and Bernstein's test of their sign.

A monomial is one whole number whose digits are its exponents, so that a product of monomials is a sum.
On 0 <= v <= 1, each v^k (1 - v)^(n - k) is at least 0.  So is a polynomial with no negative coefficient in this basis,
such as  1 - v + v^2 = (1 - v)^2 + v (1 - v) + v^2.  A higher n shows more.  The same holds for semidefinite matrices.
"""

import itertools
import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from operator import add

from verify_rates.proofs_check.checker import _need

MAX_VARIABLES = 10
MAX_DEGREE = 500
MAX_PRODUCTS = 2_000_000  # of terms, in one product of polynomials
MAX_COEFFICIENTS = 200_000  # in Bernstein's basis
BASE = 1 << 12  # of the digits; it is more than four times the largest degree
MIDDLE = sum(BASE // 2 * BASE**k for k in range(MAX_VARIABLES))  # makes all digits positive

Polynomial = dict[int, int]  # the coefficient of each monomial, never 0
Powers = tuple[int, ...]
Table = dict[Powers, list[int]]  # several polynomials side by side: their coefficients, by the powers


def monomial(powers: Iterable[int]) -> int:
    """The monomial with these exponents."""
    return sum(power * BASE**k for k, power in enumerate(powers))


def powers_of(key: int, count: int) -> Powers:
    """The exponents of the first variables."""
    return tuple((key + MIDDLE) // BASE**k % BASE - BASE // 2 for k in range(count))


def weighted_sum(a: int, first: Polynomial, b: int, second: Polynomial) -> Polynomial:
    """``a*first + b*second``."""
    total = dict(first) if a == 1 else {key: a * c for key, c in first.items()}
    for key, c in second.items():
        if value := total.get(key, 0) + b * c:
            total[key] = value
        else:
            del total[key]
    return total


def product(first: Polynomial, second: Polynomial) -> Polynomial:
    """``first*second``."""
    if len(first) > len(second):
        first, second = second, first
    if len(first) == 1:
        ((shift, factor),) = first.items()
        return {key + shift: factor * c for key, c in second.items()}
    _need(len(first) * len(second) <= MAX_PRODUCTS, "its polynomials have too many terms")
    total: Polynomial = defaultdict(int)
    for shift, factor in first.items():
        for key, c in second.items():
            total[key + shift] += factor * c
    return {key: c for key, c in total.items() if c}


def lowest_powers(keys: Iterable[int], count: int) -> Powers:
    """The exponents of the largest monomial that divides all these."""
    return tuple(map(min, zip(*(powers_of(key, count) for key in keys), strict=True)))


def quotient(top: Polynomial, bottom: Polynomial, count: int) -> Polynomial | None:
    """``top/bottom``, or None if a rest is left.  No monomial and no whole number divides ``bottom``."""
    if sum(top.values()) and not sum(bottom.values()):
        return None
    columns = list(zip(*(powers_of(key, count) for key in top), strict=True))
    ends = [(min(column), max(column)) for column in columns]
    lead = max(bottom)
    result: Polynomial = {}
    rest = top
    while rest:
        shift = max(rest) - lead
        factor, left_over = divmod(rest[shift + lead], bottom[lead])
        if left_over or any(not low <= e <= high for e, (low, high) in zip(powers_of(shift, count), ends, strict=True)):
            return None
        result[shift] = factor
        rest = weighted_sum(1, rest, -factor, {key + shift: c for key, c in bottom.items()})
    return result


# --- Bernstein's basis ------------------------------------------------------------------------------------------------


def table_of(polynomials: Sequence[Polynomial], count: int, divisor: Powers | None = None) -> Table:
    """The polynomials side by side, divided by a monomial.  By default it is the largest that divides them all."""
    rows: dict[int, list[int]] = defaultdict(lambda: [0] * len(polynomials))
    for place, polynomial in enumerate(polynomials):
        for key, c in polynomial.items():
            rows[key][place] = c
    common = monomial(lowest_powers(rows, count) if divisor is None else divisor)
    return {powers_of(key - common, count): row for key, row in rows.items()}


def degrees_of(table: Table) -> Powers:
    """The degree in each variable."""
    return tuple(map(max, zip(*table, strict=True)))


def in_bernstein_basis(table: Table, degrees: Mapping[int, int]) -> Table:
    """The power k of each of these variables v now stands for ``v^k (1 - v)^(degree - k)``."""
    _need(math.prod(n + 1 for n in degrees.values()) <= MAX_COEFFICIENTS, "its polynomials have too high degrees")
    for variable, degree in degrees.items():
        lines: dict[tuple[Powers, Powers], dict[int, list[int]]] = defaultdict(dict)
        for powers, row in table.items():
            _need(0 <= powers[variable] <= degree, "a matrix is no polynomial of the stated degree")
            lines[powers[:variable], powers[variable + 1 :]][powers[variable]] = row
        table = {
            (*before, k, *after): row
            for (before, after), line in lines.items()
            for k, row in _along_one_variable(line, degree)
        }
    return table


def _along_one_variable(line: dict[int, list[int]], degree: int) -> Iterator[tuple[int, list[int]]]:
    """The coefficients of ``sum_j line[j] x^j (1 + x)^(degree - j)``, by Horner's rule."""
    first = min(line)
    rows = [line[first]]
    for j in range(first + 1, degree + 1):
        last = list(map(add, rows[-1], line[j])) if j in line else rows[-1]
        rows = [rows[0], *(list(map(add, low, high)) for low, high in itertools.pairwise(rows)), last]
    return ((k, row) for k, row in enumerate(rows, first) if any(row))


def raised(table: Table, elevations: Iterable[int]) -> Iterator[tuple[Powers, Table]]:
    """The table in Bernstein's basis, with ever higher degrees, as long as it stays small enough."""
    natural = degrees_of(table)
    for elevation in elevations:
        degrees = tuple(n + elevation * (n > 1) for n in natural)  # what is affine is decided by its ends
        if elevation and (degrees == natural or math.prod(n + 1 for n in degrees) > MAX_COEFFICIENTS):
            return
        yield degrees, in_bernstein_basis(table, {k: n for k, n in enumerate(degrees) if n})


def is_semidefinite(triangle: Sequence[int], order: int) -> bool:
    """Whether a symmetric matrix is semidefinite, from the rows of its upper triangle.  It eliminates as Bareiss."""
    entries = iter(triangle)
    rows = [list(itertools.islice(entries, order - i)) for i in range(order)]
    previous = 1
    while rows:
        (pivot, *head), *rows = rows
        if pivot < 0 or (pivot == 0 and any(head)):
            return False
        if pivot:
            rows = [
                [(pivot * c - head[i] * d) // previous for c, d in zip(row, head[i:], strict=True)]
                for i, row in enumerate(rows)
            ]
            previous = pivot
    return True
