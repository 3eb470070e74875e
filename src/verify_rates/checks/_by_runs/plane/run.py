"""The error of a run in the plane after each step.

With noise the gradients must be linear as far as the run can get.  The workers' mean then moves like one worker with
1/n of the variance, and the expected error follows from its second moments.
"""

import math
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.checks._base.plane_functions import Plane
from verify_rates.checks._by_runs.plane.steps import EqualWorkers, Table, places_of, state_from, table_of
from verify_rates.errors import Unsupported
from verify_rates.theory._quadratic.parabolas import Measure, Run, TooLarge

with later():
    from verify_rates.checks._by_runs.plane import kernels

CHUNK = 2**13  # steps whose arrays fit into the cache
MOST_STEPS = 10**8
MOST_COEFFICIENTS = 8e8  # in all steps of a run: about five seconds


class Stretch(NamedTuple):
    """The errors, as they are taken, after these numbers of steps.  No call so far was further out than ``reach``."""

    steps: np.ndarray
    errors: np.ndarray
    reach: float


class _Measuring(EqualWorkers):
    """The words of a measure, on many states at once."""

    def __init__(self, plane: Plane, delta: float) -> None:
        self.plane = plane
        self.delta = delta

    def grad(self, x: np.ndarray) -> np.ndarray:
        return self.plane.first.gradient(x)

    full_grad = grad

    def grad_of(self, x: np.ndarray, of: str) -> np.ndarray:
        return self.plane.terms[of].gradient(x)

    def optimum(self) -> np.ndarray:
        return np.zeros(1, complex)

    def gap(self, x: np.ndarray) -> np.ndarray:
        return self.plane.gap(x)

    def gap_of(self, x: np.ndarray, of: str) -> np.ndarray:
        return self.plane.terms[of].value(x)

    def inner(self, a: np.ndarray, b: np.ndarray) -> np.ndarray:
        return a.real * b.real + a.imag * b.imag

    def sqnorm(self, v: np.ndarray) -> np.ndarray:
        return self.inner(v, v)


def _measured(measure: Measure, run: Run, plane: Plane, states: np.ndarray) -> np.ndarray:
    try:
        values = measure(state_from(run, iter(states)), _Measuring(plane, run.delta), run.constant_hyper)
    except (TypeError, AttributeError) as error:
        raise Unsupported(f"the measure does not take many states at once: {error}") from None
    return values + np.zeros(states.shape[1])


def _start(run: Run, plane: Plane) -> np.ndarray:
    state = [plane.x0 * (field in run.method.start) for field in places_of(run)]
    return np.array(state + [0.0] * len(state) * (run.take == "average_iterate"), complex)


def at_the_start(measure: Measure, run: Run, plane: Plane) -> float:
    return float(_measured(measure, run, plane, _start(run, plane)[:, None])[0])


class _Noise:
    """The second moments of the state, and sure bounds on its vectors."""

    def __init__(self, plane: Plane, start: np.ndarray) -> None:
        self.plane = plane
        self.moments = np.outer(start, start)
        self.limits = np.abs(start)

    def follow(self, table: Table, bowls: np.ndarray, states: np.ndarray) -> float:
        plane, size, calls = self.plane, len(states), len(table.oracles)
        moments = np.eye(size + calls, dtype=complex) * (plane.sigma2 / plane.n)
        moments[:size, :size] = self.moments
        limits = np.append(self.limits, [math.sqrt(plane.sigma2)] * calls)
        reach = kernels.follow_moments(*table, bowls, states, moments, limits)
        self.moments, self.limits = moments[:size, :size], limits[:size]
        return reach if plane.n == 1 else math.inf  # the mean says nothing about single workers


def _states(run: Run, plane: Plane) -> Iterator[tuple[np.ndarray, np.ndarray, float]]:
    """Some times, the states at these and at the next one, and the reach so far."""
    state = _start(run, plane)
    bowls = np.array(list(plane.terms.values()), float)
    noise = _Noise(plane, state) if plane.sigma2 else None
    reach = abs(plane.x0)
    for first in range(0, run.steps, CHUNK):
        times = np.arange(first, min(first + CHUNK, run.steps), dtype=float)
        table = table_of(run, list(plane.terms), len(state), times)
        if run.steps > min(MOST_STEPS, MOST_COEFFICIENTS / table.rows[0].size / (2 if noise else 1)):
            raise TooLarge(f"a run of {run.steps:,} steps takes too long")
        states = np.empty((len(state), len(times) + 1), complex)
        states[:, 0] = state
        reach = max(reach, noise.follow(table, bowls, states) if noise else kernels.follow(*table, bowls, states))
        state = states[:, -1]
        last = noise.limits if noise else np.abs(state)
        reach = max([reach, *(size for size, field in zip(last, places_of(run), strict=False) if field == "x")])
        if noise and not reach <= plane.linear_within:
            raise Unsupported("noise may carry the run to where the gradient is not linear")
        yield times, states, reach


def stretches(run: Run, plane: Plane) -> Iterator[Stretch]:
    """The whole run, a few thousand steps at a time.  An error is NaN if a step before it had no result."""
    least, total = math.inf, 0.0
    for times, states, reach in _states(run, plane):
        steps = times + 1
        if run.take == "average_iterate":
            yield Stretch(
                steps, _measured(run.measure, run, plane, states[len(states) // 2 :, 1:] * (1 / steps)), reach
            )
            continue
        values = _measured(run.measure, run, plane, states)
        if run.take == "best":
            errors = np.minimum(np.minimum.accumulate(values)[1:], least)
            least = errors[-1]
        elif run.take == "mean":
            sums = total + np.cumsum(np.where(times.astype(int) % run.every, 0.0, values[:-1]))
            total, errors = sums[-1], sums / np.ceil(steps / run.every)
        else:
            errors = values[1:]
        yield Stretch(steps, errors, reach)
