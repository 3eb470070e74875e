"""Stage 5 of a worst case: the *ends*, a lower and an upper bound, of the question itself.

A program may allow more than the question does (line searches, a range of eigenvalues, some classes).  It is then
*relaxed*, and its value is an upper end only.  ``ends_of`` takes the lower end from narrower questions, whose solutions
are real instances.  Runs with many random draws go to ``random_bounds.py``.

Where a program has no value, ``_by_growth`` bounds the squared size of an instance by 1e2, 1e4 and 1e6 in turn, or by
multiples of these.  If the second increase of the value is over twice the first, the worst case is reported as
infinite.
"""

import contextlib
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from verify_rates.errors import Unsupported
from verify_rates.theory._sdp.strategy import DEFAULT_WIDTH, MEETING_WIDTH
from verify_rates.theory._symbolic.vectors.algebra import ZERO
from verify_rates.theory._worst_case.lower_bounds import has_necessary_class, narrower_questions
from verify_rates.theory._worst_case.question import WorstCaseQuestion
from verify_rates.theory._worst_case.random_bounds import random_ends
from verify_rates.theory._worst_case.solution import Solution, solved
from verify_rates.theory._worst_case.status import INFINITE, Status

SIZES = (1e2, 1e4, 1e6)  # squared sizes of the instances that show growth, in normalised units
# Factors of these sizes, where growth does not show earlier.  The solver may fail once the growth dominates the value.
MAGNIFICATIONS = (1, 1e20, 1e30, 1e40)
# From one size to the next the value's increase grows by 100 where it is linear,
# and by 3 for the slowest power seen (1/4).
MIN_GROWTH = 2.0
LINEAR_GROWTH = 30.0
ROUGH_WIDTH = 1e-3  # is enough for a smaller class whose worst case cannot reach a given accuracy


@dataclass(frozen=True)
class Ends:
    """The solution that bounds the question, and the solutions whose points are instances of it.

    There is one of the latter, or none, or several of growing size.
    """

    status: Status
    bounding: Solution
    reaching: tuple[Solution, ...] = ()


def ends_of(solution: Solution) -> Ends:
    """Find what reaches the upper end, or show that there is no such end."""
    if solution.status is Status.SOLVED:
        if solution.question.setting.mean_square and solution.program.conic:
            return Ends(Status.SOLVED, *random_ends(solution))
        return Ends(Status.SOLVED, solution, _reaching(solution))
    if _has_no_instance(solution):
        return Ends(Status.INFEASIBLE, solution)
    noiseless = _without_noise(solution.question)
    if noiseless and noiseless.status in INFINITE:
        return replace(noiseless, bounding=solution)
    return _by_growth(solution)


def meet(low: Solution, high: Solution) -> bool:
    """Whether an instance reaches the upper end."""
    return high.upper - low.lower <= MEETING_WIDTH * abs(high.upper)


# --- a finite value --------------------------------------------------------------------------------------------------


def _reaching(solution: Solution) -> tuple[Solution, ...]:
    """The best solution whose point is an instance of the question, if there is one."""
    if solution.program.conic is None:
        return (solution,)
    instances = []
    for candidate in _narrower_solutions(solution) if solution.world.relaxed else [solution]:
        if math.isfinite(candidate.lower) and candidate.lower <= solution.upper and not candidate.world.relaxed:
            instances.append(candidate)
            if candidate.question.narrowed and meet(candidate, solution):
                break
    return (max(instances, key=lambda instance: instance.lower),) if instances else ()


def _narrower_solutions(solution: Solution) -> Iterator[Solution]:
    for question in narrower_questions(solution):
        with contextlib.suppress(Unsupported):  # a word may have no reading in a smaller class
            if question.accuracy and has_necessary_class(solution.world):
                rough = solved(replace(question, accuracy=max(ROUGH_WIDTH, question.accuracy)))
                yield rough
                if rough.upper < solution.lower:
                    continue
            yield solved(replace(question, narrowed=True))


# --- no finite value -------------------------------------------------------------------------------------------------


def _has_no_instance(solution: Solution) -> bool:
    """Whether the solver says that no instance exists, and the instance at rest violates a condition."""
    return solution.status is Status.INFEASIBLE and any(form.const > 0 for _, form in solution.world.constraints)


def _without_noise(question: WorstCaseQuestion) -> Ends | None:
    """The ends where every draw is 0.  That is one of the allowed laws, and its program is much smaller."""
    setting = question.setting
    has_noise = setting.mean_square and (setting.sigma2 or setting.omega)
    if not has_noise or setting.sampled or setting.downlink or setting.zeta2_sup is not None:
        return None
    omega = None if setting.omega is None else ZERO
    return ends_of(solved(question.assuming(sigma2=ZERO, omega=omega, mean_square=False)))


def _by_growth(solution: Solution) -> Ends:
    """Bound the size of an instance, and see whether the value grows with this bound."""
    for magnification in MAGNIFICATIONS:
        by_size = _by_size(solution.question, magnification)
        if by_size is None and magnification == 1:
            break
        if by_size is None:  # at such sizes, rounding decides whether a solve succeeds
            continue
        growth = _growth(by_size)
        if growth > MIN_GROWTH:
            status = Status.UNBOUNDED if growth > LINEAR_GROWTH else Status.UNCONTROLLED
            replays_in_doubles = magnification == 1
            return Ends(status, solution, _growing_instances(by_size) if replays_in_doubles else ())
    return Ends(Status.FAILED, solution)


def _by_size(question: WorstCaseQuestion, magnification: float) -> list[Solution] | None:
    """The solutions for all sizes; None as soon as one lacks an end."""
    solutions = []
    for size in SIZES:
        solution = solved(replace(question, size=size * magnification, accuracy=DEFAULT_WIDTH))
        if not math.isfinite(solution.upper - solution.lower):
            return None
        solutions.append(solution)
    return solutions


def _growing_instances(by_size: list[Solution]) -> tuple[Solution, ...]:
    """An instance of every size, if their values grow too.  A program may grow although its known instances do not."""
    instances = tuple(instance for solution in by_size for instance in _reaching(solution))
    return instances if len(instances) == len(SIZES) and _growth(instances) > MIN_GROWTH else ()


def _growth(by_size: Sequence[Solution]) -> float:
    """The second increase of the value over the first one, at least."""
    small, middle, large = by_size
    first_increase = middle.upper - small.lower
    return (large.lower - middle.upper) / first_increase if first_increase > 0 else 0.0
