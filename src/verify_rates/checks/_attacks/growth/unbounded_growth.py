"""Whether the constant that a run needs grows without end.  Its size alone refutes no order.

With the step sizes 5/(mu (t + 1)), the error rises by many powers of ten before it falls like 1/N.  So the parameters
move on from the run as far as it can be computed, and the growth is judged at the far end.

The ratio of a run is the constant C that it needs, and a log point gives each parameter as log10(value/plain value).
``find_endless_growth`` tests for divergence, then for growth with N, and then for growth along other parameters p.  Let
a and b be the slopes of log C over log p on the last two stretches.  Growth is steady if

    a >= LEAST_POWER   and   b >= STEADY_FRACTION * a.

A plain value is a simple one, such as n = 1, and a decade is a power of ten.  The evaluator computes the run at a log
point.  Its family of problems is ``stepwise`` if runs must be simulated, which keeps them short.
"""

import copy
import math
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from verify_rates.checks._attacks.faces.face import FAILURES, LARGEST_VALUE, OF_THE_SHAPE
from verify_rates.checks._attacks.growth.evaluator import Evaluator, Ratios
from verify_rates.checks._attacks.growth.space import FURTHEST, LogPoint
from verify_rates.checks._attacks.growth.transients import is_limited
from verify_rates.checks._attacks.points.summands import LARGEST_CONSTANT
from verify_rates.checks._base.records import Numbers
from verify_rates.theory._quadratic.parabolas import Run

UNCOVERED = LARGEST_CONSTANT / 2  # such a ratio says that no constant lifts the bound above the run
DOUBLING = 0.3  # in decades
DISTANCES = (0, *(DOUBLING * 2**k for k in range(7)))  # in decades, by which parameters move on
NEAR_LENGTHS = tuple(DOUBLING * k for k in range(-2, 5))  # the same for N
FAR_LENGTHS = (2, 4, 8, 16, 24, 32)  # and beyond those, if a run need not go step by step
LEAST_GROWTH = 100.0  # of the constant along a whole path
LEAST_POWER = 0.1  # a constant that grows with a smaller power has levelled off
HIGHEST_POWER = 4.0  # growth with a higher power of N is taken for exponential
STEADY_FRACTION = 0.85  # of its exponent, which steady growth keeps from one stretch to the next
ACCELERATION = 1.5  # of the exponent when N doubles; exponential growth has 2
LATE = 10**15  # rounds after which a schedule has reached its limit
LEAST_ROUNDS, LONGER, DIVERGENCE = 16, 4, 1e6  # a run diverges if a longer one has so many times its error


class Sample(NamedTuple):
    """The constant and the error of a run, so many decades along a direction."""

    decades: float
    ratio: float
    error: float = 0.0


@np.errstate(all="ignore")
def find_endless_growth(evaluator: Evaluator, log_point: LogPoint, direction: Numbers) -> str:
    """Say why no constant covers the runs beyond this log point; empty if one may.  ``direction`` is tried first."""
    result = evaluator.evaluate_precisely(log_point, like=log_point)
    if not result.ratio:
        return ""
    if result.ratio >= UNCOVERED:
        return f"some run lies above the bound even with C = {UNCOVERED:g}"
    if _diverges(evaluator, result):
        return "the left side outgrows the bound as N grows, because the method diverges"
    evaluator = copy.copy(evaluator)  # these runs do not count among those of the search
    evaluator.results = {}
    if _grows_with_n(evaluator, log_point):
        return "the left side outgrows the bound as N grows"
    for moves in _directions(evaluator, log_point, direction):
        if _keeps_growing(_sample_along(evaluator, log_point, moves, DISTANCES), moves):
            return f"the left side outgrows the bound as {_describe_direction(evaluator, moves)}"
    return ""


def _describe_direction(evaluator: Evaluator, moves: Numbers) -> str:
    def trend(name: str) -> str:
        if name in OF_THE_SHAPE:
            return "the shape of the functions changes"
        subject = "the curvature" if name == "mu" and name not in evaluator.parameters else name
        return f"{subject} {'grows' if moves[name] > 0 else 'falls'}"

    return " and ".join(dict.fromkeys(map(trend, moves)))


# --- divergence ---


def _diverges(evaluator: Evaluator, result: Ratios) -> bool:
    """Whether the error grows exponentially even with the step sizes at the end of a very long run."""
    point = result.single_run().point
    period = evaluator.space.period(point)
    case = evaluator.family.case(point | {"N": LATE * period})
    if case is None or "N" in evaluator.claim.domain or case.values["N"] < LATE:
        return False
    steps = max(int(point["N"]), LEAST_ROUNDS * period)
    with suppress(*FAILURES):
        run = evaluator.run_of(case)
        run = _shift_schedules(run, LATE * period) if evaluator.family.stepwise else run
        early, late = (evaluator.error_of(replace(run, steps=count), case) for count in (steps, LONGER * steps))
        has_overflowed = early > 0 and not late < LARGEST_VALUE
        return has_overflowed or late > DIVERGENCE * early > 0
    return False


def _shift_schedules(run: Run, first: int) -> Run:
    """Return the run with its schedules beginning at the time ``first``, also those inside the step."""

    def shifted(value: object) -> object:
        return (lambda t: value(t + first)) if callable(value) else value

    method = replace(run.method, step=lambda s, w, h, t: run.method.step(s, w, h, t + first))
    return replace(run, method=method, hyper=method.hyper(*map(shifted, run.hyper)))


