"""Second moments of a run on two halves of the workers, with coins, for any number of workers and steps.

The workers of a *half* share one scalar parabola.  A *coin* is a random choice, such as whether a worker is sampled or
its message is sent.  Every value of a linear step is a linear form in the state, with a part for the mean of each half
and one for a worker's deviation from that mean.  A coin that picks a with the probability p, and else b, gives

    b + p (a - b) + a centred draw with the variance p (1 - p) E (a - b)^2.

That variance is a second moment itself.  So a step is a linear map of the second moments, whatever n is, and equal
steps are a power of that map.  The outcomes of coins that all workers share are enumerated.

``_Halves`` carries out one step on forms, and ``HalvesMoments`` makes the maps of a whole run.  ``estimate`` gives the
expected measure in floats, and ``enclose`` in *balls*, which are numbers with a rigorous bound on their rounding error.
"""

import math
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass
from functools import cache, reduce
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported
from verify_rates.solvers.method import at
from verify_rates.theory._quadratic.forms import OFFSET, Energy, Form, MeasureWorld
from verify_rates.theory._quadratic.parabolas import Fields, Measure, Number, Run, TooLarge, _FirstOfASum
from verify_rates.theory._quadratic.spans import Rounds, Times, rounds_of_run
from verify_rates.theory._quadratic.transfer import Quadratic

with later():
    import flint

SUM = "sum of the models"  # a coordinate, for the average iterate
MAX_DRAWS, MAX_GRADIENTS = 20, 40  # in one step
MAX_MOMENTS = 250
MAX_READINGS = 400  # of the step function
MAX_BEST_STEPS = 2000
BITS = 256  # of the balls that enclose a value
SHAKE = 1e-15  # a value counts only if it stays where it is when its maps are changed by this share
STEADY = 1e-4
CANCELLED = 1e-13  # the share of its summands that a sum may have lost


@dataclass(frozen=True)
class _Layout:
    """The columns of the coordinates.  Only two means, or two deviations in the same half, have a second moment."""

    means: dict[Hashable, int]
    deviations: dict[Hashable, np.ndarray]  # a column for each half
    size: int
    left: np.ndarray  # the two columns of each second moment
    right: np.ndarray


@cache
def _layout(coordinates: tuple[str, ...], own: tuple[str, ...], halves: int) -> _Layout:
    means: list[Hashable] = [OFFSET, *(name for name in coordinates if name not in own)]
    means += [(name, half) for name in own for half in range(halves)]
    blocks = [0] * len(means) + [1 + half for _ in own for half in range(halves)]
    deviations: dict[Hashable, np.ndarray] = {
        name: len(means) + k * halves + np.arange(halves) for k, name in enumerate(own)
    }
    left, right = np.nonzero(np.triu(np.equal.outer(blocks, blocks)))
    return _Layout({name: k for k, name in enumerate(means)}, deviations, len(blocks), left, right)


