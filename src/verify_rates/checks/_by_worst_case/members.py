"""A few concrete problems in the class of a worst case, on which a step function can run.

``Member`` is such a problem.  It gives the step its operations (the "words", such as ``grad``, ``mean`` and
``compress``) in plain NumPy.  Its functions are quadratic in each coordinate, with one curvature near x* and another
beyond a knee, and a ``Shape`` picks these curvatures and the direction of the errors.

Nothing here knows the tracer, the symbols or the engines, so that runs on these problems can contradict them.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from verify_rates.errors import Unsupported
from verify_rates.solvers.words import World, of_each_worker
from verify_rates.theory._symbolic.assumptions.classes import FunctionClass
from verify_rates.theory._symbolic.assumptions.setting import Setting

Array = NDArray[np.float64]  # (d,) if shared, (n, d) if per-worker
MAX_WORKERS = 10_000
TILT = 3.0  # the workers' gradients at x* where nothing bounds them, over L times the size of the start
KNEE = 0.2  # where the curvature changes, over the size of the start


class Shape(NamedTuple):
    """What tells one member from another.

    Attributes
    ----------
    near, far : curvatures near x* and far from it, from 0 (the least) to 1 (the largest).
        Workers and coordinates take turns.
    error : a message or an inexact step errs along its vector (1), against it (-1), or across it (0).
    eigenvalue : the least (0) or the largest (1) that the mixing matrix may have.
    """

    d: int
    near: Sequence[float]
    far: Sequence[float]
    error: int
    eigenvalue: int


SHAPES = (
    Shape(1, [0], [0], -1, 1),
    Shape(1, [1], [1], 1, 0),
    Shape(1, [1], [0], -1, 1),
    Shape(1, [1, 0], [1, 0], 1, 1),
    Shape(2, [1, 0, 0.5], [0, 1, 0.5], 0, 0),
    Shape(5, [0, 1, 0.1], [0, 1, 0.1], 0, 1),
)


@dataclass(frozen=True)
class Bent:
    """A sum over the coordinates of ``y = x - x*``, with one curvature up to ``|y| = knee`` and another beyond."""

    near: Array
    far: Array
    knee: float
    tilt: Array  # the gradient at x*

    def grad(self, y: Array) -> Array:
        inside = np.clip(y, -self.knee, self.knee)
        return self.near * inside + self.far * (y - inside) + self.tilt

    def value(self, y: Array) -> float:
        inside = np.clip(y, -self.knee, self.knee)
        beyond = y - inside
        terms = self.near * inside * (inside / 2 + beyond) + self.far * beyond**2 / 2 + self.tilt * y
        return float(np.mean(np.sum(terms, axis=-1)))

    def prox(self, v: Array, gamma: float) -> Array:
        v = v - gamma * self.tilt
        edge = self.knee * (1 + gamma * self.near)
        inside = np.clip(v, -edge, edge)
        return inside / (1 + gamma * self.near) + (v - inside) / (1 + gamma * self.far)


@dataclass(frozen=True)
class Box:
    """The indicator function of a cube around x*."""

    radius: float

    def grad(self, y: Array) -> Array:
        return np.full_like(y, self.value(y))

    def value(self, y: Array) -> float:
        return 0.0 if np.abs(y).max() <= self.radius else math.nan

    def prox(self, v: Array, gamma: float) -> Array:
        return np.clip(v, -self.radius, self.radius)


def _function(functions: FunctionClass, L: Array, mu: Array, shape: Shape, size: float, tilt: Array) -> Bent | Box:
    """A member of a class.  L and mu have a row for every worker, or one row."""
    if functions.indicator:
        return Box(float(L.min()) / (2 * math.sqrt(shape.d)) if functions.bounded else 2 * size)
    if functions.linear == "skew":
        raise Unsupported("a skew operator is no gradient")
    near, far = (np.resize(np.array(shares, float), (shape.d, len(L))).T for shares in (shape.near, shape.far))
    if functions.lipschitz:
        steepest = L / math.sqrt(shape.d)
        return Bent(near * steepest / (KNEE * size), 0 * far, KNEE * size, 0 * tilt)
    largest = L if functions.scales else 2 - mu
    if functions.linear:
        far = near
    return Bent(mu + near * (largest - mu), mu + far * (largest - mu), KNEE * size, tilt)


def _workers(setting: Setting) -> tuple[Array, Array]:
    """L and mu of every worker, as columns."""
    groups = [(group.n, group.L, group.mu) for group in setting.groups]
    groups = groups or [(setting.n or 2, setting.L, setting.mu)]
    counts = [n for n, _, _ in groups]
    if sum(counts) > MAX_WORKERS:
        raise Unsupported("too many workers for a quick run")
    constants = np.repeat(np.array([(L, mu) for _, L, mu in groups], float), counts, axis=0)
    return constants[:, :1], constants[:, 1:]


def _tilt(setting: Setting, n: int, d: int, size: float) -> Array:
    """The workers' gradients at x*: they add up to 0, and differ as much as they may."""
    pattern = np.outer(np.resize([1.0, -1.0], n), np.resize([1.0, -0.5], d))
    pattern -= pattern.mean(axis=0)
    if n == 1 or setting.zeta2_sup is not None:
        return 0 * pattern
    length = TILT * float(setting.L) * size if setting.zeta2_star is None else math.sqrt(setting.zeta2_star)
    return length * pattern / math.sqrt(np.sum(pattern**2) / n)


