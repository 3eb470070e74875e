"""The exact second moments of a method on parabolas, after 1, 2, 3, 5, 9, ... rounds.

Worker i has ``f_i(x) = a_i x^2/2 + b_i x`` on the line.  The step function itself is run, on rows of coefficients, so
nothing here rests on the scripts that a proof reads.  With the state z and the noises e, an outcome of the coins gives
``z' = A z + B e``, and the second moments follow ``M' = sum p (A M A' + B B')``.  Squaring that doubles the rounds.

Gradient descent with one worker has ``A = 1 - gamma a`` and ``B = -gamma``, so M tends to ``gamma/(a (2 - gamma a))``.

An ``Instance`` is a method on one such problem.  ``Moments._outcomes`` runs a step for each way that its coins can
fall, and ``_step`` makes the map of M from them.  ``_Stretch.then`` composes such maps.  ``squared_distances`` returns
the expected ``|x - x*|^2`` for each ``Source`` of error alone.  Every stale model is the oldest one.
"""

import enum
import itertools
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import reduce
from typing import NamedTuple

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import World
from verify_rates.theory._symbolic.vectors.records import Hyper

DOUBLINGS = 36  # of the rounds
MAX_GRADIENTS = 6  # with noise, in one step
MAX_OUTCOMES = 40  # of the coins of one step
MAX_SIZE = 140  # of the state
MAX_SIZE_WITH_COINS = 14  # the map then has the square of this size
CANCELLED = 1e-13  # the share of its summands that a sum may have lost
SLOPE, ERROR = -2, -1  # the last two entries of the state are constant: the size of b, and a compressor's added error
LATER_ROUNDS = np.array([0.0, *(2.0**j for j in range(DOUBLINGS + 1))])  # after the first ones


class Source(enum.Enum):
    """What keeps the model from x* = 0.  It has the size 1, and the others have the size 0."""

    START = "the start x_0 = 1"
    NOISE = "noise of variance 1"
    SLOPES = "the gradients 1 and -1 at x*"
    ERROR = "a compressor that adds 1"


class Compressor(NamedTuple):
    """``C(v) = (scale + spread * coin) v + added``, with a fair coin of 1 or -1."""

    scale: float = 1.0
    spread: float = 0.0
    added: float = 0.0


@dataclass(frozen=True)
class Instance:
    """A method on one problem.

    Attributes
    ----------
    steps, first_rounds : the steps of a round, and the rounds that may differ from the later ones.
    mixing : the eigenvalue of the mixing matrix on deviations.
    sampled, samples_means : the size of a step's sample, and whether the means run over it.
    heads : how all shared coins fall, if an adversary picks that.
    mask : the probability with which a shared mask keeps the one entry.
    noise_growth : a fair coin adds the root of this times the gradient to the noise, or subtracts it.
    """

    method: Method
    hyper: Hyper
    steps: int
    curvatures: tuple[float, ...]
    uplink: Compressor
    downlink: Compressor
    mixing: float = 0.0
    sampled: int | None = None
    samples_means: bool = False
    heads: bool | None = None
    first_rounds: int = 1
    mask: float = 1.0
    noise_growth: float = 0.0

    @property
    def rounds(self) -> np.ndarray:
        """The numbers of rounds after which the moments are known."""
        return self.first_rounds + LATER_ROUNDS


