"""Runs of one method to an accuracy: at the best step size, and at that of a theorem.

The steps do not depend on the network, so every run serves all networks.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
from scipy import special

from verify_rates._compare.curves import DIVERGED, STAYS, Curve, running_mean
from verify_rates._compare.kept import Kept
from verify_rates._compare.testbeds import Testbed
from verify_rates.problems._hard import Hard
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.engine.plan import Measure
from verify_rates.solvers.engine.run import simulate
from verify_rates.solvers.method import Method
from verify_rates.solvers.oracle import Compressor

MOST_STEPS = 400_000  # of one run
RECORDS = 200  # of one run
MEAN_RECORDS = 10  # over the target: with fewer, the first trapezoid spoils a running mean
SHORT_RUN = 1000  # steps; a longer run has a smaller and quieter step, and gets fewer seeds
FEWEST_SEEDS = 3
SHOWS_DRIFT = 200  # the fewest steps of a run that tunes gossip
LONG_RUN = 20_000  # steps; at the short step of a theorem, one seed then suffices until it lies above the bound
MOST_HALVINGS = 24  # of the step size, in search of one that reaches the accuracy
PATIENCE = 27  # a run is given up after so many times the steps of exact gradient descent
GAIN = 0.98  # another step size is better if it needs less than this share of the steps
LEVEL = 1e-6  # of the test whether runs lie above a bound
FRESH_SEEDS = 32  # of that test
CAP = 10  # multiple of the bound at which a run is cut for that test; this can only lower the mean
ROUNDING = 1e-6  # of a run without randomness
FRESH = 10**6  # is added to the seed for runs that confirm a finding

TAKES = ("last", "best", "mean", "mean_of_steps")
Settings = Mapping[str, float]  # the hyper-parameters but gamma, and delta if the method compresses


class Error(NamedTuple):
    """A measure: the letter of its first value, and its name in words."""

    first: str
    words: str


MEASURES = {
    "distance": Error("D", "squared distance"),
    "function_gap": Error("F0", "gap"),
    "average_gap": Error("F0", "gap"),
    "grad_norm": Error("G0", "squared gradient"),
    "round_grad_norm": Error("G0", "squared gradient"),
}


class Tuned(NamedTuple):
    """The best step size, its steps, and the steps with seeds that are drawn again.

    If none reaches the accuracy, the steps are inf.  The step size is then the shortest that was tried, if even that
    diverges, and else NaN.
    """

    gamma: float
    steps: float
    draws: list[float]

    @property
    def always_diverges(self) -> bool:
        return math.isinf(self.steps) and not math.isnan(self.gamma)


class Promise(NamedTuple):
    """A bound says that this step size reaches the accuracy within so many steps."""

    gamma: float
    steps: float


@dataclass(frozen=True)
class Runner:
    """Runs one method.

    Attributes
    ----------
    take : "last", "best", "mean" (over the starts of the rounds) or "mean_of_steps".
    unbiased : the compressor is scaled to be unbiased.
    tosses_coins : the step draws random numbers itself.
    options : further arguments of ``simulate``.
    """

    method: Method
    measure: str | Measure
    take: str
    unbiased: bool = False
    tosses_coins: bool = False
    options: Mapping[str, object] = field(default_factory=dict)
    seeds: int = 8
    seed: int = 0
    kept: Kept = field(default_factory=Kept)

    def eps(self, bed: Testbed) -> float:
        """The accuracy on this testbed."""
        return bed.target * bed.values[MEASURES[self.measure_name].first]

    @property
    def is_mean(self) -> bool:
        return self.take.startswith("mean")

    @property
    def measure_name(self) -> str:
        return self.measure if isinstance(self.measure, str) else self.measure.__name__

    def tuned(self, bed: Testbed, settings: Settings, eps: float, halves: int = 1) -> Tuned:
        """The best step size that a local search finds, to a factor of 2 to the power ``2**-halves``."""
        key = self.key("tuned", bed, settings, eps, halves)
        gamma, steps, *draws = self.kept.get(key, lambda: _Tuning(self, bed, settings, eps).best(halves))
        return Tuned(gamma, steps, draws)

    def as_promised(self, bed: Testbed, settings: Settings, eps: float, promise: Promise) -> float:
        """The steps at the promised step size: inf if the promised steps do not suffice, NaN if the run is too long."""

        def steps() -> list[float]:
            first = STAYS * bed.settling_steps(promise.gamma, eps) * (1.1 if isinstance(bed.problem, Hard) else 0.5)
            most = STAYS * promise.steps + 2 * _period(settings)
            curve = self.reach(bed, settings, promise.gamma, eps, first, most)
            is_cut_short = most > MOST_STEPS and not curve.diverged
            return [math.nan if math.isinf(curve.needed()) and is_cut_short else curve.needed()]

        return self.kept.get(self.key("promised", bed, settings, eps, promise), steps)[0]

    def excess(self, bed: Testbed, settings: Settings, eps: float, promise: Promise) -> float:
        """The error after the promised steps as a multiple of eps, if fresh seeds show that it is more; or else 0."""

        def multiple() -> list[float]:
            steps = min(promise.steps, MOST_STEPS)
            seeds = FRESH_SEEDS if self._is_random(bed, settings) else 1
            is_last = self.take == "last"
            curve = self._curve(bed, settings, promise.gamma, eps, steps, seeds, self.seed + FRESH, not is_last)
            if steps < promise.steps and not curve.diverged:
                return [0.0]
            record = curve.errors.mean(axis=0).argmin() if self.take == "best" else -1
            multiples = curve.errors[:, record] / eps
            return [multiples.mean() if _is_above_one(multiples) else 0.0]

        return self.kept.get(self.key("excess", bed, settings, eps, promise), multiple)[0]

    def reach(
        self, bed: Testbed, settings: Settings, gamma: float, eps: float, first: float, most: float, patience: float = 0
    ) -> Curve:
        """Longer and longer runs, until one is accurate or diverges, or has stalled after ``patience`` steps."""
        most = min(most, MOST_STEPS)
        steps = min(first + 4 * lag_of(settings), most)
        if patience and "topology" in self.options:
            steps = max(steps, SHOWS_DRIFT)
        while True:
            seeds = min(self.seeds, max(FEWEST_SEEDS, int(self.seeds * SHORT_RUN / steps)))
            is_quiet = not self._is_random(bed, settings) or (steps > LONG_RUN and not patience)
            curve = self._curve(bed, settings, gamma, eps, steps, 1 if is_quiet else seeds, tunes=patience > 0)
            has_stalled = 0 < patience <= steps and curve.stalled
            if curve.needed() < math.inf or steps >= most or curve.diverged or has_stalled:
                return curve
            is_near = STAYS * curve.first_crossing > 0.9 * steps and curve.first_crossing < math.inf
            steps = min(most, 1.2 * STAYS * curve.first_crossing if is_near else 3 * steps)

    def compressor(self, bed: Testbed, settings: Settings) -> Compressor | None:
        """The compressor that keeps the share delta."""
        if "delta" not in settings:
            return None
        kept = round(settings["delta"] * bed.problem.d)
        if kept == bed.problem.d:
            return get_compressor("identity")
        return get_compressor(f"randk(k={kept}, scaled=true)" if self.unbiased else f"{bed.sparsifier}:{kept}")

    def _is_random(self, bed: Testbed, settings: Settings) -> bool:
        draws_entries = settings.get("delta", 1) < 1 and (self.unbiased or bed.sparsifier == "randk")
        return bed.problem.stochastic or draws_entries or self.tosses_coins

    def key(self, what: str, bed: Testbed, *arguments: object) -> list[object]:
        """Under which a result is kept."""
        run = [self.method.name, self.measure_name, self.take, self.unbiased, dict(self.options), self.seeds, self.seed]
        return [what, run, bed.identity, *arguments]

    def _curve(
        self,
        bed: Testbed,
        settings: Settings,
        gamma: float,
        eps: float,
        steps: float,
        seeds: int,
        seed: int | None = None,
        every_term: bool = False,
        tunes: bool = False,
    ) -> Curve:
        """With a ``seed`` of its own, a run ends exactly after its steps; else at the next record.

        To tuning, workers that drift apart have diverged.  A bound is only about the measure.
        """
        period = _period(settings)
        term = 1 if self.take in ("best", "mean_of_steps") else period
        records = max(RECORDS, MEAN_RECORDS / bed.target) if self.is_mean else RECORDS
        every = term if every_term else term * math.ceil(steps / term / records)
        length = int(steps) if seed is not None else every * max(3, math.ceil(steps / every))
        history = simulate(
            self.method,
            bed.problem,
            hyper_of(settings) | {"gamma": gamma},
            compressor=self.compressor(bed, settings),
            steps=length,
            every=every,
            seeds=seeds,
            seed=self.seed if seed is None else seed,
            measures=[self.measure],
            jobs=1,
            **self.options,  # type: ignore[arg-type]
        )
        (values,) = history.values.values()
        highest = DIVERGED * values[0, 0]
        measured = np.nan_to_num(values, nan=highest).clip(0, highest)
        if tunes and history.drifts:
            measured[:, 1:] = highest
        errors = running_mean(measured, every // term) if self.is_mean else measured
        return Curve(history.steps, measured, errors, eps, period)


def error_in_words(measure: str | Measure, take: str) -> str:
    """What a bound is on."""
    name = measure if isinstance(measure, str) else measure.__name__
    kind = "mean " if take.startswith("mean") else "least " if take == "best" else ""
    return f"the {kind}{MEASURES[name].words}"


def hyper_of(settings: Settings) -> dict[str, float]:
    """The hyper-parameters among the settings."""
    return {name: value for name, value in settings.items() if name != "delta"}


def _period(settings: Settings) -> int:
    return int(settings.get("H", 1))


def lag_of(settings: Settings) -> float:
    """The steps until a gradient has reached every worker."""
    return _period(settings) * (1 + settings.get("tau", 0))


def _is_above_one(samples: np.ndarray) -> bool:
    capped = np.minimum(samples, CAP)
    count = len(capped)
    margin = -special.stdtrit(count - 1, LEVEL) * capped.std(ddof=1) / math.sqrt(count) if count > 1 else 0.0
    return bool(capped.mean() - margin > 1 + ROUNDING)


class _Tuning:
    """A search over the step sizes ``2**-place/L``.  It reads no theorem, so a wrong one cannot mislead it."""

    def __init__(self, runner: Runner, bed: Testbed, settings: Settings, eps: float) -> None:
        self.runner = runner
        self.bed = bed
        self.settings = settings
        self.eps = eps
        self.curves: dict[float, Curve] = {}
        self.needed: dict[float, float] = {}

    def best(self, halves: int) -> list[float]:
        """The step size, its steps, and their draws."""
        place = self._first_that_reaches()
        if math.isinf(self.needed[place]):
            return [self._gamma(place) if self.curves[place].diverged else math.nan, math.inf]
        strides = [0.5**half for half in range(1, halves + 1)]
        for move in (-1.0, *(sign * stride for stride in strides for sign in (-1, 1))):
            while self._steps(place + move) < GAIN * self.needed[place]:
                place += move
        return [self._gamma(place), self.needed[place], *self.curves[place].drawn_again()]

    def _gamma(self, place: float) -> float:
        return 2.0**-place / self.bed.values.get("L", 1.0)

    def _first_that_reaches(self) -> float:
        """Long steps fail quickly, so the search comes from above.  A floor falls at most like gamma squared."""
        place = float(round(math.log2(lag_of(self.settings))) if self.settings.get("tau") else 0)
        last = place + MOST_HALVINGS
        while math.isinf(self._steps(place)) and place < last:
            curve = self.curves[place]
            if curve.steps[-1] >= MOST_STEPS / 4 and not curve.diverged:
                break
            place += 1 if curve.diverged else min(3, max(1, round(math.log2(max(1, curve.floor)) / 2)))
        return place

    def _steps(self, place: float) -> float:
        if place not in self.needed:
            gamma = self._gamma(place)
            settling = STAYS * self.bed.settling_steps(gamma, self.eps)
            best = min(self.needed.values(), default=math.inf)
            if best < math.inf:
                first = most = STAYS * best + 2 * _period(self.settings)
            else:
                first = 1.1 * settling if isinstance(self.bed.problem, Hard) else min(settling, SHORT_RUN)
                rounds = 1 / self.bed.target if self.runner.is_mean else 1  # the first term stays in a mean
                most = PATIENCE * (settling + rounds * lag_of(self.settings))
            curve = self.runner.reach(self.bed, self.settings, gamma, self.eps, first, most, patience=settling)
            self.curves[place] = curve
            self.needed[place] = curve.needed()
        return self.needed[place]
