"""Scalar problems on which each source of error can be set alone, and runs of a step function on them.

In the plain case, worker i has ``f_i(x) = a_i x^2/2 + u_i x``, and the u_i have the mean 0, so that x* = 0.  The
workers form two *halves*, each with its own a and u.  ``Parabolas`` adds noise, a compressor, gossip, a *kink* at which
the curvature changes, and a *box* outside which it is lower.  A run on such a problem can refute a bound.

A ``Run`` names the method, the problem and the measure.  Its ``take`` says how the measure is taken: at the last step,
at the best one, in the mean, at the average iterate, or from all states.  A step function calls its operations on a
*world*; that of ``_Trials`` carries them out on arrays, for many trials side by side.  ``sample`` runs independent
trials with all n workers.  ``scout`` is a cheap estimate, in which a fixed number of rows stands for the workers.
"""

import copy
import math
import random
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, fields, replace
from functools import cache
from typing import Any

import numpy as np
from scipy.linalg import block_diag

from verify_rates._support.significant_digits import rounded
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.method import Method, at, is_schedule
from verify_rates.solvers.words import Kind, World

CROWD = 256  # workers that stand for very many
SCOUTS = 256  # trials of an estimate with few workers
COIN_STEPS, MAX_COIN_PATHS = 512, 16  # a crowd that shares coins is run again, for so many steps in all
SIGN_PATTERNS = 1024  # from which an estimate draws its noise
BATCH_NUMBERS = 2**15  # in an array of trials that run side by side; more do not fit into the cache
MAX_KEPT = 3e7  # numbers of a field, over its queue and all states that a measure of the whole run reads
CALL_COST = 3000  # a step in Python takes about as long as this many numbers in its arrays

Fields = Any  # a method's own NamedTuple
Number = Any  # a float or a ball, or a matrix of them
Measure = Callable[..., Number]


class TooLarge(Unsupported):
    """The value would take too long to compute."""


def workers_in_words(n: int) -> str:
    """A number of workers in words.

    >>> workers_in_words(1), workers_in_words(1200)
    ('one worker', '1,200 workers')
    """
    return {1: "one worker", 2: "two workers"}.get(n, f"{n:,} workers")


def parabola_in_words(curvature: float, slope: float = 0.0) -> str:
    """A parabola with this slope at 0.

    >>> parabola_in_words(1), parabola_in_words(0.5, -2)
    ('0.5 x^2', '0.25 x^2 - 2 x')
    """
    linear = f" {'+' if slope > 0 else '-'} {abs(slope):.6g} x" if slope else ""
    return f" {curvature / 2:.6g} x^2{linear}".replace(" 1 x", " x").strip()


