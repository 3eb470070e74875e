"""Recognise the conditions that limit a step size from above, and demand that it comes close to them.

An order such as O(1/N) hides 1/gamma in its constant.  So its search keeps the step size near the longest one allowed.
"""

import ast
from collections.abc import Sequence
from typing import NamedTuple

import sympy as sp

from verify_rates.checks._attacks.growth.formulas import compact
from verify_rates.checks._base.arithmetic import names_in, tree
from verify_rates.theory._notation.claim_parser import parse


class Limit(NamedTuple):
    """The condition ``used <= room``, such as ``gamma*L <= 1``.  Only the left side vanishes with the step size."""

    used: str
    room: str


def as_upper_limit(condition: str, name: str) -> Limit | None:
    """Rewrite a condition as ``used <= room``; None if it does not limit this symbol from above.

    >>> as_upper_limit("1 > gamma*L", "gamma"), as_upper_limit("1 - gamma*H >= 0", "gamma")
    (Limit(used='gamma*L', room='1'), Limit(used='H*gamma', room='1'))
    >>> [as_upper_limit(text, "gamma") for text in ("1/gamma <= N", "gamma > 0", "1 + gamma > 0")]
    [None, None, None]
    """
    if name not in names_in(condition):
        return None
    match tree(condition):
        case ast.Compare(small, [ast.Lt() | ast.LtE()], [large]) | ast.Compare(large, [ast.Gt() | ast.GtE()], [small]):
            return _split_inequality(compact(ast.unparse(small)), compact(ast.unparse(large)), name)
    return None


def _split_inequality(smaller: str, larger: str, name: str) -> Limit | None:
    """Split ``smaller <= larger`` into the part that vanishes with the symbol, and the rest."""
    slack = parse(larger) - parse(smaller)
    at_zero = {symbol: 0 for symbol in slack.free_symbols if symbol.name == name}
    room = slack.subs(at_zero)
    if name in names_in(smaller) and parse(smaller).subs(at_zero) == 0 and room != 0:
        return Limit(smaller, larger)  # the author's own form

    # As in 1 - gamma*H >= 0, the symbol stands elsewhere.  It is limited if it uses up a positive slack.
    used = room - slack
    positive = {symbol: sp.Dummy(positive=True) for symbol in slack.free_symbols}
    is_limit = room.xreplace(positive).is_positive and not used.xreplace(positive).is_nonpositive
    return Limit(str(used), str(room)) if is_limit and slack.is_algebraic_expr() else None


def nearly_reached(limits: Sequence[Limit]) -> str:
    """Return the condition that half of the room is used, for at least one of the limits.

    >>> nearly_reached([Limit("gamma", "1/L")]), nearly_reached([Limit("gamma", "1/L"), Limit("gamma*H", "2")])
    ('2*gamma >= 1/L', 'Max(gamma/(1/L), gamma*H/2) >= 0.5')
    """
    if len(limits) == 1:
        text = f"2*({limits[0].used}) >= {limits[0].room}"
    else:
        fractions = ", ".join(f"({used})/({room})" for used, room in limits)
        text = f"Max({fractions}) >= 0.5"
    return compact(ast.unparse(tree(text)))
