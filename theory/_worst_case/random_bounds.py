"""The lower and the upper bound (the *ends*) of a worst case with many random draws.

The question's program constrains expectations along one run.  Its solution need not be a real problem, because one
function must explain the points of all outcomes.  ``instances/outcomes.py`` gives the inequalities between the points
of two outcomes.  Few of them matter, so ``_Growing`` adds them as a solver's point violates them.

``random_ends`` tries the following until the ends meet.  It looks for an instance whose draws are fair coins.  It
lowers the upper end by the inequalities between two runs that are independent from some draw on.  It looks for an
instance whose draws pick one of very many *corners* of a simplex.  If there is no instance yet, it tries quadratics.
"""

import contextlib
import math
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from fractions import Fraction

import numpy as np
import scipy.sparse as sp

from verify_rates._support.threads import one_thread
from verify_rates.errors import Unsupported
from verify_rates.theory._sdp.central_path import Path
from verify_rates.theory._sdp.conic import compressed
from verify_rates.theory._sdp.strategy import AIMED_WIDTH, DEFAULT_WIDTH, MAX_QUICK_UNKNOWNS, MEETING_WIDTH
from verify_rates.theory._sdp.verified_bounds import grams, lower
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory._symbolic.interpreters.mean_square import MeanSquareWorld
from verify_rates.theory._symbolic.interpreters.points import Part
from verify_rates.theory._symbolic.vectors.algebra import ZERO, apart
from verify_rates.theory._worst_case.instances.outcomes import FAIR, POSITION, SETTLED, Pairs, has_outcomes, pairs_of
from verify_rates.theory._worst_case.program import Program, program_of, with_rows
from verify_rates.theory._worst_case.question import WorstCaseQuestion
from verify_rates.theory._worst_case.solution import ACCURACY, Solution, solution_of
from verify_rates.theory._worst_case.status import Status
from verify_rates.theory._worst_case.symbols import symbols_of

MANY_CORNERS = 10**9  # of a draw; any two of them are all but orthogonal
MAX_ROUNDS = 12  # of adding rows
STALLED = 0.1  # below this share of the wider program's value, a path's instance is doubted
# The work of one step along the path is the larger side of the rows times the square of the smaller one.
USUAL_WORK = 6e9  # seconds a solve; beyond it the instance is a quadratic
MAX_WORK = 2e11  # minutes a solve; the limit where an accuracy is asked for
STOPS = (1e-2, 1e-4)  # widths at which the path stops to look for violated rows
MIN_ROOM = 1e-12  # relative to the size of a point, an inequality with less room may be violated
MIN_GAIN = MEETING_WIDTH / 10  # relatively, of an instance that replaces a simpler one
CURVATURES = tuple(map(Fraction, ("1", "1/4", "1/16", "1/64", "1/1024", "0")))  # of quadratics, from mu (0) to L (1)


@dataclass
class _Interval:
    """The best ends so far."""

    bounding: Solution
    reaching: Solution | None = None

    @property
    def is_closed(self) -> bool:
        """Whether the ends are as close as is wanted."""
        upper = self.bounding.upper
        width = self.bounding.question.accuracy or MEETING_WIDTH
        return self.reaching is not None and upper - self.reaching.lower <= width * abs(upper)

    def try_instances(self, instances: Iterable[Solution | None]) -> None:
        """Take better instances until the interval is closed."""
        for instance in filter(None, instances):
            best = self.reaching
            is_better = best is None or instance.lower > best.lower + MIN_GAIN * abs(best.lower)
            if is_better and instance.lower <= self.bounding.upper:
                self.reaching = instance
            if self.is_closed:
                return


def random_ends(solution: Solution) -> tuple[Solution, tuple[Solution, ...]]:
    """The solution with the best upper end, and one whose point is an instance, if there is any."""
    narrower = list(_narrower(solution.program))
    if solution.program.conic is None or not narrower:
        return solution, ()
    interval = _Interval(solution)
    with one_thread():
        interval.try_instances(_instance(question, FAIR, solution) for question in narrower)
        if not interval.is_closed:
            interval.bounding = _of_two_runs(solution)
        if not interval.is_closed:
            interval.try_instances(_instance(question, MANY_CORNERS, solution) for question in narrower)
        if interval.reaching is None:
            interval.try_instances(_of_quadratic(question, place) for question in narrower for place in CURVATURES)
    return interval.bounding, (interval.reaching,) if interval.reaching else ()