# --- growth at the far end ---


def _grows_with_n(evaluator: Evaluator, log_point: LogPoint) -> bool:
    """Return whether the constant still grows with N in the longest runs that can be computed.

    Runs that go step by step are too short here to show a lasting power of N, so they must grow exponentially.
    """
    if evaluator.space.one_run_for_all_n:
        result = evaluator.evaluate(log_point)
        if _is_exponential(_last_doublings(result)):
            return True
        if not result.ratios[-1]:  # the last errors were lost in rounding
            result = evaluator.evaluate(log_point, precise=True)
        return _is_steady(_last_doublings(result))
    if "N" not in evaluator.space.names or is_limited(evaluator, log_point | {"N": 1}, "N"):
        return False
    lengths = NEAR_LENGTHS if evaluator.family.stepwise else NEAR_LENGTHS + FAR_LENGTHS
    samples = _sample_along(evaluator, log_point, {"N": 1}, [one for one in lengths if log_point["N"] + one >= 0])
    return _keeps_growing(samples, {"N": 1}) and (not evaluator.family.stepwise or _is_exponential(samples))


def _last_doublings(result: Ratios) -> list[Sample]:
    """Return the largest ratio in each of the last three doublings of a run, since single steps may oscillate."""
    if not result.ratio:
        return []
    steps = np.array(result.steps, float)
    last = steps[result.ratios > 0][-1]
    ends = (last / 4, last / 2, last)
    peaks = {end: result.ratios[(end / 2 < steps) & (steps <= end)].max(initial=0.0) for end in ends}
    return [Sample(math.log10(end), peak) for end, peak in peaks.items() if peak]


def _directions(evaluator: Evaluator, log_point: LogPoint, first: Numbers) -> Iterator[Numbers]:
    """Yield the first direction, and then each parameter alone, as far as the claim lets them move for ever.

    Each is scaled so that its largest move is one decade.
    """

    def is_free(name: str, move: float) -> bool:
        ends = evaluator.space.ends[name]
        # A range that only the search has cut off, and not the claim, really goes on.
        has_room = ends.is_cut if move > 0 else ends.low <= -FURTHEST
        is_too_short = name == "N" and evaluator.family.stepwise
        if not has_room or is_too_short:
            return False
        return not is_limited(evaluator, log_point | {name: math.copysign(1, move)}, name)

    single = ({name: sign} for name in evaluator.space.moving if name != "N" for sign in (1.0, -1.0))
    for direction in (first, *single):
        if moves := {name: move for name, move in direction.items() if move and is_free(name, move)}:
            yield {name: move / max(map(abs, moves.values())) for name, move in moves.items()}


def _sample_along(
    evaluator: Evaluator, log_point: LogPoint, moves: Numbers, distances: Sequence[float]
) -> list[Sample]:
    """Evaluate the runs at these distances in a direction.  Return none if it leads out of the claim."""
    ends = evaluator.space.ends
    samples = []
    for distance in distances:
        trial = log_point | {name: log_point[name] + move * distance for name, move in moves.items()}
        if any(ends[name].is_cut and trial[name] > ends[name].high for name in moves):
            break
        if distance > 0 and evaluator.space.point(trial) is None:
            return []
        result = evaluator.evaluate_precisely(trial)
        peaks_later = evaluator.space.one_run_for_all_n and _last_powers(_last_doublings(result))[-1] >= LEAST_POWER
        if peaks_later:  # runs with many digits are longer
            result = evaluator.evaluate(trial, precise=True)
        if ratio := float(result.ratios[-1]) if "N" in moves else result.ratio:
            samples.append(Sample(distance, ratio, result.last_error))
    return samples


def _keeps_growing(samples: list[Sample], moves: Numbers) -> bool:
    """Return whether the constant has grown a hundredfold, and steadily up to the last sample."""
    if samples and samples[-1].ratio >= UNCOVERED:
        return True
    if not _is_steady(samples) or samples[-1].ratio < LEAST_GROWTH * min(one.ratio for one in samples):
        return False
    # An error that explodes with N ends the samples by its overflow, and it may still fall later.
    before, last = samples[-2:]
    return "N" not in moves or last.error <= before.error * 10 ** (HIGHEST_POWER * (last.decades - before.decades))


def _last_powers(samples: list[Sample]) -> tuple[float, float]:
    """Return the slopes of log10(ratio) per decade on the last two stretches; 0 if there are fewer."""
    if len(samples) < 3:
        return 0.0, 0.0
    decades, ratios, _ = zip(*samples[-3:], strict=True)
    earlier, last = np.diff(np.log10(ratios)) / np.diff(decades)
    return earlier, last


def _is_steady(samples: list[Sample]) -> bool:
    earlier, last = _last_powers(samples)
    return earlier >= LEAST_POWER and last >= STEADY_FRACTION * earlier


def _is_exponential(samples: list[Sample]) -> bool:
    """Return whether the ratio grows with a high power of N that itself keeps rising."""
    if samples and samples[-1].ratio >= UNCOVERED:
        return True
    earlier, last = _last_powers(samples)
    return last > HIGHEST_POWER and last >= ACCELERATION * earlier > 0