@dataclass(frozen=True)
class Parabolas:
    """The workers form two halves.  Their mean function has its minimum 0 at x* = 0.

    Attributes
    ----------
    high, low : the curvatures of the halves.
    kinked, knee : if kinked, every worker has the curvature ``high`` right of ``-knee``, and ``low`` left of it.
    zeta2_star : the halves' gradients at x* have opposite signs and this mean square.
    sigma2 : a gradient's noise is plus or minus the root of this.
    box, outside : beyond ``|x| = box`` all workers have the curvature ``outside``.
        This keeps zeta2_sup or G2 finite.
    radius : no run may leave this distance from x*, and G2 holds within it.
        A strongly convex function has bounded gradients in no other sense.
    sent, scale, bias : the compressor gives ``scale*v`` with the probability ``sent``, else 0, and adds ``bias``.
    one_sided : the compressor scales negative values only, so that the errors of noisy workers do not cancel.
    mixing : gossip uses ``mixing*I + (1 - mixing)*J``, where J averages.
    lone : a single worker takes the place of the first half.
    """

    n: int = 1
    high: float = 1.0
    low: float = 1.0
    x0: float = 0.0
    sigma2: float = 0.0
    zeta2_star: float = 0.0
    kinked: bool = False
    box: float = math.inf
    outside: float = 0.0
    sent: float = 1.0
    scale: float = 1.0
    bias: float = 0.0
    mixing: float = 0.0
    knee: float = 0.0
    radius: float = math.inf
    one_sided: bool = False
    lone: bool = False

    def check(self) -> None:
        """Raise UsageError if the numbers describe no such problem."""
        numbers = [getattr(self, f.name) for f in fields(self) if f.name not in ("box", "radius")]
        rules = {
            "finite numbers": all(map(math.isfinite, numbers)),
            "a whole number of workers": isinstance(self.n, int) and self.n >= 1,
            "0 <= outside <= low <= high and low > 0": 0 <= self.outside <= self.low <= self.high and self.low > 0,
            "sigma2, zeta2_star, box, knee and radius of at least 0": all(
                size >= 0 for size in (self.sigma2, self.zeta2_star, self.box, self.knee, self.radius)
            ),
            "two workers if they differ": self.n > 1 or self.alike,
            "equal workers at a kink": not (self.kinked and self.zeta2_star),
            "0 < sent <= 1": 0 < self.sent <= 1,
            "sent = 1 in a one-sided compressor": self.sent == 1 or not self.one_sided,
            "a mixing matrix without negative entries": self.mixing <= 1 and self.mixing * (self.n - 1) >= -1,
        }
        for rule, kept in rules.items():
            if not kept:
                raise UsageError(f"parabolas need {rule}.")

    def to_dict(self) -> dict[str, float]:
        """The numbers that differ from their defaults."""
        return {f.name: value for f in fields(self) if (value := getattr(self, f.name)) != f.default or f.name == "n"}

    @staticmethod
    def from_dict(numbers: Mapping[str, Number]) -> Parabolas:
        """The problem that :meth:`to_dict` has written."""
        return Parabolas(**{name: value for name, value in numbers.items() if name != "name"})

    def in_words(self) -> str:
        """The workers with their functions, noise, compressor and start.

        >>> Parabolas(n=2, x0=1, zeta2_star=4, scale=0.5).in_words()
        'two workers with f_1(x) = 0.5 x^2 + 2 x and f_2(x) = 0.5 x^2 - 2 x, the compressor Q(v) = 0.5 v, and x0 = 1'
        """
        parts = [f"{workers_in_words(self.n)} with {self._functions_in_words()}"]
        if math.isfinite(self.box):
            parts.append(f"continued with the curvature {self.outside:.6g} beyond |x| = {self.box:.6g}")
        if self.sigma2:
            parts.append(f"gradient noise of +-{math.sqrt(self.sigma2):.6g}")
        if self.sent < 1 or self.scale != 1 or self.bias:
            parts.append(f"the compressor Q(v) = {self._compressor_in_words()}")
        if self.mixing:
            parts.append(f"gossip that keeps the share {rounded(self.mixing, 6)} of a worker's deviation from the mean")
        return f"{', '.join(parts)}, and x0 = {self.x0:.6g}"

    def _functions_in_words(self) -> str:
        if self.kinked:
            bend = f"whose curvature falls to {self.low:.6g} left of x = {0.0 - self.knee:.6g}"
            return f"f(x) = {parabola_in_words(self.high)}, {bend}"
        if self.alike:
            return f"f(x) = {parabola_in_words(self.high)}"
        first, second = map(parabola_in_words, (self.high, self.low), self.offsets())
        if self.n == 2:
            return f"f_1(x) = {first} and f_2(x) = {second}"
        return f"f_i(x) = {first} for {self.sizes[0]:,} of them and f_i(x) = {second} for the others"

    def _compressor_in_words(self) -> str:
        message = "v" if self.scale == 1 else f"{rounded(self.scale, 6)} v"
        if self.one_sided:
            message += " for v < 0 and v otherwise"
        if self.sent < 1:
            message += f" with probability {rounded(self.sent, 6)} and 0 otherwise (drawn anew for each message)"
        return message + (f" plus {self.bias:.6g}" if self.bias else "")

    def within(self, reach: float) -> Parabolas:
        """The problem with this box and this radius, as far as it has them."""
        box, radius = (reach if math.isfinite(limit) else limit for limit in (self.box, self.radius))
        return replace(self, box=box, radius=radius)

    @property
    def alike(self) -> bool:
        """Whether all workers have the same function."""
        return not self.zeta2_star and (self.kinked or self.low == self.high)

    @property
    def linear(self) -> bool:
        """Whether gradients and messages are linear everywhere."""
        return math.isinf(self.box) and not (self.kinked or self.one_sided)

    @property
    def is_random(self) -> bool:
        """Whether gradients or messages are drawn."""
        return bool(self.sigma2) or self.sent < 1

    @property
    def sizes(self) -> tuple[int, ...]:
        """The workers in each half.  Equal workers form one group."""
        first = 1 if self.lone else self.n // 2
        return (self.n,) if self.alike else (first, self.n - first)

    def offsets(self, number: Callable[[float], float] = float) -> list[float]:
        """The gradients of the halves at x*."""
        if self.alike:
            return [number(0)]
        first, second = map(number, self.sizes)
        slope = number(self.zeta2_star) ** 0.5 if self.zeta2_star else number(0)
        return [slope * (second / first) ** 0.5, -slope * (first / second) ** 0.5]

    def slope(self, x: Number) -> Number:
        """The gradient of the mean function."""
        inside, bent = self._corners(x)
        return self._curvature * bent + self.low * (inside - bent) + self.outside * (x - inside)

    def gap(self, x: Number) -> Number:
        """The value of the mean function."""
        inside, bent = self._corners(x)
        around_minimiser = self._curvature * bent * (x - bent / 2)
        behind_knee = self.low * (inside - bent) * (x - (inside + bent) / 2)
        return around_minimiser + behind_knee + self.outside * (x - inside) ** 2 / 2

    def _corners(self, x: Number) -> tuple[Number, Number]:
        """On the way from x* to x: the last point inside the box, and the last one before the knee."""
        inside = x if math.isinf(self.box) else np.minimum(np.maximum(x, -self.box), self.box)
        return inside, np.maximum(inside, -self.knee) if self.kinked else inside

    @property
    def _curvature(self) -> float:
        """That of the mean function just right of x*."""
        return self.high if self.alike else self.low + (self.high - self.low) * self.sizes[0] / self.n

    def constants(self) -> dict[str, float]:
        """The values of the standard letters.  L and mu hold for every worker."""
        mu = self.outside if math.isfinite(self.box) else self.low
        zeta2_sup = self.zeta2_star
        if self.high > self.low and not self.kinked:
            apart = (self.high - self.low) * math.sqrt(math.prod(self.sizes)) / self.n
            zeta2_sup = (math.sqrt(self.zeta2_star) + apart * self.box) ** 2
        furthest = self.radius if mu else min(self.box, self.radius)
        steepest = self.high * furthest + max(map(abs, self.offsets()))
        letters = {
            "n": self.n,
            "d": 1,
            **dict.fromkeys(("L", "L_max"), self.high),
            **dict.fromkeys(("mu", "mu_min"), mu),
            **dict.fromkeys(("sigma2", "sigma2_star", "sigma2_sup"), self.sigma2),
            **dict.fromkeys(("zeta2", "zeta2_sup", "zeta2_affine"), zeta2_sup),
            "zeta2_star": self.zeta2_star,
            "G2": steepest**2 + self.sigma2,
            "R2": self.x0**2,
            "F0": float(self.gap(self.x0)),
            "G0": float(self.slope(self.x0)) ** 2,
            "rho": self.mixing**2,
        }
        if self.sent == self.scale == 1:
            letters["Delta2"] = self.bias**2
        if not self.bias and 0 < self.scale < 2:
            letters["delta"] = self.sent * self.scale * (2 - self.scale)
        if not self.bias and math.isclose(self.sent * self.scale, 1, rel_tol=1e-15):
            letters["omega"] = 1 / self.sent - 1
        return letters


