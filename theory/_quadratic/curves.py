"""Estimates of the expected error along a whole run on scalar parabolas, from one reading of the step.

A linear step maps the second moments of the state linearly, and the error is a *row* times these moments.  The moments
after 1, 2, 3, ... rounds, and later after at most 1.5 times as many each, come from squares of the map of a round.
They are quadratic in the start, so ``Curve`` keeps the coefficients of 1, x0 and x0^2, and ``errors`` puts in any x0.

In floats, each map has a *twin* that differs by a rounding error, and a value counts only if both agree.  The run's
``take`` says whether the last, the best or the mean error counts, or that of the average iterate.  The *reach* tells
how far the models get from x*.  No verdict rests on these values.
"""

import math
from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.measures import distance
from verify_rates.theory._quadratic.forms import Form
from verify_rates.theory._quadratic.parabolas import Number, Run
from verify_rates.theory._quadratic.two_group_moments import STEADY, SUM, HalvesMoments, _Balls, _Halves, _shake

with later():
    import flint

BITS = 400
DIVERGED = 1e6  # times the least error
DENSE = 8  # the first rounds, which are all read
INNER_STEPS = 4  # that are read in each stretch of a round, besides its ends
ERROR, MODEL, DISTANCE, START, REACH, INNER = range(6)  # the rows that are read; pairs of error and reach follow


class Errors(NamedTuple):
    """The error, as it is taken, after each of ``steps``.  It is NaN where rounding decides it."""

    steps: list[int]
    values: np.ndarray
    V0: float
    reach: float  # the root of the halves' summed mean squares, where that is largest


class _Floats:
    """Each matrix has a twin that differs by a rounding.  A value counts if both give it."""

    number = float

    @staticmethod
    def map(step: np.ndarray) -> np.ndarray:
        shaken = step * _shake(len(step))
        shaken[0, 0], shaken[-1, -1] = step[0, 0], step[-1, -1]  # the constant and the sum are exact
        return np.array([step, shaken])

    @staticmethod
    def matrix(entries: np.ndarray) -> np.ndarray:
        return np.array([entries, entries])

    @staticmethod
    def table(rows: list[Number], states: list[Number]) -> np.ndarray:
        return np.concatenate(rows, axis=1) @ np.concatenate(states, axis=2)


class _Centres(_Balls):
    """Radii are dropped.  They grow with every square, and FLINT computes the centre of a wide ball with few digits."""

    def __matmul__(self, other: _Balls) -> _Balls:
        return _Centres((self.matrix * other.matrix).mid())


class _LongFloats:
    """The centres of balls with many digits."""

    @property
    def number(self) -> type:
        return flint.arb

    @staticmethod
    def matrix(entries: np.ndarray) -> _Balls:
        return _Centres(flint.arb_mat(entries.tolist()).mid())

    map = matrix

    @staticmethod
    def table(rows: list[Number], states: list[Number]) -> np.ndarray:
        stacked = flint.arb_mat([row for block in rows for row in block.matrix.tolist()])
        blocks = [np.reshape([float(one) for one in (stacked * z.matrix).entries()], (-1, 3)) for z in states]
        return np.array([np.hstack(blocks)] * 2)


