"""Split a bound into its terms, and give numbers to the constants that ``O(...)`` hides.

The search for a counterexample uses the terms to report which of them it has tested.  It uses ``least_constant`` to
judge a run: under O(1/N), the error e needs C = e*N.
"""

import ast
import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import cache

from verify_rates.checks._attacks.points.domain import START
from verify_rates.checks._base.arithmetic import (
    NO_VALUE,
    NoLetter,
    comparisons,
    formula,
    hides_a_constant,
    names_in,
    tree,
)
from verify_rates.checks._by_worst_case.scope import SQUARES
from verify_rates.errors import UsageError
from verify_rates.theory.claims import Claim

MAX_TERMS = 24  # a bound with more is not split
SMALLEST_CONSTANT, LARGEST_CONSTANT = 1e-12, 1e150  # the largest lies far above every error that a search counts


class _ConstantForO(ast.NodeTransformer):
    """Replaces ``O(x)`` by ``C*x``."""

    def visit_Call(self, call: ast.Call) -> ast.expr:
        self.generic_visit(call)
        match call:
            case ast.Call(ast.Name("O"), [hidden]):
                return ast.BinOp(ast.Name("C"), ast.Mult(), hidden)
        return call


@cache
def spelt_out(bound: str) -> str:
    """Write the bound with the constant C that each ``O`` hides.

    >>> spelt_out("O(1/N + gamma) + O(H)")
    'C * (1 / N + gamma) + C * H'
    """
    tree(bound)  # refuses what is no formula
    return ast.unparse(_ConstantForO().visit(ast.parse(bound.strip(), mode="eval")))


def with_strict_conditions(claim: Claim, share: float) -> Claim:
    """Put a number for each ``O(...)`` in a condition: the small ``share`` in an upper limit, else its inverse.

    >>> claim = Claim("a.1", "A bound.", "gd", measure="grad_norm", bound="O(1/N)", source="derived")
    >>> with_strict_conditions(replace(claim, when=("gamma <= O(1/L)", "N >= O(n)")), 0.01).when
    ('gamma <= 0.01 * (1 / L)', 'N >= 100.0 * n')
    """
    if not any(map(hides_a_constant, claim.when)):
        return claim
    return replace(claim, when=tuple(_make_strict(claim, condition, share) for condition in comparisons(claim.when)))


def _make_strict(claim: Claim, condition: str, share: float) -> str:
    """Return one comparison with numbers for ``O(...)``, chosen so that it is hard to meet."""
    if not hides_a_constant(condition):
        return condition
    match ast.parse(condition, mode="eval").body:
        case ast.Compare(left, [ast.Lt() | ast.LtE() as relation], [right]):
            sides = _replace_o(left, 1 / share), _replace_o(right, share)
        case ast.Compare(left, [ast.Gt() | ast.GtE() as relation], [right]):
            sides = _replace_o(left, share), _replace_o(right, 1 / share)
        case _:
            raise UsageError(f"claim {claim.id}: O(...) in a condition needs <= or >=, as in gamma <= O(1/L).")
    strict = ast.unparse(ast.Compare(sides[0], [relation], [sides[1]]))
    if hides_a_constant(strict):
        raise UsageError(f"claim {claim.id}: O(...) must be a whole side of its condition, as in gamma <= O(1/L).")
    return strict


def _replace_o(side: ast.expr, factor: float) -> ast.expr:
    """Replace ``O(x)`` by ``factor*x``, if it is the whole side of a comparison."""
    match side:
        case ast.Call(ast.Name("O"), [hidden]):
            return ast.BinOp(ast.Constant(factor), ast.Mult(), hidden)
    return side


def terms_of(claim: Claim) -> list[str]:
    """Return the summands of the bound.  Only sums of errors, such as the start and the noise, are multiplied out.

    >>> bound = "8*(F0/(gamma*N) + (1 + 1/n)*gamma*sigma2)"
    >>> terms_of(Claim("a.1", "A bound.", "gd", measure="grad_norm", bound=bound, source="derived"))
    ['8*(F0/(gamma*N))', '8*((1 + 1/n)*gamma*sigma2)']
    """
    # The sizes of the errors, such as R2 and sigma2, and the definitions that read them.
    errors = {*SQUARES, "sigma"}
    for name, text in claim.lets.items():
        if names_in(text) & errors:
            errors.add(name)
    terms = [ast.unparse(term) for term in _split_sum(tree(spelt_out(claim.bound)), errors)]
    return [re.sub(r" (\*\*|\*|/) ", r"\1", term) for term in terms] if len(terms) <= MAX_TERMS else []


def _split_sum(node: ast.expr, errors: set[str]) -> list[ast.expr]:
    """Split a formula into terms.  A factor is split only if it has one of the symbols ``errors``."""

    def has_errors(part: ast.expr) -> bool:
        return any(isinstance(leaf, ast.Name) and leaf.id in errors for leaf in ast.walk(part))

    match node:
        case ast.BinOp(left, ast.Add(), right):
            return _split_sum(left, errors) + _split_sum(right, errors)
        case ast.BinOp(left, ast.Mult() | ast.Div() as sign, right):
            lefts = _split_sum(left, errors) if has_errors(left) else [left]
            rights = _split_sum(right, errors) if has_errors(right) and isinstance(sign, ast.Mult) else [right]
            products: list[ast.expr] = [ast.BinOp(a, sign, b) for a in lefts for b in rights]
            return products[: MAX_TERMS + 1]  # enough for the caller to see that they are too many
    return [node]


def largest_term(claim: Claim, letters: Mapping[str, float]) -> str:
    """Return the largest term of the bound at these values; empty if none is known.  An open start has the size 1."""
    values = dict.fromkeys(START, 1.0) | {"t": 0, **letters}
    try:
        for name, text in claim.lets.items():
            values[name] = formula(text)(values)
        size, term = max((formula(term)(values), term) for term in terms_of(claim))
    except (*NO_VALUE, NoLetter):
        return ""
    return term if size > 0 else ""


def least_constant(claim: Claim) -> Callable[[float, Mapping[str, float]], float]:
    """Return a function of an error and the symbols' values, which gives the least C with bound(C) >= error."""
    bound = formula(spelt_out(claim.bound))
    unknown = claim.unknown_constants

    def least(measured: float, values: Mapping[str, float]) -> float:
        def bound_with(constant: float) -> float:
            return bound({**values, **dict.fromkeys(unknown, constant)})

        unit = bound_with(1.0)
        is_factor = unit > 0 and abs(bound_with(1024.0) / unit - 1024) < 1e-9
        if is_factor:
            return min(measured / unit, LARGEST_CONSTANT)
        # C stands in an exponent or in only some terms.  The bound grows with it, so bisect log C.
        low, high = SMALLEST_CONSTANT, LARGEST_CONSTANT
        while high > low * (1 + 1e-6):
            middle = (low * high) ** 0.5
            if bound_with(middle) < measured:
                low = middle
            else:
                high = middle
        return low

    return least
