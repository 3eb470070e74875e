"""The problems of a sweep hold large samples once, and search once for what follows from them."""

from collections.abc import Iterable, Sequence

import numpy as np

from verify_rates.problems._data.sharded_problem import Sharded
from verify_rates.problems._spectra import LARGE, row_blocks
from verify_rates.problems.families.glm import _LinearProblem

SPARSE_ENTRY = 8  # it costs as much as so many dense ones


def _are_large_and_equal(A: object, B: object) -> bool:
    if not (isinstance(A, np.ndarray) and isinstance(B, np.ndarray) and A.shape == B.shape and A.size >= LARGE):
        return False
    return A is B or all(np.array_equal(rows, B[place]) for place, rows in row_blocks(A))


def _least_entries(A: object) -> int:
    """On fewer, a search costs too little to be shared."""
    return LARGE if isinstance(A, np.ndarray) else LARGE // SPARSE_ENTRY


def share(problem: Sharded, given: Sharded, others: Sequence[Sharded]) -> None:
    """Let a new problem take what it has in common with the user's, and with the others that were made from that.

    The user may still edit a problem that was never used, so the given one passes on only its arrays.
    """
    for other in (given, *others):
        if _are_large_and_equal(problem.A, other.A):
            problem.A = other.A
        if problem._test and other._test and _are_large_and_equal(problem._test.A, other._test.A):
            problem._test = problem._test._replace(A=other._test.A)
    if not (isinstance(problem, _LinearProblem) and problem.A.size >= _least_entries(problem.A)):
        return
    kin = [other for other in others if isinstance(other, type(problem))]
    same_objective = (other for other in kin if (other.d, other.lam) == (problem.d, problem.lam))
    same_workers = (other for other in kin if other.A is problem.A and _are_dealt_alike(problem, other))
    problem._minimisers = next(same_objective, problem)._minimisers
    problem._spectra = next(same_workers, problem)._spectra


def _are_dealt_alike(one: Sharded, other: Sharded) -> bool:
    return np.array_equal(one.offsets, other.offsets) and np.array_equal(one._weights, other._weights)


def find_shared_minimisers(problems: Iterable[object]) -> None:
    """Search before the problems go to other processes.  Each of these would search again, and get other last bits."""
    sharing = [one for one in problems if isinstance(one, _LinearProblem) and "_minimisers" in vars(one)]
    for problem in sharing:
        if sum(other._minimisers is problem._minimisers for other in sharing) > 1:
            _ = problem.constants
