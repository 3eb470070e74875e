"""The least value of a second moment over all steps of a long run, in ball arithmetic.

At step i of round k the value is ``u_i . z_k``, where the rows u and the moments z each follow a linear map.  Take I
steps and K rounds, and let U and V be I and K times the sums of the outer products of the differences of u and of z.
Both sums come from repeated squaring.  By Cauchy-Schwarz, every value of that block is at least

    u . z - sqrt(z' U z) - sqrt(u' V u) - sqrt(trace(U V)),

where u and z are the block's first.  The block with the lowest such bound is halved until that bound is near a value.
"""

import heapq
import itertools
import math
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported
from verify_rates.solvers.method import at
from verify_rates.theory._quadratic.forms import Form
from verify_rates.theory._quadratic.parabolas import Fields, Number, Run
from verify_rates.theory._quadratic.spans import Times
from verify_rates.theory._quadratic.two_group_moments import HalvesMoments, _Halves

with later():
    import flint

BITS, BITS_A_DOUBLING = 512, 12  # every squaring widens a ball
LARGEST_FACTOR = 1e30  # a larger hyper-parameter is a threshold that is switched off
GAP = 5e-3  # between the two ends, relatively, at which the halving stops
MOST_HALVINGS = 3000
MOST_WORK = 6e7  # halvings times the cubed size of a map


class _Orbit:
    """The vectors ``step**k @ first``.  Their values are multiplied by ``growth**k``."""

    def __init__(self, step: Number, first: Number, growth: Number = 1) -> None:
        difference = step * first - first
        self.first, self.growth = first, growth
        self.squares = [step]
        self.sums = [difference * difference.transpose()]

    def square(self, level: int) -> Number:
        """The map of ``2**level`` steps."""
        while len(self.squares) <= level:
            self.squares.append(self.squares[-1] * self.squares[-1])
        return self.squares[level]

    def sum(self, level: int) -> Number:
        """The outer products of the first ``2**level`` differences, added up."""
        while len(self.sums) <= level:
            square = self.square(len(self.sums) - 1)
            self.sums.append(self.sums[-1] + square * self.sums[-1] * square.transpose())
        return self.sums[level]

    def pieces(self, count: int, outer: Number) -> Iterator[_Piece]:
        """The first vectors, each multiplied by ``outer``."""
        index = 0
        for level in reversed(range(count.bit_length())):
            if count >> level & 1:
                yield _Piece(self, level, index, outer)
                outer, index = outer * self.square(level), index + 2**level


@dataclass(frozen=True)
class _Piece:
    """``2**level`` vectors of an orbit from ``index`` on.  ``outer`` makes them from the orbit's first ones."""

    orbit: _Orbit
    level: int
    index: int
    outer: Number

    @cached_property
    def first(self) -> Number:
        return self.outer * self.orbit.first

    @cached_property
    def spread(self) -> Number:
        return self.outer * self.orbit.sum(self.level) * self.outer.transpose() * 2**self.level

    @cached_property
    def halves(self) -> tuple[_Piece, _Piece]:
        level = self.level - 1
        second = _Piece(self.orbit, level, self.index + 2**level, self.outer * self.orbit.square(level))
        return _Piece(self.orbit, level, self.index, self.outer), second

    def change(self, other: Number) -> Number:
        """A bound on how far the product with another vector moves."""
        return _root((other.transpose() * self.spread * other)[0, 0]) if self.level else flint.arb(0)


def _root(square: Number) -> Number:
    return square.abs_upper().sqrt()


def _lower(ball: Number) -> float:
    end = float(ball.lower())
    return -math.inf if math.isnan(end) else math.nextafter(end, -math.inf)


def _upper(ball: Number) -> float:
    return -_lower(-ball)


class _Block:
    """Some steps of some rounds.  ``lower`` holds for all of them, and ``reached`` for the first."""

    def __init__(self, rows: _Piece, states: _Piece) -> None:
        self.rows, self.states = rows, states
        value = (rows.first.transpose() * states.first)[0, 0]
        by_rows, by_states = rows.change(states.first), states.change(rows.first)
        by_both = _root((rows.spread * states.spread).trace()) if rows.level and states.level else flint.arb(0)
        lower = value - by_rows - by_states - by_both
        growth = flint.arb(states.orbit.growth)
        self.reached = _upper(value * growth**states.index)
        self.lower = _lower(lower * growth ** (states.index + (0 if lower > 0 else 2**states.level)))
        if by_both > 4 * (by_rows + by_states):
            self.halves_rows = rows.level > states.level
        else:
            self.halves_rows = not states.level or bool(by_rows > by_states)

    def halves(self) -> list[_Block]:
        if self.halves_rows:
            return [_Block(rows, self.states) for rows in self.rows.halves]
        return [_Block(self.rows, states) for states in self.states.halves]


def _matrix(entries: np.ndarray) -> Number:
    return flint.arb_mat(entries.tolist())


