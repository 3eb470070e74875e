"""The test of an operator's inequalities on random arrays.

An operator is a nonlinear operation.  It declares sums of inner products that are at least 0, for one call (``each``)
and for two (``pair``).  ``_Trial`` draws arguments of many sizes, and fills the "slots" of these sums: the arguments,
the result and any auxiliary vectors.  It also tests the flags, such as whether equal arguments give equal results.  For
an operator that draws random numbers it tests averages.  ``check_operator`` raises at the first fault.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

import numpy as np
from numpy import ndarray

from verify_rates._support.calls import public_call, until_next_call
from verify_rates.errors import UsageError, whole
from verify_rates.solvers._operators.declaration import (
    BuiltIn,
    Operator,
    as_in_a_run,
    built,
    of_noisy_call,
    of_one_call,
    of_two_calls,
    use_of,
)
from verify_rates.solvers._operators.inequalities import Inequality, Symbol

DIMENSIONS = (1, 2, 6)
LARGEST_DIMENSION = 200  # up to which that of the question is tried too
WORKERS = (1, 2, 3, 7)
MORE_WORKERS = (16, 100)  # for an operator that pools, where a bound is for any number
MOST_WORKERS = 10_000  # up to which the number of the question is tried
MOST_ENTRIES = 10**5  # of the arguments of all trials in one dimension, unless a single trial has more
TOLERANCE = 1e-9  # relative to the sizes of an inequality's terms
FEW_DRAWS = 64  # over which a trial averages
MANY_DRAWS = 4000  # before it calls an average wrong, since few draws may miss a rare outcome
MOST_ERRORS = 6.0  # standard errors by which an average may miss


class _Value(NamedTuple):
    """The left side of an inequality, and the size against which rounding counts."""

    value: float
    size: float


def _filled(symbol: Symbol, slots: Sequence[ndarray]) -> ndarray:
    total = np.zeros_like(slots[0])
    for slot, c in symbol.of_means.items():
        total += float(c) * slots[slot].mean(axis=0)
    for slot, c in symbol.of_deviations.items():
        total += float(c) * (slots[slot] - slots[slot].mean(axis=0))
    return total


def _value(inequality: Inequality, slots: Sequence[ndarray]) -> _Value:
    def size(symbol: Symbol) -> float:
        weights = [*symbol.of_means.items(), *symbol.of_deviations.items()]
        return sum(abs(float(c)) * float(abs(slots[slot]).max()) for slot, c in weights)

    terms = inequality.terms
    products = [float(c) * float((_filled(u, slots) * _filled(v, slots)).sum(axis=1).mean()) for c, u, v in terms]
    sizes = [abs(float(c)) * size(u) * size(v) for c, u, v in terms]
    return _Value(float(inequality.constant) + sum(products), float(inequality.constant) + sum(sizes))


def _result(operator: Operator, arguments: Sequence[ndarray]) -> ndarray:
    if operator.draws and len(arguments[0]) > 1:  # every worker draws for itself
        return np.concatenate([_result(operator, [v[None] for v in row]) for row in zip(*arguments, strict=True)])
    result = np.asarray(operator.apply(*(v.copy() for v in arguments)), float)
    shape = arguments[0].shape[1:] if operator.pools else arguments[0].shape
    if result.shape != shape:
        raise UsageError(f"apply of {operator} must give an array of the shape {shape}, not {result.shape}.")
    return np.broadcast_to(result, arguments[0].shape)


def _slots(operator: Operator, arguments: Sequence[ndarray]) -> list[ndarray]:
    slots = [*arguments, _result(operator, arguments)]
    if not isinstance(operator, BuiltIn):
        return [*slots, 0 * arguments[0]]
    slots += [np.broadcast_to(v, arguments[0].shape) for v in operator.witnesses(*arguments)]
    compared = operator.compared_with(use_of(operator, len(arguments)))
    if compared is None:
        return [*slots, 0 * arguments[0]]
    exact, symbol = compared
    return [*slots, replace(exact, xp=np).apply(_filled(symbol, slots))]


class _Trial:
    """Random arguments.  Their sizes lie near the operator's numbers, or anywhere."""

    def __init__(self, operator: Operator, arguments: int, workers: Sequence[int]) -> None:
        self.operator = operator
        self.rng = rng = operator.rng
        self.shape = (int(rng.choice(workers)), operator.dimension)
        sizes = [abs(c) for c in operator.numbers if isinstance(c, int | float) and c]
        near_numbers = (size**power for size in sizes for power in (1, 0.5))
        self.size = float(rng.choice([1.0, 10 ** rng.uniform(-6, 3), *near_numbers]))
        v = self.vector()
        self.first = [v, *(self.vector() + rng.integers(2) * v for _ in range(1, arguments))]

    def vector(self) -> ndarray:
        rng = self.rng
        entries = rng.normal(size=self.shape) * 10 ** rng.uniform(-rng.choice([0, 1, 4]), 0, self.shape)
        return self.size * 10 ** rng.uniform(-1, 1) * entries * (rng.random(self.shape) < rng.choice([0.5, 1]))

    def faults(self) -> Iterator[str]:
        """What is seen to be wrong."""
        if self.operator.draws:
            if any(self._of_draws(FEW_DRAWS)):
                yield from self._of_draws(MANY_DRAWS)
            return
        operator, first = self.operator, self.first
        slots = _slots(operator, first)
        both = slots + _slots(operator, [self.vector() + self.rng.integers(-1, 2) * v for v in first])
        for name, inequalities in (("each", of_one_call), ("pair", of_two_calls)):
            for k, inequality in enumerate(inequalities(operator, len(first)), 1):
                value, size = _value(inequality, both)
                if not value >= -TOLERANCE * size:
                    yield f"inequality {k} of {name} has the value {value:.3g}"
        yield from self._of_flags(slots[len(first)])
        yield from self._with_noise()

    def _of_flags(self, result: ndarray) -> Iterator[str]:
        if not self.operator.repeats:
            return
        if not np.array_equal(result, _result(self.operator, self.first)):
            yield "it gives two results, so it needs repeats = False or draws = True"
        alone = result[-1:] if self.operator.pools else _result(self.operator, [v[-1:] for v in self.first])
        if abs(result[-1:] - alone).max() > TOLERANCE * abs(alone).max():
            yield "a worker's result depends on the other workers, so it needs pools = True"

    def _with_noise(self) -> Iterator[str]:
        """Under a noise of two points."""
        operator = self.operator
        if not isinstance(operator, BuiltIn) or self.shape[0] > 1 or len(self.first) > 1:
            return
        (centre,), jump = self.first, self.vector()
        p = 10 ** self.rng.uniform(-3, -0.3)
        u = p * _result(operator, [centre + (1 - p) * jump]) + (1 - p) * _result(operator, [centre - p * jump])
        variance = p * (1 - p) * (jump * jump).sum()
        for k, inequality in enumerate(of_noisy_call(operator, Fraction(variance)), 1):
            value, size = _value(inequality, [u, centre, _result(operator, [centre])])
            if not value >= -TOLERANCE * size:
                yield f"inequality {k} under noise has the value {value:.3g}"

    def _of_draws(self, count: int) -> Iterator[str]:
        draws = [_slots(self.operator, self.first) for _ in range(count)]
        arguments = len(self.first)
        for k, inequality in enumerate(of_one_call(self.operator, arguments), 1):
            values, sizes = np.array([_value(inequality, slots) for slots in draws]).T
            if values.mean() < -_allowance(values, sizes.mean()):
                yield f"inequality {k} of each has the mean {values.mean():.3g}"
        mean = _filled(self.operator.near(Symbol.at(0)), draws[0])
        errors = np.array([slots[arguments] - mean for slots in draws])
        if (abs(errors.mean(axis=0)) > _allowance(errors, float(abs(mean).max()))).any():
            yield "the mean of its results is not near(v)"


