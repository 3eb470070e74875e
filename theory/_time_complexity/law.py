"""A convergence bound with the limit of its step size (a "law"), and the fewest rounds that it promises.

Theorems and claims are brought into this one form, so that they can be turned into seconds.  The bound is a formula in
the rounds k, the step size gamma, constants such as L (its "letters"), and "settings" that may be chosen: the local
steps H, the delay tau, and the share delta that a message keeps.  Gradient descent has ``2 F0/(gamma k)`` for
``gamma <= 1/L``.

``fewest_rounds`` finds the least k with ``bound <= eps`` by bisection, on finer and finer grids of step sizes below the
limit.  ``promise`` does so for one set of values.
"""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import NamedTuple

import numpy as np
import sympy as sp
from numpy.typing import ArrayLike

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, symbol
from verify_rates.theory._notation.symbols import parse
from verify_rates.theory._timeline.symbolic_round import LEAST
from verify_rates.theory._timeline.tasks.periods import constants, costs_at, period_steps, words_used

with later():
    from verify_rates.theory._lyapunov.state_theorem.theorem import Theorem
    from verify_rates.theory.claims import Claim

ROUNDS = "k"
STEP = "t"  # the number of a step, in a step size that decays
COUNTS = ("H", "tau")
Values = Mapping[str, ArrayLike]

MOST_ROUNDS = 1e30
HALVINGS = 36  # of the interval of log(rounds): 9 digits
OCTAVES = 64  # below the limit, in which the step size is searched
SIZES, ZOOMS = 17, 4  # step sizes in one pass; each further pass looks between the neighbours of the best


class Promise(NamedTuple):
    """The step size with which a bound reaches an accuracy soonest.  The counts are infinite if it never does.

    A step size that decays is NaN.
    """

    gamma: float
    rounds: float
    steps: float


