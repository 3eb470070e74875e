"""Push a few choices to extremes together, with the step size and all delays at their limits.

A climb cannot get there: on the way to an unstable run the ratio first falls, while a step size of 0 keeps it high.
A corner gives each coordinate as factor * scale**power.  We raise the scale, and judge a corner by its growth.
"""

import math
from dataclasses import replace
from itertools import product
from random import Random

from verify_rates.checks._theorem_functions.execution.cases import (
    CAPPED_COUNT,
    FAR,
    NONNEGATIVE,
    SIGNED,
    Case,
    Choices,
    Key,
)
from verify_rates.checks._theorem_functions.execution.evaluation import Evaluation
from verify_rates.checks._theorem_functions.search import moves
from verify_rates.checks._theorem_functions.search.confirmation import draw_seeds
from verify_rates.checks._theorem_functions.search.local_search import CLEAR_RATIO, TINY, LocalSearch
from verify_rates.checks._theorem_functions.search.runner import OVERFLOW

SOURCES = ("start", "unequal", "any")  # of the error; each gets one task
SCALES = (4, 16, 64, 256, 1024)
BLIND_WORK, PAIR_WORK, GROWING_WORK = 2000, 10_000, 50_000  # of a run: without growth, for two sizes, with growth
LONG, LARGE, SMALL = (3, 1), (0, 1), (1, -1)  # a count starts at 0, so a long run has 4 * scale steps
LEAST_GAIN = 0.3  # of log(left/right), from one scale to the next
MOST_DRAWS = 2000  # a theorem with few choices has few corners

Corner = dict[Key, tuple[float, float]]


def sweep_corners(search: LocalSearch, names: list[str], source: str, horizons: dict[str, float]) -> None:
    """Try each pair of sizes, then drawn corners and the neighbours of growing ones.  All bounds share the runs."""
    rng, choices = search.rng, search.runner.choices
    steps = sorted(horizons, key=horizons.__getitem__, reverse=True)
    pairs: list[Corner] = [{(b, ()): LARGE, (a, ()): LONG} for a, b in product(steps, moves.list_sizes(choices))]
    best: dict[str, tuple[float, Corner]] = {}
    visited = set()
    for _ in range(MOST_DRAWS):
        names = [name for name in names if not search.findings[name].violation]
        if search.runner.spent > search.seconds or not names:
            return
        corner, blind_work = _draw_base(choices, source, rng), BLIND_WORK
        if pairs and search.runner.spent < search.seconds / 2:
            corner, blind_work = corner | pairs.pop(0), PAIR_WORK
        elif (name := rng.choice(names)) in best and rng.random() < 0.4:
            score, corner = best[name]
            best[name] = score - 0.2, corner  # so that a corner whose neighbours lead nowhere is replaced
            corner = corner | _draw_change(choices, rng)
        else:
            starts = [case for _, case in search.findings[name].starts.values()] + search.list_violations()
            if starts and source == "any" and rng.random() < 0.4:  # these meet every `assume`
                corner = {key: (value, 0) for key, value in rng.choice(starts).items()}
            if steps:  # the weights can take n for the number of steps, so they are flattened
                (horizon,) = rng.choices(steps, [horizons[one] ** (1 / 3) for one in steps])
                corner[horizon, ()] = rng.choice((LONG, LONG, (7, 0), (1, 0), (0, 0)))
            for _ in range(rng.choice((1, 2, 2, 3, 4))):
                corner |= _draw_change(choices, rng)
        if (mark := frozenset(corner.items())) not in visited:
            visited.add(mark)
            for name, score in _follow(search, corner, names, blind_work).items():
                if name not in best or score > best[name][0]:
                    best[name] = score, corner


