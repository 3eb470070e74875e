"""From the proof of a rate to one with few weights of few digits.  It gives up a little of the bound for that.

The search drops weights while the rest can keep every remainder positive definite, and then rounds them one by one.  It
only proposes.  The result is a proof like any other, and passes the same check in fractions.
"""

from __future__ import annotations

import itertools
import math
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from decimal import ROUND_CEILING
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple

import numpy as np
import scipy.linalg
import scipy.sparse as sp

from verify_rates.compat.retired.ledger import Column, Expansion, Ledger, Side, stage_of
from verify_rates.theory._lyapunov.proof.rate_program import Proof, RateProgram
from verify_rates.theory._sdp.cone_program import DEFAULT_SOLVER, ConeProgram
from verify_rates.theory._sdp.cones import triangle
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Coefficients, echelon
from verify_rates.theory._typeset.numbers import rounded

PROGRESS_LOSS = Fraction(1, 50)  # the share of 1 - q that a short proof may give up
FLOOR_LOSS = 0.1
START_LOSS = 0.5
MAX_SECONDS = 20.0  # of CPU time; the search then keeps what it has
LEAST_MARGIN = 1e-9  # a smaller one is the solver's rounding
MARGIN_AFTER_DROPPING = 0.05  # as a share of the margin with all weights
MARGIN_AFTER_ROUNDING = 0.3  # as a share of the margin after dropping
MAX_GROWTH = 100.0  # of the sum of the multipliers
RANK_TOLERANCE = 1e-11
SHORT_DIGITS = range(1, 7)
MAX_DIGITS = 17


class Interior(NamedTuple):
    """Numbers of a proof in doubles, and the least eigenvalue of their remainders."""

    numbers: np.ndarray
    margin: float


def ledgers_of(program: RateProgram) -> list[Ledger]:
    """One for each inequality.  A new world numbers the first unknowns as the inequality's own world did."""
    scripted, count = program.round, len(program.shape.factors)
    any_state, _ = scripted.any_state(scripted.world())
    world = scripted.world()
    model = world.origin + world.unknown(deviation=False) if scripted.setting.minimiser else world.origin
    states = [any_state, *[scripted.first_state(model)] * count, *[any_state] * count]
    pairs = zip(program.inequalities, states, strict=True)
    return [Ledger(scripted, inequality.world, places) for inequality, places in pairs]


