"""The value of an expression or a condition: a float that is rounded correctly, or a fraction.

``number`` doubles the precision until two results agree.  ``exact`` computes in fractions, and refuses an irrational
value.  ``holds`` decides a condition, and forgives rounding where it allows equality.  All three read a float as the
number that was typed, so 0.1 is 1/10.
"""

import contextlib
import math
from collections.abc import Callable, Mapping
from fractions import Fraction
from typing import Any

import mpmath
import sympy as sp

from verify_rates.errors import UsageError, is_truth, real
from verify_rates.theory._notation.evaluation import _value, _zero
from verify_rates.theory._notation.functions import _short
from verify_rates.theory._notation.symbols import DIGITS, parse, parse_condition
from verify_rates.theory._notation.table import LETTERS
from verify_rates.theory._symbolic.vectors.algebra import typed

MAX_EXACT_BITS = 100_000  # of a power in `exact`

AGREE = 2.0**-60  # relative agreement of two precisions: below the half unit 2**-53 of the float that is returned

MAX_DIGITS = 1280  # a value that is still unstable at this precision counts as 0

RTOL_ROUNDING = 2.0**-49  # conditions that allow equality forgive 16 units of rounding in the floats put in


def number(expr: Any, values: Mapping[Any, Any] | None = None) -> float:
    """The value of an expression as a float, correctly rounded up to the last unit.

    Parameters
    ----------
    expr : SymPy expression, or text for :func:`parse`.
    values : letter (name or symbol) to int, float, Fraction or SymPy number; further letters are ignored.
        A float is read as in a step, so 0.1 is 1/10.

    Raises
    ------
    UsageError : letters are left, a value is not a finite number, or the result is infinite, complex or not a number.

    >>> number("2*sin(pi/(2*(2*tau + 1)))/L", {"tau": 1, "L": 1})
    1.0
    """
    made = parse(expr) if isinstance(expr, str) else sp.sympify(expr, strict=True)
    made, known = _rounded_exactly(made, _known(made, values or {}))
    digits, coarse = DIGITS, _at(made, known, DIGITS)
    while True:
        digits *= 2
        fine = _at(made, known, digits)
        if abs(fine - coarse) <= AGREE * abs(fine):
            break
        if digits > MAX_DIGITS:
            fine = mpmath.mpf(0)  # every precision gave another value of the size of its own rounding
            break
        coarse = fine
    try:
        result = float(fine)
    except OverflowError:
        result = math.inf
    if not math.isfinite(result):
        raise UsageError(f"{_short(str(made))} is infinite or larger than a float.")
    return result


def exact(expr: Any, values: Mapping[Any, Any] | None = None) -> Fraction:
    """The value of a rational expression as a Fraction; a float is read as in a step, so 0.1 is 1/10.

    >>> exact("L/(4*N*L*gamma + 2)", {"L": 3, "N": 4, "gamma": Fraction(1, 3)})
    Fraction(1, 6)
    """
    made = parse(expr) if isinstance(expr, str) else sp.sympify(expr, strict=True)
    return _fraction(made, _known(made, values or {}))


def holds(condition: Any, values: Mapping[Any, Any] | None = None) -> bool:
    """Whether a condition is true at these values; where equality is allowed, 16 units of rounding are forgiven.

    >>> holds("gamma <= 1/L and mu >= 0", {"gamma": 0.25, "L": 4, "mu": 0})
    True
    """
    made = parse_condition(condition) if isinstance(condition, str) else condition
    for key, value in (values or {}).items():
        if isinstance(value, (int, float, Fraction)) and math.isfinite(value):
            _as_fraction(str(key), value)  # check it here, because SymPy may have simplified the letter away
    if made in (True, False):
        return bool(made)
    if isinstance(made, sp.And):
        return all(holds(part, values) for part in made.args)
    if not isinstance(made, (sp.Eq, sp.StrictLessThan, sp.StrictGreaterThan, sp.LessThan, sp.GreaterThan)):
        raise UsageError(
            f"{_short(str(made))} is not a condition; compare with <=, <, ==, >= or > and join with 'and'."
        )
    left, right = number(made.lhs, values), number(made.rhs, values)
    slack = RTOL_ROUNDING * max(abs(left), abs(right))
    if isinstance(made, sp.Eq):
        return abs(left - right) <= slack
    if isinstance(made, (sp.GreaterThan, sp.StrictGreaterThan)):
        left, right = right, left
    return left < right if isinstance(made, (sp.StrictLessThan, sp.StrictGreaterThan)) else left <= right + slack