@dataclass(frozen=True)
class Run:
    """A method on parabolas, and what is measured.

    Attributes
    ----------
    hyper : the method's NamedTuple.  A schedule is a list or a function of t.
    take : as in a claim.
    initial : the measure whose value at the start is V0, or None.
    delta : what the step function reads as the compressor's contraction.
    sampled : the workers that every step draws, if they are not all.
    sampled_means : ``mean`` runs over the drawn workers.  Otherwise ``sample`` and ``each`` see them.
    every : a mean counts only the steps that are multiples of this.
    """

    method: Method
    hyper: Fields
    problem: Parabolas
    steps: int
    measure: Measure
    take: str = "last"
    initial: Measure | None = None
    delta: float = 1.0
    sampled: int | None = None
    sampled_means: bool = False
    every: int = 1

    @property
    def step(self) -> Callable[..., Fields]:
        """The step function as it is written."""
        return getattr(self.method.step, "source", self.method.step)

    @property
    def constant_hyper(self) -> Fields:
        """The hyper-parameters for a measure, which serves all steps: a schedule is None."""
        return type(self.hyper)(*(None if is_schedule(v) else v for v in self.hyper))


@dataclass(frozen=True)
class Sample:
    """What trials have measured.

    Attributes
    ----------
    values : a column for each trial.  It has one row, or one for each step if the best step counts.
    reach : the largest distance from x* at which a gradient was taken; infinite if the problem has no box.
    """

    values: np.ndarray
    V0: float | None
    reach: float
    random: bool
    cost: float


