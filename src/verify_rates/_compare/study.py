"""One method on one testbed, over all networks."""

from __future__ import annotations

import itertools
import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property

import numpy as np

from verify_rates._compare.bounds import BOUNDED_STEPS, law_of, promise_of_rate, statement_of
from verify_rates._compare.exponents import RANDOM_WORDS, exponents
from verify_rates._compare.judge import Judge
from verify_rates._compare.kept import Kept
from verify_rates._compare.question import Axis, Entry
from verify_rates._compare.result import Basis, Gap, Point, Study
from verify_rates._compare.runner import Promise, Runner, Settings, Tuned, error_in_words
from verify_rates._compare.testbeds import Testbed
from verify_rates._compare.words import problem_in_words, value_in_words
from verify_rates.errors import Unsupported
from verify_rates.support._progress import doing
from verify_rates.theory._seconds.answer import Best, InSeconds
from verify_rates.theory._seconds.law import Law
from verify_rates.theory._seconds.network import Network

COUNTS = tuple(2**power for power in range(11))  # the choices of H, of tau, and of 1/delta
GAIN = 0.97  # other settings are better if they need less than this share of the seconds
LINE_POINTS = 25
NO_RATE = "`rate` finds no bound that reaches the accuracy"
Place = tuple[int, ...]  # in the lists of choices


@dataclass(frozen=True)
class Plan:
    """What all studies of a comparison share.

    Attributes
    ----------
    network : arguments of a time line, but for the latency, the bandwidth and the workers.
    runs : arguments of the runs: the engine, and the topology or the sample.
    rates : ``rate`` at numbers is wanted at every point.
    formula_seconds : for the search of a theorem that is not stored.
    """

    axis: Axis
    network: Mapping[str, object] = field(default_factory=dict)
    runs: Mapping[str, object] = field(default_factory=dict)
    seeds: int = 8
    seed: int = 0
    rates: bool = False
    formula_seconds: float | None = None

    def runs_of(self, entry: Entry) -> dict[str, object]:
        """The arguments that mean something to this method."""
        unused = {"topology"} if "gossip" not in entry.words else set()
        return {name: value for name, value in self.runs.items() if name not in unused}

    def link_at(self, value: float) -> dict[str, float]:
        return {name: self.axis.at(value)[name] for name in ("latency", "bandwidth")}

    def network_of(self, entry: Entry, bed: Testbed) -> Network:
        """The first network."""
        of_runs = {name: given for name, given in self.runs_of(entry).items() if name != "engine"}
        return Network(**self.network, **self.link_at(self.axis.values[0]), **of_runs, n=bed.problem.n)


def study(entry: Entry, bed: Testbed, plan: Plan, kept: Kept) -> Study:
    """Find the method's bound, and hold its runs against it."""
    doing(f"{entry.label}: its theorem")
    try:
        law = law_of(entry, bed, plan.runs_of(entry), plan.formula_seconds, kept)
    except Unsupported as why:
        if entry.claim_on(bed):
            raise
        return Studying(entry, bed, plan, kept, None).result(str(why).rstrip("."))
    claim = entry.claim_on(bed)
    return Studying(entry, bed, plan, kept, law).result(claim.id if claim else "")


