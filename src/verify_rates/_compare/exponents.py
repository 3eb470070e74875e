"""How the steps of tuned runs on the hard function grow with one letter, beside the bound's steps.

At the bound's own short step every run needs about 1/gamma steps, so it would copy the exponents of any bound.
Tuned runs do not.  Their function is the same for all data, and has one obstacle at a time.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from verify_rates._compare.judge import Judge
from verify_rates._compare.result import Exponent, Growth
from verify_rates._compare.runner import FRESH, Runner, Settings
from verify_rates._compare.testbeds import Testbed, hard_testbed
from verify_rates.support._progress import doing

SLACK = 0.25  # by which two exponents may differ; in theorems they differ by 1/2 or more
FURTHER = 64  # factor of a letter that takes the bound far out
LOUDER = 1e4  # the same for noise and heterogeneity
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
    """

    letter: str
    varies: str
    ends: tuple[float, float]
    base: Mapping[str, float]
    far: Mapping[str, float]
    obstacle: str = ""

    def places(self, convex: bool) -> list[dict[str, float]]:
        return [{**CALM, "target": TARGETS[convex], **self.base, self.varies: end} for end in self.ends]

    def exponent(self, first: float | np.ndarray, second: float | np.ndarray) -> np.ndarray:
        """That of steps at the two ends."""
        return np.log(np.divide(second, first)) / abs(math.log(self.ends[1] / self.ends[0]))


_DRIFT = {"heterogeneity": LOUDER}
PROBES = (
    Probe("tau", "tau", (4, 64), {}, {"tau": FURTHER}),
    Probe("H", "H", (8, 128), {"heterogeneity": 300}, {"H": FURTHER, **_DRIFT}),
    Probe("1/delta", "delta", (12 / 60, 1 / 60), {"d": 60}, {"delta": 1 / FURTHER}),
    Probe("1/delta", "delta", (8 / 30, 1 / 30), {"heterogeneity": 1000}, {"delta": 1 / FURTHER, **_DRIFT}, "zeta2"),
    Probe("zeta2", "heterogeneity", (500, 16_000), {"H": 4, "delta": 0.5}, _DRIFT),
    Probe("sigma2", "noise", (20, 240), {"n": 2}, {"noise": LOUDER}),
    Probe("n", "n", (2, 20), {"noise": 240}, {"noise": LOUDER}),
    Probe("L/mu", "mu", (1 / 8, 1 / 128), {}, {"mu": 1 / FURTHER}),
    Probe("1/eps", "target", (0.03, 0.003), {}, {"target": 1 / FURTHER}),
)


def exponents(judge: Judge, convex: bool, drifts: bool) -> Iterator[Exponent]:
    """The exponents about which the bound says something.  ``drifts``: unlike workers can slow the method."""
    assert judge.law is not None
    applies = {name: name in judge.law.settings for name in ("tau", "H", "delta")}
    applies |= {"heterogeneity": drifts, "mu": convex, "target": not convex}
    for probe in PROBES:
        if applies.get(probe.varies, True):
            doing(f"{judge.runner.method.name}: tuned runs on the hard function, against {probe.letter}")
            if exponent := _Probing(judge, probe, convex).exponent():
                yield exponent


class _Place(NamedTuple):
    bed: Testbed
    settings: Settings
    eps: float


class _Probing:
    def __init__(self, judge: Judge, probe: Probe, convex: bool) -> None:
        self.judge = judge
        self.probe = probe
        self.convex = convex
        near = probe.places(convex)
        far = [values | {name: values[name] * factor for name, factor in probe.far.items()} for values in near]
        self.near = [self._place(values) for values in near]
        self.far = [self._place(values) for values in far]

    def exponent(self) -> Exponent | None:
        """None where the bound promises nothing."""
        near, far = self._of_bound(self.near), self._of_bound(self.far)
        if math.isnan(near) or math.isnan(far):
            return None
        runner = self.judge.runner
        found = self._measured(runner, near, far, halves=1)
        if found.growth is Growth.STEEPER:
            found = self._measured(replace(runner, seed=runner.seed + FRESH), near, far, halves=2)
        if found.growth is Growth.STEEPER:
            self.judge.objections.append(
                f"the steps of tuned runs have the exponent {found.measured:.2f} in {found.name}, "
                f"and the bound has {max(near, far) + 0.0:.2f}"
            )
        for place in self.near:
            self._hold_against_bound(place)
        return found

    def _place(self, values: Mapping[str, float]) -> _Place:
        assert self.judge.law is not None
        sizes = {name: values[name] for name in ("mu", "noise", "heterogeneity")}
        bed = hard_testbed(self.convex, values["target"], n=int(values["n"]), d=int(values["d"]), **sizes)
        settings = self.judge.complete(bed.values, {name: values[name] for name in self.judge.law.settings})
        return _Place(bed, settings, self.judge.runner.eps(bed))

    def _of_bound(self, places: list[_Place]) -> float:
        steps = [self.judge.promise(bed.values, settings, eps).steps for bed, settings, eps in places]
        return float(self.probe.exponent(*steps)) if max(steps) < math.inf else math.nan

    def _measured(self, runner: Runner, near: float, far: float, halves: int) -> Exponent:
        """A bound that is flat at first and steep further out is not wrong, so the steeper of its exponents counts."""
        first, second = (runner.tuned(*place, halves) for place in self.near)
        if math.isinf(first.steps) or math.isinf(second.steps):
            measured = low = high = math.nan
        else:
            measured = float(self.probe.exponent(first.steps, second.steps))
            draws = self.probe.exponent(np.array(first.draws), np.array(second.draws))
            low, high = map(float, np.percentile(draws, [2.5, 97.5]))
        least, most = min(near, far) - SLACK, max(near, far) + SLACK
        if least <= measured <= most:
            growth = Growth.AGREES
        elif low > most:
            growth = Growth.STEEPER
        else:
            growth = Growth.FLATTER if high < least else Growth.UNCLEAR
        return Exponent(self.probe.letter, self.probe.obstacle, far, near, measured, low, high, growth)

    def _hold_against_bound(self, place: _Place) -> None:
        assert self.judge.law is not None
        if not self.judge.law.has_constants:
            return
        bed, settings, eps = place
        promise = self.judge.promise(bed.values, settings, eps)
        is_suspect = self.judge.runner.tuned(*place).steps > promise.steps and not self.judge.objections
        if is_suspect or bed.settling_steps(promise.gamma, eps) <= CHEAP_STEPS:
            self.judge.run(bed, settings, eps, promise)
