"""Whether a measure is never negative.  Only then can a sample show that its expectation is too large.

The sign follows from the measure's form, and from what its words declare.
"""

from functools import partialmethod
from numbers import Real

import sympy as sp

from verify_rates.checks._base.records import Fields, Measure
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._operators.declaration import OPERATORS, BuiltIn
from verify_rates.solvers._tracing.declarations import SIGNATURES
from verify_rates.solvers._word_traits import Sign, traits_of
from verify_rates.solvers.method import Method, at
from verify_rates.solvers.words import World

NEEDS_NUMBERS = (UsageError, Unsupported, TypeError, AttributeError, ValueError, ArithmeticError)


class _Signs(World):
    """Gives every measured number a symbol that knows only its sign.  A vector is a symbol too."""

    def __init__(self, delta: float) -> None:
        self.delta = delta
        self.aligned: list[tuple[object, object]] = []  # pairs of vectors whose inner product is never negative

    def vector(self, *_):
        return sp.Dummy(real=True)

    def square(self):
        return sp.Dummy(nonnegative=True)

    def is_square(self, value):
        return (sp.S.Zero + value).is_nonnegative

    def declared(self, word, *arguments):
        sign = traits_of(word).sign
        result = self.square() if sign is Sign.NOT_NEGATIVE else self.vector()
        if sign is Sign.ALIGNED and all(isinstance(number, Real) and number >= 0 for number in arguments[1:]):
            self.aligned += [(arguments[0], result), (result, arguments[0])]
        return result

    def operate(self, v, name, more, numbers):
        return self.declared(name, v, *numbers) if issubclass(OPERATORS[name], BuiltIn) else self.vector()

    def inner(self, a, b):
        is_aligned = a is b or any(a is u and b is v for u, v in self.aligned)
        return self.square() if is_aligned else self.vector()


for _word in SIGNATURES.keys() - vars(_Signs).keys():
    setattr(_Signs, _word, partialmethod(_Signs.declared, _word))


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
    return any(_shows(world, measure, method, hyper, steps) for world in (_WeightedSums(delta), _Signs(delta)))


def _shows(world: _Signs, measure: Measure, method: Method, hyper: Fields, steps: int) -> bool:
    state = method.state(*(world.vector() for _ in method.kinds))
    try:
        return all(world.is_square(measure(state, world, h)) for h in {at(hyper, t) for t in range(steps)})
    except NEEDS_NUMBERS:
        return False
