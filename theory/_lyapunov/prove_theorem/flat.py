"""A vector that the matrices of a proof must map to 0, if the bound's floor is free of heterogeneity.

Add a linear term ``<b_i, x>`` to each worker's f_i, with ``sum_i b_i = 0``.  A method that corrects the drift holds
these slopes b_i in its state, and then runs as before.  No assumption of the proof notices them, so the Lyapunov
function V does not either: each matrix M has ``M v = 0`` for that direction v.  So no M is positive definite, as the
solver needs.  Solves in doubles often fail to find v, so it is taken out beforehand.

For gradient tracking, v moves a worker's gradients and its stored last gradient by the same vector.

``take_out_slopes`` finds how the state holds the slopes (``_of_state``), and writes v for each matrix (``_direction``).
It adds the equations ``M v = 0``, unless some assumption does change along v (``_is_noticed``).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping

from verify_rates.theory._lyapunov.prove_theorem.linear import Linear, Role, add_product
from verify_rates.theory._lyapunov.prove_theorem.reading import Functional, Matrix, ProgramInLetters
from verify_rates.theory._lyapunov.prove_theorem.scalars import Laurent, Scalar, common_denominator, laurent
from verify_rates.theory._lyapunov.rounds.offsets import held_offsets
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.scripts.random_round import SETTLED_DEVIATIONS, RandomRound
from verify_rates.theory._symbolic.scripts.script import OWN
from verify_rates.theory._symbolic.vectors.algebra import ONE, combination


def _of_state(round: ScriptedRound) -> Mapping[int, Scalar]:
    """The unknown deviations of a state that holds the slopes.  Empty if there is none."""
    held = held_offsets(round.spans[1], len(round.names), round.ends)
    places, _ = round.any_state(round.world())
    unknowns = sorted({unknown for v in places for unknown in v.dev})
    columns = [{k: v.dev[unknown] for k, v in enumerate(places) if unknown in v.dev} for unknown in unknowns]
    shares = combination(held, columns) or {}
    return {unknowns[j]: c for j, c in shares.items()}


def _direction(matrix: Matrix, world: RandomRound, of_state: Mapping[int, Scalar], count: int) -> Functional:
    of_gradients = {unknown: ONE for point in world.points if point.function == OWN for unknown in point.g.dev}
    moves = {**of_gradients, **of_state}
    return {j: laurent(moves[unknown], count) for j, (unknown, _) in enumerate(matrix.columns) if unknown in moves}


def _times(matrix: Matrix, v: Mapping[int, Laurent]) -> dict[int, Linear]:
    rows: dict[int, Linear] = defaultdict(dict)
    for place, entry in matrix.entries.items():
        for i, j in {place, place[::-1]}:
            add_product(rows[i], entry, v.get(j, {}))
    return rows


def _is_noticed(matrix: Matrix) -> bool:
    """By a condition, such as the bound on the heterogeneity."""
    square: Linear = {}
    for i, row in _times(matrix, matrix.flat).items():
        add_product(square, row, matrix.flat.get(i, {}))
    return any(unknown.role is Role.MULTIPLIER for unknown, _ in square)


def take_out_slopes(reading: ProgramInLetters) -> None:
    """Give v to the matrices of ``V >= measure`` and of the descents, and add the equations ``M v = 0``."""
    program = reading.program
    of_state = _of_state(program.round)
    if not of_state or common_denominator(of_state.values()) != 1:
        return
    starts = range(1, 1 + len(program.shape.factors))
    flattened = {}
    for k, matrix in enumerate(reading.matrices):
        number, block = matrix.name or (0, None)
        if block == SETTLED_DEVIATIONS and number not in starts:
            world = program.inequalities[number].world
            flattened[k] = matrix._replace(flat=_direction(matrix, world, of_state, reading.count))
    if any(map(_is_noticed, flattened.values())):
        return
    for k, matrix in flattened.items():
        reading.matrices[k] = matrix
        reading.equations += _times(matrix, matrix.flat).values()
