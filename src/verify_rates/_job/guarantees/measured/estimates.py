"""Estimates of L, sigma2, zeta2 and the compressor's error at some points of a run.

``along`` repeats the run of the first seed, and stops at evenly spaced steps.  At the workers' mean model x it measures

    L       the largest curvature of any worker's function near x, by power iteration on differences of gradients,
    sigma2  mean_i E||g_i - grad f_i(x)||^2, for the stochastic gradients g_i,
    zeta2   mean_i ||grad f_i(x) - grad f(x)||^2.

Up to the next stop, it also adds up ``||C(v) - v||^2`` and ``||v||^2`` over all messages v of the compressor C.
``explanation/`` takes the same run, variances and losses.
"""

import math
from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise
from types import ModuleType
from typing import NamedTuple, cast

import numpy as np

from verify_rates._job.experiment.runs import plan_of
from verify_rates._support.progress import doing
from verify_rates.problems._gradient_accumulation import accumulated
from verify_rates.problems.checks import SEGMENT, _normalised
from verify_rates.solvers._engine.arrays import Run
from verify_rates.solvers._engine.engine_choice import Float32
from verify_rates.solvers._engine.history import History, Setup
from verify_rates.solvers._engine.preparation import require_room_for_rows
from verify_rates.solvers._engine.tensor_operations import world_for
from verify_rates.solvers._tensors import shapes_of
from verify_rates.solvers.oracle import Compressor, Oracle

POWER_STEPS = 20
DRAWS = 32  # stochastic gradients at each point
FIXED_SAMPLES = 512  # of each worker; they stand for all its data in the curvature of a model


class Estimate(NamedTuple):
    """At the mean model of one step."""

    step: int
    L: float  # of the worker with the largest curvature
    sigma2: float
    zeta2: float
    lost: float  # ||C(v) - v||^2 / ||v||^2 of all messages up to the next point; NaN if there were none


class _Watched:
    """A compressor that adds up the squares of what it gets and of what it loses."""

    def __init__(self, compressor: Compressor | None) -> None:
        self.compressor = compressor
        self.given = 0.0
        self.lost = 0.0

    def __getattr__(self, name: str) -> object:
        return getattr(self.compressor, name)

    def __call__(self, v: np.ndarray, gens: list[np.random.Generator], xp: ModuleType = np) -> np.ndarray:
        assert self.compressor is not None
        messages = self.compressor(v, gens, xp)
        self.given += float(np.sum(np.square(v)))
        self.lost += float(np.sum(np.square(messages - v)))
        return messages


class RepeatedRun:
    """The first seed's run of a history, made again on arrays for so many steps."""

    def __init__(self, history: History, setup: Setup, steps: int) -> None:
        self._run = _first_run(history, setup, steps)
        self._steps, self.problem = steps, setup.problem

    def stretches(self, count: int) -> Iterator[tuple[int, int]]:
        """Yield the first and the last step of so many even stretches, unless the run diverges on the way."""
        for step, following in pairwise(sorted({k * self._steps // count for k in range(count + 1)})):
            if self._run.out.diverged:
                return
            doing(f"measuring at step {step} of {self._steps}", step / self._steps)
            self._watched = _Watched(self._run.plan.compressor)
            self._run.world.compressor = cast(Compressor, self._watched)
            yield step, following

    def advance(self, step: int) -> None:
        self._run.advance(step)

    @property
    def models(self) -> np.ndarray:
        """(n, d) or (1, d).  The next step may change them in place."""
        return np.atleast_2d(self._run.plan.split(self._run.out.final)["x"])

    @property
    def lost(self) -> float:
        """``||C(v) - v||^2 / ||v||^2`` of the messages in this stretch so far; NaN if there were none."""
        return self._watched.lost / self._watched.given if self._watched.given else math.nan


def along(history: History, setup: Setup, points: int) -> Iterator[Estimate]:
    """Repeat the first seed's run on arrays, and stop at evenly spaced steps, as long as its numbers are finite."""
    run = RepeatedRun(history, setup, int(history.steps[-1]))
    for step, following in run.stretches(points):
        x = run.models.mean(axis=0, dtype=float)
        with np.errstate(all="ignore"):
            L = _curvature(setup.problem, x)
            sigma2, zeta2 = variances(setup.problem, x)
        if not math.isfinite(L + sigma2 + zeta2):
            return
        run.advance(following)
        yield Estimate(step, L, sigma2, zeta2, run.lost)


def _first_run(history: History, setup: Setup, steps: int) -> Run:
    settings = history.settings
    if "x" not in setup.method.kinds:
        raise setup.method.lacks("x")
    delays = setup.options.get("delays")
    plan = plan_of(setup, steps, x0=setup.x0, every=steps, sampled=settings.get("sampled"), delays=delays)
    xp = np if settings["dtype"] == "float64" else Float32(np)
    plan = replace(plan, idle_round=0)  # the estimates read all workers' models, also within a round
    require_room_for_rows(plan, of_all=True)
    return Run(plan, (settings["seed"], settings["trials"][0]), xp, world_for)


def fixed_batches(problem: Oracle) -> int:
    """How many batches stand for a worker's data; 0 if exact gradients are cheap enough."""
    batch = getattr(problem, "batch", None)
    return math.ceil(FIXED_SAMPLES / batch) if batch and shapes_of(problem) else 0


def _curvature(problem: Oracle, x: np.ndarray) -> float:
    """The largest ``||grad f_i(y) - grad f_i(x)|| / ||y - x||`` that power iteration finds for y near x."""
    batches = fixed_batches(problem)
    sampled = accumulated(problem, batches or 1)

    def gradients(points: np.ndarray) -> np.ndarray:
        return sampled.grads(points, np.random.default_rng(1).spawn(problem.n) if batches else None)

    here = gradients(x)
    length = SEGMENT * (1 + np.linalg.norm(x))
    slopes = np.random.default_rng(0).standard_normal((problem.n, problem.d))
    ratios = []
    for _ in range(POWER_STEPS):
        slopes = (gradients(x + length * _normalised(slopes)) - here) / length
        ratios.append(np.linalg.norm(slopes, axis=1).max())
    return float(np.max(ratios))


def variances(problem: Oracle, x: np.ndarray) -> tuple[float, float]:
    """``mean_i E||g_i - grad f_i||^2`` and ``mean_i ||grad f_i - grad f||^2``."""
    if not problem.stochastic:
        return 0.0, float(problem.grads(x).var(axis=0).sum())
    gens = np.random.default_rng(2).spawn(problem.n)
    means = np.zeros((problem.n, problem.d))
    squares = 0.0
    for count in range(1, DRAWS + 1):  # Welford's update, since the draws of a large model do not fit together
        deviation = problem.grads(x, gens) - means
        means += deviation / count
        squares += float(np.sum(deviation**2)) * (1 - 1 / count)
    sigma2 = squares / (DRAWS - 1) / problem.n
    if not fixed_batches(problem):
        return sigma2, float(problem.grads(x).var(axis=0).sum())
    of_the_noise = sigma2 / DRAWS * (1 - 1 / problem.n)
    return sigma2, max(0.0, float(means.var(axis=0).sum()) - of_the_noise)
