"""Stage 4 of a worst case: a verified lower and upper bound (the *ends*) on the value of its semidefinite program.

A feasible point z, which holds Gram matrices and function values, gives the lower end.  Multipliers lam of the
inequalities give the upper end.  ``solution_of`` takes the first of three ways that serves:

    _of_chain           a long run: one potential for each step bounds it, and a run in one dimension reaches that
    _of_forward_rows    a long random run on convex functions: about half of the inequalities are enough
    _of_whole_program   all inequalities, in doubles; then in 512 bits if the ends are too far apart and the size allows

The *width* is the relative distance of the ends that is enough.  A program's *world* has collected its conditions.
Workers *drift* if their functions differ without a stated limit, and this difference moves a point or enters a message.
"""

import math
from dataclasses import dataclass, replace
from functools import cache, partial

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates._support.threads import one_thread
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._sdp import verified_bounds
from verify_rates.theory._sdp.backends import DEFAULT_SOLVER, Raw
from verify_rates.theory._sdp.cones import triangle
from verify_rates.theory._sdp.conic import Conic
from verify_rates.theory._sdp.facial_reduction import Vectors
from verify_rates.theory._sdp.low_rank import low_rank
from verify_rates.theory._sdp.rows import Row, RowKind
from verify_rates.theory._sdp.status import SolveStatus
from verify_rates.theory._sdp.strategy import (
    DEFAULT_WIDTH,
    MAX_PRECISE_UNKNOWNS,
    MAX_QUICK_UNKNOWNS,
    Hints,
    Solved,
    in_doubles,
)
from verify_rates.theory._sdp.verified_bounds import ALLOWANCE, Bound
from verify_rates.theory._symbolic.interior import best_run, interior_point
from verify_rates.theory._symbolic.interpreters.separate_workers import ApartWorld
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.reachable.invariants import Start
from verify_rates.theory._symbolic.vectors.algebra import Form, Vec
from verify_rates.theory._worst_case.program import Program, in_more_digits, program_of
from verify_rates.theory._worst_case.question import WorstCaseQuestion
from verify_rates.theory._worst_case.status import Status
from verify_rates.theory._worst_case.symbols import symbols_of

with later():
    from verify_rates.theory._sdp.precise import high_precision
    from verify_rates.theory._worst_case.potentials import potential_of

ACCURACY = 1e-8  # relative width of the ends
DRIFT_RESIDUAL = 1e-48  # that is accepted where workers drift; the effect of a drift can be as small as (gamma L)^4
FAINT_ENTRY = 1e-11  # a smaller coefficient is too near to rounding for a facial reduction in doubles
MAX_UNKNOWNS_WITH_ALL_ROWS = 2000  # of a random run; beyond it, a solve with fewer rows is tried first
MAX_ORDER_WITHOUT_CHAIN = 120  # of the Gram matrices; beyond it a chain of one-step potentials is tried first


@dataclass(frozen=True)
class Solution:
    """A program with its ends, in the measure's unit; an end that was not verified is infinite."""

    program: Program
    status: Status
    message: str
    lower: float
    upper: float
    z: np.ndarray  # reaches the lower end
    lam: np.ndarray  # proves the upper end

    @property
    def question(self) -> WorstCaseQuestion:
        """What it solves."""
        return self.program.question

    @property
    def world(self) -> PepWorld:
        """What collected the conditions of its program."""
        return self.program.world


def solved(question: WorstCaseQuestion) -> Solution:
    """Stages 2 to 4: run the step on symbols, assemble the program, and solve it."""
    return solution_of(program_of(symbols_of(question)))


def solution_of(program: Program) -> Solution:
    """Solve the program."""
    conic = program.conic
    offset = float(program.symbols.aim.const)
    if conic is None:  # the instance at rest reaches the constant
        at_rest = program.builder.form(Form())
        return Solution(program, Status.SOLVED, "nothing had to be solved", offset, offset, at_rest, np.zeros(0))
    with one_thread():
        ends = _of_chain(program) or _of_forward_rows(program) or _of_whole_program(program)
        if program.question.low_rank:
            ends = _in_few_dimensions(program, ends)
    rest_is_an_instance = not _is_one_of_two(program) and (conic.b >= 0).all()
    if ends.top.verified and not ends.low.verified and rest_is_an_instance:  # it may be the only one
        ends = replace(ends, low=Bound(0.0, True), z=np.zeros(conic.c.size))
    lower = offset + conic.unit * ends.low.value if ends.low.verified else -math.inf
    upper = offset + conic.unit * ends.top.value if ends.top.verified else math.inf
    if lower > upper:
        return Solution(program, Status.FAILED, "its ends contradict each other", -math.inf, math.inf, ends.z, ends.lam)
    return Solution(program, _status_of(ends), ends.raw.message, lower, upper, ends.z, ends.lam)