def _known(made: sp.Expr, values: Mapping[Any, Any]) -> dict[str, Fraction]:
    given = {str(key): value for key, value in values.items()}
    names = sorted(s.name for s in made.free_symbols)
    missing = [name for name in names if name not in given]
    if missing:
        raise UsageError(f"{_short(str(made))} still needs a value of {', '.join(missing)}.")
    return {name: _as_fraction(name, given[name]) for name in names}


def _rounded_exactly(formula: sp.Expr, known: dict[str, Fraction]) -> tuple[sp.Expr, dict[str, Fraction]]:
    """Make each floor and ceiling of a rational number a known letter.
    No precision tells on which side of a jump it lies.
    """
    letters = {}
    for rounded in formula.atoms(sp.floor, sp.ceiling):
        with contextlib.suppress(UsageError):
            known = known | {str(rounded): _fraction(rounded, known)}
            letters[rounded] = sp.Symbol(str(rounded))
    return formula.xreplace(letters), known


def _violates(value: Fraction, assume: str) -> bool:
    negative = (value < 0 and "negative" in assume) or (value <= 0 and "positive" in assume)
    return negative or (value.denominator != 1 and "integer" in assume)


def _as_fraction(name: str, value: Any) -> Fraction:
    if isinstance(value, sp.Rational):
        made = Fraction(int(value.p), int(value.q))
    elif isinstance(value, (int, Fraction)) and not is_truth(value):
        made = Fraction(value)
    else:
        try:
            made = Fraction(typed(real(value)))
        except TypeError, ValueError, OverflowError:
            raise UsageError(f"{name} must be a finite number, not {_short(str(value))}.") from None
    assume = LETTERS[name].assume if name in LETTERS else ""
    if _violates(made, assume):
        raise UsageError(f"{name} must be a {assume} number, not {_short(str(value))}.")
    return made


def _at(made: sp.Expr, known: Mapping[str, Fraction], digits: int) -> Any:
    with mpmath.workdps(digits):
        value = mpmath.mpmathify(_value(made, {k: mpmath.mpf(v.numerator) / v.denominator for k, v in known.items()}))
        if isinstance(value, mpmath.mpc) and abs(value.imag) > mpmath.eps * 16 * abs(value):
            raise UsageError(f"{_short(str(made))} is a complex number there.")
        value = value.real
        if mpmath.isnan(value):
            raise UsageError(f"{_short(str(made))} is not a number there.")
        return value


def _fraction(made: sp.Expr, known: Mapping[str, Fraction]) -> Fraction:
    if made.is_Symbol:
        return known[made.name]
    if made.is_Rational:
        return Fraction(int(made.p), int(made.q))
    rule = _EXACT.get(made.func)
    if rule is None:
        raise UsageError(f"{_short(str(made))} has no rational value that is computed exactly.")
    return rule(*(_fraction(a, known) for a in made.args))


def _exact_power(base: Fraction, exponent: Fraction) -> Fraction:
    if exponent.denominator != 1:
        root = Fraction(*(math.isqrt(part) for part in (max(base.numerator, 0), base.denominator)))
        if exponent.denominator != 2 or root**2 != base:
            raise UsageError("the value is irrational, or a root that is not computed exactly.")
        return _exact_power(root, exponent * 2)
    bits = max(base.numerator.bit_length(), base.denominator.bit_length())
    if base == 0 and exponent < 0:
        return _zero()
    if abs(exponent) * bits > MAX_EXACT_BITS and base not in (-1, 0, 1):
        raise UsageError(f"an exact power would have more than {MAX_EXACT_BITS} bits; use number() instead.")
    return base ** int(exponent)


_EXACT: dict[Any, Callable[..., Fraction]] = {
    sp.Add: lambda *a: sum(a, Fraction(0)),
    sp.Mul: lambda *a: math.prod(a, start=Fraction(1)),
    sp.Pow: _exact_power,
    sp.Max: max,
    sp.Min: min,
    sp.Abs: abs,
    sp.floor: lambda x: Fraction(math.floor(x)),
    sp.ceiling: lambda x: Fraction(math.ceil(x)),
}