class _StepOnParabolas(World[np.ndarray, float, float]):
    """One outcome of one step.  ``script`` says how its first draws fall; the later ones take their first value."""

    reading = "a run on parabolas"

    def __init__(self, instance: Instance, size: int, script: Sequence[int], models: np.ndarray) -> None:
        self.instance = instance
        self.models = models  # the last tau arguments of stale
        self.size = size
        self.script = script
        self.n = len(instance.curvatures)
        self.curvatures = np.array(instance.curvatures)[:, None]
        self.slopes = np.zeros((self.n, size + self.n * MAX_GRADIENTS))
        self.slopes[: self.n - self.n % 2, size + SLOPE] = [1, -1] * (self.n // 2)
        self.probability = 1.0
        self.options: list[int] = []  # of each draw
        self.gradients = 0
        self.drawn: np.ndarray | None = None

    def _draw(self, probabilities: Sequence[float]) -> int:
        number = len(self.options)
        option = self.script[number] if number < len(self.script) else 0
        self.options.append(len(probabilities))
        self.probability *= probabilities[option]
        return option

    def _coin(self, p: float) -> bool:
        return bool(self._draw([1 - p, p])) if 0 < p < 1 else p >= 1

    def _coins(self, p: float) -> np.ndarray:
        return np.array([[self._coin(p)] for _ in range(self.n)])

    def _sample(self, p: float) -> np.ndarray:
        if self.drawn is None and self.instance.sampled:
            samples = list(itertools.combinations(range(self.n), self.instance.sampled))
            chosen = samples[self._draw([1 / len(samples)] * len(samples))]
            self.drawn = np.isin(range(self.n), chosen)[:, None]
        if self.drawn is None:
            self.drawn = self._coins(p)
        return self.drawn

    def _noise(self) -> np.ndarray:
        if self.gradients == MAX_GRADIENTS:
            raise Unsupported(f"more than {MAX_GRADIENTS} gradients in a step")
        self.gradients += 1
        return np.eye(*self.slopes.shape, self.size + self.n * (self.gradients - 1))

    def full_grad(self, x: np.ndarray) -> np.ndarray:
        return self.curvatures * x + self.slopes

    def grad(self, x: np.ndarray) -> np.ndarray:
        g = self.full_grad(x)
        if growth := self.instance.noise_growth:
            g = g * (1 + math.sqrt(growth) * (2 * self._coins(0.5) - 1))
        return g + self._noise()

    def grad_pair(self, x: np.ndarray, y: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        noise = self._noise()
        return self.full_grad(x) + noise, self.full_grad(y) + noise

    def prox(self, v: np.ndarray, gamma: float) -> np.ndarray:
        if v.ndim == 1 and self.n > 1:
            self.refuse("prox", "every worker solves it at its own point")
        return np.reshape((v - gamma * self.slopes) / (1 + gamma * self.curvatures), v.shape)

    def mean(self, v: np.ndarray) -> np.ndarray:
        taken = v[self._sample(1)[:, 0]] if self.instance.samples_means else v
        return taken.sum(axis=0) / len(taken)

    def spread(self, v: np.ndarray) -> np.ndarray:
        return v + 0 * self.slopes

    def gossip(self, v: np.ndarray) -> np.ndarray:
        return self.instance.mixing * v + (1 - self.instance.mixing) * v.mean(axis=0)

    def compress(self, v: np.ndarray) -> np.ndarray:
        scale, spread, added = self.instance.downlink if v.ndim == 1 else self.instance.uplink
        coins = (self._coin(0.5) if v.ndim == 1 else self._coins(0.5)) if spread else 0
        message = (scale + spread * (2 * coins - 1)) * v
        message[..., self.size + ERROR] += added
        return message

    def masked(self, v: np.ndarray) -> np.ndarray:
        return self._coin(self.instance.mask) * v

    def delay(self, q: np.ndarray, v: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        items = np.concatenate([q, v[None]])
        return items[1:], items[0]

    def stale(self, x: np.ndarray) -> np.ndarray:
        self.models, oldest = self.delay(self.models, x)
        return self.spread(oldest)

    def chance(self, p: float) -> bool:
        return self._coin(p) if self.instance.heads is None or not 0 < p < 1 else self.instance.heads

    def sample(self, v: np.ndarray, p: float) -> np.ndarray:
        return self._sample(p) * v

    def each(self, p: float, a: np.ndarray, b: np.ndarray) -> np.ndarray:
        sees_sample = self.instance.sampled and not self.instance.samples_means
        return np.where(self._sample(p) if sees_sample else self._coins(p), a, b)


class _Stretch(NamedTuple):
    """Some steps: ``M' = map(M) + noise``, and the measures that they count add up to ``<weights, M> + gained``.

    Without coins the map is ``M -> A M A'``.  With coins, ``matrix`` acts on the entries of M.
    """

    matrix: np.ndarray
    noise: np.ndarray
    weights: np.ndarray
    gained: float = 0.0

    @property
    def has_coins(self) -> bool:
        return len(self.matrix) > len(self.noise)

    @property
    def on_entries(self) -> np.ndarray:
        return self.matrix if self.has_coins else np.kron(self.matrix, self.matrix)

    def forward(self, moments: np.ndarray) -> np.ndarray:
        if self.has_coins:
            return (self.matrix @ moments.ravel()).reshape(moments.shape)
        return self.matrix @ moments @ self.matrix.T

    def backward(self, weights: np.ndarray) -> np.ndarray:
        return self._replace(matrix=self.matrix.T).forward(weights)

    def then(self, later: _Stretch) -> _Stretch:
        are_alike = self.has_coins == later.has_coins
        return _Stretch(
            later.matrix @ self.matrix if are_alike else later.on_entries @ self.on_entries,
            later.noise + later.forward(self.noise),
            self.weights + self.backward(later.weights),
            self.gained + later.gained + float(np.vdot(later.weights, self.noise)),
        )


class Moments:
    """Of one instance.  Unsupported if it is too large, or has a word that parabolas do not answer.

    ``take`` is that of a rate.  Each map is changed by the share ``shake``, which shows what rounding decides.
    """

    def __init__(self, instance: Instance, take: str, shake: float = 0.0) -> None:
        self.instance = instance
        self.take = take
        self.shake = shake
        n, tau = len(instance.curvatures), getattr(instance.hyper, "tau", 0)
        shapes = {name: kind.shape(n, 1, tau)[:-1] for name, kind in instance.method.kinds.items()}
        ages = tau if "stale" in every_word(instance.method, instance.hyper) else 0
        self.size = sum(map(math.prod, shapes.values())) + ages + 2
        if self.size > MAX_SIZE:
            raise Unsupported(f"a state of more than {MAX_SIZE} numbers")
        width = self.size + n * MAX_GRADIENTS
        self.constants = np.eye(self.size, width)[SLOPE:]
        fields, first = {}, 0
        for name, shape in shapes.items():
            fields[name] = np.eye(math.prod(shape), width, first).reshape(*shape, width)
            first += math.prod(shape)
        self.state = instance.method.state(**fields)
        self.models = np.eye(ages, width, first)
        rows = {name: field.reshape(-1, width)[:, : self.size] for name, field in fields.items()}
        self.start = sum(rows[name].sum(axis=0) for name in instance.method.start)
        self.start += self.models[:, : self.size].sum(axis=0)
        model = rows["x"].mean(axis=0)
        self.measure = np.outer(model, model)

    def _outcomes(self, t: int) -> Iterator[tuple[float, np.ndarray]]:
        """Each probability with the rows of the next state, over the state and the noises."""
        scripts: list[list[int]] = [[]]
        for script in scripts:
            world = _StepOnParabolas(self.instance, self.size, script, self.models)
            after = self.instance.method.step(self.state, world, self.instance.hyper, t)
            rows = [np.reshape(field, (-1, self.constants.shape[1])) for field in after]
            yield world.probability, np.concatenate([*rows, world.models, self.constants])
            for number in range(len(script), len(world.options)):
                earlier = [*script, *[0] * (number - len(script))]
                scripts += [[*earlier, option] for option in range(1, world.options[number])]
            if len(scripts) > MAX_OUTCOMES or (len(scripts) > 1 and self.size > MAX_SIZE_WITH_COINS):
                raise Unsupported("so many coins")

    def _step(self, t: int) -> _Stretch:
        outcomes = [(p, rows[:, : self.size], rows[:, self.size :]) for p, rows in self._outcomes(t)]
        matrix = outcomes[0][1] if len(outcomes) == 1 else np.sum([p * np.kron(A, A) for p, A, _ in outcomes], axis=0)
        if self.shake:
            matrix = matrix * (1 + self.shake * np.random.default_rng(t).standard_normal(matrix.shape))
        noise = sum((p * B @ B.T for p, _, B in outcomes), 0 * self.measure)
        steps = self.instance.steps
        share = 1 / steps if self.take == "mean_of_steps" else t % steps == 0
        return _Stretch(matrix, noise, share * self.measure)

    def _round(self, number: int) -> _Stretch:
        steps = self.instance.steps
        return reduce(_Stretch.then, map(self._step, range(number * steps, (number + 1) * steps)))

    def _runs(self) -> Iterator[_Stretch]:
        *firsts, later = map(self._round, range(self.instance.first_rounds + 1))
        first = reduce(_Stretch.then, firsts)
        yield first
        for _ in LATER_ROUNDS[1:]:
            yield first.then(later)
            later = later.then(later)

    def squared_distances(self) -> dict[Source, np.ndarray]:
        """Of the mean model after the instance's ``rounds``, or their mean until then, for each source alone."""
        starts = np.array([self.start, *np.eye(self.size)[SLOPE:]])
        values = []
        with np.errstate(all="ignore"):
            for k, run in zip(self.instance.rounds, self._runs(), strict=True):
                if self.take == "last":
                    weights, of_noise = run.backward(self.measure), np.vdot(self.measure, run.noise)
                else:
                    weights, of_noise = run.weights / k, run.gained / k
                at_least = weights - CANCELLED * np.abs(weights)
                values.append([of_noise, *((starts @ at_least) * starts).sum(axis=1)])
        sources = (Source.NOISE, Source.START, Source.SLOPES, Source.ERROR)
        return dict(zip(sources, np.transpose(values), strict=True))
