"""Workers with weights: ``f = sum_i p_i f_i``, where the p_i are positive and add up to 1.

The operation ``mean`` then gives ``sum_i p_i v_i``, and so does every mean over the workers in a measure.
A problem holds ``n p_i``, so that equal workers have the weight 1 and their results keep every bit.
A step that cannot weigh its averages gets scaled losses instead; ``_engine/weighted_steps.py`` says which.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import cast

import numpy as np

from verify_rates.errors import Unsupported, UsageError, quoted, real
from verify_rates.solvers._inputs.problem_kinds import first_problem, without_accumulation
from verify_rates.solvers._inputs.value_lists import split_list
from verify_rates.solvers._inputs.worker_names import ByName, Names, in_one_order, read_by_name
from verify_rates.solvers.oracle import Oracle

Weights = str | Sequence[float] | Mapping[str, float] | np.ndarray | None  # "equal", "size", or one for each worker


def read_weights(given: Weights, n: int, sizes: Sequence[int] | np.ndarray | None = None) -> np.ndarray | None:
    """The numbers ``n p_i``; None if all workers have the same weight.  ``sizes`` counts their samples.

    >>> read_weights("size", 2, [30, 10]), read_weights("3|1", 2), read_weights([2, 2], 2)
    (array([1.5, 0.5]), array([1.5, 0.5]), None)
    """
    if given is None or (isinstance(given, str) and given == "equal"):
        return None
    if isinstance(given, str) and given == "size":
        if sizes is None:
            raise UsageError("weights='size' needs a problem with samples; give a number for each worker instead.")
        given = np.asarray(sizes)
    numbers = _positive_numbers(given, n)
    if min(numbers) == max(numbers):
        return None
    shares = np.array(numbers) / max(numbers)  # their sum cannot overflow
    return shares * n / math.fsum(shares)


def weights_in_order(given: Weights, workers: Names) -> Weights:
    """Give the weights of a dict or a Series to the workers that they name."""
    return cast(Weights, in_one_order(workers, {"weights": read_by_name(given)})["weights"])


def names_of_workers(problem: object) -> Names:
    """Return the names that the data, or else the weights, give to the workers."""
    base = without_accumulation(first_problem(without_accumulation(problem)))
    return getattr(base, "worker_names", ()) or getattr(getattr(base, "weights", None), "names", ())


def usual_weights(given: Weights, sizes: Sequence[int] | np.ndarray) -> Weights:
    """Unless weights are given, every sample counts alike.  An even split may leave the sizes one row apart.

    >>> usual_weights(None, [30, 10]), usual_weights(None, [11, 10]), usual_weights("equal", [30, 10])
    ('size', None, 'equal')
    """
    return "size" if given is None and max(sizes) - min(sizes) > 1 else given


def _positive_numbers(given: str | Iterable[object], n: int) -> list[float]:
    allowed = f"weights is 'equal', 'size', or {n} positive numbers, one for each worker"
    try:
        numbers = [real(item) for item in (split_list(given, "weights") if isinstance(given, str) else given)]
    except TypeError, ValueError:
        raise UsageError(f"{allowed}, not {quoted(given)}.") from None
    if len(numbers) != n:
        raise UsageError(f"{allowed}; you gave {len(numbers)}.")
    for number in numbers:
        if not 0 < number < math.inf:
            raise UsageError(f"{allowed}; {number:g} is not allowed.")
    return numbers


def as_recorded(given: Weights) -> str | list[float] | None:
    """Weights that were read, in a form that JSON carries."""
    if isinstance(given, ByName):
        return cast(list[float], ByName.of(given.names, map(real, given)))
    return given if isinstance(given, str | None) else [real(weight) for weight in given]


def has_weights(problem: object) -> bool:
    """Whether its workers differ in their weights."""
    return getattr(problem, "worker_weights", None) is not None


def weights_of(problem: Oracle) -> np.ndarray:
    """The numbers ``n p_i``, (n,)."""
    weights: np.ndarray | None = getattr(problem, "worker_weights", None)
    return np.ones(problem.n) if weights is None else weights


def weights_in_words(given: Weights, problem: Oracle) -> str:
    """A clause that ends the sentence on a problem's data; empty for equal workers."""
    if not has_weights(problem):
        return ""
    if isinstance(given, str) and given == "size":
        return "; each worker's weight is its share of the samples"
    shares = weights_of(problem) / problem.n
    return f"; the workers have weights from {shares.min():.3g} to {shares.max():.3g}"


def weighted_mean(problem: Oracle, rows: np.ndarray) -> np.ndarray:
    """``sum_i p_i rows[i]``, for a NumPy array with one number or one vector for each worker."""
    if not has_weights(problem):
        return rows.mean(axis=0)
    return (weights_of(problem) * rows.T).T.mean(axis=0)


def require_equal_workers(problem: object, analysis: str) -> None:
    """Refuse an analysis that knows no weights."""
    if has_weights(problem):
        raise Unsupported(f"{analysis} for workers with weights; with weights=equal, all workers count alike")
