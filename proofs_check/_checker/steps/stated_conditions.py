"""The calls by which a step states conditions of its own.  The certificate assumes that they hold in every outcome.

    ["free", 0]                          any vector; it may depend on all draws so far, of all workers
    ["has_gradient", x, function, g]     g is a gradient of that function at x
    ["require", 0, squares, values, relation, bound]

The last says ``sum c |v|^2 + sum c f(x) <= bound``, or ``==``, over the rows [c, v] of the squares and the rows
[c, function, x] of the values.  A value counts from that at x*, or from the infimum.  It is the condition ``stated k``,
or ``stated equal k`` with a multiplier of any sign, where k is the number of the call.
For example, an inexact gradient is a free vector u, with the requirement |u - g|^2 - |g|^2/4 <= 0.
"""

from collections.abc import Callable, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.vectors import Vector
from verify_rates.proofs_check.checker import _list, _need, fraction

STATING = ("free", "has_gradient", "require")


class Requirement(NamedTuple):
    """The details of a call of require."""

    squares: list[tuple[Fraction, Vector]]
    values: list[tuple[Fraction, int, Vector]]
    is_equation: bool
    bound: Fraction


def requirement_of(
    details: Sequence[object], vector_of: Callable[[object], Vector], function_of: Callable[[object], int]
) -> Requirement:
    """The requirement that the last four entries of a call state."""
    squares, values, relation, bound = _list(list(details), "the details of a call of require", 4)
    _need(relation in ("<=", "=="), "the relation of a requirement is <= or ==")
    most = fraction(bound, "the bound of a requirement")
    _need(most >= 0 and not (most and relation == "=="), "a constant may only widen an inequality")
    of_squares = (_list(row, "a square", 2) for row in _list(squares, "squares"))
    of_values = (_list(row, "a value", 3) for row in _list(values, "values"))
    return Requirement(
        [(fraction(c), vector_of(v)) for c, v in of_squares],
        [(fraction(c), function_of(function), vector_of(x)) for c, function, x in of_values],
        relation == "==",
        most,
    )
