"""Matrices of python-flint's balls.  Their arithmetic is done on integers, so it is the same on every machine."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from fractions import Fraction

import numpy as np
from flint import arb, arb_mat, ctx

DEFAULT_BITS = 192


@contextmanager
def working(bits: int = DEFAULT_BITS) -> Iterator[None]:
    """Compute with so many bits."""
    before = ctx.prec
    ctx.prec = bits
    try:
        yield
    finally:
        ctx.prec = before


def number(v: float | Fraction) -> arb:
    """A double or a fraction as a ball that contains it."""
    if isinstance(v, (int, float)):
        return arb(v)
    return arb(int(v.numerator)) / arb(int(v.denominator))


def dot(u: Sequence[arb], v: Sequence[arb]) -> arb:
    return sum((a * b for a, b in zip(u, v, strict=True)), arb(0))


def column(v: Sequence[arb]) -> arb_mat:
    return arb_mat(len(v), 1, v)


def from_rows(rows: Sequence[Sequence[arb]], width: int) -> arb_mat:
    """The width is needed where there is no row."""
    return arb_mat(len(rows), width, [entry for row in rows for entry in row])


def identity(k: int, size: float = 1) -> arb_mat:
    """``size`` times the identity of order k."""
    return arb_mat(k, k, [size if i == j else 0 for i in range(k) for j in range(k)])


def doubles(M: arb_mat) -> np.ndarray:
    return np.fromiter(map(float, M.entries()), float).reshape(M.nrows(), M.ncols())


def half(T: arb_mat) -> arb_mat:
    """The symmetric part."""
    return ((T + T.transpose()) / 2).mid()


def largest(M: arb_mat) -> float:
    """The largest size of an entry."""
    return max((abs(float(entry)) for entry in M.entries()), default=0.0)


def stacked(*parts: arb_mat) -> arb_mat:
    """Stack matrices vertically."""
    return arb_mat(sum(M.nrows() for M in parts), parts[0].ncols(), [entry for M in parts for entry in M.entries()])


def beside(left: arb_mat, right: arb_mat) -> arb_mat:
    rows = [u + v for u, v in zip(left.tolist(), right.tolist(), strict=True)]
    return from_rows(rows, left.ncols() + right.ncols())


def cut(M: arb_mat, *sizes: int) -> Iterator[arb_mat]:
    """Blocks of rows."""
    entries = M.entries()
    width = M.ncols()
    first = 0
    for size in sizes:
        yield arb_mat(size, width, entries[first * width : (first + size) * width])
        first += size


def without_last_column(M: arb_mat) -> tuple[arb_mat, arb_mat]:
    """The other columns, and the last one."""
    rows = M.tolist()
    return from_rows([row[:-1] for row in rows], M.ncols() - 1), column([row[-1] for row in rows])


def solved(K: arb_mat, M: arb_mat) -> arb_mat:
    """An approximate solution X of ``K X = M``."""
    if not (K.nrows() and M.ncols()):
        return M
    return K.solve(M, algorithm="approx", nonstop=True).mid()


def lower_inverse(X: arb_mat) -> arb_mat:
    """The inverse of the Cholesky factor; ArithmeticError where X is not positive definite."""
    k = X.nrows()
    entries = X.tolist()
    L = [[arb(0)] * k for _ in range(k)]
    for i in range(k):
        for j in range(i + 1):
            rest = entries[i][j]
            for a, b in zip(L[i][:j], L[j], strict=False):
                rest = rest - a * b
            if j < i:
                L[i][j] = (rest / L[j][j]).mid()
            elif rest.mid() > 0:
                L[i][i] = rest.mid().sqrt().mid()
            else:
                raise ArithmeticError("not positive definite")
    return from_rows(L, k).solve(identity(k), algorithm="approx").mid()
