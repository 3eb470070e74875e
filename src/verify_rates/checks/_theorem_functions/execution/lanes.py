"""Run hundreds of samples of noise and compression in one call of a theorem, through arrays of objects.

``sample`` and ``subset`` still give one index for each call.  Code that branches on noise raises TypeError.
"""

import math
import operator
import sys
from collections.abc import Callable, Iterable
from functools import cached_property, partial, reduce
from typing import cast

import numpy as np

from verify_rates.checks._theorem_functions.execution.adversary import Name
from verify_rates.checks._theorem_functions.execution.digits import Method, Namespace
from verify_rates.checks._theorem_functions.execution.functions import Curve
from verify_rates.checks._theorem_functions.execution.let import START, Let, Moment, Terms
from verify_rates.checks._theorem_functions.execution.trial import Statement, Trial, Value


class Lanes:
    """A random number, as its values in all samples."""

    __slots__ = ("values",)

    def __init__(self, values: np.ndarray) -> None:
        self.values = values

    def __bool__(self) -> bool:
        if self.values.any() != self.values.all():
            raise TypeError("the samples take different branches")
        return bool(self.values[0])

    def find_pieces(self, curve: Curve) -> Iterable[Lanes]:
        return map(Lanes, np.array(curve.pieces).T[:, np.searchsorted(curve.knots, self.values, "right")])


def _lift(function: Method) -> Method:
    def lifted(*numbers: object) -> object:
        result = function(*[x.values if isinstance(x, Lanes) else x for x in numbers])
        return Lanes(result) if isinstance(result, np.ndarray) else result

    return lifted


def _define_operator(name: str, operation: Callable[[Value, Value], np.ndarray]) -> None:
    def forward(self: Lanes, other: Lanes | Value) -> object:
        if isinstance(other, Lanes):
            return Lanes(operation(self.values, other.values))
        return NotImplemented if isinstance(other, np.ndarray) else Lanes(operation(self.values, other))

    setattr(Lanes, f"__{name}__", forward)
    setattr(Lanes, f"__r{name}__", lambda self, other: Lanes(operation(other, self.values)))


for _name in ("add", "sub", "mul", "truediv", "pow", "lt", "le", "gt", "ge", "eq", "ne"):
    _define_operator(_name, getattr(operator, _name))
for _name, _unary in (("__neg__", np.negative), ("__abs__", np.abs), ("sqrt", np.sqrt), ("conjugate", np.positive)):
    setattr(Lanes, _name, _lift(_unary))
_average = np.frompyfunc(lambda x: x.values.mean() if isinstance(x, Lanes) else x, 1, 1)


class _NumPy:
    """Stands in for NumPy, so that every array of the theorem can hold random numbers."""

    def __getattr__(self, name: str) -> object:
        original = getattr(np, name)

        def call(*arguments: object, **options: object) -> object:
            result = original(*arguments, **options)
            return result.astype(object) if isinstance(result, np.ndarray) and result.dtype == float else result

        if name in ("sqrt", "exp", "log", "sign", "minimum", "maximum", "clip"):
            return np.frompyfunc(_lift(original), getattr(original, "nin", 3), 1)
        return original if isinstance(original, (type, np.ufunc)) or not callable(original) else call


def _take_extreme(trial: Trial, builtin: Method, pairwise: Method, *arguments: object, **options: object) -> object:
    frame = sys._getframe(1)
    items = list(cast(Iterable[object], arguments[0] if len(arguments) == 1 else arguments))
    winner = reduce(_lift(pairwise), items) if Lanes in map(type, items) else builtin(items, **options)
    trial.extremes.setdefault((frame.f_lineno, frame.f_lasti, "first"), (winner, *arguments))
    trial.extremes[frame.f_lineno, frame.f_lasti, "last"] = (winner, *arguments)
    return winner


def list_stand_ins(trial: Trial, space: Namespace) -> Namespace:
    """Return what replaces NumPy, and a min and a max that also fill ``trial.extremes``."""
    extremes = {"min": (min, np.minimum), "max": (max, np.maximum)}
    builtins = {name: space.get(name, partial(_take_extreme, trial, *pair)) for name, pair in extremes.items()}
    return builtins | {name: _NumPy() for name, thing in space.items() if thing is np and trial.lanes}


class LetInLanes(Let):
    """A statement is recorded only where its sides are means."""

    @cached_property
    def _rng(self) -> np.random.Generator:
        self._trial.has_used_lanes = True
        return np.random.default_rng((self._trial.lanes, self._path.seed or 0))

    def _draw_either(self, values: tuple[float, float], chance: float) -> float:
        if chance in (0, 1):
            return values[int(chance)]
        return cast(float, Lanes(np.where(self._rng.random(self._trial.lanes) < chance, values[1], values[0])))

    def _draw_normal(self) -> float:
        return cast(float, Lanes(self._rng.standard_normal(self._trial.lanes)))

    def noise(self, name: Name, d: int, variance: float, *, surely: bool = False, gaussian: bool = False) -> np.ndarray:
        self._spend(d - 1)
        if isinstance(variance, Lanes):
            return super().noise(name, d, 1.0, surely=surely, gaussian=gaussian) * variance**0.5
        return super().noise(name, d, variance, surely=surely, gaussian=gaussian)

    def vector(self, name: Name, shape: int | tuple[int, ...], *, norm_at_most: float | None = None) -> np.ndarray:
        return super().vector(name, shape, norm_at_most=norm_at_most).astype(object)

    def E(self, value: Value, given: Moment = START) -> Value:
        is_unknown = given is not START and self._trial.has_used_lanes
        return super().E(_average(value) * (math.nan if is_unknown else 1), given)

    def _record(self, statement: Statement, left: float, right: Terms, scale: float = 0) -> None:
        sides = [left, scale, *right] if isinstance(right, (list, tuple)) else [left, scale, right]
        if statement.over or Lanes not in map(type, sides):
            super()._record(statement, left, right, scale)
