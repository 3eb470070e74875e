"""Whether a measure is never negative.  Only then can a sample show that its expectation is too large."""

from __future__ import annotations

from numbers import Real

import sympy as sp

from verify_rates.checks.base.records import Fields, Measure
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.measures import MEASURES
from verify_rates.solvers.method import Method, at
from verify_rates.solvers.traced.tracer import SIGNATURES
from verify_rates.solvers.words import World

NEEDS_NUMBERS = (UsageError, Unsupported, TypeError, AttributeError, ValueError, ArithmeticError)


class _Signs(World):
    """Gives every measured number a symbol that knows only its sign.  A vector is a symbol too."""

    def __init__(self, delta: float) -> None:
        self.delta = delta

    def vector(self, *_):
        return sp.Dummy(real=True)

    def square(self):
        return sp.Dummy(nonnegative=True)

    def is_square(self, value):
        return (sp.S.Zero + value).is_nonnegative

    def sqnorm(self, v):
        return self.square()

    def gap(self, x):
        return self.square()

    def inner(self, a, b):
        return self.square() if a is b else self.vector()


for _word in SIGNATURES.keys() - vars(_Signs).keys():
    setattr(_Signs, _word, lambda world, *args: world.vector())


class _Unknown:
    """A value of which nothing is known.  It cannot be compared."""

    __array_ufunc__ = None

    def _any(self, *_):
        return _Unknown()

    def __eq__(self, other):
        raise TypeError("an unknown value cannot be compared")

    def __bool__(self):
        raise TypeError("an unknown value is neither true nor false")

    __add__ = __radd__ = __sub__ = __rsub__ = __mul__ = __rmul__ = __truediv__ = __neg__ = _any


class _Square(_Unknown):
    """A number that is not negative."""

    def _with(self, other):
        keeps_sign = isinstance(other, _Square) or (isinstance(other, Real) and other >= 0)
        return _Square() if keeps_sign else _Unknown()

    __add__ = __radd__ = __mul__ = __rmul__ = __truediv__ = _with


class _WeightedSums(_Signs):
    """Recognises sums of squares with positive weights.  SymPy takes seconds for one over a long run."""

    def vector(self, *_):
        return _Unknown()

    def square(self):
        return _Square()

    def is_square(self, value):
        return isinstance(value, _Square)


def never_negative(measure: Measure, method: Method, hyper: Fields, steps: int, delta: float) -> bool:
    """Whether the form of the measure shows that it is never negative, as for a sum of squared norms and gaps."""
    if measure in MEASURES.values():
        return True
    return any(_shows(world, measure, method, hyper, steps) for world in (_WeightedSums(delta), _Signs(delta)))


def _shows(world: _Signs, measure: Measure, method: Method, hyper: Fields, steps: int) -> bool:
    state = method.state(*(world.vector() for _ in method.kinds))
    try:
        return all(world.is_square(measure(state, world, h)) for h in {at(hyper, t) for t in range(steps)})
    except NEEDS_NUMBERS:
        return False