class _Shortening(RateProgram):
    """The numbers are the weights of the functions, the weight 1 of the measure, and all multipliers."""

    @cached_property
    def size(self) -> int:
        return self._count + sum(len(inequality.conditions) for inequality in self.inequalities)

    @cached_property
    def _places(self) -> list[list[int]]:
        """For each inequality, the number that belongs to each of its rows."""
        multipliers = itertools.count(self._count)
        return [
            [*range(self._count), *itertools.islice(multipliers, len(inequality.conditions))]
            for inequality in self.inequalities
        ]

    @cached_property
    def units(self) -> list[Fraction]:
        """A number is short in this unit.  The two inequalities of a pair are printed as one, over L - mu."""
        width = self.round.setting.L - self.inequalities[0].world.mu
        names = (condition.name for inequality in self.inequalities for condition in inequality.conditions)
        return [ONE] * self._count + [width if name[0] == "pair" else ONE for name in names]

    @cached_property
    def equations(self) -> list[Coefficients]:
        pairs = zip(self.inequalities, self._places, strict=True)
        return [
            {places[row]: c for row, c in equation.items() if c}
            for inequality, places in pairs
            for equation in inequality.equations
        ]

    @cached_property
    def _blocks(self) -> list[tuple[list[int], np.ndarray]]:
        """For each Gram block: the numbers that count in it, and the matrix of each."""
        blocks = []
        for inequality, ledger, places in zip(self.inequalities, ledgers_of(self), self._places, strict=True):
            rows = [ledger.expansion(form) for form in inequality.forms]
            rows += [ledger.expansion(condition.form, stage_of(condition)) for condition in inequality.conditions]
            blocks += [(places, matrices) for matrices in _matrices(rows)]
        return blocks

    def groups(self) -> Iterator[list[int]]:
        """Numbers that mostly go together: a value or a feature of V, and then the conditions on a point."""
        per_function = (self._count - 1) // len(self.shape.factors)
        firsts = range(0, self._count - 1, per_function)
        yield from ([first + k for first in firsts] for k in reversed(range(len(self.pairs), per_function)))
        for feature in reversed(range(len(self.round.features.vectors))):
            yield [first + k for first in firsts for k, pair in enumerate(self.pairs) if feature in pair]
        for inequality, places in zip(self.inequalities, self._places, strict=True):
            named = list(zip(places[self._count :], inequality.conditions, strict=True))
            for point in reversed(range(len(inequality.world.points))):
                yield [k for k, condition in named if point in _points_of(condition.name)]

    def interior(self, fixed: Mapping[int, Fraction], limits: np.ndarray) -> Interior | None:
        """The numbers with the widest margin, where some are fixed and ``limits @ numbers >= 0``."""
        one = self._count - 1
        kept = [k for k in range(self.size) if fixed.get(k, ONE)]
        equations = [*self.equations, *({k: ONE, one: -c} for k, c in fixed.items() if c)]
        rows = np.array([[float(equation.get(k, 0)) for k in kept] for equation in [{}, *equations]])
        kernel = scipy.linalg.null_space(rows, RANK_TOLERANCE)
        basis = np.zeros((self.size, kernel.shape[1]))
        basis[kept] = kernel
        if not basis.size or np.abs(basis[one]).max() < RANK_TOLERANCE:
            return None
        signed = basis[self._count :]
        linear = np.vstack([basis[one], signed[np.abs(signed).max(axis=1) > RANK_TOLERANCE], limits @ basis])
        parts = [np.pad(-linear, ((0, 1), (0, 1)))]  # the last unknown is the margin, which is at most 1
        parts[0][0] *= -1
        parts[0][-1, -1] = 1
        orders = []
        for places, matrices in self._blocks:
            order, entries = _on_their_range(np.tensordot(basis[places].T, matrices, 1))
            if order:
                orders.append(order)
                parts.append(np.column_stack([-entries.T, np.equal(*triangle(order))]))
        rhs = np.zeros(sum(map(len, parts)))
        rhs[[0, len(linear)]] = 1
        cost = np.append(np.zeros(basis.shape[1]), -1.0)
        program = ConeProgram(cost, sp.csc_array(np.vstack(parts)), rhs, 1, len(linear), tuple(orders))
        point, _, status = program.solve(DEFAULT_SOLVER)
        return Interior(basis @ point[:-1], point[-1]) if status in ("Solved", "AlmostSolved") else None

    def limits(self, proof: Proof) -> np.ndarray:
        """Rows that keep the start, the floor and the multipliers near those of a proof."""
        start, floor, one, _ = (row[:-1] for row in self._rows)
        multipliers = (np.arange(self.size) >= self._count).astype(float)
        total = 1 + float(sum(sum(named.values()) for named in proof.multipliers))
        rows = [(1 + START_LOSS) * one - start / float(proof.start), MAX_GROWTH * one - multipliers / total]
        if floor.any():
            rows.append((1 + FLOOR_LOSS) * one - floor / float(proof.floor) if proof.floor else -floor)
        return np.array(rows)

    def free(self, fixed: Mapping[int, Fraction]) -> tuple[list[int], dict[int, Coefficients]]:
        """The numbers that are still free, and the equations that give the others.  Later numbers are solved for."""
        equations = [*self.equations, *({k: ONE} | ({self._count - 1: -c} if c else {}) for k, c in fixed.items())]
        order = [k for k in reversed(range(self.size)) if k != self._count - 1] + [self._count - 1]
        rank = {k: place for place, k in enumerate(order)}
        rows = echelon([{rank[k]: c for k, c in equation.items()} for equation in equations])
        solved = {order[pivot]: {order[k]: c / row[pivot] for k, c in row.items()} for pivot, row in rows.items()}
        return sorted(set(order[:-1]) - solved.keys()), solved

    def proof_near(
        self, numbers: Sequence[float | Fraction], fixed: Mapping[int, Fraction], limits: np.ndarray
    ) -> Proof | None:
        """The proof within the limits that has the fixed numbers, and the fewest digits in the others."""
        free, solved = self.free(fixed)
        for digits in range(1, MAX_DIGITS + 1) if free else (1,):
            exact = {k: rounded(numbers[k], digits) for k in free} | {self._count - 1: ONE}
            for pivot, row in solved.items():
                exact[pivot] = -sum((c * exact[k] for k, c in row.items() if k != pivot), ZERO)
            candidate = [exact[k] for k in range(self.size)]
            is_near = candidate[self._count - 1] == 1 and (limits @ np.array(candidate, float)).min() >= -LEAST_MARGIN
            proof = self._proof(candidate) if is_near else None
            if proof and proof.holds:
                return proof
        return None


def _points_of(name: tuple[str | int, ...]) -> tuple[str | int, ...]:
    return name[1:] if name[0] in ("pair", "across", "infimum", "heterogeneity", "gradient") else ()