@dataclass(frozen=True, eq=False)
class Law:
    """If ``gamma <= limit``, the measure after k rounds is at most ``bound``.  The bound must not rise with k.

    Attributes
    ----------
    hyper : the hyper-parameters that the law fixes, as numbers or in its letters.
    standing : "proved", or who says so.
    has_constants : False if unknown constants were set to 1.  Only the exponents then count.
    conditions : on the other letters, besides H >= 1 and 0 < delta <= 1.  Where one fails, nothing is promised.
        One on the rounds must stay true in longer runs.
    sets_step : the step size is ``limit`` itself, which may then depend on k and t.  The bound is free of gamma.
    unbiased : the compressor has the variance ``omega = 1/delta - 1``, as scaled rand-k with the share delta has.
        A bound in omega is rewritten so.
    """

    method: Method
    bound: sp.Expr
    limit: sp.Expr
    measure: str = "distance"
    take: str = "last"
    hyper: Mapping[str, sp.Expr | float] = field(default_factory=dict)
    standing: str = "as given"
    has_constants: bool = True
    conditions: tuple[sp.Rel, ...] = ()
    unbiased: bool = False
    theorem: Theorem | None = field(default=None, repr=False)
    claim: Claim | None = field(default=None, repr=False)
    sets_step: bool = False

    def __post_init__(self) -> None:
        by_share = {"omega": 1 / symbol("delta") - 1}
        fields = {
            "unbiased": self.unbiased or "omega" in _names_in(self.bound, self.limit),
            "method": get_method(self.method),
            "bound": renamed(self.bound, by_share),
            "limit": renamed(self.limit, by_share),
            "hyper": {name: renamed(value, by_share) for name, value in self.hyper.items()},
            "conditions": tuple(renamed(one, by_share, others=sp.Symbol) for one in self.conditions),
        }
        vars(self).update(fields)

    @classmethod
    def from_text(cls, method: str | Method, bound: str, limit: str, **fields: object) -> Law:
        """The texts are in the standard letters; k counts rounds, and D is the first squared distance.

        >>> law = Law.from_text("gd", "2*F0/(gamma*k)", "1/L", measure="grad_norm", take="mean")
        >>> law.promise({"L": 1, "F0": 1}, eps=0.03)
        Promise(gamma=1.0, rounds=67, steps=67)
        """
        return cls(get_method(method), parse(bound), parse(limit), **fields)  # type: ignore[arg-type]

    @cached_property
    def _names(self) -> list[str]:
        return sorted(_names_in(self.bound, self.limit, *self.conditions, *self.hyper.values()))

    @cached_property
    def settings(self) -> tuple[str, ...]:
        """What may be chosen besides the step size: delta, H and tau, where the method has them and they are free."""
        words = words_used(self.method, constants(self.method, self.timed))
        has_share = "compress" in words and "Delta2" not in self._names
        has_share |= "masked" in words and "delta" in self._names
        counts = [name for name in COUNTS if name in self.method.hyper._fields and name not in self.hyper]
        return (*["delta"] * has_share, *counts)

    @property
    def letters(self) -> tuple[str, ...]:
        """The constants that need a value.  A hyper-parameter among them has the method's default otherwise."""
        return tuple(name for name in self._names if name not in (STEP_SIZE, ROUNDS, STEP, *self.settings))

    @property
    def numbers(self) -> dict[str, float]:
        """The hyper-parameters that are fixed at numbers."""
        return {name: _plain(value) for name, value in self.hyper.items() if sp.S(value).is_number}

    @cached_property
    def timed(self) -> dict[str, float]:
        """The same for a time line.  One without a default gets some value, unless that changes the costs."""
        method = self.method
        missing = set(method.hyper._fields) - {STEP_SIZE, *self.numbers, *method.hyper._field_defaults}
        if not missing:
            return self.numbers
        one, other = (self.numbers | {name: LEAST.get(name, value) for name in missing} for value in (0.5, 0.25))
        costs = [[costs_at(method, constants(method, hyper), t) for t in (0, 1)] for hyper in (one, other)]
        if costs[0] != costs[1]:
            names = ", ".join(sorted(missing - LEAST.keys()))
            raise UsageError(f"the seconds of {method.name} need a value for {names}; give a default in its Hyper.")
        return one

    def with_hyper(self, fixed: Mapping[str, float]) -> Law | None:
        """The law at these hyper-parameters; None if it is about others.  A server step is 1 unless it is given."""
        if self.theorem and (name := self.theorem.server_step) and name not in self.hyper:
            fixed = {name: 1, **fixed}
        if any(name in self.numbers and not math.isclose(self.numbers[name], fixed[name]) for name in fixed):
            return None
        if not fixed.keys().isdisjoint(self.hyper.keys() - self.numbers.keys()):  # it ties them to another letter
            return None
        values = {name: sp.Rational(str(value)) for name, value in fixed.items()}
        conditions = [renamed(one, values, others=sp.Symbol) for one in self.conditions]
        if sp.false in conditions:
            return None
        limits = [renamed(one, values) for one in sp.Min.make_args(self.limit)]
        return replace(
            self,
            bound=renamed(self.bound, values),
            limit=sp.Min(*(one for one in limits if not one.has(sp.zoo))),  # as 1/(H - 1) at H = 1
            hyper={name: renamed(value, values) for name, value in self.hyper.items()} | values,
            conditions=tuple(one for one in conditions if one is not sp.true),
        )

    def hyper_at(self, values: Values) -> dict[str, ArrayLike]:
        """The hyper-parameters that the law fixes, and those among the values."""
        given = {name: values[name] for name in self.method.hyper._fields if name in values}
        tied = {name: tie for name, tie in self.hyper.items() if not sp.S(tie).is_number}
        return (
            given
            | self.numbers
            | {name: float(_function(tie, self.method.hyper._field_defaults)(values)) for name, tie in tied.items()}
        )

    def sent(self, values: Values) -> dict[str, ArrayLike]:
        """All that bears on the seconds of a step, as :meth:`Network.seconds_per_step` takes it."""
        return self.hyper_at(values) | self.message(values.get("delta", 1))

    def message(self, delta: ArrayLike) -> dict[str, ArrayLike]:
        """The compressor's own constant at this share."""
        if "delta" not in self.settings:
            return {}
        return {"omega": 1 / np.asarray(delta) - 1} if self.unbiased else {"delta": delta}

    @cached_property
    def first(self) -> sp.Expr:
        """The first round with a bound: 1, or tau if the bound has a power ``k - tau``."""
        exponents = (power.exp for power in self.bound.atoms(sp.Pow) if power.exp.has(symbol(ROUNDS)))
        return sp.Max(1, *(-exponent.xreplace({symbol(ROUNDS): 0}) for exponent in exponents))

    @cached_property
    def _functions(self) -> dict[str, Callable[[Values], np.ndarray]]:
        named = {"bound": _without_cancelling(self.bound), "limit": self.limit, "first": self.first}
        return {name: _function(one, self.method.hyper._field_defaults) for name, one in named.items()}

    @cached_property
    def _conditions(self) -> list[Callable[[Values], np.ndarray]]:
        return [_function(one, self.method.hyper._field_defaults) for one in self.conditions]

    def bound_at(self, values: Values) -> np.ndarray:
        """The values include gamma and k."""
        return self._functions["bound"](values)

    def limit_at(self, values: Values) -> np.ndarray:
        """The longest step size.  One that is set is by default the first of a very long run."""
        return self._functions["limit"]({ROUNDS: MOST_ROUNDS, STEP: 0, **values})

    @property
    def has_plain_limit(self) -> bool:
        """Whether every step size up to the limit is allowed, in runs of every length."""
        return not self.sets_step and {STEP_SIZE, ROUNDS}.isdisjoint(_names_in(*self.conditions))

    def steps_per_round(self, values: Values) -> ArrayLike:
        """H, or the period of the method."""
        return values["H"] if "H" in self.settings else period_steps(self.method, constants(self.method, self.timed))

    def promise(self, values: Values, eps: float) -> Promise:
        """The fewest rounds after which the bound is at most eps."""
        gamma, rounds = (float(one) for one in self.fewest_rounds(values, eps))
        if math.isinf(rounds):
            return Promise(gamma, math.inf, math.inf)
        return Promise(gamma, int(rounds), int(rounds) * int(np.asarray(self.steps_per_round(values))))

    def fewest_rounds(self, values: Values, eps: float) -> tuple[np.ndarray, np.ndarray]:
        """The step sizes and the rounds of :meth:`promise`, for arrays of values."""
        if not 0 < eps < math.inf:
            raise UsageError(f"the accuracy must be a positive number, not {eps}.")
        shape = np.broadcast_shapes(*(np.shape(values[name]) for name in values))
        limit = np.broadcast_to(self.limit_at(values), shape)
        is_covered = np.isfinite(limit) & (limit > 0)
        shares = np.linspace(0, 1, SIZES).reshape(-1, *[1] * len(shape))
        top, width = np.zeros(shape), float(OCTAVES)
        for _ in range(ZOOMS):
            octaves = top + width * shares
            rounds = self._rounds({**values, STEP_SIZE: limit * 2**-octaves}, eps)
            best = np.take_along_axis(octaves, rounds.argmin(axis=0)[None], axis=0)[0]
            spacing = width / (SIZES - 1)
            top, width = np.maximum(best - spacing, 0), 2 * spacing
        gamma = limit * 2**-best
        whole = np.ceil(rounds.min(axis=0))
        fewer = np.maximum(whole - 1, np.ceil(self._functions["first"](values)))  # the bisection ends just above
        whole = np.where(self._promises({**values, STEP_SIZE: gamma, ROUNDS: fewer}, eps), fewer, whole)
        if self.sets_step:
            is_constant = STEP not in _names_in(self.limit)
            gamma = np.broadcast_to(self.limit_at({**values, ROUNDS: whole}) if is_constant else math.nan, shape)
        return gamma, np.where(is_covered, whole, math.inf)

    def _promises(self, values: Values, eps: float) -> np.ndarray:
        is_promised = self.bound_at(values) <= eps
        for holds in self._conditions:
            is_promised = is_promised & holds(values)
        return is_promised

    def _rounds(self, values: Values, eps: float) -> np.ndarray:
        shape = np.shape(values[STEP_SIZE])
        low = np.broadcast_to(np.log(self._functions["first"](values)), shape)
        high = np.full(shape, math.log(MOST_ROUNDS))
        for _ in range(HALVINGS):
            middle = (low + high) / 2
            is_reached = self._promises({**values, ROUNDS: np.exp(middle)}, eps)
            low, high = np.where(is_reached, low, middle), np.where(is_reached, middle, high)
        return np.where(high < math.log(MOST_ROUNDS), np.exp(high), math.inf)


