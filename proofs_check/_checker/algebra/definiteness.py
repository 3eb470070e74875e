"""Two shortcuts in integers for the large matrices of a long delay.  Fractions would spend their time on divisors.

A sum of outer products is made over one common denominator.  And a matrix is definite if it stays so after more than
all errors of a rounded elimination is taken from its diagonal.  That shows [[2, 1], [1, 2]].  It says nothing about
[[1, 1], [1, 1]], which is left to the exact elimination.
"""

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from fractions import Fraction

BITS = 400  # of the largest entry, in an elimination that rounds
Row = Mapping[int, Fraction]


def outer_sum(pairs: Sequence[tuple[Row, Row]]) -> dict[tuple[int, int], Fraction]:
    """The entries of ``sum u v'``.  Other scalars than fractions are summed as they are."""
    units = [_unit([pair[side] for pair in pairs]) for side in range(2)]
    entries: dict[tuple[int, int], Fraction | int] = defaultdict(int)
    for pair in pairs:
        left, right = (_in_units(row, unit) for row, unit in zip(pair, units, strict=True))
        for k, a in left:
            for m, b in right:
                entries[k, m] += a * b
    unit = Fraction(1, (units[0] or 1) * (units[1] or 1))
    return {place: c * unit for place, c in entries.items()}


def _unit(rows: Sequence[Row]) -> int | None:
    """The common denominator, if all entries are fractions."""
    entries = [c for row in rows for c in row.values()]
    return math.lcm(*{c.denominator for c in entries}) if all(type(c) is Fraction for c in entries) else None


def _in_units(row: Row, unit: int | None) -> Sequence[tuple[int, Fraction | int]]:
    return [(k, c.numerator * (unit // c.denominator)) for k, c in row.items()] if unit else list(row.items())


def is_clearly_definite(matrix: Sequence[Sequence[Fraction]]) -> bool:
    """True only for a symmetric matrix that is positive definite apart from its rows of zeros.  False says nothing.

    The matrix of order n is scaled and rounded to integers, and so is each of its n Schur complements.  Every rounding
    changes an entry by less than 1, so all of them together have a norm below n(n + 1).  That much is first taken from
    the diagonal.  If all pivots are positive, the scaled matrix is therefore more than a sum of squares.
    """
    used = [k for k, row in enumerate(matrix) if any(row)]
    order = len(used)
    scale = 2**BITS / max((abs(c) for row in matrix for c in row if c), default=Fraction(1))
    upper = [[math.floor(scale * matrix[i][j]) for j in used[first:]] for first, i in enumerate(used)]
    for row in upper:
        row[0] -= order * (order + 1)
    while upper:
        (pivot, *border), *rest = upper
        if pivot <= 0:
            return False
        upper = [
            [c - border[i] * b // pivot for c, b in zip(row, border[i:], strict=True)] for i, row in enumerate(rest)
        ]
    return True