class TossesCoins(Unsupported):
    """A few rows cannot stand for all workers."""


class _WorkersDraw(Exception):
    """A worker tosses a coin, so one row cannot stand for a half."""


class _SharedCoin(Exception):
    """The step branches on a coin, so trials cannot run side by side."""


class _FirstOfASum(World):
    """The parabolas are the term f of a sum, and all its other terms are 0."""

    problem: Parabolas

    @property
    def is_measuring(self) -> bool:
        raise NotImplementedError

    def _require_linear(self) -> None:
        if not self.problem.linear:
            self.refuse("prox")

    def prox_of(self, v, gamma, of, error):
        return super().prox_of(v, gamma, of, error) if of in ("", "f") else 1 * v

    def grad_of(self, x, of):
        if of != "f":
            return 0 * x
        if not self.is_measuring:
            return super().grad_of(x, of)
        return self.consensus(self.full_grad(x)) if self.consensus(x) is x else self.full_grad(x)


class _Trials(_FirstOfASum):
    """Independent trials side by side.  A shared value has the shape (trials,), a per-worker one (rows, trials).

    ``rows`` has the number of rows that stand for each half.
    """

    reading = "a run on parabolas"

    def __init__(self, run: Run, rows: tuple[int, ...], trials: int, rng: np.random.Generator | None) -> None:
        self.problem = problem = run.problem
        self.delta = run.delta
        self.trials = trials
        self.rng = rng
        self.exact = False
        self.sampled, self.sampled_means = run.sampled, run.sampled_means
        self.taking_part: np.ndarray | None = None  # in this step
        self.weights = np.repeat(np.divide(problem.sizes, rows) / problem.n, rows)
        self.curvatures = np.repeat([problem.high, problem.low][: len(rows)], rows)[:, None]
        self.offsets = np.repeat(problem.offsets(), rows)[:, None]
        self.shape = (len(self.weights), trials)
        self.reach = 0.0 if math.isfinite(problem.box) else math.inf

    @property
    def is_measuring(self) -> bool:
        return self.exact

    def _generator(self) -> np.random.Generator:
        if self.rng is None:
            raise _WorkersDraw
        return self.rng

    def _signs(self) -> np.ndarray:
        count = math.prod(self.shape)
        bits = np.unpackbits(np.frombuffer(self._generator().bytes(count // 8 + 1), np.uint8), count=count)
        return 2 * bits.view(np.int8).reshape(self.shape) - 1

    def _noise(self) -> np.ndarray | float:
        return 0.0 if self.exact or not self.problem.sigma2 else math.sqrt(self.problem.sigma2) * self._signs()

    def full_grad(self, x):
        problem = self.problem
        distance = 0.0 if math.isinf(problem.box) else float(np.abs(x).max())
        self.reach = max(self.reach, distance)
        inside = x if distance <= problem.box else np.minimum(np.maximum(x, -problem.box), problem.box)
        if problem.kinked:
            slope = problem.low * inside
            slope -= (problem.high - problem.low) * problem.knee
            np.maximum(slope, problem.high * inside, out=slope)
            slope = slope if slope.ndim == 2 else self.spread(slope)
        else:
            slope = self.curvatures * inside + self.offsets
        return slope if inside is x else slope + problem.outside * (x - inside)

    def grad(self, x):
        return self.full_grad(x) if self.exact else self.full_grad(x) + self._noise()

    def prox(self, v, gamma):
        self._require_linear()
        return (v - gamma * self.offsets) / (1 + gamma * self.curvatures)

    def grad_pair(self, x, y):
        noise = self._noise()
        return self.full_grad(x) + noise, self.full_grad(y) + noise

    def mean(self, v):
        if self.exact or not self.sampled_means:
            return self.weights @ v
        share = self.sampled / self.problem.n
        return self.weights @ self.sample(v, share) / share

    def sample(self, v, p):
        if p >= 1:
            return 1 * v
        if self.taking_part is None:
            lots = self._generator().random(self.shape)
            last = np.partition(lots, self.sampled - 1, axis=0)[self.sampled - 1] if self.sampled else p
            self.taking_part = lots <= last
        return np.where(self.taking_part, v, 0.0)

    def spread(self, v):
        return np.repeat(v[None], len(self.weights), axis=0)

    def gossip(self, v):
        return self.problem.mixing * v + (1 - self.problem.mixing) * self.consensus(v)

    def each(self, p, a, b):
        return b + self.sample(a - b, p) if self.sampled else self._tossed(p, a, b)

    def _tossed(self, p, a, b):
        return 1 * a if p >= 1 else np.where(self._generator().random(a.shape) < p, a, b)

    def compress(self, v):
        problem = self.problem
        scaled = v + (problem.scale - 1) * np.minimum(v, 0.0) if problem.one_sided else problem.scale * v
        message = scaled if problem.sent == 1 else self._tossed(problem.sent, scaled, 0.0)
        return message + problem.bias if problem.bias else message

    def chance(self, p):
        if p >= 1 or p <= 0:
            return p >= 1
        rng = self._generator()
        if self.trials > 1:
            raise _SharedCoin
        return bool(rng.random() < p)

    def delay(self, q, v):
        return ((*q[1:], 1 * v), q[0]) if len(q) else (q, 1 * v)  # an array would be copied in every step

    def consensus(self, x):
        return x if x.ndim == 1 else self.weights @ x

    def optimum(self):
        return np.zeros(self.trials)

    def sqnorm(self, v):
        return self.consensus(v * v)

    def gap(self, x):
        return self.problem.gap(x)


@cache
def _sign_patterns(shape: tuple[int, ...]) -> np.ndarray:
    """Arrays of signs, and their negatives."""
    signs = 2.0 * np.random.default_rng(0).integers(0, 2, (SIGN_PATTERNS // 2, *shape)) - 1
    return np.vstack([signs, -signs])


@cache
def _paired_signs() -> np.ndarray:
    signs = _sign_patterns((CROWD // 2, 1))
    return np.hstack([signs, -signs])


class _Crowd(_Trials):
    """Very many equal workers: in every step their noise has the mean 0."""

    tossed = False

    def __init__(self, run: Run, seed: int) -> None:
        super().__init__(run, (CROWD,), 1, None)
        self.picks = random.Random(seed)

    def _signs(self) -> np.ndarray:
        return _paired_signs()[self.picks.randrange(SIGN_PATTERNS)]

    def chance(self, p):
        self.tossed = self.tossed or 0 < p < 1
        return self.picks.random() < p


class _Pairs(_Trials):
    """Two rows stand for a half.  Their mean and their deviations get as much noise as those of the half."""

    def __init__(self, run: Run) -> None:
        sizes = np.array(run.problem.sizes)
        super().__init__(run, (2,) * len(sizes), SCOUTS, None)
        self.picks = random.Random(0)
        pairs = [np.array([[1, apart], [1, -apart]]) for apart in np.sqrt(sizes - 1)]
        self.mixture = block_diag(*(pair / math.sqrt(size) for pair, size in zip(pairs, sizes, strict=True)))

    def _signs(self) -> np.ndarray:
        return self.mixture @ _sign_patterns(self.shape)[self.picks.randrange(SIGN_PATTERNS)]


def sample(run: Run, trials: int, seed: int, max_cost: float) -> Sample:
    """Run independent trials, or one run if nothing is random.

    Raises TooLarge if this costs more than ``max_cost``, counted in steps of single workers.

    >>> from verify_rates.solvers.measures import distance
    >>> from verify_rates.solvers.method import get_method
    >>> gd = get_method("gd")
    >>> sample(Run(gd, gd.hypers(gamma=0.5), Parabolas(x0=4.0), 2, distance), 10, 0, 1e6).values.tolist()
    [[1.0]]
    """
    n, sizes = run.problem.n, run.problem.sizes
    kept_states = run.steps if run.take == "run" else 1
    most_numbers = MAX_KEPT // (kept_states * max(getattr(run.hyper, "tau", 0), 1))

    def in_batches(batch: int) -> Sample:
        batches = [min(batch, trials - first) for first in range(0, trials, batch)]
        cost = run.steps * (len(batches) * CALL_COST + n * trials)
        if cost > max_cost or n > most_numbers:
            raise TooLarge(f"{trials} runs of {run.steps} steps with {n} workers take too long")
        worlds = (_Trials(run, sizes, size, np.random.default_rng([seed, k])) for k, size in enumerate(batches))
        values, starts, reaches = zip(*(_measured(run, world) for world in worlds), strict=True)
        return Sample(np.hstack(values), starts[0], max(reaches), True, cost)

    if run.steps * CALL_COST > max_cost:
        raise TooLarge(f"a run of {run.steps} steps takes too long")
    with suppress(_WorkersDraw):
        return Sample(*_measured(run, _Trials(run, (1,) * len(sizes), 1, None)), False, run.steps * CALL_COST)
    with suppress(_SharedCoin):
        return in_batches(max(1, int(min(BATCH_NUMBERS, most_numbers) // n)))
    return in_batches(1)


def scout(run: Run) -> Sample:
    """An estimate whose cost does not depend on the number of workers.  Raises TossesCoins.

    At a kink it takes the workers to be very many, and it shows the drift that their noise causes.
    """
    try:
        return _of_crowds(run) if run.problem.kinked and run.problem.sigma2 else _of_few_rows(run)
    except _WorkersDraw:
        raise TossesCoins("an estimate with few rows tosses no coins") from None


def _of_few_rows(run: Run) -> Sample:
    noisy = bool(run.problem.sigma2)
    world = _Pairs(run) if noisy else _Trials(run, (1,) * len(run.problem.sizes), 1, None)
    return Sample(*_measured(run, world), noisy, run.steps * (CALL_COST + math.prod(world.shape)))


def _of_crowds(run: Run) -> Sample:
    first = _Crowd(run, 0)
    paths = [_measured(run, first)]
    if first.tossed:
        count = min(max(COIN_STEPS // run.steps, 2), MAX_COIN_PATHS)
        paths += [_measured(run, _Crowd(run, seed)) for seed in range(1, count)]
    values, starts, reaches = zip(*paths, strict=True)
    return Sample(np.hstack(values), starts[0], max(reaches), True, len(paths) * run.steps * (CALL_COST + CROWD))


def _measured(run: Run, world: _Trials) -> tuple[np.ndarray, float | None, float]:
    """The measure as it is taken, V0, and the reach of the run."""
    exact, constant = copy.copy(world), run.constant_hyper
    exact.exact = True

    def measured(state: object, measure: Measure = run.measure) -> np.ndarray:
        return np.zeros(world.trials) + measure(state, exact, constant)

    def zeros(kind: Kind) -> np.ndarray:
        return np.zeros(kind.shape(*world.shape, getattr(run.hyper, "tau", 0)))

    state = run.method.initial(world, np.full(world.trials, float(run.problem.x0)), zeros)
    V0 = None if run.initial is None else float(measured(state, run.initial)[0])
    step, states, along, total = run.step, [], [], np.zeros(world.trials)
    with np.errstate(all="ignore"):
        for t in range(run.steps):
            if run.take == "mean":
                total += measured(state) if t % run.every == 0 else 0
            elif run.take == "average_iterate":
                total += world.consensus(state.x)
            elif run.take == "best":
                along.append(measured(state))
            elif run.take == "run":
                states.append(state)
            world.taking_part = None
            state = step(state, world, at(run.hyper, t), t)
        if run.take == "mean":
            return total[None] / math.ceil(run.steps / run.every), V0, world.reach
        if run.take == "average_iterate":
            state = state._replace(x=total / run.steps)
        last = measured([*states, state] if run.take == "run" else state)
        return np.array([*along, last]), V0, world.reach
