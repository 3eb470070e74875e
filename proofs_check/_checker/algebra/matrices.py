"""Show that a symmetric matrix of functions is semidefinite on the whole box.

Without its denominators it is a polynomial.  It is enough that all its coefficients in Bernstein's basis are
semidefinite.  A certificate may say how to get there, and nothing that it says has to be trusted:

    times     a positive function that multiplies it
    columns   the names of the unknowns, in the order of the rows; one that does not occur gets a row of zeros
    order     in older files, in place of the names: the rows keep their order, and are filled up with zeros
    expand    pairs of a variable and a degree; the matrix gives way to its coefficients in these variables
    moves     for each such coefficient, by its index, changes of basis [i, [[j, c_j], ...]]: the unknown i gives way
              to sum_j c_j unknown_j, where c_i is not 0

The matrix [[1, a], [a, a^2]] has a coefficient that is not semidefinite.  The move [0, [[0, "1"], [1, "-a"]]] turns it
into [[1, 0], [0, 0]].

The *box* is the range of the variables, each between 0 and 1 (``region.py``).  ``is_shown_semidefinite`` orders the
rows (``_arranged``), multiplies and expands (``_coefficients``), changes the basis (``_move``), and makes the test of
``polynomials.py`` (``_has_semidefinite_coefficients``).  If it fails, the matrix may still be semidefinite.
"""

import itertools
import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from typing import cast

from verify_rates.proofs_check._checker.algebra import polynomials
from verify_rates.proofs_check._checker.algebra.formulas import value_of
from verify_rates.proofs_check._checker.algebra.polynomials import MAX_DEGREE, Polynomial, Powers
from verify_rates.proofs_check._checker.algebra.region import Piece
from verify_rates.proofs_check._checker.algebra.scalars import Box, Quotient, Scalar
from verify_rates.proofs_check.checker import Refused, _index, _keys, _list, _need

ELEVATIONS = (0, 1, 2, 3)
MAX_ORDER = 100
WORK_OF_AN_ENTRY, WORK_OF_A_MATRIX = 40, 4000  # in products of terms

Matrix = list[list[Scalar]]


def matrix_of(form: Mapping[tuple, Scalar]) -> tuple[list, Matrix]:
    """The unknowns that occur in a form, in their order, and twice its symmetric matrix."""
    zero = Fraction(0)
    entries = {(a, b): form.get((a, b), zero) + form.get((b, a), zero) for a, b in map(sorted, form)}
    unknowns = sorted({unknown for pair, c in entries.items() if c for unknown in pair})
    return unknowns, [[entries.get((min(a, b), max(a, b)), zero) for b in unknowns] for a in unknowns]


def is_shown_semidefinite(matrix: Matrix, way: object, piece: Piece, names: Sequence[str] = ()) -> bool:
    """Whether the stated way shows it.  ``names`` are those of its rows."""
    stated = cast(dict, way or {})
    plain: dict[str, object] = {"times": "1", "expand": [], "moves": []}
    if "columns" in stated:
        plain["columns"] = []
    else:
        plain["order"] = len(matrix)
    data = _keys(plain | stated, plain, "a basis")
    padded = _arranged(matrix, names, data)
    pairs = [_list(pair, "a variable and its degree", 2) for pair in _list(data["expand"], "expand")]
    degrees = {list(piece.variables).index(str(name)): _index(n, MAX_DEGREE, "a degree") for name, n in pairs}
    count = math.prod(n + 1 for n in degrees.values())
    piece.box.spend(count * (WORK_OF_A_MATRIX + WORK_OF_AN_ENTRY * len(padded) ** 2))
    rows = (_list(row, "an index and its moves", 2) for row in _list(data["moves"], "moves"))
    moves = {tuple(_list(index, "an index")): _list(own, "moves") for index, own in rows}
    with piece.box.inside():
        factor = value_of(data["times"], piece.variables)
        _need(factor > 0, "a matrix is multiplied by a positive function")
        for index, coefficient in _coefficients([[factor * c for c in row] for row in padded], degrees, piece.box):
            for move in moves.get(index, []):
                _move(coefficient, move, piece)
            if not _has_semidefinite_coefficients(coefficient, piece.box):
                return False
    return True


