"""Numbers as fractions: those that a user typed, and those that stand in a step.

Terms that cancel on paper must cancel in a proof, although a double such as 0.1 is not 1/10.  There are three readings.
``exact`` keeps a double's binary value.  ``typed`` finds the short decimal or fraction that a caller meant.
``literal`` does that for a constant in a step, and also undoes the rounding of a difference such as ``1 - 0.99``.
"""

import math
import numbers
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from contextvars import ContextVar
from fractions import Fraction
from functools import lru_cache
from typing import Any, SupportsFloat, SupportsIndex, cast

from verify_rates._support.calls import while_set
from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported, UsageError, is_truth, quoted

with later():
    import numpy as np
    from numpy.typing import DTypeLike

ZERO = Fraction(0)
ONE = Fraction(1)
LITERAL_PLACES = 9  # decimal places of a constant in a step that is recognised after a subtraction
MAX_TYPED_DENOMINATOR = 10**5
_BINARY_LITERALS = ContextVar("binary_literals", default=False)


class Unknown:
    """The base of the vectors and scalars of a worst case.  They are no numbers."""

    __array_ufunc__ = None  # a NumPy scalar on the left hands over to __rmul__
    __slots__ = ()


class _InParameters:
    """The base of exact scalars that depend on parameters.  They stand wherever a fraction does."""

    __array_ufunc__ = None
    __slots__ = ()


def exact(value: object) -> Fraction:
    """The number as a fraction.  A float keeps its binary value, and an irrational is rounded.

    Anything else is a UsageError.

    >>> exact(0.5), exact(Fraction(1, 3))
    (Fraction(1, 2), Fraction(1, 3))
    """
    if type(value) is Fraction:
        return value
    if type(value) is int:
        return Fraction(value)
    if isinstance(value, _InParameters):
        return cast(Fraction, value)
    if isinstance(value, numbers.Rational):  # SymPy's and NumPy's too
        return Fraction(int(value.numerator), int(value.denominator))
    if isinstance(value, Unknown):
        raise Unsupported(
            "the worst case of a product of two unknowns: only scaling by a number has a quadratic description"
        )
    try:
        double = float(cast(SupportsFloat, value))
    except TypeError, ValueError:
        raise UsageError(f"a number is needed, not {quoted(value)}.") from None
    if not math.isfinite(double):
        raise UsageError(f"a finite number is needed, not {value!r}.")
    return Fraction(double)


def is_fraction(value: object) -> bool:
    """Whether the number is a fraction already, Python's or SymPy's."""
    return isinstance(value, Fraction) or bool(getattr(value, "is_Rational", False))


def finite_number(name: str, value: object) -> Fraction:
    """An argument as the fraction that was typed, checked."""
    if not is_truth(value):
        with suppress(UsageError):
            return exact(typed(value))
    raise UsageError(f"{name} must be a finite number, not {quoted(value)}.")


def at_least_zero(name: str, value: object) -> Fraction:
    """The same for an argument that must not be negative."""
    number = finite_number(name, value)
    if number < 0:
        raise UsageError(f"{name} must be at least 0, not {float(number):g}.")
    return number


def probability(p: object) -> Fraction:
    """A probability as a fraction, checked."""
    number = exact(p)
    if not 0 <= number <= 1:
        raise UsageError(f"a probability lies between 0 and 1, not {float(number)}.")
    return number


def typed(value: object) -> Any:
    """The value with every double read as the short decimal or fraction that was typed for it.

    Lists, tuples and dictionaries keep their shape.

    >>> typed({"mu": 0.1, "gamma": [1 / 3], "n": 2})
    {'mu': Fraction(1, 10), 'gamma': [Fraction(1, 3)], 'n': 2}
    """
    if isinstance(value, dict):
        return {key: typed(item) for key, item in value.items()}
    if type(value) is list:
        return [typed(item) for item in value]
    if type(value) is tuple:
        return tuple(typed(item) for item in value)
    if isinstance(value, float) and math.isfinite(value):
        return _typed_for(value)
    return value


def _typed_for(double: float) -> Fraction:
    decimal = Fraction(f"{double:.12g}")
    if float(decimal) == double:
        return decimal
    quotient = Fraction(double).limit_denominator(MAX_TYPED_DENOMINATOR)
    roundings = 2 * math.ulp(double)  # by which a quotient such as 0.2/3 is off
    if quotient.denominator == 1 or abs(float(quotient) - double) > roundings:
        return Fraction(double)
    if float(quotient) == double:
        return quotient
    number = Typed(quotient)
    number.double = float(double)
    return number


class Number(Fraction):
    """A hyper-parameter inside a step: a fraction that NumPy's functions take too, as a double.

    >>> import numpy as np
    >>> 1 - Number(3, 4), float(np.sqrt(1 - Number(3, 4)))
    (Number(1, 4), 0.5)
    """

    def __array__(self, dtype: DTypeLike | None = None, copy: bool | None = None) -> np.ndarray:
        return np.array(float(self), dtype)


def _keeping_numbers(operation: Callable[..., object]) -> Callable[..., object]:
    """The operation of fractions, with a :class:`Number` as its result."""

    def on_numbers(*operands: object) -> object:
        result = operation(*operands)
        return Number(result) if isinstance(result, Fraction) else result

    return on_numbers


for _name in ("add", "radd", "sub", "rsub", "mul", "rmul", "truediv", "rtruediv", "pow", "neg", "abs"):
    setattr(Number, f"__{_name}__", _keeping_numbers(getattr(Fraction, f"__{_name}__")))


class Typed(Number):
    """The fraction that a double stands for, where the nearest double is another one.

    Tests in a step read the double.
    """

    double: float

    def __float__(self) -> float:
        return getattr(self, "double", self.numerator / self.denominator)

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[object, ...]:
        return Typed, self.as_integer_ratio(), vars(self)

    def __copy__(self) -> Typed:
        return self

    def __deepcopy__(self, memo: object) -> Typed:
        return self


def literal(value: float) -> float | Number:
    """A double in a step, as the number that was meant.  The two differ by no more than the rounding of a sum near 1.

    Python has rounded ``1 - 0.99`` before any trace can see it, and the weights 0.99 and ``1 - 0.99`` must add up to 1.

    >>> literal(0.9), literal(1 - 0.99), literal(1 / 3), literal(1 + 1e-13) > 1
    (Number(9, 10), Number(1, 100), Number(1, 3), True)
    """
    if _BINARY_LITERALS.get() or not math.isfinite(value):
        return value
    return _meant(float(value))


@lru_cache(maxsize=1024)
def _meant(double: float) -> Number:
    short = round(Fraction(double), LITERAL_PLACES)
    if short and abs(short - Fraction(double)) <= math.ulp(1.0):
        return Number(short)
    return Number(_typed_for(double))


def binary_literals() -> AbstractContextManager[None]:
    """Read the doubles in a step by their binary values, as the first certificates did."""
    return while_set(_BINARY_LITERALS, True)