def renamed(
    expression: sp.Basic | float, values: Mapping[str, sp.Expr], others: Callable[[str], sp.Symbol] = symbol
) -> sp.Basic:
    """With these values for some letters, and one symbol for each other name, whatever was assumed of it."""
    expression = sp.sympify(expression, strict=True)
    return expression.xreplace({one: values.get(one.name, others(one.name)) for one in expression.free_symbols})


def _names_in(*expressions: sp.Basic | float) -> set[str]:
    return {letter.name for one in expressions for letter in sp.sympify(one, strict=True).free_symbols}


def _plain(number: sp.Expr | float) -> float:
    return int(number) if number == int(number) else float(number)


def _without_cancelling(bound: sp.Expr) -> sp.Expr:
    """In doubles, ``1 - x`` forgets a small x, which its k-th power needs."""
    powers = (power for power in bound.atoms(sp.Pow) if power.exp.has(symbol(ROUNDS)))
    log1p = sp.Function("log1p")
    return bound.xreplace({power: sp.exp(power.exp * log1p(power.base - 1)) for power in powers})


def _function(expression: sp.Basic, defaults: Values) -> Callable[[Values], np.ndarray]:
    letters = sorted(expression.free_symbols, key=str)
    function = sp.lambdify(letters, expression, [{"log1p": np.log1p}, "numpy"], dummify=True)

    def at(values: Values) -> np.ndarray:
        values = {**defaults, **values}
        if missing := [letter.name for letter in letters if values.get(letter.name) is None]:
            raise UsageError(f"the bound needs a value of {', '.join(missing)}.")
        with np.errstate(all="ignore"):
            return function(*(np.asarray(values[letter.name], dtype=float) for letter in letters))

    return at