def _narrower(program: Program) -> Iterator[WorstCaseQuestion]:
    """Questions whose blocks give instances: one eigenvalue, the workers' own infima, one function under zeta2_sup."""
    question = program.question
    setting = question.setting
    world = program.world
    assert isinstance(world, MeanSquareWorld)
    if world.shaped or setting.n is None or (world.mixed and question.of_topology):
        return
    if not all(has_outcomes(part.functions) for part in world.parts.values()):
        return
    narrower = replace(question, narrowed=True).assuming(
        own_infima=setting.own_infima or (setting.n != 1 and not setting.minimiser),
        zeta2_sup=None if setting.zeta2_sup is None else ZERO,
    )
    if not world.mixed:
        yield narrower
        return
    for eigenvalue in reversed(setting.mixing or ()):
        yield narrower.assuming(mixing=(eigenvalue, eigenvalue))


class _Growing:
    """A program, and the inequalities between outcomes that it has gained so far."""

    def __init__(self, program: Program, corners: int | None) -> None:
        self.conic = program.arrays
        self.corners = corners
        self.max_work = MAX_WORK if program.question.accuracy else USUAL_WORK
        self.functions = [pairs for part in program.world.parts.values() for pairs in _pairs(program, part)]
        self.probe = np.random.default_rng(0).random(self.conic.c.size)
        self.known = set(self._fingerprints(self.conic.A))

    def _fingerprints(self, rows: np.ndarray | sp.csr_array) -> list[float]:
        return np.round(rows @ self.probe, 11).tolist()

    def _new_among(self, rows: np.ndarray) -> sp.csr_array:
        """The rows that the program does not have yet, with the largest entry 1."""
        sizes = np.abs(rows).max(axis=1)
        rows = rows[sizes > 0] / sizes[sizes > 0, None]
        new = {mark: k for k, mark in enumerate(self._fingerprints(rows)) if mark not in self.known}
        self.known |= new.keys()
        return compressed(rows[list(new.values())])

    def grow(self, z: np.ndarray) -> bool:
        """Add the inequalities that the point violates.  False where there are none."""
        matrices = grams(self.conic, z)
        limit = -MIN_ROOM * (1 + np.abs(z).max())
        pieces = []
        for pairs, values in self.functions:
            violated = pairs.worst(matrices, values @ z, self.corners, limit)
            pieces.append(self._new_among(pairs.rows(violated, values)))
        count = sum(piece.shape[0] for piece in pieces)
        if count:
            names = [f"two outcomes {len(self.conic.b) + k}" for k in range(count)]
            self.conic = with_rows(self.conic, sp.vstack(pieces, format="csr"), names, 0.0)
        return bool(count)

    def settle(self, width: float) -> Path | None:
        """Follow the path until it ends at a point that violates nothing; None where that takes too long."""
        stops = [*(stop for stop in STOPS if stop > width), width]
        for _ in range(MAX_ROUNDS):
            shorter, longer = sorted(self.conic.A.shape)
            if longer * shorter**2 > self.max_work:
                break
            path = Path(self.conic)
            if not any(self.grow(_followed(path, stop)) for stop in stops):
                return path
        return None


def _followed(path: Path, width: float) -> np.ndarray:
    grew_before = path.grows
    path.follow(width)
    if path.grows != grew_before:  # it pauses once where the point grows
        return path.follow(width).z
    return path.z


