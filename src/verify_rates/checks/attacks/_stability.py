"""The first test of a bound: is the method stable on a parabola, where the conditions leave a parameter open?

A condition that forgets a parameter admits divergent runs, but only far out.  So each parameter goes far beyond the
range of the other searches, alone and with all others, at the largest step size that the conditions allow.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass, field

from verify_rates.checks.attacks.attack_axes import Axis, Scale
from verify_rates.checks.attacks.attack_climb import CLEAR, STEP_SIZES, STEPS
from verify_rates.checks.attacks.attack_domain import last
from verify_rates.checks.attacks.attack_faces import FAILURES, NO_BOUND, OF_THE_SHAPE, SOURCES, Face
from verify_rates.checks.attacks.attack_terms import confirmed
from verify_rates.checks.base.records import Numbers
from verify_rates.checks.base.verdicts import Check, Verdict, outcome, shown

COUNTS = (20, 100, 1000)  # the far values of a whole number
FURTHEST_COUNT = 10_000  # it is tried only where a run is known to diverge with a larger step size
DECADES = (1, 3, 6)  # by which a real number moves
REACH = 2  # times its usual range, in logarithms
SMALLEST_STEP = 1e-30
SETTLING_ROUNDS = 6  # a run that goes step by step is stable if it is below its start after so many rounds and delays
SETTLING_STEPS = 10**9  # the same for exact moments
MOST_STEPS = 150_000  # that are taken one by one
LONGER = 2  # the factor between the lengths of a run that may diverge


@dataclass
class Stability:
    """What the test has shown.

    Attributes
    ----------
    refutation : a divergent run that beats the bound.
    where : the parameters of that run that lie far out, with the step size.
    stable : for each parameter, the values at which the runs stayed below their start.
    """

    refutation: Check | None = None
    where: str = ""
    stable: dict[str, list[float]] = field(default_factory=dict)
    points: int = 0

    @property
    def ranges(self) -> str:
        """The ranges in which the method was stable."""
        return ", ".join(f"{name} in {min(values):.8g}..{max(values):.8g}" for name, values in self.stable.items())

    @property
    def sentence(self) -> str:
        if self.refutation:
            return f"the method diverges on a parabola at {self.where}, which the conditions allow"
        return self.ranges and f"stable on a parabola at the largest step size, for some values of {self.ranges}"


def tested_stability(faces: list[Face], seed: int, constant: float = 1.0, furthest: bool = False) -> Stability:
    """Test a claim with the start alone.  A refutation beats the bound with this value of its unknown constants."""
    result = Stability()
    if not faces:
        return result
    face = Face(faces[0].claim, faces[0].sources, faces[0].shape)
    face.most_delayed_steps = MOST_STEPS
    if face.stepwise or not set(STEPS) & face.axes.keys():
        return result
    for far in _far_values(face, (*COUNTS, FURTHEST_COUNT) if furthest else COUNTS):
        point = _with_largest_step(face, face.plain | _without_draws(face) | far, _settling_steps(face, far))
        if point is None:
            continue
        result.points += 1
        if _settles(face, point):
            for name, value in far.items():
                result.stable.setdefault(name, [face.plain[name]]).append(value)
        elif check := _divergence(face, point, seed, constant):
            step_size = {name: check.parameters[name] for name in STEP_SIZES if name in check.parameters}
            return Stability(check, shown(far | step_size), points=result.points)
    return result


def _without_draws(face: Face) -> Numbers:
    """The compressor that scales its input, so that one run is the expectation."""
    return {"form": -1} if "form" in face.choices else {}


def _far_values(face: Face, counts: tuple[int, ...]) -> Iterator[Numbers]:
    """Nothing far; then, further and further, each parameter alone and all together."""
    fixed = {"L", "mu", *STEPS, *STEP_SIZES, *SOURCES, *OF_THE_SHAPE, *face.ties, *face.claim.domain}
    axes = {name: axis for name, axis in face.axes.items() if name not in fixed}
    yield {}
    for level, count in enumerate(counts):
        decades = DECADES[min(level, len(DECADES) - 1)]
        values = {name: _far(axis, count, decades) for name, axis in axes.items()}
        yield from ({name: value} for name, options in values.items() for value in options)
        if len(values) > 1:
            yield {name: options[0] for name, options in values.items() if options}


def _far(axis: Axis, count: int, decades: int) -> list[float]:
    if axis.scale is Scale.WHOLE:
        return [count]
    if axis.scale is Scale.ODDS:
        return [axis.moved(0.5, decades, REACH)]
    values = (axis.moved(axis.plain, sign * decades, REACH) for sign in (1, -1))
    return [value for value in values if value != axis.plain]


def _settling_steps(face: Face, point: Numbers) -> int:
    return SETTLING_ROUNDS * _span(point) if face.has_long_delay(point) else SETTLING_STEPS


def _span(point: Numbers) -> int:
    """About the steps after which a run has felt all its delays and rounds."""
    return int((point.get("tau", 0) + 1) * point.get("H", 1))


def _with_largest_step(face: Face, point: Numbers, steps: int) -> Numbers | None:
    """The point with so many steps, and with the largest step size that the claim admits."""
    count = next(name for name in STEPS if name in face.axes)
    point = point | {count: int(min(max(steps, face.axes[count].low), face.axes[count].high))}
    name = next((name for name in STEP_SIZES if name in face.axes and name not in face.ties), "")
    if not name:
        return point if face.case(point) else None
    least = face.axes[name].low if name in face.claim.domain else SMALLEST_STEP
    refused = size = face.axes[name].high
    while not face.case(point | {name: size}):
        refused, size = size, size / 10
        if size < least:
            return None
    return point | {name: last(lambda size: bool(face.case(point | {name: size})), size, refused, False, 3)}


def _measured(face: Face, point: Numbers, first_step: bool = False) -> float:
    problem, values = face.inside(point)
    try:
        return face.measured(face.run(problem, values | {"N": 1} if first_step else values)).value
    except FAILURES:
        return math.nan


def _settles(face: Face, point: Numbers) -> bool:
    return _measured(face, point) <= _measured(face, point, first_step=True)


def _divergence(face: Face, point: Numbers, seed: int, constant: float) -> Check | None:
    """The shortest of longer and longer runs that clearly beats the bound, if the full check confirms it."""
    enough = NO_BOUND if face.claim.unknown_constants else CLEAR
    steps = _span(point)
    while steps <= (MOST_STEPS if face.has_long_delay(point) else SETTLING_STEPS):
        longer = _with_largest_step(face, point, steps)
        if longer and face.ratio(longer) >= enough and not _settles(face, longer):
            check, _ = confirmed(face, longer, seed, constant)
            return check if check and outcome(check) is Verdict.REFUTED else None
        steps *= LONGER
    return None
