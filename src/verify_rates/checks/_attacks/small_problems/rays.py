"""Whether an unknown constant grows without end.  A large one refutes nothing; only its growth does.

Let C(p) be the least constant with which the bound covers the run at the parameters p; ``Estimate.ratio`` holds it.
A true O(...) bound keeps C bounded.  ``find_growth`` starts at the run with the largest C, and looks for three causes:

    divergence   the error explodes when the run gets longer
    standstill   the method stops short of x*, while the bound falls with N
    a ray        at fixed N, the ratio grows steadily along a straight line in the logarithms of the parameters

The result is a run that needs more than ``TOO_LARGE``, the constant with which the caller then tries to refute the
bound.  ``LARGEST_CONSTANT`` is where the computation of C is cut off, so it stands for infinity.
"""

import math
from typing import NamedTuple

import numpy as np

from verify_rates._support.lists import join_with_and
from verify_rates.checks._attacks.growth.coverage import Ranges
from verify_rates.checks._attacks.growth.formulas import ratios_to_bound
from verify_rates.checks._attacks.growth.needed_constant import TOO_LARGE
from verify_rates.checks._attacks.points.summands import LARGEST_CONSTANT
from verify_rates.checks._attacks.small_problems.evaluator import Estimate, Evaluator
from verify_rates.checks._attacks.small_problems.local_search import LocalSearch
from verify_rates.checks._attacks.small_problems.parameters import stack_candidates
from verify_rates.checks._by_runs.small.check import MOST_STEPS

REACH = 2.5  # the search for a direction stretches all ranges by this factor, in logarithms
GENERATIONS = 4
MIN_GAIN = 10.0  # if that search raises C by less, its direction is mostly chance
MULTIPLES = (0, 0.5, 1, 1.5, 2, 3, 4, 6)  # the values of s along a ray
LEAST_MULTIPLE = 2  # up to s = 1, C grows merely because the search has chosen that point
LEAST_GROWTH = 1e3  # of C along a ray; with LEAST_DECADES, this admits growth like a square root
LEAST_DECADES = 6.0  # that the fastest parameter must cover, since C may level off late
STEADY = 0.8  # the least fraction of its mean slope that log C keeps at the end of a ray
MARGIN = 3.0  # a witness aims so far above the threshold, since the full check lowers an estimate
EXPLOSION = 1e6  # in a run that is four times as long; a power of N would need the exponent 10
LEAST_STANDSTILL = 32  # steps before a state counts as resting
DETERMINISTIC_MARGIN = 1.5  # a run without randomness needs less of a margin
FALLING = 1.3  # the bound falls at least by this factor when N doubles
FAR_LONGER = 1e10  # the factor of N over which the bound must go on falling
LASTING = 0.1  # the least fraction of a mean error that must belong to the resting state
MOVED = 10.0  # a symbol that changes by this factor is named


class Growth(NamedTuple):
    """A candidate that needs more than the largest constant, and why no constant will do."""

    far: Estimate
    reason: str
    direction: Ranges


def find_growth(search: LocalSearch, best: Estimate, with_rays: bool) -> Growth | None:
    """Return a run that shows C to be unbounded, or None.  The caller must still verify it."""
    if best.ratio >= LARGEST_CONSTANT:
        return Growth(best, "no constant covers the run", {})
    space = search.evaluator.space
    # A step size that depends on t or N may be too long only at first, so its early growth shows nothing.
    has_fixed_step = not space.schedules and "N" not in space.symbols_read_by([*space.hyper._fields, "n", "d"])
    is_n_unlimited = "N" in best.parameters and not (
        search.parameters["N"].is_limited or search.parameters["N"].options
    )
    if has_fixed_step and is_n_unlimited and (growth := _find_divergence(search, best) or _find_standstill(search)):
        return growth
    return _find_growth_along_ray(search, best) if with_rays else None