class Studying:
    """The work on one method and one testbed."""

    def __init__(self, entry: Entry, bed: Testbed, plan: Plan, kept: Kept, law: Law | None) -> None:
        self.entry = entry
        self.bed = bed
        self.plan = plan
        self.law = law
        usual = ("distance", "last") if bed.convex else ("grad_norm", "mean")
        options = plan.runs_of(entry)
        self.runner = Runner(
            entry.method,
            *((law.measure, law.take) if law else usual),
            unbiased=bool(law and law.unbiased),
            tosses_coins=bool(RANDOM_WORDS & entry.words or {"sampled", "topology"} & options.keys()),
            options=options,
            seeds=plan.seeds,
            seed=plan.seed,
            kept=kept,
        )
        self.judge = Judge(self.runner, law, entry.hyper)
        self.eps = self.runner.eps(bed)
        self._first_network = plan.network_of(entry, bed)
        self._networks: dict[float, Network] = {}
        self._paces: dict[str, float] = {}
        self._refusals: dict[str, str] = {}  # of `rate`, by the settings

    def result(self, origin: str) -> Study:
        """``origin`` is the id of the claim, or the reason why there is no law."""
        values = self.plan.axis.values
        middle = values[len(values) // 2]
        points: list[Point] = []
        for value in values:
            doing(f"{self.entry.label} on {self.bed.problem.name}, {value_in_words(self.plan.axis.name, value)}")
            points.append(self._point(value, points[-1:], self.plan.rates or value == middle))
        basis = self._basis(points)
        drifts = bool({"H", "delta"} & set(self.entry.settings) or RANDOM_WORDS & self.entry.words)
        grown = list(exponents(self.judge, self.bed.convex, drifts)) if self.law else []
        return Study(
            method=self.entry.label,
            problem=problem_in_words(self.bed.problem),
            convex=self.bed.convex,
            accuracy=self._accuracy(),
            basis=basis,
            origin=f"{origin}; {next(iter(self._refusals.values()), NO_RATE)}" if basis is Basis.RUNS else origin,
            points=points,
            statement=statement_of(self.law, self._network(middle)) if self.law else None,
            fixed=self._fixed_by_law(),
            line=self._line(points),
            exponents=grown,
            gap=None if basis is Basis.ORDER else self._gap(points[len(values) // 2]),
            unmet=self._unmet,
            runs_tested=len(self.judge.tested),
            runs_on_data=sum(name != "hard" for name in self.judge.tested.values()),
            objections=self.judge.objections,
        )

    def _basis(self, points: list[Point]) -> Basis:
        if self.law is None:
            return Basis.RATE if any(math.isfinite(point.bound) for point in points) else Basis.RUNS
        if not self.law.has_constants:
            return Basis.ORDER
        return Basis.CLAIM if self.entry.claim_on(self.bed) else Basis.THEOREM

    def _fixed_by_law(self) -> dict[str, str]:
        usual = {**self.entry.method.hyper._field_defaults, **self.entry.hyper}
        numbers = self.law.numbers if self.law else {}
        fixed = {name: numbers.get(name, value) for name, value in (self.law.hyper if self.law else {}).items()}
        return {name: str(value) for name, value in fixed.items() if value != usual.get(name)}

    def _accuracy(self) -> str:
        return f"{error_in_words(self.runner.measure, self.runner.take)} is {100 * self.bed.target:g} % of its start"

    # --- the settings ---

    @cached_property
    def _twin(self) -> Testbed:
        return self.bed.twin()

    @cached_property
    def _values(self) -> dict[str, float]:
        """The letters of a class that holds the data and the hard function."""
        return self.bed.values | {"G0": max(self.bed.values["G0"], self._twin.values["G0"])}

    def _network(self, value: float) -> Network:
        if value not in self._networks:
            self._networks[value] = self._first_network.replace(**self.plan.link_at(value))
        return self._networks[value]

    def _choices(self, value: float) -> dict[str, list[float]]:
        """The values of each setting, the mildest first."""
        d = self.bed.problem.d
        delta = self.plan.axis.at(value).get("delta")
        wanted = [1 / count for count in COUNTS] if delta is None else [delta]
        shares = sorted({max(1, round(share * d)) / d for share in wanted}, reverse=True)
        free = {"delta": shares, "H": [*COUNTS], "tau": [0, *COUNTS]}
        fixed = {**(self.law.numbers if self.law else {}), **self.entry.hyper}
        return {name: [fixed[name]] if name in fixed else list(free[name]) for name in self.entry.settings}

    def _seconds_per_step(self, value: float, settings: Settings) -> float:
        key = str([value, settings])
        if key not in self._paces:
            sent = self.law.sent(settings) if self.law else settings
            self._paces[key] = float(self._network(value).seconds_per_step(self.entry.method, sent))
        return self._paces[key]

    def _own(self, settings: Settings) -> dict[str, float]:
        """Only delta, H and tau."""
        return {name: settings[name] for name in self.entry.settings if name in settings}

    # --- the bound's side ---

    @cached_property
    def _unmet(self) -> list[str]:
        return self.judge.unmet(self._values) if self.law else []

    def _best(self, value: float) -> Best:
        assert self.law is not None
        choices = {name: values for name, values in self._choices(value).items() if name in self.law.settings}
        if len(choices.get("tau", ())) > 1:
            choices["tau"].remove(0)  # a theorem for all delays begins at 1
        letters = self.judge.letters(self._values, {})
        return InSeconds(self.law, self._network(value)).best(letters, self.eps, choices)

    def _line(self, points: list[Point]) -> list[tuple[float, float, str]]:
        axis = self.plan.axis
        if self.law is None or axis.name == "delta" or len(points) == 1:
            return [(point.value, point.bound, point.regime) for point in points]
        between = np.geomspace(axis.values[0], axis.values[-1], LINE_POINTS)
        values = sorted({*axis.values, *(float(f"{value:.12g}") for value in between)})
        bests = [self._best(value) for value in values]
        return [(value, float(best.seconds), best.regime) for value, best in zip(values, bests, strict=True)]

    def _rate(self, settings: Settings, promise: Promise | None = None) -> Promise:
        """``rate`` at numbers, at the promised step size or at its best one."""
        key = str([settings, promise])
        if self.bed.convex and BOUNDED_STEPS & self.entry.words:
            self._refusals[key] = "a step of bounded length has no linear rate"
        if key not in self._refusals:
            try:
                return promise_of_rate(self.runner, self.bed, settings, self.eps, promise)
            except Unsupported as why:
                self._refusals[key] = f"`rate` refuses it ({str(why).rstrip('.')})"
        return Promise(math.nan, math.nan)

    # --- one network ---

    def _point(self, value: float, before: list[Point], with_rate: bool) -> Point:
        starts = [point.tuned_settings for point in before]
        if self.law is None:
            return self._with_rate_alone(self._tuned_point(value, starts))
        best = self._best(value)
        if math.isinf(best.seconds):
            return replace(self._tuned_point(value, starts), bound=math.nan if self._unmet else math.inf)
        settings = self.judge.complete(self._values, best.settings)
        promise = Promise(float(best.gamma), float(best.steps))
        point = self._tuned_point(value, [self._own(settings), *starts])
        point = replace(self._with_promise(point, settings, promise), regime=best.regime)
        if with_rate and self.law.has_constants:
            pace = self._seconds_per_step(value, settings)
            hard_run = Promise(promise.gamma, round(min(point.bound, point.hard) / pace))
            point = replace(point, at_numbers=pace * self._rate(settings, hard_run).steps)
        return point

    def _with_rate_alone(self, point: Point) -> Point:
        """The better rate of two: at the settings of the tuned runs, and at the mildest ones."""
        mildest = {name: values[0] for name, values in self._choices(point.value).items()}
        both = [self.judge.complete(self.bed.values, own) for own in (point.tuned_settings, mildest)]

        def seconds(settings: Settings) -> float:
            steps = self._rate(settings).steps
            return math.inf if math.isnan(steps) else steps * self._seconds_per_step(point.value, settings)

        settings = min(both, key=seconds)
        return self._with_promise(point, settings, self._rate(settings))

    def _with_promise(self, point: Point, settings: Settings, promise: Promise) -> Point:
        if not math.isfinite(promise.steps):
            return replace(point, bound=promise.steps)
        pace = self._seconds_per_step(point.value, settings)
        hard, data = (pace * self.judge.run(bed, settings, self.eps, promise) for bed in (self._twin, self.bed))
        chosen = self._own(settings)
        return replace(point, settings=chosen, gamma=promise.gamma, bound=pace * promise.steps, hard=hard, data=data)

    def _tuned_point(self, value: float, starts: list[dict[str, float]]) -> Point:
        """A local search for the settings with which the data need the fewest seconds."""
        choices = self._choices(value)

        def settings_at(place: Place) -> dict[str, float]:
            chosen = {name: values[index] for (name, values), index in zip(choices.items(), place, strict=True)}
            return self.judge.complete(self.bed.values, chosen)

        def tuned(place: Place) -> Tuned:
            return self.runner.tuned(self.bed, settings_at(place), self.eps)

        def seconds(place: Place) -> float:
            return tuned(place).steps * self._seconds_per_step(value, settings_at(place))

        places = list(itertools.product(*(range(len(values)) for values in choices.values())))
        if "delta" in choices:  # with their indices, large shares are as long as whole vectors
            starts = [*starts, {"delta": 0.0}]
        best = min([*(_nearest(choices, settings) for settings in starts), places[0]], key=seconds)
        while seconds(best) < math.inf:
            neighbour = min((place for place in places if math.dist(place, best) <= 1), key=seconds)
            if seconds(neighbour) >= GAIN * seconds(best):
                break
            best = neighbour
        pace = self._seconds_per_step(value, settings_at(best))
        low, high = np.percentile(tuned(best).draws or [math.nan], [2.5, 97.5]) * pace
        gamma = tuned(best).gamma if seconds(best) < math.inf else math.nan
        return Point(value, seconds(best), float(low), float(high), self._own(settings_at(best)), gamma)

    def _gap(self, point: Point) -> Gap | None:
        if not all(map(math.isfinite, (point.bound, point.hard, point.tuned))):
            return None
        settings = self.judge.complete(self._values, point.settings)
        steps = self.runner.tuned(self._twin, settings, self.eps).steps
        tuned = min(point.hard, steps * self._seconds_per_step(point.value, settings))
        return Gap(
            point.value,
            point.bound / point.hard,
            point.hard / tuned,
            tuned / point.tuned,
            point.at_numbers / point.hard,
        )


def _nearest(choices: Mapping[str, list[float]], settings: Settings) -> Place:
    return tuple(int(np.argmin(np.abs(np.array(values) - settings.get(name, 1)))) for name, values in choices.items())
