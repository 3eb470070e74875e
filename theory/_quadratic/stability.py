"""Exact conditions and limits for all roots of a polynomial to lie inside the unit circle.

A recursion ``z <- A z`` tends to 0 from every start exactly if that holds for the characteristic polynomial p of A.
``schur_stable`` decides it for fractions.  ``_jury`` gives it for symbols, as expressions that must be positive.

``_limit`` finds the least ``g = gamma*lam`` at which it fails, for the step size gamma and the curvature lam.  A root
leaves the circle at 1, at -1, or in a pair with the product 1.  So the candidates are the zeros in g of p(1), p(-1) and
one of Jury's determinants, and those of the leading coefficient.  For gradient descent, ``p = z - 1 + g`` gives g = 2.
"""

import math
from collections.abc import Sequence
from fractions import Fraction
from typing import Any

import sympy as sp

from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._notation.table import SYMBOLS
from verify_rates.theory._quadratic.letters import LAM, G, Z


def _strip(p: sp.Poly) -> tuple[int, sp.Poly]:
    """Order of the root 0, and the polynomial without it."""
    order = min(m[0] for m in p.monoms())
    return order, sp.Poly(sp.cancel(p.as_expr() / Z**order), Z)


def _critical(coefficients: list[Any], sign: int) -> sp.Matrix:
    """Jury's matrix ``X + sign*Y`` of order m-1 for ascending coefficients a_0..a_m."""
    m = len(coefficients) - 1
    a = coefficients
    X = sp.Matrix(m - 1, m - 1, lambda i, j: a[m - j + i] if j >= i else 0)
    Y = sp.Matrix(m - 1, m - 1, lambda i, j: a[m - 2 - i - j] if i + j <= m - 2 else 0)
    return X + sign * Y


def _determinant(M: sp.Matrix) -> sp.Expr:
    made = M.to_DM()
    return made.domain.to_sympy(made.charpoly()[-1]) * (-1) ** M.rows if M.rows else sp.Integer(1)


def _jury(p: sp.Poly) -> list[sp.Expr]:
    a = list(reversed(p.all_coeffs()))
    m = len(a) - 1
    if m == 0:
        return []
    conditions = [p.eval(1), (-1) ** m * p.eval(-1)]
    for sign in (1, -1) if m > 1 else ():
        full = _critical(a, sign)
        for cut in range((m - 1) // 2 + (m - 1) % 2):
            inner = full[cut : m - 1 - cut, cut : m - 1 - cut]
            conditions.append(_determinant(inner))
    return conditions


def schur_stable(coefficients: Sequence[Fraction]) -> bool:
    """Are all roots of a polynomial (ascending coefficients) inside the unit circle?  Exact (Schur and Cohn).

    >>> schur_stable([Fraction(1, 2), Fraction(1)])
    True
    """
    scale = math.lcm(*(c.denominator for c in coefficients))
    a = [int(c * scale) for c in coefficients]
    while len(a) > 1:
        if abs(a[0]) >= abs(a[-1]):
            return False
        a = [a[-1] * a[i] - a[0] * a[len(a) - 1 - i] for i in range(1, len(a))]
        common = math.gcd(*a)
        a = [c // common for c in a]
    return True


def _limit(A: sp.Matrix) -> tuple[float, sp.Expr, sp.Expr] | None:
    """First g = gamma*lam at which a mode stops being damped: (float, exact, its polynomial); None if there is none."""
    gamma = SYMBOLS["gamma"]
    p = sp.cancel(sp.together(A.charpoly(Z).as_expr().subs(LAM, G / gamma)))
    left = p.free_symbols - {Z, G}
    if left:
        raise UsageError(f"a stability limit in gamma*lam needs numbers for {', '.join(sorted(map(str, left)))}.")
    factors = [f for f, _ in sp.factor_list(p, Z, G)[1]]
    for f in factors:
        if not f.has(G) and not schur_stable(_fractions(sp.Poly(f, Z))):
            raise Unsupported(f"no step size damps the roots of {f}.")
    moving = [sp.Poly(f, Z) for f in factors if f.has(G) and f.has(Z)]
    found = [x for x in map(_first_crossing, moving) if x is not None]
    return min(found, key=lambda x: x[0]) if found else None


def _first_crossing(p: sp.Poly) -> tuple[float, sp.Expr, sp.Expr] | None:
    a = list(reversed(p.all_coeffs()))
    tests = [p.eval(1), p.eval(-1), a[-1]]
    if len(a) > 2:
        tests.append(_determinant(_critical(a, -1)))  # the product of 1 - z_i*z_j over pairs of roots
    factors = {f for test in tests for f, _ in sp.factor_list(sp.numer(sp.together(test)), G)[1] if f.has(G)}
    roots = [(r, f) for f in factors for r in sp.Poly(f, G).real_roots() if r.evalf(30) > 0]
    first = min(
        roots, key=lambda x: x[0].evalf(30), default=None
    )  # there a root lies on the unit circle, or the reading starts unstable
    inside = (
        sp.Rational(str((first[0] / 2).evalf(15))).limit_denominator(math.ceil(8 / float(first[0])))
        if first
        else sp.Integer(1)
    )
    if not schur_stable(_fractions(sp.Poly(p.as_expr().subs(G, inside), Z))):
        raise Unsupported("no step size is stable: a mode grows at every small step.")
    return (float(first[0]), sp.radsimp(first[0]), first[1]) if first else None


def _fractions(p: sp.Poly) -> list[Fraction]:
    return [Fraction(int(c.p), int(c.q)) for c in reversed(p.all_coeffs())]
