"""Run unchanged NumPy code with 80 digits, through arrays of objects.

Whatever still passes through a double is disturbed in its 13th digit.  So a violation that comes from rounding does
not repeat, even if it arises in LAPACK or in a constant such as ``2**0.5``.
"""

import decimal
import math
import operator
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from types import ModuleType
from typing import SupportsFloat, cast

import numpy as np

DIGITS = 80
_FULL = decimal.Context(prec=DIGITS)
_TIES = decimal.Context(prec=DIGITS - 15)  # numbers that agree this far compare as equal
_RESIDUES = (1e-19, 1e-11)  # a double of this size is often all that rounding has left of 0
_SCALARS = (int, float, Fraction, np.integer, np.floating, np.bool_)
_ELEMENTARY = ("sqrt", "exp", "log", "log2", "cbrt")

Namespace = dict[str, object]
Binary = Callable[[Decimal, Decimal], object]
Method = Callable[..., object]


def _disturb(x: float) -> float:
    return x * (1 + (100 + hash(abs(x)) % 887) * 1e-15)


@lru_cache(maxsize=4096)
def read_fraction(x: float) -> Fraction | None:
    """Return the short decimal or the simple fraction that rounds to this double, if there is one."""
    near = Fraction(repr(x)) if float(f"{x:.10g}") == x else Fraction(x).limit_denominator(10**5)
    return near if float(near) == x else None


@lru_cache(maxsize=4096)
def _read_double(x: float) -> Decimal:
    """Return the number that a double stands for, such as 1/3 or 1e-8.  Any other double is disturbed."""
    if not math.isfinite(x) or float(f"{x:.10g}") == x:
        return Decimal(repr(x))
    if _RESIDUES[0] < abs(x) < _RESIDUES[1]:
        return Decimal(repr(1.1 * x))
    if near := read_fraction(x):
        return _FULL.divide(near.numerator, near.denominator)
    return Decimal(repr(_disturb(x)))


def _binary(operation: Binary) -> Method:
    def method(self: Precise, other: object) -> object:
        if not isinstance(other, Precise):
            if not isinstance(other, _SCALARS):
                return NotImplemented
            other = Precise(other)
        result = operation(self.value, other.value)
        return Precise(result) if isinstance(result, Decimal) else result

    return method


def _both_ways(operation: Binary) -> tuple[Method, Method]:
    return _binary(operation), _binary(lambda a, b: operation(b, a))


def _comparison(operation: Binary) -> Callable[..., bool]:
    return cast(Callable[..., bool], _binary(lambda a, b: operation(_TIES.plus(a), _TIES.plus(b))))


def _unary(operation: Callable[[Decimal], Decimal]) -> Method:
    return lambda self: Precise(operation(self.value))


def _to_integer(operation: Callable[[Decimal], int]) -> Callable[..., int]:
    return lambda self: operation(_TIES.plus(self.value))


def _add(a: Decimal, b: Decimal) -> Decimal:
    """Equal numbers cancel to 0.  A sign or a normalised step would turn any residue into the error of the doubles."""
    total = a + b
    has_cancelled = a and total.is_finite() and total.adjusted() < a.adjusted() - _TIES.prec
    return Decimal(0) if has_cancelled else total


def _power(base: Decimal, exponent: Decimal) -> Decimal:
    if not exponent:
        return Decimal(1)
    return base.sqrt() ** (2 * exponent) if abs(exponent) == 0.5 else base**exponent


class Precise:
    """A number with 80 digits that mixes with floats.  NumPy calls its methods for ``np.sqrt`` and the like."""

    __slots__ = ("value",)
    value: Decimal

    def __init__(self, x: SupportsFloat) -> None:
        if isinstance(x, (Decimal, int)):
            self.value = Decimal(x)
        elif isinstance(x, Precise):
            self.value = x.value
        else:
            self.value = _read_double(float(x))

    def __float__(self) -> float:
        return _disturb(float(self.value))

    def __format__(self, spec: str) -> str:
        return format(float(self.value), spec)

    def __round__(self, digits: int | None = None) -> Precise | int:
        return round(_TIES.plus(self.value)) if digits is None else Precise(round(self.value, digits))

    __add__, __radd__ = _both_ways(_add)
    __sub__, __rsub__ = _both_ways(lambda a, b: _add(a, -b))
    __mul__, __rmul__ = _both_ways(operator.mul)
    __truediv__, __rtruediv__ = _both_ways(operator.truediv)
    __floordiv__, __rfloordiv__ = _both_ways(lambda a, b: math.floor(_TIES.plus(a / b)))
    __mod__, __rmod__ = _both_ways(lambda a, b: _add(a, -b * math.floor(_TIES.plus(a / b))))
    __pow__, __rpow__ = _both_ways(_power)
    __lt__, __le__ = _comparison(operator.lt), _comparison(operator.le)
    __gt__, __ge__ = _comparison(operator.gt), _comparison(operator.ge)
    __eq__, __hash__ = _comparison(operator.eq), _to_integer(hash)
    __int__, __bool__ = _to_integer(int), _to_integer(bool)
    __floor__, __ceil__ = _to_integer(math.floor), _to_integer(math.ceil)
    __neg__, __abs__ = _unary(operator.neg), _unary(abs)
    __pos__ = conjugate = copy = item = sum = mean = _unary(operator.pos)
    sqrt, exp, log = _unary(Decimal.sqrt), _unary(Decimal.exp), _unary(Decimal.ln)
    log2 = _unary(lambda a: a.ln() / Decimal(2).ln())
    cbrt = _unary(lambda a: (abs(a) ** (1 / Decimal(3))).copy_sign(a))
    real = property(__pos__)


