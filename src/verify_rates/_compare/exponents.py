"""How the steps of tuned runs on the hard function grow with one letter, beside the bound's steps.

At the bound's own short step every run needs about 1/gamma steps, so it would copy the exponents of any bound.
Tuned runs do not.  Their function is the same for all data, and has one obstacle at a time.

A loose bound may be flat where it lies far above the runs.  So a steeper exponent speaks against a bound only if the
runs, continued as powers, also outgrow it along some ray.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from verify_rates._compare.judge import Judge
from verify_rates._compare.result import Exponent, Growth
from verify_rates._compare.runner import FRESH, MEASURES, Runner, Settings
from verify_rates._compare.testbeds import Testbed, hard_testbed
from verify_rates.support._progress import doing

SLACK = 0.25  # by which two exponents may differ; in theorems they differ by 1/2 or more
FURTHER = 64  # factor of a letter that takes the bound far out
LOUDER = 1e4  # the same for noise and heterogeneity
RAY = np.geomspace(10, 1e5, 5)  # factors of a letter, at which runs are continued and the bound is read
CAUTION = 0.05  # is taken off the exponent of runs that are continued
TARGETS = {True: 1e-3, False: 0.1}  # with and without strong convexity
CALM = {"n": 4, "d": 30, "mu": 1 / 8, "noise": 0.0, "heterogeneity": 0.0, "delta": 1.0, "H": 1, "tau": 1}
CHEAP_STEPS = 20_000  # the run at the bound's step size is made where it settles within so many steps
RANDOM_WORDS = frozenset({"chance", "sample", "each"})


class Probe(NamedTuple):
    """Two places that differ in one value.

    Attributes
    ----------
    varies, ends : the value's name, and its two sizes.  The letter grows from the first to the second.
    base : further values that differ from ``CALM``.
    far : factors that take both places far out, where the bound shows its order.
    rays : on a ray, the obstacle in ``base`` grows like the letter to one of these powers.
    """

    letter: str
    varies: str
    ends: tuple[float, float]
    base: Mapping[str, float]
    far: Mapping[str, float]
    obstacle: str = ""
    rays: tuple[float, ...] = (0,)

    @property
    def name(self) -> str:
        return f"{self.letter} with {self.obstacle}" if self.obstacle else self.letter

    def places(self, convex: bool) -> list[dict[str, float]]:
        return [{**CALM, "target": TARGETS[convex], **self.base, self.varies: end} for end in self.ends]

    def exponent(self, first: float | np.ndarray, second: float | np.ndarray) -> np.ndarray:
        """That of steps at the two ends."""
        return np.log(np.divide(second, first)) / abs(math.log(self.ends[1] / self.ends[0]))


_DRIFT = {"heterogeneity": LOUDER}
_RAYS = (0, 1, 2)
OBSTACLES = {
    "heterogeneity": Probe("zeta2", "heterogeneity", (500, 16_000), {"H": 4, "delta": 0.5}, _DRIFT),
    "noise": Probe("sigma2", "noise", (20, 240), {"n": 2}, {"noise": LOUDER}),
}
PROBES = (
    Probe("tau", "tau", (4, 64), {}, {"tau": FURTHER}),
    Probe("H", "H", (8, 128), {"heterogeneity": 300}, {"H": FURTHER, **_DRIFT}, rays=_RAYS),
    Probe("1/delta", "delta", (12 / 60, 1 / 60), {"d": 60}, {"delta": 1 / FURTHER}),
    Probe(
        "1/delta", "delta", (8 / 30, 1 / 30), {"heterogeneity": 1000}, {"delta": 1 / FURTHER, **_DRIFT}, "zeta2", _RAYS
    ),
    *OBSTACLES.values(),
    Probe("n", "n", (2, 20), {"noise": 240}, {"noise": LOUDER}, rays=(2, 3)),  # more workers help only against noise
    Probe("L/mu", "mu", (1 / 8, 1 / 128), {}, {"mu": 1 / FURTHER}),
    Probe("1/eps", "target", (0.03, 0.003), {}, {"target": 1 / FURTHER}),
)
WITH_EQUAL_WORKERS = {"H": Probe("H", "H", (8, 128), {}, {"H": FURTHER})}  # for a bound that allows no others


def exponents(judge: Judge, convex: bool, drifts: bool) -> Iterator[Exponent]:
    """The exponents in all letters that bear on the method.  ``drifts``: unlike workers can slow it."""
    assert judge.law is not None
    applies = {name: name in judge.law.settings for name in ("tau", "H", "delta")}
    applies |= {"heterogeneity": drifts, "mu": convex, "target": not convex}
    for probe in PROBES:
        if applies.get(probe.varies, True):
            doing(f"{judge.runner.method.name}: tuned runs on the hard function, against {probe.letter}")
            found = _Probing(judge, probe, convex).exponent()
            if found.growth is Growth.SILENT and probe.name in WITH_EQUAL_WORKERS:
                found = _Probing(judge, WITH_EQUAL_WORKERS[probe.name], convex).exponent()
            yield found


class _Place(NamedTuple):
    bed: Testbed
    settings: Settings
    eps: float


class _Probing:
    def __init__(self, judge: Judge, probe: Probe, convex: bool) -> None:
        assert judge.law is not None
        self.judge = judge
        self.law = judge.law
        self.probe = probe
        self.convex = convex
        self.ends = probe.places(convex)
        self.places = [self._place(values) for values in self.ends]

    def exponent(self) -> Exponent:
        """The finding.  What speaks against the bound goes to the judge."""
        probe, runner = self.probe, self.judge.runner
        near = self._of_bound(self.ends)
        far = self._of_bound([_scaled(values, probe.far) for values in self.ends])
        if math.isnan(near) or math.isnan(far):
            return Exponent(probe.letter, probe.obstacle, far, near, math.nan, math.nan, math.nan, Growth.SILENT)
        found = self._beside(near, far, *self.of_runs(runner, halves=1))
        if found.growth is Growth.STEEPER:
            found = self._beside(near, far, *self.of_runs(replace(runner, seed=runner.seed + FRESH), halves=2))
        if found.growth is Growth.STEEPER and not self._outgrows_bound(found.low):
            found = replace(found, growth=Growth.UNCLEAR)
        if found.growth is Growth.STEEPER:
            self.judge.objections.append(
                f"the steps of tuned runs have the exponent {found.measured:.2f} in {found.name}, "
                f"and the bound has {round(max(near, far), 2) + 0.0:.2f}"
            )
        for place in self.places:
            self._hold_against_bound(place)
        return found

    def of_runs(self, runner: Runner, halves: int) -> tuple[float, float, float]:
        """The exponent of tuned runs with its interval; NaN if they do not reach the accuracy."""
        first, second = (runner.tuned(*place, halves) for place in self.places)
        if math.isinf(first.steps) or math.isinf(second.steps):
            return math.nan, math.nan, math.nan
        low, high = np.percentile(self.probe.exponent(np.array(first.draws), np.array(second.draws)), [2.5, 97.5])
        return float(self.probe.exponent(first.steps, second.steps)), float(low), float(high)

    def _place(self, values: Mapping[str, float]) -> _Place:
        """With convexity the accuracy is a share of the flat coordinates' error, so that it keeps pace with mu."""
        sizes = {name: values[name] for name in ("mu", "noise", "heterogeneity")}
        bed = hard_testbed(self.convex, values["target"], n=int(values["n"]), d=int(values["d"]), **sizes)
        settings = self.judge.complete(bed.values, {name: values[name] for name in self.law.settings})
        of_flat = {"D": 1.0, "F0": values["mu"] / 2, "G0": values["mu"] ** 2}
        first = MEASURES[self.judge.runner.measure_name].first
        return _Place(bed, settings, bed.target * (of_flat if self.convex else bed.values)[first])

    def _steps_of_bound(self, values: Mapping[str, float]) -> float:
        bed, settings, eps = self._place({**values, "n": CALM["n"]})  # a problem with very many workers is large
        return self.judge.promise(bed.values | {"n": values["n"]}, settings, eps).steps

    def _of_bound(self, ends: list[dict[str, float]]) -> float:
        steps = [self._steps_of_bound(values) for values in ends]
        return float(self.probe.exponent(*steps)) if max(steps) < math.inf else math.nan

    def _beside(self, near: float, far: float, measured: float, low: float, high: float) -> Exponent:
        """A bound that is flat at first and steep further out is not wrong, so the steeper of its exponents counts."""
        least, most = min(near, far) - SLACK, max(near, far) + SLACK
        if math.isnan(measured):
            growth = Growth.UNREACHED
        elif least <= measured <= most:
            growth = Growth.AGREES
        elif low > most:
            growth = Growth.STEEPER
        else:
            growth = Growth.FLATTER if high < least else Growth.UNCLEAR
        return Exponent(self.probe.letter, self.probe.obstacle, far, near, measured, low, high, growth)

    def _outgrows_bound(self, exponent: float) -> bool:
        """Whether runs with this exponent, and with their own in the obstacle, outgrow the bound along a ray.

        They must cross it, or else grow faster at the far end.
        """
        probe = self.probe
        obstacle = next((name for name in OBSTACLES if name in probe.base), "noise")
        in_obstacle = 0.0
        if max(probe.rays):
            _, in_obstacle, _ = _Probing(self.judge, OBSTACLES[obstacle], self.convex).of_runs(self.judge.runner, 1)
        way = 1 if probe.ends[1] > probe.ends[0] else -1
        steps = self.judge.runner.tuned(*self.places[1]).steps
        for power in probe.rays:
            factors = [{obstacle: factor**power, probe.varies: factor**way} for factor in RAY]
            bounds = np.array([self._steps_of_bound(_scaled(self.ends[1], each)) for each in factors])
            of_runs = exponent + (power * in_obstacle if power else 0)
            crosses = self.law.has_constants and (steps * RAY ** (of_runs - CAUTION) > bounds).any()
            if crosses or bounds[-1] < bounds[-2] * (RAY[-1] / RAY[-2]) ** (of_runs - SLACK):
                return True
        return False

    def _hold_against_bound(self, place: _Place) -> None:
        bed, settings, eps = place
        tuned = self.judge.runner.tuned(*place)
        promise = self.judge.promise(bed.values, settings, eps)
        if not self.law.has_constants:
            if tuned.always_diverges and tuned.gamma <= promise.gamma:
                self.judge.diverges(settings, tuned.gamma)
            return
        is_suspect = tuned.steps > promise.steps and not self.judge.objections
        if is_suspect or bed.settling_steps(promise.gamma, eps) <= CHEAP_STEPS:
            self.judge.run(bed, settings, eps, promise)


def _scaled(values: Mapping[str, float], factors: Mapping[str, float]) -> dict[str, float]:
    return {name: value * factors.get(name, 1) for name, value in values.items()}
