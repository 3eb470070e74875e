"""What a few steps on arrays show about a method, whatever its parameters are called.

The *subject* is the method with its problem, and a *choice* gives values to its tuned settings.  The *lag* is the
number of steps until a gradient has reached every worker.  ``has_momentum`` gives the method a gradient at the start
alone, and asks whether the model still moves on between 4 and 6 lags.  ``is_plain_sgd`` runs it beside SGD on a
quadratic, with the same noise, for a tiny and a huge L, and asks whether both end at the same point.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from types import ModuleType
from typing import cast

import numpy as np

from verify_rates._compare.question.messages import Messages
from verify_rates._compare.question.settings import BATCHES, BUFFER, SHARE, Choice, Settings, hyper_of
from verify_rates._compare.question.task import Task
from verify_rates._compare.runs.runner import FEW_STEPS, Runner
from verify_rates._compare.runs.subject import SGD, Subject
from verify_rates.errors import Unsupported, UsageError
from verify_rates.problems import get_problem
from verify_rates.problems._accumulated import is_noisy
from verify_rates.problems._known import NOTHING_KNOWN
from verify_rates.solvers._traced.clock import clock_of
from verify_rates.solvers.method import get_method
from verify_rates.solvers.oracle import Oracle

DIMENSION = 8
GAMMA = 0.125
STEPS = 12
FAR_AWAY = 1e3  # in each entry of a start, so that clipping shows
SCALES = (2.0**-20, 2.0**20)  # of L, so that a limit on the step size or on a gradient shows
FLAT = 0.01  # mu over L
LAGS = (4, 6)  # after the first so many, only momentum still moves a model
ROUNDING = 1e-9


@dataclass
class _Impulse:
    """A problem whose gradient is 1 at the start, and 0 everywhere else."""

    n: int
    d: int = DIMENSION
    name = "impulse"
    stochastic = False
    constants = NOTHING_KNOWN

    def grads(self, x: np.ndarray, gens: object = None, xp: ModuleType = np) -> np.ndarray:
        return np.broadcast_to(x == 0, (self.n, self.d)).astype(float)


def has_momentum(subject: Subject, choice: Choice) -> bool:
    """Whether one gradient still moves the model long after it has reached every worker."""
    runner = _uncompressed(subject)
    counts = {one.name: subject.mildest[one.name] for one in subject.entry.settings if one.when_off}
    settings = _of_probe(subject, choice | counts | _of_all_workers(subject))
    task = Task(cast(Oracle, _Impulse(subject.task.problem.n)), convex=False, target=1.0)
    try:
        early, late = (runner.moves(task, settings, GAMMA, lags * runner.lag(settings)).mean() for lags in LAGS)
    except (Unsupported, UsageError, AttributeError):  # the step asks for more than gradients
        return False
    return bool(early and late / early > 1 + ROUNDING)


def is_plain_sgd(subject: Subject, choice: Choice) -> bool:
    """Whether it takes the steps of SGD at this choice, at all times and with the same noise."""
    compresses = subject.messages and not (subject.messages.is_sparse and choice[SHARE] == 1)
    settings = _of_probe(subject, choice)
    if compresses or subject.runner.lag(settings) > 1 or subject.full_gradient_batches > 1:
        return False
    method = subject.entry.method
    clock = clock_of(method.program, method.hyper(**hyper_of(settings), gamma=GAMMA))
    steps = STEPS + max(clock.turns, default=0) + 2 * clock.period
    if clock.drifts or steps > FEW_STEPS or subject.entry.tosses_coins:
        return False
    return all(_moves_like_sgd(subject, settings, steps, L) for L in SCALES)


def _of_probe(subject: Subject, choice: Choice) -> Settings:
    return {name: value for name, value in subject.complete(choice).items() if name not in (SHARE, BATCHES)}


def _of_all_workers(subject: Subject) -> Settings:
    """The first gradient of a slow worker would look like momentum."""
    return {BUFFER: subject.task.problem.n} if subject.entry.is_asynchronous else {}


def _moves_like_sgd(subject: Subject, settings: Settings, steps: int, L: float) -> bool:
    n = subject.task.problem.n
    errors = {"zeta2_star": L**2 * (n > 1), "sigma2": L**2 * is_noisy(subject.task.problem)}
    task = Task(get_problem("quadratic", n=n, d=DIMENSION, L=L, mu=FLAT * L, **errors), convex=True, target=1.0)
    of_sgd = Runner(get_method(SGD), "distance", "last", seed=subject.plan.seed)
    expected = of_sgd.moves(task, {}, GAMMA / L, steps, away=FAR_AWAY)
    try:
        own = _uncompressed(subject).moves(task, settings, GAMMA / L, steps, away=FAR_AWAY)
    except (Unsupported, UsageError):
        return False
    return np.allclose(own, expected, rtol=ROUNDING, atol=0)


def _uncompressed(subject: Subject) -> Runner:
    runner = subject.runner
    messages = runner.messages and Messages.of("identity", DIMENSION)
    return replace(runner, messages=messages, options={**runner.options, "engine": "numpy"})
