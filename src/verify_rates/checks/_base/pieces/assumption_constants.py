"""The constant of a paper's own assumption: the supremum over x of a function that is written like a measure.

Usually that function is a quadratic form in x, in the gradients at x and at x*, and in their noise, plus multiples of
the gap.  It is then a quadratic between any two knots, in each coordinate, and its supremum is known for sure.
A vector is the sum of a shared part and a deviation from the workers' mean, and these are orthogonal in the mean.
For a single worker they are not, and its deviation is a multiple of their root mean square.
Any other function is only tried at many points.
"""

import functools
import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from numbers import Real
from typing import NamedTuple, Self, cast

import numpy as np
from numpy import ndarray

from verify_rates.checks._base.pieces.functions import MIDDLE, OUTER, OUTWARDS, Pieces
from verify_rates.checks._base.pieces.problem import Small
from verify_rates.checks._base.pieces.world import Number, Sampling, SideBySide
from verify_rates.errors import Unsupported
from verify_rates.solvers.words import World
from verify_rates.theory._paper_assumptions import Assumption
from verify_rates.theory._quadratic.parabolas import Parabolas
from verify_rates.theory.claims import Claim

X, GRADIENT, AT_OPTIMUM, NOISE = "x", "gradient", "gradient at x*", "noise"
ONE, GAP = "1", "gap"
ROUNDING = 1e-12  # of a sum, relative to the sizes of its summands
DISTANCES = 10.0 ** np.arange(-4, 8.1, 0.25)  # of the points of an estimate, relative to the last knot
FAR, SETTLED = 8, 1.01  # an estimate is finite if the last few distances raise it by less than this factor


class Workers(NamedTuple):
    """What an assumption can see.  ``w2`` is the sum of the squared weights.

    If it is about one worker, ``kind`` is 1 or 2, and ``weight`` is that worker's.
    With a ``growth`` of the noise, the workers must have one function, or equal weights and the ``kind`` 0.
    """

    functions: Pieces
    w2: Number
    sigma2: Number
    mixing: Number
    is_sum: bool
    kind: int = 0
    weight: Number = 0.0
    growth: Number = 0.0

    @np.errstate(all="ignore")
    def scale(self, atom: _Atom) -> Number:
        """The worker's own part over the one that ``_line`` gives."""
        if not (self.kind and atom.is_deviation) or atom.name == NOISE:
            return 1.0
        share = self.functions.share
        odds = np.where(share < 1, np.sqrt((1 - share) / share), 1.0)
        return odds if self.kind == 1 else -1 / odds

    def covariance(self, a: _Atom, b: _Atom) -> Number:
        """Of two parts of the same noise, if that has the variance 1."""
        weight = self.weight if self.kind else self.w2
        return (self.w2, weight - self.w2, 1 - 2 * weight + self.w2)[a.is_deviation + b.is_deviation]


class _Atom(NamedTuple):
    name: str
    is_deviation: bool = False
    call: int = 0  # each call of a gradient has its own noise


@dataclass(frozen=True, eq=False)
class _Sum[Key]:
    """A linear combination.  Every other operation raises TypeError."""

    parts: Mapping[Key, Number]

    __array_ufunc__ = None

    def __add__(self, other: object) -> Self:
        if isinstance(other, Real | ndarray) and isinstance(self, _Measured):
            other = _Measured({ONE: cast(Number, other)})
        if not isinstance(other, type(self)):
            return NotImplemented
        keys = {**self.parts, **other.parts}
        return type(self)({key: self.parts.get(key, 0.0) + other.parts.get(key, 0.0) for key in keys})

    def __mul__(self, factor: Number) -> Self:
        if not isinstance(factor, Real | ndarray):
            return NotImplemented
        return type(self)({key: factor * weight for key, weight in self.parts.items()})

    __radd__, __rmul__ = __add__, __mul__

    def __neg__(self) -> Self:
        return self * -1.0

    def __sub__(self, other: Self) -> Self:
        return self + -other

    def __rsub__(self, other: Number) -> Self:
        return -self + other

    def __truediv__(self, divisor: Number) -> Self:
        return self * (1 / divisor)

    def __bool__(self) -> bool:
        raise TypeError("a form is neither true nor false")

    def __eq__(self, other: object) -> bool:
        raise TypeError("forms cannot be compared")


class _Vector(_Sum[_Atom]):
    """Its keys are atoms."""


class _Measured(_Sum[str | tuple[_Atom, _Atom]]):
    """Its keys are pairs of atoms, the gap, and 1."""


