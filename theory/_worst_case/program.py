"""Stage 3 of a worst case: the semidefinite program, in doubles and, on demand, in more digits.

Stage 2 has run the step function on unknown vectors.  Its ``Symbols`` hold the *aim*, which is the measure to maximise,
and the *world*, which has collected the conditions.  ``program_of`` writes both as ``max c'z`` over ``A z <= b``, where
z holds Gram matrices and function values; the *builder* maps each quantity to its row on z.  If the question limits the
size of an instance, to see whether the value grows with it, two more rows say so.  ``in_more_digits`` builds the same
rows again from the exact fractions, for the solver in 512 bits.
"""

import copy
from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np
import scipy.sparse as sp

from verify_rates._support.lazy_imports import later
from verify_rates.theory._sdp.cones import blocks_of, triangle
from verify_rates.theory._sdp.conic import Conic
from verify_rates.theory._sdp.verified_bounds import grams
from verify_rates.theory._symbolic.assembly import Assembler, assemble
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import DEVIATION, MEAN
from verify_rates.theory._worst_case.question import WorstCaseQuestion
from verify_rates.theory._worst_case.symbols import Symbols

with later():
    from verify_rates.theory._sdp.precise import balls, high_precision


@dataclass(frozen=True)
class Program:
    """The arrays of a run on symbols; there are none where the measure is a constant."""

    symbols: Symbols
    conic: Conic | None
    builder: Assembler
    corners: int | None = None  # of every draw, where the rows make each point a random instance

    @property
    def question(self) -> WorstCaseQuestion:
        """What it was made for."""
        return self.symbols.question

    @property
    def world(self) -> PepWorld:
        """What collected its conditions."""
        return self.symbols.world

    @property
    def arrays(self) -> Conic:
        """The arrays of a program that is known to have some."""
        assert self.conic is not None
        return self.conic


def program_of(symbols: Symbols) -> Program:
    """Assemble the arrays."""
    if not symbols.world.form_size(symbols.aim):
        return Program(symbols, None, Assembler(symbols.world, deviations=True))
    conic, builder = assemble(symbols.world, symbols.aim)
    if symbols.question.size is not None:
        depth = -np.sign(builder.form(symbols.world.f_star))  # of the infimum
        rows = sp.csr_array(np.array([_squared_size(symbols, conic, builder), depth]))
        conic = with_rows(conic, rows, ("size", "depth"), symbols.question.size)
    return Program(symbols, conic, builder)


def with_rows(conic: Conic, rows: sp.csr_array, names: Sequence[str], limit: float) -> Conic:
    """The program with the further inequalities ``rows @ z <= limit``."""
    return replace(
        conic,
        A=sp.csr_array(sp.vstack([conic.A, rows], format="csr")),
        b=np.append(conic.b, np.full(len(names), limit)),
        names=(*conic.names, *names),
        scales=np.append(conic.scales, np.ones(len(names))),
    )


def _squared_size(symbols: Symbols, conic: Conic, builder: Assembler) -> np.ndarray:
    """The row of the squared size of an instance.  A vector whose square no condition speaks of always counts."""
    counted = [_counted(symbols, builder, side) for side in (MEAN, DEVIATION)]
    if builder.gram_blocks:
        one_vector = [side[None] for side in counted]
        counted = [block.coordinates(one_vector).sum(axis=(0, 1)) > 0 for block in builder.gram_blocks]
    spoken_of = grams(conic, abs(conic.A).sum(axis=0) + abs(conic.P).sum(axis=0))
    squares = []
    for chosen, matrix in zip(counted, spoken_of, strict=True):
        diagonal = chosen | (matrix.diagonal() == 0)
        squares.append(np.diag(diagonal)[triangle(len(diagonal))])
    return np.concatenate([*squares, np.zeros(builder.scalars)])


def _counted(symbols: Symbols, builder: Assembler, side: int) -> np.ndarray:
    """Which of the kept means, or deviations, count towards the size of an instance.

    With smooth functions the start and the first gradients bound all later vectors.  Only these count then, so that a
    method that diverges does not look like an instance that grows.
    """
    kept = builder.kept[side]
    parts = [part for part in symbols.world.parts.values() if part.points]
    smooth = not symbols.world.found and all(part.functions.bends or part.functions.linear for part in parts)
    if not smooth:
        return np.ones(len(kept), bool)
    of_first_gradients = [k for part in parts for k in part.points[0].g.sides[side]]
    return (kept < symbols.given[side]) | np.isin(kept, of_first_gradients)


def in_more_digits(program: Program) -> high_precision.Program:
    """The same program for :mod:`~verify_rates.theory._sdp.precise.high_precision`, from the exact coefficients.

    Its rows are at least 0, and their last column is the constant.
    """
    conic = program.arrays
    builder = copy.copy(program.builder)
    builder.number = balls.number
    builder.dtype = object
    with balls.working(high_precision.BITS):
        interpolation, _, _ = builder.interpolation()
        stated = [
            np.array([*builder.form(form), builder.number(form.const) / conic.radius2])
            for _, form in program.world.constraints
        ]
        assembled = np.vstack([_with_constants(interpolation), *stated])[builder.rows] / -builder.row_scales[:, None]
        added = _with_constants(-conic.A[len(assembled) :].toarray(), conic.b[len(assembled) :])
        gram_entries = np.eye(sum(conic.sizes), conic.c.size + 1)
        E, P = builder.mixing()
        blocks = blocks_of(P, conic.mixed)
        matrices = [_with_constants(P[rows]) for _, rows in blocks]
        gain = builder.form(program.symbols.aim) * (balls.number(conic.radius2) / conic.unit)
        return high_precision.Program(
            gain=np.append(gain, 0),
            rows=np.vstack([assembled, added, gram_entries, *matrices]),
            zero=_with_constants(np.vstack([E, builder.equalities()])),
            orders=[*conic.orders, *(order for order, _ in blocks)],
        )


def _with_constants(rows: np.ndarray, constants: np.ndarray | int = 0) -> np.ndarray:
    return np.column_stack([rows, np.broadcast_to(constants, len(rows))])
