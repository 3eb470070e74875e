"""Whether the ratio of runs to a bound keeps growing as the parameters become more extreme.

The ratio is measured/bound or, with unknown constants, the least constant that covers the run.  A log point gives each
parameter as log10(value/plain value), in decades.  A path starts at a local maximum p and goes on with

    log p  ->  STRETCH * log p,

so that n = 100 becomes 1000 and then about 30,000, for as long as each step raises the ratio by the factor ``GROWTH``.
Growth up to the end of a range counts as growth if the search sets that end, and not the claim.

``follow_path`` first returns the parameters that do not matter to plain values, and then builds the path.
``judge_far_out`` tests a huge constant beyond the path's end.  ``shrink`` walks back to a simple counterexample.

This matters because no single run refutes a bound such as O(1/N): its constant must be seen to grow.  A plain value is
a simple one, such as n = 1.  The evaluator computes the ratios of the run at a log point, and a ratio of ``NO_BOUND``
(1e9) counts as huge.
"""

import itertools
from dataclasses import dataclass, replace

from verify_rates.checks._attacks.faces.face import NO_BOUND
from verify_rates.checks._attacks.growth.climb import Effort, maximise
from verify_rates.checks._attacks.growth.evaluator import Evaluator, Ratios
from verify_rates.checks._attacks.growth.space import LogPoint
from verify_rates.checks._attacks.growth.transients import is_limited
from verify_rates.checks._attacks.growth.unbounded_growth import DOUBLING, LEAST_GROWTH, find_endless_growth

STRETCH, SHORT_STRETCH = 1.5, 1.2  # of the decades, from one log point of a path to the next; the second near a limit
GROWTH = 1.3  # of the ratio in such a step, at least
POWER_AT_RANGE_END = 0.6  # the least power of a parameter with which the ratio grows up to the search's limit for it
NEAR = 0.6  # decades; a parameter that is nearer to its plain value stays where it is
RETAINED = 0.7  # the fraction of its ratio that a log point keeps when parameters return to plain values
MOST_STEPS = 8
POLISHING = Effort(scattered=0, climb=400, starts=1, strides=(1, 3), is_thorough=False)


@dataclass(frozen=True)
class Path:
    """Points with rising ratios.  If it ``grows``, the ratio has not settled at the last one."""

    log_points: list[LogPoint]
    results: list[Ratios]
    grows: bool
    limit: str = ""  # the parameter whose range ended it
    cause: str = ""  # why a huge constant grows without end

    @property
    def ratio(self) -> float:
        return self.results[-1].ratio


def _scale_logs(evaluator: Evaluator, log_point: LogPoint, factor: float, names: list[str]) -> LogPoint:
    """Multiply the logarithms of these parameters by a factor."""
    return evaluator.space.moved(log_point, {name: log_point[name] * factor for name in names}, in_box=False)


def _extreme_parameters(evaluator: Evaluator, log_point: LogPoint) -> list[str]:
    return [name for name in evaluator.space.moving if abs(log_point[name]) > NEAR]


def simplify(evaluator: Evaluator, log_point: LogPoint, least: float, factors: tuple[float, ...]) -> LogPoint:
    """Move one parameter at a time towards its plain value, as long as the ratio stays at ``least``."""
    for factor in factors:
        for name in evaluator.space.names:
            nearer = round(log_point[name] * factor * 2) / 2  # in half decades
            trial = evaluator.space.moved(log_point, {name: nearer}, in_box=False)
            if trial != log_point and evaluator.evaluate_precisely(trial, like=log_point).ratio >= least:
                log_point = trial
    return log_point


def follow_path(evaluator: Evaluator, peak: LogPoint, goal: float, effort: Effort) -> Path:
    """Make the parameters ever more extreme, until the ratio settles or reaches the goal, or a range ends."""
    # Stretching would magnify the parameters that are extreme only by chance.
    factors = (0, 0.5, 0.75) if effort.is_thorough else (0,)
    peak = simplify(evaluator, peak, RETAINED * evaluator.evaluate(peak).ratio, factors)
    if not evaluator.claim.unknown_constants:
        return _stretch(evaluator, peak, goal, effort)

    if _unlimited_parameters(evaluator, peak) == ["N"]:  # short steps delay the point where the constant levels off
        goal = NO_BOUND
    path = _stretch(evaluator, peak, goal, effort)
    is_large_but_settled = not path.grows and path.ratio >= goal
    if path.ratio >= NO_BOUND or (is_large_but_settled and _still_rises_with_n(path.results[-1])):
        return judge_far_out(evaluator, path)
    # Growth with a parameter that the claim limits, as by kappa <= 1000, comes to an end.
    return path if _unlimited_parameters(evaluator, path.log_points[-1]) else replace(path, grows=False)


