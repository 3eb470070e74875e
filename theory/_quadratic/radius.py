"""How far from x* a run on parabolas can get, whatever its noise and its workers' coins show.

The step runs on affine forms in unknowns between -1 and 1.  A gradient is its linear part plus a new unknown for every
worker, which covers the noise and the kink.  A half's mean of such unknowns is one more unknown.
"""

import math

import numpy as np

from verify_rates.solvers.method import at
from verify_rates.solvers.words import Kind
from verify_rates.theory._quadratic.forms import OFFSET, Form, QuadraticWorld
from verify_rates.theory._quadratic.parabolas import Run, TooLarge

OWN = "own"
FIRST_CAPACITY = 8  # unknowns of a worker, besides one for each step
MAX_COEFFICIENTS = 2e7  # steps times unknowns
ROUNDING = 1e-9  # relative


class _Full(Exception):
    """The run has more unknowns than the forms have room for."""


class _Ranges(QuadraticWorld):
    """A coefficient has a row for each half, or one row if all workers share it, and a column for each unknown."""

    reading = "the range of a run"

    def __init__(self, run: Run, capacity: int) -> None:
        super().__init__(lam=None, mixing=run.problem.mixing)
        self.problem = run.problem
        self.delta = run.delta
        self.capacity = capacity
        self.weights = np.array(self.problem.sizes) / self.problem.n
        self.furthest = 0.0

    def size(self, v: Form) -> np.ndarray:
        """The largest absolute value in each half."""
        size = np.zeros((len(self.weights), 1))
        for coefficients in (*v.mean.values(), *(v.dev or {}).values()):
            size = size + np.abs(coefficients).sum(axis=1, keepdims=True)
        return size

    def visit(self, x: Form) -> np.ndarray:
        distance = self.size(x)
        self.furthest = float(np.max(distance, initial=self.furthest))
        return distance

    def _unknown(self, size: np.ndarray, shared: bool = False) -> Form:
        if not size.any():
            return Form({}, {})
        if self.calls == self.capacity:
            raise _Full
        coefficients = np.zeros((len(size), self.capacity))
        coefficients[:, self.calls] = size[:, 0]
        self.calls += 1
        return Form({"shared": coefficients[:1]}) if shared else Form({}, {OWN: coefficients})

    def _gradient(self, x: Form, sigma2: float) -> Form:
        problem, distance = self.problem, self.visit(x)
        high = np.array([[problem.high], [problem.low]])[: len(self.weights)]
        low = np.full_like(high, problem.low) if problem.kinked else high
        if distance.max() > problem.box:
            low = np.full_like(high, problem.outside)
        offsets = Form({OFFSET: np.array(problem.offsets())[:, None]}, {})
        rest = self._unknown((high - low) / 2 * distance + math.sqrt(sigma2))
        return Form(x.mean, x.dev or {}) * ((high + low) / 2) + offsets + rest

    def grad(self, x):
        return self._gradient(x, self.problem.sigma2)

    def full_grad(self, x):
        return self._gradient(x, 0.0)

    def grad_pair(self, x, y):
        return self.grad(x), self.grad(y)

    def mean(self, v):
        weights = self.weights[:, None]
        shared = Form({name: (weights * rows).sum(axis=0, keepdims=True) for name, rows in v.mean.items()})
        halves = weights * v.dev[OWN] if v.dev else ()
        return shared + Form({f"mean of half {half}": row[None] for half, row in enumerate(halves)})

    def gossip(self, v):
        return v * self.mixing + self.spread(self.mean(v)) * (1 - self.mixing)

    def each(self, p, a, b):
        """Any value between the two."""
        return a if p >= 1 else (a + b) / 2 + self._unknown(self.size(a - b) / 2, shared=a.dev is None)

    def compress(self, v):
        scaled = v * self.problem.scale
        message = self.each(0.5, scaled, v) if self.problem.one_sided else self.each(self.problem.sent, scaled, v * 0)
        return message + Form({OFFSET: np.array([[self.problem.bias]])}, {})

    def chance(self, p):
        return bool(p >= 1) if p >= 1 or p <= 0 else self.refuse("chance", "it follows one branch")


def radius_of(run: Run) -> float:
    """A distance from x* that no model and no point of a gradient exceeds.

    Raises Unsupported if the step is not linear or branches on a coin, and TooLarge.

    >>> from verify_rates.solvers.measures import distance
    >>> from verify_rates.solvers.method import get_method
    >>> from verify_rates.theory._quadratic.parabolas import Parabolas
    >>> gd = get_method("gd")
    >>> round(radius_of(Run(gd, gd.hypers(gamma=0.5), Parabolas(n=3, sigma2=4.0), 2, distance)), 6)
    1.5
    """
    capacity = FIRST_CAPACITY + run.steps if run.problem.sigma2 else FIRST_CAPACITY
    while capacity * run.steps <= MAX_COEFFICIENTS:
        try:
            return _furthest(run, _Ranges(run, capacity)) * (1 + ROUNDING)
        except _Full:
            capacity = 2 * max(capacity, run.steps)
    raise TooLarge(f"the range of {run.steps} random steps takes too long")


def _furthest(run: Run, world: _Ranges) -> float:
    def zero(kind: Kind) -> Form | tuple[Form | tuple, ...]:
        if kind.is_queue:
            return (zero(kind.item),) * getattr(run.hyper, "tau", 0)
        return Form({}, None if kind is Kind.SHARED else {})

    state = run.method.initial(world, Form({OFFSET: np.array([[float(run.problem.x0)]])}), zero)
    world.visit(state.x)
    with np.errstate(all="ignore"):
        for t in range(run.steps):
            state = run.step(state, world, at(run.hyper, t), t)
            world.visit(state.x)
    return math.inf if math.isnan(world.furthest) else world.furthest