class _Halves(MeasureWorld, _FirstOfASum):
    """One step.  A per-worker form has the mean of a half, and a worker's deviation from that mean."""

    reading = "exact moments"
    gradients = 0
    has_drawn_workers = False

    def __init__(self, moments: HalvesMoments, script: tuple[bool, ...] = (), noisy: bool = True) -> None:
        super().__init__(lam=moments.curvatures, noisy=noisy)
        self.moments, self.problem, self.layout, self.number = (
            moments,
            moments.run.problem,
            moments.layout,
            moments.number,
        )
        self.delta, self.script, self.tosses, self.odds = moments.run.delta, script, 0, moments.number(1)
        self.means, self.deviations = dict(self.layout.means), dict(self.layout.deviations)
        self.variances: list[np.ndarray] = []  # of each draw, as a row over the second moments

    @property
    def is_measuring(self) -> bool:
        return not self.noisy

    def rows(self, form: Form) -> tuple[np.ndarray, np.ndarray]:
        """The mean and the deviation over the coordinates and the draws so far, with a row for each half."""
        halves = self.moments.halves
        mean, deviation = np.zeros((2, len(halves), self.layout.size + len(self.variances)), self.moments.dtype)
        for name, coefficient in form.mean.items():
            mean[:, self.means[name]] = coefficient
        for name, coefficient in (form.dev or {}).items():
            deviation[halves, self.deviations[name]] = coefficient
        return mean, deviation

    def product(self, a: np.ndarray, b: np.ndarray) -> np.ndarray:
        """``E(a b)`` for each pair of rows, over the second moments."""
        left, right, size = self.layout.left, self.layout.right, self.layout.size
        product = a[:, left] * b[:, right] + a[:, right] * b[:, left] * (left != right).astype(int)
        return product + (a[:, size:] * b[:, size:]) @ np.array(self.variances) if self.variances else product

    def square(self, form: Form) -> np.ndarray:
        """The expected square, for a worker of each half."""
        rows = np.add(*self.rows(form))
        return self.product(rows, rows)

    def _column(self, variance: np.ndarray) -> int:
        self.variances.append(variance)
        return self.layout.size + len(self.variances) - 1

    def _draw(self, variances: np.ndarray, shared: bool = False) -> Form:
        """A centred draw, independent between workers.

        A half's mean gets 1/size of its variance, the deviation the rest.
        """
        if shared:
            name = self._new_draw()
            self.means[name] = self._column(variances[0])
            return Form({name: 1})
        shares = [variance / size for variance, size in zip(variances, self.problem.sizes, strict=True)]
        return self._with_variances(np.array(shares), variances - shares)

    def _new_draw(self) -> str:
        self.calls += 1
        if self.calls > MAX_DRAWS:
            raise TooLarge(f"a step has more than {MAX_DRAWS} draws")
        return f"draw {self.calls}"

    def _with_variances(self, of_means: np.ndarray, of_deviations: np.ndarray) -> Form:
        name = self._new_draw()
        self.means |= {(name, half): self._column(variance) for half, variance in enumerate(of_means)}
        self.deviations[name] = np.array([self._column(variance) for variance in of_deviations])
        return self.moments.of_each_worker(name)

    def _with_noise(self, *gradients: Form) -> tuple[Form, ...]:
        if not (self.noisy and self.problem.sigma2):
            return gradients
        noise = self._draw(self.moments.noise)
        return tuple(gradient + noise for gradient in gradients)

    def full_grad(self, x):
        self.gradients += 1
        if self.gradients > MAX_GRADIENTS:
            raise TooLarge(f"a step has more than {MAX_GRADIENTS} gradients")
        return Form(x.mean, x.dev or {}) * self.lam + self.moments.offsets

    def grad(self, x):
        return self._with_noise(self.full_grad(x))[0]

    def prox(self, v, gamma):
        self._require_linear()
        return (v - self.moments.offsets * gamma) * (1 / (1 + self.lam * gamma))

    def grad_pair(self, x, y):
        return self._with_noise(self.full_grad(x), self.full_grad(y))

    def mean(self, v):
        run = self.moments.run
        if not (self.noisy and run.sampled_means):
            return self._average(v)
        share = self.number(run.sampled) / self.problem.n
        scatter = self.sample(v - self.spread(self._average(v)), share)
        return self._average(v) + self._average(scatter) * (1 / share)

    def _average(self, v: Form) -> Form:
        weights = self.moments.weights
        return Form({name: weights @ c if isinstance(c, np.ndarray) else c for name, c in v.mean.items()})

    def consensus(self, x):
        return x if x.dev is None else self._average(x)

    def gossip(self, v):
        mixing = self.number(self.problem.mixing)
        return v * mixing + self.spread(self._average(v)) * (1 - mixing)

    def sample(self, v, p):
        if p >= 1:
            return v
        if self.has_drawn_workers:
            raise Unsupported("exact moments of a step that uses its sample twice")
        self.has_drawn_workers = True
        size = self.moments.run.sampled
        return self._of_fixed_size(v, size) if size else self._tossed(p, v, v * 0)

    def _of_fixed_size(self, v: Form, size: int) -> Form:
        """v on the drawn workers.  Two of them take part with the covariance ``-p (1 - p)/(n - 1)``.

        So the second moments are those of independent coins with n/(n - 1) times the variance, less that covariance
        times the second moments of v.  Those of the halves' means are split into a common part and one for each half.
        """
        n = self.problem.n
        p = self.number(size) / n
        covariance = p * (1 - p) / (n - 1)
        mean, deviation = self.rows(v)
        of_means, of_deviations = self.product(mean, mean), self.product(deviation, deviation)
        common = self.product(mean[:1], mean[-1:])
        sizes = np.array(self.problem.sizes, self.moments.dtype)[:, None]
        of_coins = (of_means + of_deviations) * (covariance * n)
        shares = of_coins / sizes
        own = self._with_variances(
            shares - (of_means - common) * covariance, of_coins - shares - of_deviations * covariance
        )
        return v * p + own + self.spread(self._draw(common * -covariance, shared=True))

    def each(self, p, a, b):
        return b + self.sample(a - b, p) if self.moments.run.sampled else self._tossed(p, a, b)

    def _tossed(self, p: Number, a: Form, b: Form) -> Form:
        if p >= 1:
            return a
        p, change = self.number(p), a - b
        return b + change * p + self._draw(self.square(change) * (p * (1 - p)), shared=a.dev is None)

    def compress(self, v):
        message = self._tossed(self.problem.sent, v * self.number(self.problem.scale), v * 0)
        return message + Form({OFFSET: self.number(self.problem.bias)}, {}) if self.problem.bias else message

    def operate(self, v, name, more, numbers):
        """Added noise is the one linear operator."""
        if name != "add_noise" or not self.noisy:
            return super().operate(v, name, more, numbers)
        variances = self.moments.noise.copy()
        variances[:, 0] = self.number(numbers[0]) ** 2
        return v + self._draw(variances, shared=v.dev is None)

    def chance(self, p):
        if p >= 1 or p <= 0:
            return bool(p >= 1)
        heads = self.tosses < len(self.script) and self.script[self.tosses]
        self.tosses += 1
        self.odds = self.odds * (self.number(p) if heads else 1 - self.number(p))
        return heads

    def optimum(self):
        return Form({})

    def gap(self, x):
        return Energy(((self.moments.weights @ self.lam / 2, x),))