def to_precise(x: float | np.ndarray) -> float:
    """Stand in for ``float`` and ``np.float64``."""
    if isinstance(x, (list, np.ndarray)) and np.size(x) != 1:
        return cast(float, np.frompyfunc(Precise, 1, 1)(x))
    return cast(float, Precise(x.item() if isinstance(x, np.ndarray) else x))


to_precise.dtype = np.dtype(object)  # type: ignore[attr-defined]  # for astype(float)


def to_double(x: SupportsFloat) -> float:
    return float(x.value if isinstance(x, Precise) else x)


def to_doubles(x: float | np.ndarray) -> np.ndarray:
    array = np.asarray(x)
    return np.vectorize(to_double, otypes=[float])(array) if array.dtype == object else array


class _Library:
    """Stands in for NumPy, SciPy, math or one of their functions.  What cannot take objects runs in doubles."""

    def __init__(self, original: Method) -> None:
        self._original = original

    def __getattr__(self, name: str) -> object:
        return _stand_in(getattr(self._original, name))

    def __call__(self, *args: np.ndarray, **options: object) -> object:
        name = self._original.__name__
        if name in _ELEMENTARY and len(args) == 1:
            return np.frompyfunc(lambda x: getattr(Precise(x), name)(), 1, 1)(args[0])
        if name in ("array", "asarray") and options.get("dtype", args[-1]) is to_precise:
            return np.frompyfunc(Precise, 1, 1)(args[0])
        if "linalg" in (getattr(self._original, "__module__", None) or ""):  # LAPACK rounds on integers too
            args = tuple(
                cast(np.ndarray, np.frompyfunc(Precise, 1, 1)(a)) if isinstance(a, np.ndarray) else a for a in args
            )
        options = {key: float if value is to_precise else value for key, value in options.items()}
        try:
            result = self._original(*args, **options)
        except TypeError, AttributeError:
            doubles = [np.array(a, dtype=float) if isinstance(a, (Precise, list, np.ndarray)) else a for a in args]
            result = self._original(*doubles, **options)
        if isinstance(result, (float, np.ndarray)) and np.asarray(result).dtype == float:
            return np.frompyfunc(Precise, 1, 1)(result)
        return result


def _stand_in(thing: object) -> object:
    if thing is np.finfo:
        return lambda kind: np.finfo(float if kind is to_precise else kind)
    if thing is np.float64 or thing is float:
        return to_precise
    if type(thing).__module__.startswith("numba."):  # compiled code takes no objects
        return getattr(thing, "py_func", thing)
    home = ""
    if isinstance(thing, ModuleType):
        home = thing.__name__
    elif isinstance(thing, np.ufunc):
        home = "numpy"
    elif callable(thing) and not isinstance(thing, (type, _Library)):
        home = getattr(thing, "__module__", None) or ""
    return _Library(cast(Method, thing)) if home.partition(".")[0] in ("numpy", "math", "scipy") else thing


@contextmanager
def replacing(spaces: Sequence[Namespace], replacements: Callable[[Namespace], Mapping[str, object]]) -> Iterator[None]:
    """Replace some of the user's global names for a while.  This is not safe across threads."""
    changes = [(space, dict(space), replacements(space)) for space in spaces]
    try:
        for space, _, new in changes:
            space.update(new)
        yield
    finally:
        for space, old, new in changes:
            for name in new:
                if name in old:
                    space[name] = old[name]
                else:
                    space.pop(name, None)


@contextmanager
def many_digits(spaces: Sequence[Namespace]) -> Iterator[None]:
    def libraries(space: Namespace) -> Namespace:
        return {"float": to_precise, **{name: _stand_in(thing) for name, thing in space.items()}}

    try:
        with replacing(spaces, libraries), decimal.localcontext(_FULL):
            yield
    finally:
        clear_caches(spaces)


def clear_caches(spaces: Sequence[Namespace]) -> None:
    """Keep the numbers of one arithmetic out of the runs in another."""
    for space in spaces:
        for thing in space.values():
            if isinstance(thing, type(_read_double)) and thing.__module__ == space.get("__name__"):
                thing.cache_clear()
