"""Runs of one method to an accuracy, at one step size.

The steps do not depend on the network, so every run serves all networks.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import NamedTuple

import numpy as np
from scipy import special

from verify_rates._compare.curves import Curve, running_mean
from verify_rates._compare.kept import Kept
from verify_rates._compare.messages import Messages
from verify_rates._compare.testbeds import Testbed
from verify_rates.solvers._operators.measures import size_of
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.compressors.base import FLOAT_BITS, index_bits
from verify_rates.solvers.compressors.common import TopK
from verify_rates.solvers.engine.history import History
from verify_rates.solvers.engine.plan import Measure
from verify_rates.solvers.engine.run import simulate
from verify_rates.solvers.method import Method
from verify_rates.solvers.oracle import Compressor
from verify_rates.theory.quadratic._prediction.curve import DIVERGED, STAYS

MOST_STEPS = 400_000  # to the accuracy, in one run
RECORDS = 60  # of one run
AVERAGES = 16  # runs of different lengths, in which the error of the averaged iterate is measured
MEAN_RECORDS = 10  # over the target: with fewer, the first trapezoid spoils a running mean
COARSE = 8  # a run that needs less than its horizon over this has too few records there, and is made again
LONG_RUN = 10_000  # steps; a longer run has a smaller and quieter step, and gets fewer seeds
SEARCH_SEEDS = 2
FEWEST_SEEDS = 3  # of a run that measures
FEW_STEPS = 200  # they are not worth a compilation
SHOWS_DRIFT = 200  # the fewest steps of a run with gossip
LEVEL = 1e-6  # of the test whether runs lie above a bound
TEST_SEEDS = 32  # of that test
CAP = 10  # multiple of the bound at which a run is cut for that test; this can only lower the mean
ROUNDING = 1e-6  # of a run without randomness
FRESH = 10**6  # is added to the seed for runs that confirm a finding
PROBE = 1e-6  # a step size over which the gradient does not change, times L
LINEAR = 0.1  # by which twice that step size may miss twice the move

TAKES = ("last", "best", "mean", "mean_of_steps", "average_iterate")
Settings = Mapping[str, float]  # the hyper-parameters but gamma, and delta if the method sparsifies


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
    "gradient_spread": Error("Z0", "spread of the workers' gradients"),
}
SIZES = {  # the measures that suit steps of bounded length
    "grad_l1": "l1 norm of the gradient",
    "grad_l2": "norm of the gradient",
    "grad_nuclear": "nuclear norm of the gradient",
    "grad_clipped": "product of the gradient with its clipped copy",
    "grad_clipped_entries": "product of the gradient with its clipped entries",
}


class Run(NamedTuple):
    """The mean of a few seeds at one step size.

    Attributes
    ----------
    steps : to the accuracy; inf if the run ended before.
    level : the error in the last third of the run, as a share of the first error.
    draws : the steps if the seeds are drawn again from these; only of fresh seeds.
    """

    steps: float
    level: float
    diverged: bool
    draws: list[float]


class Promise(NamedTuple):
    """A bound says that this step size reaches the accuracy within so many steps."""

    gamma: float
    steps: float
    is_unchecked: bool = False  # it is a rate that no certificate can state
    floor: float = math.nan  # of a rate that does not reach the accuracy


@dataclass(frozen=True)
class Runner:
    """Runs one method.

    Attributes
    ----------
    take : "last", "best", "mean" (over the starts of the rounds), "mean_of_steps" or "average_iterate".
    messages : its compressor, if it compresses.
    tosses_coins : the step draws random numbers itself.
    options : further arguments of ``simulate``.
    """

    method: Method
    measure: str | Measure
    take: str
    messages: Messages | None = None
    tosses_coins: bool = False
    options: Mapping[str, object] = field(default_factory=dict)
    seeds: int = 8
    seed: int = 0
    kept: Kept = field(default_factory=Kept)

    def eps(self, bed: Testbed) -> float:
        """The accuracy on this testbed."""
        return self.target(bed) * self.first_error(bed)

    def target(self, bed: Testbed) -> float:
        """The accuracy as a share of the first error.  Any size of the gradient asks for the same shrinking of it."""
        if size := size_of(self.measure):
            length, d = math.sqrt(bed.values["G0"]), bed.problem.d
            return float(f"{size.largest(math.sqrt(bed.target) * length, d) / size.largest(length, d):.3g}")
        return bed.target

    def first_error(self, bed: Testbed) -> float:
        if not size_of(self.measure):
            return bed.values[MEASURES[self.measure_name].first]

        def at_start() -> list[float]:
            options = {"x0": bed.start, "measures": [self.measure], "engine": "numpy"}
            (values,) = simulate("gd", bed.problem, {"gamma": PROBE}, steps=1, **options).values.values()  # type: ignore[arg-type]
            return [values[0, 0]]

        return self.kept.get(self.key("first", bed), at_start)[0]

    @property
    def is_mean(self) -> bool:
        return self.take.startswith("mean")

    @property
    def measure_name(self) -> str:
        return self.measure if isinstance(self.measure, str) else self.measure.__name__

    def run(self, bed: Testbed, settings: Settings, gamma: float, eps: float, horizon: float, fresh: bool) -> Run:
        """A run that is given up unless it reaches the accuracy within ``horizon`` steps.

        A search uses few seeds, and favours lucky ones.  ``fresh`` seeds are more, and have had no part in it.
        """
        horizon = math.ceil(min(horizon, MOST_STEPS))

        def made() -> list[object]:
            curve = self._until_accurate(bed, settings, gamma, eps, horizon, fresh)
            if COARSE * curve.needed() < horizon and curve.steps[1] > curve.period:
                finer = self._until_accurate(bed, settings, gamma, eps, 2 * curve.needed(), fresh)
                curve = finer if finer.needed() < math.inf else curve
            draws = curve.drawn_again() if fresh and curve.needed() < math.inf else []
            return [curve.needed(), curve.level, curve.diverged, draws]

        return Run(*self.kept.get(self.key("run", bed, settings, gamma, eps, horizon, fresh), made))  # type: ignore[arg-type]

    def as_promised(self, bed: Testbed, settings: Settings, eps: float, promise: Promise) -> float:
        """The steps at the promised step size: inf if the promised steps do not suffice, NaN if the run is too long."""
        settling = bed.settling_steps(promise.gamma, eps)
        horizon = min(settling + lag_of(settings), promise.steps)
        if horizon > MOST_STEPS:
            return math.nan
        while True:
            run = self.run(bed, settings, promise.gamma, eps, horizon, fresh=False)
            if run.steps < math.inf or run.diverged or horizon >= promise.steps:
                return run.steps
            if horizon >= MOST_STEPS:
                return math.nan
            horizon = min(3 * horizon, promise.steps)

    def excess(self, bed: Testbed, settings: Settings, eps: float, promise: Promise) -> float:
        """The error after the promised steps as a multiple of eps, if fresh seeds show that it is more; or else 0."""

        def multiple() -> list[float]:
            steps = int(min(promise.steps, MOST_STEPS))
            seeds = TEST_SEEDS if self._is_random(bed, settings) else 1
            every = steps if self.take in ("last", "average_iterate") else self._term(settings)
            history = self._history(bed, settings, promise.gamma, steps, every, seeds, self.seed + FRESH)
            curve = self._curve(history, settings, eps, every)
            if steps < promise.steps and not curve.diverged:
                return [0.0]
            record = curve.errors.mean(axis=0).argmin() if self.take == "best" else -1
            multiples = curve.errors[:, record] / eps
            return [multiples.mean() if _is_above_one(multiples) else 0.0]

        return self.kept.get(self.key("excess", bed, settings, eps, promise), multiple)[0]

    def unit_step(self, bed: Testbed, settings: Settings) -> float:
        """The step size at which the method first moves as far as gradient descent does at 1/L.

        For Adam, signs and Muon this is a length, which does not change with the scale of the function.
        """
        usual = 1 / bed.values.get("L", 1.0)
        steps = 2 * int(lag_of(settings))

        def moved(gamma: float) -> float:
            return math.sqrt(np.mean(np.sum(self.moves(bed, settings, gamma, steps) ** 2, axis=1)))

        def unit() -> list[float]:
            once, twice = moved(PROBE * usual), moved(2 * PROBE * usual)
            if not (once > 0 and abs(twice / once - 2) < LINEAR):
                return [usual]
            of_gradient_descent = steps * usual * math.sqrt(bed.values["G0"])
            return [PROBE * usual * of_gradient_descent / once]

        return self.kept.get(self.key("unit", bed, settings), unit)[0]

    def moves(self, bed: Testbed, settings: Settings, gamma: float, steps: int, away: float = 0.0) -> np.ndarray:
        """How far the models have come after a few steps; one row for each worker, or one for a shared model.

        ``away`` is added to each entry of the start.
        """
        start = bed.start + away
        options = {**self.options, "x0": start} | ({"engine": "numpy"} if steps <= FEW_STEPS else {})
        history = replace(self, take="last", options=options)._history(bed, settings, gamma, steps, steps, 1, self.seed)
        return np.reshape(history.final["x"], (-1, bed.problem.d)) - start

    def sent_share(self, bed: Testbed, settings: Settings, gamma: float, steps: float) -> float:
        """The share of the entries with which sparse messages are as long as those of these runs, on average."""

        def bits(runner: Runner, gamma: float) -> float:
            length = math.ceil(steps)
            history = runner._history(bed, settings, gamma, length, length, SEARCH_SEEDS, self.seed + FRESH)
            return float(history.bits[:, -1].mean())

        def share() -> list[float]:
            uncompressed = replace(self, messages=Messages.of("identity", bed.problem.d))
            of_whole_vectors = bits(uncompressed, PROBE * gamma)  # at this step size they cannot diverge
            if not of_whole_vectors:
                return [1.0]  # only the server compresses, and its bits are not counted
            return [bits(self, gamma) / of_whole_vectors * FLOAT_BITS / (FLOAT_BITS + index_bits(bed.problem.d))]

        return self.kept.get(self.key("sent", bed, settings, gamma, steps), share)[0]

    def compressor(self, bed: Testbed, settings: Settings) -> Compressor | None:
        """The compressor at the share delta.  On the hard function, rand-k takes the place of top-k."""
        if self.messages is None:
            return None
        compressor = self.messages.at(bed.problem.d, settings.get("delta", 1))
        if bed.is_hard and isinstance(compressor, TopK):
            return get_compressor(f"randk:{compressor.k}")
        return compressor

    def key(self, what: str, bed: Testbed, *arguments: object) -> list[object]:
        """Under which a result is kept."""
        run = [self.method.name, self.measure_name, self.take, repr(self.messages), self.seeds, self.seed]
        return [what, run, dict(self.options), bed.identity, *arguments]

    def _is_random(self, bed: Testbed, settings: Settings) -> bool:
        compressor = self.compressor(bed, settings)
        draws_entries = compressor is not None and getattr(compressor, "random", True)
        return bed.problem.stochastic or draws_entries or self.tosses_coins

    def _term(self, settings: Settings) -> int:
        """The steps between two errors that count."""
        return 1 if self.take in ("best", "mean_of_steps") else _period(settings)

    def _until_accurate(
        self, bed: Testbed, settings: Settings, gamma: float, eps: float, horizon: float, fresh: bool
    ) -> Curve:
        """Workers that drift apart have diverged, also if their mean is accurate.  So gossip runs on to its end."""
        gossips = "topology" in self.options
        steps = max(STAYS * horizon + 2 * _period(settings), SHOWS_DRIFT * gossips)
        records = max(RECORDS, MEAN_RECORDS / bed.target) if self.is_mean else RECORDS
        every = self._term(settings) * math.ceil(steps / self._term(settings) / records)
        length = every * (max(2, math.ceil(steps / every)) + 1)
        most, fewest = (self.seeds, FEWEST_SEEDS) if fresh else (SEARCH_SEEDS, 1)
        seeds = min(most, max(fewest, int(most * LONG_RUN / horizon)))
        seeds = seeds if self._is_random(bed, settings) else 1
        until = None if self.is_mean or gossips else eps
        history = self._history(bed, settings, gamma, length, every, seeds, self.seed + FRESH * fresh, until)
        curve = self._curve(history, settings, eps, every)
        return curve.as_diverged() if history.drifts else curve

    def _history(
        self,
        bed: Testbed,
        settings: Settings,
        gamma: float,
        steps: int,
        every: int,
        seeds: int,
        seed: int,
        until: float | None = None,
    ) -> History:
        run = partial(
            simulate,
            self.method,
            bed.problem,
            hyper_of(settings) | {"gamma": gamma},
            compressor=self.compressor(bed, settings),
            seeds=seeds,
            seed=seed,
            measures=[self.measure],
            jobs=1,
            **{"x0": bed.start if bed.is_nudged else None, **self.options},  # type: ignore[arg-type]
        )
        if self.take == "average_iterate":
            return _at_averages(run, steps, every)
        return run(steps=steps, every=every, until=until)

    def _curve(self, history: History, settings: Settings, eps: float, every: int) -> Curve:
        (values,) = history.values.values()
        highest = DIVERGED * values[0, 0]
        measured = np.nan_to_num(values, nan=highest).clip(0, highest)
        errors = running_mean(measured, every // self._term(settings)) if self.is_mean else measured
        return Curve(history.steps, measured, errors, eps, _period(settings))


def _at_averages(run: Callable[..., History], steps: int, every: int) -> History:
    """A run knows its averaged iterate only at its end.  So the same seeds run for several lengths."""
    lengths = every * np.unique(np.geomspace(1, steps // every, AVERAGES).round().astype(int))
    histories = [run(steps=int(length), every=int(length), track=("average",)) for length in lengths]
    ((name, values),) = histories[-1].values.items()
    errors = np.column_stack([values[:, 0], *(history.at_average[name] for history in histories)])
    return replace(histories[-1], steps=np.array([0, *lengths]), values={name: errors})


def error_in_words(measure: str | Measure, take: str) -> str:
    """What a bound is on."""
    name = measure if isinstance(measure, str) else measure.__name__
    words = SIZES[name.partition("(")[0].partition(".")[0]] if size_of(name) else MEASURES[name].words
    kind = "mean " if take.startswith("mean") else "least " if take == "best" else ""
    where = " of the averaged iterate" if take == "average_iterate" else ""
    return f"the {kind}{words}{where}"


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