class TooManySteps(TooLarge):
    """The steps differ too often, as when their coefficients depend on t.  A shorter run may have exact moments."""


class TooManyMoments(TooLarge):
    """The state is too large, as with a long delay.  Such a run can still be taken step by step."""


class HalvesMoments:
    """The second moments along a run on parabolas without a kink or a box.  A last entry adds up the measure.

    ``number`` makes the numbers: floats, or balls.  Raises Unsupported if the step is not linear, and TooLarge.
    """

    def __init__(self, run: Run, number: Callable[[float], Number] = float) -> None:
        self.run, self.number, self.readings = run, number, 0
        self.dtype = float if number is float else object
        problem, self.summed = run.problem, run.take == "average_iterate"
        self.reading = Quadratic(run.method, run.hyper)
        self.halves = np.arange(len(problem.sizes))
        if len(self.reading.coordinates) > MAX_MOMENTS:  # even their layout would be large
            raise TooManyMoments(f"the state has more than {MAX_MOMENTS} second moments")
        self.layout = _layout(
            self.reading.coordinates + (SUM,) * self.summed, self.reading.deviations, len(self.halves)
        )
        if len(self.layout.left) > MAX_MOMENTS:
            raise TooManyMoments(f"the state has more than {MAX_MOMENTS} second moments")
        self.weights = np.array([number(size) / problem.n for size in problem.sizes])
        self.curvatures = np.array([number(problem.high), number(problem.low)])[self.halves]
        self.offsets = Form({OFFSET: np.array(problem.offsets(number))} if problem.zeta2_star else {}, {})
        self.noise = np.zeros((len(self.halves), len(self.layout.left)), self.dtype)
        self.noise[:] = number(0)
        self.noise[:, 0] = number(problem.sigma2)
        self.unit = np.eye(len(self.halves), dtype=int).astype(self.dtype)
        self.state = self._state()
        self.measure = self.row(run.measure, self.state)
        self.rounds = self._rounds()

    def of_each_worker(self, name: str) -> Form:
        """A coordinate or a draw that every worker has."""
        means: dict = {(name, half): row for half, row in enumerate(self.unit)}
        return Form(means, {name: 1})

    def _state(self) -> Fields:
        def coordinate(form: Form) -> Form:
            return form if form.dev is None else self.of_each_worker(*form.dev)

        fields = (tuple(map(coordinate, v)) if isinstance(v, tuple) else coordinate(v) for v in self.reading._state())
        return self.run.method.state(*fields)

    def _numbers(self, hyper: Fields) -> Fields:
        return type(hyper)(*(self.number(v) if isinstance(v, float) else v for v in hyper))

    def row(self, measure: Measure, state: Fields) -> np.ndarray:
        """A measure as a row over the second moments."""
        world = _Halves(self, noisy=False)
        try:
            energy = measure(state, world, self._numbers(self.run.constant_hyper))
        except AttributeError, TypeError:
            energy = None
        if not isinstance(energy, Energy):
            raise Unsupported("exact moments need a measure that is a sum of squares of linear forms.")
        return np.append(sum(self.weights @ world.square(form) * weight for weight, form in energy.terms), 0)

    def _rounds(self) -> list[Rounds[np.ndarray]]:
        run = self.run
        if run.take == "best" and run.steps > MAX_BEST_STEPS:
            raise TooLarge(f"the best of more than {MAX_BEST_STEPS} steps")
        if run.constant_hyper != run.hyper:
            return [Rounds([(self._map(at(run.hyper, t), t), 1)], 1) for t in range(run.steps)]
        period = getattr(run.hyper, "H", 1)
        return rounds_of_run(
            lambda t: self._map(run.hyper, t), run.steps, max(period, 1) if isinstance(period, int) else 1
        )

    def _map(self, hyper: Fields, t: Times | int) -> np.ndarray:
        """The second moments after step t, from those before it."""
        step = np.zeros((len(self.measure),) * 2, self.dtype)
        step[:-1, :-1] = self._branch(self._numbers(hyper), t, ())
        if self.run.take == "mean":
            step[-1] = self.measure if t % self.run.every == 0 else 0
            step[-1, -1] = 1
        return step

    def _branch(self, hyper: Fields, t: Times | int, script: tuple[bool, ...]) -> np.ndarray:
        """The sum over all outcomes of the shared coins that begin with ``script``, weighted by their chances."""
        self.readings += 1
        if self.readings > MAX_READINGS:
            raise TooManySteps(f"the run has more than {MAX_READINGS} different steps")
        world, layout = _Halves(self, script), self.layout
        try:
            after = self.run.step(self.state, world, hyper, t)
        except TypeError as error:
            if not isinstance(t, int):  # it may come from reading many times at once
                raise
            raise Unsupported(f"the step of {self.run.method.name} does not work on linear forms: {error}") from None
        forms = [form for value in after for form in (value if isinstance(value, tuple) else (value,))]
        values = dict(zip(self.reading.coordinates, forms, strict=True))
        if self.summed:
            values[SUM] = Form({SUM: 1}) + world.consensus(self.state.x)
        rows = np.zeros((layout.size, layout.size + len(world.variances)), self.dtype)
        rows[0, 0] = 1
        for name, form in values.items():
            mean, deviation = world.rows(form)
            if name in layout.deviations:
                first = layout.means[name, 0]
                rows[first : first + len(mean)] = mean
                rows[layout.deviations[name]] = deviation
            else:
                rows[layout.means[name]] = mean[0]
        total = world.product(rows[layout.left], rows[layout.right]) * world.odds
        for tails in range(world.tosses - len(script)):  # the coins beyond the script have shown tails
            total = total + self._branch(hyper, t, (*script, *[False] * tails, True))
        return total

    def start(self) -> np.ndarray:
        """The second moments at step 0."""
        z = np.zeros(self.layout.size, self.dtype)
        for name, column in self.layout.means.items():
            if (name[0] if isinstance(name, tuple) else name) in self.run.method.start:
                z[column] = self.number(self.run.problem.x0)
        z[0] = self.number(1)
        return np.append(z[self.layout.left] * z[self.layout.right], 0)

    def V0(self) -> float | None:
        """The initial measure at the start."""
        return None if self.run.initial is None else float(self.row(self.run.initial, self.state) @ self.start())

    def taken(self) -> np.ndarray:
        """The row that gives the measure, as it is taken, from the moments after the last step."""
        if self.summed:
            average = Form({SUM: 1 / self.number(self.run.steps)})
            return self.row(self.run.measure, self.state._replace(x=average))
        if self.run.take != "mean":
            return self.measure
        row = np.zeros_like(self.measure)
        row[-1] = 1 / self.number(-(-self.run.steps // self.run.every))
        return row

    def ends(self, matrix: Callable[[np.ndarray], Number], start: Number) -> Iterator[Number]:
        """The moments after the last step, or at every step if the best one counts.  ``matrix`` converts a map."""
        moments = start
        for rounds in self.rounds:
            stretches = [(matrix(step), repeats) for step, repeats in rounds.stretches]
            if self.run.take == "best":
                for step in [step for step, repeats in stretches for _ in range(repeats)] * rounds.count:
                    yield moments
                    moments = step @ moments
            elif rounds.count == 1:
                for step, repeats in stretches:
                    moments = _applied(step, repeats, moments)
            else:
                powers = (_applied(step, repeats - 1, step) for step, repeats in stretches)
                moments = _applied(reduce(lambda before, step: step @ before, powers), rounds.count, moments)
        yield moments


def _applied(step: np.ndarray, times: int, moments: np.ndarray) -> np.ndarray:
    """``step**times @ moments``, by squaring."""
    while times:
        times, odd = divmod(times, 2)
        moments = step @ moments if odd else moments
        step = step @ step if times else step
    return moments


@cache
def _shake(size: int) -> np.ndarray:
    return 1 + SHAKE * np.random.default_rng(0).standard_normal((size, size))


class Expected(NamedTuple):
    """Values in floats.  ``reach`` is about the largest root mean square of a worker's model along the run."""

    value: float
    V0: float | None
    reach: float


def estimate(moments: HalvesMoments) -> Expected:
    """The value is NaN if rounding decides it.  That happens if a method conserves a sum over many steps.

    What may have cancelled is taken from the value and added to V0, so that it does not look like a violation.
    """
    row, start, initial = moments.taken(), moments.start(), moments.run.initial
    with np.errstate(all="ignore"):
        ends = list(moments.ends(lambda step: step, start))
        value = min(float(row @ end - CANCELLED * abs(row) @ abs(end)) for end in ends)
        shaken = min(float(row @ end) for end in moments.ends(lambda step: step * _shake(len(row)), start))
        reach = _reach(moments, ends[-1]) if math.isfinite(moments.run.problem.box) else math.inf
    first = None if initial is None else moments.row(initial, moments.state)
    V0 = None if first is None else float(first @ start + CANCELLED * abs(first) @ abs(start))
    return Expected(value if math.isclose(value, shaken, rel_tol=STEADY) else math.nan, V0, reach)


def _reach(moments: HalvesMoments, end: np.ndarray) -> float:
    """The models are furthest apart inside a round, so one more round is read."""
    squares, largest = _Halves(moments).square(moments.state.x), 0.0
    for step, repeats in [(end, 0), *moments.rounds[-1].stretches]:
        end = _applied(step, repeats, end)
        largest = max(largest, float((squares @ end[:-1]).max()))
    return math.sqrt(largest)


class _Balls:
    """A matrix of balls, with NumPy's sign for a product."""

    def __init__(self, matrix: Number) -> None:
        self.matrix = matrix

    def __matmul__(self, other: _Balls) -> _Balls:
        return _Balls(self.matrix * other.matrix)


def enclose(run: Run) -> tuple[float, float, float | None]:
    """``(lower, upper, V0)``: the expected measure lies between the ends.  It is computed in ball arithmetic.

    >>> from verify_rates.solvers.measures import distance
    >>> from verify_rates.solvers.method import get_method
    >>> from verify_rates.theory._quadratic.parabolas import Parabolas
    >>> gd = get_method("gd")
    >>> run = Run(gd, gd.hypers(gamma=0.5), Parabolas(n=10**6, sigma2=3e6), 10**9, distance)
    >>> [round(end, 12) for end in enclose(run)[:2]]
    [1.0, 1.0]
    """

    def balls(matrix: np.ndarray) -> _Balls:
        return _Balls(flint.arb_mat(matrix.tolist()))

    with flint.ctx.workprec(BITS):
        moments = HalvesMoments(run, flint.arb)
        row = balls(moments.taken()[None])
        values = [(row @ end).matrix[0, 0] for end in moments.ends(balls, balls(moments.start()[:, None]))]
        lower = min(math.nextafter(float(value.lower()), -math.inf) for value in values)
        upper = min(math.nextafter(float(value.upper()), math.inf) for value in values)
        return lower, upper, moments.V0()
