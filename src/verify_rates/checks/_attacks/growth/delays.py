"""Runs with long delays, which expose a condition on the step size that forgets the delay.

Such a condition admits divergent runs, but only at delays that are too long for exact second moments.  So equal workers
run step by step on a parabola without noise, at the longest step size that the conditions allow.  ``try_long_delays``
tries each of ``DELAYS``.  Where the error grows, it lengthens the run until the full check puts it above the bound.

For example, delayed gradient descent needs a step of about 1/(L*tau), so a claim that allows 1/(10*L) for every delay
is false.  A family (``Face``) builds the quadratic problem at given parameters, and a ``Walk`` simulates the run on it.
The full check repeats a run in verified arithmetic.
"""

import itertools
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace

from verify_rates.checks._attacks.faces.climb import CLEAR, STEP_SIZES
from verify_rates.checks._attacks.faces.face import FAILURES, LARGEST_VALUE, NO_BOUND, Face
from verify_rates.checks._attacks.growth.evaluator import SingleRun, verify_run
from verify_rates.checks._attacks.growth.space import Space
from verify_rates.checks._attacks.growth.unbounded_growth import LATE
from verify_rates.checks._attacks.points.summands import least_constant
from verify_rates.checks._base.records import Numbers
from verify_rates.checks._base.stated_ranges import FAR, excludes
from verify_rates.checks._base.verdicts import DIVERGENCE, Check, Verdict, outcome, shown
from verify_rates.theory._quadratic.identical_workers import MOST_STEPS, Walk

DELAYS = (20, 100, 1000)
FURTHEST_DELAY = 10_000  # it is tried only where a run is known to diverge with a longer step
SPANS = 8  # a run is watched for so many times the steps that a message is under way
DIVERGES = 4.0  # the error of a divergent run grows to so many times its first value
UNEVEN = 0.937  # times the curvature, so that no step lands on x*
FAINT = (1e-8, 1e-14, 1e-20)  # variances of a noise that keeps a divergent run away from x*


@dataclass(frozen=True)
class Delays:
    """The longest delay with a stable run, or else where a run diverges, with its refutation if there is one."""

    stable: int = 0
    where: str = ""
    refutation: Check | None = None

    @property
    def sentence(self) -> str:
        return f"{DIVERGENCE} on a parabola at {self.where}, which the conditions allow"


def try_long_delays(family: Face, seed: int, constant: float, furthest: bool = False) -> Delays:
    """Look for a divergent run above the bound, with this value for its unknown constants.

    The family must be the one whose only source of error is the start.  ``furthest`` adds a still longer delay.
    """
    space = Space(family, settles=False)
    found = Delays()
    if "tau" not in space.names or "tau" not in family.method.hyper._fields or "tau" in family.claim.domain:
        return found
    for tau in (*DELAYS, FURTHEST_DELAY) if furthest else DELAYS:
        with suppress(*FAILURES):
            point = _point_with_delay(space, tau)
            if not _diverges(family, point):
                found = found if found.where else Delays(stable=tau)  # an earlier divergence stands
                continue
            where = shown({"tau": tau} | {name: point[name] for name in STEP_SIZES if name in point})
            for of_run, single_run in _divergent_runs(family, point):
                check, _ = verify_run(of_run, single_run, seed, constant)
                if check and outcome(check) is Verdict.REFUTED:
                    return replace(found, where=where, refutation=check)
            found = replace(found, where=found.where or where)
    return found


def _point_with_delay(space: Space, tau: int) -> Numbers:
    """Return the plain point with this delay, the longest step size, and a compressor that tosses no coin."""
    point = (space.point(space.origin) or space.family.plain) | {"tau": tau}
    if "form" in point:
        # This form of compressor only scales a message down.
        point["form"] = -1
    if space.family.claim.take == "best" and "mu" in space.moving and "mu" not in space.family.claim.domain:
        point["mu"] *= UNEVEN
    if not space.one_run_for_all_n:  # the step size or a condition reads N
        point["N"] = max(point["N"], SPANS * _steps_under_way(space.family, point))
        claim = space.family.claim
        if claim.unknown_constants and excludes(claim, "tau", FAR):  # the constant may cover all short runs
            point["N"] = LATE * space.period(point)
    return point | {space.step_size: space.longest_step(point)} if space.step_size else point


def _steps_under_way(family: Face, point: Numbers) -> int:
    """Return the steps until a message arrives: (tau + 1) rounds of H steps."""
    values = family.free_letters(point)
    return int((values["tau"] + 1) * values.get("H", 1))


def _diverges(family: Face, point: Numbers) -> bool:
    """Return whether the error grows well above its first value within a few delays."""
    walk = Walk(family.run(*family.inside(point)))
    limit = DIVERGES * walk.measured(walk.first)
    steps = min(SPANS * _steps_under_way(family, point), MOST_STEPS)
    stride = max(int(point["tau"]) // 8, 1)
    return any(walk.measured(state) > limit for state in itertools.islice(walk.states(), 0, steps, stride))


def _divergent_runs(family: Face, point: Numbers) -> Iterator[tuple[Face, SingleRun]]:
    """Yield runs that should beat the bound, the shortest first, each with its family."""
    claim = family.claim
    if claim.take == "best" and claim.setting.noise:
        # A divergent run may pass close to x* once, which would be its best step.  A faint noise prevents that.
        noisy = Face(claim, ("R2", "sigma2"), family.shape)
        for variance in FAINT:
            longer = (
                noisy.plain | point | {"sigma2": variance, "N": _steps_under_way(family, point) * round(1 / variance)}
            )
            if case := noisy.case(longer):
                yield noisy, SingleRun(longer, case.problem)
        return

    # The run must need a huge constant, or else lie clearly above the bound.
    enough = NO_BOUND if claim.unknown_constants else CLEAR
    steps = _steps_under_way(family, point)
    while (steps := 2 * steps) <= MOST_STEPS:
        if not (case := family.case(point | {"N": steps})):
            continue
        walk = Walk(family.run(*case))
        error = walk.taken()
        if not error < LARGEST_VALUE:
            return
        values = case.values | ({"V0": walk.measured(walk.first, walk.run.initial)} if walk.run.initial else {})
        ratio = least_constant(claim)(error, values) if claim.unknown_constants else error / family.bound(values)
        if ratio >= enough:
            yield family, SingleRun(point | {"N": steps}, case.problem)
            return