class _Forms(World):
    reading = "the exact constant of an assumption"

    def __init__(self, workers: Workers) -> None:
        self.workers = workers
        self.calls = 0
        self.is_noisy_at_optimum = False

    def _is_at_x(self, word: str, point: _Vector) -> bool:
        """False at x*."""
        if point.parts and not (point.parts.keys() == {_Atom(X)} and np.all(point.parts[_Atom(X)] == 1)):
            self.refuse(word, "its point is neither x nor x*")
        return bool(point.parts)

    @staticmethod
    def _of_each_worker(name: str, call: int = 0) -> _Vector:
        return _Vector({_Atom(name, is_deviation, call): 1.0 for is_deviation in (False, True)})

    def full_grad(self, x: _Vector) -> _Vector:
        return self._of_each_worker(GRADIENT if self._is_at_x("grad", x) else AT_OPTIMUM)

    def grad_pair(self, x: _Vector, y: _Vector) -> tuple[_Vector, _Vector]:
        self.calls += 1
        self.is_noisy_at_optimum |= not (x.parts and y.parts)
        noise = self._of_each_worker(NOISE, self.calls)
        return self.full_grad(x) + noise, self.full_grad(y) + noise

    def grad(self, x: _Vector) -> _Vector:
        return self.grad_pair(x, x)[0]

    def _mixed(self, v: _Vector, kept: Number) -> _Vector:
        return _Vector({atom: weight * kept if atom.is_deviation else weight for atom, weight in v.parts.items()})

    def mean(self, v: _Vector) -> _Vector:
        return _Vector({atom: weight for atom, weight in v.parts.items() if not atom.is_deviation})

    def consensus(self, x: _Vector) -> _Vector:
        return self.mean(x)

    def spread(self, v: _Vector) -> _Vector:
        return v

    def gossip(self, v: _Vector) -> _Vector:
        return self._mixed(v, self.workers.mixing)

    def optimum(self) -> _Vector:
        return _Vector({})

    def gap(self, x: _Vector) -> _Measured:
        if self.workers.is_sum:
            self.refuse("gap", "the other terms of the sum have other knots")
        return _Measured({GAP: float(self._is_at_x("gap", x))})

    def inner(self, a: _Vector, b: _Vector) -> _Measured:
        pairs = [(left, right) for left in a.parts for right in b.parts if left.call == right.call]
        pairs = [(left, right) for left, right in pairs if self.workers.kind or left.is_deviation == right.is_deviation]
        products = (_Measured({(min(pair), max(pair)): a.parts[pair[0]] * b.parts[pair[1]]}) for pair in pairs)
        return sum(products, _Measured({}))

    def sqnorm(self, v: _Vector) -> _Measured:
        return self.inner(v, v)


def _read_form(function: Callable[..., object], keywords: Mapping[str, Number], world: _Forms) -> _Measured | None:
    try:
        form = function(_Vector({_Atom(X): 1.0}), world, **keywords)
    except Unsupported, TypeError, AttributeError, ValueError:  # an estimate calls it again, and shows a true mistake
        return None
    return form if isinstance(form, _Measured) else None


def has_own_noise(claim: Claim) -> bool:
    """Return whether an assumption of the claim's own bounds the noise at every x, and so replaces sigma2."""
    for assumption in claim.assume.values():
        world = _Forms(
            Workers(cast(Pieces, None), w2=0.5, sigma2=1.0, mixing=0.5, is_sum=False)
        )  # a form reads no function
        try:
            form = _read_form(assumption.function, dict.fromkeys(assumption.keywords, 2.0), world)
        except ArithmeticError:
            continue
        noises = [_Atom(NOISE, call=call) for call in range(1, world.calls + 1)]
        if (
            form is not None
            and not world.is_noisy_at_optimum
            and any(form.parts.get((one, one), 0) > 0 for one in noises)
        ):
            return claim.setting.noise
    return False


def heterogeneity_beyond(dissimilarity: Number, functions: Pieces) -> ndarray:
    """Return the supremum of ``mean ||grad f_i - grad f||^2 - dissimilarity ||grad f||^2``."""
    of_mean, of_deviation = _squared_gradients(functions)
    return np.clip(supremum([of_deviation, -dissimilarity * of_mean], functions), 0.0, functions.zeta2_sup)


def _squared_gradients(functions: Pieces) -> list[ndarray]:
    """Return ``||grad f||^2`` and ``mean ||grad f_i - grad f||^2`` as polynomials."""
    atoms = (_Atom(GRADIENT), _Atom(GRADIENT, is_deviation=True))
    return [polynomial((atom, atom), functions) for atom in atoms]


def sure_constant(function: Callable[..., object], keywords: Mapping[str, Number], workers: Workers) -> ndarray | None:
    """The least constant of each problem; None if the function is no quadratic form.

    It covers ``grad`` with its noise, in expectation, and also without it.
    """
    world = _Forms(workers)
    form = _read_form(function, keywords, world)
    if form is None or (world.is_noisy_at_optimum and np.any(workers.growth)):
        return None
    constant: Number = 0.0
    noise: Number = 0.0
    summands = []
    for key, weight in form.parts.items():
        if key == ONE:
            constant = weight
        elif isinstance(key, tuple) and key[0].name == NOISE:
            noise = noise + weight * workers.covariance(*key)
        else:
            scale = workers.scale(key[0]) * workers.scale(key[1]) if isinstance(key, tuple) else 1.0
            summands.append(weight * scale * polynomial(key, workers.functions))
    noise = np.maximum(noise, 0.0)
    if np.any(workers.growth):  # the workers' mean variance is sigma2 + growth mean ||grad f_i||^2
        summands += [noise * workers.growth * square for square in _squared_gradients(workers.functions)]
    return np.maximum(supremum(summands, workers.functions) + constant + noise * workers.sigma2, 0.0)


