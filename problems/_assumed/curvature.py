"""Test L and mu.  Any two points of an L-smooth, mu-strongly convex function have

    ||g(x) - g(y)|| <= L ||x - y||,        <g(x) - g(y), x - y> >= mu ||x - y||^2.

Lanczos steps on differences of gradients only propose directions.  A fault is a pair of points that breaks one of these
inequalities by more than rounding can.  All workers search at once, each in its own row.  On large data, a
few samples propose the steepest direction, which saves most passes.
"""

import itertools
import math
from collections.abc import Iterator
from functools import partial
from typing import NamedTuple

import numpy as np

from verify_rates.problems._assumed.record import Assumed, describe_fault
from verify_rates.problems._assumed.survey import FAR_SIDE, MINIMISER, SLACK, Survey
from verify_rates.solvers._worker_weights import weighted_mean

SHORT = 1e-2  # of a gradient step
STEPS_TO_LARGEST = 6  # the least curvature takes far more
NEARLY = 1.05  # once the curvature is this near to mu, a search for a lower one is not worth its work
NUDGE = 1e-9  # of a random vector, which lets the search leave an invariant subspace
SAMPLES, FEWEST_SAMPLES = 2000, 20  # that show the main direction of the data; of all workers, and of each
HIGH_SCORE = 100.0  # at which two classes share all probability


class Range(NamedTuple):
    """Pairs of points have shown that no L is below ``largest``, and no mu above ``least``."""

    least: float = math.inf
    largest: float = 0.0


def find_faults(survey: Survey, assumed: Assumed) -> Iterator[str]:
    whose = "f" if assumed.is_pooled or survey.problem.n == 1 else "a worker's function"
    for measured in _measure(survey, assumed):
        if assumed.L is not None and measured.largest > (1 + SLACK) * assumed.L:
            yield describe_fault("L", assumed.L, f"two gradients of {whose} show a curvature of {measured.largest:.4g}")
        if assumed.mu is not None and measured.least < (1 - SLACK) * assumed.mu:
            yield describe_fault("mu", assumed.mu, f"two gradients of {whose} show a curvature of {measured.least:.4g}")


def _measure(survey: Survey, assumed: Assumed) -> Iterator[Range]:
    is_pooled, points = assumed.is_pooled, survey.points

    def search(x: np.ndarray, steps: int) -> Range:
        return survey.once(("curvature", is_pooled, x.tobytes(), steps), partial(_search, survey, is_pooled, x, steps))

    if assumed.L is not None and survey.is_large and survey.is_convex_linear_model:
        yield survey.once(("main direction", is_pooled), partial(_along_main_direction, survey, is_pooled))
    elif assumed.L is not None:
        for x in survey.once("steep points", partial(_steep_points, survey)):
            yield search(x, min(survey.passes, STEPS_TO_LARGEST))
    if assumed.mu is None:
        return
    far = Range()
    if FAR_SIDE in points:
        move, gradients = points[FAR_SIDE] - survey.x0, survey.gradients(points[FAR_SIDE])
        far = survey.once(("far", is_pooled), partial(_of_secant, survey, is_pooled, survey.x0, move[None], gradients))
        yield far
    if far.least > NEARLY * assumed.mu and survey.slope:
        yield search(points.get(MINIMISER, survey.x0), survey.passes)


def _steep_points(survey: Survey) -> list[np.ndarray]:
    points = [_steepest_point(survey)] if survey.is_convex_linear_model else []
    points += [point for name, point in survey.points.items() if name != FAR_SIDE]
    distinct = list({point.tobytes(): point for point in points}.values())
    return distinct[:1] if survey.is_large else distinct


def _steepest_point(survey: Survey) -> np.ndarray:
    """A loss of one score bends most at 0, and the cross-entropy where two classes share all probability.

    Samples on one side of the data's main direction then favour the first two classes, and the others the next two.
    """
    samples = vars(survey.first)["A"]
    if samples.shape[1] == len(survey.x0):
        return np.zeros(len(survey.x0))
    direction, largest_score = _find_main_direction(survey, 0, samples.shape[0], SAMPLES)
    return _for_classes(survey, HIGH_SCORE / (largest_score or 1) * direction, [1, 1, -1, -1])