def _still_rises_with_n(result: Ratios) -> bool:
    """Return whether the ratio is largest at the end of the run, and clearly larger than at the middle entry."""
    ratios = result.ratios
    return len(ratios) > 1 and ratios[-1] == ratios.max() > GROWTH * ratios[len(ratios) // 2]


def judge_far_out(evaluator: Evaluator, path: Path) -> Path:
    """Decide whether a huge constant still grows, by runs beyond the end of its path."""
    end = path.log_points[-1]
    cause = find_endless_growth(evaluator, end, {name: end[name] for name in _extreme_parameters(evaluator, end)})
    return replace(path, grows=bool(cause), cause=cause)


def _unlimited_parameters(evaluator: Evaluator, log_point: LogPoint) -> list[str]:
    """Return the extreme parameters that the claim lets move on for ever."""
    return [name for name in _extreme_parameters(evaluator, log_point) if not is_limited(evaluator, log_point, name)]


def _stretch(evaluator: Evaluator, peak: LogPoint, goal: float, effort: Effort) -> Path:
    """Multiply the logarithms of the parameters by ``STRETCH`` for as long as the ratio grows."""
    # One step back shows whether the ratio grows towards the peak at all.
    inner = _scale_logs(evaluator, peak, 1 / STRETCH, _extreme_parameters(evaluator, peak))
    evaluate = evaluator.evaluate_precisely if effort.is_thorough else evaluator.evaluate
    log_points, results = [inner, peak], [evaluate(inner), evaluate(peak)]
    if results[-1].ratio >= NO_BOUND:
        return Path(log_points[1:], results[1:], grows=True)
    if results[1].ratio < GROWTH * results[0].ratio and not _growing_at_range_end(evaluator, peak):
        return Path(log_points[1:], results[1:], grows=False)
    if evaluator.claim.unknown_constants:  # a constant that is large from the start must still grow
        goal = min(max(goal, LEAST_GROWTH * results[0].ratio), NO_BOUND)

    for _ in range(MOST_STEPS):
        log_point, result = _step_further(evaluator, log_points[-1], effort, is_growing=len(log_points) > 2)
        if result.ratio < GROWTH * results[-1].ratio:
            limit = _growing_at_range_end(evaluator, log_points[-1])
            if len(log_points) > 3:  # several parameters may have to move together, and one of them cannot
                limit = limit or next((name for name in _at_range_end(evaluator, log_points[-1]) if name != "tau"), "")
            # The ratio may not have settled: a range has ended, or the next run could not be computed.
            is_stopped = bool(limit) or (len(log_points) > 2 and not result.ratio)
            return Path(log_points, results, grows=is_stopped, limit=limit)
        log_points.append(log_point)
        results.append(result)
        if result.ratio >= goal:
            break
    return Path(log_points, results, grows=True)


def _step_further(
    evaluator: Evaluator, log_point: LogPoint, effort: Effort, is_growing: bool
) -> tuple[LogPoint, Ratios]:
    """Take one step of a path.  All extreme parameters move on, or only the furthest; failing that, a climb helps."""
    evaluate = evaluator.evaluate_precisely if effort.is_thorough else evaluator.evaluate
    wanted = GROWTH * evaluate(log_point).ratio
    names = _extreme_parameters(evaluator, log_point)
    furthest = max((abs(log_point[name]) for name in names), default=0)
    directions = [names, [name for name in names if abs(log_point[name]) > furthest / 2]]
    trials = []
    stretches = (STRETCH, SHORT_STRETCH) if is_growing else (STRETCH,)
    for stretch, direction in itertools.product(stretches, directions):
        trials.append(_scale_logs(evaluator, log_point, stretch, direction))
        if evaluate(trials[-1]).ratio >= wanted:
            return trials[-1], evaluate(trials[-1])
    best = max(trials, key=lambda trial: evaluate(trial).ratio)
    if is_growing and effort.is_thorough:
        best = maximise(evaluator, best, lambda result: result.ratio, POLISHING, STRETCH * wanted, in_box=False)
    return best, evaluate(best)


def _at_range_end(evaluator: Evaluator, log_point: LogPoint) -> list[str]:
    """Return the parameters at an upper end that the search sets, and not the claim."""
    ends = evaluator.space.ends
    return [name for name in evaluator.space.moving if ends[name].is_cut and log_point[name] >= ends[name].high - 0.01]


def _growing_at_range_end(evaluator: Evaluator, log_point: LogPoint) -> str:
    """Return a parameter at the end of our range whose last doubling still raised the ratio; else an empty text."""
    for name in _at_range_end(evaluator, log_point):
        before = evaluator.evaluate_precisely(log_point | {name: log_point[name] - DOUBLING}, like=log_point).ratio
        if evaluator.evaluate_precisely(log_point, like=log_point).ratio > before * 2**POWER_AT_RANGE_END > 0:
            return name
    return ""


def shrink(evaluator: Evaluator, log_point: LogPoint, least: float) -> LogPoint:
    """Shrink a counterexample towards plain values, keeping a ratio of ``least``."""
    for factor in (0.5, 0.7, 0.85):
        trial = _scale_logs(evaluator, log_point, factor, _extreme_parameters(evaluator, log_point))
        if evaluator.evaluate_precisely(trial, like=log_point).ratio >= least:
            log_point = trial
    return simplify(evaluator, log_point, least, factors=(0, 0.5, 0.8, 1))
