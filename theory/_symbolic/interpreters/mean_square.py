"""The words of a step on random vectors.  Inner products and values stand for their expectations.

Every inequality holds for each outcome, and so it holds on average.  A draw (noise, the error of an unbiased
compressor, a sample, a coin) has the mean 0 whatever the other draws are.  This world only records the past of every
unknown; the Gram blocks (:mod:`~verify_rates.theory._symbolic.interpreters.blocks`) turn that record into independence.
"""

import itertools
import math
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from typing import NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.solvers._operators.declaration import Operator
from verify_rates.solvers.words import of_each_worker
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interpreters.operator_calls import Unknown
from verify_rates.theory._symbolic.interpreters.points import Answer, Part, Point
from verify_rates.theory._symbolic.interpreters.sample import SampleMap
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Form, Vec, combination, exact, sqnorm, unshared
from verify_rates.theory._symbolic.vectors.rationals import probability
from verify_rates.theory._symbolic.vectors.records import State, across_states

MAX_DRAWS = 100
FEWER_STEPS = "ask for fewer steps, or for a bound for every N (rate)"
ON_AVERAGE = "over several random steps the inequalities enter in expectation only"
BY_VARIANCE = "{} enter through their means and variances alone, so no instance is known"
SAME_NOISE = "how noise at two points goes together is not said by its variance"
NEEDS_N = "what every worker draws for itself leaves a term in 1/n; give the number n of workers"
SEARCH_IS_RANDOM = "its step depends on what is drawn"


def one_function(setting: Setting) -> bool:
    """Whether all workers have the same function."""
    return setting.zeta2_sup == 0 and not any(of_each_worker(term.name) for term in setting.others)


def sampling_variance(setting: Setting) -> Fraction:
    """The variance of the mean over the sampled workers, divided by the variance of one worker."""
    n = setting.n
    b = setting.sampled or 1
    if n is None or b == 1:
        return ONE
    return Fraction(n - b, b * (n - 1))  # without replacement


def unbiased_limits(setting: Setting, square: Form) -> tuple[Fraction, list[Form]]:
    """The relative variance of an unbiased compressor, and the limits of its squared error on a vector."""
    variance = ZERO if setting.Delta2 == 0 else setting.omega or ZERO
    if setting.delta is not None:
        variance = min(variance, 1 - setting.delta)
    absolute = [] if setting.Delta2 is None else [Form(setting.Delta2)]
    return variance, [square * variance, *absolute]


class _CoinDraw(NamedTuple):
    """The draw that stands for a vector's dependence on the coins, and its value for each way in which they fall."""

    z: Vec
    values: list[Vec]