def _allowance(values: ndarray, size: float) -> ndarray:
    """Of an average over the first axis."""
    return MOST_ERRORS * values.std(axis=0) / len(values) ** 0.5 + TOLERANCE * size


def check_operator(operator: Operator, arguments: int = 1, trials: int = 100, workers: int | None = None) -> None:
    """Test what an operator declares on random arrays.  Passing is no proof.

    Rates and worst cases do this by themselves.

    Parameters
    ----------
    operator : an instance of your subclass of ``Operator``.
    arguments : the number of vectors that it takes.
    trials : the number of random tests.
    workers : for an operator that pools the workers, their number.  By default several from 1 to 100 are tried.

    Returns
    -------
    None, if no declaration was seen to be wrong.

    Raises
    ------
    UsageError, with the arrays, for an inequality or a flag that is seen to be wrong.

    Examples
    --------
    >>> from dataclasses import dataclass
    >>> import verify_rates as vr
    >>> @dataclass(frozen=True)
    ... class Halve(vr.Operator):
    ...     def apply(self, v):
    ...         return v / 2
    ...     def each(self, a):
    ...         yield a.v @ a.v - 4 * (a.u @ a.u)
    >>> vr.check_operator(Halve(), trials=5)
    """
    if not isinstance(operator, Operator):
        raise UsageError(f"check_operator takes an operator with its numbers, such as Mine(0.5), not {operator!r}.")
    with public_call():
        spot_check(operator, arguments, trials, workers)


def spot_check(operator: Operator, arguments: int, trials: int = 100, workers: int | None = None) -> None:
    """Do the same as a part of a question, which may meet the operator in each of its steps."""
    counts: tuple[int, ...] = WORKERS
    if operator.pools:
        counts = (*WORKERS, *MORE_WORKERS) if workers is None else (min(whole(workers, "workers"), MOST_WORKERS),)
    _check(operator, whole(arguments, "arguments"), whole(trials, "trials"), counts)


@until_next_call
def _check(operator: Operator, arguments: int, trials: int, workers: tuple[int, ...]) -> None:
    rng = np.random.default_rng(0)
    count = max(1, trials // 10) if operator.draws else trials
    asked = [min(operator.d, LARGEST_DIMENSION)] if operator.d else []
    for d in dict.fromkeys([*DIMENSIONS, *asked]):
        on_arrays = built(type(operator), as_in_a_run(operator), d, np, rng)
        for _ in range(max(1, min(count, MOST_ENTRIES // (d * min(workers))))):
            _require_no_fault(operator, _Trial(on_arrays, arguments, workers))


def _require_no_fault(operator: Operator, trial: _Trial) -> None:
    for fault in trial.faults():
        arrays = ", ".join(" ".join(np.array2string(v, threshold=50).split()) for v in trial.first)
        raise UsageError(f"{operator} is not as it is declared: {fault}, in dimension {trial.shape[1]} at {arrays}.")
