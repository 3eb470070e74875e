"""Find a vector that the matrices of a proof must map to 0, if the method removes the heterogeneity.

Each matrix M is the quadratic form of one inequality of the proof, with a column for each unknown vector: a gradient,
or a part of the state.  The *descents* are the inequalities that say that the Lyapunov function V falls in a round.

Add a linear term ``<b_i, x>`` to each worker's f_i, with ``sum_i b_i = 0``.  A method that corrects the drift stores
these offsets b_i in its state, and then runs as before.  No assumption of the proof notices them, so V does not
either: each M has ``M v = 0`` for that direction v.  So no M is positive definite, as the solver needs.  Solves in
floating point often fail to find v, so it is taken out beforehand.

For gradient tracking, v moves a worker's gradients and its stored last gradient by the same vector.
"""

from collections import defaultdict
from collections.abc import Mapping

from verify_rates.theory._lyapunov.prove_theorem.linear_forms import LinearForm, Role, add_product
from verify_rates.theory._lyapunov.prove_theorem.matrices import Functional, Matrix, ParametricProgram
from verify_rates.theory._lyapunov.prove_theorem.scalars import Laurent, Scalar, common_denominator, to_laurent
from verify_rates.theory._lyapunov.rounds.offsets import held_offsets
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.scripts.random_round import SETTLED_DEVIATIONS, RandomRound
from verify_rates.theory._symbolic.scripts.script import OWN
from verify_rates.theory._symbolic.vectors.algebra import ONE, combination


def impose_null_vector(system: ParametricProgram) -> None:
    """Record v in the matrices of ``V >= measure`` and of the descents, and add the equations ``M v = 0``.

    Nothing changes if the method stores no offsets, or if an assumption does notice them.
    """
    program = system.program
    state_shift = _shift_of_state(program.round)
    if not state_shift or common_denominator(state_shift.values()) != 1:  # v must consist of Laurent polynomials
        return

    starts = range(1, 1 + len(program.shape.factors))  # the inequalities for the first state, which lacks the offsets
    changed = {}
    for k, matrix in enumerate(system.matrices):
        inequality, block = matrix.name or (0, None)
        # The b_i have the mean 0 and are not random.  So they lie in the block of the workers' deviations from their
        # mean that are known before the round's random draws.
        if block == SETTLED_DEVIATIONS and inequality not in starts:
            world = program.inequalities[inequality].world
            changed[k] = matrix._replace(null_vector=_null_vector(matrix, world, state_shift, system.variable_count))
    if any(map(_changes_an_assumption, changed.values())):
        return

    for k, matrix in changed.items():
        system.matrices[k] = matrix
        system.equations += _apply(matrix, matrix.null_vector).values()


def _shift_of_state(round: ScriptedRound) -> Mapping[int, Scalar]:
    """Return the multiple of b_i by which each unknown vector of the state moves.  Empty if no state absorbs b_i."""
    _, deviation_span = round.spans  # the directions in which the workers' states can differ
    offsets = held_offsets(deviation_span, len(round.names), round.ends)  # by the vectors of the state
    state, _ = round.any_state(round.world())
    # ``v.dev`` writes a vector's deviation from the workers' mean in the unknowns.  Solve for the unknowns' shift.
    unknowns = sorted({unknown for v in state for unknown in v.dev})
    columns = [{k: v.dev[unknown] for k, v in enumerate(state) if unknown in v.dev} for unknown in unknowns]
    coefficients = combination(offsets, columns) or {}
    return {unknowns[j]: c for j, c in coefficients.items()}


def _null_vector(matrix: Matrix, world: RandomRound, state_shift: Mapping[int, Scalar], count: int) -> Functional:
    """Return v in the columns of a matrix.  Every gradient of a worker's own f_i moves by b_i."""
    gradient_shift = {unknown: ONE for point in world.points if point.function == OWN for unknown in point.g.dev}
    shift = {**gradient_shift, **state_shift}
    return {j: to_laurent(shift[unknown], count) for j, (unknown, _) in enumerate(matrix.columns) if unknown in shift}


def _apply(matrix: Matrix, v: Mapping[int, Laurent]) -> dict[int, LinearForm]:
    """Return M v, by its rows."""
    rows: dict[int, LinearForm] = defaultdict(dict)
    for position, entry in matrix.entries.items():
        for i, j in {position, position[::-1]}:  # only the upper triangle is stored
            add_product(rows[i], entry, v.get(j, {}))
    return rows


def _changes_an_assumption(matrix: Matrix) -> bool:
    """Return whether ``v' M v`` has a multiplier, such as that of the bound on the heterogeneity."""
    quadratic: LinearForm = {}
    for i, row in _apply(matrix, matrix.null_vector).items():
        add_product(quadratic, row, matrix.null_vector.get(i, {}))
    return any(unknown.role is Role.MULTIPLIER for unknown, _ in quadratic)