@dataclass
class MeanSquareWorld(PepWorld):
    """A :class:`PepWorld` of random vectors."""

    shaped: str = ""  # the draws that have a law of their own, of which only the variance is used
    _stepping: bool = False
    _sampled: bool = False  # in this step
    _sample: SampleMap | None = field(default=None, init=False)  # of this step

    def __post_init__(self) -> None:
        alike = one_function(self.setting)
        if alike:
            self.setting = replace(self.setting, zeta2_star=ZERO, own_infima=True)
        super().__post_init__()
        self.own.each = not alike
        self.plain = False

    @property
    def drawing(self) -> bool:
        """Whether a step is under way, not a measure."""
        return self._stepping

    @drawing.setter
    def drawing(self, now: bool) -> None:
        self._stepping = now
        self._sampled = False
        self._sample = None

    # --- what depends on what ----------------------------------------------------------------------------------------

    def basis(self, unit: float, shared: bool = True, mean: bool = True, dev: bool = True) -> Vec:
        if len(self.past.draws) > MAX_DRAWS:
            raise Unsupported(f"the worst case of more than {MAX_DRAWS} draws: {FEWER_STEPS}")
        unknown = super().basis(unit, shared, mean, dev)
        self.past.add(unknown)
        return unknown

    def _fresh(self, part: Part, max_unit: float = math.inf, local: bool = False) -> Vec:
        counted_from = [part.points[0].x, part.points[0].h] if part.points else []
        with self.past.reading(*counted_from):
            return super()._fresh(part, max_unit, local)

    def _evaluate(self, x: Vec, part: Part | None = None) -> Point:
        with self.past.reading(x):
            return super()._evaluate(x, part)

    def _solve(self, v: Vec, a: Fraction, terms: list[tuple[Part, Fraction]], error: Fraction, local: bool) -> Vec:
        with self.past.reading(v):
            return super()._solve(v, a, terms, error, local)

    def _answer(self, v: Vec) -> Vec:
        with self.past.reading(v):
            return super()._answer(v)

    @property
    def takes_operators(self) -> bool:
        return self.whole

    def result_of(self, operator: Operator, unit: float, wanted: Unknown) -> Vec:
        self.shaped = self.shaped or "the results of nonlinear operations"
        everything = Vec(dict.fromkeys(range(len(self.mean_units)), ONE))
        with self.past.reading(*wanted.after, *[everything] * wanted.sees_all):
            unknown = self.basis(unit, shared=False, dev=not wanted.common)
        return unshared(self._draw(operator, unknown, unit, wanted.common, [])) if wanted.is_draw else unknown

    def gossip(self, v: Vec) -> Vec:
        with self.past.reading(v):
            return super().gossip(v)

    def _draw(self, call: Hashable, at: Vec, unit: float, shared: bool, limits: Sequence[Form]) -> Vec:
        """A draw whose mean square is within the limits.  Its law may depend on ``at``."""
        if not shared and self.setting.n is None:
            self.refuse("each", NEEDS_N)

        def drawn() -> Vec:
            with self.past.drawing(at, shared):
                z = self.basis(unit, shared)
            drawers = 1 if shared else self.setting.n
            variance = sqnorm(Vec(z.mean)) * drawers  # a mean of n draws has 1/n of their variance
            for i, limit in enumerate(limits):
                self.constrain(f"noise {len(self.past.draws) - 1} ({i})", variance - limit)
            return z

        return self.once((call, at.key, shared), drawn)

    # --- words -------------------------------------------------------------------------------------------------------

    def grad(self, x: Vec) -> Vec:
        g = super().grad(x)
        if not (self.drawing and self.setting.sigma2):
            return g
        noise = self._draw("noise", x, float(self.setting.L), False, [Form(self.setting.sigma2)])
        self.draws.append(noise)
        return g + noise

    def compress(self, v: Vec) -> Vec:
        setting = self.setting.compressing(v.shared)
        if setting.omega is None:
            return super().compress(v)
        variance, limits = unbiased_limits(setting, sqnorm(v))
        if not variance or v.is_zero:
            return v
        error = self._draw("compress", v, self.size(v) * math.sqrt(variance), v.shared, limits)
        self.answers.append(Answer(v, v + error))
        return v + error

    def sample(self, v: Vec, p: object) -> Vec:
        setting = self.setting
        share = probability(p)
        if share in (0, 1):
            return v * share
        if setting.n is None:
            self.refuse("sample", NEEDS_N)
        if setting.sampled:
            share = Fraction(setting.sampled, setting.n)
        if self._sample is None:
            self._sample = SampleMap(self.past, share, setting.n if setting.sampled else None, self._of_sample)
        centred, identities = self._sample.applied(len(self.equalities), v)
        for _, terms in identities:
            self.equate(f"sample {len(self.equalities)}", sum((self.inner(a, b) * c for c, a, b in terms), Form()))
        self.shaped = "samples of workers"
        return v * share + centred

    def _of_sample(self, like: Vec, has_mean: bool) -> Vec:
        with self.past.reading(like):
            return self.basis(self.size(like) / 2, shared=False, mean=has_mean)

    def each(self, p: object, a: Vec, b: Vec) -> Vec:
        if not self.setting.sampled_means:
            return b + self.sample(a - b, p)
        heads = probability(p)
        expected = a * heads + b * (1 - heads)
        change = a - b
        variance = heads * (1 - heads)
        if not variance or change.is_zero:
            return expected
        self.shaped = "the workers' coins"
        unit = self.size(change) * math.sqrt(variance)
        return expected + self._draw(("each", heads), change, unit, False, [sqnorm(change) * variance])

    def mean(self, v: Vec) -> Vec:
        takes_all = self.setting.sampled in (None, self.setting.n) or not self.setting.sampled_means
        if takes_all or not self.drawing or not v.dev:
            return Vec(v.mean)
        if self._sampled:
            self.refuse(
                "mean", "two means over the same sample are covered for one step only; ask for steps=1, or for a rate"
            )
        self._sampled = True
        self.shaped = "samples of workers"
        deviation = Vec(dev=v.dev)
        variance = sampling_variance(self.setting)
        unit = self.size(deviation) * math.sqrt(variance)
        return Vec(v.mean) + self._draw("sample", v, unit, True, [sqnorm(deviation) * variance])

    def consensus(self, x: Vec) -> Vec:
        return Vec(x.mean)

    def chance(self, p: object) -> bool:
        if not self.drawing and exact(p) not in (0, 1):
            self.refuse("chance", "a measure tosses no coins; write its expectation")
        return super().chance(p)

    def grad_pair(self, x: Vec, y: Vec) -> tuple[Vec, Vec]:
        return self.refuse("grad_pair", SAME_NOISE)

    def line_search(self, x: Vec, directions: object) -> Vec:
        return self.refuse("line_search", SEARCH_IS_RANDOM)

    def needs_whole(self, word: str) -> None:
        self.refuse(
            word, "it does not work together with noise, unbiased compressors, samples or many coins; simulate takes it"
        )

    def finish(self, objective: Form) -> None:
        super().finish(objective)
        if not self.operator_calls.operators:
            self.relaxed = BY_VARIANCE.format(self.shaped) if self.shaped else ON_AVERAGE

    # --- shared coins ------------------------------------------------------------------------------------------------

    def mixture(self, ways: Sequence[tuple[Fraction, State]]) -> State:
        """The state after a step, from the probability and the state of every way in which its coins can fall.

        Each vector is its expectation over the coins plus a draw.  The coins give the products of these draws.
        """
        self.script = ()
        self.tosses = []
        self._calls.clear()
        self._choices.clear()
        chances = [chance for chance, _ in ways]
        states = [state for _, state in ways]
        if len(states) == 1:
            return states[0]
        self.shaped = "coins"
        draws: list[_CoinDraw] = []

        def mixed(values: Sequence[Vec]) -> Vec:
            expected = sum((v * p for p, v in zip(chances, values, strict=True)), Vec(shared=values[0].shared))
            changes = [v - expected for v in values]
            mean = self._of_coins([Vec(v.mean) for v in changes], draws)
            deviation = self._of_coins([Vec(dev=v.dev) for v in changes], draws)
            return expected + Vec(mean.mean, deviation.dev, expected.shared)

        with self.past.drawing(Vec(), shared=True):
            state = across_states(mixed, states)
        for one, other in itertools.combinations_with_replacement(draws, 2):
            if bool(one.z.mean) == bool(other.z.mean):  # a mean is orthogonal to a deviation anyway
                products = map(self.inner, one.values, other.values)
                covariance = sum(product * p for p, product in zip(chances, products, strict=True))
                self.equate(f"coins {len(self.equalities)}", self.inner(one.z, other.z) - covariance)
        return state

    def _of_coins(self, changes: list[Vec], draws: list[_CoinDraw]) -> Vec:
        """The draw that has these values, all means or all deviations.  It is new unless earlier ones add up to it."""
        factors = combination(_one_row(changes), [_one_row(draw.values) for draw in draws])
        if factors is not None:
            return sum((draws[i].z * c for i, c in factors.items()), Vec())
        of_means = any(v.mean for v in changes)
        unknown = self.basis(max(map(self.size, changes)), shared=of_means, mean=of_means)
        draws.append(_CoinDraw(Vec(unknown.mean, unknown.dev), changes))
        return draws[-1].z


def _one_row(vectors: list[Vec]) -> dict[tuple[int, int, int], Fraction]:
    """All coefficients of several vectors, side by side."""
    row = {}
    for i, v in enumerate(vectors):
        for side, coefficients in enumerate(v.sides):
            row.update({(i, side, k): c for k, c in coefficients.items()})
    return row