class Curve:
    """The run from every start.  ``precise`` computes with many digits, which takes about 50 times as long.

    Raises Unsupported if the step is not linear, and TooLarge.

    >>> from verify_rates.solvers.method import get_method
    >>> from verify_rates.theory._quadratic.parabolas import Parabolas
    >>> gd = get_method("gd")
    >>> Curve(Run(gd, gd.hypers(gamma=0.5), Parabolas(), 3, distance)).errors(x0=8).values.tolist()
    [16.0, 4.0, 1.0]
    """

    def __init__(self, run: Run, precise: bool = False) -> None:
        self.run = run
        self.numbers = _LongFloats() if precise else _Floats()
        self.steps: list[int] = []
        self.tables: list[np.ndarray] = []  # for each kind of round: twin, row, time, power of the start
        self.skips: list[bool] = []  # whether rounds are left out before each of the steps
        with np.errstate(all="ignore"):
            if precise:
                with flint.ctx.workprec(BITS):
                    self._follow()
            else:
                self._follow()

    def _follow(self) -> None:
        run = self.run
        unit_start = replace(run, problem=replace(run.problem, x0=1.0), take="last" if run.take == "best" else run.take)
        moments = HalvesMoments(unit_start, self.numbers.number)
        self.size = len(moments.measure)
        rows = _rows(moments)
        state = self.numbers.matrix(_by_powers_of_the_start(moments))
        first = 0
        for rounds in moments.rounds:
            inner, whole_round = self._round(rounds.stretches, self.numbers.matrix(rows[[ERROR, REACH]]))
            period = sum(repeats for _, repeats in rounds.stretches)
            states = [state]
            for count, stride, state in _after_rounds(whole_round, states[0], rounds.count):
                states.append(state)
                self.steps.append(first + count * period)
                self.skips.append(stride > 1)
            table = self.numbers.table([self.numbers.matrix(rows), *inner], states)
            self.tables.append(table.reshape(2, -1, len(states), 3))
            first = self.steps[-1]

    def _round(self, stretches: list[tuple[np.ndarray, int]], rows: Number) -> tuple[list[Number], Number]:
        """The rows at some steps inside a round, over the moments at its start; and the map of the round."""
        reads_inside = self.run.take == "best" or math.isfinite(self.run.problem.box)
        before = None
        inner = [rows]
        for step, repeats in stretches:
            squares = [self.numbers.map(step)]
            while 2 ** len(squares) <= repeats:
                squares.append(squares[-1] @ squares[-1])
            if reads_inside:
                later_rows = [rows @ square for square in squares[-INNER_STEPS:]]
                inner += later_rows if before is None else [one @ before for one in later_rows]
            for bit, square in enumerate(squares):
                if repeats >> bit & 1:
                    before = square if before is None else square @ before
            if reads_inside:
                inner.append(rows @ before)
        return inner, before

    @np.errstate(all="ignore")
    def settled_start(self) -> float:
        """A start as far from x* as the run from x* gets, and on the side to which it drifts; 0 if it diverges."""
        table = np.concatenate([one[:, :INNER, :, 0] for one in self.tables], axis=2)
        trusted = np.flatnonzero(_agree(table[:, DISTANCE]))
        if not len(trusted) or not 0 < table[0, DISTANCE, trusted[-1]] < 1e30:
            return 0.0
        model, square = table[0, [MODEL, DISTANCE], trusted[-1]]
        return math.copysign(math.sqrt(square), model if model**2 > 1e-6 * square else 1)

    @np.errstate(all="ignore")
    def errors(self, x0: float) -> Errors:
        """The errors of the run from this start."""
        tables = [table @ np.array([1.0, x0, x0 * x0]) for table in self.tables]
        ends = np.concatenate([table[:, ERROR, 1:] for table in tables], axis=1)
        is_trusted = _agree(ends)
        values = np.where(is_trusted, ends[0], math.nan)
        steps = np.array(self.steps, float)
        if self.run.take == "best":
            values = _least_so_far(
                values, np.concatenate([_least_between(one[0]) for one in tables]), self._dips(tables)
            )
        elif self.run.take == "mean":
            values = values / np.ceil(steps / self.run.every)
        elif self.run.take == "average_iterate":
            values = values / steps**2
        reaches = np.concatenate([table[0, INNER + 1 :: 2, 1:].max(axis=0) for table in tables])[is_trusted]
        first_reach = max(table[0, INNER + 1 :: 2, 0].max() for table in tables)
        reach = math.sqrt(max(first_reach, np.nan_to_num(reaches, nan=math.inf).max(initial=0.0), 0.0))
        return Errors(self.steps, values, float(tables[0][0, START, 0]), reach)

    def _dips(self, tables: list[np.ndarray]) -> np.ndarray:
        """If the expected model has passed x* in rounds that were left out, the share of its variance; else 1."""
        before, after, squares = (
            np.concatenate([table[0, row, part] for table in tables])
            for row, part in ((MODEL, slice(-1)), (MODEL, slice(1, None)), (DISTANCE, slice(-1)))
        )
        has_passed = np.array(self.skips) & (before * after < 0)
        return np.where(has_passed, np.clip(1 - before**2 / squares, 0, 1), 1.0)


def _rows(moments: HalvesMoments) -> np.ndarray:
    """What is read from the second moments.  A mean and an average are read as sums."""
    run, world = moments.run, _Halves(moments)
    rows = np.zeros((INNER, len(moments.measure)), moments.dtype)
    if run.take == "mean":
        rows[ERROR, -1] = 1
    else:
        state = moments.state._replace(x=Form({SUM: 1})) if moments.summed else moments.state
        rows[ERROR] = moments.row(run.measure, state)
    model, _ = world.rows(world.consensus(moments.state.x))
    rows[MODEL, :-1] = np.where(moments.layout.left == 0, model[0, moments.layout.right], 0)
    rows[DISTANCE] = moments.row(distance, moments.state)
    if run.initial is not None:
        rows[START] = moments.row(run.initial, moments.state)
    if math.isfinite(run.problem.box):
        rows[REACH, :-1] = world.square(moments.state.x).sum(axis=0)
    return rows


def _by_powers_of_the_start(moments: HalvesMoments) -> np.ndarray:
    """The first second moments are ``columns @ (1, x0, x0**2)``."""
    powers = np.append((moments.layout.left > 0).astype(int) + (moments.layout.right > 0), 0)
    return moments.start()[:, None] * np.equal.outer(powers, range(3)).astype(int)


def _after_rounds(whole_round: Number, state: Number, count: int) -> Iterator[tuple[int, int, Number]]:
    """The rounds so far, how many of them are new, and the moments."""
    squares = [whole_round]
    done = 0
    while done < count:
        level = 0 if done < DENSE else min(done.bit_length() - 2, (count - done).bit_length() - 1)
        while level >= len(squares):
            squares.append(squares[-1] @ squares[-1])
        state = squares[level] @ state
        done += 2**level
        yield done, 2**level, state


def _agree(twins: np.ndarray) -> np.ndarray:
    return np.abs(twins[0] - twins[1]) <= STEADY * np.abs(twins[0])


def _least_between(table: np.ndarray) -> np.ndarray:
    """The least error in the round that begins at each time but the last."""
    return table[INNER::2, :-1].min(axis=0)


def _least_so_far(ends: np.ndarray, between: np.ndarray, dips: np.ndarray) -> np.ndarray:
    """An error that diverges keeps its least value, also after it has overflown."""
    least = np.minimum.accumulate(np.minimum(ends, between * dips))
    known = int(np.isfinite(least).sum())
    if 2 < known < len(least) and ends[known - 1] > max(DIVERGED * least[known - 1], ends[known - 2]):
        least[known:] = least[known - 1]
    return least
