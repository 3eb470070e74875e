"""SymPy expressions in numbers of any precision, by a whitelist of functions."""

from collections.abc import Callable, Mapping
from typing import Any

import mpmath
import sympy as sp

from verify_rates.errors import UsageError
from verify_rates.theory._notation.functions import FUNCTIONS, NamedSequence, _short

MAX_LOG2 = 2.0**40  # limits intermediate numbers: far above a float's range, but small enough for memory

ROUNDINGS = 2**20  # units in the last place that a formula may lose

_MPMATH: dict[Any, Callable[..., Any]] = {
    sp.Add: lambda *a: mpmath.fsum(a),
    sp.Mul: lambda *a: mpmath.fprod(a),
    sp.Pow: lambda b, e: _mp_power(b, e),
    sp.exp: lambda x: _mp_power(mpmath.e, x),
    sp.log: lambda x: mpmath.log(x) if x != 0 else _zero(),
    sp.sin: mpmath.sin,
    sp.cos: mpmath.cos,
    sp.ceiling: lambda x: mpmath.ceil(_snapped(x)),
    sp.floor: lambda x: mpmath.floor(_snapped(x)),
    sp.Abs: abs,
    sp.Max: max,
    sp.Min: min,
}


def _snapped(x: mpmath.mpf) -> mpmath.mpf:
    """The whole number that x misses by rounding alone, as log(1000)/log(10) may; otherwise x."""
    whole = mpmath.nint(x)
    return whole if abs(x - whole) <= ROUNDINGS * mpmath.eps * abs(x) else x


def _zero() -> Any:
    raise UsageError("the expression divides by zero or takes the logarithm of zero there.")


def _mp_power(base: Any, exponent: Any) -> Any:
    if base == 0:
        return mpmath.mpf(0) if mpmath.re(exponent) > 0 else mpmath.mpf(1) if exponent == 0 else _zero()
    if abs(mpmath.re(exponent * mpmath.log(base))) > MAX_LOG2:
        raise UsageError("the expression has a power that is too large or too small there.")
    return mpmath.power(base, exponent)


def _value(made: sp.Expr, known: Mapping[str, Any]) -> Any:
    if made.is_Symbol:
        return known[made.name]
    if made.is_Rational:
        return mpmath.mpf(int(made.p)) / int(made.q)
    if made.is_Atom:
        return made._to_mpmath(mpmath.mp.prec)
    args = [_value(a, known) for a in made.args]
    if isinstance(made, NamedSequence):
        return made.compute(*args)
    rule = _MPMATH.get(made.func)
    if rule is None:
        raise UsageError(f"{made.func.__name__} cannot be evaluated; known are the functions {', '.join(FUNCTIONS)}.")
    if made.func in (sp.Max, sp.Min, sp.floor, sp.ceiling) and any(isinstance(a, mpmath.mpc) for a in args):
        raise UsageError(f"{_short(str(made))} compares complex numbers there.")
    return rule(*args)