def _matrices(rows: Sequence[Expansion]) -> Iterator[np.ndarray]:
    """For each block, the symmetric matrices of all rows."""
    entries: dict[tuple[int, Side], list[tuple[int, Column, Column, Fraction]]] = defaultdict(list)
    for row, expansion in enumerate(rows):
        for (stage, first, second), c in expansion.products.items():
            entries[stage, Side.WHOLE if stage else first.side].append((row, first, second, c))
    for block in entries.values():
        columns = sorted({column for _, first, second, _ in block for column in (first, second)})
        place = {column: k for k, column in enumerate(columns)}
        matrices = np.zeros((len(rows), len(columns), len(columns)))
        for row, first, second, c in block:
            matrices[row, place[first], place[second]] = c / 2
        yield matrices + matrices.transpose(0, 2, 1)


def _on_their_range(matrices: np.ndarray) -> tuple[int, np.ndarray]:
    """The order and the triangles of the matrices, without the directions in which all of them vanish."""
    directions, sizes, _ = np.linalg.svd(np.hstack(list(matrices)), full_matrices=False)
    directions = directions[:, sizes > RANK_TOLERANCE]
    i, j = triangle(directions.shape[1])
    return directions.shape[1], (directions.T @ matrices @ directions)[:, i, j] * np.where(i == j, 1, math.sqrt(2))


class _Search:
    """Fixes one number after another, while a margin is left."""

    def __init__(self, program: _Shortening, proof: Proof, deadline: float) -> None:
        self.program = program
        self.limits = program.limits(proof)
        self.deadline = deadline
        self.fixed: dict[int, Fraction] = {}
        self.point = Interior(np.zeros(program.size), 0.0)

    def fix(self, numbers: Mapping[int, Fraction], margin: float) -> bool:
        """Fix these numbers too, if the others can then keep this margin."""
        if time.process_time() > self.deadline:
            return False
        point = self.program.interior({**self.fixed, **numbers}, self.limits)
        if point is None or point.margin < max(margin, LEAST_MARGIN):
            return False
        self.fixed |= numbers
        self.point = point
        return True

    def drop(self, numbers: Sequence[int], margin: float) -> None:
        """Set as many of these to 0 as possible, by halves."""
        if numbers and not self.fix(dict.fromkeys(numbers, ZERO), margin) and len(numbers) > 1:
            self.drop(numbers[: len(numbers) // 2], margin)
            self.drop(numbers[len(numbers) // 2 :], margin)

    def round(self, k: int, margin: float) -> None:
        """Fix a number with as few digits as possible."""
        unit = self.program.units[k]
        for number in dict.fromkeys(rounded(self.point.numbers[k] / unit, digits) for digits in SHORT_DIGITS):
            if self.fix({k: number * unit}, margin):
                return

    def run(self) -> Proof | None:
        if not self.fix({}, LEAST_MARGIN):
            return None
        margin = MARGIN_AFTER_DROPPING * self.point.margin
        for group in self.program.groups():
            if set(group) - self.fixed.keys():
                self.fix(dict.fromkeys(group, ZERO), margin)
        one = len(self.program.inequalities[0].forms) - 1
        left = [k for k in range(self.program.size) if k not in self.fixed and k != one]
        self.drop(sorted(left, key=lambda k: abs(self.point.numbers[k])), margin)
        margin = MARGIN_AFTER_ROUNDING * self.point.margin
        for k in self.program.free(self.fixed)[0]:
            self.round(k, margin)
        return self.program.proof_near(list(self.point.numbers), self.fixed, self.limits)


def _weaker(factor: Fraction) -> Fraction:
    """A factor of few digits that gives up between a half and all of the loss that is allowed."""
    room = PROGRESS_LOSS * (1 - factor)
    candidates = (rounded(factor + room / 2, digits, ROUND_CEILING) for digits in itertools.count(1))
    return next(candidate for candidate in candidates if candidate <= factor + room)


def shortened(proof: Proof, seconds: float = MAX_SECONDS) -> Proof:
    """A short proof of nearly the same bound.  If the search finds none, it is the given proof with fewer digits."""
    deadline = time.process_time() + seconds
    scripted, shape = proof.program.round, proof.program.shape
    factors = (_weaker(shape.factors[0]), *shape.factors[1:])
    for count in range(1, len(factors) + 1):
        program = _Shortening(scripted, shape._replace(factors=factors[:count]))
        if short := _Search(program, proof, deadline).run():
            return short
    numbers = [*itertools.chain(*proof.weights), ONE, *(c for named in proof.multipliers for c in named.values())]
    program = _Shortening(scripted, shape)
    return program.proof_near(numbers, {}, program.limits(proof)) or proof
