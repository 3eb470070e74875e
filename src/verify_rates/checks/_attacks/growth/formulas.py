"""Split a claim's bound into terms, and compare it with the errors after many numbers of steps at once.

The search for a counterexample attacks each term by itself, since a wrong term can hide behind a larger one.
``claim.lets`` holds the claim's definitions, and ``spelt_out`` writes O(x) as C*x.
"""

import ast
import re
from collections.abc import Iterable, Mapping

import numpy as np
from numpy.typing import ArrayLike

from verify_rates.checks._attacks.faces.face import NO_BOUND
from verify_rates.checks._attacks.points.summands import LARGEST_CONSTANT, MAX_TERMS, SMALLEST_CONSTANT, spelt_out
from verify_rates.checks._base.arithmetic import names_in, tree
from verify_rates.checks._base.arrays import Arrays, on_arrays
from verify_rates.theory._notation.worker_constants import DEFINED
from verify_rates.theory.claims import Claim

HALVINGS = 17  # of the range of log C; they give C to 0.3 %


def symbols_used_by(claim: Claim, texts: Iterable[str]) -> set[str]:
    """Return the symbols of the formulas, and those of the claim's definitions that they read.

    With the definition gamma = c/L, the formula ``gamma*N`` uses gamma, N, c and L.
    """
    names = {name for text in texts for name in names_in(text)}
    for name, text in reversed(list(claim.lets.items())):
        if name in names:
            names |= names_in(text)
    return names


def expand_terms(claim: Claim) -> list[str]:
    """Return the terms of the bound.  Every sum in a numerator is split, so that no half can vouch for the other.

    >>> bound = "O(F0/N + (1 + 1/n)*(H - 1)*sigma2)"
    >>> expand_terms(Claim("a.1", "A bound.", "gd", measure="grad_norm", bound=bound, source="derived"))
    ['F0/N', '(H - 1)*sigma2', '1/n*(H - 1)*sigma2']
    """
    not_expanded = ("gamma", "t", *(name for name in claim.lets if name.startswith(DEFINED)))
    definitions = {name: tree(text) for name, text in claim.lets.items() if name not in not_expanded}
    whole = _FoldIntegers().visit(ast.parse(spelt_out(claim.bound), mode="eval").body)
    terms = _split_sum(whole, definitions)
    texts = (ast.unparse(term) for term in (terms if len(terms) <= MAX_TERMS else [whole]))
    return list(dict.fromkeys(map(compact, texts)))


class _FoldIntegers(ast.NodeTransformer):
    """Works out sums of whole numbers, such as the ``2*1 + 1`` that a definition leaves of ``2*a + 1``."""

    def visit_BinOp(self, node: ast.BinOp) -> ast.AST:
        if isinstance(node.op, ast.Add | ast.Sub) and (value := _integer_value(node)) is not None and value >= 0:
            return ast.Constant(value)
        return self.generic_visit(node)


def _integer_value(node: ast.expr) -> int | None:
    """Return the value of a formula of whole numbers, sums and products; None for any other formula."""
    match node:
        case ast.Constant(int(value)):
            return value
        case ast.BinOp(left, ast.Add() | ast.Sub() | ast.Mult() as sign, right):
            a, b = _integer_value(left), _integer_value(right)
            return None if a is None or b is None else {ast.Add: a + b, ast.Sub: a - b, ast.Mult: a * b}[type(sign)]
    return None


def compact(text: str) -> str:
    """Remove the spaces around the products, quotients and powers of a formula."""
    return re.sub(r" (\*\*|\*|/) ", r"\1", text)


def _split_sum(node: ast.expr, definitions: Mapping[str, ast.expr]) -> list[ast.expr]:
    """Multiply a formula out, and drop the factor C.  A defined symbol is replaced only if it stands for a sum."""
    match node:
        case ast.Name(name) if name in definitions:
            parts = _split_sum(definitions[name], {other: one for other, one in definitions.items() if other != name})
            return parts if len(parts) > 1 else [node]
        case ast.BinOp(left, ast.Add(), right) if not isinstance(left, ast.UnaryOp):
            return _split_sum(left, definitions) + _split_sum(right, definitions)
        case ast.BinOp(ast.Name("C"), ast.Mult(), right):
            return _split_sum(right, definitions)
        case ast.BinOp(left, ast.Mult(), right):
            rights = _split_sum(right, definitions)
            return [_multiply(a, b) for a in _split_sum(left, definitions) for b in rights][: MAX_TERMS + 1]
        case ast.BinOp(left, ast.Div(), right):
            return [ast.BinOp(a, ast.Div(), right) for a in _split_sum(left, definitions)]
    return [node]


def _multiply(a: ast.expr, b: ast.expr) -> ast.expr:
    """Return a*b, without a factor 1 and without needless brackets."""
    match a, b:
        case (ast.Constant(1), other) | (other, ast.Constant(1)):
            return other
        case _, ast.BinOp(left, ast.Mult() | ast.Div() as sign, right):
            return ast.BinOp(_multiply(a, left), sign, right)
    return ast.BinOp(a, ast.Mult(), b)


def ratios_to_bound(claim: Claim, errors: np.ndarray, values: Arrays) -> np.ndarray:
    """Return error/bound for each error or, with unknown constants, the least C with bound(C) >= error.

    The ratio is 0 where there is no error or no finite bound, and huge where the bound is not positive.
    """
    formula_of_bound = on_arrays(spelt_out(claim.bound))

    def bound(constant: ArrayLike) -> np.ndarray:
        constants = dict.fromkeys(claim.unknown_constants, constant)
        return np.full(len(errors), formula_of_bound({**values, **constants}), float)

    unit = bound(1.0)
    errors = np.where(np.isfinite(unit), errors, 0.0)
    # A constant that is a factor needs a division.  One in an exponent, or in only some terms, needs a bisection.
    if not claim.unknown_constants or np.allclose(bound(1024.0), 1024 * unit, rtol=1e-9, atol=0, equal_nan=True):
        largest = LARGEST_CONSTANT if claim.unknown_constants else NO_BOUND
        ratios = np.where(unit > 0, np.minimum(errors / unit, largest), largest)
        return np.where(errors > 0, ratios, 0.0)

    low, high = np.full(len(errors), SMALLEST_CONSTANT), np.full(len(errors), LARGEST_CONSTANT)
    for _ in range(HALVINGS):
        middle = np.sqrt(low * high)
        is_beaten = bound(middle) < errors * (1 - 1e-3)  # a part without constants may be attained
        low, high = np.where(is_beaten, middle, low), np.where(is_beaten, high, middle)
    return np.where(errors > 0, low, 0.0)
