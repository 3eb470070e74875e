"""The constants that one run meets on its way to the target.

The variances and the compressor's loss are those of ``estimates.py``.  The curvatures are not the largest ones, but
those in the directions that matter.  With the change dx of the models in one step, and that of their gradients dg,

    along the steps   ||dg||^2 / <dg, dx>,  and without convexity ||dg|| / ||dx||,
    towards x*        2 (f - f*) / ||x - x*||^2,  and without convexity ||grad f||^2 / (2 (f - least f of the run)).

Ratios are geometric means over the run, and variances are plain means.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from verify_rates._guarantees.estimates import RepeatedRun, variances
from verify_rates.solvers._engine.history import History, Setup
from verify_rates.solvers.oracle import Oracle

STOPS = 16
FAR_FROM_LEAST = 10  # times the least gap; nearer to the run's least value, that stands badly for the minimum


class MetConstants(NamedTuple):
    """A constant is NaN if the run does not show it.  ``errors`` are those at the end, by their measures."""

    lost: float
    sigma2: float
    zeta2: float
    L: float
    mu: float
    travelled: float
    errors: dict[str, float]


class _Point(NamedTuple):
    value: float
    grad_norm: float
    distance: float


@np.errstate(all="ignore")
def measure_constants(trial: History, setup: Setup, steps: int, *, is_convex: bool, is_pooled: bool) -> MetConstants:
    """Repeat the trial's run for so many steps.  If the class ``is_pooled``, it is that of the mean gradient."""
    problem, run = setup.problem, RepeatedRun(trial, setup, steps)
    lost, spreads, curvatures, points = [], [], [], []
    for step, following in run.stretches(STOPS):
        before = np.array(run.models, float)
        spreads.append(variances(problem, before.mean(axis=0)))
        points.append(_look_at(problem, before.mean(axis=0)))
        run.advance(step + 1)
        curvatures.append(_curvature_between(problem, before, run.models, is_convex=is_convex, is_pooled=is_pooled))
        run.advance(following)
        lost.append(run.lost)

    model = run.models.mean(axis=0, dtype=float)
    last = _look_at(problem, model)
    values, grad_norms, distances = np.array([*points, last]).T
    if is_convex:
        mu = _geometric_mean(2 * (values - problem.constants.f_star[0]) / distances)
    else:
        gaps = values - values.min()
        mu = _geometric_mean((grad_norms / (2 * gaps))[gaps > FAR_FROM_LEAST * np.sort(gaps)[1]])
    sigma2, zeta2 = map(float, np.mean(spreads, axis=0))
    is_contractive = np.nanmax([0, *lost]) < 1
    gap = last.value - problem.constants.f_star[0]
    return MetConstants(
        lost=1 - _geometric_mean(1 - np.array(lost)) if is_contractive else _geometric_mean(lost),
        sigma2=sigma2 / problem.n if is_pooled else sigma2,
        zeta2=zeta2,
        L=_geometric_mean(curvatures),
        mu=mu,
        travelled=float(np.sum((model - setup.x0) ** 2)),
        errors={"function_gap": gap, "grad_norm": last.grad_norm, "distance": last.distance},
    )


def _look_at(problem: Oracle, x: np.ndarray) -> _Point:
    x_star = problem.constants.x_star
    distance = math.nan if x_star is None else float(np.sum((x - x_star) ** 2))
    return _Point(problem.value(x), float(np.sum(problem.grads(x).mean(axis=0) ** 2)), distance)


def _curvature_between(problem: Oracle, x: np.ndarray, y: np.ndarray, *, is_convex: bool, is_pooled: bool) -> float:
    """Return NaN if the models have not moved, as in the first steps of a delayed method."""
    x, y = (np.asarray(models[0] if len(models) == 1 else models, float) for models in (x, y))
    dg = problem.grads(y) - problem.grads(x)
    dg = dg.mean(axis=0) if is_pooled else dg
    dx = np.broadcast_to(y - x, dg.shape)
    return float(np.sum(dg**2) / np.sum(dg * dx) if is_convex else np.sqrt(np.sum(dg**2) / np.sum(dx**2)))


def _geometric_mean(ratios: Sequence[float] | np.ndarray) -> float:
    logarithms = [math.log(ratio) for ratio in ratios if 0 < ratio < math.inf]
    return math.exp(np.mean(logarithms)) if logarithms else math.nan
