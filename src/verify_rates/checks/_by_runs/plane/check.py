"""One run in the plane beside the bound of a claim."""

import math
from collections import deque
from dataclasses import replace
from functools import partial

import numpy as np

from verify_rates.checks._base.ambiguous_symbols import keep_defaults
from verify_rates.checks._base.arithmetic import names_in
from verify_rates.checks._base.arrays import on_arrays
from verify_rates.checks._base.letters import bound_of_run, define, hyper_of
from verify_rates.checks._base.plane_functions import KIND, Plane
from verify_rates.checks._base.points import steps_of
from verify_rates.checks._base.records import NotApplicable, Numbers, Values
from verify_rates.checks._base.verdicts import RTOL_SDP, Check
from verify_rates.checks._base.work_budget import count
from verify_rates.checks._by_runs.parabolas import Samplings, needs_start, run_of
from verify_rates.checks._by_runs.plane.premises import OF_ONE_VECTOR, Premises
from verify_rates.checks._by_runs.plane.run import Stretch, at_the_start, stretches
from verify_rates.checks._by_runs.runs import ratio_text
from verify_rates.errors import UsageError
from verify_rates.solvers.method import get_method
from verify_rates.theory._quadratic.parabolas import Parabolas, Run
from verify_rates.theory.claims import Claim, Point

ROUNDING = 1e-11  # of a point, relative to the start; a long run adds up many roundings
STEP_SECONDS = 1e-7
NUDGE = 1 - 1e-12  # a value counts only if a run from such a multiple of the start reaches it too


def _schedules(claim: Claim) -> dict[str, str]:
    return {name: text for name, text in claim.lets.items() if "t" in names_in(text)}


def _scheduled(text: str, values: Numbers, times: np.ndarray) -> np.ndarray:
    numbers = np.asarray(on_arrays(text)({**values, "t": times}), float)
    if not (numbers.min() >= 0 and numbers.max() < math.inf):
        raise UsageError(f"the schedule {text} must be finite, and at least 0.")
    return numbers


def run_on(claim: Claim, plane: Plane, values: Numbers, known: Samplings | None = None) -> Run:
    """What is run at these letters.  A schedule takes an array of times."""
    schedules = {name: partial(_scheduled, text, values) for name, text in _schedules(claim).items()}
    hyper = get_method(claim.method).hypers(**hyper_of(claim, {**values, **schedules}))
    return run_of(claim, Parabolas(n=plane.n, sigma2=plane.sigma2), hyper, values, needs_start(claim), known)


def rounding_of(claim: Claim, run: Run, plane: Plane) -> float:
    """An error that rounding alone may cause.  The summands of a user's measure may cancel."""
    if claim.measure in OF_ONE_VECTOR:
        x = np.array([ROUNDING * plane.x0])
        of_the_point = {"distance": x**2, "grad_norm": abs(plane.first.gradient(x)) ** 2}
        return float(of_the_point.get(str(claim.measure), plane.gap(x))[0])
    sizes = (abs(at_the_start(run.measure, run, plane)), plane.x0**2, plane.first.steepest(abs(plane.x0)) ** 2)
    return ROUNDING * sum(sizes)


def letters_at(claim: Claim, where: Point) -> tuple[Plane, Values]:
    """The problem of a witness, and all letters but the schedules; NotApplicable if a condition fails."""
    point = dict(where)
    plane = Plane.from_dict(point.pop("problem"))
    constant = {name: text for name, text in claim.lets.items() if name not in _schedules(claim)}
    return plane, define(replace(claim, lets=constant), Premises(claim).constants(plane) | point)


def end_of(run: Run, plane: Plane) -> Stretch:
    count(STEP_SECONDS * run.steps)
    return deque(stretches(run, plane), maxlen=1)[0]


@np.errstate(all="ignore")
def check_plane(claim: Claim, where: Point) -> Check:
    """Measure a claim at the letters and the problem of a witness.

    Raises NotApplicable if they lie outside of the claim, and Unsupported if the step or the claim has no such run.
    """
    plane, values = letters_at(claim, where)
    steps, hyper = steps_of(claim, values), hyper_of(claim, values)
    keep_defaults(claim, where, hyper)
    premises = Premises(claim)
    if reason := premises.violation(plane, values, 0.0):
        raise NotApplicable(reason)
    run = run_on(claim, plane, values)
    ends = [end_of(run, plane)]
    if not ends[0].reach <= plane.linear_within:
        ends.append(end_of(run, replace(plane, x0=NUDGE * plane.x0)))
    if reason := premises.violation(plane, values, ends[0].reach):
        raise NotApplicable(reason)
    value = float(np.min([end.errors[-1] for end in ends])) - rounding_of(claim, run, plane)
    if not math.isfinite(value):
        raise NotApplicable("the run has no finite error")
    bound = bound_of_run(claim, values, at_the_start(run.initial, run, plane) if run.initial else None)
    return Check(
        "long run",
        {**where, "method": claim.method, "hyper": hyper, "steps": steps},
        bound,
        value,
        math.inf,
        rtol=RTOL_SDP,
        message=f"measured/bound = {ratio_text(value, bound)}",
        witness={"kind": KIND, "point": dict(where), "value": value, "bound": bound, "relation": claim.relation},
    )