def _find_standstill(search: LocalSearch) -> Growth | None:
    """Look for a deterministic run that stops short of x*, and so keeps its error while the bound falls with N."""
    evaluator = search.evaluator
    best = next((best for best in search.ranked if not best.is_random), None)
    if best is None or best.steps < LEAST_STANDSTILL:
        return None
    lengths = [min(best.steps * 2**k, MOST_STEPS) for k in range(int(math.log2(MOST_STEPS / best.steps)) + 2)]
    batch = evaluator.space.admit(
        stack_candidates([best.parameters | {"N": steps} for steps in lengths]), MOST_STEPS, evaluator.common_symbols
    )
    if batch is None:
        return None
    batch = batch._replace(values=batch.values | {"V0": np.full(len(batch.columns), best.symbol_values["V0"])})
    # At rest the error is known, so longer runs need only their bounds.
    ratios = ratios_to_bound(evaluator.claim, np.full(len(batch.columns), best.value), batch.values)
    k = int(np.argmax(ratios >= DETERMINISTIC_MARGIN * TOO_LARGE))
    # A condition on N may have moved other parameters, and that would be another run.
    is_same = all(values[k] == best.parameters[name] for name, values in batch.parameters.items() if name != "N")
    keeps_growing = len(ratios) > 2 and bool(np.all(ratios[1:-1] > FALLING * ratios[:-2]))
    if ratios[k] < DETERMINISTIC_MARGIN * TOO_LARGE or not (is_same and keeps_growing and evaluator.stands_still(best)):
        return None
    if not (_bound_keeps_falling(evaluator, best, lengths[-1]) and _error_lasts(search, best)):
        return None
    far = best._replace(ratio=ratios[k], batch=batch, column=k)
    reason = "the left side outgrows the bound as N grows; the method comes to rest, and keeps its error"
    return Growth(far, reason, {"N": (best.steps, lengths[-1])})


def _bound_keeps_falling(evaluator: Evaluator, run: Estimate, longest: int) -> bool:
    """Return whether the bound has no floor that shows only after the longest run."""
    values = stack_candidates(
        [run.symbol_values | {"N": steps} for steps in (longest * FAR_LONGER, longest * FAR_LONGER**2)]
    )
    with np.errstate(all="ignore"):
        late, later = ratios_to_bound(evaluator.claim, np.full(2, run.value), evaluator.space.with_definitions(values))
    return bool(later >= min(FALLING * late, LARGEST_CONSTANT / 2) > 0)


def _error_lasts(search: LocalSearch, run: Estimate) -> bool:
    """Return whether the error is that of the resting state.  A mean still holds the way there, which fades."""
    evaluator = search.evaluator
    # ``take`` says whether the bound is on the last iterate, on the best one, or on a mean.
    if evaluator.claim.take in ("last", "best"):
        return True
    longer = evaluator.run_batch(stack_candidates([run.parameters | {"N": 2 * run.steps}]), MOST_STEPS).get(0)
    if longer is None or longer.steps != 2 * run.steps:
        return False
    of_second_half = 2 * longer.value - run.value
    return min(of_second_half, evaluator.last_error(run)) >= LASTING * run.value


