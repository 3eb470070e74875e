"""Growth of an unknown constant where runs have no exact expectation.

That is so with a kink, a schedule, or gradients that are bounded only along a run.  Such runs go step by step, so a
random local search (``Climb``) finds the worst point of a problem family.  The ratio at a point is the least constant
with which the bound covers its run.

``find_growth_on_ray`` looks for a ray p(s) = p * s**powers along which the ratio grows like a power of s.  It then
tries to confirm a far point with the full check.  ``find_growth_with_h`` lets H grow instead, and gives only an
estimate.  ``constant_needed_at`` gives the constant that a single point needs.

Such growth refutes a bound like O(1/N), once a run needs more than the constant ``TOO_LARGE``.  A family (``Face``) has
test problems with only some sources of error, such as noise alone.  A kink is a point at which the curvature jumps.
The full check repeats a run with verified arithmetic or a statistical test.
"""

import math
from dataclasses import dataclass, field, replace

from verify_rates.checks._attacks.faces.climb import CLEAR, Climb, Ray
from verify_rates.checks._attacks.faces.face import NO_BOUND, Face, Shape
from verify_rates.checks._attacks.faces.monomial import monomial
from verify_rates.checks._attacks.faces.terms import SHRINK_WORK, TURN_WORK
from verify_rates.checks._attacks.growth.coverage import Ranges
from verify_rates.checks._attacks.growth.evaluator import Evaluator, StepwiseEvaluator
from verify_rates.checks._attacks.growth.needed_constant import SUSPECT, TOO_LARGE, Need
from verify_rates.checks._attacks.growth.space import Space
from verify_rates.checks._attacks.growth.unbounded_growth import find_endless_growth
from verify_rates.checks._attacks.points.summands import least_constant
from verify_rates.checks._base.records import Json, Numbers
from verify_rates.checks._base.verdicts import Check, Verdict, outcome

GROWTH = 3.0  # if the whole range has this much more ratio than its inner half, a ray is sought
MAX_DECADES = 12  # of s, at the furthest point that gets a full check
RAY_WORK = 2000.0
LOCAL_STEPS, KINK_ROUNDS = (4, 16, 64, 256), 40  # the values of H that are compared, and the rounds of each run
ROUNDS_GROWTH = 1.7  # of the constant from each of these rounds to the next, at least
NOTICEABLE = 0.05  # a smaller constant may still be on its way to a limit
UNCONFIRMED = f"this is an estimate, and no witness beats the bound with C = {TOO_LARGE:g}"


@dataclass(frozen=True)
class Growth:
    """How a constant grows, with the refutation if a run confirms it."""

    reason: str
    check: Check | None = None
    direction: Ranges = field(default_factory=dict)


def constant_needed_at(family: Face, point: Numbers, seed: int) -> Need:
    """Return the constant that a point needs: by the full check where that is exact, else by the estimate."""
    fitted = family.fitted(point)
    case = fitted[0] if fitted else family.inside(point)
    check = None if family.needs_sample(point) else family.confirm(point, seed)[0]
    if check is None or check.samples:
        return Need(family.ratio(point), family.where(point), exact=False)
    V0 = family.measured(replace(family.run(*case), steps=1)).V0
    values = case.values if V0 is None else case.values | {"V0": V0}
    return Need(least_constant(family.claim)(check.lower, values), family.where(point), exact=True)


def _find_ray_from_inside(climb: Climb, point: Numbers) -> Ray | None:
    """Look for a ray from the inner half of the ranges, if the whole ranges have a much larger ratio.

    A constant that is bounded is about as large there already.
    """
    family = climb.face
    inner = family.moved(point, dict.fromkeys(family.axes, 0), reach=0.5)
    inner = climb.admitted(inner, reach=0.5)
    inner = climb.climb(inner, family.ratio, TURN_WORK / 4, reach=0.5, enough=family.ratio(point) / GROWTH)
    grows = family.ratio(inner) and family.ratio(point) > min(GROWTH * family.ratio(inner), SUSPECT)
    return climb.ray(inner, RAY_WORK) if grows else None