def _pairs(program: Program, part: Part) -> list[tuple[Pairs, np.ndarray]]:
    """The inequalities of one function, each with the rows of its values."""
    world = program.world
    builder = program.builder
    setting = part.setting
    if not part.points or not builder.gram_blocks:
        return []
    first = part.points[0].x
    first_is_random = world.past.of(first).own
    if first_is_random and (setting.shift or not setting.width or any(point.x.dev for point in part.points)):
        raise Unsupported("a random instance of a function whose first point is random")
    if not setting.width:  # mu = L leaves one quadratic
        return []
    offsets = builder.coordinates([apart(point.x, first) for point in part.points])
    gradients = [side / setting.width for side in builder.coordinates([point.h for point in part.points])]
    vectors = [np.array([block.coordinates(offsets), block.coordinates(gradients)]) for block in builder.gram_blocks]
    origin = builder.coordinates([first])  # only its settled part may be taken from the points of two outcomes
    for of_draw, block in zip(vectors[SETTLED:], builder.gram_blocks[SETTLED:], strict=True):
        of_draw[POSITION] += block.coordinates(origin)
    values = np.array([builder.form(point.v) for point in part.points]) / setting.width
    n = world.setting.n or 1
    inequalities = pairs_of(part.functions, float(setting.kappa), n, world.past.draws, vectors, shared=not part.each)
    return [(pairs, values) for pairs in inequalities]


def _width(program: Program) -> float:
    default = ACCURACY if program.arrays.c.size <= MAX_QUICK_UNKNOWNS else AIMED_WIDTH
    return (program.question.accuracy or default) / 2


@contextlib.contextmanager
def _as_an_attempt() -> Iterator[None]:
    """A search for a better end may fail.  The known ends then stand."""
    with contextlib.suppress(Unsupported, np.linalg.LinAlgError), np.errstate(over="ignore", invalid="ignore"):
        yield


def _instance(question: WorstCaseQuestion, corners: int, wider: Solution | None = None) -> Solution | None:
    """The best instance whose draws have so many corners; None where none was verified.  Often ``wider`` has one."""
    same = wider if wider and wider.question.setting == question.setting else None
    with _as_an_attempt():
        program = replace(same.program if same else program_of(symbols_of(question)), corners=corners)
        if program.conic is None:
            return solution_of(program)
        growing = _Growing(program, corners)
        if same and math.isfinite(same.lower) and not growing.grow(same.z):
            return replace(same, program=program)
        path = growing.settle(_width(program))
        if path is None:
            return None
        instance = _at_the_end_of(path, replace(program, conic=growing.conic))
        if not math.isfinite(instance.lower) or growing.grow(instance.z):
            return None
        may_have_stalled = wider is not None and 0 < instance.lower < STALLED * wider.lower
        return _solved_whole(instance, growing) if may_have_stalled else instance
    return None


def _solved_whole(instance: Solution, growing: _Growing) -> Solution:
    """A better instance of the same program, if a whole solve has one.  The path may stall where workers are many."""
    with _as_an_attempt():
        whole = solution_of(instance.program)
        if whole.lower > instance.lower and not growing.grow(whole.z):
            return whole
    return instance


def _at_the_end_of(path: Path, program: Program) -> Solution:
    """The point of the path if it is verified, and else a whole solve."""
    conic = program.arrays
    end, z = lower(conic, path.raw())
    if not end.verified:
        return solution_of(program)
    return Solution(program, Status.SOLVED, "", conic.offset + conic.unit * end.value, math.inf, z, np.zeros(0))


def _of_two_runs(solution: Solution) -> Solution:
    """The solution with the inequalities between two runs, where it has a better upper end."""
    with _as_an_attempt():
        growing = _Growing(solution.program, corners=None)
        if growing.grow(solution.z) and growing.settle(max(STOPS[-1], _width(solution.program))):
            sharper = solution_of(replace(solution.program, conic=growing.conic))
            if sharper.upper < solution.upper - DEFAULT_WIDTH * abs(solution.upper):
                return sharper
    return solution


def _of_quadratic(question: WorstCaseQuestion, position: Fraction) -> Solution | None:
    """The best instance in which every worker's function has one curvature, at this position between mu and L."""
    setting = question.setting
    curvature = setting.mu + position * (setting.L - setting.mu)
    if setting.others or setting.functions.name not in ("smooth_strongly_convex", "smooth") or not curvature:
        return None
    of_one_curvature = question.assuming(
        functions=get_class("smooth_strongly_convex"),
        L=curvature,
        mu=curvature,
        zeta2_star=setting.zeta2_star if setting.minimiser else ZERO,
    )
    instance = _instance(of_one_curvature, FAIR)
    if instance is None:
        return None
    symbols = replace(
        instance.program.symbols, question=question
    )  # a replay checks it against the class that was asked
    return replace(instance, program=replace(instance.program, symbols=symbols))
