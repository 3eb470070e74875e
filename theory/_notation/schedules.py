"""A formula in ``t`` for all steps of a run at once.

Rational operations are exact, and the others use ball arithmetic.  Where a ball is too wide, :func:`number` decides.
"""

import math
import operator
from collections.abc import Callable, Iterable, Mapping
from functools import partial, reduce
from itertools import repeat
from typing import Any

import sympy as sp
from flint import arb, ctx, fmpq

from verify_rates.theory._notation.numbers import _known, number

PRECISION, ACCURATE = 192, 100  # bits of the balls, and bits of a result that must be right
EXACT_BITS = 1024  # a longer power becomes a ball


def schedule(expr: sp.Expr, values: Mapping[str, Any], steps: int) -> list[float]:
    """The value of the formula at ``t = 0, ..., steps - 1``, with the rounding and the errors of :func:`number`.

    >>> schedule(1 / (sp.Symbol("t") + 4), {}, 2)
    [0.25, 0.2]
    """
    known = {name: fmpq(*v.as_integer_ratio()) for name, v in _known(expr, {**values, "t": 0}).items()}
    with ctx.workprec(PRECISION):
        found = [
            float(v) if v.rel_accuracy_bits() > ACCURATE else math.nan for v in map(arb, _column(expr, known, steps))
        ]
    return [v if math.isfinite(v) else number(expr, {**values, "t": t}) for t, v in enumerate(found)]


def in_time(expr: sp.Expr, values: Mapping[str, float]) -> sp.Expr:
    """The formula with the values of all letters but t, as the fractions that were typed.

    >>> in_time(2 / sp.Symbol("mu") / (sp.Symbol("t") + 4), {"mu": 0.1})
    20/(t + 4)
    """
    known = _known(expr, {**values, "t": 0})
    return expr.xreplace({s: sp.Rational(known[s.name]) for s in expr.free_symbols if s.name != "t"})


def _column(expr: sp.Expr, known: Mapping[str, Any], steps: int) -> Iterable[Any]:
    """A fraction or a ball for every step; NaN for a function that has no rule here."""
    if expr.is_Symbol:
        return map(fmpq, range(steps)) if expr.name == "t" else repeat(known[expr.name], steps)
    if expr.is_Rational:
        return repeat(fmpq(expr.p, expr.q), steps)
    if expr in (sp.pi, sp.E):
        return repeat(arb.pi() if expr == sp.pi else arb.const_e(), steps)
    if steps > 1 and all(s.name != "t" for s in expr.free_symbols):
        return repeat(next(iter(_column(expr, known, 1))), steps)
    if expr.func not in _RULES:
        return repeat(arb.nan(), steps)
    rule, parts = _RULES[expr.func], [_column(part, known, steps) for part in expr.args]
    return map(rule, parts[0]) if len(parts) == 1 else reduce(partial(map, rule), parts)


def _power(base: Any, exponent: Any) -> Any:
    if (
        type(base) is type(exponent) is fmpq
        and base
        and exponent.q == 1
        and abs(exponent.p) * base.height_bits() < EXACT_BITS
    ):
        return base**exponent.p
    return _ball(arb.__pow__, base, exponent)


def _ball(function: Callable[..., Any], *arguments: Any) -> Any:
    balls = [arb(a) for a in arguments]
    return function(*balls) if all(map(arb.is_finite, balls)) else arb.nan()


_RULES: dict[Any, Callable[..., Any]] = {
    sp.Add: operator.add,
    sp.Mul: operator.mul,
    sp.Pow: _power,
    sp.Abs: abs,
    sp.floor: lambda x: fmpq(1) * x.floor(),
    sp.ceiling: lambda x: fmpq(1) * x.ceil(),
    sp.Max: lambda a, b: max(a, b) if type(a) is type(b) is fmpq else _ball(arb.max, a, b),
    sp.Min: lambda a, b: min(a, b) if type(a) is type(b) is fmpq else _ball(arb.min, a, b),
    **{getattr(sp, name): partial(_ball, getattr(arb, name)) for name in ("exp", "log", "sin", "cos")},
}