def _along_main_direction(survey: Survey, is_pooled: bool) -> Range:
    offsets = vars(survey.first)["offsets"]
    ends = offsets[[0, -1]] if is_pooled else offsets
    count = max(FEWEST_SAMPLES, SAMPLES // (len(ends) - 1))
    directions = (_find_main_direction(survey, first, last, count)[0] for first, last in itertools.pairwise(ends))
    moves = SHORT * survey.step * _unit(np.array([_for_classes(survey, one, [1, -1]) for one in directions]))
    x = survey.once("steepest point", partial(_steepest_point, survey))
    return _of_secant(survey, is_pooled, x, moves, _gradients_after(survey, x, moves))


def _find_main_direction(survey: Survey, first: int, last: int, count: int) -> tuple[np.ndarray, float]:
    """Take power steps on about so many of these samples.  Return the direction, and their largest score along it."""
    some = vars(survey.first)["A"][first : last : max(1, (last - first) // count)]
    direction = np.ones(some.shape[1])
    for _ in range(STEPS_TO_LARGEST):
        direction = _unit(some.T @ (some @ direction))
    return direction, float(np.abs(some @ direction).max())


def _for_classes(survey: Survey, direction: np.ndarray, signs: list[int]) -> np.ndarray:
    """Return the model whose first classes have these multiples of the direction as their weights."""
    factors = np.zeros(len(survey.x0) // len(direction))
    factors[: len(signs)] = signs[: len(factors)]
    return np.outer(direction, factors).ravel()


def _unit(rows: np.ndarray) -> np.ndarray:
    lengths = np.linalg.norm(rows, axis=-1, keepdims=True)
    return rows / np.where(lengths > 0, lengths, 1)


def _rows(survey: Survey, is_pooled: bool, gradients: np.ndarray) -> np.ndarray:
    return weighted_mean(survey.problem, gradients)[None] if is_pooled else gradients


def _gradients_after(survey: Survey, x: np.ndarray, moves: np.ndarray) -> np.ndarray:
    return survey.compute_gradients(x + (moves[0] if len(moves) == 1 else moves))


def _search(survey: Survey, is_pooled: bool, x: np.ndarray, steps: int) -> Range:
    """Measure secants along the extreme eigenvectors of the Hessian within a Krylov space."""
    length = max(SHORT, math.sqrt(survey.rtol)) * survey.step
    here = _rows(survey, is_pooled, survey.gradients(x))
    rng, steps = np.random.default_rng(0), min(steps, len(x))
    basis, images = np.zeros((2, len(here), steps, len(x)))
    following = _unit(here) / 2 + _unit(rng.standard_normal(len(x)))
    for k in range(steps):
        for _ in range(2):  # one projection leaves rounding errors
            following = following - ((basis[:, :k] @ following[..., None]).swapaxes(1, 2) @ basis[:, :k])[:, 0]
        basis[:, k] = _unit(following)
        images[:, k] = _rows(survey, is_pooled, _gradients_after(survey, x, length * basis[:, k])) - here
        following = _unit(images[:, k]) + NUDGE * rng.standard_normal(len(x))

    hessians = np.nan_to_num(basis @ images.swapaxes(1, 2), posinf=0, neginf=0)
    eigenvalues, eigenvectors = np.linalg.eigh(hessians + hessians.swapaxes(1, 2))
    lowest, highest = ((eigenvectors[:, None, :, k] @ basis)[:, 0] for k in (0, -1))
    moves = [length * highest]
    if not survey.is_large or eigenvalues.min() < 0:
        moves += [length * lowest, survey.step * lowest]  # over a long way, rounding hides less of a small curvature
    ranges = [_of_secant(survey, is_pooled, x, move, _gradients_after(survey, x, move)) for move in moves]
    return Range(min(one.least for one in ranges), max(one.largest for one in ranges))


def _of_secant(survey: Survey, is_pooled: bool, x: np.ndarray, moves: np.ndarray, after: np.ndarray) -> Range:
    """``after`` are the workers' gradients at the end of the moves, of which there is one, or one for each worker."""
    before = survey.gradients(x)
    changes, lengths = _rows(survey, is_pooled, after - before), np.linalg.norm(moves, axis=1)
    error = survey.rounding(x, before) + survey.rounding(x + moves, after)
    least = np.min((np.sum(changes * moves, axis=1) / lengths + error) / lengths)
    largest = np.max((np.linalg.norm(changes, axis=1) - error) / lengths)
    return Range(float(least), float(largest)) if np.isfinite([least, largest]).all() else Range()