def _blocks(moments: HalvesMoments, row: np.ndarray) -> Iterator[_Block]:
    """All steps of the run, and the end of its last step."""
    column, state = _matrix(row[:, None]), _matrix(moments.start()[:, None])
    unit = _matrix(np.eye(len(row), dtype=int))
    for rounds in moments.rounds:
        whole_round = unit
        rows: list[_Piece] = []
        for step, repeats in rounds.stretches:
            rows += _Orbit(_matrix(step.T), column).pieces(repeats, whole_round.transpose())
            whole_round = _matrix(step) ** repeats * whole_round
        end = _power(whole_round, rounds.count) * state
        growth = _growth(column.transpose() * whole_round * end, column.transpose() * end, rounds.count)
        states = _Orbit(whole_round * (1 / growth), state, growth).pieces(rounds.count, unit)
        yield from itertools.starmap(_Block, itertools.product(rows, states))
        state = end
    yield _Block(_Piece(_Orbit(unit, column), 0, 0, unit), _Piece(_Orbit(unit, state), 0, 0, unit))


def _power(step: Number, times: int) -> Number:
    """FLINT takes no exponent above a machine word."""
    high, low = divmod(times, 2**32)
    return step**low * _power(step ** (2**32), high) if high else step**low


def _growth(after: Number, before: Number, rounds: int) -> Number:
    """The factor by which the value of a divergent run grows in a round; 1 for other runs.

    Without it, the blocks of such a run could not be longer than the time in which its value doubles.
    """
    factor = (after[0, 0] / before[0, 0]).mid()
    return factor if factor > 1 and factor**rounds > 100 else flint.arb(1)


def _least(moments: HalvesMoments, row: np.ndarray, enough: float = math.inf) -> tuple[float, float]:
    """The least value of the row lies between these ends.  They stay wide once ``enough`` is outside of them."""
    order = itertools.count()
    heap = [(block.lower, next(order), block) for block in _blocks(moments, row)]
    heapq.heapify(heap)
    upper = min(block.reached for _, _, block in heap)
    for _ in range(min(MOST_HALVINGS, int(MOST_WORK / len(row) ** 3) + 200)):
        lower, _, lowest = heap[0]
        if upper < enough < math.inf:
            break
        if lower >= min(enough, upper - GAP * abs(upper)) or not (lowest.rows.level or lowest.states.level):
            break
        heapq.heappop(heap)
        for half in lowest.halves():
            upper = min(upper, half.reached)
            heapq.heappush(heap, (half.lower, next(order), half))
    return heap[0][0], upper


def _bits(run: Run) -> int:
    """A long server step multiplies a difference, so each square of a round loses its digits again."""
    largest = max([1.0, *(value for value in run.hyper if isinstance(value, float) and value < LARGEST_FACTOR)])
    return max(BITS, (BITS_A_DOUBLING + 2 * int(math.log2(largest))) * run.steps.bit_length())


def enclose_best(run: Run) -> tuple[float, float, float | None]:
    """``(lower, upper, V0)``: the least expected measure over all steps lies between the ends.

    >>> from verify_rates.solvers.measures import distance
    >>> from verify_rates.solvers.method import get_method
    >>> from verify_rates.theory._quadratic.parabolas import Parabolas
    >>> gd = get_method("gd")
    >>> run = Run(gd, gd.hypers(gamma=0.5), Parabolas(x0=5.0, sigma2=3.0), 10**12, distance, "best")
    >>> [round(end, 1) for end in enclose_best(run)[:2]]
    [1.0, 1.0]
    """
    with flint.ctx.workprec(_bits(run)):
        moments = HalvesMoments(replace(run, take="last"), flint.arb)
        return *_least(moments, moments.measure), moments.V0()


class _Watched(_Halves):
    """A step that adds up the squares of the points at which it takes gradients."""

    squares: Number = 0
    noises = 0

    def _with_noise(self, *gradients: Form) -> tuple[Form, ...]:
        self.noises += bool(self.problem.sigma2)
        return super()._with_noise(*gradients)

    def full_grad(self, x: Form) -> Form:
        self.squares = self.squares + self.square(x).sum(axis=0)
        return super().full_grad(x)


class _Reaches(HalvesMoments):
    """After a step, the last entry has the squares of that step's models and of the points of its gradients."""

    noises = 0  # of a worker in a step, at most

    def _map(self, hyper: Fields, t: Times | int) -> np.ndarray:
        world = _Watched(self)
        self.run.step(self.state, world, self._numbers(at(hyper, 0)), t)
        if world.calls > world.noises or world.tosses:
            raise Unsupported("the reach of a run with coins")
        self.noises = max(self.noises, world.noises)
        step = super()._map(hyper, t)
        step[-1, :-1] = world.squares + world.square(self.state.x).sum(axis=0)
        return step


def stays_in_box(run: Run) -> bool:
    """Whether a run without coins is shown never to leave the box of its problem, inside which that is linear.

    A point is its mean plus multiples of D independent signs.  By Cauchy-Schwarz, its square is at most 1 + D times its
    expected square.
    """
    with flint.ctx.workprec(_bits(run)):
        try:
            moments = _Reaches(replace(run, take="last", steps=run.steps + 1), flint.arb)
        except Unsupported, TypeError, AttributeError:
            return False
        signs = moments.noises * run.problem.n * (run.steps + 1)
        limit = run.problem.box**2 / (1 + signs) * (1 - 1e-12)
        row = np.zeros(len(moments.measure), int)
        row[-1] = -1
        return _least(moments, row, enough=-limit)[0] >= -limit