def find_growth_on_ray(climb: Climb, point: Numbers, seed: int, furthest: bool = False) -> Growth | None:
    """Return how the constant grows from a point, with a refutation if a far run confirms it; None if it does not.

    With ``furthest`` a ray may start at the point itself: the strictest conditions leave little of the inner ranges.
    """
    family = climb.face
    ray = _find_ray_from_inside(climb, point)
    if ray is None and furthest:
        ray = climb.ray(point, RAY_WORK)

    trend: Json  # for the witness
    if ray:
        far_points = _far_points(climb, ray) if _why_unbounded(family, climb.along(ray, 1), ray.start) else []
        growth = _describe_ray(ray)
        # ``monomial`` fits a product of powers to the error, which suggests the missing term.
        trend = {"powers": ray.powers, "exponent": ray.exponent, "missing": monomial(family, climb.along(ray, 3))}
    elif family.ratio(point) >= NO_BOUND:  # the constant is huge already, as after divergence
        far_points = [climb.simplest(point, NO_BOUND, SHRINK_WORK)]
        growth = _why_unbounded(family, far_points[0], family.plain)
        if not growth:
            return None
        trend = {"missing": monomial(family, point)}
    else:
        return None

    reason = f"{growth}; this was found on {family.description}"
    if trend["missing"]:
        reason += f"; the error of these runs is about {trend['missing']}"
    for far in far_points:
        check, _ = family.confirm(far, seed, TOO_LARGE)
        if check is None:
            break
        if outcome(check) is Verdict.REFUTED:
            return Growth(reason, replace(check, witness=(check.witness or {}) | {"family": trend}))
    return Growth(reason)


def _why_unbounded(family: Face, point: Numbers, before: Numbers) -> str:
    """Say why the constant grows without end on the way from ``before`` beyond the point; empty if it may not."""
    evaluator = StepwiseEvaluator(family) if family.stepwise else Evaluator(family)
    log_point, origin = evaluator.space.log_point_of(point), evaluator.space.log_point_of(before)
    direction = {name: round(log_point[name] - origin[name], 1) for name in evaluator.space.names}
    return find_endless_growth(evaluator, log_point, direction)


def find_growth_with_h(family: Face) -> Growth | None:
    """Return an estimate if the constant grows with H, up to the longest rounds; else None.

    At a kink, noise makes many workers drift apart within a round.
    """
    space = Space(family, settles=False)
    has_free_parameters = space.step_size and {"H", "n"} <= set(space.names) - family.claim.domain.keys()
    if family.shape is not Shape.KINK or not has_free_parameters or not (plain := space.point(space.origin)):
        return None
    family.allow_large_runs()

    def with_rounds_of(steps: int) -> Numbers:
        point = plain | {"n": family.axes["n"].high, "H": steps, "N": KINK_ROUNDS * steps}
        return point | {space.step_size: min(space.longest_step(point), 1 / (4 * steps))}

    first = point = with_rounds_of(LOCAL_STEPS[0])
    for longer in map(with_rounds_of, LOCAL_STEPS[1:]):
        if not family.ratio(longer) > ROUNDS_GROWTH * family.ratio(point) > 0:
            return None
        point = longer
    if family.ratio(point) < NOTICEABLE:
        return None
    sizes = (
        f"from {family.ratio(first):.3g} to {family.ratio(point):.3g} as H goes from {first['H']:g} to {point['H']:g}"
    )
    reason = f"the left side outgrows the bound as H grows; the constant that runs need grows {sizes}"
    return Growth(f"{reason}; this was found on {family.description}", direction={"H": (first["H"], point["H"])})


def _describe_ray(ray: Ray) -> str:
    """Say how the ratio grows, as a power of the ray's first parameter.

    >>> _describe_ray(Ray({}, {"delta": -1, "N": 1}, 0.96))
    'the left side outgrows the bound as delta falls; their ratio is like 1/delta^0.96, with N ~ 1/delta'
    """
    (first, first_power), *others = ray.powers.items()

    def power_of_first(power: float) -> str:
        size = f"{abs(power):.2g}"
        text = first if size == "1" else f"{first}^{size}"
        return f"1/{text}" if power < 0 else text

    tied = " and ".join(f"{name} ~ {power_of_first(power / first_power)}" for name, power in others)
    moves = "grows" if first_power > 0 else "falls"
    scaling = power_of_first(ray.exponent / first_power) + (f", with {tied}" if tied else "")
    return f"the left side outgrows the bound as {first} {moves}; their ratio is like {scaling}"


def _far_points(climb: Climb, ray: Ray) -> list[Numbers]:
    """Return up to three points of the ray, from where its ratio should pass the constant that refutes."""
    lacking_decades = math.log10(CLEAR * TOO_LARGE / climb.face.ratio(ray.start))
    first = max(1, math.ceil(lacking_decades / ray.exponent) - 1)
    points = [climb.along(ray, decades) for decades in range(first, MAX_DECADES + 1)[:3]]
    return [point for point in points if climb.face.case(point)]
