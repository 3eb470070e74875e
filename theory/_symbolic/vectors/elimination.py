"""Exact linear algebra on sparse rows.  A row is a dictionary from columns to fractions, without zeros."""

from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction

from verify_rates.theory._symbolic.vectors.rationals import ONE, ZERO, exact


def added[Column: int | str | tuple[object, ...]](
    a: Mapping[Column, Fraction], b: Mapping[Column, Fraction], sign: int
) -> dict[Column, Fraction]:
    """The row ``a + sign * b``, where the sign is 1 or -1."""
    row = dict(a)
    for k, c in b.items():
        if k not in row:
            total = c if sign > 0 else -c
        elif sign > 0:
            total = row[k] + c
        elif row[k] is c:  # vectors of one run often share a coefficient
            total = ZERO
        else:
            total = row[k] - c
        if total:
            row[k] = total
        else:
            row.pop(k, None)
    return row


def scaled[Column: int | str | tuple[object, ...]](
    row: Mapping[Column, Fraction], factor: Fraction
) -> dict[Column, Fraction]:
    """A multiple of a row."""
    if not row or not factor:
        return {}
    if factor == 1:
        return dict(row)
    return {k: factor if c is ONE else factor * c for k, c in row.items()}


def transposed[Column: int | str | tuple[object, ...]](
    rows: Sequence[Mapping[Column, Fraction]],
) -> list[dict[int, Fraction]]:
    """The columns of a sparse matrix that is given by its rows.

    >>> transposed([{"a": 1, "b": 2}, {"b": 3}])
    [{0: 1}, {0: 2, 1: 3}]
    """
    columns: dict[Column, dict[int, Fraction]] = {}
    for i, row in enumerate(rows):
        for k, c in row.items():
            columns.setdefault(k, {})[i] = c
    return list(columns.values())


def echelon[Column: int | str | tuple[object, ...]](
    rows: Iterable[Mapping[Column, Fraction]],
) -> dict[Column, dict[Column, Fraction]]:
    """The reduced row echelon form.  Each row is stored under its pivot, which is its least column.

    >>> echelon([{0: Fraction(2), 1: Fraction(4)}, {1: Fraction(1), 2: Fraction(1)}])
    {0: {0: Fraction(1, 1), 2: Fraction(-2, 1)}, 1: {1: Fraction(1, 1), 2: Fraction(1, 1)}}
    """
    reduced: dict[Column, dict[Column, Fraction]] = {}
    for row in rows:
        for pivot, pivot_row in reduced.items():
            row = _cleared(row, pivot, pivot_row)
        row = {k: c for k, c in row.items() if c}
        if not row:
            continue
        pivot = min(row)
        pivot_row = scaled(row, 1 / exact(row[pivot]))
        reduced = {k: _cleared(earlier, pivot, pivot_row) for k, earlier in reduced.items()}
        reduced[pivot] = pivot_row
    return dict(sorted(reduced.items()))


def _cleared[Column: int | str | tuple[object, ...]](
    row: Mapping[Column, Fraction], pivot: Column, pivot_row: Mapping[Column, Fraction]
) -> dict[Column, Fraction]:
    """The row less that multiple of the pivot's row which clears the pivot's column."""
    return added(row, scaled(pivot_row, row.get(pivot, ZERO)), -1)


def combination[Column: int | str | tuple[object, ...]](
    row: Mapping[Column, Fraction], rows: Sequence[Mapping[Column, Fraction]]
) -> dict[int, Fraction] | None:
    """The factors with which independent rows add up to another; None where they do not.

    >>> combination({0: Fraction(2), 1: Fraction(3)}, [{0: Fraction(1)}, {1: Fraction(1)}])
    {0: Fraction(2, 1), 1: Fraction(3, 1)}
    """
    equations = echelon(transposed([*rows, row]))
    right_side = len(rows)
    if right_side in equations:
        return None
    return {i: equation[right_side] for i, equation in equations.items() if right_side in equation}