def _find_divergence(search: LocalSearch, best: Estimate) -> Growth | None:
    """Look for an error that explodes from N to 4 N steps, and again to 16 N."""
    evaluator = search.evaluator
    if best.ratio < MARGIN * TOO_LARGE:
        return None
    for steps in (best.steps, max(best.steps // 16, 1)):  # a longer run may overflow
        runs = evaluator.run_batch(
            stack_candidates([best.parameters | {"N": k * steps} for k in (1, 4, 16)]), MOST_STEPS
        )
        if len(runs) == 3 and all(runs[k + 1].value > EXPLOSION * runs[k].value for k in (0, 1)):
            first = next((run for run in runs.values() if run.ratio >= MARGIN * TOO_LARGE), None)
            if first and all(run.parameters | {"N": 0} == best.parameters | {"N": 0} for run in runs.values()):
                return Growth(first, "the method diverges", {"N": (runs[0].steps, runs[2].steps)})
    return None


def _find_growth_along_ray(search: LocalSearch, start: Estimate) -> Growth | None:
    """Look for a direction in which C keeps growing at a fixed N.

    We go uphill from p0 to a point p1 with a much larger C, and extrapolate:

        log p(s) = log p0 + s (log p1 - log p0),   s in MULTIPLES.

    For example, if a bound says gamma^2 where the error is gamma, then C grows like 1/gamma as gamma falls.
    """
    fixed = _fixed_parameters(search)
    end = start
    for _ in range(GENERATIONS):
        runs = search.evaluator.run_batch(search.neighbours(end.parameters, fixed, REACH), search.most_steps)
        end = max([end, *runs.values()], key=lambda run: run.ratio)
    if end.ratio >= LARGEST_CONSTANT:
        return Growth(end, "no constant covers the run", {})
    if end.ratio < MIN_GAIN * start.ratio:
        return None

    # Undo the moves that hardly raised C, or the extrapolation would magnify them.
    end = search.shrink(end, min_ratio=end.ratio / 2, work=math.inf, plain=start.parameters)
    ray, largest_move = _extrapolate(search, start, end, fixed)
    if not _grows_steadily(ray, largest_move):
        return None

    # The first run above the threshold is the least extreme counterexample.
    witness = next(run for run in ray if run.ratio >= MARGIN * TOO_LARGE)
    direction = _direction(ray[0], ray[-1], search.evaluator.space.premises.used)
    return Growth(witness, _describe_growth(ray, direction), direction)


def _fixed_parameters(search: LocalSearch) -> set[str]:
    """Return the parameters that must not move along a ray."""
    space = search.evaluator.space
    discrete = [name for name, parameter in search.parameters.items() if parameter.options]
    return {
        "N",  # growth with the number of steps has its own tests
        *space.hidden,  # the constant of O(...) may depend on these
        *space.shared(search.evaluator.common_symbols),  # all runs of a batch have the same value
        *discrete,
    }


def _extrapolate(search: LocalSearch, start: Estimate, end: Estimate, fixed: set[str]) -> tuple[list[Estimate], float]:
    """Return the runs at p(s), and the largest entry of |log10 p1 - log10 p0|."""
    points = stack_candidates([end.parameters] * len(MULTIPLES))
    largest_move = 0.0
    for name in end.parameters.keys() - fixed:
        parameter = search.parameters[name]
        logs = parameter.to_log(np.array([start.parameters[name], end.parameters[name]]))
        if not np.isfinite(logs).all() or logs[0] == logs[1]:
            continue  # it is 0 at one end, or has not moved
        move = logs[1] - logs[0]
        points[name] = parameter.from_log(logs[0] + move * np.array(MULTIPLES), reach=math.inf)
        largest_move = max(largest_move, abs(move))

    runs = search.evaluator.run_batch(points, search.most_steps)
    ray = []
    for index in range(len(MULTIPLES)):
        if index not in runs:
            break  # the ray ends at the first point that could not be run
        ray.append(runs[index])
    return ray, largest_move


def _describe_growth(ray: list[Estimate], direction: Ranges) -> str:
    moves = [f"{name} {'grows' if last > first else 'falls'}" for name, (first, last) in direction.items()]
    cause = join_with_and(moves or ["the shape of the functions changes"])
    sizes = f"from {ray[0].ratio:.3g} to {ray[-1].ratio:.3g}"
    return f"the left side outgrows the bound as {cause}; the constant that runs need grows {sizes}"


def _grows_steadily(ray: list[Estimate], decades: float) -> bool:
    """Return whether C grows far and does not slow down.  The fastest parameter moves ``decades`` per unit of s."""
    multiples = MULTIPLES[: len(ray)]
    if not ray or multiples[-1] < LEAST_MULTIPLE or decades * multiples[-1] < LEAST_DECADES:
        return False
    heights = np.log([run.ratio for run in ray])
    rise = heights[-1] - heights[0]
    last_slope = (heights[-1] - heights[-2]) / (multiples[-1] - multiples[-2])
    is_high = ray[-1].ratio >= MARGIN * TOO_LARGE and rise >= math.log(LEAST_GROWTH)
    return is_high and last_slope >= STEADY * rise / multiples[-1]


def _direction(first: Estimate, last: Estimate, used: set[str]) -> Ranges:
    """Return the first and the last value of each symbol that has clearly moved."""
    ends = {name: (value, last.symbol_values[name]) for name, value in first.symbol_values.items() if name in used}
    return {name: pair for name, pair in sorted(ends.items()) if max(pair) > MOVED * min(pair) > 0}
