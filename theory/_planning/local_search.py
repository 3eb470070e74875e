"""A local search for parameters that follows the proof of their guarantee.

The dual solution of a guarantee is a proof.  Its derivative by the parameters needs no further solve.  One program then
moves the parameters and the proof together, to first order and within a box.  Unlike a gradient step, this move sees
the kinks at which two worst cases meet, and the best parameters mostly lie on such kinks.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

import numpy as np

from verify_rates._support.progress import doing
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.numerical.descent import GAIN, ROUGH_ERROR, Candidate, best_candidate, margin
from verify_rates.theory._lyapunov.numerical.lower_bounds import on_quadratics
from verify_rates.theory._lyapunov.numerical.programs import pose, round_of
from verify_rates.theory._sdp.conic import Conic
from verify_rates.theory._sdp.search import Choice, Inequality, Search
from verify_rates.theory._worst_case.program import program_of
from verify_rates.theory._worst_case.question import question_of
from verify_rates.theory._worst_case.symbols import symbols_of

DIFFERENCE = 1e-7  # step of the difference quotients of a program's data
FIRST_BOX, SMALLEST_BOX = 0.15, 1e-7
TIMID = 1.5  # a move that gains so many times its promise goes on with doubled lengths
MOST_MOVES = 100
ROUGH = 1e-4  # relative gain at which a first look stops
LONG_STARTS = 5  # places of the longest step from which the search for a schedule starts


@dataclass(frozen=True)
class Proof:
    """The search whose solution proves a guarantee."""

    search: Search
    at: Callable[[dict[str, Any]], Search | None]  # the same search at other hyper-parameters
    unit: float = 1.0  # the guarantee moves by this times the cost of the search

    @cached_property
    def choice(self) -> Choice:
        """The solution."""
        found = self.search.solve()
        return self.search.solve(careful=True) if found.message == "NumericalError" else found


@dataclass(frozen=True)
class Trial:
    """A guarantee at some hyper-parameters, without verification."""

    value: float
    proof: Proof | None = None
    candidate: Candidate | None = None


def of_contraction(method: Method, problem: dict[str, Any], hyper: dict[str, Any], near: Trial | None) -> Trial:
    """A contraction.  It starts from the Lyapunov function of a trial nearby; without one it is only a rough look."""
    asked, guess = round_of(method, hyper, **problem), near.candidate if near else None
    if (
        not asked.reached.rests
        or (found := best_candidate(posed := pose(asked), guess, gain=GAIN if near else ROUGH)) is None
    ):
        return Trial(math.inf)
    against = found.P @ posed.before

    def at(other: dict[str, Any]) -> Search | None:
        moved = pose(round_of(method, other, **problem))
        return margin(moved, found.rate, against) if moved.conic.c.size == len(against) else None

    # The solver can report a factor that a quadratic refutes, and the search would stop at this false minimum.
    least = on_quadratics(asked)
    factor = least if found.rate < least * (1 - ROUGH_ERROR) else found.rate
    return Trial(factor, Proof(margin(posed, found.rate, against), at), found)


def of_worst_case(method: Method, problem: dict[str, Any], hyper: dict[str, Any], near: Trial | None) -> Trial:
    """A worst case."""
    program = program_of(symbols_of(question_of(method, hyper, **problem)))
    if (first := program.conic) is None:
        return Trial(float(program.symbols.aim.const))

    def search(conic: Conic) -> Search:
        return Search(np.zeros(0), [Inequality(conic, np.zeros((0, conic.c.size)), -conic.c * conic.unit / first.unit)])

    def at(other: dict[str, Any]) -> Search | None:
        conic = program_of(symbols_of(question_of(method, other, **problem))).conic
        return search(conic) if conic else None

    proof = Proof(search(first), at, first.unit)
    return Trial(first.offset + first.unit * proof.choice.value, proof) if proof.choice.ok else Trial(math.inf)


@dataclass
class Space:
    """The parameters as a vector: gamma by its logarithm, the others as shares of their ranges.

    A schedule has one entry a step.
    """

    ranges: dict[str, tuple[float, float]]
    fixed: dict[str, Any]
    evaluate: Callable[[dict[str, Any], Trial | None], Trial]
    progress: Callable[[str], None] | None = None
    steps: int = 0  # of the schedules; 0 for constants
    tried: list[tuple[dict[str, Any], float]] = field(default_factory=list)

    @property
    def ends(self) -> np.ndarray:
        """The lowest and the highest place."""
        return np.repeat(
            [np.log(ends) if name == "gamma" else (0.0, 1.0) for name, ends in self.ranges.items()],
            self.steps or 1,
            axis=0,
        ).T

    def point(self, place: np.ndarray) -> dict[str, Any]:
        """The parameters at a place."""
        made = {}
        for (name, (low, high)), part in zip(
            self.ranges.items(), np.reshape(place, (len(self.ranges), -1)), strict=True
        ):
            values = np.clip(np.exp(part) if name == "gamma" else low + part * (high - low), low, high).tolist()
            made[name] = values if self.steps else values[0]
        return made

    def trial(self, place: np.ndarray, near: Trial | None = None) -> Trial:
        """Try a place, and record it."""
        made = self.evaluate(self.fixed | self.point(place), near)
        self.tried.append((self.point(place), made.value))
        told = f"{len(self.tried)} settings tried, the best value is {min(v for _, v in self.tried):.6g}"
        doing(told)
        if self.progress:
            self.progress(told)
        return made


def descend(space: Space, place: np.ndarray, best: Trial, gain: float = GAIN) -> tuple[np.ndarray, Trial, bool]:
    """Move until a move promises less than ``gain``, relatively.  False says that the search got stuck before."""
    box, last, slopes = np.full(len(place), FIRST_BOX), np.zeros(len(place)), None
    inner = (
        space.ends + np.array([[1], [-2]]) * DIFFERENCE
    )  # at an end, as beta = 0, the program may have fewer unknowns
    for _ in range(MOST_MOVES):
        if (proof := best.proof) is None or not proof.choice.ok or box.max() < SMALLEST_BOX:
            break
        slopes = _slopes(space, place, proof) if slopes is None else slopes
        moved = proof.search.moving(slopes * box[:, None], np.clip((inner - place) / box, -1, 1)).solve()
        if not moved.ok:
            box /= 4
            continue
        move, promised = moved.u[-len(place) :], proof.unit * (proof.choice.value - moved.value)
        if promised <= gain * abs(best.value):
            return place, best, True
        other = np.clip(place + move * box, *inner)
        made = space.trial(other, best)
        kept = (best.value - made.value) / promised
        while made.value < best.value:
            origin, place, best, slopes = place, other, made, None
            if kept > TIMID:
                other = np.clip(3 * place - 2 * origin, *inner)
                made = space.trial(other, best)
        box, last = _resized(box, move, last, kept), move
    return place, best, False


def _resized(box: np.ndarray, move: np.ndarray, last: np.ndarray, kept: float) -> np.ndarray:
    """The next box.  The moves are shares of the box, and ``kept`` is the share of its promise that the move kept."""
    if kept < 0.1:
        return box * np.abs(move).max() / 3
    turned, pressed = move * last < -0.25, (np.abs(move) > 0.9) & (kept > 0.5)
    return box * np.select([turned, pressed], [0.5, 1.5], 1.0)


def _slopes(space: Space, place: np.ndarray, proof: Proof) -> np.ndarray:
    """The derivatives of a proof, one row a parameter.

    A row is 0 where the parameter changes the program's unknowns.
    """
    rows = []
    for step in DIFFERENCE * np.eye(len(place)):
        near = proof.at(space.fixed | space.point(place + step))
        rows.append(
            proof.search.slope(
                proof.choice, near if near and near.shape == proof.search.shape else proof.search, DIFFERENCE
            )
        )
    return np.array(rows)


def best_schedule(space: Space, constant: np.ndarray) -> np.ndarray:
    """The best of several local searches.

    They start from the best constants, and from step sizes with some long steps.
    """
    N = space.steps
    longest = (
        sorted(range(N), key=lambda t: abs(t - 0.6 * N))[:LONG_STARTS] if "gamma" in space.ranges and N > 1 else []
    )
    of_gamma, found = [name == "gamma" for name in space.ranges], []
    for factors in [[1.0] * N, *(_long_steps(N, t) for t in longest)]:
        place = np.clip(np.repeat(constant, N) + np.kron(of_gamma, np.log(factors)), *space.ends)
        found.append(descend(space, place, space.trial(place), ROUGH)[:2])
    return descend(space, *min(found, key=lambda pair: pair[1].value))[0]


def _long_steps(steps: int, longest: int) -> list[float]:
    """Factors of a step size with one long step, and a shorter one in the middle of each side,
    as in the silver schedule.

    >>> [round(factor, 1) for factor in _long_steps(7, 3)]
    [0.8, 1.2, 0.8, 2.0, 0.8, 1.2, 0.8]
    """
    if not steps:
        return []
    after = steps - longest - 1
    return [*_long_steps(longest, longest // 2), 0.6 + 0.2 * steps, *_long_steps(after, after // 2)]
