"""Run an unchanged formula in interval arithmetic, at the working precision of Arb.

An interval keeps its two ends.  Arb's own midpoint and radius would lose the lower end of exp(-c T) for a huge T.
"""

import itertools
import math
import operator
from collections.abc import Callable
from contextvars import ContextVar
from fractions import Fraction
from functools import partial
from numbers import Rational
from types import SimpleNamespace
from typing import cast

import numpy as np
from flint import arb

from verify_rates.checks._theorem_functions.execution.digits import Namespace, read_fraction
from verify_rates.checks._theorem_functions.execution.functions import Skip

DOUBLE_RTOL = 1e-9  # of a constant that Python has computed in doubles; 1 - 0.999999 is off by 3e-11
TIE_RTOL = 1e-300  # no precision separates equal numbers, so overlapping intervals this narrow compare as equal
ALLOWS_TIES = ContextVar("allows_ties", default=False)  # without it, they are undecided


class Undecided(Exception):
    """The intervals are too wide to tell.  More digits may help."""


def enclose(x: Interval | float) -> Interval:
    """Return an interval around the number that the user means: 0.1 is 1/10, but ``2**0.5`` has only a few digits."""
    if isinstance(x, Interval):
        return x
    if abs(x) == math.inf:
        return Interval(arb(x), arb(x))
    exact = Fraction(x) if isinstance(x, Rational) else read_fraction(float(x))
    ball = float(x) * arb(1, DOUBLE_RTOL) if exact is None else arb(int(exact.numerator)) / int(exact.denominator)
    return Interval(ball.lower(), ball.upper())


def _monotone(operation: Callable[..., arb]) -> Callable[..., Interval]:
    """Extend an operation to intervals.  It must be monotone in each argument on either side of 0."""

    def extended(*arguments: Interval | float) -> Interval:
        corners = itertools.product(*(enclose(x).list_corners() for x in arguments))
        balls = [operation(*corner) for corner in corners]
        if all(ball.is_nan() for ball in balls):
            raise Skip("a value is undefined")
        if not all(ball.is_finite() for ball in balls):
            raise Undecided
        return Interval(min(ball.lower() for ball in balls), max(ball.upper() for ball in balls))

    return extended


def _both_ways(operation: Callable[..., Interval]) -> tuple[Callable[..., Interval], Callable[..., Interval]]:
    return operation, lambda a, b: operation(b, a)


def _comparison(relation: Callable[..., bool]) -> Callable[..., bool]:
    def compare(a: Interval, other: Interval | float) -> bool:
        b = enclose(other)
        if a.high < b.low or b.high < a.low or a.low == a.high == b.low == b.high:
            return relation(a.low, b.low)
        if ALLOWS_TIES.get() and max(a.high, b.high) - min(a.low, b.low) <= TIE_RTOL * abs(a.high):
            return relation(0, 0)
        raise Undecided

    return compare


def _power(base: arb, exponent: arb) -> arb:
    """Arb itself takes a negative base only to a small whole power."""
    return exponent.cos_pi() * (-base) ** exponent if base < 0 and exponent.is_integer() else base**exponent


floor, ceil, _ln = _monotone(arb.floor), _monotone(arb.ceil), _monotone(arb.log)


class Interval:
    """It has no ``__float__``, so that nothing passes through a double unnoticed."""

    def __init__(self, low: arb, high: arb) -> None:
        self.low, self.high = low, high

    def list_corners(self) -> list[arb]:
        if self.low == self.high:
            return [self.low]
        return [self.low, arb(0), self.high] if self.low < 0 < self.high else [self.low, self.high]

    def __bool__(self) -> bool:
        return self != 0

    def __round__(self) -> Interval:
        return Interval(ceil(self - 0.5).low, floor(self + 0.5).high)

    __add__ = __radd__ = _monotone(operator.add)
    __mul__ = __rmul__ = _monotone(operator.mul)
    __sub__, __rsub__ = _both_ways(_monotone(operator.sub))
    __truediv__, __rtruediv__ = _both_ways(_monotone(operator.truediv))
    __floordiv__, __rfloordiv__ = _both_ways(lambda a, b: floor(a / b))
    __mod__, __rmod__ = _both_ways(lambda a, b: a - b * floor(a / b))
    __pow__, __rpow__ = _both_ways(_monotone(_power))
    __neg__, __pos__, __abs__ = _monotone(operator.neg), _monotone(operator.pos), _monotone(abs)
    __lt__, __le__ = _comparison(operator.lt), _comparison(operator.le)
    __gt__, __ge__ = _comparison(operator.gt), _comparison(operator.ge)
    __eq__, __hash__ = _comparison(operator.eq), object.__hash__


def _extreme(choose: Callable) -> Callable[..., Interval]:
    """Extend min or max.  Without a key they need no comparison, so they pass over ties."""

    def extended(*arguments: list[Interval], key: Callable[..., Interval] | None = None) -> Interval:
        items = cast("list[Interval]", list(arguments[0] if len(arguments) == 1 else arguments))
        if key:
            return choose(items, key=key)
        return Interval(choose(enclose(x).low for x in items), choose(enclose(x).high for x in items))

    return extended


def _log(x: Interval, base: float | None = None) -> Interval:
    return _ln(x) if base is None else _ln(x) / _ln(base)


minimum, maximum = _extreme(min), _extreme(max)
_FUNCTIONS: Namespace = {
    **{name: _monotone(getattr(arb, name)) for name in ("sqrt", "exp", "expm1", "log1p", "tanh")},
    **{"log": _log, "log2": partial(_log, base=2), "log10": partial(_log, base=10), "floor": floor, "ceil": ceil},
    **{"cbrt": _monotone(lambda x: x.sgn() * abs(x) ** (arb(1) / 3)), "minimum": minimum, "maximum": maximum},
    **dict.fromkeys(("pow", "power"), _monotone(_power)),
}
_TRUNCATE = _monotone(lambda x: x.sgn() * abs(x).floor())


def list_stand_ins(space: Namespace) -> Namespace:
    """Put intervals in place of math and NumPy.  A function that calls ``range`` runs a method, and is no formula."""
    library = _FUNCTIONS | {"e": _monotone(arb.const_e)(), "pi": _monotone(arb.pi)(), "inf": math.inf}
    originals = {id(vars(module).get(name, module)): new for module in (math, np) for name, new in library.items()}
    originals |= {id(module): SimpleNamespace(**library) for module in (math, np)}
    libraries = {name: originals[id(thing)] for name, thing in space.items() if id(thing) in originals}
    return {"range": None, "float": enclose, "int": _TRUNCATE, "min": minimum, "max": maximum, **libraries}