def _status_of(ends: Solved) -> Status:
    if ends.top.verified:
        return Status.SOLVED
    if ends.raw.status == SolveStatus.UNBOUNDED:
        return Status.UNBOUNDED
    return Status.INFEASIBLE if ends.raw.status == SolveStatus.INFEASIBLE else Status.FAILED


def _is_one_of_two(program: Program) -> bool:
    """Whether the two ends of the question come from two programs, a wider one and a narrower one."""
    return bool(program.world.relaxed) or program.question.narrowed


def _in_few_dimensions(program: Program, ends: Solved) -> Solved:
    if not ends.raw.ok or program.builder.lift:
        return ends
    thin = low_rank(program.arrays, ends.z, ends.low)
    if thin is None:
        return ends
    low, z, *_ = thin
    return replace(ends, low=low, z=z)


def _width(program: Program) -> float:
    """The relative width of the ends that is enough."""
    question = program.question
    # A solver that the caller chose gets every chance.
    more_digits_are_quick = program.arrays.c.size <= MAX_QUICK_UNKNOWNS and question.solver == DEFAULT_SOLVER
    width = question.accuracy or (ACCURACY if more_digits_are_quick else DEFAULT_WIDTH)
    return width / 2 if _is_one_of_two(program) else width


def _in_doubles(program: Program, conic: Conic) -> Solved:
    """The ends of the program's arrays, or of some of their rows."""
    hints = Hints(
        inside=partial(interior_point, program.world, conic, program.builder),
        run=partial(best_run, program.world, conic, program.builder),
        vectors=cache(partial(_vectors, program)),
    )
    return in_doubles(conic, hints, program.question.solver, _width(program))


def _of_forward_rows(program: Program) -> Solved | None:
    """Both ends of a long random run on convex functions, from about half of the rows; None where they do not meet.

    Proofs for SGD compare a point with the tangents at the points after it.  The upper end of fewer rows holds for all.
    The lower end is verified on all rows.
    """
    conic = program.arrays
    is_convex = all(part.functions.convex for part in program.world.parts.values())
    if not (program.builder.lift and is_convex) or conic.mixed or conic.c.size <= MAX_UNKNOWNS_WITH_ALL_ROWS:
        return None
    kept = np.flatnonzero(list(map(_looks_forward, conic.rows)))
    names = tuple(conic.names[k] for k in kept)
    fewer = _in_doubles(
        program, replace(conic, A=conic.A[kept], b=conic.b[kept], names=names, scales=conic.scales[kept])
    )
    if not (fewer.top.verified and fewer.low.verified):
        return None
    low, z = verified_bounds.lower(conic, replace(fewer.raw, z=fewer.z))
    lam = np.zeros(len(conic.b))
    lam[kept] = fewer.lam
    ends = Solved(conic, fewer.raw, fewer.top, low, lam, z)
    return ends if 0 <= ends.relative_gap <= _width(program) else None


def _looks_forward(row: Row) -> bool:
    """Whether the tangent of a row belongs to a later point, to the point before, or to the first one."""
    if row.kind is not RowKind.INTERPOLATION:
        return True
    point, tangent = row.points
    return tangent >= point - 1 or tangent == 0


def is_left_to_doubles(program: Program) -> bool:
    """Whether a random run from any start is too large for more digits, unless the caller asks for an accuracy.

    Such a run often nears its worst case only as its gradients grow.  More digits then take minutes.
    """
    from_any_start = not program.world.conditions_of(RowKind.INITIAL)
    is_large_and_random = bool(program.builder.lift) and program.arrays.c.size > MAX_QUICK_UNKNOWNS
    is_asked = program.question.accuracy is not None and program.question.size is None  # a test of growth sets its own
    return from_any_start and is_large_and_random and not is_asked


def _of_whole_program(program: Program) -> Solved:
    conic = program.arrays
    width = _width(program)
    rough = _in_doubles(program, conic)
    if 0 <= rough.relative_gap <= width or conic.c.size > MAX_PRECISE_UNKNOWNS or is_left_to_doubles(program):
        return rough
    precise = _with_more_digits(program, rough, width)
    has_instance = rough.low.verified or precise.low.verified
    if not has_instance and SolveStatus.INFEASIBLE in (precise.raw.status, rough.raw.status):  # any upper end would do
        return replace(rough, raw=replace(precise.raw, status=SolveStatus.INFEASIBLE), top=Bound(math.inf, False))
    if precise.relative_gap <= width or not rough.top.verified:
        return precise
    return precise.with_better_ends_of(rough)


