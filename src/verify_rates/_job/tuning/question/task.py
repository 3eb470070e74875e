"""A task is what the methods race for: a problem with a start, an error measure and a target.

The error is usually the function gap on a convex problem, and else the squared gradient.
The target is a fraction of its first value.  A training task asks for a value of the loss instead.

Runs need none of a theorem's constants.  ``values`` has those that are known, under their usual symbols: L, mu, the
noise sigma2, the heterogeneity zeta2_star and zeta2_sup, and at the start the squared distance D, the gap F0 and the
squared gradient G0.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import NamedTuple, cast

import numpy as np

from verify_rates._job.experiment.caveats import find_in_data
from verify_rates._job.pricing.sample_time import Samples
from verify_rates._support.calls import until_next_call
from verify_rates._support.lists import join_with_and
from verify_rates.errors import Unsupported, UsageError
from verify_rates.problems._data.sharded_problem import Sharded
from verify_rates.problems._digest import fingerprint_of
from verify_rates.problems._gradient_accumulation import accumulated, batches_of_full_pass, with_full_passes
from verify_rates.problems._known_constants import global_constants, unknown
from verify_rates.problems._minimisers import widen_distance
from verify_rates.problems.base import Family, Problem
from verify_rates.solvers._caching.setup_cache import digest_of
from verify_rates.solvers._data_paths import without_options
from verify_rates.solvers._engine.batched_measures import LARGE_DATA
from verify_rates.solvers._engine.plan import Measure
from verify_rates.solvers._losses import LOSSES, HasHeldOut, as_error, rises
from verify_rates.solvers._operators.measures import State
from verify_rates.solvers._worker_weights import weighted_mean
from verify_rates.solvers.oracle import Oracle
from verify_rates.solvers.words import World, grad, mean, spread, sqnorm

NUDGE = 1e-9  # the size of an entry of a start next to the origin; too small to change a constant
VISIBLE_RISE = 0.01  # of the first error or loss
# Tuning takes minutes beyond either size.
WIDE = 1000  # dimensions
MUCH_DATA = 10**6  # stored entries

_shared_fingerprint = until_next_call(fingerprint_of)  # it reads all data, which the methods of a sweep share


class TargetRun(NamedTuple):
    """The run whose last loss is the target: its peak step size and its length."""

    gamma: float
    steps: int


@dataclass(frozen=True)
class Task:
    """What the methods race for.

    Attributes
    ----------
    convex : the class is that of strongly convex functions; otherwise that of smooth ones.
    target : the accuracy, as a fraction of the first error.
    is_hard : it is our own test function, built to be as slow as bounds allow, and not the user's problem.
    remark : what tells it from another problem of the same name.
    allocates : the workers keep the sum of their vectors, and the task is to make their gradients equal.
    is_nudged : the runs start at a random point next to the origin, since some method cannot leave 0 itself.
    error : the name of its measure, unless that is the usual one of its class.
    loss : the value that is to be reached in place of a fraction, if the measure is a loss.  An accuracy is raced as
        the share of wrong answers.
    set_by, target_run : the run that has set this loss, in words and in numbers.
    full_pass : the number of batches that stands for one pass over all samples; inf if that is not on offer.
    x0 : a start in place of the problem's own.
    timed : the samples to which the user's compute time belongs, if a sweep has changed the problem.
    """

    problem: Oracle
    convex: bool
    target: float
    is_hard: bool = False
    remark: str = ""
    allocates: bool = False
    is_nudged: bool = False
    error: str = ""
    loss: float | None = None
    set_by: str = ""
    full_pass: float = math.inf
    target_run: TargetRun | None = None
    x0: tuple[float, ...] = ()
    timed: Samples | None = None

    def with_full_pass(self, counts: Sequence[int]) -> Task:
        """Return the task with exact gradients on offer, if tuning may choose batches that cost as much."""
        full_pass = batches_of_full_pass(self.problem)
        is_on_offer = len(counts) > 1 and full_pass <= max(counts)
        return replace(self, full_pass=full_pass) if is_on_offer else self

    @property
    def name(self) -> str:
        data, _ = without_options(getattr(self.problem, "data", None))
        name = f"{self.problem.name} on {Path(data).name}" if isinstance(data, str | Path) else self.problem.name
        return f"{name} ({self.remark})" if self.remark else name

    @property
    def functions(self) -> str:
        """What the answer calls its class, where that is neither "strongly convex" nor "nonconvex"."""
        if self.is_training:
            return f"{self.problem.d:,} weights"
        constants = self.problem.constants
        if self.convex or is_strongly_convex(self.problem):
            return ""
        if constants.convex or constants.mu >= 0:
            return "convex"
        return "" if math.isfinite(constants.mu) else "not known to be convex"

    @property
    def in_words(self) -> list[str]:
        """Sentences on its data, regulariser and start, and on a constant whose lack changes the question."""
        problem = self.problem
        sentences = [f"The target is the loss that {self.set_by}"] if self.set_by else []
        sentences += self._describe_data()
        if isinstance(problem, Sharded):  # a loss on a data set that is dealt to the workers
            if problem.lam:
                sentences.append(f"The regulariser has the weight lam = {problem.lam:g}")
            margin = getattr(problem, "margin", 0)
            if margin < 0 and problem.start.any():
                sentences.append(f"The start is a wrong classifier, whose mean margin is {margin:g}")
        is_strongly_curved = not self.is_training and problem.constants.mu > 0
        if is_strongly_curved and (missing := unknown(problem, "L_max", "mu_min", "x_star")):
            sentences.append(f"Its distance and its strongly convex bounds need the constants {join_with_and(missing)}")
        return sentences

    def _describe_data(self) -> list[str]:
        """Return sentences on the samples and the batch, and the first warnings about the data."""
        problem = self.problem
        sentences = []
        if data := getattr(problem, "data_read", ""):
            if batch := getattr(problem, "batch", None):
                sentences.append(f"The data are {data}; a batch has {batch} samples")
            elif problem.stochastic:
                sentences.append(f"The data are {data}")
            else:
                sentences.append(f"The data are {data}; the gradients are exact")
        if self.full_pass < math.inf:
            sentences.append(f"B = {self.full_pass} stands for one pass over all samples, whose gradient is exact")
        return sentences + [caveat.text for caveat in find_in_data(problem)]

    @property
    def measure(self) -> str | Measure:
        """The error of the task."""
        if self.allocates:
            return gradient_spread
        return self.error or ("distance" if self.convex else "grad_norm")

    @property
    def is_training(self) -> bool:
        """Whether its measure is a loss, whose least value nobody knows."""
        return self.error in LOSSES

    @property
    def is_accuracy(self) -> bool:
        """Whether its error is the share of wrong answers, which is flat over wide ranges of learning rates."""
        return rises(self.error)

    @property
    def is_large(self) -> bool:
        """Whether its runs take much longer than their prediction."""
        return self.problem.d > WIDE or np.size(getattr(self.problem, "A", ())) > MUCH_DATA

    @property
    def has_costly_errors(self) -> bool:
        """Whether its samples exceed the processor's cache, so that one error costs as much as many steps."""
        return np.size(getattr(self.problem, "A", ())) >= LARGE_DATA

    @cached_property
    def fingerprint(self) -> str | None:
        """A digest of the problem; None if its content is hidden."""
        if isinstance(self.problem, Family):
            return digest_of(self.problem)
        return (_shared_fingerprint if isinstance(self.problem, Problem) else fingerprint_of)(self.problem)

    @property
    def identity(self) -> list[object]:
        """All that its runs depend on, for the keys of the cache.  The target is no part of that."""
        return [self.fingerprint or self.name, self.convex, self.is_hard, self.is_nudged, str(self.full_pass), *self.x0]

    def problem_at(self, batches: int) -> Oracle:
        """Return the problem whose gradients average so many batches."""
        if batches not in self._problems_by_batches:
            is_exact = batches >= self.full_pass
            problem = with_full_passes(self.problem) if is_exact else accumulated(self.problem, batches)
            self._problems_by_batches[batches] = problem
        return self._problems_by_batches[batches]

    @cached_property
    def _problems_by_batches(self) -> dict[int, Oracle]:
        return {}

    def noise_divisor(self, batches: int) -> float:
        """Return the factor by which so many batches lower the variance; inf for a full pass."""
        return batches if batches < self.full_pass else math.inf

    def values_at(self, batches: int) -> dict[str, float]:
        """Return the constants if a gradient averages so many batches."""
        divisor = self.noise_divisor(batches)
        return {name: value / divisor if name == "sigma2" else value for name, value in self.values.items()}

    @cached_property
    def start(self) -> np.ndarray:
        if self.x0:
            if len(self.x0) != self.problem.d:
                raise UsageError(f"x0 must be a vector of {self.problem.d} numbers.")
            return np.array(self.x0)
        if self.is_nudged:
            return NUDGE * np.random.default_rng(0).standard_normal(self.problem.d)
        return np.asarray(getattr(self.problem, "start", np.zeros(self.problem.d)))

    @cached_property
    def first_distance(self) -> float:
        """The squared distance that runs measure at the start.  The D of bounds also allows for the error of x*."""
        return float(np.sum((self.start - self.problem.constants.x_star) ** 2))

    @cached_property
    def first_loss(self) -> float:
        """The error of a training task at its start."""
        return self._first_value if self.error == "loss" else self.held_out_error(self.start)

    def held_out_error(self, x: np.ndarray) -> float:
        """Return the share of wrong answers at this point if the task has an accuracy, and else the held-out loss."""
        if self.is_accuracy:
            return as_error(self.error, getattr(self.problem, f"_{self.error}")(x))
        return float(cast(HasHeldOut, self.problem).held_out_value(x))

    @cached_property
    def first_gradient(self) -> float:
        """The squared gradient at the start."""
        return float(np.sum(weighted_mean(self.problem, self.problem.grads(self.start)) ** 2))

    def has_higher_loss(self, models: Sequence[np.ndarray]) -> bool:
        """Return whether the loss of these models, or of their workers' means, is often visibly above the first.

        A search would push the mean loss just up to any limit, so its standard deviation counts too.
        """
        points = [model if model.ndim == 1 else model.mean(axis=0) for model in models]
        if not np.isfinite(points).all():
            return True
        with np.errstate(all="ignore"):
            losses = np.array([self.problem.value(np.asarray(point, float)) for point in points])
            return not losses.mean() + losses.std() <= self._first_value + VISIBLE_RISE * abs(self._first_value)

    @cached_property
    def _first_value(self) -> float:
        return float(self.problem.value(self.start))

    def require_gradient(self) -> None:
        if not 0 < self.first_gradient < math.inf:
            raise UsageError(f"{self.problem.name} has no gradient at its start, so there is no accuracy to reach.")

    @property
    def smoothness(self) -> float | None:
        """The largest L of a worker, if that is known.  Unlike ``values``, it needs no minimiser."""
        L = global_constants(self.problem).L_max
        return float(L) if L is not None and math.isfinite(L) else None

    @cached_property
    def values(self) -> dict[str, float]:
        """The constants of the problem that are known and finite, by their symbols."""
        problem, constants = self.problem, self.problem.constants
        values = {
            "n": problem.n,
            "d": problem.d,
            "L": constants.L_max,
            "sigma2": constants.sigma2_sup if problem.stochastic else 0.0,
            "zeta2_sup": constants.zeta2_sup,
            "G0": self.first_gradient,
        }
        if math.isfinite(constants.f_star[0]):
            values["F0"] = problem.value(self.start) - constants.f_star[0]
        if self.allocates:
            values["Z0"] = np.sum(problem.grads(self.start).var(axis=0))
        if self.convex:
            distance = widen_distance(problem, self.first_distance)
            values |= {"mu": constants.mu_min, "zeta2_star": constants.zeta2_star, "D": distance}
        return {name: float(value) for name, value in values.items() if value is not None and math.isfinite(value)}

    def gradient_descent_steps(self, gamma: float, eps: float) -> float:
        """Estimate the steps in which exact gradient steps of this size reach the accuracy on the hard function.

        That is ``log(1/target)/(2 gamma mu)`` with strong convexity, and else ``F0/(gamma eps)``.
        """
        if self.convex:
            return math.log(1 / self.target) / (2 * gamma * self.values["mu"])
        first_gap = self.values.get("F0", self.values["G0"] / self.values.get("L", 1.0))
        return first_gap / (gamma * eps)


def gradient_spread(s: State, w: World, h: object) -> float:
    """Return ``mean_i ||g_i - mean g||^2`` for the workers' own gradients.  It is 0 at the best allocation.

    It is written like a method's step: ``s`` is the state, and ``spread`` gives the mean back to every worker.
    """
    g = grad(w, s.x)
    return sqnorm(w, g - spread(w, mean(w, g)))


def describe_problem(problem: Oracle) -> dict[str, object] | None:
    """Return the name and the options that make the problem again; None if it cannot be written down."""
    try:
        return problem.describe() if isinstance(problem, Problem) else None
    except Unsupported:
        return None


def is_strongly_convex(problem: Oracle) -> bool:
    """Return whether every worker's function is strongly convex, and the minimiser is known."""
    constants = problem.constants
    return bool(constants.convex and constants.mu_min > 0 and constants.x_star is not None)