def _draw_base(choices: Choices, source: str, rng: Random) -> Corner:
    """Draw one source of error on quadratics.  A step size is at its limit by default, but a delay is not."""
    case: Case = {}
    if source == "any":
        case = moves.draw_one_source(choices, rng)
    elif source == "start":
        case = {(name, ()): 1 for name in moves.list_vectors(choices)}
        case |= {(name, ("odd",)): -1 for name, _ in case if rng.random() < 0.5}
    for name, choice in choices.items():
        if choice.range == CAPPED_COUNT and () not in choice.values:
            case[name, ()] = FAR
        elif name.endswith(".form"):  # the default compressor loses nothing
            case[name, ()] = rng.choice((1, rng.choice(choice.range.round_values)))
        elif name.endswith((".centre", ".tail")) and source == "unequal":
            case[name, ("odd",)] = 0.5
    if source == "unequal" or (source == "any" and rng.random() < 0.5):
        case |= {(name, ()): 1 for name in moves.list_sizes(choices)}
    return {key: (value, 0) for key, value in case.items()}


def _draw_change(choices: Choices, rng: Random) -> Corner:
    if rng.random() < 0.12:  # most free constants at once
        free = [name for name, one in choices.items() if one.range.high == FAR and not one.range.is_whole]
        power = rng.choice((-2, -2, -1, 1))
        return {(name, ()): (1, power) for name in free if "." not in name and rng.random() < 0.8}
    weights = [0.2 if "." in name or name in moves.DIMENSIONS else 1 for name in choices]
    (name,) = rng.choices(list(choices), weights)
    values = choices[name].range
    options: list[tuple[float, float]] = [SMALL, (1, 1), (1, -2), (1, 2)]
    if name in moves.list_sizes(choices):
        options = [LARGE, LARGE, LARGE, LONG, (1, 0), (FAR if values == CAPPED_COUNT else 0, 0)]
    elif values.is_whole:
        options = [(value, 0) for value in values.round_values]
    elif values.high <= 1:
        options = [SMALL, SMALL, (0.5, 0), (1, 0)] if values.high == 1 else [SMALL, (0.5, 1), (0.5, 0)]
    elif values in (SIGNED, NONNEGATIVE):
        options = [(0, 0), (1, 0), (1, 1), (1, 2), SMALL]
    is_partial = () not in choices[name].values and rng.random() < 0.25
    return {(name, ("odd",) if is_partial else ()): rng.choice(options)}


def _place(corner: Corner, scale: int, choices: Choices) -> Case:
    return {key: choices[key[0]].range.scale(factor, scale**power) for key, (factor, power) in corner.items()}


def _follow(search: LocalSearch, corner: Corner, names: list[str], blind_work: int) -> dict[str, float]:
    """Raise the scale while that is cheap or promising.  Score each growing ratio by where it is heading."""
    seeds, choices = draw_seeds(search.rng, 2), search.runner.choices
    logs: dict[str, float] = {}
    scores: dict[str, float] = {}
    limit, work = PAIR_WORK, 0
    for scale in SCALES:
        run = search.attempt(_place(corner, scale, choices), limit, seeds)
        if not run and search.runner.last_drop == OVERFLOW:
            run = search.attempt(_place(corner, scale // 2, choices), limit, seeds)
        if not run or any([_judge(replace(search, name=name), run) for name in names]):
            break

        rise = max(1.5, run.trial.work / work) if work else 3
        work, before = run.trial.work, logs
        scales_left = min(3, math.log(GROWING_WORK / work, rise) // 1)
        worst = {name: run.worst(name) for name in names}
        logs = {name: math.log(sides.ratio) for name, sides in worst.items() if sides.ratio > 0 and sides.scale > TINY}
        gains = {name: logs[name] - before[name] for name in logs if name in before and logs[name] < 0}
        scores = {name: logs[name] + scales_left * gain for name, gain in gains.items() if gain > LEAST_GAIN}
        limit = 2 * GROWING_WORK if max(scores.values(), default=-1) > 0 else 2 * blind_work
        if (scale > SCALES[0] and 2 * work * rise > limit) or not (logs or before) or search.is_overdue:
            break
    return scores


def _judge(search: LocalSearch, run: Evaluation) -> bool:
    """Record the run, or accuse it.  Return whether it is a counterexample."""
    worst = run.worst(search.name)
    if run.is_exact and not worst.is_broken:
        search.record(run)
    return search.breaks(worst) and (run.is_exact or worst.ratio > CLEAR_RATIO) and search.accuse(run)