def _with_more_digits(program: Program, rough: Solved, width: float) -> Solved:
    exactly = in_more_digits(program)
    residual = DRIFT_RESIDUAL if _drifts(program.world) else high_precision.RESIDUAL_FALL
    if program.arrays.b.any():
        known = high_precision.Found(SolveStatus.SOLVED, rough.low.value, z=rough.z) if rough.low.verified else None
        wanted = width if program.question.accuracy else min(width, ACCURACY)
        ends = high_precision.maximise(exactly, wanted, residual, known)
    else:  # every multiple of an instance is one, so any finite upper end shows that the value is 0
        plus_one = replace(exactly, gain=np.append(exactly.gain[:-1], 1))
        ends = high_precision.maximise(plus_one, width, residual, high_precision.Found(SolveStatus.SOLVED, 1.0))
        if ends.upper < math.inf:
            ends = replace(ends, lower=0.0, upper=0.0, z=rough.z)
    return Solved(
        conic=program.arrays,
        raw=replace(rough.raw, status=ends.status, message=f"{ends.status} in {high_precision.BITS} bits"),
        top=Bound(ends.upper + ALLOWANCE * abs(ends.upper), math.isfinite(ends.upper)),
        low=Bound(ends.lower - ALLOWANCE * abs(ends.lower), math.isfinite(ends.lower)),
        lam=rough.lam if ends.lam is None else ends.lam,
        z=rough.z if ends.z is None else ends.z,
    )


def _vectors(program: Program) -> Vectors | None:
    """The vectors for a facial reduction.

    None where a faint term, which doubles would take for zero, may be unbounded.
    """
    world = program.world
    builder = program.builder
    parts = world.parts.values()
    positions = [builder.settled_means([point.x for point in part.points]) for part in parts]
    moves = np.vstack([x - x[:1] for x in positions])
    stated = [np.abs(builder.form(form)) for form in world.forms]
    relative = [row / row.max() for row in stated if row.any()]
    curvatures = [float(part.setting.kappa) for part in parts]
    entries = np.abs(np.concatenate([moves.ravel() ** 2, *relative, program.arrays.c, curvatures]))
    if _drifts(world) or ((entries > 0) & (entries < FAINT_ENTRY)).any():
        return None

    def squared_anywhere() -> np.ndarray:
        gradients = [builder.settled_means([Vec(), *(point.g for point in part.points)]) for part in parts]
        in_forms = builder.settled_means([v for form in (*world.forms, program.symbols.aim) for _, v in form.squares])
        return np.vstack([in_forms, *map(_all_differences, positions), *map(_all_differences, gradients)])

    return Vectors(moves, squared_anywhere)


def _all_differences(rows: np.ndarray) -> np.ndarray:
    i, j = triangle(len(rows))
    return rows[i] - rows[j]


def _drifts(world: PepWorld) -> bool:
    """Whether workers differ without a stated limit, and their differences move a point or enter a message."""
    if world.setting.zeta2_star is not None or not world.points:
        return False
    moved = [point.x for point in world.points] + [answer.v for answer in world.answers]
    if isinstance(world, ApartWorld):  # there every gradient is counted from its worker's first one
        return any(v.dev or v.mean.keys() & world.points[0].g.mean.keys() for v in moved)
    # A tilt of the workers' functions adds the same to all of their gradients.
    gradients = {k for point in world.points for k in point.h.dev}
    return any(sum(c for k, c in v.dev.items() if k in gradients) for v in moved)


def _of_chain(program: Program) -> Solved | None:
    """Both ends of a long run without a program of its size; None where the run is short or the ends do not meet.

    A chain of one-step potentials proves the upper end.  A run in one dimension reaches the lower end.
    """
    question = program.question
    conic = program.arrays
    if sum(conic.orders) <= MAX_ORDER_WITHOUT_CHAIN or type(program.world) is not PepWorld:
        return None
    one_condition = isinstance(question.initial, str) or callable(question.initial)
    if question.start != Start.STANDARD or not one_condition:
        return None
    run = best_run(program.world, conic, program.builder)
    if run is None:
        return None
    try:
        chain = potential_of(replace(question, solver=DEFAULT_SOLVER))
    except UsageError, Unsupported:
        return None
    low, z = run
    top = Bound((chain.upper - conic.offset) / conic.unit, chain.rigorous)
    none = np.zeros(0)
    raw = Raw(SolveStatus.SOLVED, f"a chain of potentials and a run in one dimension: {chain.why}", z, none, none, none)
    ends = Solved(conic, raw, top, low, none, z)
    return ends if 0 <= ends.relative_gap <= DEFAULT_WIDTH else None
