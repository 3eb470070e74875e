"""Flat directions: combinations of the unknown vectors in which no sum of the inequalities has a positive square.

The normal vector of a set is an example, because it may have any length.
A Gram form has no room for rounding in such a direction.
Its products with that direction must cancel exactly, as function values do, so they are moved among the values.
"""

import copy
from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from typing import Any

from flint import fmpq, fmpq_mat

from verify_rates.proofs_check.checker import Statement, Sum, difference, semidefinite

Name = tuple[Any, ...]
Direction = dict[int, Fraction]


def flat_cancelled(goal: Sum, rows: Mapping[Name, Sum], units: Any) -> tuple[Sum, Mapping[Name, Sum], Any]:
    """The same problem, with the products of every flat unknown among the values."""
    sizes, kept = [list(u) for u in units], dict(rows)
    for part in range(len(goal.grams)):
        while True:
            squares = {
                k: [goal.grams[part][k][k], *(s.grams[part][k][k] for s in kept.values())]
                for k in range(len(units[part]))
            }
            flat = next(
                (
                    k
                    for k, c in squares.items()
                    if max(c) <= 0 and c[0] == 0 and any(any(s.grams[part][k]) for s in kept.values())
                ),
                None,
            )
            if flat is None:
                break
            kept = {name: total for name, total in kept.items() if not total.grams[part][flat][flat]}
            kept = {
                name: total
                for name, total in kept.items()
                if name[0] != "spectrum" or all((name[0], i, i) in kept for i in name[1:])
            }
            goal, kept = _moved(goal, kept, sizes, part, {flat: Fraction(1)})
    return goal, kept, sizes


def all_cancelled(
    statement: Statement, goal: Sum, rows: Mapping[Name, Sum], units: Any
) -> tuple[Sum, Mapping[Name, Sum], Any]:
    """The same for flat combinations of several unknowns.  This search takes longer."""
    goal, rows, sizes = (
        flat_cancelled(goal, rows, units) if statement.objective is not None else (goal, rows, [list(u) for u in units])
    )
    for part in (0, 1):
        for zero in _at_rest(statement, part):
            for direction in _flat_directions([s.grams[part] for s in (goal, *rows.values())], zero):
                goal, rows = _moved(goal, rows, sizes, part, direction)
    return goal, rows, sizes


def on_flattest_quadratic(
    statement: Statement, goal: Sum, rows: Mapping[Name, Sum], units: Any
) -> Iterator[tuple[Sum, Any, Any]]:
    """The same for directions in which f is ``mu/2 ||x - x*||^2``, if there are any.

    Some Lyapunov functions are 0 there.
    """
    mu, star, sizes = statement.workers[0].mu, statement.points[0][1], [list(u) for u in units]
    points = [(difference(x, star), g, f[1]) for _, x, g, f in statement.points]
    goal, rows = copy.deepcopy((goal, rows))
    for total in (goal, *rows.values()):  # values are counted from that quadratic; this adds 0 where they cancel
        for away, _, values in points:
            total.product(sum(total.values[k] for k in values) * mu / 2, away, away)
    directions = _flat_directions(
        [s.grams[0] for s in (goal, *rows.values())], [difference(g, away, mu)[0] for away, g, _ in points]
    )
    for direction in directions:
        goal, rows = _moved(goal, rows, sizes, 0, direction)
    if directions:
        yield goal, rows, sizes


def _at_rest(statement: Statement, part: int) -> Iterator[list[Direction]]:
    """Vectors that may be 0 in a flat direction: all differences of a function's points, all of its gradients,
    or none.
    """
    first = {point.kind: point for point in reversed(statement.points)}
    yield [difference(point.x, first[point.kind].x)[part] for point in statement.points]
    yield [difference(point.g, first[point.kind].g)[part] for point in statement.points]
    yield []


def _flat_directions(grams: Sequence[Any], zero: list[Direction]) -> list[Direction]:
    """A basis in echelon form of directions in which the given vectors and all the Gram forms are 0."""
    size = len(grams[0])
    unused = [{k: Fraction(1)} for k in range(size) if not any(any(gram[k]) for gram in grams)]
    if len(unused) == size:
        return []
    basis = _kernel(_matrix([[v.get(k, 0) for k in range(size)] for v in (*zero, {})]))
    forms = [_matrix(gram) for gram in grams]
    for definite_only in (True, True, False):  # a semidefinite form leaves no choice, so it goes first
        for form in forms:
            inside = basis * form * basis.transpose()
            if any(inside.entries()) and (not definite_only or semidefinite(inside.tolist())):
                basis = _kernel(inside) * basis
    rows = [[0 if {k: 1} in unused else c for k, c in enumerate(row)] for row in basis.tolist()]
    echelon = fmpq_mat(rows).rref()[0].tolist() if rows else []
    return [{k: Fraction(int(c.p), int(c.q)) for k, c in enumerate(row) if c} for row in echelon if any(row)]


def _matrix(rows: Sequence[Sequence[Any]]) -> Any:
    return fmpq_mat([[fmpq(c.numerator, c.denominator) if c else 0 for c in row] for row in rows])


def _kernel(matrix: Any) -> Any:
    """Rows that span the kernel."""
    columns, count = matrix.numer_denom()[0].nullspace()
    return fmpq_mat(count, matrix.ncols(), columns.transpose().entries()[: count * matrix.ncols()]).rref()[0]


def _moved(
    goal: Sum, rows: Mapping[Name, Sum], units: Any, part: int, direction: Direction
) -> tuple[Sum, dict[Name, Sum]]:
    """The sums with their products with a flat direction as values, and without its first unknown.

    ``units`` grows in place.
    """
    sums, first, size = [goal, *rows.values()], min(direction), len(units[part])
    products = [
        [sum((c * row[k] for k, c in direction.items() if row[k]), Fraction(0)) for row in s.grams[part]] for s in sums
    ]
    places = [j for j in range(size) if any(row[j] for row in products)]
    units[-1] += [units[part][first] * units[part][j] for j in places]
    made = []
    for total, row in zip(sums, products, strict=True):
        made.append(new := Sum([], 0))
        new.const, new.values = total.const, total.values + [row[j] for j in places]
        new.grams = [[line[:] for line in gram] for gram in total.grams]
        for j in range(size):
            new.grams[part][first][j] = new.grams[part][j][first] = Fraction(0)
    return made[0], dict(zip(rows, made[1:], strict=True))