@dataclass
class Member(World):
    """The words on one problem.  Gradients have no noise, and the coins fall as ``script`` says, then heads."""

    setting: Setting
    shape: Shape
    size: float  # the distance of the start to x*
    script: tuple[bool, ...] = ()
    coins: list[bool] = field(default_factory=list)
    probability: float = 1.0
    steepest: float = 0.0  # the largest mean squared gradient so far

    reading = "a guarding run"

    def __post_init__(self) -> None:
        setting, shape, size = self.setting, self.shape, self.size
        L, mu = _workers(setting)
        self.n = len(L)
        self.star = size * np.linspace(0.7, -0.4, shape.d)
        direction = np.linspace(1, 0.5, shape.d)
        self.x0 = self.star + size * direction / np.linalg.norm(direction)
        if setting.zeta2_sup is not None:  # all workers have one function
            L, mu = L.min(keepdims=True), mu.max(keepdims=True)
        tilt = _tilt(setting, self.n, shape.d, size)
        self.terms = {setting.name: _function(setting.functions, L, mu, shape, size, tilt)}
        for name, functions, *constants in setting.others:
            L, mu = (np.full((1, 1), float(constant)) for constant in constants)
            self.terms[name] = _function(functions, L, mu, shape, size, np.zeros((1, shape.d)))

    @property
    def delta(self) -> float:
        return float(self.setting.delta or 1)

    def _rows(self, v: Array) -> Array:
        return np.broadcast_to(v, (self.n, self.shape.d)).copy()

    def _error(self, v: Array) -> Array:
        """For each row a vector as long as it."""
        if self.shape.error:
            return self.shape.error * v
        return np.roll(v, 1, axis=-1) * np.resize([1.0, -1.0], self.shape.d)

    def grad(self, x: Array) -> Array:
        g = self.terms[self.setting.name].grad(self._rows(x) - self.star)
        self.steepest = max(self.steepest, self.sqnorm(g))
        return g

    full_grad = grad

    def grad_pair(self, x: Array, y: Array) -> tuple[Array, Array]:
        return self.grad(x), self.grad(y)

    def grad_of(self, x: Array, of: str) -> Array:
        g = self.grad(x) if of == self.setting.name else self.terms[of].grad(self._rows(x) - self.star)
        return self.mean(g) if x.ndim == 1 and not of_each_worker(of) else g

    def prox(self, v: Array, gamma: float) -> Array:
        return self.prox_of(v, gamma, "", 0.0)

    def prox_of(self, v: Array, gamma: float, of: str, error: float) -> Array:
        term = self.terms[of or self.setting.name]
        y = self._rows(v) - self.star
        # The exact step from a nearby point has an allowed error, because it is nonexpansive.
        nearby = y + error / (1 + error) * self._error(term.prox(y, gamma) - y)
        x = term.prox(nearby, gamma) + self.star
        if self.setting.G2 is not None and term is self.terms[self.setting.name]:
            self.grad(x)
        return x[0] if v.ndim == 1 else x

    def mean(self, v: Array) -> Array:
        return self._rows(v).mean(axis=0)

    def consensus(self, x: Array) -> Array:
        return self.mean(x)

    def spread(self, v: Array) -> Array:
        return self._rows(v)

    def gathered(self, v: Array) -> Array:
        return v.copy()

    def gossip(self, v: Array) -> Array:
        if self.setting.W is not None:
            return np.array(self.setting.W, float) @ v
        eigenvalue = float((self.setting.mixing or (0, 0))[self.shape.eigenvalue])
        return self.mean(v) + eigenvalue * (v - self.mean(v))

    def compress(self, v: Array) -> Array:
        setting = self.setting
        if setting.delta is None or setting.omega is not None or setting.Delta2 is not None or setting.groups:
            return v.copy()
        return v + setting.loss * self._error(v)

    def delay(self, q: Array, v: Array) -> tuple[Array, Array]:
        queue = np.concatenate([q, v[None]])
        return queue[1:], queue[0].copy()

    def chance(self, p: float) -> bool:
        if p in (0, 1):
            return p == 1
        tossed = len(self.coins)
        self.coins.append(self.script[tossed] if tossed < len(self.script) else True)
        self.probability *= p if self.coins[-1] else 1 - p
        return self.coins[-1]

    def other_scripts(self) -> Iterator[tuple[bool, ...]]:
        """The scripts that leave this run at a coin beyond its own script."""
        return ((*self.coins[:k], False) for k in range(len(self.script), len(self.coins)))

    def optimum(self) -> Array:
        return self.star.copy()

    def gap(self, x: Array) -> float:
        return sum(self.gap_of(x, name) for name in self.setting.objective)

    def gap_of(self, x: Array, of: str) -> float:
        if self.setting.G2 is not None:
            self.grad(x)
        return self.terms[of].value(self._rows(x) - self.star)

    def sqnorm(self, v: Array) -> float:
        return self.inner(v, v)

    def inner(self, a: Array, b: Array) -> float:
        return float(np.mean(np.sum(a * b, axis=-1)))
