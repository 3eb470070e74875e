"""A step function on one eigenvector: values are linear forms in the state, and measures are quadratic ones.

On an eigenvector (a *mode*) of the common Hessian, with the eigenvalue lam, worker i's gradient is
``lam (x_i - x*) + grad f_i(x*) + noise``.  A ``Form`` holds the coefficients of a value twice: for the workers' mean,
and for a worker's deviation from that mean.  An ``Energy`` is a weighted sum of squares of forms.

A step function calls its operations (*words*), such as grad, mean and gossip, on a *world* that gives them their
meaning.  In ``QuadraticWorld`` they act on forms, so one call of the step yields the rows of its matrix.  For example,
``x - gamma*mean(grad(x))`` has the coefficient ``1 - gamma*lam`` on x.  ``MeasureWorld`` turns a measure into an
energy.
"""

from dataclasses import dataclass
from typing import Any

from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.words import World

# The constant of the means, and that of the deviations.  No field of a state can have such a name.
STAR, OFFSET = "x*", "grad f_i(x*)"


@dataclass(frozen=True)
class Form:
    """A vector on one mode: coefficients of its mean and (where per-worker) of its deviation, by coordinate."""

    mean: dict[str, Any]
    dev: dict[str, Any] | None = None

    __array_ufunc__ = None  # a NumPy number on the left leaves the operation to us

    def _with(self, other: Any, sign: int) -> Form:
        if not isinstance(other, Form):
            if isinstance(other, (int, float)) and other == 0:  # as at the start of a sum
                return self
            raise Unsupported("the quadratic reading needs linear steps, and this one adds a plain number to a vector.")
        dev = None if self.dev is None or other.dev is None else _plus(self.dev, other.dev, sign)
        return Form(_plus(self.mean, other.mean, sign), dev)

    def __add__(self, other: Any) -> Form:
        return self._with(other, 1)

    __radd__ = __add__

    def __sub__(self, other: Any) -> Form:
        return self._with(other, -1)

    def __rsub__(self, other: float) -> Form:
        return -self + other

    def __mul__(self, factor: Any) -> Form:
        if isinstance(factor, Form):
            raise Unsupported("the quadratic reading needs linear steps, and this one multiplies two vectors.")
        dev = None if self.dev is None else {k: v * factor for k, v in self.dev.items()}
        return Form({k: v * factor for k, v in self.mean.items()}, dev)

    __rmul__ = __mul__

    def __truediv__(self, factor: Any) -> Form:
        return self * (1 / factor)

    def __neg__(self) -> Form:
        return self * -1


def _plus(a: dict[str, Any], b: dict[str, Any], sign: int) -> dict[str, Any]:
    return {k: a.get(k, 0) + sign * b.get(k, 0) for k in {**a, **b}}


@dataclass(frozen=True)
class Energy:
    """A scalar measure: a sum of squares of forms, weighted (``(weight, form)`` pairs)."""

    terms: tuple[tuple[Any, Form], ...]

    __array_ufunc__ = None

    def __add__(self, other: Any) -> Energy:
        if not isinstance(other, Energy):
            raise Unsupported("exact moments need a measure that is a sum of squares; this one adds a plain number.")
        return Energy(self.terms + other.terms)

    def __sub__(self, other: Any) -> Energy:
        return self + other * -1

    def __mul__(self, factor: Any) -> Energy:
        if isinstance(factor, (Energy, Form)):
            raise Unsupported("exact moments need a measure that is a sum of squares; this one multiplies two of them.")
        return Energy(tuple((w * factor, f) for w, f in self.terms))

    __rmul__ = __mul__

    def __truediv__(self, factor: Any) -> Energy:
        return self * (1 / factor)

    def __neg__(self) -> Energy:
        return self * -1


@dataclass
class QuadraticWorld(World):
    """The words of a step on one mode; ``lam`` a symbol, a number or an array of modes."""

    lam: Any
    mixing: Any = None  # only gossip needs it
    share: Any = 1
    noisy: bool = True
    calls: int = 0

    reading = "the quadratic reading"

    def grad(self, x):
        dev = x.dev or {}
        mean = {k: v * self.lam for k, v in x.mean.items()}
        mean = _plus(mean, {STAR: self.lam}, -1)
        dev = _plus({k: v * self.lam for k, v in dev.items()}, {OFFSET: 1}, 1)
        if self.noisy:
            noise = f"noise[{self.calls}]"
            self.calls += 1
            mean, dev = {**mean, noise: 1}, {**dev, noise: 1}
        return Form(mean, dev)

    def mean(self, v):
        return Form(v.mean)

    def spread(self, v):
        return Form(v.mean, {})

    def gossip(self, v):
        return Form(v.mean, {k: c * self.mixing for k, c in v.dev.items()})

    def compress(self, v):
        return v * self.share

    def delay(self, q, v):
        return ((*q[1:], v), q[0]) if q else (q, v)

    def chance(self, p):
        return self.refuse("chance", "a coin makes the transfer matrix random")


class MeasureWorld(QuadraticWorld):
    """The words of a measure; ``grad`` is the full gradient."""

    reading = "exact moments"

    def optimum(self):
        return Form({STAR: 1})

    def spread(self, v):
        if v.dev and any(v.dev.values()):
            raise UsageError("in a measure, spread(w, v) takes a shared value, not a per worker one.")
        return super().spread(v)

    def gap(self, x):
        return Energy(((self.lam / 2, x - self.optimum()),))

    def sqnorm(self, v):
        return Energy(((1, v),))

    def consensus(self, x):
        return x if x.dev is None else Form(x.mean)
