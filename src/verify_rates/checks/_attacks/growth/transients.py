"""Growth of an unknown constant that comes to an end, and so refutes no order such as O(1/N).

The ratio of a run is the constant that it needs, and a log point gives each parameter as log10(value/plain value).

``is_limited`` says whether the claim stops the parameter with which the ratio grows, as kappa <= 1000 does.

``is_transient`` says whether the method has only begun to converge.  Let a(N) = log10(error(N/10)/error(N)) be the
power of N with which the error falls.  In a transient, a(N) rises, while the growth of the ratio does not speed up.  It
rises fast, or steadily as for exp(-N**0.01).  For log(N)/N it rises too, but by less and less, so that is no transient.

Both keep the search from refuting a true bound.  A plain value is a simple one, such as n = 1, so a positive entry of a
log point means that the parameter has grown.
"""

import itertools
import math
from collections.abc import Sequence

from verify_rates.checks._attacks.faces.axes import Scale
from verify_rates.checks._attacks.growth.bowls import BowlKind
from verify_rates.checks._attacks.growth.evaluator import Evaluator
from verify_rates.checks._attacks.growth.plane import STEEPNESS, PlaneEvaluator, PlaneFamily
from verify_rates.checks._attacks.growth.space import FRACTIONS, FURTHEST_ODDS, LogPoint
from verify_rates.checks._base.stated_ranges import FAR, excludes

FASTER = 1.1  # an exponent has changed if it grows by this factor from one decade of N to the next
LEAST_RISE = 1e-4  # of an exponent from one decade to the next, relatively; a smaller one is none
STEADY_RISE = 0.75  # the fraction of the rise before it; a factor log(N) in the error keeps at most 0.7 up to N = 1e7
LEAST_EXPONENT = 1e-12  # a smaller one is rounding
TYPICAL = 0.01  # a run with this fraction of the largest ratio tells what causes that ratio


def is_limited(evaluator: Evaluator, log_point: LogPoint, name: str) -> bool:
    """Whether the claim keeps a parameter from moving on for ever, away from its plain value.

    ``excludes`` says whether the conditions forbid a value, and FAR stands for infinity.  The steepness scales a test
    function, and "ratio" is that of its two curvatures.
    """
    if name in FRACTIONS and log_point[name] > 0:  # it stops at 1
        return True
    if name == STEEPNESS and log_point[name] > 0 and isinstance(evaluator, PlaneEvaluator):
        return "L" in evaluator.claim.setting.terms[evaluator.family.term].options  # L limits every slope in the run
    if name in (STEEPNESS, "ratio"):  # curvatures lie between mu and L
        spreads = log_point[name] <= 0 if name == STEEPNESS else log_point[name] > 0
        return spreads and excludes(evaluator.claim, "mu", 1 / FAR) and _is_strongly_convex(evaluator, log_point)
    if name == "mu" and not _is_strongly_convex(evaluator, log_point):  # it then stands for the problem's curvature
        return False
    if name == "R2" and log_point[name] > 0 and excludes(evaluator.claim, "F0", FAR):  # unless the curvature falls too
        return True
    highest = 1 - 10**-FURTHEST_ODDS if evaluator.family.axes[name].scale is Scale.ODDS else FAR
    return excludes(evaluator.claim, name, highest if log_point[name] > 0 else 1 / FAR)


def _is_strongly_convex(evaluator: Evaluator, log_point: LogPoint) -> bool:
    point = evaluator.space.point(log_point)
    case = evaluator.family.case(point) if point else None
    return case is not None and case.values.get("mu", 0) > 0


def is_transient(evaluator: PlaneEvaluator, peak: LogPoint) -> bool:
    """Whether the method has only begun to converge after the steps of this log point.

    Any method is slow if its step size or the curvature goes to 0.  So parameters without a limit get plain values.
    A parabola is tried too, because on a constant slope the gradient shows no progress.
    """
    space = evaluator.space
    plain = peak | {name: space.origin[name] for name in space.names if not is_limited(evaluator, peak, name)}
    parabolas = PlaneEvaluator(PlaneFamily(evaluator.claim, BowlKind.PARABOLA, is_noisy=evaluator.family.is_noisy))
    parabolas.set_rounds(peak["N"])
    least_ratio = TYPICAL * evaluator.evaluate(peak).ratio
    return any(_speeds_up(one, plain, least_ratio) for one in (evaluator, parabolas))


def _speeds_up(evaluator: PlaneEvaluator, log_point: LogPoint, least_ratio: float) -> bool:
    """Return whether, over the last three decades of N, the error falls ever faster while the bound does not."""
    results = [evaluator.evaluate(log_point | {"N": log_point["N"] - decades}) for decades in (3, 2, 1, 0)]
    ratios = [float(result.ratios[-1]) for result in results[1:]]
    if not all(ratios) or ratios[-1] < least_ratio:
        return False
    errors = [result.last_error for result in results if result.ratios[-1]]
    earlier_growth, growth = _exponents(ratios)
    return falls_ever_faster(errors) and growth < FASTER * earlier_growth


def falls_ever_faster(errors: Sequence[float]) -> bool:
    """Whether the exponent of three or four errors, a decade of N apart, rises fast or steadily."""
    *first, earlier, last = _exponents([1 / error for error in errors])
    if last > FASTER * max(earlier, LEAST_EXPONENT):
        return True
    rise = last - earlier
    is_steady = all(rise > STEADY_RISE * (earlier - one) for one in first)
    return is_steady and rise > max(LEAST_RISE * abs(earlier), LEAST_EXPONENT)


def _exponents(values: Sequence[float]) -> list[float]:
    """Return the power of N between each two values, which lie a decade of N apart."""
    return [math.log10(later / earlier) for earlier, later in itertools.pairwise(values)]