@functools.lru_cache(maxsize=1024)
def constant_of_parabolas(
    function: Callable[..., object],
    keywords: tuple[tuple[str, float], ...],
    problem: Parabolas,
    is_sum: bool,
    kind: int = 0,
) -> float:
    """Infinite unless it is known for sure."""
    weight = 1 / problem.n
    workers = Workers(functions_of(problem), weight, problem.sigma2, problem.mixing, is_sum, kind, weight)
    constant = sure_constant(function, dict(keywords), workers)
    return math.inf if constant is None else constant.item()


def functions_of(problem: Parabolas) -> Pieces:
    """The parabolas are mirrored, so that a kink lies to the right of 0."""
    has_box = math.isfinite(problem.box)
    box = problem.box if has_box else problem.knee + 1
    curvatures = []
    for middle in (problem.high, problem.high if problem.kinked else problem.low):
        bent = problem.low if problem.kinked else middle
        left, right = (problem.outside, problem.outside) if has_box else (middle, bent)
        curvatures.append([left, middle, bent, bent, right])
    knots = [-box, min(problem.knee, box) if problem.kinked else box, box, box]
    offsets = problem.offsets()
    numbers = [np.array(part, float)[..., None, None] for part in (knots, curvatures, offsets[-1] - offsets[0], 0.0)]
    numbers.append(np.array([problem.sizes[0] / problem.n]))
    return Pieces(*numbers)


def _line(atom: _Atom, functions: Pieces) -> tuple[ndarray, ndarray]:
    """Its value at the anchors, and its rise with u."""
    zero = np.zeros_like(functions.anchors)
    if atom.name == X:
        return functions.anchors, zero + 1
    if atom.name == AT_OPTIMUM:
        return zero + (functions.deviation[0][MIDDLE] if atom.is_deviation else functions.tilt), zero
    if atom.is_deviation:
        return functions.deviation
    return functions.tilt + functions.mean_rises, functions.mean_curvatures


def polynomial(key: str | tuple[_Atom, _Atom], functions: Pieces) -> ndarray:
    """The coefficients of 1, u and u^2 on every stretch."""
    if not isinstance(key, tuple):
        return np.array([functions.heights, functions.mean_rises, functions.mean_curvatures / 2])
    (a, a_rise), (b, b_rise) = (_line(atom, functions) for atom in key)
    return np.array([a * b, a * b_rise + a_rise * b, a_rise * b_rise])


@np.errstate(all="ignore")
def supremum(summands: list[ndarray], functions: Pieces) -> ndarray:
    """Each coefficient is rounded in the direction that raises the polynomial."""
    zero = np.zeros((3, *functions.anchors.shape))
    q0, q1, q2 = sum(summands, zero)
    e0, e1, e2 = ROUNDING * sum(map(abs, summands), zero)
    q0, q2 = q0 + e0, q2 + e2
    least, most = functions.ends
    tops = []
    for slope, ends in ((q1 - e1, (least, 0.0)), (q1 + e1, (0.0, most))):
        vertex = np.clip(np.where(q2 < 0, -slope / (2 * q2), 0.0), *ends)
        tops += [q0 + u * (slope + q2 * u) for u in (vertex, *(np.where(np.isfinite(end), end, 0.0) for end in ends))]
    grows = (q2[OUTER] > 0) | ((q2[OUTER] == 0) & (OUTWARDS * q1[OUTER] + e1[OUTER] > 0))
    return np.where(grows.any(axis=(0, 1)), math.inf, np.max(tops, axis=(0, 1)).sum(axis=0))


@np.errstate(all="ignore")
def estimated_constant(assumption: Assumption, keywords: Mapping[str, Number], problem: Small, first: str) -> ndarray:
    """The largest value at many points, with exact gradients; infinite if it still grows far out."""
    world = SideBySide(problem, np.random.default_rng(0), first, Sampling())
    world.exact = True
    is_single = problem.count == 1
    given = {
        name: np.ravel(value)[0] if is_single else world.wide(np.asarray(value)) for name, value in keywords.items()
    }
    unit = abs(problem.knots).max(axis=0).ravel()
    points = [*problem.knots.reshape(4, -1), *(side * distance * unit for distance in DISTANCES for side in (-1, 1))]
    values = np.array([np.array(assumption.function(x, world, **given), ndmin=1)[: problem.count] for x in points])
    largest = np.maximum(values.max(axis=0), 0.0)
    return np.where(largest <= SETTLED * np.maximum(values[: -2 * FAR].max(axis=0), 0.0), largest, math.inf)