def _arranged(matrix: Matrix, names: Sequence[str], way: Mapping[str, object]) -> Matrix:
    """The matrix with its rows in the order that the basis asks for, and with further rows of zeros."""
    if "columns" in way:
        columns = _list(way["columns"], "columns")
        order = _index(len(columns), MAX_ORDER + 1, "the order of a matrix")
        missing = [name for name in names if name not in columns]
        _need(not missing, f"a matrix has rows that its basis does not name: {', '.join(missing)}")
        places = list(map(columns.index, names))
    else:
        order = _index(way["order"], MAX_ORDER + 1, "the order of a matrix")
        _need(len(matrix) <= order, "a matrix has more rows than its basis")
        places = list(range(len(matrix)))
    arranged: Matrix = [[Fraction(0)] * order for _ in range(order)]
    for i, row in zip(places, matrix, strict=True):
        for j, c in zip(places, row, strict=True):
            arranged[i][j] = c
    return arranged


def _places(order: int) -> list[tuple[int, int]]:
    return list(itertools.combinations_with_replacement(range(order), 2))


def _coefficients(matrix: Matrix, degrees: dict[int, int], box: Box) -> Iterator[tuple[Powers, Matrix]]:
    """Positive multiples of Bernstein's coefficients in some variables."""
    if not degrees:
        yield (), matrix
        return
    places = _places(len(matrix))
    tops = box.numerators([matrix[i][j] for i, j in places])
    lowest = polynomials.lowest_powers([0, *itertools.chain(*tops)], box.count)
    table = polynomials.table_of(tops, box.count, lowest)
    by_index: dict[Powers, list[Polynomial]] = defaultdict(lambda: [{} for _ in places])
    for powers, row in polynomials.in_bernstein_basis(table, degrees).items():
        key = polynomials.monomial(0 if k in degrees else power for k, power in enumerate(powers))
        for entry, c in zip(by_index[tuple(powers[k] for k in degrees)], row, strict=True):
            if c:
                entry[key] = c
    for index, entries in by_index.items():
        degree = box.degree({key: 1 for entry in entries for key in entry})
        _need(degree <= MAX_DEGREE, "its polynomials have too high degrees")
        coefficient: Matrix = [[Fraction(0)] * len(matrix) for _ in matrix]
        for (i, j), entry in zip(places, entries, strict=True):
            if entry:
                coefficient[i][j] = coefficient[j][i] = Quotient(box, entry, 1, {}, degree)
        yield index, coefficient


def _move(matrix: Matrix, move: object, piece: Piece) -> None:
    """Change the basis in place.  The change is invertible almost everywhere, which is enough by continuity."""
    place, terms = _list(move, "a move", 2)
    i = _index(place, len(matrix), "a row")
    pairs = (_list(term, "a term of a move", 2) for term in _list(terms, "a move"))
    shares = {_index(j, len(matrix), "a row"): value_of(text, piece.variables) for j, text in pairs}
    own = shares.pop(i, None)
    if not own:
        raise Refused("a change of basis is not invertible")
    for j, c in shares.items():
        row = [a + c * b if b else a for a, b in zip(matrix[j], matrix[i], strict=True)]
        row[j] += c * row[i]
        _put(matrix, j, row)
    row = [own * a for a in matrix[i]]
    row[i] *= own
    _put(matrix, i, row)


def _put(matrix: Matrix, i: int, row: list[Scalar]) -> None:
    matrix[i] = row
    for other, c in zip(matrix, row, strict=True):
        other[i] = c


def _has_semidefinite_coefficients(matrix: Matrix, box: Box) -> bool:
    """Whether all Bernstein coefficients are semidefinite, at the matrix's own degrees or at slightly higher ones."""
    kept = [i for i, row in enumerate(matrix) if any(row)]
    if not kept:
        return True
    tops = box.numerators([matrix[kept[i]][kept[j]] for i, j in _places(len(kept))])
    return any(
        all(polynomials.is_semidefinite(row, len(kept)) for row in coefficients.values())
        for _, coefficients in polynomials.raised(polynomials.table_of(tops, box.count), ELEVATIONS)
    )
