"""Evaluate a case: call the theorem once for each outcome of chance, and again with the values of E."""

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

import numpy as np

from verify_rates.checks._theorem_functions.execution.digits import to_doubles
from verify_rates.checks._theorem_functions.execution.functions import Skip
from verify_rates.checks._theorem_functions.execution.lanes import LetInLanes
from verify_rates.checks._theorem_functions.execution.let import DEPENDS_ON_A_MEAN, Let
from verify_rates.checks._theorem_functions.execution.trial import (
    TOO_LONG,
    EarlyEnd,
    MeanKey,
    Path,
    Sides,
    Trial,
    Value,
)
from verify_rates.errors import UsageError

MOST_PASSES = 5  # an E inside an E takes one more
MOST_HALVINGS = 60
NOTHING = Sides(0.0, 0.0, (0.0,), 0.0)

Program = Callable[[Let], object]


@dataclass
class Evaluation:
    """``is_exact`` says that the paths are all outcomes, and not samples."""

    trial: Trial
    paths: list[Path]
    is_exact: bool
    instances: dict[str, list[Sides]]

    def sides(self, statement: str) -> list[Sides]:
        return self.instances.get(statement, [])

    def worst(self, statement: str) -> Sides:
        return max(self.sides(statement), key=lambda sides: (sides.ratio, sides.excess), default=NOTHING)


def evaluate(program: Program, trial: Trial, outcomes: int, seeds: Sequence[int], *, hasty: bool) -> Evaluation:
    """Sum over all outcomes if there are at most so many, and otherwise take one sample for each seed.

    In haste, one or two paths stand for all once the means are known, unless their statements differ.
    """
    run = partial(_evaluate_once, program, trial, outcomes, seeds, hasty)
    with np.errstate(all="raise", under="ignore"):
        first = run()
        return _tune(first, run) if trial.existing else first


def _evaluate_once(program: Program, trial: Trial, outcomes: int, seeds: Sequence[int], hasty: bool) -> Evaluation:
    tree = _walk_tree(program, trial, outcomes) if outcomes else []
    if not tree and (not seeds or trial.longest * len(seeds) > 2 * trial.limit):
        raise Skip(TOO_LONG)
    paths = tree or [_walk(program, trial, Path(seed=seed)) for seed in seeds]
    settled = _settle_means(program, trial, paths, hasty)
    instances: dict[str, list[Sides]] = defaultdict(list)
    for path in settled:
        if path.unmet:
            raise Skip(path.unmet)
        for name, found in path.sides.items():
            instances[name] += found
    return Evaluation(trial, settled + paths[len(settled) :], bool(tree) and not trial.has_used_lanes, instances)


def _tune(first: Evaluation, run: Callable[[], Evaluation]) -> Evaluation:
    """Give each later statement its best value of ``let.exists``: halve it while that helps, then refine it."""
    trial, limit = first.trial, first.trial.limit
    best = {name: 0.0 for name in first.instances if name in trial.tuned}

    def improves(halvings: float) -> bool:
        trial.halvings, trial.limit = halvings, trial.work + limit
        trial.built.clear()
        trial.functions.clear()
        other = run()
        better = [name for name in best if other.sides(name) and other.worst(name).ratio < first.worst(name).ratio]
        matters = any(other.worst(name).ratio > 0.01 for name in better)
        for name in better:
            best[name], first.instances[name] = halvings, other.sides(name)
        return matters

    halvings = last_gain = 0
    while halvings < last_gain + 3:
        halvings += 1
        if halvings > MOST_HALVINGS:
            raise Skip(f"the best {trial.existing} is too small")
        if improves(halvings):
            last_gain = halvings
    for name in best:
        step = 0.5
        while step > 1e-6 and trial.statements[name].over is None and first.worst(name).is_broken:
            for nearby in (best[name] + step, max(0, best[name] - step)):
                improves(nearby)
            step /= 2
    return first


def _walk(program: Program, trial: Trial, path: Path) -> Path:
    before = trial.work
    trial.spend(5)
    try:
        program(LetInLanes(trial, path) if trial.lanes else Let(trial, path))
    except EarlyEnd:
        pass
    except Exception as error:
        if path.unmet:  # the assumption was meant to prevent this
            raise Skip(path.unmet) from None
        has_zero = any(np.any(value == 0) for value in path.averaged.values())
        if isinstance(error, ZeroDivisionError) and has_zero and path.means is None:  # E has returned no mean yet
            raise Skip("a division by let.E(x) is undefined where x is 0 for some outcome") from None
        raise
    trial.longest = max(trial.longest, trial.work - before)
    return path


def _walk_tree(program: Program, trial: Trial, most: int) -> list[Path]:
    """Return a path for each outcome, or none if there are too many."""
    paths: list[Path] = []
    prefixes: list[list[int]] = [[]]
    while prefixes:
        path = _walk(program, trial, Path(prefixes.pop()))
        paths.append(path)
        if len(paths) + len(prefixes) > most or math.prod(path.widths[:64]) > 2 * most:
            return []
        for depth in range(len(path.prefix), len(path.draws)):
            prefixes += [[*path.draws[:depth], other] for other in range(1, int(path.widths[depth]))]
    return paths


def _settle_means(program: Program, trial: Trial, paths: list[Path], hasty: bool) -> list[Path]:
    """Repeat the paths until E returns true means."""

    def repeat(old: Path) -> Path:
        new = _walk(program, trial, Path(old.prefix, old.seed, means))
        if (new.draws, new.widths, new.averaged.keys()) != (old.draws, old.widths, old.averaged.keys()):
            raise Skip(DEPENDS_ON_A_MEAN)
        return new

    for _ in range(MOST_PASSES):
        means = _average(paths, trial)
        if not means:
            return paths
        first = repeat(paths[0])
        may_stop = hasty and len(paths) > 2 and _is_unchanged(paths[0], first)
        if may_stop and (first.seed is not None or first.sides == repeat(paths[-1]).sides):
            return [first]
        before, paths = paths, [first, *map(repeat, paths[1:])]
        if all(map(_is_unchanged, before, paths)):
            return paths
    raise Skip("the expectations do not settle")


def _is_unchanged(old: Path, new: Path) -> bool:
    for key, value in old.averaged.items():
        if isinstance(value, float) and value == new.averaged[key]:
            continue
        if not np.array_equal(to_doubles(value), to_doubles(new.averaged[key]), equal_nan=True):
            return False
    return old.probability == new.probability


def _average(paths: Sequence[Path], trial: Trial) -> dict[MeanKey, Value]:
    groups = defaultdict(list)
    for path in paths:
        for key in path.averaged:
            groups[key].append(path)
    depths = {len(past) for _, past, _ in groups}
    sharing = Counter(past for path in paths for past in {tuple(path.draws[:depth]) for depth in depths})
    means: dict[MeanKey, Value] = {}
    for key, group in groups.items():
        shapes = {getattr(path.averaged[key], "shape", ()) for path in group}
        if len(group) != sharing[key[1]] or len(shapes) > 1:
            line = next(line for _, end, line in trial.codes[key[0]].co_lines() if key[0][1] < end)
            raise UsageError(f"every outcome of chance must reach the let.E in line {line}, with one shape")
        total = sum(path.averaged[key] * path.probability for path in group)
        means[key] = total / sum(path.probability for path in group)
    return means
